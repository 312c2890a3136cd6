// SPDX-License-Identifier: Apache-2.0
//
// An input is a table of labels.
#include <cstdlib>
#include <string>

#include "core/utf8.h"
#include "tests/fuzz/fuzz_target.h"
#include "worker/data/formats/table/label_table.h"
#include "worker/data/formats/table/text_table.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  const auto text = DecodeTableText(std::string(data, data + size));
  if (!text.ok()) return 0;
  if (ValidUtf8(*text) != *text) std::abort();
  ImageNames images({{"/absent/a.jpg"},
                     {"/absent/cat/b c.png"},
                     {"/absent/train/02.jpg", SplitWord::kTrain},
                     {"/absent/train/1.jpg", SplitWord::kTrain},
                     {"/absent/test/1.jpg", SplitWord::kTest}});
  for (const char* column : {"", "2"}) {
    const auto table = ParseLabelTable({"/absent/labels.csv", column}, *text, images);
    if (absl::IsNotFound(table.status()) || absl::IsInvalidArgument(table.status())) continue;
    for (const LabelTable::Row& row : table.value().rows) {
      if (row.image >= images.size() || row.line > std::ssize(*text) ||
          CanonicalLabel(row.label) != row.label)
        std::abort();
    }
  }
  return 0;
}

}  // namespace gg
