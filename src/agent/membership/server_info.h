#pragma once
// What servers tell each other about themselves; travels in raft::Member::info.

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
    /// For whom root keys are wrapped (policy/keyring.h).
    Bytes public_key;
    /// Evaluations it can work on at once.
    std::uint64_t schedulers{0};
    /// What it understands of the log (state/features.h); 0 from the first release, which is
    /// level 1.
    std::uint64_t feature_level{0};
    /// Where others join, as Nomad's gossip has it; 0 if it is not known.
    std::uint64_t serf_port{0};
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
        (9, serf_port)
    )
};

}  // namespace nl::agent
