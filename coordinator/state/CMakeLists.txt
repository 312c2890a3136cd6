# SPDX-License-Identifier: Apache-2.0
gg_library(coordinator/state
  SRCS lifecycle/agreement.cc apply.cc apply/apply_jobs.cc apply/apply_members.cc apply/apply_parts.cc apply/apply_reports.cc apply/apply_workers.cc recovery/checkpoints.cc cluster_state.cc decide.cc lifecycle/ending.cc lifecycle/failure.cc lifecycle/final_model.cc members/handover.cc job.cc logged.cc lifecycle/job_life.cc recovery/known_checkpoints.cc members/membership.cc
       members/newcomers.cc lifecycle/orders.cc lifecycle/pausing.cc scheduling/placement.cc policy/worker_lost.cc scheduling/rdma_fit.cc members/regroup.cc lifecycle/results.cc members/roll_calls.cc members/scaling.cc members/sickness.cc members/sides.cc members/stragglers.cc scheduling/view_fit.cc
       members/revocation.cc policy/script_failures.cc lifecycle/bound_workers.cc
       members/resizing.cc policy/machine_health.cc policy/restarts.cc recovery/program_steps.cc recovery/save_history.cc
       recovery/holders.cc scheduling/reachability.cc tuning/links.cc tuning/messages.cc tuning/pace.cc tuning/price.cc tuning/retune.cc tuning/shares.cc
       members/set_aside.cc tuning/step_model.cc tuning/step_times.cc tuning/speed_use.cc
  DEPS core core/schedule core/spec
  ABSL status statusor strings str_format time function_ref)
