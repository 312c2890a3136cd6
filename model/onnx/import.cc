// SPDX-License-Identifier: Apache-2.0
//
// The reader's driver: initializers, input, nodes in their order, outputs.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <new>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/hasher.h"
#include "core/memory_limit.h"
#include "core/status.h"
#include "model/loss.h"
#include "model/onnx/assembly.h"
#include "model/onnx/call.h"
#include "model/onnx/decode.h"
#include "model/onnx/export_notes.h"
#include "model/onnx/external_data.h"
#include "model/onnx/file_input.h"
#include "model/onnx/fold.h"
#include "model/onnx/lost_parameters.h"
#include "model/onnx/operators.h"
#include "model/onnx/reader.h"
#include "model/onnx/record.h"
#include "model/onnx/simplify.h"
#include "model/onnx/source_model.h"
#include "model/onnx/surround.h"
#include "model/ops/elementwise.h"
#include "model/ops/reductions.h"
#include "platform/file.h"

namespace gg::model {
namespace onnx {
namespace {

constexpr int kMostOutputs = 16;

// A file is read literally if that works, so that it gives the same graph, and its jobs the same
// weights, as in earlier releases. Only a file that is refused so is read again, as kRestored.
enum class Reading {
  kLiteral,
  // Also undoes what an export for inference has done (example_batch.h, repeats.h,
  // lost_parameters.h), and computes masks and positions (mapping/map_whole_numbers.cc).
  kRestored,
};

// No check beforehand knows what else the process holds.
template <typename Read>
auto WithinMemory(Read read) -> decltype(read()) {
  try {
    return read();
  } catch (const std::bad_alloc&) {
    return absl::ResourceExhaustedError(
        "not enough memory to read the model: use a smaller one or more memory");
  }
}

// Of a node on constants, some of which depend on the batch: whether equal results for both probes
// may be those of rounding, as of batch / 4.
bool RoundsBatch(absl::string_view op, const std::vector<const FileValue*>& inputs) {
  const FileValue* last = inputs.back();
  if (op == "Div") return last != nullptr && last->constant[0] == last->constant[1];
  return op == "Floor" || op == "Ceil" || (op == "Cast" && inputs[0]->constant[0]->is_float());
}

// Tensor::counts_samples of the outputs of a node on constants, if they depend on the batch.
bool CountsSamples(absl::string_view op, const std::vector<const FileValue*>& inputs) {
  if (op == "ConstantOfShape") return false;
  if (op == "Expand" || op == "Reshape") return inputs[0]->constant[0]->counts_samples;
  return std::ranges::any_of(inputs, [](const FileValue* input) {
    return input != nullptr && input->constant[0]->counts_samples;
  });
}

class Import {
 public:
  Import(Decoded decoded, std::optional<Record> record, const OnnxOptions& options,
         absl::string_view file, Reading reading)
      : decoded_(std::move(decoded)),
        source_(SourceOf(decoded_.model, std::move(record))),
        options_(options),
        reading_(reading) {
    checksum_.AddValues(file);
  }

  absl::StatusOr<OnnxModel> Run() {
    GG_RETURN_IF_ERROR(FindInput());
    GG_RETURN_IF_ERROR(CheckExternalData(decoded_.model.graph(), MemoryLimit()));
    if (reading_ == Reading::kRestored) {
      assembly_->Restore();
      folded_ = FoldedInitializers(source_, decoded_.model.graph());
      RestoreLostParameters(source_, decoded_.model.mutable_graph());
    }
    GG_RETURN_IF_ERROR(Initializers());
    GG_RETURN_IF_ERROR(WithScriptJobs(Nodes(decoded_.model.graph())));
    NameValues();
    GG_RETURN_IF_ERROR(WithScriptJobs(Outputs()));
    return Finish();
  }

 private:
  // Fixed batches break in places that do not speak of them.
  absl::Status WithBakedHint(const absl::Status& status) const {
    if (!assembly_->baked_batch().has_value()) return status;
    return absl::Status(
        status.code(),
        absl::StrCat(status.message(), "; the file is for batches of ", *assembly_->baked_batch(),
                     " only, which may be why: export it with dynamic_axes={\"",
                     assembly_->graph().values[0],
                     "\": {0: \"batch\"}}, or where dynamo=True with dynamic_shapes=({0: "
                     "\"batch\"},) and an example of at least two samples"));
  }

