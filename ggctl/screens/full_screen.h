// SPDX-License-Identifier: Apache-2.0
//
// The whole window of a terminal, from the constructor to the destructor: what was on it comes back, with the cursor and the way in which
// keys are read. That happens also when the program dies of a fault of its own. Ctrl-C stays a signal.
// Thread-safety: thread-compatible; one per process at a time.
#ifndef GOSSIPGRAD_GGCTL_SCREENS_FULL_SCREEN_H_
#define GOSSIPGRAD_GGCTL_SCREENS_FULL_SCREEN_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "ggctl/screens/top_screen.h"

namespace gg {

class FullScreen {
 public:
  // Keys come from `in`, both are terminals.
  FullScreen(int in, int out);
  ~FullScreen();
  FullScreen(const FullScreen&) = delete;
  FullScreen& operator=(const FullScreen&) = delete;

  // Over what is there, in one write: nothing flickers.
  void Show(const std::vector<std::string>& lines);
  // Those that were pressed and mean something; does not wait for any.
  std::vector<Key> ReadKeys();

 private:
  const int in_, out_;
};

// What was typed, as a terminal sends it.
std::vector<Key> KeysOf(absl::string_view typed);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_SCREENS_FULL_SCREEN_H_
