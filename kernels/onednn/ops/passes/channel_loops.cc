// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/passes/channel_loops.h"

#include <type_traits>

#include "kernels/clones.h"
#include "kernels/onednn/ops/words.h"

namespace gg::onednn {
namespace {

using ending::Clipped;
using ending::HardSwished;
using ending::Rectified;
using ending::Same;
using ending::Swished;
using reference::Bfloat16;
using reference::Reads;

// The loops count words. The lanes of their second elements lie behind those of all first ones.
constexpr int64_t kSecond = kRowLanes / 2;

// Lanes in the order in which the loops over such words read them. What they write there goes back at the end.
template <typename T, typename SomeLanes>
class Sorted {
 public:
  explicit Sorted(SomeLanes& lanes) : lanes_(lanes) {
    for (size_t j = 0; kPairs && j < kSecond; ++j) {
      sorted_[j] = lanes[2 * j];
      sorted_[kSecond + j] = lanes[2 * j + 1];
    }
  }
  ~Sorted() {
    if constexpr (kPairs && !std::is_const_v<SomeLanes>) {
      for (size_t j = 0; j < kSecond; ++j) {
        lanes_[2 * j] = sorted_[j];
        lanes_[2 * j + 1] = sorted_[kSecond + j];
      }
    }
  }
  auto* data() { return kPairs ? sorted_.data() : lanes_.data(); }

