# SPDX-License-Identifier: Apache-2.0
gg_library(worker/data/formats/table
  SRCS image_names.cc label_table.cc labelling.cc table_choice.cc table_files.cc table_folder.cc table_layout.cc text_table.cc
  DEPS core core/spec worker/data worker/data/formats
  PRIVATE_EXT json
  ABSL algorithm_container span status statusor strings)
