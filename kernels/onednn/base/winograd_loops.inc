// SPDX-License-Identifier: Apache-2.0
//
// winograd_loops.h in the compiler's own vectors, which any processor can compute. Who includes this, in an unnamed namespace, has
// included <algorithm> and winograd_matrices.h, and defined kWidth and GG_VECTORS, the attribute that names the instructions.

#define GG_UNROLL _Pragma("GCC unroll 16")
#define GG_VECTOR_OP [[gnu::always_inline]] GG_VECTORS inline

using Vector [[gnu::vector_size(kWidth * sizeof(float))]] = float;
using Unaligned [[gnu::vector_size(kWidth * sizeof(float)), gnu::aligned(4), gnu::may_alias]] =
    float;

GG_VECTOR_OP Vector Load(const float* from) {
  return *reinterpret_cast<const Unaligned*>(from);
}
GG_VECTOR_OP void Store(float* to, Vector x) {
  *reinterpret_cast<Unaligned*>(to) = x;
}

// A sum of vectors times constants. Unrolled, nothing is left of its conditions.
struct Combination {
  Vector value = {};
  bool empty = true;
  GG_VECTOR_OP void Add(float factor, Vector x) {
    if (factor == 0) return;
    value = empty ? factor * x : value + factor * x;
    empty = false;
  }
};

// to = M from, of vectors that lie a step apart.
template <const auto& M>
GG_VECTOR_OP void Apply(const float* from, int64_t from_step, float* to, int64_t to_step) {
  Vector x[M.kColumns];
  Combination zero, infinity;
  GG_UNROLL for (int j = 0; j < M.kColumns; ++j) {
    x[j] = Load(from + j * from_step);
    zero.Add(M.at[0][j], x[j]);
    infinity.Add(M.at[M.kPoints - 1][j], x[j]);
  }
  Store(to, zero.value);
  Store(to + (M.kPoints - 1) * to_step, infinity.value);
  GG_UNROLL for (int p = 1; p < M.kPoints - 1; p += 2) {
    Combination even, odd;
    GG_UNROLL for (int j = 0; j < M.kColumns; j += 2) even.Add(M.at[p][j], x[j]);
    GG_UNROLL for (int j = 1; j < M.kColumns; j += 2) odd.Add(M.at[p][j], x[j]);
    Store(to + p * to_step, even.value + odd.value);
    Store(to + (p + 1) * to_step, even.value - odd.value);
  }
}

// to = M' from.
template <const auto& M>
GG_VECTOR_OP void ApplyTransposed(const float* from, int64_t from_step, float* to,
                                  int64_t to_step) {
  Vector x[M.kPoints];
  GG_UNROLL for (int p = 0; p < M.kPoints; ++p) x[p] = Load(from + p * from_step);
  GG_UNROLL for (int j = 0; j < M.kColumns; ++j) {
    Combination sum;
    sum.Add(M.at[0][j], x[0]);
    sum.Add(M.at[M.kPoints - 1][j], x[M.kPoints - 1]);
    GG_UNROLL for (int p = 1; p < M.kPoints - 1; p += 2) {
      sum.Add(M.at[p][j], j % 2 == 0 ? x[p] + x[p + 1] : x[p] - x[p + 1]);
    }
    Store(to + j * to_step, sum.value);
  }
}

template <int Lines, int Columns = Lines>
struct alignas(64) Patch {
  static constexpr int64_t kLine = int64_t{Columns} * kWidth;
  float* at(int64_t line, int64_t column) { return floats + line * kLine + column * kWidth; }
  float floats[Lines * kLine];
};

// M patch M', to vector `index` of every point.
template <const auto& M>
GG_VECTOR_OP void Spread(const float* patch, int64_t line, int64_t pixel, PointVectors to,
                         int64_t index) {
  Patch<M.kPoints, M.kColumns> half;
  for (int64_t j = 0; j < M.kColumns; ++j)
    Apply<M>(patch + j * pixel, line, half.at(0, j), half.kLine);
  for (int64_t p = 0; p < M.kPoints; ++p) {
    Apply<M>(half.at(p, 0), kWidth, to.data + p * M.kPoints * to.point + index * kWidth, to.point);
  }
}

// Its adjoint.
template <const auto& M>
GG_VECTOR_OP void Gather(PointVectors from, int64_t index, Patch<M.kColumns>& patch) {
  Patch<M.kPoints, M.kColumns> half;
  for (int64_t p = 0; p < M.kPoints; ++p) {
    ApplyTransposed<M>(from.data + p * M.kPoints * from.point + index * kWidth, from.point,
                       half.at(p, 0), kWidth);
  }
  for (int64_t j = 0; j < M.kColumns; ++j) {
    ApplyTransposed<M>(half.at(0, j), half.kLine, patch.at(0, j), patch.kLine);
  }
}

