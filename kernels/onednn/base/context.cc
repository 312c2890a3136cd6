// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/base/context.h"

#include <omp.h>

#include <algorithm>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kernels/host_buffer.h"

namespace gg::onednn {
namespace {

// Below this many elements the work is done before a second thread has woken up.
constexpr int64_t kParallelFrom = 65536;
// Ranges begin on cache lines, so that no line is written by two threads.
constexpr int64_t kUnit = 64;

}  // namespace

// Set before every use: OpenMP keeps this per thread, and any thread may run an operation.
void Context::UseThreads() const {
  omp_set_num_threads(threads);
  // Whatever OMP_DYNAMIC says: a primitive that gets fewer than it was made for is wrong, or hangs.
  omp_set_dynamic(0);
}

int ThreadsAllowed(int wanted) {
  return omp_get_max_active_levels() < 1 ? 1 : std::min(wanted, omp_get_thread_limit());
}

void Context::ForEach(int64_t n, absl::FunctionRef<void(int64_t)> fn) const {
  if (threads == 1) {
    for (int64_t i = 0; i < n; ++i) fn(i);
    return;
  }
#pragma omp parallel for num_threads(threads) schedule(static)
  for (int64_t i = 0; i < n; ++i) fn(i);
}

void Context::ForRanges(int64_t n, absl::FunctionRef<void(int64_t, int64_t)> fn) const {
  if (threads == 1 || n < kParallelFrom) {
    fn(0, n);
    return;
  }
  const int64_t units = (n + kUnit - 1) / kUnit;
  ForEach(threads, [&](int64_t t) {
    fn(units * t / threads * kUnit, std::min(units * (t + 1) / threads * kUnit, n));
  });
}

void Context::TakeThreadMemory() const {
  ForEach(threads, [](int64_t) { ThreadMemory(0, nullptr); });
}

float* ThreadMemory(int64_t floats, float* planned) {
  constexpr size_t kBytes = size_t{4} << 20;
  thread_local const absl::StatusOr<std::unique_ptr<Buffer>> own = AllocateHost(kBytes);
  const bool fits = own.ok() && static_cast<size_t>(floats) * sizeof(float) <= kBytes;
  return fits ? (*own)->floats().data() : planned;
}

bool IsReference(const char* implementation) {
  return absl::StartsWith(implementation, "ref") || absl::StrContains(implementation, "ref:");
}

absl::Status RefuseReference(absl::string_view what, const char* implementation) {
  if (!IsReference(implementation)) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat(what, ": oneDNN has no optimised code for this shape on this CPU (it offers '",
                   implementation, "'): use device reference"));
}

absl::Status FromException(absl::string_view what, const dnnl::error& error) {
  return absl::UnavailableError(absl::StrCat(what, ": oneDNN: ", error.what(), " (status ",
                                             static_cast<int>(error.status), ")"));
}

}  // namespace gg::onednn
