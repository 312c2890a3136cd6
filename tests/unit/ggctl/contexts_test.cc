// SPDX-License-Identifier: Apache-2.0
// The clusters that a user has named, and which one a command is for.
#include "ggctl/client/contexts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <string>
#include <thread>
#include <vector>

#include "platform/file_lock.h"
#include "tests/unit/ggctl/golden.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

constexpr char kFile[] =
    "current: lab\n"
    "contexts:\n"
    "  lab: {server: \"lab:7070\", tls: certs/ada, request-timeout: 30s}\n"
    "  home: {server: \"home:7070\"}\n";

TEST(Contexts, AFileReadsBackAsItIsWritten) {
  const auto contexts = ParseContexts(kFile, "/etc/gg");
  ASSERT_TRUE(contexts.ok()) << contexts.status();
  EXPECT_EQ(contexts->current, "lab");
  EXPECT_EQ(contexts->by_name.at("lab"), (Context{"lab:7070", "/etc/gg/certs/ada", "30s"}));
  const auto again = ParseContexts(ContextsToJson(*contexts).dump(), "/elsewhere");
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->by_name, contexts->by_name);
  EXPECT_EQ(again->current, "lab");
  EXPECT_TRUE(ParseContexts("", "").ok());
}

TEST(Contexts, AMistakeIsToldWithItsLine) {
  for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
           {"curent: lab\n", "line 1: unknown key \"curent\"; did you mean \"current\"?"},
           {"contexts:\n  a: {sever: x}\n",
            "line 2: unknown key \"sever\"; did you mean \"server\"?"},
           {"contexts:\n  a: {server: x}\n", "line 2: server: expected host:port"},
           {"contexts:\n  a: {request-timeout: soon}\n", "request-timeout: expected a time"},
           {"contexts: [a]\n", "line 1: expected a mapping, got a list"},
           {"kind: TrainingJob\n", "expected gossipgrad.dev/v1 Config"},
           {"a: b: c\n", "line 1: "}}) {
    const auto contexts = ParseContexts(text, "");
    EXPECT_THAT(std::string(contexts.status().message()), HasSubstr(message)) << text;
  }
}

class ContextFileTest : public VerbsTest {
 protected:
  void SetUp() override {
    VerbsTest::SetUp();
    file_ = ::testing::TempDir() + "/gg-contexts-" + std::to_string(getpid()) + "/deep/ggctl.yaml";
    setenv("GGCTL_CONFIG", file_.c_str(), 1);
  }
  void TearDown() override {
    for (const char* name : {"GGCTL_CONTEXT", "GGCTL_SERVER", "GGCTL_CONFIG"}) unsetenv(name);
    std::filesystem::remove_all(std::filesystem::path(file_).parent_path().parent_path());
  }
  // Without --server.
  int Bare(const std::vector<std::string>& arguments) {
    result_ = gg::Ggctl(arguments);
    return result_.code;
  }

  std::string file_;
};

TEST_F(ContextFileTest, ContextsAreMadeUsedAndForgotten) {
  EXPECT_EQ(Bare({"config", "get-contexts"}), 0);
  EXPECT_THAT(err(), HasSubstr("config set-context NAME"));
  EXPECT_EQ(Bare({"config", "set-context", "here", "--server", server_}), 0) << err();
  EXPECT_EQ(out(), "context/here set\n");
  EXPECT_EQ(
      Bare({"config", "set-context", "gone", "--server", "127.0.0.1:1", "--request-timeout", "1s"}),
      0);
  EXPECT_EQ(Bare({"config", "get-contexts"}), 0);
  EXPECT_EQ(out(), "NAME  CURRENT  SERVER" + std::string(server_.size() - 4, ' ') +
                       "TLS     REQUEST-TIMEOUT\n"
                       "gone  -        127.0.0.1:1" +
                       std::string(server_.size() - 9, ' ') + "<none>  1s\nhere  *        " +
                       server_ + "  <none>  <none>\n");
  // The first one that is made is used.
  EXPECT_EQ(Bare({"get", "jobs"}), 0) << err();
  EXPECT_EQ(Bare({"get", "jobs", "--context", "gone"}), 7);
  EXPECT_EQ(Bare({"config", "use-context", "gone"}), 0);
  EXPECT_EQ(Bare({"config", "current-context"}), 0);
  EXPECT_EQ(out(), "gone\n");
  EXPECT_EQ(Bare({"get", "jobs"}), 7);
  EXPECT_EQ(Bare({"config", "delete-context", "gone"}), 0);
  EXPECT_EQ(Bare({"config", "current-context"}), 4);
  EXPECT_EQ(Bare({"config", "view", "-o", "json"}), 0);
  EXPECT_EQ(nlohmann::json::parse(out())["contexts"]["here"]["server"], server_);
}

TEST_F(ContextFileTest, ALinkToSettingsElsewhereStaysOne) {
  namespace fs = std::filesystem;
  const fs::path folder = fs::path(file_).parent_path();
  fs::create_directories(folder);
  fs::create_symlink("../dotfiles/ggctl.yaml", file_);  // which is not there yet
  for (const char* name : {"one", "two"})
    EXPECT_EQ(Bare({"config", "set-context", name, "--server", server_}), 0) << err();
  EXPECT_TRUE(fs::is_symlink(file_));
  EXPECT_THAT(Slurp((folder / "../dotfiles/ggctl.yaml").string()), HasSubstr("two:"));
}

