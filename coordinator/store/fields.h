// SPDX-License-Identifier: Apache-2.0
//
// For fields that have the same name and type in a struct and in its message: `from` and `to` are one and the other.
#ifndef GOSSIPGRAD_COORDINATOR_STORE_FIELDS_H_
#define GOSSIPGRAD_COORDINATOR_STORE_FIELDS_H_

#include "coordinator/state/logged.h"

#define GG_TO_MESSAGE(field) to.set_##field(from.field);
#define GG_LIST_TO_MESSAGE(field) \
  to.mutable_##field()->Assign(from.field.begin(), from.field.end());
#define GG_FROM_MESSAGE(field) to.field = from.field();
// For an optional number that is negative in the struct when it is absent. NaN is a value.
#define GG_KNOWN_TO_MESSAGE(field) \
  if (!(from.field < 0)) to.set_##field(from.field);
#define GG_KNOWN_FROM_MESSAGE(field) to.field = from.has_##field() ? from.field() : -1;
#define GG_LIST_FROM_MESSAGE(field) to.field.assign(from.field().begin(), from.field().end());
#define GG_LOGGED_TO_MESSAGE() to.mutable_logged()->insert(from.logged.begin(), from.logged.end());
// Bounded, whoever has sent the message.
#define GG_LOGGED_FROM_MESSAGE() \
  for (const auto& entry : from.logged()) AddLogged(entry.first, entry.second, &to.logged);

#endif  // GOSSIPGRAD_COORDINATOR_STORE_FIELDS_H_
