// SPDX-License-Identifier: Apache-2.0
// Pushes that vanish without anybody being told: what each method keeps moves by exactly what was in
// them, which is read off the wire, and by nothing else.
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/support/sim_cluster.h"
#include "worker/collective/plan.h"
#include "worker/exchange/algorithms/gosgd.h"
#include "worker/exchange/messaging/round_notes.h"

namespace gg::sim_loss_test {
namespace {

// Of the mailbox and its methods.
constexpr uint32_t kNoteBlock = 1, kBodyBlock = 2;
constexpr uint64_t kFirstKind = 16, kAnswer = 17;

struct Note {
  uint64_t kind = 0, step = 0, number = 0;
  double weight = 0;
  uint64_t floats = 0, body_number = 0;
};

Note Parse(ConstBytes bytes) {
  uint64_t words[6];
  if (bytes.size() != sizeof(words)) return {};
  std::memcpy(words, bytes.data(), sizeof(words));
  return {words[0], words[1], words[2], std::bit_cast<double>(words[3]), words[4], words[5]};
}

// Reads all pushes of a cluster and lets some vanish, notes with what belongs to them or bodies alone.
class Losses {
 public:
  using Chosen = std::function<bool(Rank from, Rank to, const Note& note)>;

  Losses(SimNetwork& network, Chosen loses_note, Chosen loses_body) {
    network.on_send = [this](Rank from, Rank to, const Tag& tag, ConstBytes bytes) {
      if (!OfAPush(tag)) return;
      if (tag.block == kNoteBlock) {
        last_ = Parse(bytes);
        if (last_.floats > 0) notes_[{from, to, last_.body_number}] = last_;
        if (on_note) on_note(from, last_);
      } else {
        last_begin_ = begin ? begin(from) : 0;
        last_ = notes_[{from, to, tag.step - RoundNotes::kFirst}];
        last_body_ = bytes;
      }
    };
    network.fate = [this, loses_note, loses_body](Rank from, Rank to, const Tag& tag) {
      SimFate fate;
      if (!OfAPush(tag) || last_.kind < kFirstKind || last_.floats == 0) return fate;
      const bool of_note = loses_note(from, to, last_);
      const bool of_body = loses_body(from, to, last_);
      if (tag.block == kNoteBlock ? of_note : of_body) fate.kind = SimFate::kVanishes;
      if (tag.block == kBodyBlock && (of_note || of_body)) Count();
      return fate;
    };
  }

  std::function<void(Rank from, const Note& note)> on_note;
  // Where the part of the model begins that a worker's answers are about; empty: they are about all.
  std::function<size_t(Rank from)> begin;

  int pushes() const { return pushes_; }
  double weight() const { return weight_; }
  // The sum of the answers that were lost, by places in the model.
  const std::vector<double>& answers() const { return answers_; }

 private:
  static bool OfAPush(const Tag& tag) {
    return tag.channel == Channel::kExchange && tag.step >= RoundNotes::kFirst && tag.block > 0;
  }
  void Count() {
    ++pushes_;
    weight_ += last_.weight;
    if (last_.kind != kAnswer) return;
    answers_.resize(std::max(answers_.size(), last_begin_ + last_.floats));
    for (size_t i = 0; i < last_.floats; ++i) {
      float value;
      std::memcpy(&value, last_body_.data() + i * sizeof(value), sizeof(value));
      answers_[last_begin_ + i] += value;
    }
  }

