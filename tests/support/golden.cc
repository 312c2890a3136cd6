// SPDX-License-Identifier: Apache-2.0
#include "tests/support/golden.h"

#include <algorithm>
#include <cmath>
#include <fstream>
#include <iostream>
#include <limits>
#include <sstream>
#include <utility>

#include "kernels/check/fill.h"

namespace gg {
namespace {

constexpr double kInfinity = std::numeric_limits<double>::infinity();

// NaN counts as an infinite error.
void Raise(double& error, double candidate) {
  error = std::isnan(candidate) ? kInfinity : std::max(error, candidate);
}

}  // namespace

std::map<std::string, GoldenCase> ReadGoldens(const std::string& path) {
  std::map<std::string, GoldenCase> cases;
  std::ifstream file(path);
  std::string line, word, name;
  while (std::getline(file, line)) {
    std::istringstream in(line);
    in >> word;
    if (word == "case") {
      in >> name;
      continue;
    }
    GoldenTensor tensor;
    in >> tensor.count >> tensor.stride >> tensor.norm >> tensor.projection;
    for (double value; in >> value;) tensor.values.push_back(value);
    if (name.empty() || !in.eof() || tensor.stride == 0 ||
        tensor.values.size() != (tensor.count + tensor.stride - 1) / tensor.stride) {
      std::cerr << path << ": " << word << " of case '" << name
                << "' is not as its line promises\n";
      return {};
    }
    cases[name][word] = std::move(tensor);
  }
  if (cases.empty()) {
    std::cerr << path << ": missing or empty; scripts/goldens-pytorch writes it\n";
  }
  return cases;
}

double ErrorAgainst(const GoldenTensor& want, ConstFlat got, double least_scale) {
  if (got.size() != want.count) return kInfinity;
  double scale = least_scale, error = 0, projection = 0;
  for (const double v : want.values) scale = std::max(scale, std::abs(v));
  for (size_t i = 0; i < want.values.size(); ++i) {
    Raise(error, std::abs(got[i * want.stride] - want.values[i]) / scale);
  }
  const std::vector<float> check = Filled("check", got.size());
  for (size_t i = 0; i < got.size(); ++i) projection += static_cast<double>(got[i]) * check[i];
  const double norm = std::max(want.norm, least_scale);
  Raise(error, std::abs(projection - want.projection) / norm);
  return error;
}

}  // namespace gg
