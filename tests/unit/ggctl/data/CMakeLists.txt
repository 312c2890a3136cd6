# SPDX-License-Identifier: Apache-2.0
gg_test(ggctl_data_test SRCS checks_test.cc convert_test.cc recipe_test.cc survey_test.cc
        DEPS core core/spec ggctl/data worker/data worker/data/image EXT json ABSL status strings time
        LABELS unit TURNS ENV "GOSSIPGRAD_CACHE_DIR=${CMAKE_CURRENT_BINARY_DIR}/cache")
