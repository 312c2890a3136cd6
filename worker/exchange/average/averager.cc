// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/average/averager.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/algorithms.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/finite.h"
#include "worker/exchange/messaging/traffic.h"
#include "worker/exchange/rule.h"

namespace gg {
namespace {

// Pieces of a megabyte are the cheapest per byte on the wire (docs/benchmarks/network.md#fast-links-and-tls).
constexpr size_t kPieceFloats = (1 << 20) / sizeof(float);

CollectiveAlgorithm AlgorithmOf(const std::string& name, CollectiveOp op, int size, size_t bytes) {
  for (const CollectiveAlgorithm algorithm :
       {CollectiveAlgorithm::kRing, CollectiveAlgorithm::kHalvingDoubling,
        CollectiveAlgorithm::kRecursiveDoubling}) {
    if (name == CollectiveAlgorithmName(algorithm)) return algorithm;
  }
  return ChooseCollective(op, size, bytes);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Averager>> Averager::Create(const ExchangeContext& context,
                                                           const std::vector<AverageLane>& lanes) {
  if (lanes.size() > kFirstReplicaAverage) {
    return absl::InvalidArgumentError(
        absl::StrCat("exchange: ", lanes.size(), " buckets, at most ", kFirstReplicaAverage,
                     " can be averaged separately: raise spec.exchange.bucket_bytes"));
  }
  const bool all_exact =
      std::all_of(lanes.begin(), lanes.end(), [](const AverageLane& lane) { return lane.exact; });
  WireFormat encoded;
  if (!all_exact) {
    GG_ASSIGN_OR_RETURN(encoded, ParseEncoding(context.spec, context.seed));
  }
  const auto link = FloatLink::Create(*context.group, encoded);
  const size_t grain = all_exact ? 1 : link->widens() ? kWideBlock : BlockValues(encoded.encoding);
  const auto exact_link = FloatLink::Create(*context.group, {});
  std::unique_ptr<Averager> averager(new Averager(context));
  for (const AverageLane& wanted : lanes) {
    Lane& lane = averager->lanes_.emplace_back();
    lane.number = averager->lanes_.size() - 1;
    lane.link = wanted.exact ? exact_link : link;
    const WireFormat& format = lane.link->format();
    const CollectiveAlgorithm algorithm = AlgorithmOf(
        context.spec.collective, wanted.op, context.size, WireBytes(format, wanted.floats));
    GG_ASSIGN_OR_RETURN(lane.program,
                        CompileCollective(wanted.op, algorithm, context.size, context.rank,
                                          wanted.floats, kPieceFloats, grain));
    if (wanted.checked) {
      lane.checked = wanted.op == CollectiveOp::kReduceScatter ? lane.program->OwnStrip()
                                                               : Range{0, wanted.floats};
    }
    for (const CollectivePiece& piece : lane.program->pieces) {
      const bool sent = piece.kind == CollectivePiece::kSend;
      Lane::Traffic& traffic = (sent ? lane.sent : lane.received)[piece.peer];
      ++traffic.messages;
      traffic.bytes += WireBytes(format, piece.range.size());
    }
    GG_ASSIGN_OR_RETURN(lane.memory,
                        AllocateCollective(*context.device, *lane.link, *lane.program));
    lane.memory->kinds = wanted.kinds;
  }
  MutexLock lock(&averager->mu_);
  averager->under_way_.resize(lanes.size());
  return averager;
}

absl::Status Averager::Start(int index, uint64_t step, absl::Span<const ConstFlat> parts,
                             ExchangeStats& stats, absl::AnyInvocable<void(Flat)> append) {
  Lane& lane = lanes_[index];
  if (!lane.memory) {
    return absl::FailedPreconditionError(
        absl::StrCat("average ", index, " of step ", step, ": the previous one failed"));
  }
  const absl::Time start = context_.clock->Now();
  const float scale = lane.program->op == CollectiveOp::kAllGather
                          ? 1.0f
                          : static_cast<float>(context_.weight / context_.size);
  const Flat values = lane.memory->values->floats();
  size_t at = 0;
  for (const ConstFlat part : parts) {
    const Flat into = values.subspan(at, part.size());
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, scale, part, 0, into));
    at += part.size();
  }
  lane.run = CollectiveRun::Make(*context_.device, lane.link, *context_.clock, lane.program,
                                 (step + 1) * kCollectivesPerStep + lane.number,
                                 *std::exchange(lane.memory, std::nullopt));
  auto begin = [run = lane.run, at, scale,
                append = std::move(append)](const absl::Status& filled) mutable {
    if (!filled.ok()) return run->Abort(Annotate(filled, "writing the values of an average"));
    if (append != nullptr) {
      const Flat rest = run->values().subspan(at);
      append(rest);
      for (float& value : rest) value *= scale;
    }
    run->Begin();
  };
  if (context_.device->uses_host_memory()) {
    begin(absl::OkStatus());
  } else {
    lane.run->EndWith([range = lane.checked](ConstFlat result) {
      return AllFinite(result.subspan(range.begin, range.size()));
    });
    GG_RETURN_IF_ERROR(starts_.PostAfter(*context_.stream, std::move(begin)).status());
  }
  stats.mixed += context_.clock->Now() - start;
  Count(lane, stats);
  absl::Status aborted;
  {
    MutexLock lock(&mu_);
    under_way_[index] = lane.run;
    aborted = aborted_;
  }
  if (!aborted.ok()) lane.run->Abort(aborted);
  return absl::OkStatus();
}

void Averager::Assign(int index, uint64_t number, BlockKinds kinds) {
  Lane& lane = lanes_[index];
  lane.number = number;
  if (!lane.memory) return;
  lane.memory->kinds = std::move(kinds);
  // Start multiplies the last result by 0, and that may not have been finite.
  std::ranges::fill(lane.memory->values->floats(), 0.0f);
}

void Averager::Count(const Lane& lane, ExchangeStats& stats) {
  for (const auto& [peer, traffic] : lane.sent) {
    stats.messages_sent += traffic.messages;
    stats.bytes_sent += traffic.bytes;
    CountTraffic(context_, "sent", peer, traffic.messages, traffic.bytes);
  }
}

bool Averager::finished(int lane) const {
  return lanes_[lane].run != nullptr && lanes_[lane].run->finished();
}

absl::StatusOr<Flat> Averager::Await(int index, absl::Time deadline, ExchangeStats& stats) {
  Lane& lane = lanes_[index];
  const std::shared_ptr<CollectiveRun> run = std::exchange(lane.run, nullptr);
  if (run == nullptr) {
    return absl::FailedPreconditionError(absl::StrCat("average ", index, " was not begun"));
  }
  const absl::Time start = context_.clock->Now();
  const absl::Status status = run->Await(deadline);
  stats.waited += context_.clock->Now() - start;
  {
    MutexLock lock(&mu_);
    under_way_[index].reset();
    GG_RETURN_IF_ERROR(aborted_);
  }
  if (!status.ok()) {
    // Nobody is missing where our own device has not filled the values.
    GG_RETURN_IF_ERROR(context_.stream->Synchronize());
    return status;
  }
  ++stats.exchanges_done;
  CountExtraBytes(context_, *lane.link, stats);
  lane.finite = run->passed();
  lane.memory = run->TakeMemory();
  for (const auto& [peer, traffic] : lane.received) {
    CountTraffic(context_, "received", peer, traffic.messages, traffic.bytes);
  }
  context_.metrics->Add(CounterId::kGossipExchanges, 1, "ok");
  return lane.memory->values->floats().subspan(0, lane.program->count);
}

bool Averager::Finite(int index) const {
  const Lane& lane = lanes_[index];
  if (!context_.device->uses_host_memory()) return lane.finite;
  return AllFinite(lane.memory->values->floats().subspan(lane.checked.begin, lane.checked.size()));
}

Range Averager::OwnStrip(int lane) const {
  return lanes_[lane].program->OwnStrip();
}

void Averager::Abort(absl::Status why) {
  std::vector<std::shared_ptr<CollectiveRun>> runs;
  {
    MutexLock lock(&mu_);
    if (!aborted_.ok() || why.ok()) return;
    aborted_ = why;
    for (const auto& weak : under_way_) {
      if (auto run = weak.lock()) runs.push_back(std::move(run));
    }
  }
  for (const auto& run : runs) run->Abort(why);
}

}  // namespace gg
