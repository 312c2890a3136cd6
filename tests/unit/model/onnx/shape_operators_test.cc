// SPDX-License-Identifier: Apache-2.0
// Operators that move, choose or add up, and what they become.
#include "tests/unit/model/onnx/operator_cases.h"

namespace gg::model::onnx {
namespace {

INSTANTIATE_TEST_SUITE_P(
    Shapes, Operators,
    testing::Values(
        OperatorCase{"Reshape", {12}, 17, With("Reshape", {{"shape", {0, 3, -1}}}),
             {"y: reshape to 0x3x4 (x) -> 2x3x4"}},
        OperatorCase{"ReshapeMergesTheBatch", {3, 4}, 17,
             [](ModelMaker& m) {
               m.Integers("merged", {-1, 4});
               m.Node("Reshape", {"x", "merged"}, {"rows"});
               m.Integers("apart", {-1, 3, 4});
               m.Node("Reshape", {"rows", "apart"}, {"y"});
             },
             {"rows: reshape to -1x4 (x) -> 6x4", "y: reshape to -1x3x4 (rows) -> 2x3x4"}},
        OperatorCase{"Flatten", {3, 4}, 17, Just("Flatten"), {"y: flatten (x) -> 2x12"}},
        OperatorCase{"Squeeze", {1, 4, 1}, 17, With("Squeeze", {{"axes", {1, -1}}}),
             {"y: reshape to 0x4 (x) -> 2x4"}},
        OperatorCase{"SqueezeBefore13", {1, 4, 1}, 11, Just("Squeeze", {{"axes", Ints{3}}}),
             {"y: reshape to 0x1x4 (x) -> 2x1x4"}},
        OperatorCase{"Unsqueeze", {4}, 17, With("Unsqueeze", {{"axes", {1, 3}}}),
             {"y: reshape to 0x1x4x1 (x) -> 2x1x4x1"}},
        OperatorCase{"Transpose", {3, 4}, 17, Just("Transpose", {{"perm", Ints{0, 2, 1}}}),
             {"y: transpose 0,2,1 (x) -> 2x4x3"}},
        OperatorCase{"Expand", {1, 4}, 17, With("Expand", {{"shape", {1, 5, 4}}}),
             {"y: expand to 0x5x0 (x) -> 2x5x4"}},
        OperatorCase{"Pad", {3, 4}, 17, With("Pad", {{"pads", {0, 1, 2, 0, 0, 3}}}),
             {"y: pad before 0,1,2, after 0,0,3 (x) -> 2x4x9"}},
        // As PyTorch's exporter writes F.pad: last dimension first.
        OperatorCase{"PadReversed",
             {3, 4},
             17,
             [](ModelMaker& m) {
               m.Integers("pads", {3, 0, 0, 2, 1, 0});
               m.Integers("last", {-1});
               m.Integers("beyond", {std::numeric_limits<int64_t>::min() + 1});
               m.Integers("axis", {0});
               m.Node("Slice", {"pads", "last", "beyond", "axis", "last"}, {"reversed"});
               m.Node("Pad", {"x", "reversed"}, {"y"});
             },
             {"y: pad before 0,1,2, after 0,0,3 (x) -> 2x4x9"}},
        OperatorCase{"PadBefore11", {3, 4}, 9,
             Just("Pad", {{"pads", Ints{0, 0, 0, 0, 1, 0}}, {"value", 0.5}}),
             {"y: pad before 0,0,0, after 0,1,0, with 0.5 (x) -> 2x4x4"}},
        OperatorCase{"Concat", {3}, 17,
             [](ModelMaker& m) { m.Node("Concat", {"x", "x"}, {"y"}, {{"axis", int64_t{-1}}}); },
             {"y: concat axis -1 (x, x) -> 2x6"}},
        OperatorCase{"Slice", {8, 9}, 17,
             With("Slice", {{"starts", {1, -4}}, {"ends", {7, 9223372036854775807}}, {"axes", {1, 2}},
                            {"steps", {2, 1}}}),
             {"y: slice axis 1, 1 to 7, every 2 (x) -> 2x3x9",
              "y_2: slice axis 2, 5 to 9 (y_2) -> 2x3x4"}},
        OperatorCase{"SliceBefore10", {8}, 9,
             Just("Slice", {{"starts", Ints{0, 2}}, {"ends", Ints{INT64_MAX, 4}}}),
             {"y: slice axis 1, 2 to 4 (x) -> 2x2"}},
        OperatorCase{"Split", {8}, 17,
             [](ModelMaker& m) {
               m.Integers("sizes", {3, 5});
               m.Node("Split", {"x", "sizes"}, {"a", "b"}, {{"axis", int64_t{1}}});
               m.Node("Concat", {"b", "a"}, {"y"}, {{"axis", int64_t{1}}});
             },
             {"a: slice axis 1, 0 to 3 (x) -> 2x3", "a_2: slice axis 1, 3 to 8 (x) -> 2x5",
              "y: concat (b, a) -> 2x8"}},
        OperatorCase{"SplitEvenly", {8}, 11,
             [](ModelMaker& m) {
               m.Node("Split", {"x"}, {"a", "b"}, {{"axis", int64_t{1}}});
               m.Node("Mul", {"a", "b"}, {"y"});
             },
             {"a: slice axis 1, 0 to 4 (x) -> 2x4", "a_2: slice axis 1, 4 to 8 (x) -> 2x4",
              "y: binary multiply (a, b) -> 2x4"}},
        OperatorCase{"GatherOne", {3, 4}, 17,
             [](ModelMaker& m) {
               pb::Tensor& index = m.Integers("index", {-1});
               index.clear_dims();
               m.Node("Gather", {"x", "index"}, {"y"}, {{"axis", int64_t{1}}});
             },
             {"y: slice axis 1, 2 to 3 (x) -> 2x1x4", "y_2: reshape to 0x4 (y_2) -> 2x4"}},
        OperatorCase{"GatherSome", {6}, 17, With("Gather", {{"index", {1, 3, 5}}}, {{"axis", int64_t{1}}}),
             {"y: slice axis 1, 1 to 6, every 2 (x) -> 2x3"}},
        OperatorCase{"ReduceMeanOfImages", {3, 4, 4}, 17, Just("ReduceMean", {{"axes", Ints{2, 3}}}),
             {"y: pool mean of the image (x) -> 2x3x1x1"}},
        OperatorCase{"ReduceMeanFrom18", {3, 4}, 18,
             With("ReduceMean", {{"axes", {-1}}}, {{"keepdims", int64_t{0}}}),
             {"y: reduce mean over axes 2, dropped (x) -> 2x3"}},
        OperatorCase{"ReduceSum", {3, 4}, 17, With("ReduceSum", {{"axes", {1}}}),
             {"y: reduce sum over axes 1 (x) -> 2x1x4"}},
        OperatorCase{"ReduceMax", {3, 4, 4}, 17,
             Just("ReduceMax", {{"axes", Ints{2, 3}}, {"keepdims", int64_t{0}}}),
             {"y: pool maximum of the image (x) -> 2x3x1x1", "y_2: flatten (y_2) -> 2x3"}},
        OperatorCase{"ReduceL2", {3, 4}, 17, Just("ReduceL2", {{"axes", Ints{2}}}),
             {"y: unary power 2 (x) -> 2x3x4", "y_2: reduce sum over axes 2 (y_2) -> 2x3x1",
              "y_3: unary affine 1 1e-30 (y_2_2) -> 2x3x1", "y_4: unary sqrt (y_3) -> 2x3x1"}}),
    NameOfCase);

}  // namespace
}  // namespace gg::model::onnx
