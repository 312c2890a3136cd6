// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/model_handover.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/finite.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

constexpr Tag kNeedsNoMore = {Channel::kCollective, kFirstHandover + kHandoverAttempts, 0};
constexpr Tag kHasRoom = {Channel::kCollective, kFirstHandover + kHandoverAttempts, 1};
constexpr size_t kHandoverPieceBytes = 1 << 20;

size_t FloatsOf(const std::vector<Flat>& parts) {
  size_t floats = 0;
  for (const Flat part : parts) floats += part.size();
  return floats;
}

// Of a piece, and in the other direction of the request for it.
Tag TagOf(int attempt, size_t piece) {
  return {Channel::kCollective, kFirstHandover + static_cast<uint64_t>(attempt),
          static_cast<uint32_t>(piece)};
}

}  // namespace

void HandoverPayload::Cut(void* data, size_t bytes) {
  const Bytes all(static_cast<uint8_t*>(data), bytes);
  for (size_t at = 0; at < bytes; at += kHandoverPieceBytes)
    pieces.push_back(all.subspan(at, kHandoverPieceBytes));
}

struct ModelOffer::Link {
  explicit Link(PeerGroup& of) : group(&of) {}
  Mutex mu;
  PeerGroup* group ABSL_GUARDED_BY(mu);  // null: the offer is over
};

struct ModelOffer::Delivery {
  void Send(Tag tag) const {
    MutexLock lock(&link->mu);
    if (link->group == nullptr) return;
    // One that does not take it will be missed by others.
    link->group->Send(
        to, tag, copy->pieces[tag.block],
        [lent = copy, piece = tag.block](const absl::Status&) { lent->Evict(piece); });
  }
  void End() const {
    MutexLock lock(&link->mu);
    if (link->group == nullptr) return;
    for (const Tag tag : requests) link->group->CancelRecv(to, tag);
    link->group->CancelRecv(to, kHasRoom);
  }

  std::shared_ptr<Link> link;
  std::shared_ptr<const HandoverPayload> copy;
  Rank to;
  std::vector<Tag> requests;  // that may come
};

ModelOffer::ModelOffer(PeerGroup& group) : group_(group), link_(std::make_shared<Link>(group)) {}

ModelOffer::~ModelOffer() {
  MutexLock lock(&link_->mu);
  link_->group = nullptr;
}

absl::Status ModelOffer::Begin(Device& device, Stream& stream, const std::vector<Flat>& parts,
                               const std::vector<Rank>& to, std::shared_ptr<SpillFile> extra) {
  if (to.empty()) return absl::OkStatus();
  const auto copy = std::make_shared<HandoverPayload>();
  const size_t bytes = FloatsOf(parts) * sizeof(float);
  GG_ASSIGN_OR_RETURN(copy->values, device.AllocateShared(std::max(bytes, sizeof(float))));
  size_t at = 0;
  for (const Flat part : parts) {
    GG_RETURN_IF_ERROR(device.Copy(stream, part, copy->values->floats().subspan(at, part.size())));
    at += part.size();
  }
  GG_RETURN_IF_ERROR(stream.Synchronize());
  copy->extra = std::move(extra);
  if (copy->extra != nullptr) {
    copy->extra_bytes = copy->extra->bytes().size();
    copy->Cut(&copy->extra_bytes, sizeof(copy->extra_bytes));
  }
  copy->Cut(copy->values->data(), bytes);
  if (copy->extra != nullptr) copy->Cut(copy->extra->bytes().data(), copy->extra_bytes);
  const size_t pieces = copy->pieces.size();
  std::vector<Tag> requests;
  for (int attempt = 1; attempt < kHandoverAttempts; ++attempt) {
    for (size_t piece = 0; piece < pieces; ++piece) requests.push_back(TagOf(attempt, piece));
  }
  for (const Rank newcomer : to) {
    const auto delivery = std::make_shared<Delivery>(Delivery{link_, copy, newcomer, requests});
    for (size_t i = 0; i < requests.size(); ++i) {
      group_.Recv(newcomer, requests[i], {}, [delivery, i](const absl::Status& asked) {
        if (asked.ok() || absl::IsDataLoss(asked)) delivery->Send(delivery->requests[i]);
      });
    }
    group_.Recv(newcomer, kNeedsNoMore, {}, [delivery](const absl::Status&) { delivery->End(); });
    const size_t unasked = copy->extra != nullptr ? 1 : pieces;
    for (size_t piece = 0; piece < unasked; ++piece) delivery->Send(TagOf(0, piece));
    if (copy->extra == nullptr) continue;
    group_.Recv(newcomer, kHasRoom, {}, [delivery, pieces](const absl::Status& asked) {
      if (!asked.ok() && !absl::IsDataLoss(asked)) return;
      for (size_t piece = 1; piece < pieces; ++piece) delivery->Send(TagOf(0, piece));
    });
  }
  return absl::OkStatus();
}

void ModelFetch::Expect(Rank from, int attempt, size_t piece) {
  {
    MutexLock lock(&state_->monitor.mu);
    ++state_->pending;
  }
  group_.Recv(from, TagOf(attempt, piece), state_->payload.pieces[piece],
              [state = state_, piece](const absl::Status& status) {
                state->payload.Evict(piece);
                MutexLock lock(&state->monitor.mu);
                --state->pending;
                if (status.ok()) state->missing.erase(piece);
                if (!absl::IsDataLoss(status) && !absl::IsCancelled(status))
                  state->failed.Update(status);
                state->monitor.changed.NotifyAll();
              });
  if (attempt > 0) group_.Send(from, TagOf(attempt, piece), {}, [](const absl::Status&) {});
}

