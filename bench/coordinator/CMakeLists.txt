# SPDX-License-Identifier: Apache-2.0
gg_need(cli11)
add_executable(gg-bench-workers main.cc simulated_worker.cc)
gg_link(gg-bench-workers PRIVATE "core;platform;proto;proto/codec;security;security/grpc;worker/control" "cli11" "strings;time")
