// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/model_handover.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/finite.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

constexpr Tag kNeedsNoMore = {Channel::kCollective, kFirstHandover + kHandoverAttempts, 0};
constexpr size_t kPieceFloats = (1 << 20) / sizeof(float);

size_t FloatsOf(ParamArena& arena) {
  size_t floats = 0;
  for (const Flat part : ReplicaParts(arena)) floats += part.size();
  return floats;
}

size_t PiecesOf(size_t floats) {
  return (floats + kPieceFloats - 1) / kPieceFloats;
}

Bytes PieceOf(Buffer& values, size_t floats, size_t piece) {
  const size_t begin = piece * kPieceFloats;
  const Flat part = values.floats().subspan(begin, std::min(kPieceFloats, floats - begin));
  return Bytes(reinterpret_cast<uint8_t*>(part.data()), part.size() * sizeof(float));
}

// Of a piece, and in the other direction of the request for it.
Tag TagOf(int attempt, size_t piece) {
  return {Channel::kCollective, kFirstHandover + static_cast<uint64_t>(attempt),
          static_cast<uint32_t>(piece)};
}

}  // namespace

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
    link->group->Send(to, tag, PieceOf(*copy, floats, tag.block),
                      [lent = copy](const absl::Status&) {});
  }
  void End() const {
    MutexLock lock(&link->mu);
    if (link->group == nullptr) return;
    for (const Tag tag : requests) link->group->CancelRecv(to, tag);
  }

  std::shared_ptr<Link> link;
  std::shared_ptr<Buffer> copy;
  size_t floats;
  Rank to;
  std::vector<Tag> requests;  // that may come
};

ModelOffer::ModelOffer(PeerGroup& group) : group_(group), link_(std::make_shared<Link>(group)) {}

ModelOffer::~ModelOffer() {
  MutexLock lock(&link_->mu);
  link_->group = nullptr;
}

absl::Status ModelOffer::Begin(Device& device, Stream& stream, ParamArena& arena,
                               const std::vector<Rank>& to) {
  if (to.empty()) return absl::OkStatus();
  const size_t floats = FloatsOf(arena);
  GG_ASSIGN_OR_RETURN(std::shared_ptr<Buffer> copy, device.AllocateShared(floats * sizeof(float)));
  size_t at = 0;
  for (const Flat part : ReplicaParts(arena)) {
    GG_RETURN_IF_ERROR(device.Copy(stream, part, copy->floats().subspan(at, part.size())));
    at += part.size();
  }
  GG_RETURN_IF_ERROR(stream.Synchronize());
  std::vector<Tag> requests;
  for (int attempt = 1; attempt < kHandoverAttempts; ++attempt) {
    for (size_t piece = 0; piece < PiecesOf(floats); ++piece)
      requests.push_back(TagOf(attempt, piece));
  }
  for (const Rank newcomer : to) {
    const auto delivery =
        std::make_shared<Delivery>(Delivery{link_, copy, floats, newcomer, requests});
    for (size_t i = 0; i < requests.size(); ++i) {
      group_.Recv(newcomer, requests[i], {}, [delivery, i](const absl::Status& asked) {
        if (asked.ok() || absl::IsDataLoss(asked)) delivery->Send(delivery->requests[i]);
      });
    }
    group_.Recv(newcomer, kNeedsNoMore, {}, [delivery](const absl::Status&) { delivery->End(); });
    for (size_t piece = 0; piece < PiecesOf(floats); ++piece) delivery->Send(TagOf(0, piece));
  }
  return absl::OkStatus();
}

void ModelFetch::Expect(Rank from, int attempt, size_t piece) {
  {
    MutexLock lock(&state_->monitor.mu);
    ++state_->pending;
  }
  group_.Recv(from, TagOf(attempt, piece), PieceOf(*state_->values, FloatsOf(arena_), piece),
              [state = state_, piece](const absl::Status& status) {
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
  }
  GG_RETURN_IF_ERROR(s.failed);
  return s.pending;
}

std::set<size_t> ModelFetch::Missing() const {
  MutexLock lock(&state_->monitor.mu);
  return state_->missing;
}

absl::Status ModelFetch::Receive(Rank from, absl::Duration patience) {
  for (int attempt = 0; attempt < kHandoverAttempts; ++attempt) {
    const std::set<size_t> wanted = Missing();
    for (const size_t piece : wanted) Expect(from, attempt, piece);
    const absl::StatusOr<size_t> silent = AwaitPieces(patience);
    for (const size_t piece : Missing()) group_.CancelRecv(from, TagOf(attempt, piece));
    GG_RETURN_IF_ERROR(silent.status());
    // Their memory is lent until they have ended.
    GG_ASSIGN_OR_RETURN(const size_t lent, AwaitPieces(patience));
    if (Missing().empty()) return absl::OkStatus();
    if (*silent == wanted.size() || lent > 0) {
      return absl::DeadlineExceededError(
          absl::StrCat("nothing has arrived for ", absl::FormatDuration(patience), ", and ",
                       Missing().size(), " of ", PiecesOf(FloatsOf(arena_)), " parts are missing"));
    }
  }
  // No fault of this worker: a new view has new links.
  return absl::UnavailableError(
      absl::StrCat(Missing().size(), " of its parts were corrupt or lost ", kHandoverAttempts,
                   " times: check the network between the two workers"));
}

absl::Status ModelFetch::Run(Rank from, absl::Duration patience) {
  const size_t floats = FloatsOf(arena_);
  const size_t pieces = PiecesOf(floats);
  GG_ASSIGN_OR_RETURN(state_->values, device_.AllocateShared(floats * sizeof(float)));
  {
    MutexLock lock(&state_->monitor.mu);
    GG_RETURN_IF_ERROR(state_->failed);
    for (size_t piece = 0; piece < pieces; ++piece) state_->missing.insert(piece);
  }
  absl::Status status = Receive(from, patience);
  group_.Send(from, kNeedsNoMore, {}, [](const absl::Status&) {});
  if (status.ok() && !AllFinite(ConstFlat(state_->values->floats().subspan(0, floats)))) {
    status = absl::DataLossError("it is not finite");
  }
  if (absl::IsInvalidArgument(status)) status = absl::DataLossError(status.message());
  GG_RETURN_IF_ERROR(
      Annotate(status, absl::StrCat("the model of ", MemberName(group_.view(), from))));
  size_t at = 0;
  for (const Flat part : ReplicaParts(arena_)) {
    GG_RETURN_IF_ERROR(
        device_.Copy(stream_, state_->values->floats().subspan(at, part.size()), part));
    at += part.size();
  }
  GG_RETURN_IF_ERROR(stream_.Synchronize());
  state_->values = nullptr;  // all pieces are here
  return absl::OkStatus();
}

void ModelFetch::Abort(absl::Status why) {
  MutexLock lock(&state_->monitor.mu);
  state_->failed.Update(why);
  state_->monitor.changed.NotifyAll();
}

}  // namespace gg
