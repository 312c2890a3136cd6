# SPDX-License-Identifier: Apache-2.0
gg_alone(job.cc)
gg_library(coordinator/state
  SRCS agreement.cc apply.cc apply_jobs.cc apply_members.cc apply_parts.cc apply_reports.cc apply_workers.cc checkpoints.cc cluster_state.cc decide.cc ending.cc failure.cc final_model.cc handover.cc job.cc job_life.cc known_checkpoints.cc membership.cc
       newcomers.cc orders.cc pausing.cc placement.cc policy/worker_lost.cc rdma_fit.cc regroup.cc results.cc roll_calls.cc scaling.cc sickness.cc sides.cc stragglers.cc view_fit.cc
  DEPS core core/schedule core/spec
  ABSL status statusor strings str_format time function_ref)
