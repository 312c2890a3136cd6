// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/state/recipe.h"

#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "model/builder.h"
#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "model/ops/tensors.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

struct TinyModel {
  model::UnaryOptions::Kind activation = model::UnaryOptions::kTanh;
  float divisor = 2;
  bool swapped = false;
  bool dropout = false;
  std::string activation_name = "act";
};

uint64_t FingerprintOf(const TinyModel& tiny) {
  model::Builder b("tiny", {3});
  model::ValueId x =
      b.Add<model::Linear>("fc", model::LinearOptions{.out_features = 2}, {b.input()});
  x = b.Add<model::Unary>(tiny.activation_name, model::UnaryOptions{.kind = tiny.activation}, {x});
  if (tiny.dropout) x = b.Add<model::Dropout>("drop", model::DropoutOptions{}, {x});
  model::ValueId y =
      b.Add<model::Constant>("c", model::ConstantOptions{{1, 2}, {1, tiny.divisor}}, {});
  if (tiny.swapped) std::swap(x, y);
  b.AddHead(
      {b.Add<model::Binary>("div", model::BinaryOptions{model::BinaryOptions::kDivide}, {x, y})});
  return GraphFingerprint(std::move(b).Build().value());
}

TEST(GraphFingerprint, CoversOpsWiringAndConstantsButNotDropoutOrNodeNames) {
  const uint64_t plain = FingerprintOf({});
  EXPECT_NE(FingerprintOf({.activation = model::UnaryOptions::kRelu}), plain);
  EXPECT_NE(FingerprintOf({.divisor = 3}), plain);
  EXPECT_NE(FingerprintOf({.swapped = true}), plain);
  EXPECT_EQ(FingerprintOf({.dropout = true}), plain);
  EXPECT_EQ(FingerprintOf({.activation_name = "other"}), plain);
}

Recipe RecipeWith(const std::string& optimizer, double factor = 1,
                  const std::string& rate = "0.1") {
  return {.model = "file 01",
          .graph = 1,
          .settings = {{"spec.optimizer.name", optimizer},
                       {"spec.learning_rate.base", rate},
                       {"spec.data.mean", "0"}},
          .rate_factors = {{"body", factor}, {"head", 1}}};
}

TEST(CheckSameModel, NeedsTheSameSourceOrTheSameGraph) {
  const Recipe before = RecipeWith("sgd");
  Recipe now = before;
  now.graph = 2;
  EXPECT_TRUE(CheckSameModel(before, now).ok());
  now.model = "file 02";
  EXPECT_THAT(CheckSameModel(before, now).message(),
              HasSubstr("another model (file 01) than this job's (file 02)"));
  EXPECT_TRUE(CheckSameModel(std::nullopt, now).ok());
  now.graph = 1;
  EXPECT_TRUE(CheckSameModel(before, now).ok());
  EXPECT_THAT(ChangedInputs(before, now), ElementsAre(HasSubstr("are the checkpoint's")));
}

// What is left of one state vector for `stored` that has seen `updates`, and what is said.
struct Adapted {
  std::vector<std::string> kept, notes;
  uint64_t updates = 0;
};
Adapted Adapt(const std::optional<Recipe>& before, const Recipe& now, int vectors = 1,
              const std::vector<std::string>& stored = {"body", "head"}, uint64_t updates = 9) {
  OptimizerState state(1);
  for (const std::string& name : stored) state[0].push_back({name, {1}, {0.5f}});
  Adapted adapted;
  adapted.updates = updates;
  adapted.notes = AdaptOptimizerState(before, now, vectors, state, adapted.updates);
  for (const auto& tensors : state) {
    for (const ReplicaCopy::Tensor& tensor : tensors) adapted.kept.push_back(tensor.name);
  }
  return adapted;
}

void ExpectAllKept(const Adapted& adapted) {
  EXPECT_THAT(adapted.kept, ElementsAre("body", "head"));
  EXPECT_THAT(adapted.notes, IsEmpty());
  EXPECT_EQ(adapted.updates, 9u);
}

void ExpectNoneKept(const Adapted& adapted, const std::string& why) {
  EXPECT_THAT(adapted.kept, IsEmpty());
  EXPECT_THAT(adapted.notes, ElementsAre(HasSubstr(why)));
  EXPECT_EQ(adapted.updates, 0u);
}

void ExpectHeadKept(const Adapted& adapted) {
  EXPECT_THAT(adapted.kept, ElementsAre("head"));
  EXPECT_THAT(adapted.notes, ElementsAre(HasSubstr("rate factor changed: body")));
  EXPECT_EQ(adapted.updates, 9u);
}

TEST(AdaptOptimizerState, KeepsItForTheSameOptimizerOnly) {
  const std::vector<std::string> names = {"sgd", "sgd-pytorch", "lars", "adam", "adamw", "lamb"};
  for (const std::string& before : names) {
    for (const std::string& now : names) {
      const Adapted adapted = Adapt(RecipeWith(before), RecipeWith(now));
      before == now ? ExpectAllKept(adapted) : ExpectNoneKept(adapted, "from " + before + " to");
    }
    ExpectAllKept(Adapt(RecipeWith(before), RecipeWith(before, 0)));  // frozen since
  }
}

TEST(AdaptOptimizerState, RatesMatterOnlyWhereTheMomentumIncludesThem) {
  for (const char* name : {"sgd", "lars"}) {
    ExpectNoneKept(Adapt(RecipeWith(name), RecipeWith(name, 1, "0.01")), "from 0.1 to 0.01");
    ExpectHeadKept(Adapt(RecipeWith(name), RecipeWith(name, 2)));
  }
  for (const char* name : {"sgd-pytorch", "adam", "adamw", "lamb"}) {
    ExpectAllKept(Adapt(RecipeWith(name), RecipeWith(name, 2, "0.01")));
  }
}

TEST(AdaptOptimizerState, AReleasedParameterStartsAgain) {
  for (const char* name : {"sgd", "sgd-pytorch", "lars"}) {
    ExpectHeadKept(Adapt(RecipeWith(name, 0), RecipeWith(name)));
  }
  for (const char* name : {"adam", "adamw", "lamb"}) {
    ExpectNoneKept(Adapt(RecipeWith(name, 0), RecipeWith(name)), "now train: body");
  }
}

TEST(AdaptOptimizerState, SaysThatAnIncompleteStateStartsAgain) {
  const Recipe adam = RecipeWith("adam");
  ExpectNoneKept(Adapt(adam, adam, 1, {"body", "head"}, 0), "no complete one");
}

TEST(AdaptOptimizerState, WithoutARecipeGoesByTheTensors) {
  const Recipe now = RecipeWith("sgd", 2);
  ExpectAllKept(Adapt(std::nullopt, now));
  ExpectHeadKept(Adapt(std::nullopt, now, 1, {"head"}));
  ExpectNoneKept(Adapt(std::nullopt, RecipeWith("adam"), 2), "another optimizer");
  EXPECT_THAT(ChangedInputs(std::nullopt, now), ElementsAre(HasSubstr("does not record its job")));
}

TEST(ChangedInputs, SkipsFieldsThatTheCheckpointDoesNotKnow) {
  const Recipe before = RecipeWith("sgd");
  Recipe now = RecipeWith("adam");
  now.settings["spec.data.transform.flip"] = "both";
  EXPECT_THAT(ChangedInputs(before, now), IsEmpty());
  now.settings["spec.data.mean"] = "0.5";
  EXPECT_THAT(ChangedInputs(before, now), ElementsAre(HasSubstr("mean changed from 0 to 0.5")));
}

}  // namespace
}  // namespace gg
