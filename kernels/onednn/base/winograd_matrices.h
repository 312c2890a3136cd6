// SPDX-License-Identifier: Apache-2.0
//
// The matrices of Winograd's minimal filtering F(4, taps), y = A' [(G w) . (B' x)], by the construction of Toom and Cook: Lavin and Gray,
// "Fast Algorithms for Convolutional Neural Networks" (arXiv 1509.09308), section 4. A row belongs to a point: 0, pairs of a and -a, infinity.
// The rows of a pair differ in the sign of their odd columns only. Thread-safety: constants.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_MATRICES_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_MATRICES_H_

#include "kernels/onednn/base/winograd_loops.h"

namespace gg::onednn {

template <int Points, int Columns>
struct PointMatrix {
  static constexpr int kPoints = Points, kColumns = Columns;
  float at[Points][Columns] = {};
};

template <int Taps>
class WinogradMatrices {
 public:
  static_assert(Taps == 3 || Taps == 5);
  static constexpr int kPoints = kTileSide + Taps - 1;

  // B': the coefficients of the polynomial that is zero at all other points.
  static constexpr auto Input() {
    PointMatrix<kPoints, kPoints> m;
    for (int p = 0; p < kPoints; ++p) {
      double c[kPoints] = {1};
      for (int other = 0; other < kFinite; ++other) {
        if (other == p) continue;
        for (int j = kPoints - 1; j >= 0; --j) c[j] = (j > 0 ? c[j - 1] : 0) - Point(other) * c[j];
      }
      for (int j = 0; j < kPoints; ++j) m.at[p][j] = static_cast<float>(c[j]);
    }
    return m;
  }
  // A: the powers of the point.
  static constexpr auto Output() { return Powers<kTileSide>(false); }
  // G: the same, divided by what the polynomial of B' is there.
  static constexpr auto Filter() { return Powers<Taps>(true); }

 private:
  static constexpr int kFinite = kPoints - 1;

  // Magnitudes that are about each other's reciprocals round least (Barabasz and others, arXiv 1803.10986); with these, A and B are exact.
  static constexpr double Point(int p) {
    constexpr double kOfThree[] = {0, 0.625, -0.625, 1.5, -1.5};
    constexpr double kOfFive[] = {0, 1, -1, 0.5, -0.5, 2, -2};
    return Taps == 3 ? kOfThree[p] : kOfFive[p];
  }

  template <int Columns>
  static constexpr auto Powers(bool divided) {
    PointMatrix<kPoints, Columns> m;
    for (int p = 0; p < kFinite; ++p) {
      double power = 1;
      for (int other = 0; divided && other < kFinite; ++other) {
        if (other != p) power /= Point(p) - Point(other);
      }
      for (int j = 0; j < Columns; ++j, power *= Point(p)) m.at[p][j] = static_cast<float>(power);
    }
    m.at[kFinite][Columns - 1] = 1;
    return m;
  }
};

template <int Taps>
inline constexpr auto kInputMatrix = WinogradMatrices<Taps>::Input();
template <int Taps>
inline constexpr auto kOutputMatrix = WinogradMatrices<Taps>::Output();
template <int Taps>
inline constexpr auto kFilterMatrix = WinogradMatrices<Taps>::Filter();

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_MATRICES_H_
