// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/wire_view.h"

#include <utility>

#include "proto/codec/view_codec.h"
#include "security/view_ticket.h"
#include "security/view_token.h"

namespace gg {

WireView::WireView(const Job& job, const View& view, std::string secret, const WireView* previous)
    : job_id_(job.id), number_(view.number), secret_(std::move(secret)) {
  gossipgrad::v1::View proto = ToProto(view);
  bool tickets = !secret_.empty() && view.size() > kMaxPlainMembers;
  if (!secret_.empty()) {
    std::map<absl::string_view, const WorkerInfo*> workers;
    for (const JobMember& member : job.members) {
      workers.emplace(member.worker.worker_id, &member.worker);
    }
    for (gossipgrad::v1::ViewMember& member : *proto.mutable_members()) {
      ids_.push_back(member.worker_id());
      const auto found = workers.find(member.worker_id());
      if (found == workers.end()) continue;
      member.set_identity(found->second->identity);
      tickets = tickets && found->second->takes_tickets;
    }
  }
  if (tickets) {
    if (auto key = SigningKey::Derive(secret_); key.ok()) issuer_ = *std::move(key);
  }
  list_ = MakeMemberList(std::move(*proto.mutable_members()));
  if (large() && previous != nullptr) {
    base_ = previous->list_.checksum;
    change_ = PackMembers(previous->list_, list_);
  }
}

void WireView::Write(Rank rank, ViewRecipient* recipient, gossipgrad::v1::View* out) {
  out->set_number(number_);
  if (large()) {
    const bool has_base = base_ != 0 && recipient->checksum == base_;
    if (!has_base && whole_.empty()) whole_ = PackMembers({}, list_);
    out->set_packed(has_base ? change_ : whole_);
    recipient->checksum = list_.checksum;
  } else {
    *out->mutable_members() = list_.members;
  }
  if (secret_.empty() || rank < 0) return;
  if (!issuer_.has_value()) {
    out->set_key(KeysOfMember(secret_, job_id_, number_, ids_, rank));
    return;
  }
  const gossipgrad::v1::ViewMember& member = list_.members.Get(rank);
  const Greeting holder{job_id_, number_, rank, rank, member.worker_id(), member.identity()};
  out->set_ticket(IssueTicket(*issuer_, holder, recipient->public_key));
  out->set_issuer(issuer_->public_key());
}

std::shared_ptr<WireView> WireViews::Of(const Job& job, const View& view) {
  std::shared_ptr<WireView>& newest = newest_[job.id];
  if (newest == nullptr || newest->number() != view.number) {
    newest = std::make_shared<WireView>(job, view, secret_, newest.get());
  }
  return newest;
}

void WireViews::Recall(const ClusterState& state) {
  for (const auto& [number, job] : state.jobs) {
    if (HoldsWorkers(job.state) && job.shared.view != nullptr) Of(job, *job.shared.view);
  }
}

void WireViews::ForgetEnded(const ClusterState& state) {
  std::erase_if(newest_, [&](const auto& entry) {
    const Job* const job = FindJobById(state, entry.first);
    return job == nullptr || !HoldsWorkers(job->state);
  });
}

}  // namespace gg
