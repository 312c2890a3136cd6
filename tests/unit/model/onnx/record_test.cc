// SPDX-License-Identifier: Apache-2.0
// Files of gossipgrad.export_onnx: the record says what is trained, and nothing is guessed.
#include "model/onnx/record.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "gmock/gmock.h"
#include "model/initial.h"
#include "model/onnx/reader.h"
#include "model/onnx/writer.h"
#include "model/safetensors/weights.h"
#include "tests/support/onnx_bytes.h"
#include "tests/unit/model/onnx/model_maker.h"

namespace gg::model::onnx {
namespace {

using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::UnorderedElementsAre;

constexpr char kSampleRecord[] = R"({"version": 1, "parameters": ["table", "bn.weight", "bn.bias"],
  "frozen": ["fc.weight", "unused"], "buffers": ["shift", "bn.running_mean", "bn.running_var"],
  "tied": {"head.weight": "table"}, "padding_rows": {"table": 1},
  "eval_batch_norms": ["bn.running_mean"]})";

class Recorded : public testing::Test {
 protected:
  // y = head(fc(bn(mean(table[x]) + shift))), where the weight of the head is the table.
  Recorded() {
    m_.model.set_producer_name("pytorch");
    m_.graph().mutable_input(0)->mutable_type()->mutable_tensor_type()->set_elem_type(kInt64);
    m_.Weight("table", {3, 2});
    m_.Weight("fc.weight", {2, 2});
    for (const char* name :
         {"unused", "shift", "bn.weight", "bn.bias", "bn.running_mean", "bn.running_var"}) {
      m_.Weight(name, {2});
    }
    m_.Node("Gather", {"table", "x"}, {"rows"});
    m_.Node("ReduceMean", {"rows"}, {"mean"},
            {{"axes", std::vector<int64_t>{1}}, {"keepdims", int64_t{0}}});
    m_.Node("Add", {"mean", "shift"}, {"shifted"});
    m_.Node("BatchNormalization",
            {"shifted", "bn.weight", "bn.bias", "bn.running_mean", "bn.running_var"}, {"normal"});
    m_.Node("Gemm", {"normal", "fc.weight"}, {"hidden"}, {{"transB", int64_t{1}}});
    m_.Node("Gemm", {"hidden", "table"}, {"y"}, {{"transB", int64_t{1}}});
  }

  // With `from` replaced in the record.
  absl::StatusOr<OnnxModel> Read(absl::string_view from = "", absl::string_view to = "") {
    m_.model.clear_metadata_props();
    pb::StringPair& entry = *m_.model.add_metadata_props();
    entry.set_key(kRecordKey);
    entry.set_value(absl::StrReplaceAll(kSampleRecord, {{from, to}}));
    const auto unset = [](auto names) { return std::vector<double>(names.size(), kNoRateFactor); };
    return ReadOnnx(m_.Bytes(), {.rate_factors = unset});
  }

  std::string Refusal(absl::string_view from = "", absl::string_view to = "") {
    const absl::Status status = Read(from, to).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << from;
    return std::string(status.message());
  }

  template <typename Things>
  static std::vector<std::string> Names(const Things& things) {
    std::vector<std::string> names;
    for (const auto& thing : things) names.push_back(thing.name);
    return names;
  }

  ModelMaker m_{{4}};
};

TEST_F(Recorded, SaysWhatIsTrainedAndLeavesNoNote) {
  const auto read = Read();
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_THAT(Names(read->graph.parameters),
              ElementsAre("table", "bn.weight", "bn.bias", "fc.weight:fixed"));
  EXPECT_THAT(read->graph.buffers, IsEmpty()) << "statistics in eval mode are constants";
  EXPECT_EQ(read->graph.nodes.front().parameters, read->graph.nodes.back().parameters);
  EXPECT_EQ(read->graph.nodes.front().op->Text(), "3 rows of 2, padding row 1");
  EXPECT_EQ(Blocks(read->graph).back().name, "fc") << "the head has no parameter of its own";
  EXPECT_THAT(read->notes, IsEmpty());
  EXPECT_TRUE(CheckLoadsBack(*read, "out.safetensors").ok());
}

TEST_F(Recorded, WeightsAreTheWholeStateDict) {
  Graph graph = Read().value().graph;
  const std::string file = StoreWeights(graph, {}).value();
  EXPECT_THAT(Names(ReadSafetensorsHeader(file).value().tensors),
              UnorderedElementsAre("table", "head.weight", "bn.weight", "bn.bias", "fc.weight",
                                   "unused", "shift", "bn.running_mean", "bn.running_var"));
  EXPECT_TRUE(AssignWeights(file, &graph).ok());
  const WeightsToStore checkpoint = WeightsOf(graph).value();
  EXPECT_TRUE(AssignWeights(WriteSafetensors(checkpoint.tensors, {}).value(), &graph).ok());
}

