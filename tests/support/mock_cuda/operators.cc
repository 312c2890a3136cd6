// SPDX-License-Identifier: Apache-2.0
//
// One boxed kernel for torch's CUDA dispatch key. It runs an operator's CPU kernel on aliases of the
// device's memory, and tells the timeline what the operator has read and written.
#include <ATen/Context.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <ATen/ops/empty_strided.h>
#include <c10/core/CPUAllocator.h>
#include <c10/cuda/CUDACachingAllocator.h>
#include <c10/cuda/CUDAGuard.h>
#include <torch/library.h>

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "tests/support/mock_cuda/memory.h"
#include "tests/support/mock_cuda/timeline.h"

namespace gg::mock_cuda {
namespace {

using at::Tensor;
using c10::IValue;
using c10::OperatorHandle;
using torch::jit::Stack;

constexpr c10::DispatchKeySet kCpuKey(c10::DispatchKey::CPU);
// The gaps of a tensor count as used if they are narrower or more than this.
constexpr int64_t kMinStrideBytes = 64;
constexpr size_t kMaxRuns = 256;

IValue MapTensors(const IValue& value, const std::function<Tensor(const Tensor&)>& change) {
  if (value.isTensor() && value.toTensor().defined()) return change(value.toTensor());
  if (!value.isList()) return value;
  c10::impl::GenericList list(value.toList().elementType());
  for (const IValue& each : value.toListRef()) list.push_back(MapTensors(each, change));
  return list;
}

// Tells the timeline of each contiguous run of the tensor.
void UseTensor(Stream& stream, const Tensor& tensor, bool writes, const std::string& name) {
  if (tensor.numel() == 0) return;
  std::multimap<int64_t, int64_t> sizes_by_stride;
  for (int i = 0; i < tensor.dim(); ++i) {
    sizes_by_stride.emplace(tensor.stride(i) * tensor.itemsize(), tensor.size(i));
  }
  std::vector<const char*> starts = {static_cast<const char*>(tensor.const_data_ptr())};
  size_t run_bytes = tensor.itemsize();
  for (const auto& [stride, size] : sizes_by_stride) {
    const size_t runs = starts.size() * size;
    if (stride <= std::max<int64_t>(run_bytes, kMinStrideBytes) || runs > kMaxRuns) {
      run_bytes += stride * (size - 1);
    } else {
      for (size_t i = 0; starts.size() < runs; ++i) starts.push_back(starts[i] + stride);
    }
  }
  for (const char* start : starts) timeline().Use(stream, {start, run_bytes, writes, name.c_str()});
}

// Makes CPU tensors on the memory of device tensors. They share storages as their originals do.
class Aliases {
 public:
  Tensor Of(const Tensor& tensor) {
    if (!tensor.is_cuda()) return tensor;
    Tensor& alias = aliases_[tensor.unsafeGetTensorImpl()];
    if (alias.defined()) return alias;
    alias = at::detail::make_tensor<c10::TensorImpl>(StorageOf(tensor.storage()), kCpuKey,
                                                     tensor.dtype());
    alias.unsafeGetTensorImpl()->set_sizes_and_strides(tensor.sizes(), tensor.strides(),
                                                       tensor.storage_offset());
    alias._set_conj(tensor.is_conj());
    alias._set_neg(tensor.is_neg());
    originals_[alias.unsafeGetTensorImpl()] = tensor;
    return alias;
  }

  // The result is undefined if the tensor is no alias.
  Tensor OriginalOf(const Tensor& tensor) { return originals_[tensor.unsafeGetTensorImpl()]; }

 private:
  c10::Storage StorageOf(const c10::Storage& original) {
    c10::Storage& storage = storages_[original.unsafeGetStorageImpl()];
    if (!storage) {
      storage = c10::Storage({}, original.nbytes(), {OnHost(original.data()), at::kCPU},
                             c10::GetCPUAllocator(), /*resizable=*/true);
    }
    return storage;
  }

