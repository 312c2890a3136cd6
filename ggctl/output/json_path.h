// SPDX-License-Identifier: Apache-2.0
//
// Places in JSON documents, for `-o jsonpath=`, `-o custom-columns=` and `--sort-by`: the part of kubectl's JSONPath that people use.
//   .status.workers[0].host   [-1]   [1:3]   [*]   ..name   .metadata.labels['example.com/team']
//   .items[?(@.status.state=="Running")]
// Thread-safety: values. Errors: kInvalidArgument, whose message shows the place of the mistake.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_JSON_PATH_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_JSON_PATH_H_

#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

class JsonPath {
 public:
  // They live as long as the document.
  using Values = std::vector<const nlohmann::ordered_json*>;
  // From one value to those that the next part of the path leads to.
  using Step = std::function<void(const nlohmann::ordered_json& from, Values* to)>;

  JsonPath() = default;  // to the document itself
  explicit JsonPath(std::vector<Step> steps) : steps_(std::move(steps)) {}

  // With or without the first dot, or braces around.
  static absl::StatusOr<JsonPath> Parse(absl::string_view text);
  static JsonPath Member(const std::string& name);

  // In the order of the document; none where there is nothing.
  Values Find(const nlohmann::ordered_json& document) const;

 private:
  std::vector<Step> steps_;
};

// Texts as they are and the rest as JSON, in one line; null is "".
std::string TextOf(const JsonPath::Values& values, absl::string_view separator);

// Text with places in braces: {range .items[*]}{.metadata.name}{"\t"}{.status.state}{"\n"}{end}
class JsonTemplate {
 public:
  // A text without braces is one path.
  static absl::StatusOr<JsonTemplate> Parse(absl::string_view text);

  // Ends with a newline, so that `read` of a shell gets the last line too.
  std::string Fill(const nlohmann::ordered_json& document) const;

  // One of the three: text, the values at a path, or `body` for each of them.
  struct Part {
    std::string text;
    std::shared_ptr<const JsonPath> path;
    bool is_range = false;
    std::vector<Part> body;
  };

 private:
  explicit JsonTemplate(std::vector<Part> parts) : parts_(std::move(parts)) {}
  std::vector<Part> parts_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_JSON_PATH_H_
