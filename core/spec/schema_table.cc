// SPDX-License-Identifier: Apache-2.0
// The table, put together. Behaviour is in schema.cc.
#include "core/spec/schema_table.h"

#include <utility>

namespace gg::internal {

const std::vector<Field>& FieldTable() {
  static const auto& table = *new std::vector<Field>([] {
    std::vector<Field> all;
    for (const auto part : {ModelFields, DataFields, TrainingFields, ClusterFields}) {
      for (Field& field : part()) all.push_back(std::move(field));
    }
    return all;
  }());
  return table;
}

const std::vector<Section>& SectionTable() {
  static const auto& table = *new std::vector<Section>{
      {"metadata", "The job's name and labels."},
      {"spec", "The model, the data, and how the workers train and communicate."},
      {"spec.model", "The model to train."},
      {"spec.data", "The training and test sets, and whether samples move between workers."},
      {"spec.data.transform",
       "Image transforms, with the meaning they have in torchvision. Training: "
       "`random_resized_crop`, or else `resize` and then either `padding` and `random_crop`, or "
       "`center_crop`; after that `flip`, `color_jitter`, `grayscale` and normalisation. Testing: "
       "`resize`, a centre crop to the same size, `grayscale` and normalisation. An image that "
       "ends up with another size is scaled to cover the output and cropped at the centre. May "
       "also be written `transforms`."},
      {"spec.optimizer", "The update rule."},
      {"spec.learning_rate",
       "The learning rate schedule, and how the rate scales with the number of workers."},
      {"spec.exchange", "How the workers keep their replicas in sync."},
      {"spec.train", "Training length, batch size, seed and precision."},
      {"spec.workers",
       "The number of workers, their device and transport, and how failures are handled."},
      {"spec.checkpoint", "When to write checkpoints, and which one to resume from."},
      {"spec.script",
       "A PyTorch script that trains instead of the built-in engine (docs/pytorch.md). A job with "
       "a script has no `data`, `optimizer`, `learning_rate` or `workers.device`, of `model` only "
       "`output` (a .safetensors file or, with `--upload`, a directory), and of `train` only "
       "`seed`. Its `workers.start_timeout_seconds` defaults to 600, and its `exchange.tune` to "
       "auto. Its `exchange.overlap` defaults to step, except with the payload weights-momentum."},
  };
  return table;
}

}  // namespace gg::internal
