// SPDX-License-Identifier: Apache-2.0
#include "security/access.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace gg {
namespace {

constexpr MethodRule kRules[] = {
    {"/gossipgrad.v1.JobService/GetJob", Role::kObserve, true},
    {"/gossipgrad.v1.JobService/ListJobs", Role::kObserve, true},
    {"/gossipgrad.v1.JobService/WatchJob", Role::kObserve, false},
    {"/gossipgrad.v1.JobService/ListWorkers", Role::kObserve, true},
    {"/gossipgrad.v1.JobService/GetServerInfo", Role::kObserve, true},
    {"/gossipgrad.v1.JobService/ProbeWorkers", Role::kObserve, true},
    {"/gossipgrad.v1.JobService/GetHistory", Role::kObserve, true},
    {"/gossipgrad.v1.JobService/ReadLogs", Role::kObserve, false},
    {"/gossipgrad.v1.JobService/SubmitJob", Role::kSubmit, true},
    {"/gossipgrad.v1.JobService/CancelJob", Role::kSubmit, true},
    {"/gossipgrad.v1.JobService/ScaleJob", Role::kSubmit, true},
    {"/gossipgrad.v1.JobService/PauseJob", Role::kSubmit, true},
    {"/gossipgrad.v1.JobService/ResumeJob", Role::kSubmit, true},
    {"/gossipgrad.v1.JobService/DeleteJob", Role::kSubmit, true},
    {"/gossipgrad.v1.JobService/DrainWorker", Role::kAdmin, true},
    {"/gossipgrad.v1.JobService/SnapshotStore", Role::kAdmin, false},
    // A transfer makes more calls than the rate of requests allows.
    {"/gossipgrad.v1.FileService/PutChunk", Role::kSubmit, false, true},
    {"/gossipgrad.v1.FileService/GetChunk", Role::kSubmit, false, true},
    {"/gossipgrad.v1.FileService/ListArtifacts", Role::kSubmit, false, true},
    {"/gossipgrad.v1.FileService/LocateBlocks", Role::kSubmit, false, true},
    {"/gossipgrad.v1.FileService/MoveBlock", Role::kSubmit, false, true},
    {"/gossipgrad.v1.FileService/AnnounceModel", Role::kSubmit, false, true},
    {"/gossipgrad.v1.FileService/NotePull", Role::kSubmit, false},
    {"/gossipgrad.v1.FileService/GetLog", Role::kObserve, false},
    {"/gossipgrad.v1.FileService/ProbeBucket", Role::kSubmit, false},
    {"/gossipgrad.v1.FileService/SnapshotFiles", Role::kAdmin, false},
    {"/gossipgrad.v1.JoinService/Revoke", Role::kAdmin, true},
    {"/gossipgrad.v1.JoinService/CreateToken", Role::kAdmin, true},
    {"/gossipgrad.v1.JoinService/Join", Role::kJoin, true},
    {"/gossipgrad.v1.WorkerControl/Connect", Role::kWorker, false},
    {"/gossipgrad.v1.PeerService/Exchange", Role::kWorker, false},
};

// All methods of it. They tell who is connected from where; the tools that call them set no deadline.
constexpr MethodRule kChannelz = {"/grpc.channelz.v1.Channelz/", Role::kAdmin, false};

bool Covers(const Certificate& caller, Role least) {
  if (caller.Has(least)) return true;
  if (least == Role::kObserve) return caller.Has(Role::kSubmit) || caller.Has(Role::kAdmin);
  return least == Role::kSubmit && caller.Has(Role::kAdmin);
}

}  // namespace

const MethodRule* FindRule(absl::string_view method) {
  for (const MethodRule& rule : kRules) {
    if (rule.method == method) return &rule;
  }
  return absl::StartsWith(method, kChannelz.method) ? &kChannelz : nullptr;
}

absl::Status MayCall(const Certificate& caller, absl::string_view method) {
  if (absl::StartsWith(method, "/grpc.health.v1.") ||
      absl::StartsWith(method, "/grpc.reflection.")) {
    return absl::OkStatus();
  }
  const MethodRule* const rule = FindRule(method);
  if (rule == nullptr) {
    return absl::PermissionDeniedError(absl::StrCat(method, " is open to nobody"));
  }
  if (Covers(caller, rule->least) || (rule->also_workers && caller.Has(Role::kWorker)))
    return absl::OkStatus();
  return absl::PermissionDeniedError(
      absl::StrCat(caller.Describe(), " may not call ", method.substr(method.rfind('/') + 1),
                   ": that needs a certificate with role ", Name(rule->least), " (organisation ",
                   kRolePrefix, Name(rule->least), ")"));
}

}  // namespace gg
