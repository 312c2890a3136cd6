# SPDX-License-Identifier: Apache-2.0
gg_test(core_spec_test
        SRCS data_paths_test.cc data_rules_test.cc defaults_test.cc exchange_rules_test.cc exchange_use_test.cc param_patterns_test.cc schema_test.cc
             script_rules_test.cc suggest_test.cc transforms_test.cc validate_test.cc warnings_test.cc
        DEPS core core/spec ABSL status statusor strings LABELS unit TURNS)
