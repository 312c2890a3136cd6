// SPDX-License-Identifier: Apache-2.0
//
// Runs a fuzz target on each file of a directory, in builds without libFuzzer:   fuzz_idx CORPUS
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <vector>

#include "tests/fuzz/fuzz_target.h"

int main(int argc, char** argv) {
  if (argc != 2 || std::filesystem::is_empty(argv[1])) {
    std::cerr << "usage: " << argv[0] << " DIRECTORY-WITH-INPUTS\n";
    return 2;
  }
  for (const auto& entry : std::filesystem::directory_iterator(argv[1])) {
    std::cerr << entry.path().string() << '\n';
    std::ifstream file(entry.path(), std::ios::binary);
    const std::vector<uint8_t> input(std::istreambuf_iterator<char>(file), {});
    gg::FuzzOne(input.data(), input.size());
  }
  return 0;
}
