// SPDX-License-Identifier: Apache-2.0
//
// The GEMM of direct_loops.h. Only b is packed, into panels that stay in the second-level cache.
// Each tile of rows of a meets all panels, so a is read and c is written once, in memory order.

inline constexpr int kPanelVectors = kSums / kTileRows;
inline constexpr int64_t kMaxTransposedTerms = 256;

// Of the next panel. A last panel of one vector would be bound by its loads.
GG_VECTOR_OP int64_t PanelVectors(int64_t columns_left) {
  const int64_t left = Parts(columns_left, kWidth);
  return left == 4 ? 2 : std::min<int64_t>(left, kPanelVectors);
}

GG_VECTORS inline void PackPanels(const DirectGemm::Factor& b, Range terms, Range columns,
                                  float* panel) {
  for (int64_t first = columns.begin; first < columns.end;) {
    const int64_t vectors = PanelVectors(columns.end - first), step = vectors * kWidth;
    for (int64_t v = 0; v < vectors; ++v, first += kWidth) {
      const int64_t lanes = std::min<int64_t>(kWidth, columns.end - first);
      float* to = panel + v * kWidth;
      if (!b.transposed) {
        for (int64_t k = terms.begin; k < terms.end; ++k, to += step) {
          Store(to, LoadLanes(lanes, b.data + k * b.stride + first));
        }
        continue;
      }
      for (int64_t k = terms.begin; k < terms.end; k += kWidth) {
        const int64_t count = std::min<int64_t>(kWidth, terms.end - k);
        const float* from = b.data + first * b.stride + k;
        Vector square[kWidth];
        GG_UNROLL for (int i = 0; i < kWidth; ++i) {
          square[i] = i < lanes ? LoadLanes(count, from + i * b.stride) : Vector{};
        }
        Transpose(square);
        GG_UNROLL for (int i = 0; i < kWidth; ++i) {
          if (i < count) Store(to + i * step, square[i]);
        }
        to += count * step;
      }
    }
    panel += step * terms.size();
  }
}

struct Tile {
  int64_t terms, rows, last_lanes;
  const float* a;
  int64_t a_row, a_term;
  const float* panel;
  float* c;
  int64_t c_stride;
  const float* bias;
  bool adds;
  // Prefetched, one address for each term. A number, because it may lie beyond the tensor.
  uintptr_t ahead, ahead_step;
};

GG_VECTOR_OP void Prefetch(uintptr_t address) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  __builtin_prefetch(reinterpret_cast<const void*>(address), 0, 2);
}

template <int Rows, int Vectors>
[[gnu::noinline]] GG_VECTORS void MultiplyTile(const Tile& t) {
  const float* row[Rows];
  Vector sums[Rows][Vectors];
  GG_UNROLL for (int r = 0; r < Rows; ++r) {
    row[r] = t.a + (r < t.rows ? r : 0) * t.a_row;
    GG_UNROLL for (int v = 0; v < Vectors; ++v) {
      sums[r][v] = Vector{};
      Prefetch(reinterpret_cast<uintptr_t>(t.c) +
               static_cast<uintptr_t>((Rows + r) * t.c_stride + v * kWidth) * sizeof(float));
    }
  }
  const float* b = t.panel;
  const int64_t a_term = t.a_term, end = t.terms * a_term;
  const uintptr_t ahead_step = t.ahead_step;
  uintptr_t ahead = t.ahead;
  int64_t at = 0;
  do {
    Prefetch(ahead);
    ahead += ahead_step;
    Vector x[Vectors];
    GG_UNROLL for (int v = 0; v < Vectors; ++v) x[v] = Load(b + v * kWidth);
    GG_UNROLL for (int r = 0; r < Rows; ++r) {
      const float factor = row[r][at];
      GG_UNROLL for (int v = 0; v < Vectors; ++v) sums[r][v] += x[v] * factor;
    }
    b += Vectors * kWidth;
    at += a_term;
  } while (at != end);
  const int64_t rows = t.rows, last_lanes = t.last_lanes, c_stride = t.c_stride;
  const bool adds = t.adds;
  float* const c = t.c;
  const auto lanes = [=](int v) GG_VECTOR_LAMBDA { return v + 1 < Vectors ? kWidth : last_lanes; };
  Vector bias[Vectors];
  GG_UNROLL for (int v = 0; v < Vectors; ++v) {
    bias[v] = t.bias == nullptr ? Vector{} : LoadLanes(lanes(v), t.bias + v * kWidth);
  }
  GG_UNROLL for (int r = 0; r < Rows; ++r) {
    if (r >= rows) break;
    GG_UNROLL for (int v = 0; v < Vectors; ++v) {
      float* const to = c + r * c_stride + v * kWidth;
      StoreLanes(lanes(v), to, sums[r][v] + (adds ? LoadLanes(lanes(v), to) : bias[v]));
    }
  }
}

template <int Vectors = kPanelVectors>
GG_VECTOR_OP void MultiplyAnyTile(int64_t vectors, const Tile& t) {
  if constexpr (Vectors > 1) {
    if (vectors < Vectors) return MultiplyAnyTile<Vectors - 1>(vectors, t);
  }
  if (t.rows <= kTileRows / 2) return MultiplyTile<kTileRows / 2, Vectors>(t);
  MultiplyTile<kTileRows, Vectors>(t);
}

