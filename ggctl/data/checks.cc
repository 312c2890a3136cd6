// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/checks.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/spec/data_paths.h"
#include "ggctl/data/access.h"
#include "ggctl/data/survey.h"
#include "worker/data/sample_decoder.h"

namespace gg {
namespace {

constexpr char kDataPathField[] = "spec.data.path";
constexpr absl::Duration kDecodeTimeout = absl::Seconds(2);
// A submission does not wait for the index of a large set that no worker may ever use.
constexpr absl::Duration kSubmitOpenTimeout = absl::Seconds(3);

// Without making the samples, which may take gigabytes.
DataFindings CheckSyntheticData(const DataSpec& data) {
  MemoryDataset empty;
  empty.shape = {data.shape[0], data.shape[1], data.shape[2]};
  empty.classes = data.classes;
  DataFindings found;
  const auto decoder = SampleDecoder::Make(data, empty, Split::kTrain, /*seed=*/0);
  if (!decoder.ok())
    found.errors.push_back({"spec.data", std::string(decoder.status().message()), ""});
  return found;
}

void ReportBadRecords(const JobSpec& job, const DataSurvey& survey, DataFindings& found) {
  if (survey.bad_count == 0) return;
  const std::string message =
      absl::StrCat("bad record ", ToString(survey.bad.front()), " (", survey.bad_count, " of the ",
                   survey.train.checked + survey.test.checked, " checked)");
  const char* const list = "`ggctl data inspect --all` finds them all";
  if (job.data.bad_records == "fail") {
    found.errors.push_back(
        {kDataPathField, message,
         absl::StrCat("fix or remove such files, or set data.bad_records: skip; ", list)});
  } else if ((survey.bad_count - 1) / job.workers.max >= job.data.max_bad_records) {
    found.errors.push_back({"spec.data.max_bad_records", message,
                            absl::StrCat("raise the limit, or fix or remove such files; ", list)});
  } else {
    found.warnings.push_back({kDataPathField, message, absl::StrCat("they are skipped; ", list)});
  }
}

DataFindings CheckDataFiles(const JobSpec& job, DataCheck mode) {
  DataFindings found;
  const absl::StatusOr<OpenedData> data = OpenDataOfJob(
      job, mode == DataCheck::kSubmit ? kSubmitOpenTimeout : absl::InfiniteDuration());
  if (absl::IsDeadlineExceeded(data.status())) return found;
  if (!data.ok()) {
    found.errors.push_back({kDataPathField, std::string(data.status().message()), ""});
    return found;
  }
  // The workers of a run report these as events, which its progress shows.
  if (mode != DataCheck::kRun) {
    for (const DataWarning& warning : data->warnings)
      found.warnings.push_back({warning.field, warning.message, warning.remedy});
  }
  const absl::StatusOr<DataSurvey> survey =
      SurveyData(job.data, *data, {.seed = job.train.seed, .timeout = kDecodeTimeout});
  if (!survey.ok()) {
    found.errors.push_back({"spec.data", std::string(survey.status().message()), ""});
    return found;
  }
  found.facts = {.input = survey->input, .outputs = data->train->classes};
  ReportBadRecords(job, *survey, found);
  if (data->train->size() < job.workers.max) {
    found.errors.push_back(
        {"spec.workers.max",
         absl::StrCat("each worker needs at least one sample, got ", data->train->size(),
                      " for up to ", job.workers.max, " workers"),
         "use fewer workers"});
  }
  return found;
}

DataFindings CheckJobData(const JobSpec& job, DataCheck mode) {
  if (job.data.format == "synthetic") return CheckSyntheticData(job.data);
  const std::string absent = mode == DataCheck::kRun ? "" : AbsentDataPath(job.data);
  DataFindings found;
  if (absent.empty()) {
    found = CheckDataFiles(job, mode);
  } else if (mode == DataCheck::kValidate) {
    const bool url = IsUrl(absent);
    found.warnings.push_back(
        {absent == job.data.path ? kDataPathField : "spec.data.test_path",
         absl::StrCat(DisplayPath(absent), url ? " is a URL" : " is not on this machine",
                      "; the data was not checked"),
         url ? "`ggctl data inspect -f FILE` fetches and checks it"
             : "every worker needs the data at this path"});
  }
  if (mode != DataCheck::kSubmit) return found;
  if (found.facts.has_value()) found.facts->binding = false;
  for (FieldError& error : std::exchange(found.errors, {})) {
    error.message = absl::StrCat("on this machine: ", error.message);
    found.warnings.push_back(std::move(error));
  }
  return found;
}

}  // namespace

const DataFindings& DataChecker::Check(const JobSpec& job, DataCheck mode) {
  const bool known = job_.has_value() && mode == mode_ && job.data == job_->data &&
                     job.model.loss == job_->model.loss && job.train.seed == job_->train.seed &&
                     job.workers.max == job_->workers.max && job.checkpoint == job_->checkpoint;
  if (!known) {
    findings_ = CheckJobData(job, mode);
    job_ = job;
    mode_ = mode;
  }
  return findings_;
}

}  // namespace gg