  absl::Status FindInput() {
    GG_ASSIGN_OR_RETURN(FileInput input,
                        ReadFileInput(decoded_.model.graph(), options_.input, options_.sample));
    // With an example of one sample, the exporter may fix the batch and still call it dynamic.
    if (reading_ == Reading::kRestored && source_.exporter == SourceModel::kDynamo &&
        !input.batch.has_value()) {
      input.batch = BatchOfOutput(decoded_.model.graph());
    }
    Graph made;
    made.name = options_.name;
    made.values = {input.name};
    made.input = 0;
    made.input_shape = input.shape;
    if (made.values[0].empty()) return Refuse("its input has no name");
    assembly_.emplace(std::move(made), input.batch, input.whole);
    if (source_.ties_weights()) assembly_->AllowTies();
    return assembly_->Add(input.name, {.id = 0, .missing = ""});
  }

  // With its values, also where they are in another file: then they count for the checksum.
  absl::StatusOr<Tensor> ReadValues(const pb::Tensor& stored) {
    GG_ASSIGN_OR_RETURN(Tensor tensor, DecodeTensor(stored, options_.folder));
    if (IsExternal(stored) && tensor.is_float()) checksum_.AddValues(*tensor.floats);
    if (IsExternal(stored) && tensor.integers != nullptr) checksum_.AddValues(*tensor.integers);
    return tensor;
  }

  absl::Status Initializers() {
    auto& tensors = *decoded_.model.mutable_graph()->mutable_initializer();
    for (pb::Tensor& stored : tensors) {
      if (!IsReal(stored.data_type()) && !IsWhole(stored.data_type())) {
        return WithScriptJobs(ReadValues(stored).status());
      }
      GG_ASSIGN_OR_RETURN(Tensor tensor, ReadValues(stored));
      const std::string name = stored.name();
      pb::Tensor().Swap(&stored);  // gives its memory back
      tensor.weight = name;
      tensor.trainable = IsTrainable(source_, tensor);
      tensor.shared = source_.ties_weights() && source_.read_again.contains(name);
      if (const auto& record = source_.record; record.has_value()) {
        tensor.frozen = record->frozen.contains(name);
        const auto row = record->padding_rows.find(name);
        if (row != record->padding_rows.end()) tensor.padding_row = row->second;
      }
      if (const auto origin = folded_.find(name); origin != folded_.end()) {
        tensor.folded = origin->second == FoldedFrom::kParameters;
        tensor.trainable = tensor.trainable && tensor.folded;
      }
      if (tensor.trainable && IsParameter(source_, tensor)) assembly_->MarkTrained(name);
      GG_RETURN_IF_ERROR(
          assembly_->Add(name, {.constant = Same(std::move(tensor)), .missing = ""}));
    }
    return absl::OkStatus();
  }

  absl::Status Nodes(const pb::Graph& graph) {
    for (int i = 0; i < graph.node_size(); ++i) {
      const pb::Node& node = graph.node(i);
      absl::Status status = OneNode(node);
      if (!status.ok()) {
        if (FindMapping(node.op_type()) != nullptr) status = WithBakedHint(status);
        return Annotate(status,
                        absl::StrCat("node ",
                                     node.name().empty() ? absl::StrCat(i)
                                                         : absl::StrCat("\"", node.name(), "\""),
                                     " (", node.op_type(), ")"));
      }
    }
    return absl::OkStatus();
  }

  absl::Status OneNode(const pb::Node& node) {
    if (!node.domain().empty() && node.domain() != "ai.onnx") {
      return Refuse("is of operator set \"", node.domain(),
                    "\", only the standard one is supported: export without custom operators");
    }
    Call call(node, decoded_.opset, &*assembly_);
    GG_RETURN_IF_ERROR(Dispatch(node, call));
    GG_RETURN_IF_ERROR(call.CheckAllRead());
    return call.BindRest();
  }

