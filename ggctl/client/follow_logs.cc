// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/follow_logs.h"

#include <streambuf>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "core/sync.h"

namespace gg {

// What one thread writes, until another one takes it.
class LogsAside::Lines : public std::streambuf {
 public:
  std::string Take() {
    MutexLock lock(&mu_);
    return std::exchange(text_, "");
  }

 protected:
  int_type overflow(int_type c) override {
    const char character = traits_type::to_char_type(c);
    return xsputn(&character, 1) == 1 ? c : traits_type::eof();
  }
  std::streamsize xsputn(const char* text, std::streamsize size) override {
    MutexLock lock(&mu_);
    text_.append(text, static_cast<size_t>(size));
    return size;
  }

 private:
  Mutex mu_;
  std::string text_ ABSL_GUARDED_BY(mu_);
};

LogsAside::LogsAside(const Session& session, const gossipgrad::v1::Job& job)
    : to_(session),
      out_lines_(std::make_unique<Lines>()),
      err_lines_(std::make_unique<Lines>()),
      out_(out_lines_.get()),
      err_(err_lines_.get()),
      client_(session.Client()),
      thread_([this, job] {
        Session aside = to_;
        aside.out = &out_;
        aside.err = &err_;
        FollowLogs(aside, client_, job);
      }) {}

LogsAside::~LogsAside() {
  client_.Shutdown();
  if (thread_.joinable()) thread_.join();
}

void LogsAside::Show() {
  *to_.err << err_lines_->Take() << std::flush;
  *to_.out << out_lines_->Take() << std::flush;
}

void LogsAside::ShowRest() {
  thread_.join();
  Show();
}

}  // namespace gg
