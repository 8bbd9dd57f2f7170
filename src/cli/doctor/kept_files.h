#pragma once

#include "cli/doctor/cluster_checks.h"

namespace nl::cli {

/// Adds a warning for each directory that a restore has kept in the host volume `name`, which is at
/// `path` on this machine, unless the report has it.
void check_kept_files(const std::string& name, const std::string& path, DoctorReport& report);

/// Does so for the volumes that the agent's own files name, which needs no token.
void check_kept_files(
    const agent::Config& config, const std::string& data_dir, DoctorReport& report
);

}  // namespace nl::cli
