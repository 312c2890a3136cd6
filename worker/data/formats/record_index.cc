// SPDX-License-Identifier: Apache-2.0
//
// The file, in the byte order of the host: the names; an IndexRow per entry; the notes, then name
// and reason of the listed skipped files, each after its 64-bit length; IndexFooter; the checksum
// of all that. Names come first so that the builder need not hold them.
#include "worker/data/formats/record_index.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <cerrno>
#include <cstring>
#include <deque>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/hasher.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/found_data.h"

namespace gg {
namespace {

constexpr uint64_t kIndexMagic = 0x3130'5844'4e49'4747;  // "GGINDX01"
constexpr size_t kCheckedAtOnce = 4 << 20;               // bytes, between releases of pages
constexpr size_t kWrittenAtOnce = 64 << 10;

struct IndexRow {
  uint64_t offset;
  uint32_t name_end;  // a name begins where the one before it ends
  int32_t label;
  uint32_t shard, length;
};

struct IndexFooter {
  uint64_t magic, name_bytes, entries, notes, skipped_listed, skipped_count, entries_checksum;
};

class IndexWriter final : public IndexBuilder {
 public:
  explicit IndexWriter(AppendBytes append) : append_(append) {}

  void Add(const IndexEntry& entry) override {
    name_bytes_ += entry.name.size();
    if (name_bytes_ > std::numeric_limits<uint32_t>::max()) {
      status_.Update(absl::InvalidArgumentError(
          "the names of the samples take more than the 4 GiB that an index holds; split the set"));
      return;
    }
    Write(TextBytes(entry.name));
    rows_.push_back(
        {entry.offset, static_cast<uint32_t>(name_bytes_), entry.label, entry.shard, entry.length});
  }
  void Skip(std::string name, std::string reason) override {
    NoteSkipped(skips_, std::move(name), std::move(reason));
  }
  void SetNotes(std::vector<std::string> notes) override { notes_ = std::move(notes); }

  absl::Status Finish() {
    for (const IndexRow& row : rows_) Write(ObjectBytes(row));
    const IndexFooter footer = {
        kIndexMagic,   name_bytes_,           rows_.size(),
        notes_.size(), skips_.skipped.size(), static_cast<uint64_t>(skips_.skipped_count),
        Flush()};
    for (const std::string& note : notes_) WriteText(note);
    for (const SkippedFile& file : skips_.skipped) {
      WriteText(file.name);
      WriteText(file.reason);
    }
    Write(ObjectBytes(footer));
    Write(ObjectBytes(Flush()));
    Flush();
    return status_;
  }

 private:
  void Write(absl::Span<const uint8_t> bytes) {
    pending_.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    if (pending_.size() >= kWrittenAtOnce) Flush();
  }
  // Returns the checksum of all that has been written.
  uint64_t Flush() {
    hasher_.AddBytes(TextBytes(pending_));
    if (status_.ok()) status_ = append_(TextBytes(pending_));
    pending_.clear();
    return hasher_.value();
  }
  void WriteText(absl::string_view text) {
    Write(ObjectBytes(uint64_t{text.size()}));
    Write(TextBytes(text));
  }

  const AppendBytes append_;
  absl::Status status_;
  Hasher hasher_;
  std::string pending_;
  uint64_t name_bytes_ = 0;
  std::deque<IndexRow> rows_;  // grows without a second copy
  std::vector<std::string> notes_;
  FoundData skips_;
};

template <typename T>
T LoadObject(const uint8_t* from) {
  T value;
  std::memcpy(&value, from, sizeof(T));
  return value;
}

bool TakeIndexText(absl::Span<const uint8_t>& from, std::string& text) {
  if (from.size() < sizeof(uint64_t)) return false;
  const auto length = LoadObject<uint64_t>(from.data());
  from.remove_prefix(sizeof(uint64_t));
  if (length > from.size()) return false;
  text.assign(reinterpret_cast<const char*>(from.data()), length);
  from.remove_prefix(length);
  return true;
}

class FlatIndex final : public RecordIndex {
 public:
  // If `mapped` is set, `file` is a mapping of it, which the index takes.
  static absl::StatusOr<std::shared_ptr<const RecordIndex>> Over(
      absl::Span<const uint8_t> file, std::shared_ptr<const DataFile> mapped) {
    auto index = std::make_shared<FlatIndex>(file, std::move(mapped));
    if (!index->ChecksumMatches()) return absl::DataLossError("checksum mismatch in the index");
    if (!index->Load()) return absl::DataLossError("the index is corrupt");
    index->ReleasePages();
    return index;
  }

  FlatIndex(absl::Span<const uint8_t> file, std::shared_ptr<const DataFile> mapped)
      : file_(file), mapped_(std::move(mapped)) {}
  FlatIndex(const FlatIndex&) = delete;
  FlatIndex& operator=(const FlatIndex&) = delete;
  ~FlatIndex() override {
    if (mapped_) munmap(const_cast<uint8_t*>(file_.data()), file_.size());
  }