// Goes through the tiles of a run.
class TileWalk {
 public:
  explicit TileWalk(const TileRun& run)
      : run_(run),
        image_(run.first / (run.lines * run.columns)),
        line_(run.first / run.columns % run.lines),
        column_(run.first % run.columns) {}

  void Next() {
    if (++column_ < run_.columns) return;
    column_ = 0;
    if (++line_ < run_.lines) return;
    line_ = 0;
    ++image_;
  }
  // Whether the image has that line or column of the tile, and where.
  bool HasLine(int64_t i) const { return top() + i >= 0 && top() + i < run_.height; }
  bool HasColumn(int64_t j) const { return left() + j >= 0 && left() + j < run_.width; }
  bool Has(int64_t i, int64_t j) const { return HasLine(i) && HasColumn(j); }
  int64_t Offset(int64_t i, int64_t j) const {
    return image_ * run_.image + ((top() + i) * run_.width + left() + j) * run_.pixel;
  }

 private:
  int64_t top() const { return line_ * kTileSide - run_.top; }
  int64_t left() const { return column_ * kTileSide - run_.left; }

  const TileRun run_;
  int64_t image_, line_, column_;
};

template <const auto& M>
GG_VECTORS void FromImages(const TileRun& run, const float* images, float* sum, PointVectors to) {
  constexpr int kSide = M.kColumns;
  TileWalk tile(run);
  Patch<kSide> edge;
  Vector total = {};
  for (int64_t t = 0; t < run.count; ++t, tile.Next()) {
    const bool whole = tile.Has(0, 0) && tile.Has(kSide - 1, kSide - 1);
    for (int i = 0; !whole && i < kSide; ++i) {
      GG_UNROLL for (int j = 0; j < kSide; ++j) {
        Store(edge.at(i, j), tile.Has(i, j) ? Load(images + tile.Offset(i, j)) : Vector{});
      }
    }
    const float* const patch = whole ? images + tile.Offset(0, 0) : edge.floats;
    const int64_t pixel = whole ? run.pixel : kWidth, line = whole ? run.width * pixel : edge.kLine;
    Spread<M>(patch, line, pixel, to, t);
    for (int i = 0; sum != nullptr && i < kSide; ++i) {
      Combination of_line;
      GG_UNROLL for (int j = 0; j < kSide; ++j) of_line.Add(1, Load(patch + i * line + j * pixel));
      total += of_line.value;
    }
  }
  if (sum != nullptr) Store(sum, Load(sum) + total);
}

// To each pixel is added `bias`, or without one what the image has there.
template <const auto& M>
GG_VECTORS void ToImages(const TileRun& run, PointVectors from, const float* bias, bool relu,
                         float* images) {
  TileWalk tile(run);
  Patch<M.kColumns> patch;
  for (int64_t t = 0; t < run.count; ++t, tile.Next()) {
    Gather<M>(from, t, patch);
    for (int i = 0; i < M.kColumns; ++i) {
      if (!tile.HasLine(i)) continue;
      GG_UNROLL for (int j = 0; j < M.kColumns; ++j) {
        if (!tile.HasColumn(j)) continue;
        float* const pixel = images + tile.Offset(i, j);
        Vector value = Load(patch.at(i, j)) + Load(bias != nullptr ? bias : pixel);
        if (relu) value = value < Vector{} ? Vector{} : value;
        Store(pixel, value);
      }
    }
  }
}

// Rows are turned in batches: a vector that is read just after its floats were written one by one has to wait for them.
template <const auto& M>
GG_VECTORS void FromFilters(const FilterRun& run, const float* w, PointVectors to) {
  Patch<M.kColumns> patches[kWidth];
  for (int64_t first = 0; first < run.rows; first += kWidth) {
    const int64_t rows = std::min<int64_t>(kWidth, run.rows - first);
    if (rows < kWidth || run.lanes < kWidth) std::fill_n(patches, kWidth, Patch<M.kColumns>{});
    for (int64_t lane = 0; lane < run.lanes; ++lane) {
      for (int64_t r = 0; r < rows; ++r) {
        const float* const filter = w + (first + r) * run.row + lane * run.lane;
        for (int tap = 0; tap < M.kColumns * M.kColumns; ++tap)
          patches[r].at(0, tap)[lane] = filter[tap];
      }
    }
    for (int r = 0; r < kWidth; ++r)
      Spread<M>(patches[r].floats, patches[r].kLine, kWidth, to, first + r);
  }
}

