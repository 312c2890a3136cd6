// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/base/shared_library.h"

#include <dlfcn.h>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"

namespace gg::cuda {

absl::StatusOr<std::shared_ptr<SharedLibrary>> SharedLibrary::Open(const std::string& name) {
  // It stays loaded: NVIDIA's libraries leave threads and exit handlers behind.
  void* const handle = dlopen(name.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
  if (handle == nullptr) {
    const char* const reason = dlerror();
    return absl::UnavailableError(
        absl::StrCat("cannot open ", name, ": ", reason == nullptr ? "no reason given" : reason));
  }
  return absl::WrapUnique(new SharedLibrary(name, handle));
}

SharedLibrary::~SharedLibrary() {
  dlclose(handle_);
}

absl::Status SharedLibrary::Find(const char* symbol, void*& address) const {
  address = dlsym(handle_, symbol);
  if (address != nullptr) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat(name_, " has no function ", symbol, ": install a newer version of it"));
}

}  // namespace gg::cuda
