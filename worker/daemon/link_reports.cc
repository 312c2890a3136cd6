// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/link_reports.h"

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/incident.h"
#include "core/schedule/sites.h"
#include "core/worker_id.h"
#include "proto/codec/link_notes.h"

namespace gg {
namespace {

constexpr int kMaxEventMakers = 4;  // Of a job, whose other events they must not displace.
constexpr absl::Duration kLinkReportLife = absl::Minutes(1);
constexpr double kClearlyLonger = 1.2;

}  // namespace

void LinkReports::Begin(const gossipgrad::v1::Assign& assign) {
  const int spacing = 1 + (assign.view().members_size() - 1) / kMaxEventMakers;
  MutexLock lock(&mu_);
  job_ = {};
  job_.makes_events = assign.rank() % spacing == 0;
}

void LinkReports::OnPath(const std::string& worker_id, const PathReport& report) {
  const absl::Time now = RealClock().Now();
  MutexLock lock(&mu_);
  // A link that carries the exchange says more than one with only control messages.
  const bool is_filled = report.limit != PathLimit::kDelay;
  const bool says_more = is_filled == (job_.path.limit != PathLimit::kDelay)
                             ? report.round_trip > kClearlyLonger * job_.path.round_trip
                             : is_filled;
  if (worker_id != job_.peer && !says_more && now - job_.measured < kLinkReportLife) return;
  job_.peer = worker_id;
  job_.path = report;
  job_.measured = now;
}

void LinkReports::OnSite(const std::string& site) {
  if (!CheckTopology({{kSiteLabel, site}}).ok()) return;
  MutexLock lock(&mu_);
  job_.site = site;
}

std::optional<gossipgrad::v1::WorkerMessage> LinkReports::AddTo(
    gossipgrad::v1::Progress& progress) {
  MutexLock lock(&mu_);
  if (!progress.transport().empty()) job_.transport = progress.transport();
  std::string notes;
  if (!job_.site.empty()) absl::StrAppend(&notes, kSiteNote, job_.site);
  if (!job_.peer.empty())
    absl::StrAppend(&notes, kLinkNote, "to ", job_.peer, ", ", job_.path.Text());
  if (!notes.empty() && !job_.transport.empty()) progress.set_transport(job_.transport + notes);

  if (job_.peer.empty() || !job_.makes_events || !job_.told.insert(job_.path.limit).second)
    return std::nullopt;
  gossipgrad::v1::WorkerMessage message;
  gossipgrad::v1::Incident& incident = *message.mutable_incident();
  incident.set_job_id(progress.job_id());
  incident.set_view(progress.view());
  incident.set_step(progress.step());
  incident.set_partner(job_.peer);
  incident.set_reason(std::string(IncidentOf(IncidentKind::kLink).reason));
  incident.set_detail(job_.path.Text());
  return message;
}

}  // namespace gg
