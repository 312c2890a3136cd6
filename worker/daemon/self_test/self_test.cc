// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/self_test/self_test.h"

#include <cstdio>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "kernels/check/compare.h"
#include "kernels/check/device_check.h"
#include "kernels/gpu_uuid.h"
#include "worker/daemon/self_test/bandwidth.h"
#include "worker/daemon/self_test/versions.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;

Json Outcome(const char* result, absl::string_view summary, Json details = nullptr) {
  return {{"result", result}, {"summary", std::string(summary)}, {"details", std::move(details)}};
}

Json VersionsPart() {
  const GpuInventory inventory = ReadGpuInventory();
  return Outcome(
      "passed", "collected for the report",
      {{"versions", ReadVersions()}, {"gpus", inventory.names}, {"gpu_ids", inventory.ids}});
}

absl::StatusOr<Json> KernelsPart(const std::string& name, int threads, DataType precision,
                                 bool tf32) {
  const auto device = MakeDevice(name, {.threads = threads, .tf32 = tf32});
  // ggctl asks for cuda only where it has found a GPU, which then has to work.
  if (absl::IsUnavailable(device.status()) && name != "cuda") {
    return Outcome("skipped", device.status().message());
  }
  GG_RETURN_IF_ERROR(device.status());
  if (!(*device)->Supports(precision)) {
    return Outcome("skipped",
                   absl::StrCat("this hardware has no ", tf32 ? "tf32" : ToString(precision)));
  }
  const auto results = kernel_test::CheckDevice(
      **device, precision, tf32,
      [](const std::string& c) { std::fprintf(stderr, "running %s\n", c.c_str()); });
  Json operators = Json::array();
  std::vector<std::string> failed;
  int cases = 0;
  const auto* closest = &*results.begin();  // to its tolerance
  for (const auto& entry : results) {
    const auto& [family, result] = entry;
    cases += result.cases;
    if (result.error * closest->second.tolerance > closest->second.error * result.tolerance) {
      closest = &entry;
    }
    if (!result.failures.empty()) failed.push_back(family);
    operators.push_back({{"name", family},
                         {"cases", result.cases},
                         {"largest_error", result.error},
                         {"tolerance", result.tolerance},
                         {"worst_case", result.worst},
                         {"failures", result.failures}});
  }
  Json details = {{"gpu_uuid", GpuUuidOf(**device)}, {"operators", std::move(operators)}};
  if (!failed.empty()) {
    return Outcome("failed",
                   absl::StrCat("wrong: ", absl::StrJoin(failed, ", "), "; first ", failed.front(),
                                ".", results.at(failed.front()).failures.front()),
                   std::move(details));
  }
  return Outcome("passed",
                 absl::StrFormat("%d cases; worst is %s with error %.1e, tolerance %.0e", cases,
                                 closest->first, closest->second.error, closest->second.tolerance),
                 std::move(details));
}

absl::StatusOr<Json> CopyPart(const std::string& name) {
  GG_ASSIGN_OR_RETURN(const auto device, MakeDevice(name, {}));
  GG_ASSIGN_OR_RETURN(const CopyRates rates, MeasureCopies(*device));
  return Outcome("passed",
                 absl::StrFormat("%.1f GB/s to the GPU, %.1f GB/s back", rates.to_device / 1e9,
                                 rates.to_host / 1e9),
                 {{"to_device_bytes_per_second", rates.to_device},
                  {"to_host_bytes_per_second", rates.to_host}});
}

absl::StatusOr<Json> LinkPart(bool shared_memory) {
  GG_ASSIGN_OR_RETURN(const LinkRate rate, MeasureLink(shared_memory));
  // The transport falls back to a socket by itself.
  if (shared_memory && !absl::StartsWith(rate.path, "grpc over shared memory")) {
    return Outcome("skipped", rate.path);
  }
  return Outcome("passed",
                 absl::StrFormat("%.1f GB/s within this machine", rate.bytes_per_second / 1e9),
                 {{"bytes_per_second", rate.bytes_per_second}, {"path", rate.path}});
}

absl::StatusOr<Json> RunPart(const std::string& part, const std::string& device, int threads) {
  if (part == "versions") return VersionsPart();
  if (part == "copy") return CopyPart(device);
  if (part == "shared-memory" || part == "grpc") return LinkPart(part != "grpc");
  if (part == "tf32") return KernelsPart(device, threads, DataType::kFloat32, /*tf32=*/true);
  for (const DataType precision : kernel_test::kPrecisions) {
    if (part == ToString(precision)) return KernelsPart(device, threads, precision, /*tf32=*/false);
  }
  return absl::InvalidArgumentError(
      absl::StrCat("--self-test: unknown part '", part,
                   "': run `ggctl doctor --self-test` of the same release"));
}

}  // namespace

int RunSelfTestPart(const std::string& part, const std::string& device, int threads) {
  const absl::StatusOr<Json> ran = RunPart(part, device, threads);
  const Json outcome = ran.ok() ? *ran : Outcome("failed", ran.status().message());
  std::puts(outcome.dump(2, ' ', false, Json::error_handler_t::replace).c_str());
  return outcome["result"] == "failed" ? 1 : 0;
}

}  // namespace gg
