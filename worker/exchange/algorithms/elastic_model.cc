// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/elastic_model.h"

#include <cmath>
#include <memory>

#include "core/status.h"
#include "worker/exchange/finite.h"

namespace gg {

absl::Status ElasticModel::CopyTo(size_t offset, uint64_t step, Flat x) {
  const Flat weights = context_.arena->weights().subspan(offset, x.size());
  GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, weights, x));
  return IsInWeights() ? absl::OkStatus() : context_.take_back_look_ahead(offset, step, x);
}

absl::Status ElasticModel::CopyToBeforeUpdate(size_t offset, uint64_t step, Flat x) {
  if (step > 0) return CopyTo(offset, step - 1, x);
  // Nothing has moved yet: there is no momentum to be ahead by.
  return context_.device->Copy(*context_.stream,
                               context_.arena->weights().subspan(offset, x.size()), x);
}

absl::StatusOr<double> ElasticModel::SquaredDistanceTo(ConstFlat centre, uint64_t step) {
  ConstFlat x = context_.arena->weights();
  std::unique_ptr<Buffer> behind;
  if (!IsInWeights()) {
    GG_ASSIGN_OR_RETURN(behind, context_.device->Allocate(x.size() * sizeof(float)));
    const Flat copy = behind->floats().subspan(0, x.size());
    GG_RETURN_IF_ERROR(CopyTo(0, step, copy));
    x = copy;
  }
  return context_.device->SquaredDistance(*context_.stream, x, centre);
}

absl::StatusOr<double> ElasticModel::EndIn(ConstFlat centre, uint64_t step,
                                           absl::FunctionRef<absl::StatusOr<double>()> average) {
  GG_ASSIGN_OR_RETURN(const bool finite, AllFinite(*context_.device, *context_.stream, centre));
  if (!finite) {
    return absl::DataLossError("the centre is not finite: at least one replica has diverged");
  }
  GG_ASSIGN_OR_RETURN(const double squared, SquaredDistanceTo(centre, step));
  GG_RETURN_IF_ERROR(average().status());
  GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, centre, context_.arena->weights()));
  ended_ = true;
  return std::sqrt(squared);
}

}  // namespace gg
