// SPDX-License-Identifier: Apache-2.0
//
// The page and the documents that it reads (docs/page.md#json-api): from a path to an answer.
// Nothing here changes anything in the cluster.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WEB_ANSWER_H_
#define GOSSIPGRAD_WEB_ANSWER_H_

#include <string>
#include <vector>

#include "telemetry/http_server.h"
#include "web/cluster_view.h"

namespace gg {

// Static files, and below /api/v1/ JSON documents, errors as {"error": "a sentence"}. `names`: host names under which the page may
// be asked for, beside those of web/host_names.h.
HttpReply Answer(const HttpRequest& request, const std::vector<std::string>& names,
                 ClusterView* view);

// Where connections are secured this port is not, and shows nothing of the cluster: how to see the page instead.
HttpReply AnswerSecured(const HttpRequest& request);

}  // namespace gg

#endif  // GOSSIPGRAD_WEB_ANSWER_H_
