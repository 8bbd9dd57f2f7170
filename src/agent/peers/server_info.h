#pragma once
// A server's metadata, carried in raft::Member::info.

#include "base/bytes.h"
#include "base/fields.h"

#include <cstdint>
#include <string>

namespace nl::agent {

struct ServerInfo {
    std::string region;
    std::string datacenter;
    std::string http_address;
    std::string version;
    std::string own_version;
    /// The key used to wrap root keys for this server (policy/keyring.h).
    Bytes public_key;
    /// The number of evaluations that the server can process concurrently.
    std::uint64_t schedulers{0};
    /// The highest supported level (state/features.h). The first release reports 0, meaning level
    /// 1.
    std::uint64_t feature_level{0};
    /// The port for joins, or 0 if unknown.
    std::uint64_t serf_port{0};
    /// The commit that the program was built from. It is empty in entries of 0.1.0.
    std::string revision{};
    /// When the server began to run this program, in nanoseconds since the Unix epoch. Entries
    /// of 0.2.0 and before lack it.
    std::int64_t upgrade_time{};
    NL_FIELDS(
        ServerInfo,
        (1, region),
        (2, datacenter),
        (3, http_address),
        (4, version),
        (5, own_version),
        (6, public_key),
        (7, schedulers),
        (8, feature_level),
        (9, serf_port),
        (10, revision),
        (11, upgrade_time)
    )
};

}  // namespace nl::agent
