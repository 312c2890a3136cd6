// SPDX-License-Identifier: Apache-2.0
#include "ggctl/commands/verb.h"

namespace gg {

absl::Span<const Verb> Verbs() {
  static constexpr Verb kVerbs[] = {
      {"local run", "Train a job on a temporary cluster on this machine", AddLocalRun},
      {"compare", "Train a job with several methods in turn and compare the results", AddCompare},
      {"init", "Write a starter job file for the data on this machine", AddInit},
      {"validate", "Check a job file and report all its problems", AddValidate},
      {"explain", "Describe the fields of the job file", AddExplain},
      {"schedule explain", "Show each worker's partners and how fast updates reach all workers",
       AddScheduleExplain},
      {"data inspect", "Show a data set's classes, sizes, statistics and bad files",
       AddDataInspect},
      {"data convert", "Write a data set as shuffled WebDataset shards", AddDataConvert},
      {"model inspect", "Show a model's layers, parameters, FLOPs and memory", AddModelInspect},
      {"model export", "Export a model as ONNX, or its weights as safetensors", AddModelExport},
      {"model list", "List the models in the zoo", AddModelList},
      {"submit", "Submit a job to the coordinator", AddSubmit},
      {"get", "List jobs, workers, events or checkpoints", AddGet},
      {"describe", "Show the details of a job", AddDescribe},
      {"watch", "Follow a job's progress until it finishes", AddWatch},
      {"top", "Monitor running jobs: progress, curves, stragglers and partners", AddTop},
      {"ui", "Show the cluster in a browser", AddUi},
      {"port-forward", "Forward a local port to a coordinator in Kubernetes", AddPortForward},
      {"wait", "Wait until a job reaches a state or meets a condition", AddWait},
      {"metrics", "Show or export a job's loss, accuracy and other metrics over time", AddMetrics},
      {"report", "Write a job report as a single HTML page", AddReport},
      {"diff", "Compare the settings and results of jobs", AddDiff},
      {"checkpoint ls", "List a job's checkpoints", AddCheckpointLs},
      {"checkpoint pull", "Copy a checkpoint from a directory that this machine can access",
       AddCheckpointPull},
      {"checkpoint export", "Export a checkpoint as safetensors or ONNX", AddCheckpointExport},
      {"cancel", "Stop a job", AddCancel},
      {"pause", "Pause a job at its next checkpoint and release its workers", AddPause},
      {"resume", "Resume a paused job", AddResume},
      {"restart", "Run a finished job again, from a checkpoint or from scratch", AddRestart},
      {"delete", "Delete finished jobs", AddDelete},
      {"logs", "Show the logs of a job's workers", AddLogs},
      {"scale", "Change a job's number of workers, even while it runs", AddScale},
      {"drain", "Remove a worker from its job and stop assigning jobs to it", AddDrain},
      {"doctor rdma", "Test RDMA on this machine, or between two machines", AddDoctorRdma},
      {"doctor", "Diagnose this machine and, with --server, the cluster", AddDoctor},
      {"debug bundle", "Collect diagnostics for a cluster and its jobs into one archive",
       AddDebugBundle},
      {"admin snapshot", "Back up the job store of a running coordinator", AddAdminSnapshot},
      {"config get-contexts", "List your contexts", AddConfigGetContexts},
      {"config current-context", "Show the current context", AddConfigCurrentContext},
      {"config use-context", "Switch to another context", AddConfigUseContext},
      {"config set-context", "Create or change a context", AddConfigSetContext},
      {"config delete-context", "Delete a context", AddConfigDeleteContext},
      {"config view", "Show the config file", AddConfigView},
      {"certs init", "Create a certificate authority (CA) for a cluster", AddCertsInit},
      {"certs issue", "Issue a certificate for a daemon or a user", AddCertsIssue},
      {"completion", "Print a shell completion script", AddCompletion},
      {"man", "Print the manual page", AddMan},
      {"version", "Show the versions of ggctl and of the coordinator", AddVersion},
  };
  return kVerbs;
}

}  // namespace gg
