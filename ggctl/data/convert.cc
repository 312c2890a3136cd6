// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/convert.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/log_text.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "ggctl/data/output_directory.h"
#include "platform/affinity.h"
#include "platform/file.h"
#include "platform/parallel.h"
#include "worker/data/formats/webdataset/tar.h"
#include "worker/data/formats/webdataset/webdataset.h"
#include "worker/data/image/image.h"

namespace gg {
namespace {

constexpr absl::string_view kJournalName = kIncompleteConversionFile;
constexpr char kClassListName[] = "classes.txt";
constexpr size_t kMaxJournalBytes = size_t{16} << 20;
// Samples are encoded in parallel, a window at a time, and written in order.
constexpr size_t kMaxWindowSamples = 512;
constexpr size_t kMaxWindowBytes = size_t{64} << 20;

std::string ShardFileName(absl::string_view split, int64_t number) {
  return absl::StrFormat("%s-%06d.tar", split, number);
}

bool IsConvertedFile(absl::string_view name) {
  if (name == kJournalName || name == kClassListName) return true;
  int64_t number = 0;
  return (absl::ConsumePrefix(&name, "train-") || absl::ConsumePrefix(&name, "test-")) &&
         absl::ConsumeSuffix(&name, ".tar") && absl::SimpleAtoi(name, &number);
}

// The journal's first line holds all that decides the output. Each split follows with a line of
// counts, and each bad record with "name<TAB>reason".
std::string JournalHeader(const OpenedData& data, const ConvertOptions& options) {
  return absl::StrFormat(
      "version=1 fingerprint=%016x seed=%d shard_bytes=%d samples_per_shard=%d\n", data.fingerprint,
      options.seed, options.shard_bytes, options.samples_per_shard);
}

std::string JournalBody(const ConvertResult& state) {
  std::string text;
  for (const ConvertedSplit& s : {state.train, state.test})
    absl::StrAppend(&text, s.consumed, " ", s.samples, " ", s.shards, " ", s.bytes, "\n");
  for (const UnreadableRecord& bad : state.bad)
    absl::StrAppend(&text, bad.name, "\t", bad.reason, "\n");
  return text;
}

// Nothing if the line is malformed, or if the shards on disk are not those that it counts.
std::optional<ConvertedSplit> ResumeSplit(absl::string_view line, const Dataset& data,
                                          const std::filesystem::path& directory,
                                          absl::string_view name) {
  const std::vector<absl::string_view> words = absl::StrSplit(line, ' ');
  ConvertedSplit split;
  if (words.size() != 4 || !absl::SimpleAtoi(words[0], &split.consumed) ||
      !absl::SimpleAtoi(words[1], &split.samples) || !absl::SimpleAtoi(words[2], &split.shards) ||
      !absl::SimpleAtoi(words[3], &split.bytes) || split.shards < 0 ||
      split.samples < split.shards || split.consumed < split.samples ||
      split.consumed > data.size()) {
    return std::nullopt;
  }
  int64_t bytes = 0;
  for (int64_t i = 0; i < split.shards; ++i) {
    std::error_code error;
    const auto size = std::filesystem::file_size(directory / ShardFileName(name, i), error);
    if (error) return std::nullopt;
    bytes += static_cast<int64_t>(size);
  }
  return bytes == split.bytes ? std::optional(split) : std::nullopt;
}

// Where to continue: at the start if `directory` is empty or has lost shards.
absl::StatusOr<ConvertResult> ResumeConversion(const OpenedData& data, const std::string& directory,
                                               const ConvertOptions& options) {
  const auto refuse = [&](absl::string_view content, absl::string_view remedy) {
    return absl::AlreadyExistsError(
        absl::StrCat(directory, " holds ", content, "; ", remedy, "name an empty directory"));
  };
  const absl::StatusOr<std::string> journal =
      platform::ReadFile(absl::StrCat(directory, "/", kJournalName), kMaxJournalBytes);
  if (!journal.ok() && !absl::IsNotFound(journal.status())) return journal.status();
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (name == ConvertDirectory::kTemporaryName || name == "lost+found") continue;
    if (!journal.ok() || !IsConvertedFile(name)) return refuse(name, "");
  }
  if (error) return absl::ErrnoToStatus(error.value(), absl::StrCat(directory, ": cannot list it"));
  if (!journal.ok()) return ConvertResult();

