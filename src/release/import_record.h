#pragma once
// The item compose::kImportedItems, which records what `deploy` has imported. Internal to release.

#include "base/value.h"

#include <string>

namespace nl::release {

/// The record's entry "ITEM<NAME" has the hash of the value of NAME from which ITEM was built.
/// Earlier releases take it for an item that no longer exists, and keep it.
inline constexpr char kBuiltFrom = '<';

std::string hash_of_value(const std::string& value);

/// Returns the hash of each item's last imported value, which is empty if it is not known.
StringMap read_import_record(const StringMap& items);
std::string write_import_record(const StringMap& record);

}  // namespace nl::release
