// SPDX-License-Identifier: Apache-2.0
//
// Runs a trained model on new files for `ggctl model evaluate` and `ggctl model predict`, which have
// no kernels of their own. The two programs meet in a private directory:
//
//   request.json   {"model": FILE.onnx, "data": PATH} to evaluate, or {"model", "inputs": [PATH, ...]};
//                  also "encoding" and "answer_columns", as in a job's data
//   result         a serialized JobResult, or the predictions as CSV
//
// Thread-safety: main thread only.
#ifndef GOSSIPGRAD_WORKER_INFERENCE_INFERENCE_H_
#define GOSSIPGRAD_WORKER_INFERENCE_INFERENCE_H_

#include <string>

namespace gg {

struct InferenceOptions {
  std::string directory;
  std::string device;
  int threads = 0;
  std::string cache_dir;
};

// Prints one JSON document with "error" (null if there is none) and "warnings" to standard output.
// Returns the exit code: 1 after an error.
int RunInference(const InferenceOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_INFERENCE_INFERENCE_H_
