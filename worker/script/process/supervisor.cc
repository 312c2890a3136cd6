// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/supervisor.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstddef>
#include <cstring>
#include <utility>

namespace gg {
namespace {

constexpr int kSupervisorTimeoutMs = 5000;

// The supervisor is a fork of a process with threads, so it must not allocate.
void KillOwnChildren() {
  const Descriptor all(open("/proc", O_RDONLY | O_DIRECTORY));
  alignas(dirent64) char entries[4096];
  for (int64_t size = 0;
       (size = syscall(SYS_getdents64, all.get(), entries, sizeof(entries))) > 0;) {
    uint16_t length = 0;
    for (const char* entry = entries; entry < entries + size; entry += length) {
      std::memcpy(&length, entry + offsetof(dirent64, d_reclen), sizeof(length));
      const char* const name = entry + offsetof(dirent64, d_name);
      pid_t pid = 0;
      std::from_chars(name, name + std::strlen(name), pid);
      siginfo_t info = {};
      // waitid fails for a process that is no child.
      if (pid > 0 && waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOHANG | WNOWAIT) == 0)
        kill(pid, SIGKILL);
    }
  }
}

// Sends the script's pid, and later its status.
[[noreturn]] void Supervise(pid_t script, int control) {
  prctl(PR_SET_NAME, "gg-supervisor");
  for (int descriptor = 0; descriptor < control; ++descriptor) close(descriptor);
  send(control, &script, sizeof(script), MSG_NOSIGNAL);
  sigset_t exits;
  sigemptyset(&exits);
  sigaddset(&exits, SIGCHLD);
  pollfd polled[] = {{control, POLLIN, 0}, {signalfd(-1, &exits, SFD_NONBLOCK), POLLIN, 0}};
  while (poll(polled, 2, kSupervisorTimeoutMs) < 0 || polled[0].revents == 0) {
    for (signalfd_siginfo taken; read(polled[1].fd, &taken, sizeof(taken)) > 0;) {
    }
    int status = 0;
    for (pid_t ended = 0; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
      if (ended == script) send(control, &status, sizeof(status), MSG_NOSIGNAL);
    }
  }
  kill(-script, SIGKILL);
  do {  // The children of each that ends become the supervisor's.
    KillOwnChildren();
  } while (wait(nullptr) > 0);
  _exit(0);
}

}  // namespace

void ForkUnderSupervisor(int control) {
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, nullptr);
  signal(SIGCHLD, SIG_DFL);
  setsid();
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  const pid_t supervisor = getpid();
  const pid_t script = fork();
  if (script < 0) _exit(1);
  if (script > 0) Supervise(script, control);
  close(control);
  setsid();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != supervisor) _exit(1);
}

Supervisor::Supervisor(pid_t pid, Descriptor control) : pid_(pid), control_(std::move(control)) {
  TEMP_FAILURE_RETRY(recv(control_.get(), &script_, sizeof(script_), MSG_WAITALL));
}

std::optional<int> Supervisor::Status() {
  int status = SIGKILL;  // That of a script whose supervisor was killed.
  if (!status_.has_value() && recv(control_.get(), &status, sizeof(status), MSG_DONTWAIT) >= 0)
    status_ = status;
  return status_;
}

void Supervisor::EndAll() {
  if (control_.get() < 0) return;
  shutdown(control_.get(), SHUT_WR);
  pollfd closed{control_.get(), POLLRDHUP, 0};
  TEMP_FAILURE_RETRY(poll(&closed, 1, kSupervisorTimeoutMs));
  kill(pid_, SIGKILL);  // It may wait for a process that hangs in a driver.
  TEMP_FAILURE_RETRY(waitpid(pid_, nullptr, 0));
  control_.Close();
}

}  // namespace gg
