# SPDX-License-Identifier: Apache-2.0
add_subdirectory(data)
add_subdirectory(jobfile)

gg_need(gtest)
add_library(gg_ggctl_test_support STATIC fake_job_service.cc)
gg_link(gg_ggctl_test_support PUBLIC "core;core/spec;proto;proto/codec" "grpc" "strings")

gg_test(ggctl_test
        SRCS cli_test.cc compare_html_test.cc compare_output_test.cc compare_plan_test.cc compare_text_test.cc compare_verb_test.cc comparison_test.cc
             job_checks_test.cc model_checks_test.cc model_test.cc progress_test.cc rdma_view_test.cc report_test.cc schedule_test.cc verbs_test.cc wire_test.cc client_test.cc control_verbs_test.cc
             checkpoint_verbs_test.cc completion_test.cc contexts_test.cc job_report_test.cc new_job_test.cc results_test.cc script_views_test.cc top_test.cc tuning_views_test.cc
             json_path_test.cc listing_test.cc many_workers_test.cc port_forward_test.cc restart_test.cc data_verbs_test.cc script_verbs_test.cc simulate_test.cc
             doctor_test.cc self_test_test.cc ddp_job_test.cc speed_use_test.cc
        DEPS core core/spec files model model/onnx model/ops model/zoo platform proto proto/codec proto/json rdma rdma/check tests/support/fake_rdma ggctl ggctl/data ggctl/doctor ggctl/jobfile ggctl/report security security/grpc worker/checkpoint worker/engine/state worker/data/image EXT grpc json ABSL status strings time
        LABELS unit TURNS ENV GGCTL_CONFIG=/nonexistent "GOSSIPGRAD_CACHE_DIR=${CMAKE_CURRENT_BINARY_DIR}/cache")
target_link_libraries(ggctl_test PRIVATE gg_ggctl_test_support)
target_compile_definitions(ggctl_test PRIVATE
  GG_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata" GG_EXAMPLES="${PROJECT_SOURCE_DIR}/examples"
  GG_DOCS="${PROJECT_SOURCE_DIR}/docs" GG_MODELS="${PROJECT_SOURCE_DIR}/tests/unit/model/onnx/testdata")

# As tests/unit/telemetry has it: GCC bug 105562.
target_compile_options(ggctl_test PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)

# Plays gg-coordinator and gg-worker, by the name it is called with.
add_executable(ggctl_fake_daemon fake_daemon_main.cc)
gg_link(ggctl_fake_daemon PRIVATE "core;proto;security/grpc" "grpc" "strings")
gg_sanitizer_defaults(ggctl_fake_daemon)
target_link_libraries(ggctl_fake_daemon PRIVATE gg_ggctl_test_support)
set_target_properties(ggctl_fake_daemon PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
gg_test(ggctl_local_run_test SRCS local_run_test.cc
        DEPS core core/spec proto proto/codec ggctl ggctl/cluster EXT grpc json ABSL status strings time LABELS unit)
target_compile_definitions(ggctl_local_run_test PRIVATE
  GG_FAKE_DAEMON="$<TARGET_FILE:ggctl_fake_daemon>" GG_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
add_dependencies(ggctl_local_run_test ggctl_fake_daemon)
