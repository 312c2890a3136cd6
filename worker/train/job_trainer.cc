// SPDX-License-Identifier: Apache-2.0
#include "worker/train/job_trainer.h"

#include <algorithm>
#include <numeric>
#include <thread>
#include <utility>

#include "core/memory_limit.h"
#include "core/rng.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"
#include "worker/exchange/schedule_of.h"

namespace gg {
namespace {

std::vector<int64_t> BatchesOf(const TrainerContext& c) {
  if (c.standing.has_value()) return c.standing->batches;
  if (!c.batches.empty()) return c.batches;
  return std::vector<int64_t>(static_cast<size_t>(c.size), c.spec.train.batch_size);
}

// A CPU spends far longer on a sample than decoding it takes; a GPU does not.
int DecodeThreads(const DataSpec& data, const Device& device) {
  constexpr int kComputeThreadsPerDecoder = 8, kMaxGpuDecoders = 8;
  if (data.threads > 0) return static_cast<int>(data.threads);
  if (device.uses_host_memory())
    return std::max(1, device.compute_threads() / kComputeThreadsPerDecoder);
  return std::clamp(static_cast<int>(std::thread::hardware_concurrency()), 1, kMaxGpuDecoders);
}

uint64_t ShardMemoryBytes(const DataSpec& data) {
  if (data.memory_mib > 0) return static_cast<uint64_t>(data.memory_mib) << 20;
  return static_cast<uint64_t>(std::min(MemoryLimit() / 8, int64_t{1} << 30));
}

SampleLoaderOptions LoadOptionsOf(const TrainerContext& c) {
  return {.spec = c.spec.data,
          .seed = c.spec.train.seed,
          .threads = DecodeThreads(c.spec.data, *c.device),
          .bad_records =
              c.bad_records != nullptr ? c.bad_records : std::make_shared<BadRecords>(c.spec.data),
          .on_thread_start = c.on_thread_start};
}

}  // namespace

JobTrainer::JobTrainer(TrainerContext context, TrainingPlan plan)
    : c_(std::move(context)),
      plan_(std::move(plan)),
      needs_(ViewNeedsOf(c_.spec.exchange)),
      batches_(BatchesOf(c_)),
      batch_(batches_[static_cast<size_t>(c_.rank)]),
      rings_(c_.spec.data.exchange != "none" && c_.size > 1),
      load_(LoadOptionsOf(c_)),
      phases_(*c_.clock, c_.carried.phases),
      state_(c_.carried),
      scorer_({.device = c_.device,
               .network = c_.network,
               .test = c_.test.get(),
               .load = load_,
               .size = c_.size,
               .rank = c_.rank,
               .may_continue = [this] { return MayGoOnScoring(); }}) {
  state_.standing.batches = {batch_};
  if (!resumed()) state_.standing.has_model = {true};
  // Else it stays one who comes from elsewhere until its replica has been merged.
  if (resumed() && !c_.standing->PartedAt().has_value()) state_.standing.from = {0};
}

absl::Status JobTrainer::Build() {
  stream_ = &c_.network->stream();
  update_stream_ = stream_;
  if (!c_.device->uses_host_memory()) {
    GG_ASSIGN_OR_RETURN(own_stream_, c_.device->MakeStream());
    update_stream_ = own_stream_.get();
  }
  const uint64_t updates = resumed() ? c_.standing->updates : 0;
  GG_ASSIGN_OR_RETURN(updater_, Updater::Create({.spec = c_.spec,
                                                 .plan = plan_,
                                                 .size = c_.size,
                                                 .device = c_.device,
                                                 .network = c_.network,
                                                 .stream = update_stream_,
                                                 .metrics = c_.metrics,
                                                 .phases = &phases_,
                                                 .numbers = &numbers_,
                                                 .keep_state = updates > 0,
                                                 .updates = updates,
                                                 .loss_scale = state_.loss_scale}));
  GG_RETURN_IF_ERROR(BuildFeed());
  if (resumed() && c_.size > 1) {
    entry_ = std::make_unique<ViewEntry>(AmongAll(), *c_.standing);
  }
  return BuildExchange();
}

uint64_t JobTrainer::Turn() const {
  return resumed() ? 1 + c_.standing->SamplesRead(c_.train->size()) : 0;
}

TradeStats JobTrainer::Trades() const {
  TradeStats trades = c_.carried.ring;
  trades += feed_->trades();
  return trades;
}

double JobTrainer::OthersMet() const {
  const ExchangeStats &now = state_.exchange, &before = c_.carried.exchange;
  const auto done = static_cast<double>(now.exchanges_done - before.exchanges_done);
  const auto skipped = static_cast<double>(now.exchanges_skipped - before.exchanges_skipped);
  // Who misses partners is with few of the members, however many the view has.
  const double met = needs_.everybody ? 1 : done > 0 ? done / (done + skipped) : 0;
  const int64_t all = std::accumulate(batches_.begin(), batches_.end(), int64_t{0});
  return met * static_cast<double>(all - batch_) / static_cast<double>(batch_);
}

uint64_t JobTrainer::ExchangeSeed() const {
  return resumed() ? Rng(c_.spec.train.seed, "view", Turn()).NextU64() : c_.spec.train.seed;
}

ExchangeContext JobTrainer::AmongAll() {
  ExchangeContext context;
  context.spec = c_.spec.exchange;
  context.seed = ExchangeSeed();
  context.device = c_.device;
  context.stream = update_stream_;
  context.arena = &arena();
  context.group = c_.group;
  context.size = c_.size;
  context.rank = c_.rank;
  context.clock = c_.clock;
  context.metrics = c_.metrics;
  context.transport = c_.transport;
  return context;
}

absl::Status JobTrainer::BuildFeed() {
  const JobSpec& spec = c_.spec;
  SampleFeedOptions options;
  options.data = c_.train;
  options.batches = batches_;
  options.source = {.batch_size = batch_,
                    .steps_per_epoch = static_cast<int64_t>(plan_.steps_per_epoch),
                    .seed = spec.train.seed,
                    .rank = c_.rank,
                    .load = load_};
  options.memory_bytes = ShardMemoryBytes(spec.data);
  options.contiguous_shards = c_.contiguous_shards;
  options.source.allocate =
      [&device = *c_.device](size_t floats) -> absl::StatusOr<std::shared_ptr<float[]>> {
    GG_ASSIGN_OR_RETURN(const std::shared_ptr<Buffer> buffer,
                        device.AllocateShared(floats * sizeof(float)));
    return std::shared_ptr<float[]>(buffer, buffer->floats().data());
  };
  options.ring = {.samples_per_trade = std::min(spec.train.batch_size, c_.train->size() / c_.size),
                  .deadline = absl::Seconds(spec.exchange.deadline_seconds),
                  .adaptive = spec.exchange.adaptive_deadline &&
                              IsUsed(spec.exchange, "spec.exchange.adaptive_deadline"),
                  .per_epoch = spec.data.exchange == "epoch"};
  options.witness = c_.witness;
  if (c_.witness != nullptr)
    options.ring.on_traded = [this](SampleId given, SampleId taken) {
      c_.witness->OnTraded(given, taken);
    };
  options.ring_group = rings_ ? c_.group : nullptr;
  options.clock = c_.clock;
  options.metrics = c_.metrics;
  options.turn = Turn();
  if (resumed()) options.read = c_.standing->read;
  GG_ASSIGN_OR_RETURN(feed_, SampleFeed::Create(std::move(options)));
  return absl::OkStatus();
}

absl::Status JobTrainer::BuildExchange() {
  ExchangeContext exchange = AmongAll();
  exchange.network_stream = stream_;
  exchange.steps_per_epoch = plan_.steps_per_epoch;
  int64_t all_batches = 0;
  for (const int64_t batch : batches_) all_batches += batch;
  exchange.weight = static_cast<double>(batch_ * c_.size) / static_cast<double>(all_batches);
  updater_->Serve(exchange);
  exchange.on_incident = [this](PartnerIncident incident) {
    if (!MayGoOn().ok()) return;  // partners have left the view, as we do
    incident.step = numbers_.PositionOf(incident.step);
    c_.reporter->OnIncident(incident);
  };
  GG_ASSIGN_OR_RETURN(exchange_, MakeExchange(std::move(exchange)));
  if (state_.late_by_habit) exchange_->BeginLate();
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<Trainer>> Trainer::Make(TrainerContext context) {
  std::string note;
  if (context.standing.has_value()) {
    GG_RETURN_IF_ERROR(context.standing->CheckFor(context.size));
    ExchangeSpec& exchange = context.spec.exchange;
    ExchangeInView in_view =
        ExchangeOf(exchange, context.spec.train.seed, context.size,
                   context.group == nullptr ? nullptr : &context.group->view());
    exchange = std::move(in_view.spec);
    note = std::move(in_view.note);
    // The exchange counts from the beginning of the view.
    exchange.local_from_epoch =
        std::max(0.0, exchange.local_from_epoch - static_cast<double>(context.standing->epoch));
  }
  GG_ASSIGN_OR_RETURN(TrainingPlan plan, PlanTraining(context.spec, *context.train, *context.test,
                                                      BatchesOf(context)));
  plan.note = std::move(note);
  auto trainer = std::make_unique<JobTrainer>(std::move(context), std::move(plan));
  GG_RETURN_IF_ERROR(trainer->Build());
  return trainer;
}

}  // namespace gg
