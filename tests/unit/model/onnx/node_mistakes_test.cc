// SPDX-License-Identifier: Apache-2.0
// Nodes that cannot be read are named, with operator, attribute, and what would do.
#include "tests/unit/model/onnx/mistake.h"

namespace gg::model::onnx {
namespace {

using Ints = std::vector<int64_t>;

INSTANTIATE_TEST_SUITE_P(
    Nodes, OnnxMistakes,
    testing::Values(
        Mistake{"UnknownOperator",
                Just("GridSample"),
                {"node \"y\" (GridSample): this operator is not supported", "docs/formats/onnx.md"}},
        Mistake{"Random", Just("Bernoulli"), {"set p of torchvision's StochasticDepth to 0"}},
        Mistake{"OfConstantsOnly", Just("Trilu"), {"only on constants", "computed by the model"}},
        Mistake{"ControlFlow", Just("If"), {"export by tracing"}},
        Mistake{"Quantized", Just("QuantizeLinear"), {"export the float model"}},
        Mistake{"OtherDomain",
                [](ModelMaker& m) { m.Node("Gelu", {"x"}, {"y"}).set_domain("com.microsoft"); },
                {"operator set \"com.microsoft\""}},
        Mistake{"Cycle",
                [](ModelMaker& m) {
                  m.Node("Add", {"x", "b"}, {"a"});
                  m.Node("Relu", {"a"}, {"b"});
                },
                {"node \"a\" (Add)", "reads \"b\", which no node before it makes", "cycle"}},
        Mistake{"MissingInput",
                [](ModelMaker& m) { m.Node("Relu", {""}, {"y"}); },
                {"input 0 is missing"}},
        Mistake{"UnknownAttribute",
                Just("Relu", {{"leak", 0.5}}),
                {"node \"y\" (Relu): attribute leak is unknown"}},
        Mistake{"AttributeOfAnotherType",
                Just("Flatten", {{"axis", 1.0}}),
                {"node \"y\" (Flatten): attribute axis is of type 1, must be a whole number"}},
        Mistake{"TiedWeights",
                [](ModelMaker& m) {
                  m.Weight("w", {3, 3, 1, 1});
                  m.Node("Conv", {"x", "w"}, {"h"});
                  m.Node("Conv", {"h", "w"}, {"y"});
                },
                {"weight \"w\" is shared with node \"h\"", "give each layer its own", "dynamo=False"}},
        Mistake{"ConvolutionOfRows",
                [](ModelMaker& m) {
                  m.Weight("w", {4, 3, 3});
                  m.Node("Flatten", {"x"}, {"f"});
                  m.Node("Conv", {"f", "w"}, {"y"});
                },
                {"(Conv): its input is 2x192, only sequences"}},
        Mistake{"ComputedWeight",
                [](ModelMaker& m) { m.Node("Conv", {"x", "x"}, {"y"}); },
                {"the weight (input 1) is computed by the model"}},
        Mistake{"ConvolutionInThreeDimensions",
                [](ModelMaker& m) {
                  m.Weight("w", {4, 3, 3, 3, 3});
                  m.Node("Conv", {"x", "w"}, {"y"});
                },
                {"its weight is 4x3x3x3x3, must have four dimensions"}},
        Mistake{"Groups", Convolution({{"group", int64_t{2}}}), {"group is 2, must divide the 3 channels"}},
        Mistake{"NoGroups", Convolution({{"group", int64_t{0}}}), {"group is 0, must divide the 3 channels"}},
        Mistake{"WeightOfGroups", Convolution({{"group", int64_t{3}}}), {"its weight (input 1) is 4x3x3x3, must be 4x1x3x3"}},
        Mistake{"Kernel", Convolution({{"kernel_shape", Ints{5, 5}}}), {"must be 4x3x5x5"}},
        Mistake{"Pads",
                Convolution({{"pads", Ints{1, 1}}}),
                {"attribute pads has 2 numbers, must have 4"}},
        Mistake{"NegativePads", Convolution({{"pads", Ints{-1, 0, 0, 0}}}), {"padding is -1"}},
        Mistake{"AutoPad", Convolution({{"auto_pad", "SAME"}}), {"attribute auto_pad is SAME, only NOTSET"}},
        Mistake{"AutoPadOverflow",
                Convolution({{"auto_pad", "SAME_UPPER"}, {"strides", Ints{int64_t{1} << 62, 1}}}),
                {"auto_pad of a window"}},
        Mistake{"PoolWithoutKernel", Just("MaxPool"), {"attribute kernel_shape is missing"}},
        Mistake{"StorageOrder",
                Just("MaxPool", {{"kernel_shape", Ints{2, 2}}, {"storage_order", int64_t{1}}}),
                {"attribute storage_order is 1, only 0"}},
        Mistake{"GemmAlpha",
                [](ModelMaker& m) {
                  m.Weight("w", {5, 192});
                  m.Node("Flatten", {"x"}, {"f"});
                  m.Node("Gemm", {"f", "w"}, {"y"}, {{"alpha", 0.5}, {"transB", int64_t{1}}});
                },
                {"attribute alpha is 0.5, only 1"}},
        Mistake{"GemmOfOtherRows",
                [](ModelMaker& m) {
                  m.Weight("w", {5, 100});
                  m.Node("Flatten", {"x"}, {"f"});
                  m.Node("Gemm", {"f", "w"}, {"y"}, {{"transB", int64_t{1}}});
                },
                {"its input is 2x192, its weight takes rows of 100"}},
        Mistake{"SoftmaxOfManyDimensionsBefore13",
                [](ModelMaker& m) {
                  m.model.mutable_opset_import(0)->set_version(11);
                  m.Node("Softmax", {"x"}, {"y"});
                },
                {"attribute axis is 1 of 4 dimensions", "opset_version=17"}},
        Mistake{"Einsum",
                [](ModelMaker& m) {
                  m.Node("Einsum", {"x", "x"}, {"y"}, {{"equation", "bchw,bchw->bc"}});
                },
                {"attribute equation is \"bchw,bchw->bc\"", "matmul"}},
        Mistake{"ReflectingPad",
                Just("Pad", {{"mode", "reflect"}, {"pads", Ints{0, 0, 1, 1, 0, 0, 1, 1}}}),
                {"attribute mode is reflect, only constant"}},
        Mistake{"BackwardSlice",
                [](ModelMaker& m) {
                  for (const auto& [name, value] :
                       {std::pair{"starts", -1}, {"ends", 0}, {"axes", 1}, {"steps", -1}}) {
                    m.Integers(name, {value});
                  }
                  m.Node("Slice", {"x", "starts", "ends", "axes", "steps"}, {"y"});
                },
                {"step is -1, only steps of at least 1"}},
        Mistake{"SliceOfTheBatch",
                Just("Slice", {{"starts", Ints{0}}, {"ends", Ints{1}}, {"axes", Ints{0}}}),
                {"samples do not depend on each other"}},
        Mistake{"EmptySlice",
                Just("Slice", {{"starts", Ints{2}}, {"ends", Ints{1}}, {"axes", Ints{1}}}),
                {"takes nothing of dimension 1"}},
        Mistake{"ReduceEverything", Just("ReduceMean"), {"also the batch: name the axes"}},
        Mistake{"ReshapeToAnotherSize",
                [](ModelMaker& m) {
                  m.Integers("s", {0, 7});
                  m.Node("Reshape", {"x", "s"}, {"y"});
                },
                {"makes 2x7 of 2x3x8x8, which has 384 elements"}},
        Mistake{"ReshapeByTheNetwork",
                [](ModelMaker& m) { m.Node("Reshape", {"x", "x"}, {"y"}); },
                {"the shape (input 1) is computed by the model"}},
        Mistake{"ComputesWithTheBatch",
                [](ModelMaker& m) {
                  m.Node("Shape", {"x"}, {"s"});
                  m.Integers("zero", {0});
                  m.Node("Gather", {"s", "zero"}, {"n"});
                  m.Node("Cast", {"n"}, {"f"}, {{"to", int64_t{kFloat}}});
                  m.Node("Div", {"x", "f"}, {"y"});
                },
                {"(Div)", "computes with the number of samples"}},
        Mistake{"CastToWhole",
                Just("Cast", {{"to", int64_t{kInt64}}}),
                {"attribute to is int64", "must stay floating point"}},
        Mistake{"HugeConstant",
                [](ModelMaker& m) {
                  m.Integers("s", {int64_t{1} << 20, int64_t{1} << 19});
                  m.Node("ConstantOfShape", {"s"}, {"c"});
                },
                {"(ConstantOfShape): makes a constant of 1048576x524288", "store it"}},
        Mistake{"HugeExpansion",
                [](ModelMaker& m) {
                  m.Integers("s", {1, int64_t{1} << 40, 8, 8});
                  m.Node("GlobalAveragePool", {"x"}, {"p"});
                  m.Node("Expand", {"p", "s"}, {"y"});
                },
                {"2^40"}},
        Mistake{"ThousandsOfConstants",
                [](ModelMaker& m) {
                  m.Integers("s", {int64_t{1} << 22});
                  for (int i = 0; i < 20; ++i) {
                    m.Node("ConstantOfShape", {"s"}, {absl::StrCat("c", i)});
                  }
                },
                {"constants have more than 67108864 elements together"}}),
    NameOfMistake);

}  // namespace
}  // namespace gg::model::onnx
