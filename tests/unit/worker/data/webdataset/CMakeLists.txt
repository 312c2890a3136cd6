# SPDX-License-Identifier: Apache-2.0
gg_test(worker_data_webdataset_test SRCS http_test.cc tar_test.cc webdataset_test.cc
        DEPS core core/spec worker/data/image worker/data/formats worker/data/formats/webdataset EXT zlib LABELS unit)
