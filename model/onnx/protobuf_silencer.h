// SPDX-License-Identifier: Apache-2.0
//
// Keeps protobuf from logging while malformed input is parsed; the caller returns the error instead.
// Thread-safety: the effect is process-wide while the object lives, so keep the scope short.
#ifndef GOSSIPGRAD_MODEL_ONNX_PROTOBUF_SILENCER_H_
#define GOSSIPGRAD_MODEL_ONNX_PROTOBUF_SILENCER_H_

#include <google/protobuf/stubs/common.h>

#if GOOGLE_PROTOBUF_VERSION < 4022000
#include <google/protobuf/stubs/logging.h>

namespace gg {
using ProtobufSilencer = google::protobuf::LogSilencer;
}  // namespace gg

#else  // Protobuf 22 and later log through Abseil.
#include "absl/base/log_severity.h"
#include "absl/log/globals.h"

namespace gg {

class ProtobufSilencer {
 public:
  ProtobufSilencer() { absl::SetMinLogLevel(kSilent); }
  ~ProtobufSilencer() {
    // Where scopes overlap, the one that found the log audible restores it.
    if (previous_ != kSilent) absl::SetMinLogLevel(previous_);
  }
  ProtobufSilencer(const ProtobufSilencer&) = delete;
  ProtobufSilencer& operator=(const ProtobufSilencer&) = delete;

 private:
  static constexpr absl::LogSeverityAtLeast kSilent = absl::LogSeverityAtLeast::kFatal;
  const absl::LogSeverityAtLeast previous_ = absl::MinLogLevel();
};

}  // namespace gg
#endif

#endif  // GOSSIPGRAD_MODEL_ONNX_PROTOBUF_SILENCER_H_