absl::StatusOr<size_t> ModelFetch::AwaitPieces(absl::Duration patience) {
  State& s = *state_;
  MutexLock lock(&s.monitor.mu);
  for (bool news = true; news && s.pending > 0 && s.failed.ok();) {
    const size_t before = s.pending;
    news = clock_.Await(
        s.monitor,
        [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(s.monitor.mu) {
          return !s.failed.ok() || s.pending < before;
        },
        clock_.Now() + patience);
    awaits_relay_ = awaits_relay_ && !news && group_.ViewSilence() < patience;
    news |= awaits_relay_;
  }
  GG_RETURN_IF_ERROR(s.failed);
  return s.pending;
}

std::set<size_t> ModelFetch::Missing() const {
  MutexLock lock(&state_->monitor.mu);
  return state_->missing;
}

absl::Status ModelFetch::Receive(Rank from, absl::Duration patience, size_t first) {
  const size_t pieces = state_->payload.pieces.size();
  {
    MutexLock lock(&state_->monitor.mu);
    GG_RETURN_IF_ERROR(state_->failed);
    for (size_t piece = first; piece < pieces; ++piece) state_->missing.insert(piece);
  }
  for (int attempt = 0; attempt < kHandoverAttempts; ++attempt) {
    const std::set<size_t> wanted = Missing();
    for (const size_t piece : wanted) Expect(from, attempt, piece);
    if (first > 0 && attempt == 0) group_.Send(from, kHasRoom, {}, [](const absl::Status&) {});
    const absl::StatusOr<size_t> silent = AwaitPieces(patience);
    for (const size_t piece : Missing()) group_.CancelRecv(from, TagOf(attempt, piece));
    GG_RETURN_IF_ERROR(silent.status());
    // Their memory is lent until they have ended.
    GG_ASSIGN_OR_RETURN(const size_t lent, AwaitPieces(patience));
    if (Missing().empty()) return absl::OkStatus();
    if (*silent == wanted.size() || lent > 0) {
      return absl::DeadlineExceededError(
          absl::StrCat("nothing has arrived for ", absl::FormatDuration(patience), ", and ",
                       Missing().size(), " of ", pieces, " parts are missing"));
    }
  }
  // No fault of this worker: a new view has new links.
  return absl::UnavailableError(
      absl::StrCat(Missing().size(), " of its parts were corrupt or lost ", kHandoverAttempts,
                   " times: check the network between the two workers"));
}

// The model and the extra state are expected together: a piece that is sent again must not queue
// behind gigabytes for which no Recv is posted.
absl::Status ModelFetch::ReceiveAll(Rank from, absl::Duration patience, size_t floats, bool extra) {
  HandoverPayload& payload = state_->payload;
  if (extra) {
    payload.Cut(&payload.extra_bytes, sizeof(payload.extra_bytes));
    GG_RETURN_IF_ERROR(Receive(from, patience, 0));
    if (payload.extra_bytes > kMaxExtraStateBytes) {
      return absl::ResourceExhaustedError(absl::StrCat("its extra state has ", payload.extra_bytes,
                                                       " bytes; the limit is ",
                                                       kMaxExtraStateBytes));
    }
    GG_ASSIGN_OR_RETURN(payload.extra, SpillFile::Create(spill_directories_, payload.extra_bytes));
    GG_RETURN_IF_ERROR(payload.extra->Map(payload.extra_bytes));
  }
  const size_t first = payload.pieces.size();
  payload.Cut(payload.values->data(), floats * sizeof(float));
  if (extra) payload.Cut(payload.extra->bytes().data(), payload.extra_bytes);
  return Receive(from, patience, first);
}

absl::Status ModelFetch::Run(Rank from, absl::Duration patience, const std::vector<Flat>& parts,
                             std::shared_ptr<SpillFile>* extra) {
  HandoverPayload& payload = state_->payload;
  const size_t floats = FloatsOf(parts);
  GG_ASSIGN_OR_RETURN(payload.values,
                      device_.AllocateShared(std::max<size_t>(floats, 1) * sizeof(float)));
  absl::Status status = ReceiveAll(from, patience, floats, extra != nullptr);
  group_.Send(from, kNeedsNoMore, {}, [](const absl::Status&) {});
  if (status.ok() && !AllFinite(ConstFlat(payload.values->floats().subspan(0, floats)))) {
    status = absl::DataLossError("it is not finite");
  }
  if (absl::IsInvalidArgument(status)) status = absl::DataLossError(status.message());
  GG_RETURN_IF_ERROR(
      Annotate(status, absl::StrCat("the model of ", MemberName(group_.view(), from))));
  size_t at = 0;
  for (const Flat part : parts) {
    GG_RETURN_IF_ERROR(
        device_.Copy(stream_, payload.values->floats().subspan(at, part.size()), part));
    at += part.size();
  }
  GG_RETURN_IF_ERROR(stream_.Synchronize());
  if (extra != nullptr) *extra = std::move(payload.extra);
  payload.values = nullptr;  // all pieces are here
  return absl::OkStatus();
}

void ModelFetch::Abort(absl::Status why) {
  MutexLock lock(&state_->monitor.mu);
  state_->failed.Update(why);
  state_->monitor.changed.NotifyAll();
}

}  // namespace gg
