// SPDX-License-Identifier: Apache-2.0
// gg-bench-data: our side of scripts/bench data and of tests/data. Answers each line of JSON on
// stdin with a line of JSON, which is {"error": TEXT} for a bad record. By "op":
//   decode     writes the RGB bytes of "file", or of its "region", to "out"
//   draw       the transform's parameters for "count" samples of "width" x "height" pixels
//   transform  writes the floats of "file" as sample "id" to "out", and gives the parameters
//   time       thread CPU seconds to read, decode and transform "files"
// The last three take "data" (fields of spec.data), "train" and "epoch". With "pixels" (C,H,W), a
// file is a record of planar bytes.
#include <ctime>
#include <fstream>
#include <iostream>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "bench/fail.h"
#include "core/rng.h"
#include "core/spec/transforms.h"
#include "core/status.h"
#include "worker/data/image/image.h"
#include "worker/data/image/transform.h"
#include "worker/data/sample_decoder.h"

namespace gg::bench {
namespace {

using Json = nlohmann::json;

constexpr uint64_t kSeed = 1;
constexpr SampleShape kDefaultShape = {3, 48, 64};

void Load(const std::string& path, std::vector<uint8_t>& bytes) {
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  if (file) bytes.resize(static_cast<size_t>(file.tellg()));
  file.seekg(0).read(reinterpret_cast<char*>(bytes.data()), std::ssize(bytes));
  if (!file) Fail("cannot read " + path);
}

template <typename T>
void Save(const std::string& path, const std::vector<T>& values) {
  std::ofstream file(path, std::ios::binary);
  file.write(reinterpret_cast<const char*>(values.data()),
             static_cast<std::streamsize>(values.size() * sizeof(T)));
  if (!file.flush()) Fail("cannot write " + path);
}

DataSpec SpecOf(const Json& request) {
  DataSpec spec;
  const auto take = [&](const char* name, auto& field) {
    field = request.at("data").value(name, field);
  };
  take("mean", spec.mean);
  take("stddev", spec.stddev);
  take("preset", spec.transform.preset);
  take("resize", spec.transform.resize);
  take("center_crop", spec.transform.center_crop);
  take("random_resized_crop", spec.transform.random_resized_crop);
  take("crop_scale", spec.transform.crop_scale);
  take("crop_ratio", spec.transform.crop_ratio);
  take("random_crop", spec.transform.random_crop);
  take("padding", spec.transform.padding);
  take("flip", spec.transform.flip);
  take("color_jitter", spec.transform.color_jitter);
  take("grayscale", spec.transform.grayscale);
  return spec;
}

SampleShape StoredShape(const Json& request) {
  if (!request.contains("pixels")) return kDefaultShape;
  const Json& shape = request.at("pixels");
  return {shape.at(0), shape.at(1), shape.at(2)};
}

std::unique_ptr<const SampleDecoder> DecoderOf(const Json& request) {
  MemoryDataset data;
  data.encoding = request.contains("pixels") ? RecordEncoding::kPixels : RecordEncoding::kImage;
  data.shape = StoredShape(request);
  return Take(SampleDecoder::Make(SpecOf(request), data,
                                  request.at("train").get<bool>() ? Split::kTrain : Split::kTest,
                                  kSeed));
}

// Repeats the draw of SampleDecoder.
Json ParamsOf(const Json& request, ImageSize size, SampleId id) {
  const SampleShape stored = StoredShape(request);
  const ImageTransform transform(WithPreset(SpecOf(request)).transform, request.at("train"),
                                 {stored.width, stored.height});
  Rng rng(kSeed, "augment", request.at("epoch").get<uint64_t>() << 32 | id);
  const TransformParams params = transform.Draw(size, rng);
  const auto axis = [](const AxisGeometry& a) {
    return Json{{"box_start", a.box_start},
                {"box_size", a.box_size},
                {"window_start", a.window_start},
                {"flip", a.flip}};
  };
  Json jitter = Json::array();
  for (size_t i = 0; i < params.jitter_steps; ++i) {
    jitter.push_back({static_cast<int>(params.jitter[i].kind), params.jitter[i].factor});
  }
  return {{"x", axis(params.geometry.x)}, {"y", axis(params.geometry.y)}, {"jitter", jitter}};
}

absl::StatusOr<Json> Decode(const Json& request) {
  std::vector<uint8_t> file;
  Load(request.at("file"), file);
  GG_ASSIGN_OR_RETURN(const ImageInfo info, ProbeImage(file));
  const auto box = request.value("region", std::vector<int>{0, 0, info.width, info.height});
  Image image;
  GG_RETURN_IF_ERROR(DecodeImage(file, {box.at(0), box.at(1), box.at(2), box.at(3)}, image));
  Save(request.at("out"), image.pixels);
  return Json{{"shape", {image.height, image.width, image.channels}}};
}

absl::StatusOr<Json> Draw(const Json& request) {
  Json all = Json::array();
  for (SampleId id = 0; id < request.at("count").get<SampleId>(); ++id) {
    all.push_back(ParamsOf(request, {request.at("width"), request.at("height")}, id));
  }
  return Json{{"params", all}};
}

absl::StatusOr<Json> Transform(const Json& request) {
  std::vector<uint8_t> record;
  Load(request.at("file"), record);
  const auto decoder = DecoderOf(request);
  const SampleShape shape = decoder->shape();
  std::vector<float> x(shape.bytes());
  GG_RETURN_IF_ERROR(decoder->Decode(record, request.at("id"), request.at("epoch"),
                                     *decoder->MakeScratch(), absl::MakeSpan(x), {}));
  Save(request.at("out"), x);
  ImageSize size{StoredShape(request).width, StoredShape(request).height};
  if (!request.contains("pixels")) {
    GG_ASSIGN_OR_RETURN(const ImageInfo info, ProbeImage(record));
    size = {info.width, info.height};
  }
  return Json{{"shape", {shape.channels, shape.height, shape.width}},
              {"params", ParamsOf(request, size, request.at("id"))}};
}

double ThreadSeconds() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) + 1e-9 * static_cast<double>(now.tv_nsec);
}

absl::StatusOr<Json> Time(const Json& request) {
  const auto decoder = DecoderOf(request);
  const auto scratch = decoder->MakeScratch();
  const auto files = request.at("files").get<std::vector<std::string>>();
  const uint64_t epoch = request.at("epoch");
  std::vector<uint8_t> record;
  std::vector<float> x(decoder->shape().bytes());
  const double start = ThreadSeconds();
  for (SampleId id = 0; id < files.size(); ++id) {
    Load(files[id], record);
    GG_RETURN_IF_ERROR(
        Annotate(decoder->Decode(record, id, epoch, *scratch, absl::MakeSpan(x), {}), files[id]));
  }
  return Json{{"seconds", ThreadSeconds() - start}};
}

absl::StatusOr<Json> Answer(const Json& request) {
  const std::string op = request.at("op");
  if (op == "decode") return Decode(request);
  if (op == "draw") return Draw(request);
  if (op == "transform") return Transform(request);
  if (op == "time") return Time(request);
  Fail("unknown op " + op);
}

}  // namespace
}  // namespace gg::bench

int main() {
  using gg::bench::Json;
  try {
    for (std::string line; std::getline(std::cin, line);) {
      const absl::StatusOr<Json> answer = gg::bench::Answer(Json::parse(line));
      const Json json =
          answer.ok() ? *answer : Json{{"error", std::string(answer.status().message())}};
      std::cout << json.dump() << std::endl;  // flushed: the other end waits for it
    }
  } catch (const Json::exception& error) {
    gg::bench::Fail(error.what());
  }
}
