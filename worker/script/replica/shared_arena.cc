// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/shared_arena.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

class MappedRange final : public Buffer {
 public:
  MappedRange(std::shared_ptr<float> mapping, size_t offset, size_t floats)
      : mapping_(std::move(mapping)), offset_(offset), floats_(floats) {}
  void* data() override { return mapping_.get() + offset_; }
  size_t bytes() const override { return floats_ * sizeof(float); }

 private:
  const std::shared_ptr<float> mapping_;
  const size_t offset_, floats_;
};

std::vector<size_t> ByteOffsets(const std::vector<TensorInfo>& tensors, size_t first) {
  std::vector<size_t> offsets;
  offsets.reserve(tensors.size());
  for (const TensorInfo& tensor : tensors)
    offsets.push_back((first + tensor.offset) * sizeof(float));
  return offsets;
}

}  // namespace

absl::StatusOr<SharedMemory> MakeSharedMemory(size_t bytes) {
  // ftruncate beyond the limit raises SIGXFSZ.
  if (rlimit limit = {}; getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < bytes) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "cannot share ", bytes, " bytes of memory with the script: raise the worker's ulimit -f"));
  }
  Descriptor memory(memfd_create("gossipgrad", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  const int fd = memory.get();
  const bool sealed = fd >= 0 && ftruncate(fd, static_cast<off_t>(bytes)) == 0 &&
                      fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0;
  void* const address =
      sealed ? mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) : MAP_FAILED;
  if (address == MAP_FAILED) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "cannot share ", bytes, " bytes of memory with the script: ", std::strerror(errno)));
  }
  const std::shared_ptr<float> mapping(static_cast<float*>(address),
                                       [bytes](float* begin) { munmap(begin, bytes); });
  return SharedMemory{std::move(memory), mapping};
}

absl::StatusOr<SharedArena> MakeSharedArena(const ScriptDeclaration& declared) {
  const size_t floats = declared.weight_floats;
  const size_t second_offset = 2 * floats + declared.buffer_floats;
  const size_t second_floats = declared.has_second_moments && !declared.mirrored ? floats : 0;
  const size_t bytes = (second_offset + second_floats) * sizeof(float);
  GG_ASSIGN_OR_RETURN(SharedMemory memory, MakeSharedMemory(bytes));
  const std::shared_ptr<float>& mapping = memory.mapping;
  return SharedArena{
      ParamArena::Adopt(declared.weights, std::make_unique<MappedRange>(mapping, 0, floats),
                        std::make_unique<MappedRange>(mapping, floats, floats),
                        std::make_unique<MappedRange>(mapping, 2 * floats, declared.buffer_floats)),
      Flat(mapping.get() + second_offset, second_floats),
      std::move(memory.descriptor),
      {{"bytes", bytes},
       {"weights", ByteOffsets(declared.weights, 0)},
       {"gradients", ByteOffsets(declared.weights, floats)},
       {"buffers", ByteOffsets(declared.buffers, 2 * floats)},
       {"second_moments", ByteOffsets(declared.weights, second_offset)},
       {"scratch", (floats + declared.scratch_offset) * sizeof(float)}}};
}

}  // namespace gg
