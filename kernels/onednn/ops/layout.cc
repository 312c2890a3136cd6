// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/layout.h"

#include <memory>

#include "absl/strings/str_cat.h"

namespace gg::onednn {
namespace {

constexpr int64_t kSamples = 16;

// Strides of a tensor whose dimensions lie in memory in this order, outermost first.
Dims StridesOf(const Dims& dims, const std::vector<size_t>& order) {
  Dims strides(dims.size());
  int64_t stride = 1;
  for (size_t i = order.size(); i-- > 0;) {
    strides[order[i]] = stride;
    stride *= dims[order[i]];
  }
  return strides;
}

std::vector<size_t> RowMajor(size_t rank) {
  std::vector<size_t> order(rank);
  for (size_t d = 0; d < rank; ++d) order[d] = d;
  return order;
}

std::vector<size_t> ChannelsLast(size_t rank) {
  std::vector<size_t> order = {0};
  for (size_t d = 2; d < rank; ++d) order.push_back(d);
  if (rank > 1) order.push_back(1);
  return order;
}

// A scalar is a vector of one for oneDNN.
Dims LayoutDims(const model::Shape& shape) {
  return shape.empty() ? Dims{1} : Dims(shape.begin(), shape.end());
}

dnnl::memory::format_tag BlockTag(size_t rank, bool samples) {
  using Tag = dnnl::memory::format_tag;
  if (samples) return Tag::Abcd16a;
  const bool wide = ChannelBlock() == 16;
  switch (rank) {
    case 3:
      return wide ? Tag::aBc16b : Tag::aBc8b;
    case 4:
      return wide ? Tag::aBcd16b : Tag::aBcd8b;
    case 5:
      return wide ? Tag::aBcde16b : Tag::aBcde8b;
    default:
      throw dnnl::error(dnnl_unimplemented, "blocks of channels in a tensor that is no image");
  }
}

// Outer elements of each dimension: blocks where it is blocked.
Dims OuterDims(const Dims& dims, const Blocking& blocking) {
  Dims outer = dims;
  for (size_t i = 0; i < blocking.sizes.size(); ++i) {
    int64_t& n = outer[static_cast<size_t>(blocking.dimensions[i])];
    n = (n + blocking.sizes[i] - 1) / blocking.sizes[i];
  }
  return outer;
}

// Whether the outer dimensions lie in this order without gaps.
bool LiesIn(const Dims& outer, const Blocking& blocking, const std::vector<size_t>& order) {
  int64_t stride = 1;
  for (const int64_t size : blocking.sizes) stride *= size;
  for (size_t i = order.size(); i-- > 0;) {
    const size_t d = order[i];
    if (outer[d] == 1) continue;
    if (blocking.strides[d] != stride) return false;
    stride *= outer[d];
  }
  return true;
}

}  // namespace

dnnl::memory::data_type TypeOf(DataType type) {
  using Type = dnnl::memory::data_type;
  if (type == DataType::kFloat32) return Type::f32;
  return type == DataType::kBfloat16 ? Type::bf16 : Type::f16;
}

Desc DenseDesc(const model::Shape& shape, DataType type) {
  const Dims dims = LayoutDims(shape);
  return Desc(dims, TypeOf(type), StridesOf(dims, RowMajor(dims.size())));
}

Desc DescOf(const model::Shape& shape, DataType type, Format format) {
  const Dims dims = LayoutDims(shape);
  switch (format) {
    case Format::kChannelsLast:
      return Desc(dims, TypeOf(type), StridesOf(dims, ChannelsLast(dims.size())));
    case Format::kChannelBlocks:
    case Format::kSamplesInnermost:
      return Desc(dims, TypeOf(type), BlockTag(dims.size(), format == Format::kSamplesInnermost));
    case Format::kDense:
    case Format::kOther:
      break;
  }
  return DenseDesc(shape, type);
}

Desc DescOf(const TensorDesc& tensor) {
  // Another device's layout is never given to this one.
  return tensor.dense() ? DenseDesc(tensor.shape, tensor.type)
                        : static_cast<const DnnLayout&>(*tensor.layout).desc();
}

TensorDesc TensorOf(const Desc& desc, const model::Shape& shape, DataType type) {
  TensorDesc tensor{.shape = shape, .type = type};
  if (FormatOf(desc) != Format::kDense) tensor.layout = std::make_shared<DnnLayout>(desc);
  return tensor;
}

bool SameLayout(const Desc& a, const Desc& b) {
  if (a == b) return true;
  const Dims dims = onednn::DimsOf(a);
  if (dims != onednn::DimsOf(b) || TypeOf(a) != TypeOf(b) || a.get_size() != b.get_size())
    return false;
  const Blocking one = BlockingOf(a), two = BlockingOf(b);
  if (!one.known || !two.known || one.sizes != two.sizes || one.dimensions != two.dimensions) {
    return false;
  }
  const Dims outer = OuterDims(dims, one);
  for (size_t d = 0; d < dims.size(); ++d) {
    if (outer[d] > 1 && one.strides[d] != two.strides[d]) return false;
  }
  return true;
}

Format FormatOf(const Desc& desc) {
  const Blocking blocking = BlockingOf(desc);
  if (!blocking.known) return Format::kOther;
  const Dims dims = onednn::DimsOf(desc), outer = OuterDims(dims, blocking);
  const bool row_major = LiesIn(outer, blocking, RowMajor(dims.size()));
  if (blocking.sizes.empty()) {
    if (row_major) return Format::kDense;
    return LiesIn(outer, blocking, ChannelsLast(dims.size())) ? Format::kChannelsLast
                                                              : Format::kOther;
  }
  if (blocking.sizes.size() > 1 || !row_major) return Format::kOther;
  const int64_t dimension = blocking.dimensions[0], size = blocking.sizes[0];
  if (dimension == 1 && size == ChannelBlock()) return Format::kChannelBlocks;
  return dimension == 0 && size == kSamples ? Format::kSamplesInnermost : Format::kOther;
}

bool IsFloatChannelsLast(const TensorDesc& tensor) {
  return tensor.type == DataType::kFloat32 && FormatOf(DescOf(tensor)) == Format::kChannelsLast;
}

bool DnnLayout::Equals(const Layout& other) const {
  const auto* layout = dynamic_cast<const DnnLayout*>(&other);
  return layout != nullptr && SameLayout(desc_, layout->desc_);
}

std::string DnnLayout::Text() const {
  switch (FormatOf(desc_)) {
    case Format::kDense:
      return "dense";
    case Format::kChannelsLast:
      return "channels last";
    case Format::kChannelBlocks:
      return absl::StrCat("blocks of ", ChannelBlock(), " channels");
    case Format::kSamplesInnermost:
      return absl::StrCat(kSamples, " samples innermost");
    case Format::kOther:
      break;
  }
  return "oneDNN's own";
}

}  // namespace gg::onednn
