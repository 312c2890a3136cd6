# SPDX-License-Identifier: Apache-2.0
gg_test(worker_data_image_test SRCS exif_test.cc image_test.cc sample_decoder_test.cc
        DEPS core core/spec worker/data worker/data/image EXT jpeg png webp LABELS unit TURNS
        ENV "GG_TESTDATA=${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/image")