 private:
  static constexpr bool kPairs = kElementsOf<T> == 2;
  SomeLanes& lanes_;
  Lanes sorted_;
};

// For words like `x`; its data() last to the end of the statement.
template <typename T, typename SomeLanes>
Sorted<T, SomeLanes> For(const T* x, SomeLanes& lanes) {
  return Sorted<T, SomeLanes>(lanes);
}

struct Table {
  const float *mean, *scale, *shift;
};

template <typename T>
[[gnu::always_inline]] inline void MomentRows(Rows rows, const T* x, const float* centre,
                                              float* sums, float* squares) {
  for (int64_t r = 0; r < rows.count; ++r) {
    const int64_t at = r * rows.stride;
    GG_INDEPENDENT for (int64_t j = 0; j < rows.width; ++j) {
      for (int i = 0; i < kElementsOf<T>; ++i) {
        const int64_t lane = j + i * kSecond;
        const float d = ElementOf(x[at + j], i) - centre[lane];
        sums[lane] += d;
        squares[lane] += d * d;
      }
    }
  }
}

template <bool kAdds, typename T, typename F>
[[gnu::always_inline]] inline void ForwardRows(Rows rows, Table n, F f, const T* x, const T* addend,
                                               T* y) {
  for (int64_t r = 0; r < rows.count; ++r) {
    const int64_t at = r * rows.stride;
    GG_INDEPENDENT for (int64_t j = 0; j < rows.width; ++j) {
      SetElements(
          y[at + j], [=](int i) __attribute__((always_inline)) {
            const int64_t lane = j + i * kSecond;
            float z = (ElementOf(x[at + j], i) - n.mean[lane]) * n.scale[lane] + n.shift[lane];
            if constexpr (kAdds) z += ElementOf(addend[at + j], i);
            return f.Value(z);
          });
    }
  }
}

template <bool kAdds, typename T, typename F>
[[gnu::always_inline]] inline void GradientRows(Rows rows, Table n, F f, const T* x, const T* dy,
                                                const T* known, T* dz, float* sums,
                                                float* products) {
  for (int64_t r = 0; r < rows.count; ++r) {
    const int64_t at = r * rows.stride;
    GG_INDEPENDENT for (int64_t j = 0; j < rows.width; ++j) {
      T unwanted;
      SetElements(
          kAdds ? dz[at + j] : unwanted, [=](int i) __attribute__((always_inline)) {
            const int64_t lane = j + i * kSecond;
            const float centred = ElementOf(x[at + j], i) - n.mean[lane];
            float v = centred * n.scale[lane] + n.shift[lane];
            if constexpr (kAdds && F::kReads == Reads::kOutput) v = ElementOf(known[at + j], i);
            if constexpr (kAdds && F::kReads == Reads::kInput) v += ElementOf(known[at + j], i);
            const float d = f.Back(ElementOf(dy[at + j], i), v);
            sums[lane] += d;
            products[lane] += d * centred;
            return d;
          });
    }
  }
}

template <typename T, typename F>
[[gnu::always_inline]] inline void BackwardRows(Rows rows, Table n, F f, const float* of_dz,
                                                const float* of_x, const float* constant,
                                                const T* x, const T* dy, T* dx) {
  for (int64_t r = 0; r < rows.count; ++r) {
    const int64_t at = r * rows.stride;
    GG_INDEPENDENT for (int64_t j = 0; j < rows.width; ++j) {
      SetElements(
          dx[at + j], [=](int i) __attribute__((always_inline)) {
            const int64_t lane = j + i * kSecond;
            const float centred = ElementOf(x[at + j], i) - n.mean[lane];
            const float d =
                f.Back(ElementOf(dy[at + j], i), centred * n.scale[lane] + n.shift[lane]);
            return of_dz[lane] * d + of_x[lane] * centred + constant[lane];
          });
    }
  }
}

// Clones are made of plain functions only: one of each for each type and function.
#define GG_MOMENTS(T)                                                                       \
  GG_VECTOR_CLONES                                                                          \
  void MomentsOf(Rows rows, const T* x, const float* centre, float* sums, float* squares) { \
    MomentRows(rows, x, centre, sums, squares);                                             \
  }
#define GG_NORMAL(T, F)                                                                     \
  GG_VECTOR_CLONES                                                                          \
  void ForwardOf(Rows rows, Table n, F f, const T* x, const T* addend, T* y) {              \
    if (addend == nullptr) {                                                                \
      ForwardRows<false>(rows, n, f, x, addend, y);                                         \
    } else {                                                                                \
      ForwardRows<true>(rows, n, f, x, addend, y);                                          \
    }                                                                                       \
  }                                                                                         \
  GG_VECTOR_CLONES                                                                          \
  void GradientsOf(Rows rows, Table n, F f, const T* x, const T* dy, const T* known, T* dz, \
                   float* sums, float* products) {                                          \
    if (dz == nullptr) {                                                                    \
      GradientRows<false>(rows, n, f, x, dy, known, dz, sums, products);                    \
    } else {                                                                                \
      GradientRows<true>(rows, n, f, x, dy, known, dz, sums, products);                     \
    }                                                                                       \
  }                                                                                         \
  GG_VECTOR_CLONES                                                                          \
  void BackwardOf(Rows rows, Table n, F f, const float* of_dz, const float* of_x,           \
                  const float* constant, const T* x, const T* dy, T* dx) {                  \
    BackwardRows(rows, n, f, of_dz, of_x, constant, x, dy, dx);                             \
  }
#define GG_CHANNELS(T)      \
  GG_MOMENTS(T)             \
  GG_NORMAL(T, Same)        \
  GG_NORMAL(T, Rectified)   \
  GG_NORMAL(T, Clipped)     \
  GG_NORMAL(T, HardSwished) \
  GG_NORMAL(T, Swished)

GG_CHANNELS(float)
GG_CHANNELS(Bfloat16)
GG_CHANNELS(Bfloat16Pair)
#undef GG_CHANNELS
#undef GG_NORMAL
#undef GG_MOMENTS

// fn(rows of words, tensors as words...) with the largest words that fit.
template <typename Fn, typename... Tensors>
void InWords(DataType type, const Rows& rows, const Fn& fn, Tensors*... tensors) {
  if (type == DataType::kFloat32) {
    fn(rows, AsWords<float>(tensors)...);
  } else if (rows.width % 2 == 0 && rows.stride % 2 == 0) {
    fn(Rows{rows.count, rows.width / 2, rows.stride / 2}, AsWords<Bfloat16Pair>(tensors)...);
  } else {
    fn(rows, AsWords<Bfloat16>(tensors)...);
  }
}

// fn(rows of words, table, function, x as words, other tensors as words...)
template <typename Fn, typename... Tensors>
void WithNormal(DataType type, const Rows& rows, const Ending& ending, const Normal& normal,
                const Fn& fn, Tensors*... tensors) {
  WithFunction(ending, [&](const auto& f) {
    const auto call = [&](const Rows& words, const auto* x, auto*... others) {
      fn(words,
         Table{For(x, normal.mean).data(), For(x, normal.scale).data(),
               For(x, normal.shift).data()},
         f, x, others...);
    };
    InWords(type, rows, call, tensors...);
  });
}

}  // namespace

void AddMoments(DataType type, const Rows& rows, const void* x, const Lanes& centre, Lanes& sums,
                Lanes& squares) {
  const auto add = [&](const Rows& words, const auto* values) {
    MomentsOf(words, values, For(values, centre).data(), For(values, sums).data(),
              For(values, squares).data());
  };
  InWords(type, rows, add, x);
}

void Normalize(DataType type, const Rows& rows, const Ending& ending, const Normal& normal,
               const void* x, const void* addend, void* y) {
  WithNormal(
      type, rows, ending, normal, [](auto... all) { ForwardOf(all...); }, x, addend, y);
}

void AddGradients(DataType type, const Rows& rows, const Ending& ending, const Normal& normal,
                  const void* x, const void* dy, const void* known, void* dz, Lanes& sums,
                  Lanes& products) {
  const auto add = [&](const Rows& words, Table table, auto f, auto* values, auto*... others) {
    GradientsOf(words, table, f, values, others..., For(values, sums).data(),
                For(values, products).data());
  };
  WithNormal(type, rows, ending, normal, add, x, dy, known, dz);
}

void NormalizeBackward(DataType type, const Rows& rows, const Ending& ending, const Normal& normal,
                       const Slopes& slopes, const void* x, const void* dy, void* dx) {
  const auto write = [&](const Rows& words, Table table, auto f, auto* values, auto*... others) {
    BackwardOf(words, table, f, For(values, slopes.of_dz).data(), For(values, slopes.of_x).data(),
               For(values, slopes.constant).data(), values, others...);
  };
  WithNormal(type, rows, ending, normal, write, x, dy, dx);
}

}  // namespace gg::onednn