  absl::Status Dispatch(const pb::Node& node, Call& call) {
    const std::string& op = node.op_type();
    if (op == "Constant") return ConstantNode(node, call);
    if (op == "If") return IfNode(call);
    if (op == "Shape" || op == "Size") return MapShape(call);
    std::vector<const FileValue*> inputs;
    bool known = node.input_size() > 0, trained = false, matrix = false;
    for (size_t i = 0; i < call.inputs(); ++i) {
      if (!call.Has(i)) {
        inputs.push_back(nullptr);
        continue;
      }
      GG_ASSIGN_OR_RETURN(const FileValue* value, call.Input(i));
      inputs.push_back(value);
      known = known && value->is_constant();
      if (!value->is_constant()) continue;
      trained = trained || assembly_->IsTrained(*value->constant[0]);
      matrix = value->constant[0]->is_float() && value->constant[0]->shape.size() == 2;
    }
    if (known && inputs[0] != nullptr) {
      if (op == "Identity") return Alias(node, call, inputs[0]->constant);
      // As it is a weight's matrix, it is not turned until somebody needs it.
      const bool turned = op == "Transpose" && matrix;
      if (!trained && !turned && CanFold(op)) return FoldNode(call, inputs);
    }
    if (reading_ == Reading::kRestored) {
      if (const Mapping mapping = FindWholeNumberMapping(call)) return mapping(call);
      if (op == "Cast" && source_.exporter == SourceModel::kOurs) return MapIndexCast(call);
    }
    if (op == "BatchNormalization" && source_.in_training && !IsInTrainingForm(node)) {
      return MapFrozenBatchNormalization(call);
    }
    // The newer exporter writes clamp(min=...) so, which is far more common than maximum().
    if ((op == "Max" || op == "Min") && source_.exporter == SourceModel::kDynamo) {
      return MapOneSidedClip(call);
    }
    const Mapping mapping = FindMapping(op);
    if (mapping == nullptr && CanFold(op)) {
      return Refuse("is supported only on constants, which are folded at import, and an input is ",
                    known ? "a parameter" : "computed by the model",
                    ": write the layer with other operators (docs/formats/onnx.md lists them)");
    }
    if (mapping == nullptr) {
      const std::string advice = AdviceFor(op);
      return Refuse("this operator is not supported: the built-in engine cannot train it",
                    advice.empty() ? "" : absl::StrCat("; ", advice),
                    " (docs/formats/onnx.md lists the operators that it can)");
    }
    return mapping(call);
  }

  // A copy of a weight under another name is a weight of its own: exporters store equal ones once.
  // A file with a record has no such copies.
  absl::Status Alias(const pb::Node& node, Call& call, Constant constant) {
    Tensor copy = *constant[0];
    if (source_.record.has_value() || copy.weight.empty() || constant[0] != constant[1] ||
        node.output_size() == 0) {
      return call.BindConstant(0, std::move(constant));
    }
    copy.weight = node.output(0);
    if (reading_ == Reading::kRestored) {  // output files store it as it is here, under this name
      copy.floats = RowMajor(copy);
      copy.transposed = false;
    }
    // Equal values say nothing of the kind: a running variance of ones may be a copy of a scale.
    const bool of_statistic = IsStatistic(constant[0]->weight) && !IsMadeUp(copy.weight);
    copy.trainable = !IsStatistic(copy.weight) && (copy.trainable || of_statistic);
    if (copy.trainable && (of_statistic || assembly_->IsTrained(*constant[0]))) {
      assembly_->MarkTrained(copy.weight);
    }
    return call.BindConstant(0, Same(std::move(copy)));
  }

