# SPDX-License-Identifier: Apache-2.0
gg_library(worker/elastic
  SRCS all_gather.cc batch_shares.cc dissemination.cc epoch_barrier.cc model_handover.cc muster.cc standing.cc
       read_reports.cc sample_handover.cc site_survey.cc transfer_heartbeat.cc view_entry.cc writer_farewell.cc
       writer_pause.cc
  DEPS core core/schedule core/spec core/metrics kernels worker/arena worker/samples worker/transport worker/wire worker/collective
       worker/exchange
  ABSL status statusor strings span time function_ref)
