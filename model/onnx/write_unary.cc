// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/write_unary.h"

#include <cmath>

namespace gg::model::onnx {
namespace {

// x (1 + f) / 2
void WriteHalfOf(const std::string& x, const std::string& f, const std::string& y,
                 Emitter* emitter) {
  const std::string shifted = emitter->Step("Add", {f, emitter->Number(1)}, y);
  const std::string product = emitter->Step("Mul", {x, shifted}, y);
  emitter->Node("Mul", {product, emitter->Number(0.5)}, y);
}

void WriteGelu(const std::string& x, const std::string& y, Emitter* emitter) {
  const std::string scaled = emitter->Step("Mul", {x, emitter->Number(std::sqrt(0.5))}, y);
  WriteHalfOf(x, emitter->Step("Erf", {scaled}, y), y, emitter);
}

// With tanh(sqrt(2 / pi) (x + 0.044715 x^3)) in the place of erf(x / sqrt 2).
void WriteGeluTanh(const std::string& x, const std::string& y, Emitter* emitter) {
  const std::string cube = emitter->Step("Pow", {x, emitter->Number(3)}, y);
  const std::string small = emitter->Step("Mul", {cube, emitter->Number(0.044715)}, y);
  const std::string sum = emitter->Step("Add", {x, small}, y);
  const std::string scaled = emitter->Step("Mul", {sum, emitter->Number(std::sqrt(2 / M_PI))}, y);
  WriteHalfOf(x, emitter->Step("Tanh", {scaled}, y), y, emitter);
}

void WriteAffine(double a, double b, const std::string& x, const std::string& y, Emitter* emitter) {
  if (b == 0) {
    emitter->Node("Mul", {x, emitter->Number(a)}, y);
    return;
  }
  const std::string product = a == 1 ? x : emitter->Step("Mul", {x, emitter->Number(a)}, y);
  emitter->Node("Add", {product, emitter->Number(b)}, y);
}

void WriteMinMax(double low, double high, const std::string& x, const std::string& y,
                 Emitter* emitter) {
  if (std::isinf(high)) {
    emitter->Node("Max", {x, emitter->Number(low)}, y);
    return;
  }
  const std::string above =
      std::isinf(low) ? x : emitter->Step("Max", {x, emitter->Number(low)}, y);
  emitter->Node("Min", {above, emitter->Number(high)}, y);
}

}  // namespace

void WriteUnary(const UnaryOptions& function, const std::string& x, const std::string& y,
                Emitter* emitter) {
  const double a = function.a, b = function.b;
  switch (function.kind) {
    case UnaryOptions::kRelu:
      emitter->Node("Relu", {x}, y);
      return;
    case UnaryOptions::kLeakyRelu:
      emitter->Node("LeakyRelu", {x}, y).Float("alpha", a);
      return;
    case UnaryOptions::kSigmoid:
      emitter->Node("Sigmoid", {x}, y);
      return;
    case UnaryOptions::kTanh:
      emitter->Node("Tanh", {x}, y);
      return;
    case UnaryOptions::kGelu:
      WriteGelu(x, y, emitter);
      return;
    case UnaryOptions::kGeluTanh:
      WriteGeluTanh(x, y, emitter);
      return;
    case UnaryOptions::kSilu:
      emitter->Node("Mul", {x, emitter->Step("Sigmoid", {x}, y)}, y);
      return;
    case UnaryOptions::kHardSigmoid:
      emitter->Node("HardSigmoid", {x}, y).Float("alpha", a).Float("beta", b);
      return;
    case UnaryOptions::kHardSwish:
      emitter->Node("HardSwish", {x}, y);
      return;
    case UnaryOptions::kClip:
      emitter->Node(
          "Clip",
          {x, std::isinf(a) ? "" : emitter->Number(a), std::isinf(b) ? "" : emitter->Number(b)}, y);
      return;
    case UnaryOptions::kErf:
      emitter->Node("Erf", {x}, y);
      return;
    case UnaryOptions::kSqrt:
      emitter->Node("Sqrt", {x}, y);
      return;
    case UnaryOptions::kPower:
      emitter->Node("Pow", {x, emitter->Number(a)}, y);
      return;
    case UnaryOptions::kAffine:
      WriteAffine(a, b, x, y, emitter);
      return;
    case UnaryOptions::kExp:
      emitter->Node("Exp", {x}, y);
      return;
    case UnaryOptions::kMinMax:
      WriteMinMax(a, b, x, y, emitter);
      return;
  }
}

}  // namespace gg::model::onnx
