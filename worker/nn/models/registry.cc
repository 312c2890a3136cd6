// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "model/loss.h"
#include "model/zoo/zoo.h"
#include "worker/nn/network.h"
#include "worker/nn/plan/planned_network.h"

namespace gg {
namespace {

absl::Status CheckOptions(const NetworkOptions& options) {
  const InputShape& in = options.input;
  if (in.channels < 1 || in.height < 1 || in.width < 1) {
    return absl::InvalidArgumentError("channels, height and width of the input must be positive");
  }
  if (options.batch_size < 1) {
    return absl::InvalidArgumentError(
        absl::StrCat("batch_size is ", options.batch_size, ", must be positive"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<Network>> MakeNetwork(Device& device,
                                                     const NetworkOptions& options) {
  const std::string& name = options.graph == nullptr ? options.model.name : options.graph->name;
  const InputShape& in = options.input;
  const std::string context =
      absl::StrCat("model ", name, " for images of ", in.channels, "x", in.height, "x", in.width);
  GG_RETURN_IF_ERROR(Annotate(CheckOptions(options), context));
  std::shared_ptr<const model::Graph> graph = options.graph;
  if (graph == nullptr) {
    // Says itself which model it is.
    GG_ASSIGN_OR_RETURN(const model::Loss loss,
                        model::LossNamed(options.model.loss, options.model.label_smoothing));
    GG_ASSIGN_OR_RETURN(model::Graph made,
                        model::MakeZooModel(name, {.input = {in.channels, in.height, in.width},
                                                   .classes = options.classes,
                                                   .hidden = options.model.hidden,
                                                   .dropout = options.model.dropout,
                                                   .loss = loss}));
    graph = std::make_shared<const model::Graph>(std::move(made));
  }
  auto network = MakePlannedNetwork(device, *graph, options);
  if (!network.ok()) return Annotate(network.status(), context);
  return network;
}

}  // namespace gg