template <const auto& M>
GG_VECTORS void ToFilters(const FilterRun& run, PointVectors from, float* dw) {
  Patch<M.kColumns> patch;
  for (int64_t r = 0; r < run.rows; ++r) {
    Gather<M>(from, r, patch);
    for (int64_t lane = 0; lane < run.lanes; ++lane) {
      float* const filter = dw + r * run.row + lane * run.lane;
      for (int tap = 0; tap < M.kColumns * M.kColumns; ++tap) filter[tap] = patch.at(0, tap)[lane];
    }
  }
}

// Sums of so many rows and three strips take three quarters of the registers.
constexpr int kRows = kWidth / 2;

// kRows rows of N strips of a product; the matrices begin where these do.
template <int N, bool Transposed>
GG_VECTOR_OP void MultiplyBlock(int64_t terms, Strips a, Strips b, Strips c, bool add) {
  Vector sums[kRows][N];
  GG_UNROLL for (int r = 0; r < kRows; ++r) {
    GG_UNROLL for (int n = 0; n < N; ++n) sums[r][n] = Vector{};
  }
  constexpr int kTogether = Transposed ? 1 : kWidth;  // terms that lie side by side in a
  for (int64_t k = 0; k < terms; k += kTogether, a.data += Transposed ? kWidth : a.strip) {
    _Pragma("GCC unroll 2") for (int lane = 0; lane < kTogether; ++lane, b.data += kWidth) {
      Vector row[N];
      GG_UNROLL for (int n = 0; n < N; ++n) row[n] = Load(b.data + n * b.strip);
      GG_UNROLL for (int r = 0; r < kRows; ++r) {
        const float factor = a.data[Transposed ? r : r * kWidth + lane];
        GG_UNROLL for (int n = 0; n < N; ++n) sums[r][n] += factor * row[n];
      }
    }
  }
  GG_UNROLL for (int n = 0; n < N; ++n) {
    GG_UNROLL for (int64_t r = 0; r < kRows; ++r) {
      float* const to = c.data + n * c.strip + r * kWidth;
      Store(to, add ? Load(to) + sums[r][n] : sums[r][n]);
    }
  }
}

template <int N, bool Transposed>
[[gnu::noinline]] GG_VECTORS void MultiplyStrips(int64_t rows, int64_t terms, Strips a, Strips b,
                                                 Strips c, bool add) {
  for (int64_t r = 0; r < rows; r += kRows) {
    const int64_t in_a = Transposed ? r / kWidth * a.strip + r % kWidth : r * kWidth;
    MultiplyBlock<N, Transposed>(terms, {a.data + in_a, a.strip}, b, {c.data + r * kWidth, c.strip},
                                 add);
  }
}

template <bool Transposed>
void Multiply(int64_t rows, int64_t strips, int64_t terms, Strips a, Strips b, Strips c, bool add) {
  constexpr decltype(&MultiplyStrips<1, Transposed>) kOf[] = {
      MultiplyStrips<1, Transposed>, MultiplyStrips<2, Transposed>, MultiplyStrips<3, Transposed>};
  while (strips > 0) {
    const int64_t n =
        strips == 4 ? 2 : std::min<int64_t>(3, strips);  // one alone has too few sums in flight
    kOf[n - 1](rows, terms, a, b, c, add);
    b.data += n * b.strip;
    c.data += n * c.strip;
    strips -= n;
  }
}

template <int Taps>
constexpr WinogradLoops MakeWinogradLoops() {
  return {
      .width = kWidth,
      .taps = Taps,
      .from_input = [](const TileRun& run, const float* x,
                       PointVectors to) { FromImages<kInputMatrix<Taps>>(run, x, nullptr, to); },
      .to_input = [](const TileRun& run, PointVectors from,
                     float* dx) { ToImages<kInputMatrix<Taps>>(run, from, nullptr, false, dx); },
      .to_output = ToImages<kOutputMatrix<Taps>>,
      .from_output = FromImages<kOutputMatrix<Taps>>,
      .from_filters = FromFilters<kFilterMatrix<Taps>>,
      .to_filters = ToFilters<kFilterMatrix<Taps>>,
      .multiply = [](int64_t rows, int64_t strips, int64_t terms, Strips a, Strips b,
                     Strips c) { Multiply<false>(rows, strips, terms, a, b, c, false); },
      .multiply_transposed = Multiply<true>};
}