TEST_F(Recorded, OtherValuesForAConstantOrATiedWeightAreRefused) {
  Graph graph = Read().value().graph;
  const std::vector<float> zeros(6);
  for (const TensorToStore& other : {TensorToStore{"head.weight", {3, 2}, zeros},
                                     TensorToStore{"shift", {2}, {zeros.data(), 2}}}) {
    WeightsToStore weights = WeightsOf(graph).value();
    weights.tensors.push_back(other);
    const std::string file = WriteSafetensors(weights.tensors, {}).value();
    EXPECT_THAT(std::string(AssignWeights(file, &graph).message()),
                HasSubstr(other.name + " is frozen, constant or tied"));
  }
}

TEST_F(Recorded, RandomWeightsKeepFrozenOnesAndAZeroPaddingRow) {
  Graph graph = Read().value().graph;
  ForgetValues(&graph);
  ASSERT_TRUE(GiveInitialValues(1, &graph).ok());
  EXPECT_THAT(*graph.parameters[0].values, ElementsAre(Not(0), Not(0), 0, 0, Not(0), Not(0)));
  EXPECT_THAT(*graph.parameters[3].values, ElementsAre(0.125f, 0.25f, 0.375f, 0.5f));
}

TEST_F(Recorded, AWrittenFileKeepsTiesAndFrozenWeights) {
  const auto again = ReadOnnx(WriteOnnx(Read().value().graph).value(), {});
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_THAT(Names(again->graph.parameters),
              ElementsAre("table", "bn.weight", "bn.bias", "fc.weight:fixed"));
}

TEST_F(Recorded, OneThatDoesNotFitIsRefused) {
  const struct {
    const char *from, *to, *words;
  } cases[] = {
      {"{\"version\"", "[\"version\"", "is not a JSON object"},
      {"\"version\": 1", "\"version\": \"1\"", "has no version"},
      {"\"version\": 1", "\"version\": 2", "has version 2, this release reads version 1: upgrade"},
      {"\"frozen\"", "\"cold\"", "has no list \"frozen\""},
      {"\"unused\"", "7", "other things than names in \"frozen\""},
      {"\"unused\"", "\"gone\"", "\"gone\" is not an initializer"},
      {"\"unused\"", "\"shift\"", "\"shift\" is in two lists"},
      {", \"unused\"", "", "\"unused\" is in no list"},
      {": \"table\"", ": \"gone\"", "is tied to \"gone\""},
      {"\"head.weight\"", "\"shift\"", "\"shift\" cannot be a second name"},
      {"\"table\": 1", "\"table\": 3", "is not a table with padding row 3"},
      {"\"table\": 1", "\"table\": 0.5", "wrong value for \"table\""},
      {"[\"bn.running_mean\"]", "[]", "in another mode than recorded"},
      {"[\"bn.running_mean\"]", "[\"bn.running_mean\", \"shift\"]", "\"shift\" is not the mean"},
  };
  for (const auto& c : cases) {
    const std::string refusal = Refusal(c.from, c.to);
    EXPECT_THAT(refusal, HasSubstr(c.words));
    EXPECT_THAT(refusal, Not(HasSubstr("docs/pytorch.md")));
  }
}

TEST_F(Recorded, AParameterThatWouldStayConstantIsRefused) {
  m_.graph().mutable_node()->rbegin()->set_output(0, "logits");
  m_.Floats("exponent", {}, {3});
  m_.Node("Pow", {"logits", "exponent"}, {"y"});
  EXPECT_THAT(Refusal("\"parameters\": [", "\"parameters\": [\"exponent\", "),
              HasSubstr("cannot train parameter \"exponent\""));
  const auto frozen = Read("\"frozen\": [", "\"frozen\": [\"exponent\", ");
  ASSERT_TRUE(frozen.ok()) << frozen.status();
  EXPECT_THAT(frozen->notes, IsEmpty());
}

TEST(ScriptJobs, EndTheRefusalOfWhatTheEngineLacksOnce) {
  const Fill in_a_branch = [](ModelMaker& m) {
    ModelMaker branch({2});
    branch.Node("LSTM", {"x"}, {"y"});
    m.Integers("yes", {1});
    pb::Attribute& attribute = *m.Node("If", {"yes"}, {"y"}).add_attribute();
    attribute.set_name("then_branch");
    attribute.set_type(5);
    *attribute.mutable_g() = branch.graph();
  };
  const Fill two_inputs = [](ModelMaker& m) { m.graph().add_input()->set_name("mask"); };
  const Fill function = [](ModelMaker& m) { m.model.add_functions()->set_name("f"); };
  for (const Fill& fill :
       {Just("LSTM"), Just("Softmax", {{"axis", int64_t{0}}}), in_a_branch, two_inputs, function}) {
    ModelMaker m({2});
    fill(m);
    const std::string refusal(ReadOnnx(m.Bytes(), {}).status().message());
    EXPECT_THAT(refusal, EndsWith("a script job trains any PyTorch model (docs/pytorch.md)"));
    EXPECT_EQ(refusal.find("script job"), refusal.rfind("script job")) << refusal;
  }
}

}  // namespace
}  // namespace gg::model::onnx
