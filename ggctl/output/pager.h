// SPDX-License-Identifier: Apache-2.0
//
// Long text for people, through the program that PAGER names.
// Thread-safety: the main thread.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_PAGER_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_PAGER_H_

#include <string>

#include "ggctl/client/session.h"

namespace gg {

// As Session::Print, but where that is a terminal with too few lines and PAGER is set: then it returns when the pager has ended.
void PrintPaged(Session& session, const std::string& text);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_PAGER_H_
