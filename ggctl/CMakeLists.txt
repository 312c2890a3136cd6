# SPDX-License-Identifier: Apache-2.0
gg_alone(compare_plan.cc verb_compare.cc verb_model.cc verb_model_export.cc verb_schedule.cc)
add_subdirectory(jobfile)
add_subdirectory(cluster)
add_subdirectory(report)
add_subdirectory(doctor)
add_subdirectory(data)
set(gpu)
if(GG_HAVE_CUDA)
  set(gpu kernels kernels/cuda/base)
endif()
gg_library(ggctl
  SRCS cli.cc client.cc compare_html.cc compare_output.cc compare_plan.cc compare_text.cc comparison.cc doctor_cluster.cc doctor_tls.cc doctor_view.cc exit_code.cc follow.cc format.cc gpu_probe.cc job_follower.cc
       job_checks.cc job_input.cc job_json.cc job_workers.cc local_run.cc model_checks.cc model_source.cc model_view.cc output.cc progress.cc rdma_view.cc schedule_svg.cc schedule_view.cc seed_option.cc selector.cc session.cc tables.cc terminal.cc
       verb_cancel.cc verb_certs.cc verb_compare.cc verb_describe.cc verb_doctor.cc verb_doctor_rdma.cc verb_drain.cc verb_explain.cc verb_get.cc verb_local_run.cc verb_model.cc verb_model_export.cc verb_scale.cc verb_schedule.cc verb_submit.cc
       verb_table.cc verb_ui.cc verb_validate.cc verb_version.cc verb_watch.cc weights_view.cc worker_places.cc
       changed_job.cc log_view.cc verb_delete.cc verb_logs.cc verb_pause.cc
       cells.cc completion.cc contexts.cc full_screen.cc job_charts.cc job_checkpoints.cc job_condition.cc job_metrics.cc job_parts.cc job_report.cc json_columns.cc listing.cc man_page.cc new_job.cc partner_text.cc tensorboard.cc top_feed.cc top_screen.cc
       verb_checkpoint.cc verb_completion.cc verb_config.cc verb_debug_bundle.cc verb_init.cc verb_man.cc verb_metrics.cc verb_report.cc verb_top.cc verb_wait.cc worker_pace.cc file_lock.cc job_option.cc
       follow_logs.cc json_path.cc kubectl.cc list_printer.cc submission.cc verb_diff.cc verb_port_forward.cc verb_restart.cc out_file.cc pager.cc verb_admin.cc
       verb_data_convert.cc verb_data_inspect.cc
  DEPS core core/spec core/schedule model model/onnx model/safetensors model/zoo platform platform/flags proto proto/codec proto/json proto/json/spec rdma rdma/check security security/grpc telemetry web worker/checkpoint worker/data worker/data/image worker/data/formats ggctl/data ggctl/jobfile ggctl/cluster ggctl/doctor ggctl/report ${gpu}
  EXT grpc json cli11
  ABSL status statusor strings str_format time span cord)
set_property(SOURCE gpu_probe.cc PROPERTY COMPILE_DEFINITIONS $<$<BOOL:${GG_HAVE_CUDA}>:GG_HAVE_CUDA>)
gg_alone(job_checkpoints.cc)  # its header says why
target_compile_definitions(gg_ggctl PRIVATE "GG_VERSION=\"${PROJECT_VERSION}\"")
gg_binary(ggctl FOLDER ggctl SRCS main.cc)
target_link_libraries(ggctl PRIVATE gg_ggctl)
# As plugins of kubectl they are found by their names on PATH.
foreach(plugin kubectl-gg kubectl_complete-gg)
  configure_file(${plugin} "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${plugin}" COPYONLY)
endforeach()
