// SPDX-License-Identifier: Apache-2.0
//
// What a worker is sent over its control stream, in any order and with any content. An input is a list of records: two bytes of length, the
// lowest first, and a CoordinatorMessage. Whatever comes, the worker knows of one job at most and says again only what belongs to it, and
// what is taken for a view or a job can be written and read again.

#include <algorithm>
#include <cstdlib>
#include <string>

#include "core/spec/validate.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "model/onnx/protobuf_silencer.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"
#include "tests/fuzz/fuzz_target.h"
#include "worker/control/job_record.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

void Expect(bool holds) {
  if (!holds) std::abort();
}

void ReadView(const v1::View& proto) {
  const auto view = FromProto(proto);
  if (!view.ok()) return Expect(!view.status().message().empty());
  const auto again = FromProto(ToProto(*view));
  Expect(again.ok() && ToProto(*again).SerializeAsString() == ToProto(*view).SerializeAsString());
}

void ReadSpec(const v1::JobSpec& proto) {
  const JobSpec spec = FromProto(proto);
  if (Validate(spec).empty()) Expect(FromProto(ToProto(spec)) == spec);
}

// The worker answers each order, for the job that the order names.
void Answer(const v1::CoordinatorMessage& order, JobRecord& record) {
  v1::WorkerMessage report;
  if (order.has_assign()) {
    report.mutable_prepared()->set_job_id(order.assign().job_id());
  } else if (order.has_new_view()) {
    report.mutable_progress()->set_job_id(order.new_view().job_id());
  } else {
    report.mutable_finished()->set_job_id(order.stop().job_id());
  }
  record.Said(report);
  record.Written(report);
}

const std::string& JobOf(const v1::WorkerMessage& report) {
  if (report.has_prepared()) return report.prepared().job_id();
  return report.has_progress() ? report.progress().job_id() : report.finished().job_id();
}

}  // namespace

int FuzzOne(const uint8_t* data, size_t size) {
  static ProtobufSilencer silent;  // it has something to say of each damaged text
  JobRecord record;
  size_t at = 0;
  while (size - at > 2) {
    const size_t length = std::min<size_t>(data[at] | data[at + 1] << 8, size - at - 2);
    v1::CoordinatorMessage order;
    if (order.ParseFromArray(data + at + 2, static_cast<int>(length))) {
      if (order.has_assign()) ReadSpec(order.assign().spec());
      ReadView(order.has_assign() ? order.assign().view() : order.new_view().view());
      record.Ordered(order);
      Answer(order, record);
    }
    at += 2 + length;
  }
  for (const v1::WorkerMessage& report : record.Again()) Expect(JobOf(report) == record.job_id());
  return 0;
}

}  // namespace gg