  std::map<void*, c10::Storage> storages_;
  std::map<void*, Tensor> aliases_;
  std::map<void*, Tensor> originals_;
};

// One call of an operator, translated for the CPU's kernel.
struct Call {
  Aliases aliases;
  Stack stack;
  std::vector<std::pair<Tensor, bool>> operands;  // Each device tensor, and whether it is written.
  std::set<int> devices;  // Those of all tensors that CUDA's kernel wants on one device.
  bool waits = false;     // Whether CUDA's kernel makes the host wait.
};

bool TakesHostScalars(const std::string& name) {
  return name != "aten::copy_" && name != "aten::cat" && name != "aten::_foreach_norm" &&
         !name.starts_with("aten::_amp");
}

Call Translate(const OperatorHandle& op, const Stack& stack) {
  const std::string& name = op.schema().name();
  Call call;
  call.waits = op.hasTag(at::Tag::data_dependent_output) ||
               (op.hasTag(at::Tag::dynamic_output_shape) && name != "aten::index");
  auto value = stack.end() - op.schema().arguments().size();
  for (const c10::Argument& argument : op.schema().arguments()) {
    const bool writes = argument.alias_info() != nullptr && argument.alias_info()->isWrite();
    const bool is_index = argument.name() == "indices" && value->isList();
    call.stack.push_back(MapTensors(*value++, [&](const Tensor& tensor) {
      const bool may_be_on_host =
          is_index || (!writes && tensor.dim() == 0 && TakesHostScalars(name));
      if (is_index && (tensor.is_cpu() || tensor.scalar_type() == at::kBool)) call.waits = true;
      if (tensor.is_cuda()) call.operands.emplace_back(tensor, writes);
      if (tensor.is_cuda() || !may_be_on_host) call.devices.insert(tensor.get_device());
      return call.aliases.Of(tensor);
    }));
  }
  return call;
}

// Draws from the GPU's generator, and leaves the CPU's as it was.
void RunSeeded(const OperatorHandle& op, Stack& stack, c10::Device device) {
  at::Generator source = at::globalContext().defaultGenerator(device);
  for (IValue& value : stack) {
    if (value.isGenerator()) source = std::exchange(value, {}).toGenerator();
  }
  TORCH_CHECK(source.device().is_cuda(), "Expected a 'cuda' device type for generator");
  const uint64_t seed = source.current_seed() * 1'000'003 + source.get_offset();
  source.set_offset(source.get_offset() + 4);
  // A generator of its own does not disturb other threads, but not every operator takes one.
  if (const auto index = op.schema().argumentIndexWithName("generator")) {
    stack[*index] = at::detail::createCPUGenerator(seed);
    return op.redispatchBoxed(kCpuKey, &stack);
  }
  at::Generator cpu = at::globalContext().defaultGenerator(at::kCPU);
  const Tensor before = cpu.get_state();
  cpu.set_current_seed(seed);
  op.redispatchBoxed(kCpuKey, &stack);
  cpu.set_state(before);
}

Tensor ToDevice(const Tensor& result, c10::Device device) {
  const Tensor dense = result.is_non_overlapping_and_dense() ? result : result.contiguous();
  Tensor moved = at::empty_strided(dense.sizes(), dense.strides(), dense.options().device(device));
  Aliases().Of(moved).copy_(dense);
  return moved;
}

void RunOnCpu(const OperatorHandle& op, Stack* stack) {
  const std::string& name = op.schema().name();
  const bool is_foreach = name.starts_with("aten::_foreach");
  Call call = Translate(op, *stack);
  // These kernels serve all devices. They lead to torch's real copies, or to a call for each tensor.
  if (call.devices.size() > 1 && (is_foreach || name == "aten::copy_")) {
    return op.redispatchBoxed(kCpuKey, stack);
  }
  TORCH_CHECK(call.devices.size() == 1, "Expected all tensors to be on the same device, in ", name);

  const c10::Device device = call.operands.at(0).first.device();
  const c10::cuda::CUDAGuard selected(device);
  const c10::impl::ExcludeDispatchKeyGuard below_autograd(
      c10::autocast_dispatch_keyset | c10::autograd_dispatch_keyset_with_ADInplaceOrView);
  Stream& stream = timeline().Resolve(c10::cuda::getCurrentCUDAStream().stream());
  timeline().Launch(stream);
  if (op.hasTag(at::Tag::nondeterministic_seeded)) {
    RunSeeded(op, call.stack, device);
  } else {
    op.redispatchBoxed(kCpuKey, &call.stack);
  }

  for (const auto& [tensor, writes] : call.operands) {
    const Tensor alias = call.aliases.Of(tensor);
    if (alias.sizes() != tensor.sizes()) {  // The kernel has resized its out= argument.
      const Tensor values = alias.clone();
      Aliases().Of(tensor.resize_(alias.sizes())).copy_(values);
    }
    if (writes && is_foreach && !tensor.is_inference())
      tensor.unsafeGetTensorImpl()->bump_version();
    UseTensor(stream, tensor, writes, name);
  }
  torch::jit::drop(*stack, op.schema().arguments().size());
  for (const IValue& result : call.stack) {
    stack->push_back(MapTensors(result, [&](const Tensor& tensor) {
      if (Tensor original = call.aliases.OriginalOf(tensor); original.defined()) return original;
      Tensor moved = ToDevice(tensor, device);
      UseTensor(stream, moved, /*writes=*/true, name);
      return moved;
    }));
  }
  if (call.waits) timeline().WaitForStream(stream);
}

}  // namespace

// Replaces the CUDA kernel of an operator for the life of the process.
extern "C" void mock_override(const char* space, const char* name) {
  auto* library =
      new torch::Library(torch::Library::IMPL, space, c10::DispatchKey::CUDA, __FILE__, __LINE__);
  library->impl(name, torch::CppFunction::makeFromBoxedFunction<RunOnCpu>());
}

// Call it when torch has started CUDA.
extern "C" void mock_watch_allocator() {
  namespace allocator = c10::cuda::CUDACachingAllocator;
  if (allocator::name() != "native") return;
  allocator::attachAllocatorTraceTracker([](const auto& entry) {
    if (entry.action_ == entry.ALLOC)
      timeline().Reuse(reinterpret_cast<void*>(entry.addr_), entry.size_);
  });
}

}  // namespace gg::mock_cuda
