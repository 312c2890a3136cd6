# SPDX-License-Identifier: Apache-2.0
gg_test(worker_data_npy_test SRCS npy_test.cc DEPS worker/data/formats worker/data/formats/npy EXT zlib LABELS unit TURNS)