TEST_F(ContextFileTest, WhoChangeItAtTheSameTimeLoseNothing) {
  constexpr int kEach = 8;
  const auto add = [&](const std::string& name) {
    for (int i = 0; i < kEach; ++i) {
      const absl::Status added = ChangeContexts(file_, [&](Contexts* contexts) {
        contexts->by_name[name + std::to_string(i)].server = server_;
        return absl::OkStatus();
      });
      EXPECT_TRUE(added.ok()) << added;
    }
  };
  std::vector<std::thread> writers;
  for (const char* name : {"a", "b", "c", "d"}) writers.emplace_back(add, name);
  for (std::thread& writer : writers) writer.join();
  EXPECT_EQ(ReadContexts(file_)->by_name.size(), writers.size() * kEach);
  EXPECT_FALSE(std::filesystem::exists(file_ + ".lock"));
}

TEST_F(ContextFileTest, ALockThatIsHeldIsAnErrorThatNamesTheFile) {
  std::filesystem::create_directories(std::filesystem::path(file_).parent_path());
  const auto held = FileLock::Take(file_, absl::ZeroDuration());
  ASSERT_TRUE(held.ok()) << held.status();
  const absl::Status second = FileLock::Take(file_, absl::ZeroDuration()).status();
  EXPECT_EQ(second.code(), absl::StatusCode::kAborted);
  EXPECT_THAT(std::string(second.message()), HasSubstr(file_));
}

TEST_F(ContextFileTest, WhatStandsNearerCountsMore) {
  EXPECT_EQ(Bare({"config", "set-context", "gone", "--server", "127.0.0.1:1"}), 0);
  EXPECT_EQ(Bare({"config", "set-context", "here", "--server", server_}), 0);
  const std::vector<std::string> get = {"get", "jobs", "--request-timeout", "1s"};
  EXPECT_EQ(Bare(get), 7) << "the context in use";
  setenv("GGCTL_CONTEXT", "here", 1);
  EXPECT_EQ(Bare(get), 0) << "a variable before the file";
  setenv("GGCTL_SERVER", "127.0.0.1:1", 1);
  EXPECT_EQ(Bare(get), 7) << "a server before a context";
  EXPECT_EQ(Bare(Joined(get, {"--context", "here"})), 0) << "a flag before variables";
  EXPECT_EQ(Bare(Joined(get, {"--context=gone", "--server=" + server_})), 0)
      << "of flags the server";
}

TEST_F(ContextFileTest, ABrokenFileIsTheTroubleOfWhoConnects) {
  EXPECT_EQ(Bare({"config", "set-context", "here", "--server", server_}), 0);
  EXPECT_EQ(Bare({"get", "jobs", "--context", "heer"}), 2);
  EXPECT_THAT(err(), HasSubstr("no context \"heer\"; did you mean \"here\"?"));
  std::ofstream(file_) << "contexts: 7\n";
  EXPECT_EQ(Bare({"get", "jobs"}), 2);
  EXPECT_THAT(err(), HasSubstr(file_ + ": line 1: expected a mapping"));
  EXPECT_EQ(Bare({"explain", "spec.train.epochs"}), 0) << err();
  EXPECT_EQ(Ggctl({"get", "jobs"}), 0) << err();
}

TEST(ChooseConnection, AServerThatIsNamedGetsNoCertificateOfAnotherOne) {
  const std::string file = ::testing::TempDir() + "/gg-choose-" + std::to_string(getpid());
  std::ofstream(file) << kFile;
  ConnectionWishes wishes;
  wishes.file = file;
  EXPECT_EQ(ChooseConnection(wishes)->server, "lab:7070");
  wishes.environment.tls = "/mine";
  EXPECT_EQ(ChooseConnection(wishes)->tls, "/mine");
  wishes.environment.tls.clear();
  wishes.flags.server = "other:7070";
  EXPECT_EQ(*ChooseConnection(wishes), (Context{"other:7070", "", ""}));
  wishes.context_flag = "lab";
  EXPECT_EQ(ChooseConnection(wishes)->server, "other:7070");
  EXPECT_THAT(ChooseConnection(wishes)->tls, HasSubstr("certs/ada"));
  std::filesystem::remove(file);
}

TEST(ContextsTest, AForwardedPortTakesNoOthersPlace) {
  Contexts contexts;
  contexts.by_name["own"] = {"10.0.0.1:7070", "", ""};
  EXPECT_THAT(contexts.SetForwarded("own", "127.0.0.1:1", "").ToString(),
              HasSubstr("points to 10.0.0.1:7070 and is left unchanged"));
  EXPECT_EQ(contexts.by_name["own"].server, "10.0.0.1:7070");
  for (const char* address : {"127.0.0.1:1", "127.0.0.1:2"}) {
    EXPECT_TRUE(contexts.SetForwarded("lab", address, "/certs").ok());
    EXPECT_EQ(contexts.by_name["lab"], (Context{address, "/certs", ""}));
  }
  // It leads nowhere when the forwarding has ended.
  EXPECT_EQ(contexts.current, "");
}

TEST(ParseContexts, TakesOtherSpellingsOfKeysButEachOnce) {
  const auto contexts = ParseContexts("Contexts: {myLab: {requestTimeout: 3s}}", "/");
  ASSERT_TRUE(contexts.ok()) << contexts.status();
  EXPECT_EQ(contexts->by_name.at("myLab").request_timeout, "3s");
  for (const char* twice : {"contexts: {a: {}, a: {}}", "contexts: {a: {tls: x, TLS: y}}"}) {
    EXPECT_THAT(std::string(ParseContexts(twice, "/").status().message()),
                HasSubstr("given twice"));
  }
}

}  // namespace
}  // namespace gg
