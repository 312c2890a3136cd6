// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/snapshot_desk.h"

#include <optional>
#include <string>
#include <utility>

#include "coordinator/service/wire.h"
#include "core/status.h"

namespace gg {

namespace v1 = gossipgrad::v1;

// Until Finish it has either one closure in the loop's queue or one write under way, so it needs no lock.
class SnapshotDesk::Call final : public grpc::ServerWriteReactor<v1::SnapshotStoreResponse> {
 public:
  explicit Call(SnapshotDesk* desk) : desk_(desk) { AskLoop(); }

  void OnWriteDone(bool ok) override {
    client_gone_ = !ok;
    AskLoop();
  }
  void OnDone() override { delete this; }

 private:
  // The copy of a call that the loop refuses goes with the next call, or with the desk.
  void AskLoop() {
    if (desk_->loop_->AskStore([this](JobStore& store) { GoOn(store); })) return;
    Finish(ToGrpc(absl::UnavailableError("the coordinator is not serving, or overloaded")));
  }

  void GoOn(JobStore& store) {
    absl::StatusOr<std::optional<std::string>> part = NextPart(store);
    if (part.ok() && part->has_value()) {
      response_.set_part(std::move(**part));
      StartWrite(&response_);
      return;
    }
    if (number_ == desk_->latest_) desk_->copy_.reset();
    Finish(ToGrpc(part.status()));
  }

  absl::StatusOr<std::optional<std::string>> NextPart(JobStore& store) {
    if (client_gone_) return absl::CancelledError("the client disconnected");
    if (number_ == 0) {
      number_ = ++desk_->latest_;
      GG_ASSIGN_OR_RETURN(desk_->copy_, store.BeginCopy());
    }
    if (number_ == desk_->latest_) return desk_->copy_->Next();
    return absl::AbortedError("another snapshot was started meanwhile: take one at a time");
  }

  SnapshotDesk* const desk_;
  uint64_t number_ = 0;  // 0 = the loop has not seen it yet
  bool client_gone_ = false;
  v1::SnapshotStoreResponse response_;
};

grpc::ServerWriteReactor<v1::SnapshotStoreResponse>* SnapshotDesk::Open() {
  return new Call(this);
}

}  // namespace gg
