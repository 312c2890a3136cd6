// SPDX-License-Identifier: Apache-2.0
//
// Converts the rows of a store of schema 1, which releases 0.1.0 to 0.6.0 wrote, to schema 2
// (coordinator/store/README.md#migration). The readers of events and histories know only schema 2.
// Bytes that cannot be parsed are returned as they are, so that their reader reports them.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STORE_MIGRATION_H_
#define GOSSIPGRAD_COORDINATOR_STORE_MIGRATION_H_

#include <string>

namespace gg {

// Takes and returns a serialized StoredEvent.
std::string MigrateEvent(const std::string& bytes);
// Takes and returns a serialized StoredHistory.
std::string MigrateHistory(const std::string& bytes);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STORE_MIGRATION_H_
