// SPDX-License-Identifier: Apache-2.0
#include "web/answer.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "web/static_files.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using Json = nlohmann::ordered_json;
using ::testing::HasSubstr;
using ::testing::Not;

class FakeView final : public ClusterView {
 public:
  FakeView() {
    for (const char* name : {"new", "old"}) {
      v1::Job& job = jobs.emplace_back();
      job.set_id(std::string("j-") + name);
      job.mutable_spec()->set_name(name);
      job.set_state(v1::JOB_STATE_RUNNING);
      job.mutable_created()->set_seconds(name == std::string("new") ? 200 : 100);
    }
  }
  absl::StatusOr<std::vector<v1::Job>> BriefJobs() override {
    if (!down.ok()) return down;
    return jobs;
  }
  absl::StatusOr<v1::GetJobResponse> FindJob(const v1::GetJobRequest& request) override {
    const auto job = Named(request.name());
    if (!job.ok()) return job.status();
    v1::GetJobResponse response;
    *response.mutable_job() = *job;
    return response;
  }
  absl::StatusOr<v1::Job> Named(const std::string& name) const {
    for (const v1::Job& job : jobs) {
      if (job.spec().name() == name || job.id() == name) return job;
    }
    return absl::NotFoundError("no job has the name or id " + name);
  }
  absl::StatusOr<v1::JobHistory> History(const std::string& job) override {
    const auto found = Named(job);
    if (!found.ok()) return found.status();
    v1::JobHistory history;
    history.set_job_id(found->id());
    v1::HistoryPoint* point = history.add_points();
    point->mutable_time()->set_seconds(100);
    point->set_step(3);
    point->set_loss(std::nan(""));
    point->set_staleness_steps(-1);
    point->set_samples_per_second(5);
    v1::WorkerTrack* track = history.add_workers();
    track->set_worker_id("w");
    track->add_step_seconds(0.1f);
    track->add_data_seconds(-1);
    return history;
  }
  absl::StatusOr<v1::ListWorkersResponse> Workers(const v1::ListWorkersRequest& request) override {
    asked = request.workers();
    v1::ListWorkersResponse response;
    response.add_workers()->set_worker_id("w10");
    response.add_workers()->set_worker_id("w2");
    if (request.has_workers()) response.mutable_counts()->set_matching(7);
    return response;
  }
  absl::StatusOr<v1::GetServerInfoResponse> Server() override {
    v1::GetServerInfoResponse info;
    info.set_version("1.2.3");
    info.set_not_ready(not_ready);
    return info;
  }
  std::vector<v1::Job> jobs;
  v1::WorkerQuery asked;
  absl::Status down;
  std::string not_ready;
};

class AnswerTest : public testing::Test {
 protected:
  HttpReply Get(const std::string& path, const std::string& query = "") {
    return Answer({path, query, "localhost:7071", ""}, {}, &view_);
  }
  Json Read(const std::string& path, const std::string& query = "") {
    const HttpReply reply = Get(path, query);
    EXPECT_EQ(reply.code, 200) << reply.body;
    return Json::parse(reply.body, nullptr, false);
  }
  static std::string HeaderOf(const HttpReply& reply, const std::string& name) {
    const auto header = std::find_if(reply.headers.begin(), reply.headers.end(),
                                     [&](const auto& h) { return h.first == name; });
    return header == reply.headers.end() ? "" : header->second;
  }
  FakeView view_;
};

TEST_F(AnswerTest, AQuerySelectsAPageOfWorkers) {
  const Json page =
      Read("/api/v1/workers", "limit=2&offset=99999999999&match=a+b%3A%ff%4&order=worst");
  EXPECT_EQ(view_.asked.limit(), 2u);
  EXPECT_EQ(view_.asked.offset(), UINT32_MAX);
  EXPECT_THAT(view_.asked.match(), testing::AllOf(testing::StartsWith("a b:"),
                                                  testing::EndsWith("%4"), Not(HasSubstr("\xff"))));
  EXPECT_TRUE(view_.asked.worst_first());
  EXPECT_EQ(page["items"][0]["name"], "w10");  // in the coordinator's order
  EXPECT_EQ(page["worker_counts"]["matching"], 7);
  EXPECT_FALSE(Read("/api/v1/workers").contains("worker_counts"));
  EXPECT_EQ(Get("/api/v1/workers", "limit=-1").code, 400);
  EXPECT_EQ(Get("/api/v1/jobs/new", "order=best").code, 400);
}

