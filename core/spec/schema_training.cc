// SPDX-License-Identifier: Apache-2.0
// The part of the field table about one model: data only.
#include <vector>

#include "core/spec/schema_fields.h"
#include "core/spec/schema_table.h"

namespace gg::internal {

std::vector<Field> ModelFields() {
  return {
      Text("metadata.name", GG_REF(name),
           "Job name, unique among the coordinator's unfinished jobs. Must be a DNS label: at most "
           "63 lower-case letters, digits and '-'."),
      Map("metadata.labels", GG_REF(labels),
          "Arbitrary key-value pairs for selecting jobs: `ggctl get jobs -l team=vision`. They do "
          "not affect training."),

      Choice("spec.model.name", GG_REF(model.name),
             {"lenet", "lenet-bn", "cifarnet", "cifarnet-full", "mlp", "cd-dnn", "resnet20",
              "resnet18", "resnet50", "googlenet", "vgg-a", "vgg16", "alexnet", "overfeat-fast"},
             "Model from the zoo (`ggctl model list`). lenet: two convolutions and two fully "
             "connected layers, for small greyscale images. lenet-bn: the same with batch "
             "normalisation. cifarnet, cifarnet-full: three convolutions, for 32x32 colour images. "
             "mlp: fully connected layers with the widths in `hidden`. cd-dnn: an acoustic model. "
             "resnet20: for 32x32 colour images. The others are for larger images. lenet-bn and "
             "the resnets use batch normalisation and need a batch size of at least 2."),
      Ints("spec.model.hidden", GG_REF(model.hidden), "units", From(1, 65536),
           "Widths of the hidden layers. Used by mlp only."),
      Float("spec.model.dropout", GG_REF(model.dropout), "", HalfOpen(0, 1),
            "Dropout probability of the hidden layers. Used by mlp only."),
      Text("spec.model.file", GG_REF(model.file),
           "ONNX file with your own model, used instead of `name` (docs/formats/onnx.md explains "
           "how to export one). A relative path is resolved against the job file's directory. "
           "Every worker needs the same file at this path and rejects one that does not match "
           "`checksum`."),
      Choice("spec.model.initial", GG_REF(model.initial), {"file", "random"},
             "Initial weights of the model in `file`. file: the weights and running statistics "
             "stored in it. random: layers are initialized from `train.seed`, like zoo models; "
             "parameters outside any layer (tokens, positions, scales) keep the file's values."),
      Text("spec.model.checksum", GG_REF(model.checksum),
           "XXH3-64 of `file` and its external weight files, in hexadecimal. ggctl fills it in if "
           "it can read the file."),
      Choice("spec.model.loss", GG_REF(model.loss),
             {"softmax-cross-entropy", "mean-squared-error", "binary-cross-entropy"},
             "Loss function for training and evaluation. softmax-cross-entropy: on the probability "
             "of the sample's class. mean-squared-error, binary-cross-entropy: against a one-hot "
             "target, averaged over the outputs. docs/engine.md has the formulas."),
      Float("spec.model.label_smoothing", GG_REF(model.label_smoothing), "", HalfOpen(0, 1),
            "Fraction of a sample's target that is spread evenly over all classes. For loss "
            "softmax-cross-entropy only."),
      Text(
          "spec.model.output", GG_REF(model.output),
          "Where to write the trained model: FILE.safetensors for the weights by name, or "
          "FILE.onnx for an inference model. Rank 0 writes it on its own machine and overwrites "
          "an existing file. A relative path is resolved against the job file's directory. With "
          "`--upload` it may be a directory that the script fills. Unless the job sets it, `ggctl` "
          "chooses a file; with `--upload` and `--ddp`, the default is all that the program writes "
          "in its directory. Empty = the model is not kept."),
      Bool(
          "spec.model.upload", GG_REF(model.upload),
          "Copy `output` to a coordinator that keeps files, for `ggctl model pull`. The job "
          "waits for the copy. If that fails, so does a job whose output would otherwise be lost."),
      Bool("spec.model.bare", GG_REF(model.bare),
           "Write an ONNX `output` as the network alone: it takes normalised inputs, and gives "
           "logits or standardised targets."),
  };
}

std::vector<Field> TrainingFields() {
  return {
      Choice("spec.optimizer.name", GG_REF(optimizer.name),
             {"sgd", "sgd-pytorch", "adam", "adamw", "lars", "lamb"},
             "Update rule (docs/engine.md). sgd: SGD with the learning rate inside the "
             "momentum, as in Caffe. sgd-pytorch: the same with the learning rate outside. adam: "
             "Adam; adamw: Adam with decoupled weight decay. lars, lamb: sgd and adamw with each "
             "layer's step scaled to its weight norm, for large batches."),
      Float("spec.optimizer.momentum", GG_REF(optimizer.momentum), "", HalfOpen(0, 1),
            "Fraction of the previous update that is kept. 0 = plain SGD. Used by sgd, sgd-pytorch "
            "and lars."),
      Float("spec.optimizer.weight_decay", GG_REF(optimizer.weight_decay), "", From(0, 10),
            "L2 coefficient: this multiple of the weights is added to the gradient, or with adamw "
            "and lamb to the update."),
      Bool("spec.optimizer.nesterov", GG_REF(optimizer.nesterov),
           "Use Nesterov momentum. Used by sgd and sgd-pytorch."),
      Float("spec.optimizer.beta1", GG_REF(optimizer.beta1), "", HalfOpen(0, 1),
            "Decay rate of the first moment. Used by adam, adamw and lamb."),
      Float("spec.optimizer.beta2", GG_REF(optimizer.beta2), "", HalfOpen(0, 1),
            "Decay rate of the second moment. Used by adam, adamw and lamb."),
      Float("spec.optimizer.epsilon", GG_REF(optimizer.epsilon), "", From(1e-30, 1),
            "Added to the square root of the second moment. Used by adam, adamw and lamb."),
      Float("spec.optimizer.trust_coefficient", GG_REF(optimizer.trust_coefficient), "",
            Above(0, 1),
            "Trust coefficient: a layer's step at learning rate 1, as a fraction of its weight "
            "norm. Used by lars only."),
      Float("spec.optimizer.clip_norm", GG_REF(optimizer.clip_norm), "", From(0, 1e9),
            "Clip each worker's gradient to this norm, taken over all unfrozen layers, before it "
            "is used or exchanged. No layer can then be sent until back-propagation has finished. "
            "0 = off."),
      Float("spec.optimizer.clip_value", GG_REF(optimizer.clip_value), "", From(0, 1e9),
            "Clip each element of a worker's gradient to this magnitude, before `clip_norm`. 0 = "
            "off."),
      FloatMap(
          "spec.optimizer.weight_decays", GG_REF(optimizer.weight_decays), "", From(0, 10),
          "`weight_decay` for parameters whose names match a pattern, for example `{\"*.bias\": "
          "0}`. `*` matches any text and `?` one character; the longest matching pattern wins. If "
          "a pattern matches nothing, the job fails and lists the parameter names."),
      FloatMap("spec.optimizer.rate_factors", GG_REF(optimizer.rate_factors), "", From(0, 1000),
               "Learning rate multiplier for parameters whose names match a pattern, as in "
               "`weight_decays`. 0 freezes them."),

      Float("spec.learning_rate.base", GG_REF(learning_rate.base), "", Above(0, 100),
            "The learning rate before `scaling`."),
      Choice("spec.learning_rate.policy", GG_REF(learning_rate.policy),
             {"constant", "step", "multi-step", "exponential", "inverse", "poly", "cosine"},
             "Learning rate schedule. constant: no decay. step: multiply by `gamma` every "
             "`step_epochs`. multi-step: multiply by `gamma` at each of `milestones`. exponential: "
             "decay continuously by `gamma` per epoch. inverse: (1 + `gamma` t) to the power of "
             "-`power` at step t. poly: (1 - progress) to the power of `power`. cosine: half a "
             "cosine from the full rate to `floor` at the last step."),
      Float("spec.learning_rate.gamma", GG_REF(learning_rate.gamma), "", Above(0, 10),
            "Decay factor per drop or per epoch; for inverse, the slope per step. Used by step, "
            "multi-step, exponential and inverse."),
      Float("spec.learning_rate.step_epochs", GG_REF(learning_rate.step_epochs), "epochs",
            Above(0, 1e6), "Epochs between two drops. Used by step only."),
      Ints("spec.learning_rate.milestones", GG_REF(learning_rate.milestones), "epochs",
           From(1, 1e6),
           "Epochs after which the learning rate drops, in increasing order. Used by multi-step "
           "only."),
      Float("spec.learning_rate.power", GG_REF(learning_rate.power), "", Above(0, 100),
            "Exponent. Used by poly and inverse."),
      Float(
          "spec.learning_rate.floor", GG_REF(learning_rate.floor), "", From(0, 1),
          "Fraction of the full learning rate that remains at the last step. Used by cosine only."),
      Float("spec.learning_rate.warmup_epochs", GG_REF(learning_rate.warmup_epochs), "epochs",
            From(0, 1e6),
            "Epochs of linear warm-up, applied as a factor on top of `policy`. 0 = none."),
      Choice("spec.learning_rate.scaling", GG_REF(learning_rate.scaling),
             {"none", "linear", "sqrt"},
             "Multiplier of `base` for p workers: 1, p or the square root of p."),
      Float("spec.learning_rate.max_scaled", GG_REF(learning_rate.max_scaled), "", From(0, 100),
            "Upper limit of the learning rate after `scaling`. 0 = no limit."),
  };
}

}  // namespace gg::internal
