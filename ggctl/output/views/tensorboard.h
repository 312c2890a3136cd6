// SPDX-License-Identifier: Apache-2.0
//
// Event files, as TensorBoard reads them: records of protobuf's tensorflow.Event, each framed with its length and checksums
// (tensorflow/core/lib/io/record_writer.h, tensorflow/core/util/event.proto).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_TENSORBOARD_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_TENSORBOARD_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "ggctl/output/views/job_metrics.h"

namespace gg {

// A scalar for each metric and point that has a number, under the metric's tag.
std::string MetricsToEvents(const JobMetrics& metrics);

// The name of such a file, always the same, so that a later one takes its place. TensorBoard wants the word in it.
inline constexpr char kEventFileName[] = "events.out.tfevents.0.ggctl";

// CRC-32C (Castagnoli), as in RFC 3720.
uint32_t Crc32c(absl::string_view bytes);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_TENSORBOARD_H_