  absl::string_view body = *journal;
  if (!absl::ConsumePrefix(&body, JournalHeader(data, options))) {
    return refuse("an unfinished conversion of other data or with other options",
                  "repeat that command, delete the directory, or ");
  }
  const std::vector<absl::string_view> lines = absl::StrSplit(body, '\n', absl::SkipEmpty());
  if (lines.size() < 2) return ConvertResult();
  const auto train = ResumeSplit(lines[0], *data.train, directory, "train");
  const auto test = ResumeSplit(lines[1], *data.test, directory, "test");
  if (!train.has_value() || !test.has_value()) return ConvertResult();
  ConvertResult state = {
      .train = *train, .test = *test, .bad = {}, .resumed_shards = train->shards + test->shards};
  for (size_t i = 2; i < lines.size(); ++i) {
    std::pair<std::string, std::string> parts = absl::StrSplit(lines[i], '\t');
    state.bad.push_back({std::move(parts.first), std::move(parts.second)});
  }
  // --skip-bad is not in the header: a run that a bad record has stopped may continue with it.
  if (state.bad_count() > 0 && !options.skip_bad) {
    return refuse("an unfinished conversion that skipped bad records",
                  "add --skip-bad, delete the directory, or ");
  }
  return state;
}

void AppendTextMember(absl::string_view name, absl::string_view content, std::string& out) {
  AppendTarMember(name, {reinterpret_cast<const uint8_t*>(content.data()), content.size()}, out);
}

// The tar members of one sample. An image is decoded whole, so that no corrupt file is copied.
absl::StatusOr<std::string> EncodeSample(const Dataset& data, SampleId id, int64_t position,
                                         std::vector<uint8_t>& record, Image& image) {
  GG_RETURN_IF_ERROR(data.Read(id, record));
  const std::string key = absl::StrFormat("%09d.", position);
  std::string members;
  if (data.encoding == RecordEncoding::kImage) {
    GG_ASSIGN_OR_RETURN(const ImageInfo info, ProbeImage(record));
    GG_RETURN_IF_ERROR(DecodeImage(record, {.width = info.width, .height = info.height}, image));
    AppendTarMember(absl::StrCat(key, info.extension), record, members);
  } else {
    image.width = static_cast<int>(data.shape.width);
    image.height = static_cast<int>(data.shape.height);
    image.channels = static_cast<int>(data.shape.channels);
    image.pixels.resize(data.shape.bytes());
    const auto channels = static_cast<size_t>(image.channels);
    const size_t plane = image.pixels.size() / channels;
    for (size_t c = 0; c < channels; ++c) {
      for (size_t i = 0; i < plane; ++i) image.pixels[i * channels + c] = record[c * plane + i];
    }
    GG_ASSIGN_OR_RETURN(const std::string png, EncodePng(image));
    AppendTextMember(absl::StrCat(key, "png"), png, members);
  }
  AppendTextMember(absl::StrCat(key, "cls"), absl::StrCat(data.label(id)), members);
  return members;
}

// At least one sample of `order`, from `first` on.
std::vector<absl::StatusOr<std::string>> EncodeWindow(const Dataset& data,
                                                      const std::vector<SampleId>& order,
                                                      size_t first, int threads) {
  std::vector<absl::StatusOr<std::string>> window(
      std::min(kMaxWindowSamples, order.size() - first));
  std::atomic<size_t> next = 0, bytes = 0;
  RunOnThreads(threads, [&](size_t /*thread*/) {
    std::vector<uint8_t> record;
    Image image;
    while (bytes < kMaxWindowBytes) {
      const size_t i = next++;
      if (i >= window.size()) return;
      window[i] =
          EncodeSample(data, order[first + i], static_cast<int64_t>(first + i), record, image);
      if (window[i].ok()) {
        bytes += window[i]->size();
      } else if (!absl::IsDataLoss(window[i].status())) {
        bytes += kMaxWindowBytes;  // the source is gone: ends the window
      }
    }
  });
  window.resize(std::min<size_t>(next, window.size()));
  return window;
}

class ShardConversion {
 public:
  ShardConversion(const OpenedData& data, const ConvertOptions& options, ConvertDirectory& out,
                  ConvertResult state)
      : data_(data), options_(options), out_(out), state_(std::move(state)) {
    AppendTarEnd(tar_end_);
  }

  absl::StatusOr<ConvertResult> Run() {
    GG_RETURN_IF_ERROR(WriteJournal());
    GG_RETURN_IF_ERROR(WriteSplit(*data_.train, "train", state_.train));
    GG_RETURN_IF_ERROR(WriteSplit(*data_.test, "test", state_.test));
    std::string classes;
    for (const std::string& name : ClassNamesOrNumbers(*data_.train))
      absl::StrAppend(&classes, LogLineOf(name), "\n");
    GG_RETURN_IF_ERROR(out_.Commit(kClassListName, classes));
    GG_RETURN_IF_ERROR(out_.Remove(std::string(kJournalName)));
    return state_;
  }

