# SPDX-License-Identifier: Apache-2.0
add_executable(gg-bench-data main.cc)
gg_link(gg-bench-data PRIVATE "core;core/spec;worker/data;worker/data/image" "json" "strings;status;statusor")
gg_part_needs(pillow gg-bench-data)
