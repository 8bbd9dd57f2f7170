#pragma once
// Jobs that run as their submitter (`job submit -here`, docs/adr/0280-submitters.md).

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace nl::model {

inline constexpr const char* kUserDriver = "user";

/// The driver's node attributes: the team's Unix group, the UID that runs jobs if there are no
/// ACLs, the limits that are not enforced, and the mount points of network file systems.
inline constexpr const char* kTeamGroupAttribute = "driver.user.group";
inline constexpr const char* kAgentUidAttribute = "driver.user.uid";
inline constexpr const char* kUnenforcedAttribute = "driver.user.unenforced";
inline constexpr const char* kSharesAttribute = "driver.user.shares";
/// Set by nodes that apply model::ItemCores, and a memory limit above the reservation.
inline constexpr const char* kItemCoresAttribute = "driver.user.item_cores";
/// Set by nodes that replace the columns of a table's row (item_row.h).
inline constexpr const char* kItemRowsAttribute = "driver.user.item_rows";
/// Set by nodes that know the driver's options `proof`, `runs_once` and `outlasts_session`.
inline constexpr const char* kProofsAttribute = "driver.user.proofs";

/// The smallest fraction of a core that an item can have.
inline constexpr std::int64_t kItemMillicoresMin = 10;
/// The smallest default memory limit of an item.
inline constexpr std::int64_t kItemMemoryMbMin = 64;

/// The socket for a team's members, in the directory of `managed_tls`.
inline constexpr const char* kMemberSocket = "/user.sock";

/// Each member of a team owns one namespace. No other namespace can have a dot in its name.
inline constexpr std::string_view kMemberNamespacePrefix = "user.";
/// The key of the member's UID in that namespace's meta.
inline constexpr const char* kMemberUidMeta = "uid";

inline bool is_member_namespace(std::string_view ns) {
    return ns.starts_with(kMemberNamespacePrefix);
}
inline std::string member_namespace(std::string_view user) {
    return std::string(kMemberNamespacePrefix).append(user);
}
/// Returns the name of the member who owns the namespace, or "".
inline std::string namespace_owner(std::string_view ns) {
    return is_member_namespace(ns) ? std::string(ns.substr(kMemberNamespacePrefix.size())) : "";
}

/// Returns the path of the variable with a job's environment. Its only item has the entries, each
/// followed by a zero byte, in base64.
inline std::string environment_path(std::string_view job) {
    return std::string("nomad/private/environments/").append(job);
}
inline constexpr const char* kEnvironmentItem = "environment";
inline constexpr std::size_t kEnvironmentBytesMax = 512U << 10;

}  // namespace nl::model
