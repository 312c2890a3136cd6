// SPDX-License-Identifier: Apache-2.0
//
// Pushes of a few equal floats, and what has come of them.
//
// Thread-safety: as Mailbox.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MAILBOX_VALUES_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MAILBOX_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "worker/exchange/messaging/inbox.h"
#include "worker/exchange/messaging/outbox.h"
#include "worker/exchange/messaging/round_notes.h"

namespace gg {

inline constexpr size_t kFloats = 5;

// One worker's mailbox with both its ends.
struct MailEnds {
  std::shared_ptr<Mailbox> mailbox;
  std::shared_ptr<PushOutbox> out = std::make_shared<PushOutbox>(mailbox);
  std::shared_ptr<Inbox> in = Inbox::Create(mailbox);
};

inline Tag NoteTag(uint64_t number) {
  return {Channel::kExchange, RoundNotes::kFirst + number, 1};
}
inline Tag BodyTag(uint64_t number) {
  return {Channel::kExchange, RoundNotes::kFirst + number, 2};
}

// Whether `value`, in every float, could be pushed.
inline bool Push(MailEnds& box, Rank to, float value, uint64_t step = 0) {
  const auto body = box.out->Outgoing(to);
  EXPECT_TRUE(body.ok()) << body.status();
  if (!body.ok() || body->empty()) return false;
  for (float& f : *body) f = value;
  const PushNote note{.kind = 1, .step = step, .number = 3, .weight = value / 2};
  return box.out->Push(to, note, kFloats).ok();
}

// The values of what has come whole, in order; "-" for what has not.
inline std::vector<std::string> TakeValues(MailEnds& box) {
  std::vector<std::string> values;
  for (const Inbox::Arrival& arrival : box.in->Take()) {
    values.push_back(arrival.status.ok() ? std::to_string(static_cast<int>(arrival.body[0])) : "-");
    if (arrival.status.ok()) {
      EXPECT_EQ(arrival.body.size(), kFloats);
      EXPECT_EQ(arrival.body[0], arrival.body[kFloats - 1]);
      EXPECT_EQ(arrival.note.weight, arrival.body[0] / 2);
      EXPECT_EQ(arrival.note.kind, 1u);
      EXPECT_EQ(arrival.note.number, 3u);
    }
    EXPECT_TRUE(box.in->Release(arrival).ok());
  }
  return values;
}

using Strings = std::vector<std::string>;

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MAILBOX_VALUES_H_
