// SPDX-License-Identifier: Apache-2.0
//
// The functions of single elements (model/ops/elementwise.h) and their slopes, for every device. Real is the type in which
// library functions are computed: double on the reference device, float where that is much faster.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_REFERENCE_OPS_FUNCTIONS_H_
#define GOSSIPGRAD_KERNELS_REFERENCE_OPS_FUNCTIONS_H_

#include <cmath>
#include <numbers>

#include "kernels/host_device.h"
#include "model/ops/elementwise.h"

namespace gg::reference {

// Of which values the slope is a function.
enum class Reads { kNothing, kInput, kOutput };

// A function of one value has Value(x) and Slope(v), where v is x or y = Value(x) as kReads says.

// NaN stays NaN, as in Clip.
struct Relu {
  static constexpr Reads kReads = Reads::kOutput;
  GG_HOST_DEVICE float Value(float x) const { return x < 0 ? 0.0f : x; }
  GG_HOST_DEVICE float Slope(float y) const { return y <= 0 ? 0.0f : 1.0f; }
};

struct LeakyRelu {
  static constexpr Reads kReads = Reads::kInput;
  float a;
  GG_HOST_DEVICE float Value(float x) const { return x > 0 ? x : a * x; }
  GG_HOST_DEVICE float Slope(float x) const { return x > 0 ? 1.0f : a; }
};

template <typename Real>
struct Sigmoid {
  static constexpr Reads kReads = Reads::kOutput;
  GG_HOST_DEVICE Real Value(Real x) const { return 1 / (1 + std::exp(-x)); }
  GG_HOST_DEVICE Real Slope(Real y) const { return y * (1 - y); }
};

template <typename Real>
struct Tanh {
  static constexpr Reads kReads = Reads::kOutput;
  GG_HOST_DEVICE Real Value(Real x) const { return std::tanh(x); }
  GG_HOST_DEVICE Real Slope(Real y) const { return 1 - y * y; }
};

// x Phi(x) with Phi the distribution of the standard normal (Hendrycks and Gimpel, 2016).
template <typename Real>
struct Gelu {
  static constexpr Reads kReads = Reads::kInput;
  GG_HOST_DEVICE static Real Phi(Real x) {
    return Real(0.5) * std::erfc(-x / std::numbers::sqrt2_v<Real>);
  }
  GG_HOST_DEVICE Real Value(Real x) const { return x * Phi(x); }
  GG_HOST_DEVICE Real Slope(Real x) const {
    const Real density = std::exp(-Real(0.5) * x * x) * std::numbers::inv_sqrtpi_v<Real> /
                         std::numbers::sqrt2_v<Real>;
    return Phi(x) + x * density;
  }
};

// x/2 (1 + tanh(sqrt(2/pi) (x + 0.044715 x^3))).
template <typename Real>
struct GeluTanh {
  static constexpr Reads kReads = Reads::kInput;
  static constexpr Real kScale = std::numbers::sqrt2_v<Real> * std::numbers::inv_sqrtpi_v<Real>;
  static constexpr Real kCubic = Real(0.044715);
  GG_HOST_DEVICE Real Value(Real x) const { return Real(0.5) * x * (1 + Inner(x)); }
  GG_HOST_DEVICE Real Slope(Real x) const {
    const Real t = Inner(x);
    return Real(0.5) * (1 + t) + Real(0.5) * x * (1 - t * t) * kScale * (1 + 3 * kCubic * x * x);
  }
  GG_HOST_DEVICE static Real Inner(Real x) { return std::tanh(kScale * (x + kCubic * x * x * x)); }
};

template <typename Real>
struct Silu {
  static constexpr Reads kReads = Reads::kInput;
  GG_HOST_DEVICE Real Value(Real x) const { return x / (1 + std::exp(-x)); }
  GG_HOST_DEVICE Real Slope(Real x) const {
    const Real s = 1 / (1 + std::exp(-x));
    return s * (1 + x * (1 - s));
  }
};

struct HardSigmoid {
  static constexpr Reads kReads = Reads::kOutput;
  float a, b;
  GG_HOST_DEVICE float Value(float x) const {
    const float y = a * x + b;
    return y < 0 ? 0.0f : y > 1 ? 1.0f : y;
  }
  GG_HOST_DEVICE float Slope(float y) const { return y <= 0 || y >= 1 ? 0.0f : a; }
};

struct HardSwish {
  static constexpr Reads kReads = Reads::kInput;
  GG_HOST_DEVICE float Value(float x) const {
    return x <= -3 ? 0.0f : x >= 3 ? x : x * (x + 3) / 6;
  }
  GG_HOST_DEVICE float Slope(float x) const {
    return x <= -3 ? 0.0f : x >= 3 ? 1.0f : x / 3 + 0.5f;
  }
};

struct Clip {
  static constexpr Reads kReads = Reads::kInput;
  float low, high;
  float at_bounds = 0;  // the slope there
  GG_HOST_DEVICE float Value(float x) const { return x < low ? low : x > high ? high : x; }
  GG_HOST_DEVICE float Slope(float x) const {
    return x < low || x > high ? 0.0f : x == low || x == high ? at_bounds : 1.0f;
  }
};

template <typename Real>
struct Erf {
  static constexpr Reads kReads = Reads::kInput;
  GG_HOST_DEVICE Real Value(Real x) const { return std::erf(x); }
  GG_HOST_DEVICE Real Slope(Real x) const {
    return 2 * std::numbers::inv_sqrtpi_v<Real> * std::exp(-x * x);
  }
};

template <typename Real>
struct Exp {
  static constexpr Reads kReads = Reads::kOutput;
  GG_HOST_DEVICE Real Value(Real x) const { return std::exp(x); }
  GG_HOST_DEVICE Real Slope(Real y) const { return y; }
};

template <typename Real>
struct Sqrt {
  static constexpr Reads kReads = Reads::kOutput;
  GG_HOST_DEVICE Real Value(Real x) const { return std::sqrt(x); }
  GG_HOST_DEVICE Real Slope(Real y) const { return Real(0.5) / y; }
};

template <typename Real>
struct Power {
  static constexpr Reads kReads = Reads::kInput;
  Real a;
  GG_HOST_DEVICE Real Value(Real x) const { return std::pow(x, a); }
  GG_HOST_DEVICE Real Slope(Real x) const { return a == 0 ? 0 : a * std::pow(x, a - 1); }
};

struct Affine {
  static constexpr Reads kReads = Reads::kNothing;
  float a, b;
  GG_HOST_DEVICE float Value(float x) const { return a * x + b; }
  GG_HOST_DEVICE float Slope(float) const { return a; }
};

// fn(the function of the options), whose results are of one type; fn of nothing known is not called, and `otherwise` returned.
template <typename Real, typename Fn, typename Error>
auto WithUnary(const model::UnaryOptions& options, Fn fn, Error otherwise) -> decltype(fn(Relu{})) {
  using Options = model::UnaryOptions;
  const double a = options.a;
  const float low = static_cast<float>(a), high = static_cast<float>(options.b);
  switch (options.kind) {
    case Options::kRelu:
      return fn(Relu{});
    case Options::kLeakyRelu:
      return fn(LeakyRelu{low});
    case Options::kSigmoid:
      return fn(Sigmoid<Real>{});
    case Options::kTanh:
      return fn(Tanh<Real>{});
    case Options::kGelu:
      return fn(Gelu<Real>{});
    case Options::kGeluTanh:
      return fn(GeluTanh<Real>{});
    case Options::kSilu:
      return fn(Silu<Real>{});
    case Options::kHardSigmoid:
      return fn(HardSigmoid{low, high});
    case Options::kHardSwish:
      return fn(HardSwish{});
    case Options::kClip:
      return fn(Clip{low, high});
    case Options::kErf:
      return fn(Erf<Real>{});
    case Options::kSqrt:
      return fn(Sqrt<Real>{});
    case Options::kPower:
      return fn(Power<Real>{static_cast<Real>(a)});
    case Options::kAffine:
      return fn(Affine{low, high});
    case Options::kExp:
      return fn(Exp<Real>{});
    case Options::kMinMax:
      return fn(Clip{low, high, 0.5f});
  }
  return otherwise;
}

// Of two values: Value(a, b), and for each input its Slope<input>(a, b), which is a function of a or b only where kReads says
// so: what Backward does not read may not be there.
struct Add {
  static constexpr bool kReads[2][2] = {{false, false}, {false, false}};  // [slope of][reads]
  GG_HOST_DEVICE static float Value(float a, float b) { return a + b; }
  template <int kOf>
  GG_HOST_DEVICE static float Slope(float, float) {
    return 1;
  }
};

struct Subtract {
  static constexpr bool kReads[2][2] = {{false, false}, {false, false}};
  GG_HOST_DEVICE static float Value(float a, float b) { return a - b; }
  template <int kOf>
  GG_HOST_DEVICE static float Slope(float, float) {
    return kOf == 0 ? 1.0f : -1.0f;
  }
};

struct Multiply {
  static constexpr bool kReads[2][2] = {{false, true}, {true, false}};
  GG_HOST_DEVICE static float Value(float a, float b) { return a * b; }
  template <int kOf>
  GG_HOST_DEVICE static float Slope(float a, float b) {
    return kOf == 0 ? b : a;
  }
};

struct Divide {
  static constexpr bool kReads[2][2] = {{false, true}, {true, true}};
  GG_HOST_DEVICE static float Value(float a, float b) { return a / b; }
  template <int kOf>
  GG_HOST_DEVICE static float Slope(float a, float b) {
    return kOf == 0 ? 1 / b : -a / (b * b);
  }
};

template <typename Fn, typename Error>
auto WithBinary(const model::BinaryOptions& options, Fn fn, Error otherwise)
    -> decltype(fn(Add{})) {
  using Options = model::BinaryOptions;
  switch (options.kind) {
    case Options::kAdd:
      return fn(Add{});
    case Options::kSubtract:
      return fn(Subtract{});
    case Options::kMultiply:
      return fn(Multiply{});
    case Options::kDivide:
      return fn(Divide{});
  }
  return otherwise;
}

}  // namespace gg::reference

#endif  // GOSSIPGRAD_KERNELS_REFERENCE_OPS_FUNCTIONS_H_
