#pragma once
// Consul's keys as variables. The key K is the item `value` of the variable `consul/kv/K` in the
// namespace `default`. Every byte of K but letters, digits, '-', '_' and '/' is written as '~' and
// two capital hexadecimal digits, so the path of a key's prefix is a prefix of the key's path.

#include "base/bytes.h"
#include "base/error.h"
#include "base/value.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace nl::model::consul_kv {

inline constexpr std::string_view kNamespace = "default";
inline constexpr std::string_view kPathPrefix = "consul/kv/";
/// A variable's limits: its path, and its items with their names.
inline constexpr std::size_t kPathCharsMax = 128;
inline constexpr std::size_t kItemsBytesMax = 64U << 10;

/// The variable's path for a key, or for a prefix of keys ("" gives kPathPrefix). Not checked: no
/// variable is at a path that is too long.
std::string path_of(std::string_view key);
/// The same for a key that is to be written. Errors: InvalidArgument (empty, or too long).
Result<std::string> checked_path_of(std::string_view key);
/// Nothing for a path that path_of gives for no key.
std::optional<std::string> key_of(std::string_view path);

/// What a key holds.
struct Entry {
    /// Any bytes, or none.
    Bytes value{};
    /// The client's own number.
    std::uint64_t flags{};
    /// How often a session has acquired the key.
    std::uint64_t lock_index{};

    friend bool operator==(const Entry&, const Entry&) = default;
};

/// The item `value`, or `value_base64` for what is not UTF-8; `flags` and `lock_index` unless they
/// are 0. Errors: TooLarge.
Result<StringMap> items_of(const Entry& entry);
/// Users write these variables too: an item that is missing or cannot be read counts as empty or 0.
Entry entry_of(const StringMap& items);

// A session is the variable `consul/sessions/ID`. It holds that and its keys by their locks.

inline constexpr std::string_view kSessionPrefix = "consul/sessions/";
/// While the key `consul/kv/K` is in its lock delay, the variable `consul/delays/K` is locked. It
/// is separate from the key because the delay also applies to a key that was deleted.
inline constexpr std::string_view kDelayPrefix = "consul/delays/";

std::string session_path(std::string_view session);
/// `key_path` starts with kPathPrefix.
std::string delay_path(std::string_view key_path);

/// The id of a session's locks. `deletes`: the variable goes when the session ends.
std::string lock_id_of(std::string_view session, bool deletes);
/// The session of such a lock; "" for a lock that no session took.
std::string_view session_of(std::string_view lock_id);
/// Whether the variable is deleted, and not only released, when this lock ends by itself.
bool ends_with_lock(std::string_view lock_id);

}  // namespace nl::model::consul_kv
