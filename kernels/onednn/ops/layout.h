// SPDX-License-Identifier: Apache-2.0
//
// Layouts of the oneDNN device: each is a memory descriptor of oneDNN. "16 samples innermost" is one
// as well (N/16, C, H, W, 16), though only the kernels of this folder compute in it. Samples or
// channels that fill up the last block are zero in every tensor.
// Thread-safety: values; pure functions, which throw dnnl::error for shapes that oneDNN refuses.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_LAYOUT_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_LAYOUT_H_

#include <cstddef>
#include <string>
#include <utility>

#include "kernels/onednn/base/compat.h"
#include "kernels/tensor.h"

namespace gg::onednn {

enum class Format { kDense, kChannelsLast, kChannelBlocks, kSamplesInnermost, kOther };

class DnnLayout final : public Layout {
 public:
  explicit DnnLayout(const Desc& desc) : desc_(desc) {}
  size_t bytes() const override { return desc_.get_size(); }
  bool Equals(const Layout& other) const override;
  std::string Text() const override;
  const Desc& desc() const { return desc_; }

 private:
  const Desc desc_;
};

dnnl::memory::data_type TypeOf(DataType type);

Desc DenseDesc(const model::Shape& shape, DataType type);
// A layout of a tensor (N, C, ...); channels in blocks of ChannelBlock().
Desc DescOf(const model::Shape& shape, DataType type, Format format);
Desc DescOf(const TensorDesc& tensor);
// The other way round. Without a layout where that is dense and row-major, whatever the strides of
// dimensions of 1 say.
TensorDesc TensorOf(const Desc& desc, const model::Shape& shape, DataType type);

// The same bytes mean the same.
bool SameLayout(const Desc& a, const Desc& b);
Format FormatOf(const Desc& desc);
// What the kernels of ops/rows are for.
bool IsFloatChannelsLast(const TensorDesc& tensor);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_LAYOUT_H_
