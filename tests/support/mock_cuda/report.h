// SPDX-License-Identifier: Apache-2.0
//
// The mock's settings, counters and findings. README.md lists them.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_REPORT_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_REPORT_H_

#include <cstdint>
#include <string>

namespace gg::mock_cuda {

// Reads the environment on each call, so a program may change a setting while it runs.
double Setting(const char* variable, double otherwise);

// Returns the path of a file in the directory that all processes of a test share.
std::string SharedPath(const std::string& name);

// Adds to a counter of this process, and returns its new value.
int64_t Count(const std::string& name, int64_t added = 1);

// Counts a mistake under its `kind`. A new text also goes to the standard error and to the shared
// file `findings-THREAD`, with the Python stack.
void Report(const std::string& kind, const std::string& text);

// Reports a mistake that the program cannot survive, and ends the process.
[[noreturn]] void Fail(const std::string& kind, const std::string& text);

// Writes a line and this thread's Python stack. It does not need the GIL.
void WriteWithStack(int descriptor, const std::string& line);

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_REPORT_H_
