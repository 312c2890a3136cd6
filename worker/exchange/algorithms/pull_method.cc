// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/pull_method.h"

#include <optional>
#include <utility>

#include "core/status.h"

namespace gg {

PullMethod::PullMethod(ExchangeContext context, size_t max_floats, int pool, double share,
                       WireFormat format)
    : PushMethod(std::move(context), max_floats, pool, format), share_(static_cast<float>(share)) {}

bool PullMethod::AnythingOpen() {
  const absl::Time now = context_.clock->Now();
  const absl::Duration deadline = absl::Seconds(context_.spec.deadline_seconds);
  requests_.NoteMoving(now, [this](Rank to) { return InLongTransfer(to); });
  for (const OpenRequests::Request& late : requests_.GiveUp(now - deadline)) {
    watch_.Missed(
        late.to, late.step, 0,
        WithCause(absl::DeadlineExceededError("no answer had arrived"), ErrorCause::kSilence),
        stats_);
    inbox_->LookFurther(late.to);
  }
  return requests_.any();
}

absl::Status PullMethod::Pull(const Inbox::Arrival& request, Flat own, Flat answer) {
  Device& device = *context_.device;
  Stream& stream = *context_.stream;
  if (DistanceDue()) {
    GG_ASSIGN_OR_RETURN(const double squared, device.SquaredDistance(stream, own, request.body));
    ReportDistance(DistanceScale() * squared);
  }
  // The memory may hold an old message's NaN, which a factor 0 would not take away.
  GG_RETURN_IF_ERROR(device.Copy(stream, request.body, answer));
  GG_RETURN_IF_ERROR(device.Axpby(stream, -share_, own, share_, answer));
  GG_RETURN_IF_ERROR(Round(request.from, answer.size()));  // both sides move by the same
  return device.Axpby(stream, 1, answer, 1, own);
}

absl::Status PullMethod::FillRequest(Rank to, Flat message) {
  return context_.device->Copy(*context_.stream, Asked(to), message);
}

absl::Status PullMethod::Ask(Rank to) {
  const absl::Time start = context_.clock->Now();
  const size_t floats = Asked(to).size();
  GG_ASSIGN_OR_RETURN(const Flat body, Outgoing(to));
  if (body.empty()) return absl::OkStatus();
  Describe(Asked(to));
  const Flat sent = body.subspan(0, floats);
  GG_RETURN_IF_ERROR(FillRequest(to, sent));
  const uint64_t number = requests_.Open(to, step_, start);
  GG_RETURN_IF_ERROR(OnAsked(to, number, sent));
  GG_RETURN_IF_ERROR(Push(to, kRequest, number, 0, floats));
  stats_.mixed += context_.clock->Now() - start;
  return absl::OkStatus();
}

void PullMethod::OnFailure(PushOutbox::Failure& failure) {
  if (failure.note.kind == kRequest) requests_.Close(failure.note.number, failure.to);
}

absl::Status PullMethod::OnArrival(const Inbox::Arrival& arrival) {
  absl::Status status = arrival.status;
  size_t floats = 0;
  switch (arrival.note.kind) {
    case kRequest:
      floats = Own().size();
      break;
    case kAnswer:
      floats = Asked(arrival.from).size();
      break;
    case kRefusal:
      break;
    default:
      status.Update(absl::InvalidArgumentError("a message that this method does not know"));
  }
  if (status.ok() && arrival.body.size() != floats) {
    status = absl::InvalidArgumentError("a message whose size does not match this job's model");
  }
  if (!status.ok()) {
    if (arrival.note.kind == kAnswer) requests_.Close(arrival.note.number, arrival.from);
    watch_.Missed(arrival.from, step_, 0, status, stats_);
    return absl::OkStatus();
  }
  if (arrival.note.kind == kRequest) return Answer(arrival);
  if (arrival.note.kind == kAnswer) return TakeAnswer(arrival);
  requests_.Close(arrival.note.number, arrival.from);
  return absl::OkStatus();
}

absl::Status PullMethod::Answer(const Inbox::Arrival& request) {
  // It has given up the request, and would not be there for the answer.
  if (HasEnded(request.from)) return absl::OkStatus();
  const absl::Time begun = context_.clock->Now();
  const Flat own = Own();
  Flat pull;
  if (!TurnsDown(request)) {
    GG_ASSIGN_OR_RETURN(const bool acceptable,
                        Acceptable(request, Reference(), Age(request.note.step)));
    if (acceptable) {
      GG_ASSIGN_OR_RETURN(pull, Outgoing(request.from));
    }
  }
  if (pull.empty()) {
    Tell(request.from, kRefusal, request.note.number);
    return absl::OkStatus();
  }
  Describe(Asked(context_.rank));
  pull = pull.subspan(0, own.size());
  GG_RETURN_IF_ERROR(Pull(request, own, pull));
  GG_RETURN_IF_ERROR(Push(request.from, kAnswer, request.note.number, 0, pull.size()));
  ReportMixed(request, begun);
  return absl::OkStatus();
}

absl::Status PullMethod::TakeAnswer(const Inbox::Arrival& answer) {
  const std::optional<OpenRequests::Request> request =
      requests_.Close(answer.note.number, answer.from);
  if (!request) {
    watch_.Missed(answer.from, step_, 0, absl::InvalidArgumentError("an unrequested answer"),
                  stats_);
    return absl::OkStatus();
  }
  const Flat asked = Asked(answer.from);
  // Its d is in the other's model already, however old it is. Of two models of like norms the
  // difference is hardly longer than either.
  GG_ASSIGN_OR_RETURN(const bool acceptable, Acceptable(answer, Reference(), 0, share_));
  if (!acceptable) return absl::OkStatus();
  GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, -1, answer.body, 1, asked));
  GG_RETURN_IF_ERROR(OnAnswered(answer.from, answer.note.number, answer.body));
  ReportMixed(answer, request->begun);
  return absl::OkStatus();
}

}  // namespace gg
