// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/tar.h"

#include "absl/strings/str_format.h"
#include "core/status.h"
#include "tests/unit/worker/data/webdataset/shard_files.h"

namespace gg {
namespace {

struct FileCollector final : TarReader::Visitor {
  bool OnMember(const TarMember& member) override {
    files.emplace_back(member.name, "(not read)");
    return true;
  }
  void OnContent(absl::string_view content) override { files.back().second = std::string(content); }
  TarFiles files;
};

absl::StatusOr<TarFiles> Untar(const std::string& tar, size_t chunk = 700) {
  FileCollector collector;
  TarReader reader("a.tar", tar.size(), collector);
  for (size_t at = 0; at < tar.size(); at += chunk) {
    GG_RETURN_IF_ERROR(reader.Feed(at, BytesOfText(tar).subspan(at, chunk)));
  }
  GG_RETURN_IF_ERROR(reader.Finish());
  return collector.files;
}

// Changes a field of the first header, and its checksum with it.
std::string WithField(std::string tar, size_t offset, const std::string& value) {
  tar.replace(offset, value.size(), value).replace(148, 8, 8, ' ');
  unsigned sum = 0;
  for (const uint8_t byte : BytesOfText(tar).first(512)) sum += byte;
  return tar.replace(148, 7, absl::StrFormat("%07o", sum));
}

TEST(TarTest, ReadsWhatItWritesInChunksOfAnySize) {
  TarFiles files = {{"empty", ""}, {"block", std::string(512, 'b')}, {"caf\xe9/x", "1"}};
  for (const size_t length : {100, 101, 988, 989, 990, 991}) {
    files.emplace_back(std::string(length, 'n'), "long");
  }
  for (const size_t chunk : {1, 511, 512, 100000})
    EXPECT_EQ(Untar(TarOf(files), chunk).value(), files);
}

TEST(TarTest, ReadsTheExtensionsOfOtherWriters) {
  const std::string plain = TarOf({{"a", "xyz"}});
  EXPECT_EQ(Untar(WithField(plain, 345, "dir")).value(), (TarFiles{{"dir/a", "xyz"}}));
  EXPECT_EQ(Untar(WithField(plain, 124, "\x80" + std::string(10, '\0') + "\2")).value(),
            (TarFiles{{"a", "xy"}}));
  EXPECT_EQ(Untar(WithField(TarOf({{"@LongLink", "long"}, {"a", "xyz"}}), 156, "L")).value(),
            (TarFiles{{"long", "xyz"}}));
  EXPECT_EQ(
      Untar(WithField(TarOf({{"p", "13 mtime=1.5\n10 size=1\n"}, {"a", "xyz"}}), 156, "x")).value(),
      (TarFiles{{"a", "x"}}));
  EXPECT_EQ(Untar(WithField(TarOf({{"dir", ""}}), 156, "5")).value(), TarFiles());
  EXPECT_EQ(Untar(WithField(TarOf({{"link", ""}}), 156, "2")).value(),
            (TarFiles{{"link", "(not read)"}}));
  EXPECT_EQ(Untar(plain + plain + "padding").value(), (TarFiles{{"a", "xyz"}, {"a", "xyz"}}));
}

TEST(TarTest, NamesFileAndOffsetOfCorruption) {
  constexpr auto kDataLoss = absl::StatusCode::kDataLoss;
  std::string tar = TarOf({{"a", "1"}, {"b", std::string(600, 'b')}});
  for (size_t size = 0; size < tar.size() - 512; size += 64) {
    ExpectRefusal(Untar(tar.substr(0, size)).status(), kDataLoss, "a.tar: byte ");
  }
  ExpectRefusal(Untar(tar.substr(0, 1600)).status(), kDataLoss, "byte 1536: truncated: b has 600");
  ExpectRefusal(Untar(WithField(tar, 124, std::string(12, '\xff'))).status(), kDataLoss,
                "invalid size");
  ExpectRefusal(Untar(WithField(tar, 156, "x")).status(), kDataLoss,
                "byte 512: invalid pax record");
  ExpectRefusal(Untar("\x1f\x8b gzip").status(), absl::StatusCode::kInvalidArgument, "decompress");
  tar[1024] = 'c';
  ExpectRefusal(Untar(tar).status(), kDataLoss, "byte 1024: header checksum mismatch");
}

}  // namespace

}  // namespace gg
