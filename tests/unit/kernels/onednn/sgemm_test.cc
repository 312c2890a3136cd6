// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/base/sgemm.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <tuple>
#include <vector>

#include "core/rng.h"

namespace gg::onednn {
namespace {

struct SgemmProduct {
  int threads;
  int64_t rows, columns, terms;
};

class SgemmTest : public testing::TestWithParam<std::tuple<SgemmProduct, bool, bool, bool>> {};

std::vector<float> Random(const char* stream, int64_t count) {
  Rng rng(7, stream);
  std::vector<float> values(static_cast<size_t>(count));
  for (float& value : values) value = 2 * rng.Uniform() - 1;
  return values;
}

TEST_P(SgemmTest, EqualsTheSumOfProducts) {
  if (!HaveSgemm()) GTEST_SKIP() << "OpenBLAS for OpenMP is not installed (libopenblas0-openmp)";
  const auto& [p, a_transposed, b_transposed, add] = GetParam();
  const Context context{dnnl::engine(dnnl::engine::kind::cpu, 0), p.threads};
  const std::vector<float> a = Random("a", p.rows * p.terms), b = Random("b", p.terms * p.columns);
  std::vector<float> c = Random("c", p.rows * p.columns);
  std::vector<double> expected(c.begin(), c.end());
  for (int64_t i = 0; i < p.rows; ++i) {
    for (int64_t j = 0; j < p.columns; ++j) {
      double sum = add ? expected[static_cast<size_t>(i * p.columns + j)] : 0;
      for (int64_t k = 0; k < p.terms; ++k) {
        sum += double{a[static_cast<size_t>(a_transposed ? k * p.rows + i : i * p.terms + k)]} *
               b[static_cast<size_t>(b_transposed ? j * p.terms + k : k * p.columns + j)];
      }
      expected[static_cast<size_t>(i * p.columns + j)] = sum;
    }
  }
  Sgemm(context, p.rows, p.columns, p.terms, {a.data(), a_transposed}, {b.data(), b_transposed},
        c.data(), add);
  for (size_t i = 0; i < c.size(); ++i) ASSERT_NEAR(c[i], expected[i], 1e-4) << i;
}

// What one thread packs must not get into the product of another. Found with a variant of OpenBLAS that is for one thread.
TEST(SgemmThreadsTest, SeveralCallersDoNotMeet) {
  if (!HaveSgemm()) GTEST_SKIP() << "OpenBLAS for OpenMP is not installed (libopenblas0-openmp)";
  std::atomic<int> wrong = 0;
  std::vector<std::thread> callers;
  for (int caller = 0; caller < 4; ++caller) {
    callers.emplace_back([caller, &wrong] {
      const Context context{dnnl::engine(dnnl::engine::kind::cpu, 0), 2};
      for (int round = 0; round < 300; ++round) {
        const int64_t n = 32 + (7 * round + caller) % 60;
        const float value = static_cast<float>(1 + caller + round % 5);
        const std::vector<float> a(static_cast<size_t>(n * n), value), b(a.size(), 1);
        std::vector<float> c(a.size());
        Sgemm(context, n, n, n, {a.data()}, {b.data()}, c.data(), /*add=*/false);
        for (const float sum : c) wrong += sum != value * static_cast<float>(n);
      }
    });
  }
  for (std::thread& caller : callers) caller.join();
  EXPECT_EQ(wrong, 0);
}

// More threads than strips, sizes that are no multiples of anything, vectors.
INSTANTIATE_TEST_SUITE_P(
    All, SgemmTest,
    testing::Combine(testing::Values(SgemmProduct{1, 17, 33, 5}, SgemmProduct{2, 64, 48, 31},
                                     SgemmProduct{3, 100, 7, 12}, SgemmProduct{4, 5, 130, 9},
                                     SgemmProduct{2, 1, 1, 1}),
                     testing::Bool(), testing::Bool(), testing::Bool()));

}  // namespace
}  // namespace gg::onednn
