// SPDX-License-Identifier: Apache-2.0
//
// What a worker can report about a running job. Thread-safety: constants and pure functions.
#ifndef GOSSIPGRAD_CORE_INCIDENT_H_
#define GOSSIPGRAD_CORE_INCIDENT_H_

#include "absl/strings/string_view.h"

namespace gg {

// clang-format off
enum class IncidentKind {
  kLate, kLost, kCorrupt, kNonFinite, kNorm, kStale, kQuarantine, kDiverged, kMerged,
  kInterrupted, kResumed, kGroups, kResized, kResumeChanged, kCheckpoint, kModel, kBadRecord,
  kData, kRdmaLost, kRdmaBack, kRdmaPortLost, kRdmaPortBack, kUnmet, kScript, kUpload,
  kRanks, kUnconfirmed, kNoStep, kStalled, kNeverSaved, kLink, kUnknown
};
// clang-format on

struct IncidentRow {
  IncidentKind kind = IncidentKind::kUnknown;  // of a newer worker
  absl::string_view reason = {};               // gossipgrad.v1.Incident.reason
  absl::string_view event = "Incident";        // the reason of the job's event
  bool warning = true;
};

inline constexpr IncidentRow kIncidentRows[] = {
    {IncidentKind::kLate, "late", "PartnerLate"},
    {IncidentKind::kLost, "lost", "PartnerLost"},
    {IncidentKind::kCorrupt, "corrupt", "PartnerCorrupt"},
    {IncidentKind::kNonFinite, "nonfinite", "NonFinite"},
    {IncidentKind::kNorm, "norm", "NormExceeded"},
    {IncidentKind::kStale, "stale", "MessageStale"},
    {IncidentKind::kQuarantine, "quarantine", "PartnerQuarantined"},
    {IncidentKind::kDiverged, "sick", "ModelSick"},
    {IncidentKind::kMerged, "merged", "ModelMerged", false},
    {IncidentKind::kInterrupted, "interrupted", "Interrupted"},
    {IncidentKind::kResumed, "resumed", "Resumed", false},
    {IncidentKind::kGroups, "groups", "HybridGroups", false},
    {IncidentKind::kResized, "resized", "Resized"},
    {IncidentKind::kResumeChanged, "resume", "ResumeChanged"},
    {IncidentKind::kCheckpoint, "checkpoint", "CheckpointTrouble"},
    {IncidentKind::kModel, "model", "ModelTrouble"},
    {IncidentKind::kBadRecord, "bad-record", "BadRecord"},
    {IncidentKind::kData, "data", "DataWarning"},
    {IncidentKind::kRdmaLost, "rdma-lost", "RdmaLost"},
    {IncidentKind::kRdmaBack, "rdma-back", "RdmaBack", false},
    {IncidentKind::kRdmaPortLost, "rdma-port-lost", "RdmaPortLost"},
    {IncidentKind::kRdmaPortBack, "rdma-port-back", "RdmaPortBack", false},
    {IncidentKind::kUnmet, "unmet"},
    {IncidentKind::kScript, "script", "ScriptWarning"},
    {IncidentKind::kUpload, "upload", "UploadFailed"},
    {IncidentKind::kRanks, "ranks", "RanksUnreachable"},
    {IncidentKind::kUnconfirmed, "unconfirmed", "SaveUnconfirmed"},
    {IncidentKind::kNoStep, "no-step", "NoStep", false},
    {IncidentKind::kStalled, "stalled", "Stalled"},
    {IncidentKind::kNeverSaved, "never-saved", "NeverSaved"},
    {IncidentKind::kLink, "link", "LinkMeasured", false},
};

inline IncidentRow IncidentOf(IncidentKind kind) {
  for (const IncidentRow& row : kIncidentRows) {
    if (row.kind == kind) return row;
  }
  return {};
}

inline IncidentRow ParseIncident(absl::string_view reason) {
  for (const IncidentRow& row : kIncidentRows) {
    if (row.reason == reason) return row;
  }
  return {};
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_INCIDENT_H_
