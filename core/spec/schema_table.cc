// SPDX-License-Identifier: Apache-2.0
// The table, put together. Behaviour is in schema.cc.
#include "core/spec/schema_table.h"

#include <iterator>

namespace gg::internal {

const std::vector<Field>& FieldTable() {
  static const auto& table = *new std::vector<Field>([] {
    std::vector<Field> all = TrainingFields();
    std::vector<Field> rest = ClusterFields();
    all.insert(all.end(), std::make_move_iterator(rest.begin()),
               std::make_move_iterator(rest.end()));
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
      {"spec.optimizer", "The update rule."},
      {"spec.learning_rate",
       "The learning rate schedule, and how the rate scales with the number of workers."},
      {"spec.exchange", "How the workers keep their replicas in sync."},
      {"spec.train", "Training length, batch size, seed and precision."},
      {"spec.workers",
       "The number of workers, their device and transport, and how failures are handled."},
      {"spec.checkpoint", "When to write checkpoints, and which one to resume from."},
  };
  return table;
}

}  // namespace gg::internal
