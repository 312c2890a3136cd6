// SPDX-License-Identifier: Apache-2.0
#include "ggctl/screens/top_feed.h"

#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "ggctl/output/views/job_metrics.h"
#include "proto/json/brief_job.h"
#include "proto/json/worker_selection.h"

namespace gg {

namespace {

constexpr absl::Duration kAskEvery = absl::Seconds(1);
constexpr size_t kMaxTopWorkers = 128;

// A large job comes with its worst workers only.
absl::StatusOr<gossipgrad::v1::Job> ReadTopJob(JobClient* client, const std::string& name) {
  auto brief = client->GetBrief(name);
  if (!brief.ok() || OmittedMembers(*brief) == 0) return brief;
  if (OmittedMembers(*brief) <= kMaxTopWorkers) return client->Get(name);
  gossipgrad::v1::GetJobRequest request;
  request.set_name(name);
  *request.mutable_workers() = WorstWorkersQuery(kMaxTopWorkers);
  GG_ASSIGN_OR_RETURN(gossipgrad::v1::GetJobResponse response, client->Get(request));
  return std::move(*response.mutable_job());
}

}  // namespace

TopData ReadTopData(JobClient* client, const std::string& name) {
  TopData data;
  data.name = name;
  if (name.empty()) {
    auto jobs = client->List();
    data.status = jobs.status();
    if (jobs.ok()) data.jobs = *std::move(jobs);
    return data;
  }
  auto job = ReadTopJob(client, name);
  data.status = job.status();
  if (!job.ok()) return data;
  data.job = *std::move(job);
  auto history = client->History(data.job.id());
  data.status = history.status();
  if (history.ok()) data.history = *std::move(history);
  return data;
}

TopFeed::TopFeed(const JobClient* client, std::string job)
    : client_(client->server(), client->timeout(), client->tls()), job_(std::move(job)) {
  thread_ = std::thread([this] { Run(); });
}

TopFeed::~TopFeed() {
  {
    MutexLock lock(&mu_);
    closing_ = true;
    changed_.NotifyAll();
  }
  client_.Shutdown();
  thread_.join();
}

void TopFeed::Ask(const std::string& job) {
  MutexLock lock(&mu_);
  if (job == job_) return;
  job_ = job;
  changed_.NotifyAll();
}

std::optional<TopData> TopFeed::Take() {
  news_.Clear();
  MutexLock lock(&mu_);
  return std::exchange(newest_, std::nullopt);
}

void TopFeed::Run() {
  while (true) {
    std::string job;
    {
      MutexLock lock(&mu_);
      if (closing_) return;
      job = job_;
    }
    TopData data = ReadTopData(&client_, job);
    const absl::Time next = absl::Now() + kAskEvery;
    MutexLock lock(&mu_);
    newest_ = std::move(data);
    news_.Ring();
    while (!closing_ && job == job_ && absl::Now() < next)
      changed_.WaitFor(&mu_, absl::ToChronoNanoseconds(next - absl::Now()));
  }
}

}  // namespace gg
