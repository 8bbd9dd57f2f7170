#pragma once
// The item compose::kImportedItems, which records what `deploy` has imported. Internal to release.

#include "base/value.h"

#include <string>

namespace nl::release {

/// The record's entry "ITEM<NAME" has the hash of the value of NAME from which ITEM was built.
inline constexpr char kBuiltFrom = '<';

/// The entry "ITEM!" identifies the last `var set` of the item: it has the value's hash, a period
/// and an index. It outlives that value, because a version whose value set has another such entry
/// is older than that `var set`, and must never read its own value again.
inline constexpr char kSetByUser = '!';
/// Starts such an entry once an import has replaced the value.
inline constexpr char kSuperseded = '-';

/// The entry "ITEM+" has the hash of the value that `deploy` has imported last, which differs from
/// the item's own entry after a rollback.
inline constexpr char kLatestImport = '+';

std::string hash_of_value(const std::string& value);

/// Records that an import, and not `var set`, gives `item` another value.
void supersede_user_value(StringMap& record, const std::string& item);

/// Returns the hash of each item's last imported value, which is empty if it is not known.
StringMap read_import_record(const StringMap& items);
std::string write_import_record(const StringMap& record);

}  // namespace nl::release
