# SPDX-License-Identifier: Apache-2.0
gg_need(cli11)
add_executable(gg-bench-engine main.cc ceiling.cc describe.cc training.cc)
gg_link(gg-bench-engine PRIVATE "core;core/spec;platform;kernels;kernels/registry;model;model/onnx;model/ops;model/zoo;worker/nn;worker/nn/plan;worker/optim"
        "cli11;json" "strings;status;statusor")
