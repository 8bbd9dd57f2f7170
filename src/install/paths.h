#pragma once
// Where an installation keeps its program, configuration and data.

namespace nl::install {

inline constexpr const char* kConfigDirectory = "/etc/nomad.d";
inline constexpr const char* kPackagedProgram = "/usr/bin/nomad-lite";
inline constexpr const char* kPackagedUnit = "/usr/lib/systemd/system/nomad-lite.service";
inline constexpr const char* kLocalProgram = "/usr/local/bin/nomad-lite";
inline constexpr const char* kInstalledData = "/var/lib/nomad-lite";
inline constexpr const char* kInstalledClusterFiles = "/var/lib/nomad-lite/cluster";
/// Environment variable that names a directory to use instead of "/", for testing.
inline constexpr const char* kRootVariable = "NOMAD_LITE_ROOT";

}  // namespace nl::install
