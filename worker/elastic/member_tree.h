// SPDX-License-Identifier: Apache-2.0
//
// A binary tree over the ranks of a view, with rank 0 at its root.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_MEMBER_TREE_H_
#define GOSSIPGRAD_WORKER_ELASTIC_MEMBER_TREE_H_

#include <algorithm>
#include <ranges>

#include "core/ids.h"

namespace gg {

// `rank` is above 0.
inline Rank ParentInTree(Rank rank) {
  return (rank - 1) / 2;
}

inline auto ChildrenInTree(Rank rank, int size) {
  return std::views::iota(std::min(size, (2 * rank) + 1), std::min(size, (2 * rank) + 3));
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_MEMBER_TREE_H_
