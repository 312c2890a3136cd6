// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/muster.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

// "gg-view4": other members speak another version, or are no workers at all.
constexpr uint64_t kMagic = 0x34776569762d6767;

// Of one message; more epochs than that are nonsense.
constexpr size_t kMostBytes = size_t{1} << 30;

// Which epochs a muster is about: the smallest `first`, but none below the largest `closed`, and the largest `end` of all.
struct Bounds {
  uint64_t magic = kMagic;
  uint64_t samples = 0;
  uint64_t first = Standing::kNoEpoch;
  uint64_t end = 0;
  uint64_t closed = 0;
};

constexpr size_t kBoundsBytes = 5 * 8;

std::vector<uint8_t> Pack(const Bounds& bounds) {
  std::vector<uint8_t> bytes(kBoundsBytes);
  uint8_t* at = bytes.data();
  for (const uint64_t value :
       {bounds.magic, bounds.samples, bounds.first, bounds.end, bounds.closed}) {
    PutLittleEndian(at, value, 8);
  }
  return bytes;
}

Bounds Unpack(const std::vector<uint8_t>& bytes) {
  const uint8_t* at = bytes.data();
  const auto next = [&at] { return TakeLittleEndian(at, 8); };
  return {next(), next(), next(), next(), next()};
}

Bounds BoundsOf(const Standing& own, int64_t samples) {
  Bounds bounds{.samples = static_cast<uint64_t>(samples), .closed = own.closed};
  if (own.epoch == Standing::kNoEpoch) return bounds;
  bounds.first = bounds.end = own.epoch;
  if (!own.read.empty()) bounds.end = std::max(bounds.end, own.read.rbegin()->first + 1);
  return bounds;
}

}  // namespace

absl::StatusOr<Standing> Muster::Run(Standing own, absl::Time deadline) {
  const int size = group_.view().size();
  Bounds bounds = BoundsOf(own, samples_);
  GG_RETURN_IF_ERROR(among_all_.GoRound(
      kBoundsPass, deadline, [&] { return Pack(bounds); },
      [&](const std::vector<uint8_t>& bytes) -> absl::Status {
        const Bounds heard = Unpack(bytes);
        if (heard.magic != kMagic) return absl::DataLossError("not a rendezvous message");
        if (heard.samples != bounds.samples) {
          return absl::FailedPreconditionError(absl::StrCat("it trains on ", heard.samples,
                                                            " samples, this worker on ", samples_,
                                                            ": give all workers the same data"));
        }
        bounds.first = std::min(bounds.first, heard.first);
        bounds.end = std::max(bounds.end, heard.end);
        bounds.closed = std::max(bounds.closed, heard.closed);
        return absl::OkStatus();
      }));

  first_epoch_ = bounds.first = std::max(bounds.first, bounds.closed);
  own.epoch = std::max(own.epoch, bounds.closed);
  StandingForm form{.samples = samples_, .size = size};
  if (bounds.first != Standing::kNoEpoch) {
    form.first_epoch = bounds.first;
    form.epochs = bounds.end - bounds.first;
  }
  if (form.epochs > kMostBytes / (SampleSet::WireBytes(samples_) + 1)) {
    return absl::DataLossError(absl::StrCat("rendezvous: the members report epochs between ",
                                            bounds.first, " and ", bounds.end));
  }
  Standing all = own.At(group_.self(), size);
  std::erase_if(all.read, [&](const auto& epoch) {
    return epoch.first < form.first_epoch || epoch.second.count() == 0;
  });
  GG_RETURN_IF_ERROR(among_all_.GoRound(
      kStandingPass, deadline,
      [&] {
        std::vector<uint8_t> bytes(form.bytes());
        WriteStanding(all, form, absl::MakeSpan(bytes));
        return bytes;
      },
      [&](const std::vector<uint8_t>& bytes) -> absl::Status {
        const absl::StatusOr<Standing> heard = ReadStanding(form, bytes);
        if (!heard.ok()) return absl::DataLossError(heard.status().message());
        all.Merge(*heard);
        return absl::OkStatus();
      }));
  return all;
}

}  // namespace gg
