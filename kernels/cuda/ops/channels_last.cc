// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/channels_last.h"

#include <memory>
#include <string>

namespace gg::cuda {
namespace {

class NhwcLayout final : public Layout {
 public:
  explicit NhwcLayout(size_t bytes) : bytes_(bytes) {}
  size_t bytes() const override { return bytes_; }
  bool Equals(const Layout& other) const override {
    return dynamic_cast<const NhwcLayout*>(&other) != nullptr;
  }
  std::string Text() const override { return "channels last"; }

 private:
  const size_t bytes_;
};

model::Shape WithFourDimensions(model::Shape shape) {
  if (shape.size() < 4) shape.insert(shape.begin(), 4 - shape.size(), 1);
  return shape;
}

}  // namespace

bool OrderMatters(const model::Shape& shape) {
  const model::Shape images = WithFourDimensions(shape);
  return images[1] > 1 && images[2] * images[3] > 1;
}

TensorDesc InChannelsLast(TensorDesc desc) {
  desc.layout = nullptr;
  if (desc.shape.size() == 4 && OrderMatters(desc.shape)) {
    desc.layout = std::make_shared<NhwcLayout>(desc.bytes());
  }
  return desc;
}

model::Shape StoredShape(const model::Shape& shape, bool channels_last) {
  if (!channels_last) return shape;
  const model::Shape images = WithFourDimensions(shape);
  return {images[0], images[2], images[3], images[1]};
}

int64_t StoredAxis(int64_t axis, bool channels_last) {
  constexpr int64_t kStored[] = {0, 3, 1, 2};
  return channels_last ? kStored[axis < 0 ? axis + 4 : axis] : axis;
}

}  // namespace gg::cuda