TEST_F(AnswerTest, ThePageAndItsFilesAreInTheProgram) {
  const HttpReply page = Get("/");
  EXPECT_EQ(page.code, 200);
  EXPECT_EQ(page.content_type, "text/html; charset=utf-8");
  EXPECT_THAT(page.body, HasSubstr("<!doctype html>"));
  EXPECT_EQ(page.body, Get("/index.html").body);
  for (const EmbeddedFile& file : EmbeddedFiles()) {
    const HttpReply reply = Get(std::string("/") + file.name);
    EXPECT_EQ(reply.code, 200) << file.name;
    EXPECT_EQ(reply.body.size(), static_cast<size_t>(file.end - file.begin)) << file.name;
    EXPECT_NE(reply.content_type, "application/octet-stream") << file.name;
  }
  EXPECT_EQ(Get("/nothing.js").code, 404);
  EXPECT_EQ(Get("/../answer.cc").code, 404);
}

TEST_F(AnswerTest, AFileThatTheBrowserHasIsNotSentAgain) {
  const std::string etag = HeaderOf(Get("/"), "ETag");
  ASSERT_FALSE(etag.empty());
  const HttpReply again = Answer({"/", "", "localhost", etag}, {}, &view_);
  EXPECT_EQ(again.code, 304);
  EXPECT_EQ(again.body, "");
  EXPECT_EQ(Answer({"/", "", "localhost", "\"other\""}, {}, &view_).code, 200);
}

TEST_F(AnswerTest, EveryAnswerForbidsForeignScriptsAndFrames) {
  for (const char* path : {"/", "/api/v1/jobs", "/api/v1/jobs/x", "/nothing"}) {
    const HttpReply reply = Get(path);
    const std::string policy = HeaderOf(reply, "Content-Security-Policy");
    EXPECT_THAT(policy, HasSubstr("default-src 'none'")) << path;
    EXPECT_THAT(policy, HasSubstr("frame-ancestors 'none'")) << path;
    EXPECT_THAT(policy, Not(HasSubstr("unsafe"))) << path;
    EXPECT_EQ(HeaderOf(reply, "X-Content-Type-Options"), "nosniff") << path;
  }
  EXPECT_EQ(HeaderOf(Get("/api/v1/jobs"), "Cache-Control"), "no-store");
}

TEST_F(AnswerTest, ListsAreInTheOrderOfGgctlGet) {
  const Json jobs = Read("/api/v1/jobs");
  EXPECT_EQ(jobs["kind"], "JobList");
  ASSERT_EQ(jobs["items"].size(), 2u);
  EXPECT_EQ(jobs["items"][0]["metadata"]["name"], "old");
  const Json workers = Read("/api/v1/workers");
  EXPECT_EQ(workers["kind"], "WorkerList");
  EXPECT_EQ(workers["items"][0]["name"], "w2");
}

TEST_F(AnswerTest, AJobByNameOrIdWithHistoryAndPartners) {
  EXPECT_EQ(Read("/api/v1/jobs/old")["status"]["state"], "Running");
  EXPECT_EQ(Read("/api/v1/jobs/j-old")["metadata"]["name"], "old");
  const Json history = Read("/api/v1/jobs/old/history");
  EXPECT_EQ(history["job_id"], "j-old");
  const Json& point = history["points"][0];
  EXPECT_EQ(point["time"], "1970-01-01T00:01:40.000Z");
  EXPECT_EQ(point["step"], 3);
  EXPECT_TRUE(point["loss"].is_null());
  EXPECT_TRUE(point["staleness_steps"].is_null());
  EXPECT_EQ(point["samples_per_second"], 5);
  EXPECT_EQ(history["workers"][0]["step_seconds"], Json::array({0.1}));
  EXPECT_EQ(history["workers"][0]["data_seconds"], Json::array({nullptr}));
  EXPECT_EQ(history["workers_left_out"], 0);
  EXPECT_TRUE(Read("/api/v1/jobs/old/partners", "from=3&steps=2")["workers"].empty());
}

TEST_F(AnswerTest, SaysOnRequestWhichFieldsMatter) {
  using ::testing::Contains;
  v1::JobSpec& spec = *view_.jobs[0].mutable_spec();
  spec.mutable_script()->add_command("python");
  spec.mutable_checkpoint()->set_keep(17);
  EXPECT_FALSE(Read("/api/v1/jobs/new").contains("fields"));
  const Json fields = Read("/api/v1/jobs/new", "fields=1")["fields"];
  const auto at_default = fields["at_default"].get<std::vector<std::string>>();
  EXPECT_THAT(at_default, Contains("spec.exchange.schedule"));
  EXPECT_THAT(at_default, Not(Contains("spec.checkpoint.keep")));
  EXPECT_THAT(at_default, Not(Contains("spec.script.command")));
  const auto unused = fields["unused"].get<std::vector<std::string>>();
  EXPECT_THAT(unused, Contains("spec.exchange.elastic_beta"));
  EXPECT_THAT(unused, Not(Contains("spec.exchange.schedule")));
}