GG_VECTORS inline void AddRowSums(const DirectGemm& g, Range terms) {
  for (int64_t r = 0; r < g.rows; r += kWidth) {
    const int64_t lanes = std::min<int64_t>(kWidth, g.rows - r);
    Vector sum = {};
    for (int64_t k = terms.begin; k < terms.end; ++k) {
      sum += LoadLanes(lanes, g.a.data + k * g.a.stride + r);
    }
    if (terms.begin > 0) sum += LoadLanes(lanes, g.a_sums + r);
    StoreLanes(lanes, g.a_sums + r, sum);
  }
}

GG_VECTORS inline void MultiplyPanels(const DirectGemm& g, Range terms, Range columns,
                                      const float* panels) {
  const auto bytes = [](int64_t floats) { return static_cast<uintptr_t>(floats) * sizeof(float); };
  const auto address = [&](const DirectGemm::Factor& f, int64_t row) {
    return reinterpret_cast<uintptr_t>(f.data) + bytes(row * f.stride);
  };
  const int64_t count = terms.size(), per_row = Parts(columns.size(), kPanelVectors * kWidth);
  // Meanwhile the next rows of a arrive or, if a is transposed, the next terms of b and then of a.
  const int64_t next_terms = std::min(count, g.terms - terms.end);
  const uintptr_t of_b = g.b.transposed ? 0 : bytes(next_terms * g.b.stride);
  const uintptr_t due = g.a.transposed     ? of_b + bytes(next_terms * g.a.stride)
                        : count == g.terms ? bytes(g.rows * g.a.stride)
                                           : 0;
  const auto turns = static_cast<uintptr_t>(Parts(g.rows, kTileRows) * per_row * count);
  const int64_t lead = std::max<int64_t>(kTileRows, 1024 / g.a.stride);
  Tile t{};
  t.terms = count;
  t.a_row = g.a.transposed ? 1 : g.a.stride;
  t.a_term = g.a.transposed ? g.a.stride : 1;
  t.c_stride = g.c_stride;
  t.adds = terms.begin > 0;
  t.ahead_step = std::min<uintptr_t>(64, (due + turns - 1) / turns);
  // The terms of a transposed a compete for few places in the cache: many panels repay a copy.
  const bool copies = g.a.transposed && per_row > 2;
  float copy[kMaxTransposedTerms * kTileRows + kWidth];
  const int64_t a_term = t.a_term;
  if (copies) t.a_term = kTileRows;
  uintptr_t done = 0;
  for (int64_t r = 0; r < g.rows; r += kTileRows) {
    t.rows = std::min<int64_t>(kTileRows, g.rows - r);
    t.a = g.a.data + r * t.a_row + terms.begin * a_term;
    if (copies) {
      for (int64_t k = 0; k < count; ++k) {
        Store(copy + k * kTileRows, LoadLanes(t.rows, t.a + k * a_term));
      }
      t.a = copy;
    }
    t.panel = panels;
    if (!g.a.transposed) done = 0;
    for (int64_t first = columns.begin; first < columns.end;) {
      const int64_t vectors = PanelVectors(columns.end - first);
      t.last_lanes = std::min<int64_t>(kWidth, columns.end - first - (vectors - 1) * kWidth);
      t.c = g.c + r * g.c_stride + first;
      t.bias = g.bias == nullptr ? nullptr : g.bias + first;
      t.ahead = !g.a.transposed ? address(g.a, r + lead) + done
                : done < of_b   ? address(g.b, terms.end) + done
                                : address(g.a, terms.end) + done - of_b;
      MultiplyAnyTile(vectors, t);
      done += t.ahead_step * static_cast<uintptr_t>(count);
      t.panel += vectors * kWidth * count;
      first += vectors * kWidth;
    }
  }
}

GG_VECTORS inline void Gemm(const DirectGemm& g, float* scratch) {
  // CPUs with narrower vectors have smaller caches.
  constexpr int64_t kFloats = kMaxPackedFloats / (kWidth < kWidestVector ? 2 : 1);
  constexpr int64_t kMaxColumns = 480;
  const int64_t blocks = Parts(g.columns, kMaxColumns);
  const int64_t width = RoundUp(Parts(g.columns, blocks), kWidth);
  // Few terms at a time keep the factors in the cache, but a large c makes each turn dear.
  const int64_t limit =
      !g.a.transposed
          ? kFloats / width
          : std::min(kFloats / width, kMaxTransposedTerms / (g.rows * width < kFloats / 4 ? 2 : 1));
  const int64_t depth = Parts(g.terms, Parts(g.terms, limit));
  for (int64_t first = 0; first < g.columns; first += width) {
    const Range columns{first, std::min(first + width, g.columns)};
    for (int64_t k = 0; k < g.terms; k += depth) {
      const Range terms{k, std::min(k + depth, g.terms)};
      PackPanels(g.b, terms, columns, scratch);
      MultiplyPanels(g, terms, columns, scratch);
      if (g.a_sums != nullptr && first == 0) AddRowSums(g, terms);
    }
  }
}
