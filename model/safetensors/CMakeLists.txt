# SPDX-License-Identifier: Apache-2.0
gg_library(model/safetensors
  SRCS header.cc safetensors.cc weights.cc
  DEPS core platform model
  PRIVATE_EXT json
  ABSL status statusor strings span flat_hash_map)
