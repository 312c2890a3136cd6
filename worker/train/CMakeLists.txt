# SPDX-License-Identifier: Apache-2.0
gg_library(worker/train
  SRCS common_stop.cc explosion.cc phase_timer.cc progress_meter.cc trainer.cc training_plan.cc training_result.cc
  DEPS core core/spec core/schedule core/metrics kernels worker/arena worker/samples worker/transport worker/exchange
       worker/elastic
  ABSL status statusor strings span time function_ref)
