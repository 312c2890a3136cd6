// SPDX-License-Identifier: Apache-2.0
//
// How the NVIDIA device chooses convolution algorithms, and what it computes in channels-last
// order; with the libraries that compute on the processor.
#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "kernels/cuda/cuda_device.h"
#include "kernels/cuda/ops/channels_last.h"
#include "model/ops/convolution.h"
#include "model/ops/elementwise.h"
#include "model/ops/reductions.h"
#include "model/ops/shape_ops.h"
#include "tests/conformance/kernel/kernel_test.h"
#include "tests/support/cuda_on_host/card.h"
#include "tests/support/cuda_on_host/libraries_on_host.h"
#include "tests/support/test_files.h"

namespace gg::kernel_test {
namespace {

using DwPerf = cudnnConvolutionBwdFilterAlgoPerf_t;
using DwList = absl::Span<DwPerf>;
using CudnnTable = cuda::CudnnTable;

// The stand-in's list for dw, after `Edit` has changed it.
template <void (*Edit)(DwList)>
cudnnStatus_t EditedList(cudnnHandle_t handle, cudnnTensorDescriptor_t x,
                         cudnnTensorDescriptor_t dy, cudnnConvolutionDescriptor_t conv,
                         cudnnFilterDescriptor_t dw, int most, int* count, DwPerf* found) {
  const cudnnStatus_t status = cuda_on_host::Cudnn().cudnnGetConvolutionBackwardFilterAlgorithm_v7(
      handle, x, dy, conv, dw, most, count, found);
  Edit(DwList(found, static_cast<size_t>(*count)));
  return status;
}

template <int kAlgorithm>
void PutFirst(DwList list) {
  std::stable_partition(list.begin(), list.end(),
                        [](const DwPerf& each) { return each.algo == kAlgorithm; });
}
template <int kAlgorithm, cudnnStatus_t kStatus>
void Fail(DwList list) {
  for (DwPerf& each : list) {
    if (each.algo == kAlgorithm) each.status = kStatus;
  }
}
void SupportNone(DwList list) {
  for (DwPerf& each : list) each.status = CUDNN_STATUS_NOT_SUPPORTED;
}
template <size_t kBytes>
void SetFirstWorkspace(DwList list) {
  list[0].memory = kBytes;
}

class CudaConvolutionTest : public testing::Test {
 protected:
  std::unique_ptr<Device> NewDevice(const DeviceOptions& options) const {
    return MakeCudaDevice(options, std::make_shared<cuda::Libraries>(libraries_),
                          cuda_on_host::Direct(), "")
        .value();
  }
  // The implementation on a new device, or why there is none.
  std::string Chosen(const DeviceOptions& options, DataType precision = DataType::kFloat32) const {
    const auto device = NewDevice(options);
    const auto run = KernelRun::Make(*device, case_, {.precision = precision});
    return run.ok() ? (*run)->traits().implementation : run.status().ToString();
  }
  void ExpectChosenSays(const DeviceOptions& options, std::vector<std::string> parts,
                        DataType precision = DataType::kFloat32) const {
    const std::string chosen = Chosen(options, precision);
    for (const std::string& part : parts) EXPECT_TRUE(absl::StrContains(chosen, part)) << chosen;
  }

