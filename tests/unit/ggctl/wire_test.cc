// SPDX-License-Identifier: Apache-2.0
// A job on its way from ggctl to the coordinator: no field of the table is lost on the wire.
#include <gtest/gtest.h>

#include "core/spec/choices.h"
#include "core/spec/schema.h"
#include "proto/codec/job_spec_codec.h"

namespace gg {
namespace {

// A value that no default-constructed spec has.
FieldValue Other(const FieldValue& value) {
  struct Visitor {
    FieldValue operator()(const std::string& v) const { return v + "x"; }
    FieldValue operator()(int64_t v) const { return v + 1; }
    FieldValue operator()(uint64_t v) const { return v + 1; }
    FieldValue operator()(double v) const { return v + 0.125; }
    FieldValue operator()(bool v) const { return !v; }
    FieldValue operator()(const std::vector<int64_t>& v) const {
      return std::vector<int64_t>(v.size() + 1, 7);
    }
    FieldValue operator()(const std::vector<double>& v) const {
      return std::vector<double>(v.size() + 1, 0.5);
    }
    FieldValue operator()(const std::vector<std::string>&) const {
      return std::vector<std::string>{"python", ""};
    }
    FieldValue operator()(const std::map<std::string, std::string>&) const {
      return std::map<std::string, std::string>{{"k", "v"}};
    }
    FieldValue operator()(const std::map<std::string, double>&) const {
      return std::map<std::string, double>{{"k", 0.25}};
    }
  };
  return std::visit(Visitor(), value);
}

TEST(Wire, CarriesEveryFieldOfTheTable) {
  for (const Field& field : Fields()) {
    JobSpec spec;
    ASSERT_TRUE(SetField(field, Other(DefaultValue(field)), &spec).ok());
    EXPECT_EQ(FromProto(ToProto(spec)), spec) << field.path;
    EXPECT_NE(FromProto(ToProto(spec)), JobSpec()) << field.path;
    SetChosen(field.path, true, &spec);
    EXPECT_EQ(FromProto(ToProto(spec)), spec) << field.path;
  }
}

// A script job as the releases up to 0.6.0 stored it.
gossipgrad::v1::JobSpec StoredScript(bool is_ddp) {
  gossipgrad::v1::JobSpec stored;
  stored.mutable_script()->add_command("train");
  stored.mutable_script()->set_ddp(is_ddp);
  stored.mutable_exchange()->set_algorithm(is_ddp ? "sign-mean" : "gossip-grad");
  stored.mutable_exchange()->set_overlap(is_ddp ? "layerwise" : "step");
  stored.mutable_exchange()->set_tune("auto");
  stored.mutable_workers()->set_start_timeout_seconds(600);
  return stored;
}

JobSpec Upgraded(const gossipgrad::v1::JobSpec& stored) {
  const gossipgrad::v1::JobSpec upgraded = UpgradeStoredSpec(stored);
  EXPECT_EQ(FromProto(UpgradeStoredSpec(upgraded)), FromProto(upgraded));
  return FromProto(upgraded);
}

TEST(Wire, AStoredScriptKeepsItsChoices) {
  using Paths = std::vector<std::string>;
  gossipgrad::v1::JobSpec stored = StoredScript(/*is_ddp=*/false);
  stored.mutable_exchange()->set_payload("weights-momentum");
  stored.mutable_train()->set_seed(7);
  EXPECT_EQ(ChosenFields(Upgraded(stored)), (Paths{"exchange.payload", "train.seed"}));
  stored = StoredScript(/*is_ddp=*/false);
  EXPECT_EQ(ChosenFields(Upgraded(stored)), Paths());
  stored.mutable_exchange()->add_tune_except("overlap");
  stored.mutable_script()->set_use_job_seed(true);
  stored.mutable_script()->set_step_gaps(true);
  EXPECT_EQ(ChosenFields(Upgraded(stored)),
            (Paths{"exchange.adaptive_deadline", "exchange.overlap", "train.seed"}));
}

TEST(Wire, AStoredDdpJobHasAStepTimeoutOnlyIfItHadOne) {
  gossipgrad::v1::JobSpec stored = StoredScript(/*is_ddp=*/true);
  stored.mutable_script()->set_step_timeout_seconds(60);
  EXPECT_EQ(Upgraded(stored).exchange.algorithm, "allreduce");
  EXPECT_TRUE(ChosenFields(Upgraded(stored)).empty());
  stored.mutable_script()->set_use_step_timeout(true);
  EXPECT_TRUE(IsChosen(Upgraded(stored), "spec.script.step_timeout_seconds"));
  EXPECT_EQ(Upgraded(stored).script.step_timeout_seconds, 60);
}

}  // namespace
}  // namespace gg
