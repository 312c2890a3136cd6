# SPDX-License-Identifier: Apache-2.0
add_subdirectory(jobfile)
add_subdirectory(cluster)
add_subdirectory(report)
add_subdirectory(doctor)
add_subdirectory(data)
add_subdirectory(simulator)
gg_library(ggctl
  SRCS # These include CLI11, which takes long to compile. They come first, so that they share a batch.
       cli.cc client/follow.cc client/local_run.cc client/submission.cc client/applied_job.cc client/worker_places.cc commands/cluster/verb_admin.cc
       commands/cluster/verb_certs.cc commands/cluster/verb_config.cc commands/cluster/verb_debug_bundle.cc commands/cluster/verb_doctor.cc
       commands/cluster/verb_doctor_rdma.cc commands/cluster/verb_drain.cc commands/cluster/verb_port_forward.cc commands/cluster/verb_ui.cc
       commands/cluster/verb_version.cc commands/completion.cc commands/files/verb_checkpoint.cc commands/files/verb_data_convert.cc
       commands/files/verb_data_inspect.cc commands/files/verb_model.cc commands/files/verb_model_export.cc commands/files/verb_schedule.cc
       commands/files/verb_simulate.cc commands/job_option.cc commands/jobs/verb_cancel.cc commands/jobs/verb_compare.cc
       commands/jobs/verb_delete.cc commands/jobs/verb_describe.cc commands/jobs/verb_diff.cc commands/jobs/verb_explain.cc
       commands/jobs/verb_get.cc commands/jobs/verb_init.cc commands/jobs/verb_local_run.cc commands/jobs/verb_logs.cc
       commands/jobs/verb_metrics.cc commands/jobs/verb_pause.cc commands/jobs/verb_report.cc commands/jobs/verb_restart.cc
       commands/jobs/verb_scale.cc commands/jobs/verb_submit.cc commands/jobs/verb_top.cc commands/jobs/verb_validate.cc
       commands/jobs/verb_wait.cc commands/jobs/verb_watch.cc commands/man_page.cc commands/seed_option.cc commands/verb_completion.cc
       commands/cluster/verb_join.cc commands/cluster/verb_revoke.cc commands/files/verb_model_pull.cc commands/files/verb_model_run.cc commands/files/verb_recover.cc commands/verb_man.cc input/job_input.cc input/model_source.cc output/listing.cc output/output.cc
       # These do not.
       checks/doctor_cluster.cc checks/doctor_tls.cc checks/job_checks.cc checks/model_checks.cc checks/script_checks.cc client/client.cc
       client/contexts.cc client/follow_logs.cc client/job_credentials.cc client/job_follower.cc client/job_log.cc client/job_parts.cc client/kubectl.cc
       client/run_directory.cc client/script_console.cc client/script_files_pull.cc client/selector.cc client/session.cc client/transfers.cc commands/verb_table.cc compare/compare_html.cc
       compare/compare_output.cc compare/compare_plan.cc compare/compare_text.cc compare/comparison.cc exit_code.cc input/job_checkpoints.cc
       input/model_facts.cc input/new_job.cc output/cells.cc output/changed_job.cc output/format.cc output/job_json.cc output/json_columns.cc output/json_path.cc
       output/list_printer.cc output/out_file.cc output/pager.cc output/progress.cc output/tables.cc output/terminal.cc
       output/views/doctor_view.cc output/views/job_charts.cc output/views/job_condition.cc output/views/job_metrics.cc
       output/views/job_numbers.cc output/views/job_report.cc output/views/job_workers.cc output/views/log_view.cc
       output/views/model_view.cc output/views/partner_text.cc output/views/rdma_view.cc output/views/schedule_svg.cc
       output/views/schedule_view.cc output/views/simulation_view.cc output/views/tensorboard.cc output/views/weights_view.cc
       output/views/worker_pace.cc screens/full_screen.cc screens/top_feed.cc screens/top_screen.cc self_test/part.cc
       self_test/part_process.cc self_test/self_test.cc self_test/self_test_report.cc client/delivery.cc client/program_saves.cc
       output/views/ddp_job.cc output/views/result_view.cc output/views/speed_use_view.cc
  DEPS core core/spec core/schedule files files/storage model model/onnx model/package model/safetensors model/zoo platform platform/flags proto proto/codec proto/json proto/json/spec rdma rdma/check security security/grpc telemetry web worker/checkpoint worker/data worker/data/image worker/data/formats ggctl/data ggctl/jobfile ggctl/cluster ggctl/doctor ggctl/report ggctl/simulator
  EXT grpc json cli11
  ABSL status statusor strings str_format time span cord)
set_target_properties(gg_ggctl PROPERTIES UNITY_BUILD_BATCH_SIZE 64)  # one batch would need too much memory
target_compile_definitions(gg_ggctl PRIVATE "GG_VERSION=\"${PROJECT_VERSION}\"")
gg_binary(ggctl FOLDER ggctl SRCS main.cc)
target_link_libraries(ggctl PRIVATE gg_ggctl)
# As plugins of kubectl they are found by their names on PATH.
foreach(plugin kubectl-gg kubectl_complete-gg)
  configure_file(${plugin} "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${plugin}" COPYONLY)
endforeach()
# The wheel has its own, from pyproject.toml.
configure_file(../python/ggrun "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/ggrun" COPYONLY)
