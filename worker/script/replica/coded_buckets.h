// SPDX-License-Identifier: Apache-2.0
//
// BucketedAllReduce with a coded encoding. The worker codes the gradients in the memory that it shares
// with the script.
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_CODED_BUCKETS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_CODED_BUCKETS_H_

#include <memory>
#include <set>

#include "worker/script/replica/bucketed_allreduce.h"

namespace gg {

// As BucketedAllReduce::Create. The weights in `exact` get no noise; all members must name the same.
absl::StatusOr<std::unique_ptr<BucketedAllReduce>> MakeCodedBuckets(ExchangeContext context,
                                                                    size_t floats,
                                                                    const std::set<int>& exact);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_CODED_BUCKETS_H_
