// SPDX-License-Identifier: Apache-2.0
//
// IDX: a magic number of four bytes (0, 0, element type, number of dimensions), each dimension as a
// big-endian 32-bit number, then the elements, last dimension fastest. docs/formats/datasets.md
// describes the files.
#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "worker/data/formats/formats.h"
#include "worker/data/formats/idx_names.h"
#include "worker/data/formats/pixel_files.h"

namespace gg {
namespace {

constexpr uint32_t kImageMagic = 0x00000803;
constexpr uint32_t kColorImageMagic = 0x00000804;
constexpr uint32_t kLabelMagic = 0x00000801;
constexpr int64_t kMaxIdxClasses = 256;

absl::StatusOr<uint32_t> ReadBigEndian(ByteStream& in, absl::string_view what) {
  std::array<uint8_t, 4> bytes;
  GG_RETURN_IF_ERROR(in.Read(absl::MakeSpan(bytes), what));
  return uint32_t{bytes[0]} << 24 | uint32_t{bytes[1]} << 16 | uint32_t{bytes[2]} << 8 | bytes[3];
}

absl::string_view Explain(uint32_t magic) {
  if (magic == kImageMagic || magic == kColorImageMagic) {
    return " (images: are the two files swapped?)";
  }
  if (magic == kLabelMagic) return " (labels: are the two files swapped?)";
  if (magic >> 16 != 0) return " (not an IDX file)";
  if ((magic >> 8 & 0xff) != 0x08) return " (elements are not unsigned bytes)";
  return " (wrong number of dimensions)";
}

absl::Status WrongMagic(const ByteStream& in, uint32_t expected, uint32_t magic) {
  return in.Damage(0, "magic number", absl::StrFormat("0x%08x", expected),
                   absl::StrCat(absl::StrFormat("0x%08x", magic), Explain(magic)));
}

// Where both ends could be the channels, they are the smaller one.
absl::Status FindChannels(const ByteStream& in, const std::vector<int64_t>& sides,
                          IdxImageHeader& header) {
  const auto could_be = [](int64_t side) { return side == 1 || side == 3 || side == 4; };
  if (sides.size() == 2) {
    header.shape = {.channels = 1, .height = sides[0], .width = sides[1]};
  } else if (could_be(sides[2]) && (!could_be(sides[0]) || sides[2] <= sides[0])) {
    header.shape = {.channels = sides[2], .height = sides[0], .width = sides[1]};
    header.interleaved = 1;
  } else if (could_be(sides[0])) {
    header.shape = {.channels = sides[0], .height = sides[1], .width = sides[2]};
  } else {
    return absl::InvalidArgumentError(absl::StrCat(
        in.name(), ": samples of ", absl::StrJoin(sides, " x "),
        " have 1, 3 or 4 channels in neither their first nor their last dimension; save other "
        "arrays as .npy files and set data.format: npy"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<uint8_t>> SummarizeIdxImages(ByteStream& in) {
  GG_ASSIGN_OR_RETURN(const IdxImageHeader header, ParseIdxImages(in));
  const auto bytes = ObjectBytes(header);
  return std::vector<uint8_t>(bytes.begin(), bytes.end());
}

absl::StatusOr<std::shared_ptr<PixelFiles>> OpenIdxSplit(const IdxPair& paths, int64_t classes,
                                                         const OpenOptions& options,
                                                         Hasher& versions) {
  GG_ASSIGN_OR_RETURN(CheckedFile images,
                      OpenChecked(paths.images, "idx", options, versions, SummarizeIdxImages));
  IdxImageHeader header;
  std::memcpy(&header, images.summary.data(), std::min(sizeof(header), images.summary.size()));
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<const DataFile> file, DataFile::Open(paths.labels));
  versions.AddText(file->version());
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<ByteStream> labels, ByteStream::OverFile(file));

  auto set = std::make_shared<PixelFiles>();
  GG_ASSIGN_OR_RETURN(set->labels, ParseIdxLabels(*labels, header.count, paths.images, classes));
  set->shape = header.shape;
  set->interleaved = header.interleaved != 0;
  set->first_byte = header.first_byte;
  set->stride = header.shape.bytes();
  set->files.push_back({paths.images, std::move(images.content)});
  return set;
}

}  // namespace

absl::StatusOr<IdxImageHeader> ParseIdxImages(ByteStream& in) {
  GG_ASSIGN_OR_RETURN(const uint32_t magic, ReadBigEndian(in, "magic number"));
  if (magic != kImageMagic && magic != kColorImageMagic) return WrongMagic(in, kImageMagic, magic);
  IdxImageHeader header;
  GG_ASSIGN_OR_RETURN(header.count, ReadBigEndian(in, "number of images"));
  std::vector<int64_t> sides(magic == kImageMagic ? 2 : 3);
  constexpr absl::string_view kSides[] = {"number of rows", "number of columns", "last dimension"};
  uint64_t all = header.count;
  bool overflow = false;
  for (size_t i = 0; i < sides.size(); ++i) {
    GG_ASSIGN_OR_RETURN(sides[i], ReadBigEndian(in, kSides[i]));
    overflow |= __builtin_mul_overflow(all, sides[i], &all);
  }
  if (header.count == 0) return in.Damage(4, "number of images", "at least 1", "0");
  if (std::count(sides.begin(), sides.end(), 0) > 0) {
    return in.Damage(8, "rows and columns of an image", "at least 1 each",
                     absl::StrJoin(sides, " and "));
  }
  if (overflow || all > in.MostThatCanFollow()) {
    return in.Damage(4, "size of the images",
                     absl::StrCat(header.count, " images of ", absl::StrJoin(sides, " x "),
                                  " pixels, as the header says"),
                     absl::StrCat("room for at most ", in.MostThatCanFollow(), " bytes"));
  }
  if (all / header.count > kMaxRecordBytes) {
    return absl::InvalidArgumentError(absl::StrCat(in.name(), ": an image has ", all / header.count,
                                                   " bytes, more than the limit of ",
                                                   kMaxRecordBytes, "; scale the images down"));
  }
  GG_RETURN_IF_ERROR(FindChannels(in, sides, header));
  header.first_byte = in.offset();
  GG_RETURN_IF_ERROR(in.Skip(all, "pixels"));
  GG_RETURN_IF_ERROR(in.ExpectEnd());
  return header;
}

absl::StatusOr<std::vector<uint8_t>> ParseIdxLabels(ByteStream& in, uint64_t images,
                                                    absl::string_view images_name,
                                                    int64_t classes) {
  GG_ASSIGN_OR_RETURN(const uint32_t magic, ReadBigEndian(in, "magic number"));
  if (magic != kLabelMagic) return WrongMagic(in, kLabelMagic, magic);
  GG_ASSIGN_OR_RETURN(const uint32_t count, ReadBigEndian(in, "number of labels"));
  if (count > in.MostThatCanFollow()) {
    return in.Damage(4, "number of labels", absl::StrCat(count, " labels, as the header says"),
                     absl::StrCat("room for at most ", in.MostThatCanFollow(), " bytes"));
  }
  if (count != images) {
    return in.Damage(4, "number of labels",
                     absl::StrCat(images, ", the number of images in ", images_name),
                     absl::StrCat(count));
  }
  const uint64_t begin = in.offset();
  std::vector<uint8_t> bytes(count);
  GG_RETURN_IF_ERROR(in.Read(absl::MakeSpan(bytes), "labels"));
  GG_RETURN_IF_ERROR(in.ExpectEnd());
  for (size_t i = 0; i < bytes.size(); ++i) {
    if (bytes[i] < classes) continue;
    return in.Damage(
        begin + i, absl::StrCat("label of sample ", i), absl::StrCat("0 .. ", classes - 1),
        absl::StrCat(bytes[i], " (data.classes is ", classes, ": raise it if the set has more)"));
  }
  return bytes;
}

absl::StatusOr<FoundData> OpenIdx(const DataSpec& spec, const OpenOptions& options) {
  if (spec.classes < 1 || spec.classes > kMaxIdxClasses) {
    return absl::InvalidArgumentError(absl::StrCat(
        "data.classes must be 1 .. 256 for format idx (labels are bytes); it is ", spec.classes));
  }
  FoundData found;
  GG_ASSIGN_OR_RETURN(const std::vector<IdxPair> pairs, FindIdxSet(spec, found.warnings));
  const bool count_classes = spec.format == "auto" && spec.classes == DataSpec().classes;
  int64_t classes = count_classes ? 1 : spec.classes;
  Hasher versions;
  std::vector<std::shared_ptr<PixelFiles>> sets;
  for (const IdxPair& pair : pairs) {
    auto set = OpenIdxSplit(pair, count_classes ? kMaxIdxClasses : classes, options, versions);
    if (!set.ok()) {
      return Annotate(set.status(), SplitTitle(sets.empty() ? Split::kTrain : Split::kTest));
    }
    for (const uint8_t label : (*set)->labels) classes = std::max<int64_t>(classes, label + 1);
    found.sources.insert(found.sources.end(), {pair.images, pair.labels});
    sets.push_back(*std::move(set));
  }
  for (const std::shared_ptr<PixelFiles>& set : sets) set->classes = classes;
  found.train = sets.front();
  if (sets.size() > 1) found.test = sets.back();
  found.fingerprint = versions.value();
  return found;
}

}  // namespace gg
