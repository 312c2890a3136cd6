// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/stream_order.h"

#include <utility>

#include "core/status.h"

namespace gg {
namespace {

// What `later` gets from now on comes after what `earlier` holds.
absl::Status Follow(Stream& later, Stream& earlier) {
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<Event> event, earlier.Record());
  return later.WaitFor(*event);
}

class StreamOrder final : public ExchangeStrategy {
 public:
  StreamOrder(std::unique_ptr<ExchangeStrategy> inner, Stream& own, Stream& network)
      : inner_(std::move(inner)), own_(own), network_(network) {}
  // What is enqueued refers to the exchange.
  ~StreamOrder() override { own_.Synchronize().IgnoreError(); }

  absl::Status Enter(absl::Duration timeout) override {
    return Between([&] { return inner_->Enter(timeout); });
  }
  absl::Status BeginStep(uint64_t step) override {
    return Between([&] { return inner_->BeginStep(step); });
  }
  absl::Status BlockNeeded(BlockIndex block) override {
    GG_RETURN_IF_ERROR(inner_->BlockNeeded(block));
    return Follow(network_, own_);
  }
  absl::Status GradientReady(BlockIndex block) override {
    GG_RETURN_IF_ERROR(Follow(own_, network_));
    return inner_->GradientReady(block);
  }
  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    return Between([&] { return inner_->EndStep(step); });
  }
  absl::StatusOr<ExchangeStats> Settle() override {
    return Between([&] { return inner_->Settle(); });
  }
  absl::StatusOr<bool> Unite() override {
    return Between([&] { return inner_->Unite(); });
  }
  WholeParts GatherOnLeaving(bool continues) override {
    const auto gather = [&] {
      return absl::StatusOr<WholeParts>(inner_->GatherOnLeaving(continues));
    };
    return Between(gather).value_or(WholeParts());
  }
  ConstFlat Model() override { return inner_->Model(); }
  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    return Between([&] { return inner_->AverageReplicas(deadline); });
  }
  StragglerControl& stragglers() override { return inner_->stragglers(); }
  void Abort(absl::Status why) override { inner_->Abort(std::move(why)); }

 private:
  // For calls that may do anything with the arena.
  template <typename Call>
  auto Between(Call call) -> decltype(call()) {
    GG_RETURN_IF_ERROR(Follow(own_, network_));
    auto result = call();
    if (result.ok()) GG_RETURN_IF_ERROR(Follow(network_, own_));
    return result;
  }

  const std::unique_ptr<ExchangeStrategy> inner_;
  Stream& own_;
  Stream& network_;
};

}  // namespace

std::unique_ptr<ExchangeStrategy> BesideNetwork(std::unique_ptr<ExchangeStrategy> exchange,
                                                Stream& own, Stream& network) {
  return std::make_unique<StreamOrder>(std::move(exchange), own, network);
}

}  // namespace gg