  int64_t size() const override { return static_cast<int64_t>(footer_.entries); }
  IndexEntry entry(int64_t i) const override {
    const IndexRow found = row(static_cast<uint64_t>(i));
    const uint32_t begin = i == 0 ? 0 : row(static_cast<uint64_t>(i - 1)).name_end;
    return {.name = {reinterpret_cast<const char*>(file_.data()) + begin, found.name_end - begin},
            .label = found.label,
            .shard = found.shard,
            .offset = found.offset,
            .length = found.length};
  }
  std::string ReadName(int64_t i) const override {
    IndexRow rows[2] = {};  // i - 1 and i
    const uint64_t first_row = footer_.name_bytes + static_cast<uint64_t>(i - 1) * sizeof(IndexRow);
    if (mapped_ && i > 0 &&
        mapped_->ReadAt(first_row, {reinterpret_cast<uint8_t*>(rows), sizeof(rows)}).ok()) {
      std::string name(rows[1].name_end - rows[0].name_end, '\0');
      const absl::Span<uint8_t> bytes(reinterpret_cast<uint8_t*>(name.data()), name.size());
      if (mapped_->ReadAt(rows[0].name_end, bytes).ok()) return name;
    }
    return std::string(entry(i).name);
  }
  uint64_t checksum() const override { return footer_.entries_checksum; }
  const std::vector<std::string>& notes() const override { return notes_; }
  int64_t skipped_count() const override { return static_cast<int64_t>(footer_.skipped_count); }
  const std::vector<SkippedFile>& skipped() const override { return skipped_; }
  void ReleasePages() const override {
    if (mapped_) madvise(const_cast<uint8_t*>(file_.data()), file_.size(), MADV_DONTNEED);
  }

 private:
  IndexRow row(uint64_t i) const {
    return LoadObject<IndexRow>(file_.data() + footer_.name_bytes + i * sizeof(IndexRow));
  }

  bool ChecksumMatches() const {
    if (file_.size() < sizeof(IndexFooter) + sizeof(uint64_t)) return false;
    const auto covered = file_.first(file_.size() - sizeof(uint64_t));
    Hasher hasher;
    for (size_t at = 0; at < covered.size(); at += kCheckedAtOnce) {
      hasher.AddBytes(covered.subspan(at, kCheckedAtOnce));
      ReleasePages();
    }
    return hasher.value() == LoadObject<uint64_t>(covered.end());
  }

  bool Load() {
    auto rest = file_.first(file_.size() - sizeof(uint64_t) - sizeof(IndexFooter));
    footer_ = LoadObject<IndexFooter>(rest.end());
    if (footer_.magic != kIndexMagic || footer_.name_bytes > rest.size()) return false;
    rest.remove_prefix(footer_.name_bytes);
    if (footer_.entries > rest.size() / sizeof(IndexRow)) return false;
    rest.remove_prefix(footer_.entries * sizeof(IndexRow));
    uint32_t name_end = 0;
    for (uint64_t i = 0; i < footer_.entries; ++i) {
      if (row(i).name_end < name_end) return false;
      name_end = row(i).name_end;
      if (i % (kCheckedAtOnce / sizeof(IndexRow)) == 0) ReleasePages();
    }
    if (name_end != footer_.name_bytes || footer_.skipped_listed > OpenedData::kMaxSkippedListed ||
        skipped_count() < static_cast<int64_t>(footer_.skipped_listed)) {
      return false;
    }
    for (uint64_t i = 0; i < footer_.notes; ++i) {
      if (!TakeIndexText(rest, notes_.emplace_back())) return false;
    }
    skipped_.resize(footer_.skipped_listed);
    for (SkippedFile& file : skipped_) {
      if (!TakeIndexText(rest, file.name) || !TakeIndexText(rest, file.reason)) return false;
    }
    return rest.empty();
  }

  const absl::Span<const uint8_t> file_;
  const std::shared_ptr<const DataFile> mapped_;
  IndexFooter footer_ = {};
  std::vector<std::string> notes_;
  std::vector<SkippedFile> skipped_;
};

absl::StatusOr<std::shared_ptr<const RecordIndex>> MapIndex(const DataFile& file) {
  const int descriptor = fcntl(file.descriptor(), F_DUPFD_CLOEXEC, 0);
  if (descriptor < 0) return FileError(errno, file.name());
  auto kept = std::make_shared<const DataFile>(descriptor, file.name());
  void* const address = mmap(nullptr, file.size(), PROT_READ, MAP_SHARED, file.descriptor(), 0);
  if (const int error = errno; address == MAP_FAILED) {
    return FileError(error, file.name() + ": cannot map the index");
  }
  auto index =
      FlatIndex::Over({static_cast<const uint8_t*>(address), file.size()}, std::move(kept));
  if (!index.ok()) return Annotate(index.status(), file.name());
  return index;
}

}  // namespace

absl::StatusOr<std::shared_ptr<const RecordIndex>> RecordIndex::Parse(
    absl::Span<const uint8_t> file) {
  return FlatIndex::Over(file, nullptr);
}

absl::StatusOr<std::shared_ptr<const RecordIndex>> RecordIndex::Cached(
    const OpenOptions& options, absl::string_view key, absl::string_view version,
    absl::FunctionRef<absl::Status(IndexBuilder&)> build) {
  return Cached(options, key, version, build, [](const RecordIndex&) { return true; });
}

absl::StatusOr<std::shared_ptr<const RecordIndex>> RecordIndex::Cached(
    const OpenOptions& options, absl::string_view key, absl::string_view version,
    absl::FunctionRef<absl::Status(IndexBuilder&)> build,
    absl::FunctionRef<bool(const RecordIndex&)> current) {
  const auto make = [&](AppendBytes append) -> absl::Status {
    IndexWriter writer(append);
    GG_RETURN_IF_ERROR(build(writer));
    return writer.Finish();
  };
  std::shared_ptr<const RecordIndex> cached;
  const auto usable = [&](const DataFile& file) {
    auto index = MapIndex(file);
    if (index.ok() && current(**index)) cached = *std::move(index);
    return cached != nullptr;
  };
  GG_ASSIGN_OR_RETURN(
      const std::shared_ptr<const DataFile> file,
      CachedFile(options, absl::StrCat("index ", kIndexMagic, " ", key), version, make, usable));
  if (cached != nullptr) return cached;
  return MapIndex(*file);
}

}  // namespace gg
