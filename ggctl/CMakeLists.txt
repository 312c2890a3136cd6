# SPDX-License-Identifier: Apache-2.0
gg_alone(compare/compare_plan.cc commands/files/verb_simulate.cc output/views/simulation_view.cc commands/jobs/verb_compare.cc commands/files/verb_model.cc commands/files/verb_model_export.cc commands/files/verb_schedule.cc)
add_subdirectory(jobfile)
add_subdirectory(cluster)
add_subdirectory(report)
add_subdirectory(doctor)
add_subdirectory(data)
add_subdirectory(simulator)
set(gpu)
if(GG_HAVE_CUDA)
  set(gpu kernels kernels/cuda/base)
endif()
gg_library(ggctl
  SRCS cli.cc client/client.cc compare/compare_html.cc compare/compare_output.cc compare/compare_plan.cc compare/compare_text.cc compare/comparison.cc checks/doctor_cluster.cc checks/doctor_tls.cc output/views/doctor_view.cc exit_code.cc client/follow.cc output/format.cc checks/gpu_probe.cc client/job_follower.cc
       checks/job_checks.cc input/job_input.cc output/job_json.cc output/views/job_workers.cc client/local_run.cc checks/model_checks.cc input/model_source.cc output/views/model_view.cc output/output.cc output/progress.cc output/views/rdma_view.cc output/views/schedule_svg.cc output/views/schedule_view.cc commands/seed_option.cc client/selector.cc client/session.cc output/tables.cc output/terminal.cc
       commands/jobs/verb_cancel.cc commands/cluster/verb_certs.cc commands/jobs/verb_compare.cc commands/jobs/verb_describe.cc commands/cluster/verb_doctor.cc commands/cluster/verb_doctor_rdma.cc commands/cluster/verb_drain.cc commands/jobs/verb_explain.cc commands/jobs/verb_get.cc commands/jobs/verb_local_run.cc commands/files/verb_model.cc commands/files/verb_model_export.cc commands/jobs/verb_scale.cc commands/files/verb_schedule.cc commands/jobs/verb_submit.cc
       commands/verb_table.cc commands/cluster/verb_ui.cc commands/jobs/verb_validate.cc commands/cluster/verb_version.cc commands/jobs/verb_watch.cc output/views/weights_view.cc client/worker_places.cc
       output/changed_job.cc output/views/log_view.cc commands/jobs/verb_delete.cc commands/jobs/verb_logs.cc commands/jobs/verb_pause.cc
       output/cells.cc commands/completion.cc client/contexts.cc screens/full_screen.cc output/views/job_charts.cc input/job_checkpoints.cc output/views/job_condition.cc output/views/job_metrics.cc output/views/job_numbers.cc client/job_parts.cc output/views/job_report.cc output/json_columns.cc output/listing.cc commands/man_page.cc input/new_job.cc output/views/partner_text.cc output/views/tensorboard.cc screens/top_feed.cc screens/top_screen.cc
       commands/files/verb_checkpoint.cc commands/verb_completion.cc commands/cluster/verb_config.cc commands/cluster/verb_debug_bundle.cc commands/jobs/verb_init.cc commands/verb_man.cc commands/jobs/verb_metrics.cc commands/jobs/verb_report.cc commands/jobs/verb_top.cc commands/jobs/verb_wait.cc output/views/worker_pace.cc client/file_lock.cc commands/job_option.cc
       client/follow_logs.cc output/json_path.cc client/kubectl.cc output/list_printer.cc client/submission.cc commands/jobs/verb_diff.cc commands/cluster/verb_port_forward.cc commands/jobs/verb_restart.cc output/out_file.cc output/pager.cc commands/cluster/verb_admin.cc
       commands/files/verb_simulate.cc output/views/simulation_view.cc commands/files/verb_data_convert.cc commands/files/verb_data_inspect.cc client/script_console.cc checks/script_checks.cc
       self_test/part.cc self_test/part_process.cc self_test/self_test.cc self_test/self_test_report.cc
  DEPS core core/spec core/schedule model model/onnx model/safetensors model/zoo platform platform/flags proto proto/codec proto/json proto/json/spec rdma rdma/check security security/grpc telemetry web worker/checkpoint worker/data worker/data/image worker/data/formats ggctl/data ggctl/jobfile ggctl/cluster ggctl/doctor ggctl/report ggctl/simulator ${gpu}
  EXT grpc json cli11
  ABSL status statusor strings str_format time span cord)
set_property(SOURCE checks/gpu_probe.cc PROPERTY COMPILE_DEFINITIONS $<$<BOOL:${GG_HAVE_CUDA}>:GG_HAVE_CUDA>)
gg_alone(input/job_checkpoints.cc)  # its header says why
target_compile_definitions(gg_ggctl PRIVATE "GG_VERSION=\"${PROJECT_VERSION}\"")
gg_binary(ggctl FOLDER ggctl SRCS main.cc)
target_link_libraries(ggctl PRIVATE gg_ggctl)
# As plugins of kubectl they are found by their names on PATH.
foreach(plugin kubectl-gg kubectl_complete-gg)
  configure_file(${plugin} "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${plugin}" COPYONLY)
endforeach()