  absl::Status FoldNode(Call& call, const std::vector<const FileValue*>& inputs) {
    std::array<std::vector<Tensor>, 2> outputs;
    bool same = true, trainable = false;
    for (const FileValue* value : inputs) {
      same = same && (value == nullptr || value->constant[0] == value->constant[1]);
      trainable = trainable || (value != nullptr && value->constant[0]->trainable);
    }
    for (size_t probe = 0; probe < (same ? 1 : 2); ++probe) {
      std::vector<const Tensor*> tensors;
      for (const FileValue* value : inputs) {
        tensors.push_back(value == nullptr ? nullptr : value->constant[probe].get());
      }
      GG_ASSIGN_OR_RETURN(outputs[probe], Fold(call, tensors));
      for (const Tensor& tensor : outputs[probe])
        GG_RETURN_IF_ERROR(assembly_->CountFolded(tensor));
    }
    for (size_t i = 0; i < outputs[0].size(); ++i) {
      const bool differs = !same && !(outputs[0][i] == outputs[1][i]);
      if (!same && !differs && RoundsBatch(call.op_type(), inputs)) {
        return Refuse("computes a share of the batch: samples do not depend on each other");
      }
      outputs[0][i].trainable =
          trainable && outputs[0][i].is_float() && !source_.record.has_value();
      outputs[0][i].counts_samples = differs && CountsSamples(call.op_type(), inputs);
      outputs[0][i].folded = false;
      Constant constant = Same(std::move(outputs[0][i]));
      if (differs) constant[1] = std::make_shared<const Tensor>(std::move(outputs[1][i]));
      GG_RETURN_IF_ERROR(call.BindConstant(i, std::move(constant)));
    }
    return absl::OkStatus();
  }

  absl::Status ConstantNode(const pb::Node& node, Call& call) {
    if (node.attribute_size() != 1) {
      return Refuse("has ", node.attribute_size(), " attributes, must have one, its value");
    }
    const std::string& name = node.attribute(0).name();
    Tensor tensor;
    if (name == "value") {
      GG_ASSIGN_OR_RETURN(const pb::Tensor* value, call.TensorAttribute(name));
      GG_ASSIGN_OR_RETURN(tensor, ReadValues(*value));
    } else if (name == "value_int") {
      GG_ASSIGN_OR_RETURN(const int64_t value, call.Int(name, 0));
      tensor = IntegerTensor({}, {value});
    } else if (name == "value_ints") {
      GG_ASSIGN_OR_RETURN(auto values, call.Ints(name, {}));
      const auto count = static_cast<int64_t>(values.size());
      tensor = IntegerTensor({count}, std::move(values));
    } else if (name == "value_float") {
      call.Ignore(name);
      tensor = FloatTensor({}, {node.attribute(0).f()});
    } else if (name == "value_floats") {
      call.Ignore(name);
      const auto& values = node.attribute(0).floats();
      tensor = FloatTensor({values.size()}, {values.begin(), values.end()});
    } else {
      return Refuse("attribute ", name, ": only numbers and tensors of numbers are read");
    }
    tensor.trainable = source_.weights_in_nodes && tensor.is_float();
    return call.BindConstant(0, Same(std::move(tensor)));
  }

  // The tracer asks whether a dimension is 1 before it squeezes: the answer is known, and one branch is all there is.
  absl::Status IfNode(Call& call) {
    if (!call.IsConstant(0)) return Refuse(AdviceFor("If"));
    GG_ASSIGN_OR_RETURN(const double condition, call.Number(0, "the condition"));
    call.Ignore(condition != 0 ? "else_branch" : "then_branch");
    GG_ASSIGN_OR_RETURN(const pb::Graph* branch,
                        call.GraphAttribute(condition != 0 ? "then_branch" : "else_branch"));
    if (branch == nullptr || branch->initializer_size() > 0)
      return Refuse("its branch must be there and have no weights of its own");
    GG_RETURN_IF_ERROR(Nodes(*branch));
    for (int i = 0; i < branch->output_size(); ++i) {
      const FileValue* value = assembly_->Find(branch->output(i).name());
      if (value == nullptr || !value->missing.empty())
        return Refuse("no node makes output ", i, " of its branch");
      const auto place = static_cast<size_t>(i);
      GG_RETURN_IF_ERROR(value->is_constant() ? call.BindConstant(place, value->constant)
                                              : call.Bind(place, value->id));
    }
    return absl::OkStatus();
  }

