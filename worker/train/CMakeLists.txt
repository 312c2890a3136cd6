# SPDX-License-Identifier: Apache-2.0
gg_library(worker/train
  SRCS ../elastic/batch_shares.cc ../elastic/dissemination.cc ../engine/evaluate.cc job_trainer.cc ../elastic/model_handover.cc ../elastic/muster.cc ../engine/norm_meter.cc phase_timer.cc progress_meter.cc
       ../engine/sample_feed.cc ../elastic/standing.cc ../engine/step_loop.cc trainer.cc training_plan.cc training_result.cc ../engine/updater.cc ../elastic/view_entry.cc
  DEPS core core/spec core/metrics kernels worker/nn worker/data worker/optim worker/exchange
       worker/trade worker/transport
  ABSL status statusor strings span time function_ref
  PRIVATE_EXT xxhash)
