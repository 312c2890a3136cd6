// SPDX-License-Identifier: Apache-2.0
//
// The convolution loops of direct_loops.h. A vector holds several whole groups. Products stay in
// the lane of their staged channel, one sum for each partner r, so lanes move once for all taps.

template <int R, int... Lane>
GG_VECTOR_OP Vector Partners(Vector x, std::integer_sequence<int, Lane...>) {
  return __builtin_shufflevector(x, x, (Lane ^ R)...);
}

// Lane l becomes lane l ^ r; r is a constant once the loops are unrolled.
template <int Group>
GG_VECTOR_OP Vector Partners(Vector x, int r) {
  if constexpr (Group > 1) {
    if (r != Group - 1) return Partners<Group - 1>(x, r);
  }
  return Partners<Group - 1>(x, std::make_integer_sequence<int, kWidth>());
}

GG_VECTOR_OP void PrefetchPixels(VectorsAhead& ahead, int64_t pixels) {
  for (int64_t i = 0; i < pixels * ahead.per_pixel; ++i, ahead.address += kWidth * sizeof(float)) {
    Prefetch(ahead.address);
  }
}

GG_VECTORS inline void Stage(const GroupWindow& window, float* stage) {
  const GroupWindow w = window;  // the stores may alias the original
  for (int64_t y = w.top; y < w.top + w.rows; ++y) {
    const int64_t end = w.left + w.columns;
    const int64_t last = y >= 0 && y < w.height ? std::min(w.width, end) : 0;
    for (int64_t x = w.left; x < end;) {
      for (; x >= 0 && x < last; ++x, stage += kWidth) {
        Store(stage, LoadLanes(w.lanes, w.image + y * w.line + x * w.pixel));
      }
      if (x++ == end) break;
      Store(stage, Vector{});
      stage += kWidth;
    }
  }
}

template <int Group>
GG_VECTORS void CorrelateGroups(const GroupPixels& pixels, const float* filters, const float* bias,
                                float* y) {
  constexpr int kPixels = std::min(8, kSums / Group);
  GroupPixels g = pixels;
  for (int64_t first = 0; first < g.count; first += kPixels) {
    PrefetchPixels(g.source, kPixels);
    PrefetchPixels(g.target, kPixels);
    const float* from[kPixels];
    Vector sums[kPixels][Group];
    GG_UNROLL for (int p = 0; p < kPixels; ++p) {
      from[p] = g.stage + g.from[first + p];
      GG_UNROLL for (int r = 0; r < Group; ++r) sums[p][r] = r == 0 ? Load(bias) : Vector{};
    }
    for (int64_t t = 0; t < g.tap_count; ++t) {
      const int64_t tap = g.taps[t];
      Vector x[kPixels];
      GG_UNROLL for (int p = 0; p < kPixels; ++p) x[p] = Load(from[p] + tap);
      GG_UNROLL for (int r = 0; r < Group; ++r) {
        const Vector w = Load(filters + (t * Group + r) * kWidth);
        GG_UNROLL for (int p = 0; p < kPixels; ++p) sums[p][r] += x[p] * w;
      }
    }
    GG_UNROLL for (int p = 0; p < kPixels; ++p) {
      if (first + p >= g.count) break;
      GG_UNROLL for (int r = 1; r < Group; ++r) sums[p][0] += Partners<Group>(sums[p][r], r);
      StoreLanes(g.lanes, y + g.to[first + p], sums[p][0]);
    }
  }
}

template <int Group>
GG_VECTORS void AddGroupGradients(const GroupPixels& pixels, const float* dy, float* filters) {
  constexpr int kTaps = std::min(9, kSums / Group);
  GroupPixels g = pixels;
  for (int64_t first = 0; first < g.tap_count; first += kTaps) {
    const float* from[kTaps];
    Vector sums[kTaps][Group];
    GG_UNROLL for (int t = 0; t < kTaps; ++t) {
      from[t] = g.stage + g.taps[first + t];
      GG_UNROLL for (int r = 0; r < Group; ++r) sums[t][r] = Vector{};
    }
    for (int64_t p = 0; p < g.count; ++p) {
      if (first == 0) {
        PrefetchPixels(g.source, 1);
        PrefetchPixels(g.target, 1);
      }
      const Vector d = LoadLanes(g.lanes, dy + g.to[p]);
      const int64_t at = g.from[p];
      Vector x[kTaps];
      GG_UNROLL for (int t = 0; t < kTaps; ++t) x[t] = Load(from[t] + at);
      GG_UNROLL for (int r = 0; r < Group; ++r) {
        const Vector partners = Partners<Group>(d, r);
        GG_UNROLL for (int t = 0; t < kTaps; ++t) sums[t][r] += x[t] * partners;
      }
    }
    GG_UNROLL for (int t = 0; t < kTaps; ++t) {
      if (first + t >= g.tap_count) break;
      GG_UNROLL for (int r = 0; r < Group; ++r) {
        float* const to = filters + ((first + t) * Group + r) * kWidth;
        Store(to, Load(to) + sums[t][r]);
      }
    }
  }
}

// fn(the width of the groups, as a constant)
template <int Group = kWidth / 2, typename Fn>
void WithGroup(int64_t group, const Fn& fn) {
  if constexpr (Group > 1) {
    if (group < Group) return WithGroup<Group / 2>(group, fn);
  }
  fn(std::integral_constant<int, Group>());
}

inline void Correlate(const GroupPixels& g, const float* filters, const float* bias, float* y) {
  WithGroup(g.group, [&](auto group) { CorrelateGroups<group()>(g, filters, bias, y); });
}

GG_VECTORS inline void AddBiasGradient(const GroupPixels& g, const float* dy, float* bias) {
  Vector sum = {};
  for (int64_t p = 0; p < g.count; ++p) sum += LoadLanes(g.lanes, dy + g.to[p]);
  Store(bias, Load(bias) + sum);
}

inline void AddGradients(const GroupPixels& g, const float* dy, float* filters, float* bias) {
  WithGroup(g.group, [&](auto group) { AddGroupGradients<group()>(g, dy, filters); });
  if (bias != nullptr) AddBiasGradient(g, dy, bias);
}