  // What the file calls a value is what messages and written files call it.
  void NameValues() {
    std::vector<std::pair<ValueId, std::string>> names;
    for (const pb::Node& node : decoded_.model.graph().node()) {
      for (const std::string& name : node.output()) {
        const FileValue* value = assembly_->Find(name);
        if (value != nullptr && value->id > 0) names.emplace_back(value->id, name);
      }
    }
    assembly_->NameValues(names);
  }

  // Two losses begin with a softmax or a sigmoid of their own (Loss): that of the file goes.
  absl::StatusOr<ValueId> WithoutLastFunction(ValueId value, const std::string& output) {
    const Loss::Kind loss = options_.loss.kind;
    if (loss == Loss::kMeanSquared) return value;
    std::vector<Node> behind;  // the nodes after the function, last first
    for (ValueId at = value; at != assembly_->graph().input; at = behind.back().inputs[0]) {
      // Each node makes one value, and the input is the first.
      const Node& node = assembly_->graph().nodes[at - 1];
      const auto* unary = dynamic_cast<const Unary*>(node.op.get());
      if (node.op->kind() == "softmax" ||
          (unary != nullptr && unary->options.kind == UnaryOptions::kSigmoid)) {
        return WithoutFunction(Node(node), behind, output);
      }
      if (node.inputs.size() != 1 || !node.parameters.empty()) break;
      behind.push_back(node);
    }
    return value;
  }

  absl::StatusOr<ValueId> WithoutFunction(const Node& function, const std::vector<Node>& behind,
                                          const std::string& output) {
    const auto* softmax = dynamic_cast<const Softmax*>(function.op.get());
    bool of_loss = options_.loss.kind ==
                   (softmax == nullptr ? Loss::kBinaryCrossEntropy : Loss::kSoftmaxCrossEntropy);
    if (softmax != nullptr) {  // the loss's is over all values of a sample
      const Shape& in = assembly_->ShapeOf(function.inputs[0]);
      const int64_t axis = softmax->options.axis;
      of_loss = of_loss && in[axis < 0 ? axis + std::ssize(in) : axis] * kProbes[0] == Elements(in);
    }
    const bool only_moved = std::all_of(behind.begin(), behind.end(), [](const Node& node) {
      const absl::string_view kind = node.op->kind();
      return kind == "reshape" || kind == "flatten" || kind == "transpose";
    });
    if (!of_loss || !only_moved) {
      assembly_->Note(absl::StrCat("Output \"", output, "\" ends with a ",
                                   softmax == nullptr ? "sigmoid" : "softmax", ", and loss ",
                                   LossName(options_.loss.kind),
                                   " takes its values for logits: train with another loss, or "
                                   "export the model without that function."));
      return (behind.empty() ? function : behind.front()).outputs[0];
    }
    if (heads_.empty()) {
      activation_ = softmax == nullptr     ? "Sigmoid"
                    : softmax->options.log ? "LogSoftmax"
                                           : "Softmax";
    }
    ValueId logits = function.inputs[0];
    for (auto node = behind.rbegin(); node != behind.rend(); ++node) {
      GG_ASSIGN_OR_RETURN(logits, assembly_->Emit(node->name, node->op, {logits}));
    }
    return logits;
  }

