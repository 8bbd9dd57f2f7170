#pragma once
// Finds out what a job needs from this machine's disks, and lets other nodes prove that they share
// its directory (docs/adr/0294-shared-directories.md).

#include "cli/submit/here_options.h"
#include "model/runs/team_settings.h"

#include <string>

namespace nl::cli {

/// Returns the path of the job's program or Python environment if other machines may lack it, or
/// "".
std::string find_local_program(const HereOptions& options, const model::TeamSettings& settings);

/// Returns a new path for a proof, in the same file system as `directory` and below `share`, or ""
/// if this user can write nowhere there. It creates nothing.
std::string choose_proof(const std::string& share, const std::string& directory, WallTime now);
/// Returns the user's private directory that contains the proof.
std::string directory_of_proofs(const std::string& proof);
/// Creates the proof, and deletes this user's expired ones. It does nothing for "".
Result<void> write_proof(const std::string& proof);

/// Creates the missing directories of the path, so that only this user can enter them.
Result<void> make_private_directories(const std::string& path);

}  // namespace nl::cli
