#pragma once
// The oldest release whose agents can share a cluster with this program. The data of all releases
// opens.

#include <cstring>
#include <string>

namespace nl::model {

inline constexpr const char* kOldestRelease = "0.7.0";

/// `version` is that of nomad-lite. Agents that report none, such as Nomad's, are not older.
inline bool is_before_oldest_release(const std::string& version) {
    return !version.empty() && ::strverscmp(version.c_str(), kOldestRelease) < 0;
}

}  // namespace nl::model
