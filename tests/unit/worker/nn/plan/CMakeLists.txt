# SPDX-License-Identifier: Apache-2.0
gg_test(worker_nn_plan_test
  SRCS placement_test.cc live_test.cc order_test.cc fusion_test.cc program_test.cc backward_test.cc memory_test.cc parameters_test.cc
       planned_network_test.cc replay_test.cc random_networks_test.cc random_graph.cc odd_layout_device.cc
  DEPS core core/spec kernels kernels/reference kernels/registry model model/ops worker/nn worker/nn/plan
  LABELS unit TURNS)