  cuda::Libraries libraries_ = *cuda_on_host::AllLibraries();
  decltype(CudnnTable::cudnnFindConvolutionBackwardFilterAlgorithm)& timing_ =
      libraries_.cudnn.cudnnFindConvolutionBackwardFilterAlgorithm;
  decltype(timing_) heuristics_ = libraries_.cudnn.cudnnGetConvolutionBackwardFilterAlgorithm_v7;
  const Case case_ = {"convolution",
                      "test",
                      std::make_shared<model::Convolution>(
                          model::ConvolutionOptions{.out_channels = 8, .window = model::Square(3)}),
                      {{{2, 8, 6, 6}}}};
  const TestFolder folder_;
  const DeviceOptions keeping_ = {.choices_file = folder_.In("kernels.tsv")};
};

TEST_F(CudaConvolutionTest, OnlyADeterministicDeviceInsistsOnTheSameBits) {
  timing_ = heuristics_ = EditedList<PutFirst<0>>;
  for (const bool deterministic : {false, true}) {
    const auto device = NewDevice({.deterministic = deterministic});
    const auto run = KernelRun::Make(*device, case_, {}).value();
    EXPECT_EQ(run->traits().implementation, deterministic ? "cuDNN 1/1/1" : "cuDNN 1/1/0");
    const Values values = ValuesOf(case_);
    EXPECT_EQ(run->Step(values).value() == run->Step(values).value(), deterministic);
  }
}

TEST_F(CudaConvolutionTest, ALargeWorkspaceIsAvoidedUnlessDeterminismOrTensorCoresNeedIt) {
  timing_ = heuristics_ = EditedList<SetFirstWorkspace<size_t{3} << 29>>;
  const auto scratch = [&](const DeviceOptions& options, DataType precision) {
    const auto device = NewDevice(options);
    return device
        ->Prepare({.op = case_.op.get(), .inputs = {{case_.shapes()[0]}}, .precision = precision})
        .value()
        ->traits()
        .backward_scratch_bytes;
  };
  EXPECT_LT(scratch({}, DataType::kFloat32), size_t{1} << 20);
  EXPECT_GT(scratch({.deterministic = true}, DataType::kFloat32), size_t{1} << 30);
  EXPECT_GT(scratch({}, DataType::kBfloat16), size_t{1} << 30);
  EXPECT_EQ(Chosen({}, DataType::kBfloat16), "cuDNN 1/1/1");
}

TEST_F(CudaConvolutionTest, APassThatIsFasterWithoutTensorCoresSaysSo) {
  timing_ = EditedList<PutFirst<0>>;
  EXPECT_EQ(Chosen({}, DataType::kFloat16), "cuDNN 1/1/0, dw without tensor cores");
  EXPECT_EQ(Chosen({.tf32 = true}), "cuDNN 1/1/0, dw without tensor cores");
  EXPECT_EQ(Chosen({.deterministic = true, .tf32 = true}), "cuDNN 1/1/1");
}

TEST_F(CudaConvolutionTest, PlainFp32SkipsFft) {
  timing_ = EditedList<PutFirst<CUDNN_CONVOLUTION_BWD_FILTER_ALGO_FFT>>;
  EXPECT_EQ(Chosen({}), "cuDNN 1/1/1");
}

TEST_F(CudaConvolutionTest, ARefusedCandidateYieldsToTheNext) {
  // Too small a workspace, which the call refuses.
  heuristics_ = EditedList<SetFirstWorkspace<1>>;
  ExpectChosenSays({}, {"cuDNN 1/1/0", "refused (algorithm 1", "BackwardFilter"});
  ExpectChosenSays({.deterministic = true},
                   {"UNIMPLEMENTED", "dw of fp32 2x8x6x6", "refused all 1"});
}

TEST_F(CudaConvolutionTest, AnErrorNamesItsCause) {
  heuristics_ = EditedList<Fail<1, CUDNN_STATUS_NOT_SUPPORTED>>;
  ExpectChosenSays({.deterministic = true}, {"UNIMPLEMENTED", "dw of", "spec.train.deterministic"});
  heuristics_ = EditedList<SupportNone>;
  ExpectChosenSays({.deterministic = true}, {"UNIMPLEMENTED", "with no algorithm", "status 3000"});
  heuristics_ = EditedList<SetFirstWorkspace<size_t{1} << 40>>;
  ExpectChosenSays({.deterministic = true},
                   {"RESOURCE_EXHAUSTED", "1099511627776 bytes", "smaller batches"});
}

TEST_F(CudaConvolutionTest, FreeMemoryDecidesNothing) {
  timing_ = EditedList<Fail<CUDNN_CONVOLUTION_BWD_FILTER_ALGO_FFT, CUDNN_STATUS_ALLOC_FAILED>>;
  EXPECT_EQ(Chosen({}), "cuDNN 1/1/1");  // it was no candidate
  timing_ = EditedList<Fail<1, CUDNN_STATUS_ALLOC_FAILED>>;
  ExpectChosenSays(keeping_, {"RESOURCE_EXHAUSTED", "to time algorithm 1"});
  timing_ = EditedList<PutFirst<3>>;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/3");
}

TEST_F(CudaConvolutionTest, ChoicesAreKeptByGpuAndCudnnVersion) {
  timing_ = EditedList<PutFirst<3>>;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/3");
  timing_ = EditedList<PutFirst<0>>;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/3");
  EXPECT_EQ(Chosen({}), "cuDNN 1/1/0");
  EXPECT_EQ(Chosen({.deterministic = true, .choices_file = keeping_.choices_file}), "cuDNN 1/1/1");
  ++libraries_.cudnn_version;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/0");
  libraries_.gpu_name = "NVIDIA Other";
  timing_ = EditedList<PutFirst<1>>;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/1");
}

TEST_F(CudaConvolutionTest, AKeptChoiceThatCannotBeUsedIsReplaced) {
  timing_ = EditedList<PutFirst<3>>;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/3");
  const auto all = heuristics_;
  heuristics_ = EditedList<Fail<3, CUDNN_STATUS_NOT_SUPPORTED>>;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/1");
  heuristics_ = all;
  EXPECT_EQ(Chosen(keeping_), "cuDNN 1/1/1");
  EXPECT_EQ(Chosen({.choices_file = folder_.In("nowhere/kernels.tsv")}), "cuDNN 1/1/3");
}

TEST_F(CudaConvolutionTest, PrecisionsAndLayoutFollowTheGeneration) {
  for (const int capability : {60, 75, 80}) {
    SCOPED_TRACE(capability);
    libraries_.compute_capability = capability;
    const auto device = NewDevice({});
    EXPECT_TRUE(device->Supports(DataType::kFloat32) && device->Supports(DataType::kFloat16));
    EXPECT_EQ(device->Supports(DataType::kBfloat16), capability >= 80);
    EXPECT_EQ(NewDevice({.tf32 = true})->Supports(DataType::kFloat32), capability >= 80);
    const auto run = KernelRun::Make(*device, case_, {.precision = DataType::kFloat16}).value();
    EXPECT_EQ(run->traits().outputs[0].dense(), capability < 70);
  }
  libraries_.compute_capability = 75;
  ExpectChosenSays({}, {"UNIMPLEMENTED", "bf16", "has 7.5", "use fp16"}, DataType::kBfloat16);
  ExpectChosenSays({.tf32 = true}, {"UNIMPLEMENTED", "tf32", "has 7.5"});
}

// Cases whose shapes make the layout matter where the common ones do not.
std::vector<Case> WithImageCases(std::vector<Case> cases) {
  const auto add = [&](const char* family, auto op, std::vector<CaseInput> inputs) {
    cases.push_back({family, "images", std::make_shared<decltype(op)>(op), std::move(inputs)});
  };
  const model::Shape images = {2, 3, 4, 5};
  const model::Binary multiply({model::BinaryOptions::kMultiply});
  add("binary", multiply, {{{2, 3, 24, 24}}, {{2, 3, 1, 1}}});
  add("binary", multiply, {{{3, 1, 1}}, {images}});
  add("binary", multiply, {{images}, {{4, 5}}});
  add("binary", multiply, {{images}, {{3, 4, 5}}});
  add("binary", multiply, {{images}, {{2, 1, 1, 1, 1}}});
  add("reduce", model::Reduce({.axes = {2}}), {{images}});
  add("reduce", model::Reduce({.axes = {-1}, .keep = false}), {{images}});
  add("slice", model::Slice({.axis = -2, .begin = 1, .end = 4, .step = 2}), {{images}});
  add("expand", model::Expand({{0, 0, 4, 0}}), {{{2, 3, 1, 5}}});
  add("transpose", model::Transpose({{0, 3, 1, 2}}), {{images}});
  cases.push_back(DropoutCase(0.4, {2, 5, 3, 7}));
  return cases;
}

// In TF32 all but products is as exact as in fp32, so that an element out of place cannot hide.
TEST(CudaChannelsLastTest, EveryOpComputesWhatTheReferenceDoes) {
  const auto reference = MakeDevice("reference", {}).value();
  for (const char* name : {"cuda", "cuda_own"}) {
    const auto device = MakeDevice(name, {.tf32 = true}).value();
    std::set<std::string> kept;
    for (const Case& c : WithImageCases(AllCases())) {
      const bool product =
          c.family == "convolution" || c.family == "linear" || c.family == "matmul";
      std::vector<TensorDesc> inputs;
      bool images = c.family == "expand";
      for (const model::Shape& shape : c.shapes()) {
        inputs.push_back(cuda::InChannelsLast({shape}));
        images = images || !inputs.back().dense();
      }
      if (!images || product) continue;  // CudaTest has the products
      SCOPED_TRACE(testing::Message() << name << " " << c.FullName() << " " << inputs[0].Text());
      const auto run = KernelRun::Make(*device, c, {.inputs = inputs}).value();
      const auto truth = KernelRun::Make(*reference, c, {}).value();
      const Values values = ValuesOf(c);
      ExpectSmall(CompareSteps(c, truth->Step(values).value(), run->Step(values).value()), 2e-5);
      const KernelTraits& traits = run->traits();
      if (traits.inputs == inputs && !inputs[0].dense()) kept.insert(c.family);
      EXPECT_FALSE(name == std::string("cuda") &&
                   absl::StrContains(traits.implementation, "refused"));
    }
    EXPECT_EQ(kept,
              (std::set<std::string>{"batch_norm", "binary", "concat", "dropout", "expand", "lrn",
                                     "pad", "pool", "reduce", "slice", "transpose", "unary"}));
  }
}

}  // namespace
}  // namespace gg::kernel_test
