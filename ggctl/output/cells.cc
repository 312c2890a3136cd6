// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/cells.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <limits>

#include "absl/strings/str_cat.h"
#include "core/utf8.h"
#include "ggctl/jobfile/text.h"

namespace gg {
namespace {

constexpr int kSparkLevels = 8;
constexpr const char* kBlocks[kSparkLevels] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
constexpr const char* kLetters[kSparkLevels] = {"_", ".", ":", "-", "=", "+", "*", "#"};

// NaN without any.
double MeanOfFinite(const std::vector<double>& values, size_t begin, size_t end) {
  double sum = 0, count = 0;
  for (size_t i = begin; i < end; ++i) {
    if (!std::isfinite(values[i])) continue;
    sum += values[i];
    ++count;
  }
  return count > 0 ? sum / count : std::numeric_limits<double>::quiet_NaN();
}

}  // namespace

std::string ShareBar(double share, int cells, bool utf8) {
  std::string bar;
  if (!utf8) {
    const int full = static_cast<int>(share * cells);
    return absl::StrCat("[", std::string(static_cast<size_t>(full), '#'),
                        std::string(static_cast<size_t>(cells - full), '.'), "]");
  }
  constexpr const char* kEighths[] = {"", "▏", "▎", "▍", "▌", "▋", "▊", "▉"};
  const int eighths = static_cast<int>(share * cells * 8);
  int used = eighths / 8;
  for (int i = 0; i < used; ++i) bar += "█";
  if (eighths % 8 != 0) {
    bar += kEighths[eighths % 8];
    ++used;
  }
  for (int i = used; i < cells; ++i) bar += "░";
  return bar;
}

std::string Fit(absl::string_view given, int columns) {
  // Names and reasons come from others; a control sequence in one must not reach the terminal.
  const std::string printable = Printable(given);
  absl::string_view text = printable;
  std::string out;
  for (int used = 0; !text.empty();) {
    const absl::string_view character = text.substr(0, Utf8CharacterLength(text));
    used += TerminalColumns(character);
    if (used > columns) break;
    absl::StrAppend(&out, character);
    text.remove_prefix(character.size());
  }
  return out;
}

std::string Padded(absl::string_view text, int columns) {
  std::string out = Fit(text, columns);
  return out.append(static_cast<size_t>(std::max(0, columns - TerminalColumns(out))), ' ');
}

std::string Sparkline(const std::vector<double>& values, int columns, bool utf8) {
  const size_t cells = std::min(values.size(), static_cast<size_t>(std::max(0, columns)));
  std::vector<double> means;
  double low = std::numeric_limits<double>::infinity(), high = -low;
  for (size_t i = 0; i < cells; ++i) {
    means.push_back(
        MeanOfFinite(values, i * values.size() / cells, (i + 1) * values.size() / cells));
    if (std::isnan(means.back())) continue;
    low = std::min(low, means.back());
    high = std::max(high, means.back());
  }
  std::string out;
  for (const double mean : means) {
    if (std::isnan(mean)) {
      out += ' ';
      continue;
    }
    const double share = high > low ? (mean - low) / (high - low) : 0.5;
    const int level = std::min(kSparkLevels - 1, static_cast<int>(share * kSparkLevels));
    out += (utf8 ? kBlocks : kLetters)[level];
  }
  return out;
}

}  // namespace gg
