// SPDX-License-Identifier: Apache-2.0
#include "worker/data/sample_loader.h"

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"
#include "worker/data/shard_store.h"

namespace gg {
namespace {

template <typename T>
absl::Span<T> RowOf(absl::Span<T> values, const SampleRows& rows, size_t row) {
  const size_t width = values.size() / rows.labels.size();
  return values.subspan(row * width, width);
}

}  // namespace

absl::StatusOr<std::unique_ptr<SampleLoader>> SampleLoader::Make(const Dataset& data, Split split,
                                                                 SampleLoaderOptions options) {
  GG_ASSIGN_OR_RETURN(std::unique_ptr<const SampleDecoder> decoder,
                      SampleDecoder::Make(options.spec, data, split, options.seed));
  if (options.bad_records == nullptr) {
    options.bad_records = std::make_shared<BadRecords>(options.spec);
  }
  return std::unique_ptr<SampleLoader>(
      new SampleLoader(data, std::move(decoder), std::move(options)));
}

SampleLoader::SampleLoader(const Dataset& data, std::unique_ptr<const SampleDecoder> decoder,
                           SampleLoaderOptions options)
    : data_(data),
      decoder_(std::move(decoder)),
      options_(std::move(options)),
      lanes_(static_cast<size_t>(std::max(1, options_.threads))) {
  for (Lane& lane : lanes_) lane.scratch = decoder_->MakeScratch();
}

absl::Status SampleLoader::LoadRow(SampleId id, uint64_t epoch, ReadRow read, Lane& lane,
                                   const SampleRows& rows, size_t row) const {
  GG_RETURN_IF_ERROR(read(row, lane.record));
  rows.labels[row] = data_.label(id);
  return decoder_->Decode(lane.record, id, epoch, *lane.scratch, RowOf(rows.x, rows, row),
                          RowOf(rows.targets, rows, row));
}

void SampleLoader::LoadRows(absl::Span<const SampleId> ids, uint64_t epoch, ReadRow read,
                            const SampleRows& rows) {
  outcomes_.assign(ids.size(), absl::OkStatus());
  std::atomic<size_t> next = 0;
  const auto work = [&](Lane& lane) {
    for (size_t row = next++; row < ids.size(); row = next++) {
      outcomes_[row] = LoadRow(ids[row], epoch, read, lane, rows, row);
      // A source that is down would cost every row its retries.
      if (!outcomes_[row].ok() && !absl::IsDataLoss(outcomes_[row])) next = ids.size();
    }
  };
  std::vector<std::jthread> helpers;
  for (size_t lane = 1; lane < std::min(lanes_.size(), ids.size()); ++lane) {
    helpers.emplace_back([&, lane] {
      if (options_.on_thread_start) options_.on_thread_start();
      work(lanes_[lane]);
    });
  }
  work(lanes_.front());
}

absl::Status SampleLoader::Skip(SampleId id, const absl::Status& why) {
  return absl::IsDataLoss(why) ? options_.bad_records->Report(data_.Name(id), why.message()) : why;
}

absl::Status SampleLoader::Substitute(SampleId id, uint64_t epoch, const SampleRows& rows,
                                      size_t row) {
  constexpr int kMaxTries = 1000;
  Rng rng(options_.seed, "substitute", epoch << 32 | id);
  for (int tries = 0; tries < kMaxTries; ++tries) {
    const auto other = static_cast<SampleId>(rng.Below(static_cast<uint64_t>(data_.size())));
    const auto read = [&](size_t, std::vector<uint8_t>& record) {
      return data_.Read(other, record);
    };
    const absl::Status loaded = LoadRow(other, epoch, read, lanes_.front(), rows, row);
    if (loaded.ok()) return loaded;
    GG_RETURN_IF_ERROR(Skip(other, loaded));
  }
  return absl::DataLossError(absl::StrCat("none of ", kMaxTries,
                                          " training samples drawn at random can be read: check "
                                          "the data with `ggctl data inspect --all`"));
}

absl::Status SampleLoader::LoadAll(absl::Span<const SampleId> ids, uint64_t epoch, ReadRow read,
                                   const SampleRows& rows) {
  LoadRows(ids, epoch, read, rows);
  for (size_t row = 0; row < ids.size(); ++row) {
    if (outcomes_[row].ok()) continue;
    GG_RETURN_IF_ERROR(Skip(ids[row], outcomes_[row]));
    GG_RETURN_IF_ERROR(Substitute(ids[row], epoch, rows, row));
  }
  return absl::OkStatus();
}

absl::StatusOr<size_t> SampleLoader::LoadGood(int64_t first, const SampleRows& rows) {
  const std::vector<SampleId> ids = IdsIn({first, static_cast<int64_t>(rows.labels.size())});
  LoadRows(
      ids, /*epoch=*/0,
      [&](size_t row, std::vector<uint8_t>& record) { return data_.Read(ids[row], record); }, rows);
  size_t filled = 0;
  for (size_t row = 0; row < ids.size(); ++row) {
    if (!outcomes_[row].ok()) {
      GG_RETURN_IF_ERROR(Skip(ids[row], outcomes_[row]));
      continue;
    }
    if (filled != row) {
      rows.labels[filled] = rows.labels[row];
      for (const absl::Span<float> values : {rows.x, rows.targets}) {
        const absl::Span<float> from = RowOf(values, rows, row);
        std::copy(from.begin(), from.end(), RowOf(values, rows, filled).begin());
      }
    }
    ++filled;
  }
  return filled;
}

}  // namespace gg