 private:
  absl::Status WriteJournal() {
    return out_.Commit(std::string(kJournalName),
                       JournalHeader(data_, options_) + JournalBody(state_));
  }

  absl::Status WriteSplit(const Dataset& data, absl::string_view name, ConvertedSplit& split) {
    const std::vector<SampleId> order =
        ShuffledRecords(data, options_.seed, absl::StrCat("convert/", name));
    while (split.consumed < data.size()) {
      const auto first = static_cast<size_t>(split.consumed);
      for (const absl::StatusOr<std::string>& sample : EncodeWindow(data, order, first, threads_)) {
        GG_RETURN_IF_ERROR(
            sample.ok()
                ? AddSample(*sample, name, split)
                : AddBad(data.Name(order[static_cast<size_t>(split.consumed)]), sample.status()));
        ++split.consumed;
      }
      if (options_.progress != nullptr) {
        options_.progress(state_.train.consumed + state_.test.consumed,
                          data_.train->size() + data_.test->size());
      }
    }
    if (split.samples == 0)
      return absl::DataLossError(absl::StrCat("every record of the ", name, " split is bad"));
    return shard_samples_ > 0 ? CloseShard(name, split) : absl::OkStatus();
  }

  absl::Status AddSample(const std::string& members, absl::string_view name,
                         ConvertedSplit& split) {
    const bool full =
        options_.samples_per_shard > 0
            ? shard_samples_ == options_.samples_per_shard
            : shard_bytes_ + std::ssize(members) + std::ssize(tar_end_) > options_.shard_bytes;
    if (full && shard_samples_ > 0) GG_RETURN_IF_ERROR(CloseShard(name, split));
    ++split.samples;
    ++shard_samples_;
    shard_bytes_ += std::ssize(members);
    return out_.Append(members);
  }

  absl::Status AddBad(const std::string& name, const absl::Status& status) {
    if (!absl::IsDataLoss(status)) return status;
    UnreadableRecord bad = {LogLineOf(name), LogLineOf(status.message())};
    if (!options_.skip_bad) {
      return absl::DataLossError(absl::StrCat("bad record ", ToString(bad),
                                              "; add --skip-bad to continue without such records"));
    }
    if (state_.bad.size() < ConvertResult::kMaxBadListed) state_.bad.push_back(std::move(bad));
    return absl::OkStatus();
  }

  absl::Status CloseShard(absl::string_view name, ConvertedSplit& split) {
    GG_RETURN_IF_ERROR(out_.Commit(ShardFileName(name, split.shards), tar_end_));
    ++split.shards;
    split.bytes += shard_bytes_ + std::ssize(tar_end_);
    shard_samples_ = shard_bytes_ = 0;
    return WriteJournal();
  }

  const OpenedData& data_;
  const ConvertOptions& options_;
  ConvertDirectory& out_;
  const int threads_ = UsableCpus();
  std::string tar_end_;
  ConvertResult state_;
  int64_t shard_samples_ = 0, shard_bytes_ = 0;  // of the shard being written
};

}  // namespace

absl::Status CheckOutsideSource(const std::string& source, const std::string& directory) {
  if (IsUrl(source)) return absl::OkStatus();
  std::error_code error;
  std::filesystem::path at = std::filesystem::absolute(directory, error);
  at = std::filesystem::weakly_canonical(at, error);
  for (; at.has_relative_path(); at = at.parent_path()) {
    if (std::filesystem::equivalent(at, source, error)) {
      return absl::InvalidArgumentError(absl::StrCat(directory, " lies inside the source ", source,
                                                     "; name a directory outside it"));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<ConvertResult> ConvertToShards(const OpenedData& data, const std::string& directory,
                                              const ConvertOptions& options) {
  const Dataset& train = *data.train;
  if (train.encoding == RecordEncoding::kFloats || train.targets > 0 ||
      (train.shape.channels != 1 && train.shape.channels != 3)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "shards hold grey or colour images with class labels, which this data is not; train on it "
        "directly with format ",
        data.format));
  }
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<ConvertDirectory> out,
                      ConvertDirectory::Open(directory));
  GG_ASSIGN_OR_RETURN(ConvertResult state, ResumeConversion(data, directory, options));
  return ShardConversion(data, options, *out, std::move(state)).Run();
}

}  // namespace gg
