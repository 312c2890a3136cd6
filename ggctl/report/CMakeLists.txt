# SPDX-License-Identifier: Apache-2.0
gg_library(ggctl/report
  SRCS chart.cc page.cc
  DEPS core ggctl/jobfile web
  EXT json
  ABSL strings str_format)
