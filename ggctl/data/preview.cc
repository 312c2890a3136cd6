// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/preview.h"

#include <algorithm>
#include <cmath>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "ggctl/data/records.h"
#include "ggctl/data/survey.h"
#include "worker/data/sample_decoder.h"

namespace gg {
namespace {

constexpr int64_t kMaxPreviewPixels = int64_t{1} << 24;  // large samples get a smaller grid
constexpr size_t kMaxPreviewAttempts = 1024;

Image BlankGrid(const SampleShape& shape, int64_t columns, int64_t rows) {
  Image grid;
  grid.width = static_cast<int>(columns * (shape.width + kPreviewGap) + kPreviewGap);
  grid.height = static_cast<int>(rows * (shape.height + kPreviewGap) + kPreviewGap);
  grid.channels = static_cast<int>(shape.channels);
  grid.pixels.assign(static_cast<size_t>(shape.channels * grid.width * grid.height), 255);
  return grid;
}

void DrawCell(const float* x, const SampleShape& shape, int64_t column, int64_t row, Image& grid) {
  const int64_t left = column * (shape.width + kPreviewGap) + kPreviewGap;
  const int64_t top = row * (shape.height + kPreviewGap) + kPreviewGap;
  for (int64_t c = 0; c < shape.channels; ++c) {
    for (int64_t y = top; y < top + shape.height; ++y) {
      for (int64_t i = left; i < left + shape.width; ++i) {
        grid.pixels[static_cast<size_t>((y * grid.width + i) * shape.channels + c)] =
            static_cast<uint8_t>(std::lround(std::clamp(*x++, 0.0f, 1.0f) * 255));
      }
    }
  }
}

}  // namespace

absl::StatusOr<Image> DrawPreview(const DataSpec& spec, const Dataset& train, uint64_t seed) {
  if (train.encoding == RecordEncoding::kFloats)
    return absl::InvalidArgumentError("the samples are float features, not images");
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<const SampleDecoder> decoder,
                      SampleDecoder::Make(WithoutNormalization(spec), train, Split::kTrain, seed));
  const SampleShape shape = decoder->shape();
  if (shape.channels != 1 && shape.channels != 3) {
    return absl::InvalidArgumentError(
        absl::StrCat("the samples have ", shape.channels, " channels; a picture has 1 or 3"));
  }
  const int64_t count = std::clamp<int64_t>(kMaxPreviewPixels / (shape.height * shape.width), 1,
                                            std::min(kMaxPreviewSamples, train.size()));
  const auto columns = static_cast<int64_t>(std::ceil(std::sqrt(static_cast<double>(count))));
  Image grid = BlankGrid(shape, columns, (count + columns - 1) / columns);

  std::vector<SampleId> ids = ShuffledRecords(train, seed, "preview");
  ids.resize(std::min(ids.size(), kMaxPreviewAttempts));
  const std::unique_ptr<SampleDecoder::Scratch> scratch = decoder->MakeScratch();
  std::vector<uint8_t> record;
  std::vector<float> x(shape.bytes()), targets(static_cast<size_t>(train.targets));
  int64_t drawn = 0;
  for (size_t i = 0; i < ids.size() && drawn < count; ++i) {
    absl::Status status = train.Read(ids[i], record);
    if (status.ok()) {
      status = decoder->Decode(record, ids[i], /*epoch=*/0, *scratch, absl::MakeSpan(x),
                               absl::MakeSpan(targets));
    }
    if (absl::IsDataLoss(status)) continue;
    GG_RETURN_IF_ERROR(status);
    DrawCell(x.data(), shape, drawn % columns, drawn / columns, grid);
    ++drawn;
  }
  if (drawn == 0) return absl::DataLossError("found no valid training record to draw");
  return grid;
}

}  // namespace gg
