// SPDX-License-Identifier: Apache-2.0
//
// Where the graph that was read will not train as the model did that it came from, in sentences with a remedy.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_MODEL_ONNX_EXPORT_NOTES_H_
#define GOSSIPGRAD_MODEL_ONNX_EXPORT_NOTES_H_

#include <string>
#include <vector>

#include "model/graph.h"
#include "model/onnx/reader.h"
#include "model/onnx/source_model.h"

namespace gg::model::onnx {

// The export that loses nothing.
inline constexpr char kReExport[] =
    "torch.onnx.export(model.train(), x, file, training=torch.onnx.TrainingMode.TRAINING, "
    "do_constant_folding=False, opset_version=17, dynamic_axes={\"input\": {0: \"batch\"}}, "
    "input_names=[\"input\"], dynamo=False)";

std::vector<std::string> NotesOfExport(const Graph& graph, const SourceModel& source,
                                       const RateFactors& rate_factors);

// OnnxModel::unlike_module.
std::string UnlikeModule(const Graph& graph, const SourceModel& source);

}  // namespace gg::model::onnx

#endif  // GOSSIPGRAD_MODEL_ONNX_EXPORT_NOTES_H_
