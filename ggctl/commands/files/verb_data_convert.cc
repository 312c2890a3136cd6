// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "ggctl/commands/seed_option.h"
#include "ggctl/commands/table_options.h"
#include "ggctl/commands/verb.h"
#include "ggctl/data/access.h"
#include "ggctl/data/convert.h"
#include "ggctl/data/progress_line.h"
#include "ggctl/data/survey_view.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;

// Of a shard, and of the cache for a remote source.
constexpr int64_t kMaxConvertMib = int64_t{1} << 24;

struct DataConvertOptions {
  std::string source, directory, output, encoding;
  std::vector<std::string> answer_columns;
  int64_t shard_mib = ConvertOptions().shard_bytes >> 20;
  ConvertOptions convert;
};

absl::StatusOr<ConvertResult> ConvertWithProgress(Session& session, const OpenedData& data,
                                                  const DataConvertOptions& options) {
  RecordProgressLine line(*session.err, session.err_terminal.is_terminal, "Converted");
  ConvertOptions convert = options.convert;
  convert.shard_bytes = options.shard_mib << 20;
  convert.progress = [&](int64_t done, int64_t total) { line.Update(done, total); };
  return ConvertToShards(data, options.directory, convert);
}

void ShowConverted(Session& session, const DataConvertOptions& options, const OpenedData& data,
                   const ConvertResult& result) {
  Json section = {{"format", "webdataset"}, {"path", AbsoluteDataPath(options.directory)}};
  if (data.train->shape.channels == 1) section["transform"] = {{"grayscale", true}};
  if (IsDocument(options.output)) {
    const auto split = [](const ConvertedSplit& s) {
      return Json{{"samples", s.samples}, {"shards", s.shards}, {"bytes", s.bytes}};
    };
    WriteDocument(session,
                  {{"train", split(result.train)},
                   {"test", split(result.test)},
                   {"held_out", data.held_out},
                   {"resumed_shards", result.resumed_shards},
                   {"bad_records", BadRecordsToJson(result.bad_count(), result.bad)},
                   {"data", section}},
                  options.output);
    return;
  }
  for (const UnreadableRecord& bad : result.bad)
    session.Warn(absl::StrCat("skipped bad record ", ToString(bad)));
  if (const int64_t more = result.bad_count() - std::ssize(result.bad); more > 0)
    session.Hint(absl::StrCat("... and ", more, " more"));
  if (result.resumed_shards > 0)
    session.Hint(absl::StrCat("Resumed after ", result.resumed_shards, " complete shards."));
  session.Hint(
      absl::StrCat("Wrote ", result.train.samples, " training and ", result.test.samples,
                   data.held_out ? " held-out" : "", " test samples in ",
                   result.train.shards + result.test.shards, " shards (",
                   FormatBytes(static_cast<double>(result.train.bytes + result.test.bytes)),
                   "). For the job file:"));
  session.Print(JsonToYaml(WithEscapedVariables({{"data", section}})));
}

absl::Status ConvertData(Session& session, const DataConvertOptions& options) {
  DataSpec spec;
  spec.format = "auto";
  spec.path = AbsoluteDataPath(options.source);
  spec.encoding = options.encoding;
  spec.answer_columns = options.answer_columns;
  // Records are read in shuffled order, so a bounded cache would fetch a shard for each of them.
  spec.cache_mib = kMaxConvertMib;
  GG_RETURN_IF_ERROR(CheckOutsideSource(spec.path, options.directory));
  GG_ASSIGN_OR_RETURN(const OpenedData data, OpenDataWithoutJob(spec, options.convert.seed));
  for (const DataWarning& warning : data.warnings) session.Warn(DataWarningLine(warning));
  GG_ASSIGN_OR_RETURN(const ConvertResult result, ConvertWithProgress(session, data, options));
  ShowConverted(session, options, data, result);
  return absl::OkStatus();
}

// Codes that speak of jobs and coordinators would mislead scripts here.
ExitCode ConvertExitCode(const absl::Status& status) {
  if (absl::IsAlreadyExists(status) || absl::IsAborted(status)) return ExitCode::kConflict;
  if (absl::IsPermissionDenied(status)) return ExitCode::kDenied;
  return absl::IsResourceExhausted(status) ? ExitCode::kGeneral : ExitCode::kUsage;
}

}  // namespace

Action AddDataConvert(CLI::App& app) {
  auto options = std::make_shared<DataConvertOptions>();
  app.add_option("src", options->source, "Data directory, file or URL, with brace ranges")
      ->required()
      ->check(RefuseEmpty);
  app.add_option("out_dir,--out", options->directory,
                 "Empty directory for the shards, or that of an interrupted run to resume")
      ->required()
      ->check(RefuseEmpty);
  CLI::Option* const size =
      app.add_option("--shard-size", options->shard_mib, "Largest size of a shard, in MiB")
          ->check(CLI::Range(int64_t{1}, kMaxConvertMib))
          ->capture_default_str();
  app.add_option("--samples-per-shard", options->convert.samples_per_shard,
                 "Samples in each shard, instead of --shard-size")
      ->check(AtLeast(1))
      ->excludes(size);
  AddAnswerOption(app, &options->answer_columns);
  AddEncodingOption(app, &options->encoding);
  AddSeedOption(app, &options->convert.seed, "Seed for the shuffle and for a held-out test split");
  app.add_flag("--skip-bad", options->convert.skip_bad,
               "Skip and list records that cannot be decoded, instead of failing");
  AddOutput(app, &options->output, {kJsonForm, kYamlForm});
  return [options](Session& session) {
    const absl::Status status = ConvertData(session, *options);
    return status.ok() ? ExitCode::kOk
                       : session.Fail(ConvertExitCode(status), std::string(status.message()));
  };
}

}  // namespace gg
