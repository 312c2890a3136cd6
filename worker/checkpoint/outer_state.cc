// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/outer_state.h"

#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/host_view.h"
#include "model/safetensors/safetensors.h"
#include "platform/file.h"

namespace gg {
namespace {

// By name in the file. Not by offset: a job that freezes other layers has another arena.
std::map<std::string, Flat> OuterTensors(ParamArena& arena) {
  std::map<std::string, Flat> tensors;
  for (BlockIndex b = 0; b < arena.block_count(); ++b) {
    for (const TensorInfo& t : arena.block(b).tensors) {
      tensors["slow." + t.name] = arena.slow_weights().subspan(t.offset, t.count);
      tensors["momentum." + t.name] = arena.outer_momentum().subspan(t.offset, t.count);
    }
  }
  return tensors;
}

using OuterValues = std::map<std::string, std::vector<float>>;

absl::Status PutOuterFile(const OuterValues& copy, PutFile put) {
  std::vector<model::TensorToStore> tensors;
  std::vector<absl::string_view> parts(1);  // the header comes first
  for (const auto& [name, values] : copy) {
    tensors.push_back({name, {static_cast<int64_t>(values.size())}, values});
    parts.emplace_back(reinterpret_cast<const char*>(values.data()), values.size() * sizeof(float));
  }
  GG_ASSIGN_OR_RETURN(const std::string header,
                      model::BeginSafetensors(tensors, {{"format", "pt"}}));
  parts.front() = header;
  return put(kOuterSuffix, parts);
}

absl::Status LoadOuterFile(absl::string_view file, Device& device, Stream& stream,
                           ParamArena& arena) {
  GG_ASSIGN_OR_RETURN(const model::SafetensorsHeader header, model::ReadSafetensorsHeader(file));
  GG_RETURN_IF_ERROR(arena.AllocateOuterState(device));
  GG_RETURN_IF_ERROR(device.Copy(stream, arena.weights(), arena.slow_weights()));
  const std::map<std::string, Flat> places = OuterTensors(arena);
  for (const model::StoredTensor& tensor : header.tensors) {
    const auto place = places.find(tensor.name);
    if (place == places.end()) continue;
    GG_ASSIGN_OR_RETURN(const std::vector<float> values, model::ReadTensor(file, header, tensor));
    if (values.size() != place->second.size()) {
      return absl::DataLossError(absl::StrCat(tensor.name, " has ", values.size(),
                                              " values, the model needs ", place->second.size()));
    }
    GG_RETURN_IF_ERROR(device.CopyBytes(stream, values.data(), place->second.data(),
                                        values.size() * sizeof(float)));
    GG_RETURN_IF_ERROR(stream.Synchronize());  // before the values go
  }
  return stream.Synchronize();
}

}  // namespace

absl::StatusOr<ReplicaSnapshot> WithOuterState(ReplicaSnapshot snapshot, Device& device,
                                               Stream& stream, ParamArena& arena) {
  if (!arena.has_outer_state()) return snapshot;
  const auto copy = std::make_shared<OuterValues>();
  for (const auto& [name, values] : OuterTensors(arena)) {
    GG_ASSIGN_OR_RETURN(HostView view, HostView::Of(device, stream, values));
    (*copy)[name] = std::move(view).Take();
  }
  snapshot.write = [copy, others = std::move(snapshot.write)](PutFile put) -> absl::Status {
    GG_RETURN_IF_ERROR(others(put));  // readers take the first file for the weights
    return PutOuterFile(*copy, put);
  };
  return snapshot;
}

absl::StatusOr<std::string> RestoreOuterState(const std::string& path, bool wanted, Device& device,
                                              Stream& stream, ParamArena& arena) {
  arena.DropOuterState();
  if (path.empty()) {
    return std::string(wanted ? "the outer optimizer starts at the checkpoint's weights, without "
                                "momentum: the checkpoint has no state of one"
                              : "");
  }
  if (!wanted) {
    return std::string(
        "the checkpoint's outer optimizer state is dropped: spec.exchange.outer_optimizer is none");
  }
  GG_ASSIGN_OR_RETURN(const std::string file,
                      platform::ReadFile(path, model::kMostSafetensorsFile));
  GG_RETURN_IF_ERROR(Annotate(LoadOuterFile(file, device, stream, arena), path));
  return std::string();
}

}  // namespace gg