TEST_F(AnswerTest, TellsWhetherTheServerIsReady) {
  EXPECT_EQ(Read("/api/v1/server")["ready"], true);
  EXPECT_EQ(Read("/api/v1/server")["version"], "1.2.3");
  view_.not_ready = "disk is full";
  EXPECT_EQ(Read("/api/v1/server")["ready"], false);
  EXPECT_EQ(Read("/api/v1/server")["not_ready"], "disk is full");
}

TEST_F(AnswerTest, ErrorsAreSentencesWithTheRightCode) {
  const auto error = [&](const HttpReply& reply, int code) {
    EXPECT_EQ(reply.code, code);
    EXPECT_EQ(reply.content_type, "application/json; charset=utf-8");
    return Json::parse(reply.body, nullptr, false)["error"].get<std::string>();
  };
  EXPECT_THAT(error(Get("/api/v1/jobs/nobody"), 404), HasSubstr("nobody"));
  EXPECT_THAT(error(Get("/api/v1/jobs/nobody/history"), 404), HasSubstr("nobody"));
  EXPECT_THAT(error(Get("/api/v1/jobs/old/logs"), 404), HasSubstr("history"));
  EXPECT_THAT(error(Get("/api/v1/what"), 404), HasSubstr("workers"));
  EXPECT_THAT(error(Get("/api/v1/jobs/old/partners", "from=x"), 400), HasSubstr("from"));
  EXPECT_THAT(error(Get("/api/v1/jobs/old/partners", "steps=-1"), 400), HasSubstr("steps"));
  for (const char* path : {"/api/v1/jobs/\xff", "/api/v1/jobs/old/history\xc3", "/\xfe.js"})
    EXPECT_THAT(error(Get(path), 400), HasSubstr("UTF-8"));
  view_.down = absl::UnavailableError("cannot reach the coordinator");
  EXPECT_THAT(error(Get("/api/v1/jobs"), 503), HasSubstr("cannot reach"));
}

TEST_F(AnswerTest, AForeignNameThatLeadsHereIsNotServed) {
  for (const char* path : {"/", "/api/v1/jobs"}) {
    const HttpReply reply = Answer({path, "", "evil.example:7071", ""}, {}, &view_);
    EXPECT_EQ(reply.code, 421);
    EXPECT_THAT(reply.body, Not(HasSubstr("j-old")));
  }
  EXPECT_EQ(Answer({"/", "", "gg.example", ""}, {"gg.example"}, &view_).code, 200);
}

TEST_F(AnswerTest, WhereConnectionsAreSecuredOnlyTheWayToThePageIsShown) {
  const HttpReply page = AnswerSecured({"/", "", "localhost", ""});
  EXPECT_EQ(page.code, 200);
  EXPECT_THAT(page.body, HasSubstr("ggctl ui"));
  EXPECT_EQ(AnswerSecured({"/api/v1/jobs", "", "localhost", ""}).code, 404);
}

TEST(ScriptAnswerTest, HasLoggedNumbersButNoValuesOfTheEnvironment) {
  FakeView view;
  v1::Job& job = view.jobs.front();
  job.mutable_spec()->mutable_script()->add_command("python");
  (*job.mutable_spec()->mutable_script()->mutable_env())["HF_TOKEN"] = "hf_4711";
  (*job.mutable_progress()->mutable_logged())["reward"] = -1.5;
  (*job.mutable_progress()->mutable_logged())["norm"] = std::nan("");
  HttpRequest request;
  request.host = "localhost";
  for (const char* path : {"/api/v1/jobs", "/api/v1/jobs/new"}) {
    request.path = path;
    const std::string body = Answer(request, {}, &view).body;
    EXPECT_THAT(body, HasSubstr(R"("logged":{"norm":null,"reward":-1.5})"));
    EXPECT_THAT(body, HasSubstr("HF_TOKEN"));
    EXPECT_THAT(body, Not(HasSubstr("hf_4711")));
  }
  request.path = "/api/v1/jobs/old";
  EXPECT_THAT(Answer(request, {}, &view).body, Not(HasSubstr("logged")));
}

}  // namespace
}  // namespace gg
