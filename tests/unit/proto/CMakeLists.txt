# SPDX-License-Identifier: Apache-2.0
gg_test(proto_codec_test
  SRCS codec/job_spec_codec_test.cc codec/view_codec_test.cc codec/view_packing_test.cc
  DEPS proto/codec
  LABELS unit)
