# SPDX-License-Identifier: Apache-2.0
gg_library(core/spec
  SRCS exchange/algorithms.cc averages.cc choices.cc exchange/defaults.cc exchange/plan.cc data_paths.cc data_rules.cc exchange_rules.cc exchange_use.cc keeping.cc model_needs.cc model_rules.cc optimizer_rules.cc param_patterns.cc scalar_text.cc schema.cc schema_cluster.cc schema_data.cc schema_table.cc schema_training.cc script_rules.cc suggest.cc
       transform_rules.cc transforms.cc validate.cc warnings.cc
  DEPS core
  ABSL status statusor strings span)
