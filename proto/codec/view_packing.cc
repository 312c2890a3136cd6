// SPDX-License-Identifier: Apache-2.0
#include "proto/codec/view_packing.h"

#include <xxhash.h>
#include <zlib.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

using gossipgrad::v1::ViewChange;
using gossipgrad::v1::ViewMember;

// What a packed view may make its reader hold.
constexpr size_t kMaxUnpackedBytes = size_t{64} << 20;

// Equal for equal members, which their serialisation is not: a map has no order.
std::string CanonicalText(const ViewMember& member) {
  std::string text;
  const auto add = [&](absl::string_view part) { absl::StrAppend(&text, part.size(), ":", part); };
  add(member.worker_id());
  add(member.address());
  add(member.rdma());
  add(member.identity());
  std::map<absl::string_view, absl::string_view> labels;
  for (const auto& label : member.topology()) labels.emplace(label.first, label.second);
  for (const auto& [name, value] : labels) {
    add(name);
    add(value);
  }
  return text;
}

std::string Deflate(const std::string& plain) {
  uLongf size = compressBound(plain.size());
  std::string packed(size, '\0');
  // It fails only without memory, and the reader refuses an empty result.
  const int result = compress(reinterpret_cast<Bytef*>(packed.data()), &size,
                              reinterpret_cast<const Bytef*>(plain.data()), plain.size());
  packed.resize(result == Z_OK ? size : 0);
  return packed;
}

bool Inflate(absl::string_view packed, std::string* plain) {
  for (size_t room = size_t{1} << 16; room <= kMaxUnpackedBytes; room *= 4) {
    plain->resize(room);
    uLongf size = room;
    const int result = uncompress(reinterpret_cast<Bytef*>(plain->data()), &size,
                                  reinterpret_cast<const Bytef*>(packed.data()), packed.size());
    if (result == Z_BUF_ERROR) continue;
    plain->resize(size);
    return result == Z_OK;
  }
  return false;
}

}  // namespace

MemberList MakeMemberList(WireMembers members) {
  uint64_t checksum = 0;
  for (const ViewMember& member : members) {
    const std::string text = CanonicalText(member);
    checksum = XXH3_64bits_withSeed(text.data(), text.size(), checksum);
  }
  return {std::move(members), std::max<uint64_t>(checksum, 1)};
}

std::string PackMembers(const MemberList& base, const MemberList& list) {
  std::map<std::string, uint32_t> base_rank;
  uint32_t next_rank = 0;
  for (const ViewMember& member : base.members) {
    base_rank.emplace(CanonicalText(member), next_rank++);
  }
  ViewChange change;
  change.set_base(base.checksum);
  change.set_checksum(list.checksum);
  ViewChange::Run* run = change.add_runs();
  for (const ViewMember& member : list.members) {
    const auto found = base_rank.find(CanonicalText(member));
    if (found == base_rank.end()) {
      *run->add_added() = member;
      continue;
    }
    if (run->added_size() > 0 || run->first() + run->count() != found->second) {
      run = change.add_runs();
      run->set_first(found->second);
    }
    run->set_count(run->count() + 1);
  }
  return Deflate(change.SerializeAsString());
}

absl::StatusOr<MemberList> UnpackMembers(const MemberList& known, absl::string_view packed) {
  std::string plain;
  ViewChange change;
  if (!Inflate(packed, &plain) || !change.ParseFromString(plain)) {
    return absl::DataLossError("the packed view is corrupt or too large");
  }
  if (change.base() != 0 && change.base() != known.checksum) {
    return absl::FailedPreconditionError("the packed view builds on one that this worker lacks");
  }
  const uint64_t base_size = change.base() == 0 ? 0 : static_cast<uint64_t>(known.members.size());
  uint64_t copied = 0;
  WireMembers members;
  for (ViewChange::Run& run : *change.mutable_runs()) {
    copied += run.count();
    if (uint64_t{run.first()} + run.count() > base_size || copied > base_size) {
      return absl::DataLossError("the packed view takes members that its base does not have");
    }
    for (uint32_t i = 0; i < run.count(); ++i) {
      *members.Add() = known.members.Get(static_cast<int>(run.first() + i));
    }
    for (ViewMember& member : *run.mutable_added()) *members.Add() = std::move(member);
  }
  MemberList list = MakeMemberList(std::move(members));
  if (list.checksum != change.checksum()) {
    return absl::DataLossError("checksum mismatch in the packed view");
  }
  return list;
}

}  // namespace gg
