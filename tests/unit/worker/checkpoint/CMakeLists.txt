# SPDX-License-Identifier: Apache-2.0
gg_test(worker_checkpoint_test SRCS manifest_test.cc offers_test.cc outer_state_test.cc recipe_test.cc store_test.cc
        DEPS model model/ops worker/checkpoint worker/engine/state worker/nn worker/nn/models worker/optim kernels/reference LABELS unit TURNS)