  absl::Status Outputs() {
    const auto& outputs = decoded_.model.graph().output();
    if (outputs.empty()) return Refuse("has no output");
    if (outputs.size() > kMostOutputs) {
      return Refuse("has ", outputs.size(), " outputs, at most ", kMostOutputs, " are read");
    }
    for (const pb::ValueInfo& info : outputs) {
      const FileValue* found = assembly_->Find(info.name());
      const std::string what = absl::StrCat("output \"", info.name(), "\"");
      if (found == nullptr) return Refuse(what, ": no node makes it");
      if (found->id < 1) {
        return Refuse(what, " does not depend on the input",
                      found->missing.empty() ? "" : absl::StrCat(": it is ", found->missing));
      }
      GG_ASSIGN_OR_RETURN(const ValueId logits, WithoutLastFunction(found->id, info.name()));
      Head head = {.value = logits, .loss = options_.loss};
      if (!heads_.empty()) {
        head.weight = options_.auxiliary_weight;
        head.training_only = true;
        assembly_->Note(absl::StrCat("Output \"", info.name(), "\" is trained with weight ",
                                     head.weight, " and omitted at inference."));
      }
      heads_.push_back(head);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<OnnxModel> Finish() {
    OnnxModel model;
    model.producer = decoded_.model.producer_name();
    model.opset = decoded_.opset;
    if (!decoded_.model.producer_version().empty()) {
      absl::StrAppend(&model.producer, " ", decoded_.model.producer_version());
    }
    Graph made = assembly_->graph();
    made.heads = heads_;
    absl::StatusOr<Graph> simple = Simplify(Prune(made));
    if (!simple.ok()) return WithScriptJobs(simple.status());
    model.graph = *std::move(simple);
    if (source_.record.has_value()) {
      GG_RETURN_IF_ERROR(ApplyRecord(*source_.record, *assembly_, &model.graph));
    }
    GG_RETURN_IF_ERROR(WithScriptJobs(InferShapes(model.graph, kProbes[1]).status()));
    if (model.graph.nodes.empty()) return Refuse("computes nothing");
    for (std::string& note : NotesOfExport(model.graph, source_, options_.rate_factors)) {
      assembly_->Note(std::move(note));
    }
    model.unlike_module = UnlikeModule(model.graph, source_);
    model.notes = assembly_->notes();
    model.checksum = checksum_.value();
    model.ending = {decoded_.model.graph().output(0).name(), activation_};
    return model;
  }

  Decoded decoded_;
  const SourceModel source_;
  const OnnxOptions& options_;
  std::optional<Assembly> assembly_;
  std::vector<Head> heads_;
  std::string activation_;  // as in Ending
  Hasher checksum_;
  const Reading reading_;
  absl::flat_hash_map<std::string, FoldedFrom> folded_;
};

absl::StatusOr<OnnxModel> ReadAs(Reading reading, absl::string_view bytes,
                                 const OnnxOptions& options) {
  GG_ASSIGN_OR_RETURN(Decoded decoded, Decode(bytes));
  GG_ASSIGN_OR_RETURN(std::optional<Record> record, ReadRecord(decoded.model));
  GG_ASSIGN_OR_RETURN(Interface interface, RemoveScaling(decoded.model));
  Import import(std::move(decoded), std::move(record), options, bytes, reading);
  GG_ASSIGN_OR_RETURN(OnnxModel model, import.Run());
  model.interface = std::move(interface);
  return model;
}

}  // namespace
}  // namespace onnx

absl::StatusOr<OnnxModel> ReadOnnx(absl::string_view bytes, const OnnxOptions& options) {
  return onnx::WithinMemory([&]() -> absl::StatusOr<OnnxModel> {
    absl::StatusOr<OnnxModel> literal = onnx::ReadAs(onnx::Reading::kLiteral, bytes, options);
    if (!absl::IsInvalidArgument(literal.status())) return literal;
    return onnx::ReadAs(onnx::Reading::kRestored, bytes, options);
  });
}

absl::Status CheckLoadsBack(const OnnxModel& model, absl::string_view output) {
  if (model.unlike_module.empty() || output.empty() || absl::EndsWithIgnoreCase(output, ".onnx")) {
    return absl::OkStatus();
  }
  return onnx::Refuse(
      "the trained weights would not give the PyTorch model the accuracy that the job reports, "
      "because ",
      model.unlike_module, ": write an output that ends in .onnx, or export again with ",
      onnx::kReExport);
}

absl::StatusOr<OnnxModel> ReadOnnxFile(const std::string& path, OnnxOptions options) {
  GG_ASSIGN_OR_RETURN(const std::string bytes, onnx::WithinMemory([&] {
                        return platform::ReadFile(path, onnx::kMostFileBytes);
                      }));
  const std::filesystem::path where(path);
  if (options.name == OnnxOptions().name) options.name = where.stem().string();
  if (!options.folder.has_value()) options.folder = where.parent_path().string();
  auto model = ReadOnnx(bytes, options);
  return model.ok() ? std::move(model) : Annotate(model.status(), path);
}

}  // namespace gg::model
