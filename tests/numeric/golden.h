// SPDX-License-Identifier: Apache-2.0
//
// One case of tests/numeric/testdata, compared in a test.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_TESTS_NUMERIC_GOLDEN_H_
#define GOSSIPGRAD_TESTS_NUMERIC_GOLDEN_H_

#include <map>
#include <string>
#include <vector>

#include "kernels/check/fill.h"
#include "kernels/device.h"
#include "tests/support/golden.h"

namespace gg {

// The cases of testdata/<file>.golden by name.
std::map<std::string, GoldenCase> GoldenFile(const std::string& file);

class Golden {
 public:
  // A failure of the test when there is no such case.
  Golden(const std::string& file, const std::string& name);

  // ErrorAgainst, relative to the largest wanted value however small, is within the tolerance.
  void Expect(const std::string& tensor, ConstFlat got, double tolerance) const;
  const std::vector<double>& values(const std::string& name) const {
    return tensors_.at(name).values;
  }
  double scalar(const std::string& name) const { return values(name).at(0); }
  const GoldenCase& tensors() const { return tensors_; }

 private:
  GoldenCase tensors_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_NUMERIC_GOLDEN_H_
