// SPDX-License-Identifier: Apache-2.0
// Operators on single elements, and what they become.
#include <limits>

#include "tests/unit/model/onnx/operator_cases.h"

namespace gg::model::onnx {
namespace {

INSTANTIATE_TEST_SUITE_P(
    Elementwise, Operators,
    testing::Values(
        OperatorCase{"Relu", {4}, 17, Just("Relu"), {"y: unary relu (x) -> 2x4"}},
        OperatorCase{
            "LeakyRelu", {4}, 17, Just("LeakyRelu"), {"y: unary leaky_relu 0.01 (x) -> 2x4"}},
        OperatorCase{"Sigmoid", {4}, 17, Just("Sigmoid"), {"y: unary sigmoid (x) -> 2x4"}},
        OperatorCase{"Tanh", {4}, 17, Just("Tanh"), {"y: unary tanh (x) -> 2x4"}},
        OperatorCase{"Erf", {4}, 17, Just("Erf"), {"y: unary erf (x) -> 2x4"}},
        OperatorCase{"Exp", {4}, 17, Just("Exp"), {"y: unary exp (x) -> 2x4"}},
        OperatorCase{"Sqrt", {4}, 17, Just("Sqrt"), {"y: unary sqrt (x) -> 2x4"}},
        OperatorCase{"Neg", {4}, 17, Just("Neg"), {"y: unary affine -1 0 (x) -> 2x4"}},
        OperatorCase{"Reciprocal", {4}, 17, Just("Reciprocal"), {"y: unary power -1 (x) -> 2x4"}},
        OperatorCase{"HardSwish", {4}, 17, Just("HardSwish"), {"y: unary hard_swish (x) -> 2x4"}},
        OperatorCase{"HardSigmoid",
                     {4},
                     17,
                     Just("HardSigmoid", {{"alpha", 0.25}}),
                     {"y: unary hard_sigmoid 0.25 0.5 (x) -> 2x4"}},
        OperatorCase{"Elu",
                     {4},
                     17,
                     Just("Elu", {{"alpha", 0.5}}),
                     {"y: unary relu (x) -> 2x4", "y_2: binary subtract (x, y_2) -> 2x4",
                      "y_3: unary exp (y_2_2) -> 2x4", "y_4: unary affine 0.5 -0.5 (y_3) -> 2x4",
                      "y_5: binary add (y_2, y_4) -> 2x4"}},
        OperatorCase{"PRelu",
                     {3, 2},
                     17,
                     [](ModelMaker& m) {
                       m.Weight("slope", {3, 1});
                       m.Node("PRelu", {"x", "slope"}, {"y"});
                     },
                     {"slope: parameter 3x1 () -> 3x1 [slope]", "y: unary relu (x) -> 2x3x2",
                      "y_2: binary subtract (x, y_2) -> 2x3x2",
                      "y_3: binary multiply (y_2_2, slope) -> 2x3x2",
                      "y_4: binary add (y_2, y_3) -> 2x3x2"}},
        OperatorCase{"Gelu", {4}, 20, Just("Gelu"), {"y: unary gelu (x) -> 2x4"}},
        OperatorCase{"GeluTanh",
                     {4},
                     20,
                     Just("Gelu", {{"approximate", "tanh"}}),
                     {"y: unary gelu_tanh (x) -> 2x4"}},
        OperatorCase{"Clip",
                     {4},
                     17,
                     [](ModelMaker& m) {
                       m.Floats("low", {}, {0});
                       m.Floats("high", {}, {6});
                       m.Node("Clip", {"x", "low", "high"}, {"y"});
                     },
                     {"y: unary clip 0 6 (x) -> 2x4"}},
        OperatorCase{
            "ClipBefore11",
            {4},
            9,
            Just("Clip", {{"min", -1.0}, {"max", double{std::numeric_limits<float>::max()}}}),
            {"y: unary clip -1 inf (x) -> 2x4"}},
        OperatorCase{
            "Max", {4}, 17, WithNumber("Max", 0.5f), {"y: unary min_max 0.5 inf (x) -> 2x4"}},
        OperatorCase{
            "Min", {4}, 17, WithNumber("Min", 0.5f), {"y: unary min_max -inf 0.5 (x) -> 2x4"}},
        OperatorCase{"PowTwo", {4}, 17, WithNumber("Pow", 2), {"y: unary power 2 (x) -> 2x4"}},
        OperatorCase{"PowHalf", {4}, 17, WithNumber("Pow", 0.5f), {"y: unary sqrt (x) -> 2x4"}},
        OperatorCase{
            "AddNumber", {4}, 17, WithNumber("Add", 3), {"y: unary affine 1 3 (x) -> 2x4"}},
        OperatorCase{
            "SubNumber", {4}, 17, WithNumber("Sub", 3), {"y: unary affine 1 -3 (x) -> 2x4"}},
        OperatorCase{
            "NumberSub", {4}, 17, WithNumber("Sub", 3, true), {"y: unary affine -1 3 (x) -> 2x4"}},
        OperatorCase{
            "MulNumber", {4}, 17, WithNumber("Mul", 3), {"y: unary affine 3 0 (x) -> 2x4"}},
        OperatorCase{
            "DivNumber", {4}, 17, WithNumber("Div", 4), {"y: unary affine 0.25 0 (x) -> 2x4"}},
        OperatorCase{"NumberDiv",
                     {4},
                     17,
                     WithNumber("Div", 4, true),
                     {"c: constant scalar () -> scalar", "y: binary divide (c, x) -> 2x4"}},
        OperatorCase{"Div",
                     {4},
                     17,
                     [](ModelMaker& m) {
                       m.Node("Div", {"x", "x"}, {"y"});
                     },
                     {"y: binary divide (x, x) -> 2x4"}},
        OperatorCase{"Sum",
                     {4},
                     17,
                     [](ModelMaker& m) {
                       m.Node("Sum", {"x", "x", "x"}, {"y"});
                     },
                     {"y: binary add (x, x) -> 2x4", "y_2: binary add (y_2, x) -> 2x4"}},
        // A constant of the file that no name makes a parameter, and one that is.
        OperatorCase{"MulConstants",
                     {3, 2, 2},
                     17,
                     [](ModelMaker& m) {
                       m.Weight("onnx::Mul_1", {3, 1, 1});
                       m.Weight("scale", {3, 1, 1});
                       m.Node("Mul", {"x", "onnx::Mul_1"}, {"h"});
                       m.Node("Mul", {"h", "scale"}, {"y"});
                     },
                     {"onnx::Mul_1: constant 3x1x1 () -> 3x1x1",
                      "h: binary multiply (x, onnx::Mul_1) -> 2x3x2x2",
                      "scale: parameter 3x1x1 () -> 3x1x1 [scale]",
                      "y: binary multiply (h, scale) -> 2x3x2x2"}},
        OperatorCase{"Silu",
                     {4},
                     17,
                     [](ModelMaker& m) {
                       m.Node("Sigmoid", {"x"}, {"s"});
                       m.Node("Mul", {"s", "x"}, {"y"});
                     },
                     {"y: unary silu (x) -> 2x4"}},
        OperatorCase{"CastAndIdentityVanish",
                     {4},
                     17,
                     [](ModelMaker& m) {
                       m.Node("Identity", {"x"}, {"i"});
                       m.Node("Cast", {"i"}, {"c"}, {{"to", int64_t{kFloat}}});
                       m.Node("Relu", {"c"}, {"y"});
                     },
                     {"y: unary relu (x) -> 2x4"}}),
    NameOfCase);

}  // namespace
}  // namespace gg::model::onnx
