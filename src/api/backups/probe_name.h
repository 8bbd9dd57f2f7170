#pragma once

#include "base/bytes.h"
#include "crypto/hash.h"

#include <string>

namespace nl::api {

/// Returns the public name under which a restore asks whether the cluster with this recovery key
/// still runs (backup/cluster_probe.h).
inline std::string cluster_probe_name(std::string_view recovery_key) {
    constexpr std::size_t kNameBytes = 8;
    return recovery_key.empty()
               ? "none"
               : hex_encode(crypto::hkdf_sha256(recovery_key, "", "probe", kNameBytes));
}

}  // namespace nl::api
