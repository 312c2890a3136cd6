# SPDX-License-Identifier: Apache-2.0
add_subdirectory(state)
gg_library(worker/engine
  SRCS assess.cc class_match.cc engine.cc engine_stepper.cc evaluate.cc final_model.cc fingerprint.cc norm_meter.cc sample_feed.cc speed.cc
       step_loop.cc updater.cc
  DEPS core platform core/spec core/metrics kernels model model/onnx model/package model/safetensors worker/arena worker/samples worker/nn
       worker/nn/models worker/optim worker/data worker/data/formats worker/trade worker/transport worker/exchange
       worker/train worker/hybrid worker/engine/state
  ABSL status statusor strings span time function_ref)