  std::map<std::tuple<Rank, Rank, uint64_t>, Note> notes_;  // from, to, body number
  Note last_;
  ConstBytes last_body_;
  size_t last_begin_ = 0;
  int pushes_ = 0;
  double weight_ = 0;
  std::vector<double> answers_;
};

bool OneIn(uint64_t n, Rank from, Rank to, const Note& note) {
  return (note.body_number * 7 + static_cast<uint64_t>(from) + 3 * static_cast<uint64_t>(to)) % n ==
         0;
}

bool Never(Rank, Rank, const Note&) {
  return false;
}

// Without gradients, from models that differ: only the exchange moves them.
SimScenario Still(const std::string& algorithm, int size) {
  SimScenario scenario;
  scenario.size = size;
  scenario.steps = 300;
  scenario.spec.algorithm = algorithm;
  scenario.spec.push_probability = 0.4;
  scenario.spec.deadline_seconds = 1;
  scenario.model.curvature = 0;
  scenario.model.noise = false;
  scenario.network.max_delay = absl::Milliseconds(9);
  return scenario;
}

void Spread(SimCluster& cluster, int size) {
  for (Rank r = 0; r < size; ++r) {
    for (const size_t i : cluster.worker(r).ParameterOffsets()) {
      cluster.worker(r).arena().weights()[i] += static_cast<float>(r);
    }
  }
}

std::vector<double> Sum(SimCluster& cluster, int size) {
  std::vector<double> sum;
  for (const size_t i : cluster.worker(0).ParameterOffsets()) {
    sum.push_back(0);
    for (Rank r = 0; r < size; ++r) sum.back() += cluster.worker(r).arena().weights()[i];
  }
  return sum;
}

TEST(SimLoss, GoSgdsWeightsAndWhatWasLostKeepTheSumOne) {
  for (const int size : {2, 3, 5, 9}) {
    for (const bool notes : {false, true}) {
      SimCluster cluster(Still("gosgd", size));
      const auto some = [](Rank from, Rank to, const Note& note) {
        return OneIn(11, from, to, note);
      };
      Losses losses(cluster.network(), notes ? Losses::Chosen(some) : Never,
                    notes ? Losses::Chosen(Never) : some);
      Spread(cluster, size);
      ASSERT_TRUE(cluster.Run().ok());
      EXPECT_GT(losses.pushes(), 10);
      double sum = losses.weight();
      for (Rank r = 0; r < size; ++r) {
        EXPECT_TRUE(cluster.average_status(r).ok()) << cluster.average_status(r);
        EXPECT_EQ(cluster.worker(r).Weights(), cluster.worker(0).Weights());
        sum += dynamic_cast<GoSgd&>(cluster.worker(r).exchange()).weight();
      }
      EXPECT_NEAR(sum, 1, 1e-12) << size << " workers";
    }
  }
}

// A worker that misses its partner's model keeps its own, so that half of the distance of the two is missing in the sum:
// of the mean, the p-th part of that.
TEST(SimLoss, GossipGradsSumOfModelsMovesByHalfTheDistanceToTheLostOne) {
  double moved = 0;
  for (const int size : {2, 3, 5, 8, 9}) {
    for (const uint64_t lost_step : {0, 1, 2, 3}) {
      SimScenario scenario = Still("gossip-grad", size);
      scenario.steps = lost_step + 1;        // who has waited in vain is late for its next partner
      scenario.spec.bucket_bytes = 1 << 20;  // a model is one message
      SimCluster cluster(scenario);
      std::map<std::pair<uint64_t, Rank>, std::vector<float>> models;  // by step and sender
      Rank receiver = -1;
      const auto is_model = [](const Tag& tag) {
        return tag.channel == Channel::kExchange && tag.step < RoundNotes::kFirst;
      };
      cluster.network().on_send = [&](Rank from, Rank, const Tag& tag, ConstBytes bytes) {
        if (!is_model(tag)) return;
        std::vector<float>& model = models[{tag.step, from}];
        model.resize(bytes.size() / sizeof(float));
        std::memcpy(model.data(), bytes.data(), model.size() * sizeof(float));
      };
      cluster.network().fate = [&](Rank from, Rank to, const Tag& tag) {
        SimFate fate;
        if (!is_model(tag) || tag.step != lost_step || from != 0) return fate;
        fate.kind = SimFate::kVanishes;
        receiver = to;
        return fate;
      };
      Spread(cluster, size);
      const std::vector<double> before = Sum(cluster, size);
      ASSERT_TRUE(cluster.Run().ok());
      ASSERT_GE(receiver, 0);
      const std::vector<float>&lost = models[{lost_step, 0}], &kept = models[{lost_step, receiver}];
      const std::vector<size_t> offsets = cluster.worker(0).ParameterOffsets();
      ASSERT_GT(std::min(lost.size(), kept.size()), offsets.back());
      const std::vector<double> after = Sum(cluster, size);
      for (size_t k = 0; k < offsets.size(); ++k) {
        const double missing = (double{kept[offsets[k]]} - lost[offsets[k]]) / 2;
        moved += std::abs(missing);
        ASSERT_NEAR(after[k], before[k] + missing, 2e-5 * size)
            << size << " workers, step " << lost_step << ", parameter " << k;
      }
    }
  }
  EXPECT_GT(moved, 10) << "else nothing was put to the test";
}

// Notes lost or bodies alone; in a long run losses early on, while the models differ, in short ones up to
// the end, so that answers are still waiting behind lost bodies when everybody has done its steps.
TEST(SimLoss, AdPsgdsSumOfModelsMovesByTheAnswersThatWereLost) {
  for (const bool notes : {false, true}) {
    double moved = 0;
    for (const int size : {2, 3, 5, 9}) {
      for (const uint64_t steps : {12, 20, 40, 600}) {
        SimScenario scenario = Still("ad-psgd", size);
        scenario.steps = steps;
        scenario.spec.deadline_seconds = 0.05;  // soon asks again
        scenario.compute = [](Rank, uint64_t) { return absl::Milliseconds(20); };
        SimCluster cluster(scenario);
        const auto some = [](Rank from, Rank to, const Note& note) {
          return note.step < 200 && OneIn(note.kind == kAnswer ? 3 : 7, from, to, note);
        };
        Losses losses(cluster.network(), notes ? Losses::Chosen(some) : Never,
                      notes ? Losses::Chosen(Never) : some);
        Spread(cluster, size);
        const std::vector<double> before = Sum(cluster, size);
        ASSERT_TRUE(cluster.Run().ok());
        const std::string what = absl::StrCat(size, " workers, ", steps, " steps, ",
                                              notes ? "notes" : "bodies", " lost");
        for (Rank r = 0; r < size; ++r) {
          ASSERT_TRUE(cluster.average_status(r).ok()) << what << cluster.average_status(r);
        }
        const std::vector<size_t> offsets = cluster.worker(0).ParameterOffsets();
        const std::vector<double> after = Sum(cluster, size);
        for (size_t k = 0; k < offsets.size(); ++k) {
          const double lost = losses.answers().empty() ? 0 : losses.answers()[offsets[k]];
          moved += std::abs(lost);
          ASSERT_NEAR(after[k], before[k] + lost, 2e-5 * size) << what << ", parameter " << k;
        }
      }
    }
    EXPECT_GT(moved, 10) << "else nothing was put to the test";
  }
}

// The strips' owners keep what they answer with. Nothing is lost or asked in the last steps, so that the run ends with
// nothing under way.
TEST(SimLoss, AsynchronousEasgdsSumOfModelsAndCentreMovesByTheAnswersThatWereLost) {
  constexpr uint64_t kPeriod = 24, kLossesEnd = 8 * kPeriod;
  for (const bool notes : {false, true}) {
    double moved = 0;
    for (const int size : {2, 3, 5, 9}) {
      SimScenario scenario = Still("easgd", size);
      scenario.spec.period = kPeriod;
      scenario.spec.deadline_seconds = 0.05;  // soon asks again
      SimCluster cluster(scenario);
      const auto some = [](Rank from, Rank to, const Note& note) {
        return note.step < kLossesEnd && OneIn(note.kind == kAnswer ? 3 : 7, from, to, note);
      };
      Losses losses(cluster.network(), notes ? Losses::Chosen(some) : Never,
                    notes ? Losses::Chosen(Never) : some);
      const size_t floats = cluster.worker(0).arena().size();
      losses.begin = [&](Rank owner) { return Strip(floats, size, owner).begin; };
      Spread(cluster, size);
      std::vector<double> before = Sum(cluster, size);
      const std::vector<size_t> offsets = cluster.worker(0).ParameterOffsets();
      for (size_t k = 0; k < offsets.size(); ++k) {
        // The strip's owner begins its centre with its own model.
        Rank owner = 0;
        while (Strip(floats, size, owner).end <= offsets[k]) ++owner;
        before[k] += cluster.worker(owner).arena().weights()[offsets[k]];
      }
      ASSERT_TRUE(cluster.RunSteps(0, kLossesEnd + 5 * kPeriod - 1).ok());
      std::vector<double> after = Sum(cluster, size);
      std::vector<std::function<void()>> ends;
      for (Rank r = 0; r < size; ++r) {
        ends.push_back([&cluster, r] {
          const absl::Time deadline = cluster.clock().Now() + absl::Seconds(10);
          const auto distance = cluster.worker(r).exchange().AverageReplicas(deadline);
          ASSERT_TRUE(distance.ok()) << distance.status();
        });
      }
      ASSERT_TRUE(cluster.clock().Run(std::move(ends)).ok());
      const std::vector<float> centre = cluster.worker(0).Weights();
      for (size_t k = 0; k < offsets.size(); ++k) {
        const double lost = losses.answers().size() > offsets[k] ? losses.answers()[offsets[k]] : 0;
        moved += std::abs(lost);
        ASSERT_NEAR(after[k] + centre[offsets[k]], before[k] + lost, 1e-5 * (size + 1))
            << size << " workers, " << (notes ? "notes" : "bodies") << " lost, parameter " << k;
      }
    }
    EXPECT_GT(moved, 10) << "else nothing was put to the test";
  }
}

// The notes of the end, which tell that a worker is done, and of two kinds of asking after it.
class SimLossAtTheEnd : public testing::TestWithParam<const char*> {};

TEST_P(SimLossAtTheEnd, NotesThatAreLostKeepNobodyWaitingForEver) {
  constexpr uint64_t kDone = 1;
  enum Lost { kFirst, kKnowing, kOfOne, kAnyOfAPair, kCases };
  for (const int size : {2, 3, 5}) {
    for (int lost = 0; lost < kCases; ++lost) {
      SimScenario scenario = Still(GetParam(), size);
      scenario.steps = 30;
      scenario.spec.period = 2;  // easgd
      SimCluster cluster(scenario);
      Note last;
      std::map<std::pair<Rank, Rank>, int> dones;
      int count = 0;
      cluster.network().on_send = [&](Rank, Rank, const Tag&, ConstBytes bytes) {
        last = Parse(bytes);
      };
      cluster.network().fate = [&](Rank from, Rank to, const Tag& tag) {
        SimFate fate;
        const bool note = tag.channel == Channel::kExchange && tag.block == kNoteBlock &&
                          tag.step >= RoundNotes::kFirst;
        if (!note || last.kind >= kFirstKind) return fate;
        const int before = last.kind == kDone ? dones[{from, to}]++ : dones[{from, to}];
        const bool vanishes = lost == kFirst ? last.kind == kDone && before == 0
                              : lost == kKnowing
                                  ? last.kind == kDone && last.weight != 0 && before < 3
                              : lost == kOfOne ? from == 0 && last.kind == kDone && before < 2
                                               : from == 0 && to == 1 && before < 4;
        if (vanishes) fate.kind = SimFate::kVanishes;
        count += vanishes ? 1 : 0;
        return fate;
      };
      ASSERT_TRUE(cluster.Run().ok());
      EXPECT_GT(count, 0) << "case " << lost;
      for (Rank r = 0; r < size; ++r) {
        EXPECT_TRUE(cluster.average_status(r).ok())
            << "case " << lost << ", " << size << " workers: " << cluster.average_status(r);
        EXPECT_EQ(cluster.worker(r).Weights(), cluster.worker(0).Weights());
      }
      EXPECT_LT(cluster.clock().elapsed(), absl::Seconds(11)) << "case " << lost;
    }
  }
}

INSTANTIATE_TEST_SUITE_P(All, SimLossAtTheEnd, testing::Values("gosgd", "ad-psgd", "easgd", "sgp"),
                         [](const auto& method) {
                           return method.param[0] == 'a' ? std::string("ad_psgd") : method.param;
                         });

class SimLossSgp : public testing::TestWithParam<const char*> {};

// The note of a push has the half of its sender's weight that stays as well; between two steps of
// this test everything arrives.
TEST_P(SimLossSgp, TheWeightsComeBackToTheNumberOfWorkers) {
  for (const int size : {2, 3, 5, 9}) {
    for (const bool notes : {false, true}) {
      SimScenario scenario = Still("sgp", size);
      scenario.spec.overlap = GetParam();
      scenario.network.max_delay = scenario.network.min_delay;
      SimCluster cluster(scenario);
      const auto some = [](Rank from, Rank, const Note& note) {
        return (from == 1 && note.step == 4) || (from == 0 && note.step == 20);
      };
      Losses losses(cluster.network(), notes ? Losses::Chosen(some) : Never,
                    notes ? Losses::Chosen(Never) : some);
      double sum = 0;
      int pushes = 0;
      losses.on_note = [&](Rank, const Note& note) {
        sum += 2 * note.weight;
        pushes += note.floats > 0;
      };
      Spread(cluster, size);
      double least = size;
      int checked = 0;
      for (uint64_t step = 0; step < 100; ++step) {
        sum = 0;
        pushes = 0;
        ASSERT_TRUE(cluster.RunSteps(step, 1).ok());
        if (pushes < size) continue;  // somebody gives nothing away
        least = std::min(least, sum);
        // A pair has to meet three times more before what was lost is given up.
        if (step > 4 && step < 80) continue;
        EXPECT_NEAR(sum, size, 1e-9) << "step " << step << " of " << size << " workers";
        ++checked;
      }
      EXPECT_EQ(losses.pushes(), 2);
      EXPECT_GT(checked, 20);
      if (scenario.spec.overlap != "step") {
        EXPECT_LT(least, size - 0.2) << "else nothing was put to the test";
      }
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Overlaps, SimLossSgp, testing::Values("none", "layerwise", "step"));

}  // namespace
}  // namespace gg::sim_loss_test
