#pragma once
// What the administrator of a team declares about its machines, and why a job stays on one of them
// (docs/adr/0294-shared-directories.md).

#include "base/codec.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

struct TeamSettings {
    /// Absolute paths, which name the same files on every trusted node.
    std::vector<std::string> shared_directories{};
    /// Absolute paths, under which every trusted node has the same programs.
    std::vector<std::string> installed_paths{};
    /// Names that Slurm's commands take without a warning.
    std::vector<std::string> partitions{};
    std::vector<std::string> accounts{};

    NL_FIELDS(
        TeamSettings, (1, shared_directories), (2, installed_paths), (3, partitions), (4, accounts)
    )
};

/// Returns the longest of the `roots` that is `path` or contains it, or "".
inline std::string root_of_path(const std::vector<std::string>& roots, const std::string& path) {
    std::string out;
    for (const std::string& root : roots) {
        if ((path + "/").starts_with(root + "/") && root.size() > out.size()) {
            out = root;
        }
    }
    return out;
}

/// The label of a job that stays on its submitter's machine, although the team has others. Its
/// value is one of the following three.
inline constexpr const char* kPinnedLabel = "pinned";
inline constexpr std::string_view kPinnedByDirectory = "directory";
inline constexpr std::string_view kPinnedByProgram = "program";
inline constexpr std::string_view kPinnedByReadOnlyDirectory = "read-only";

/// Returns the cause and the remedy. It names no path, because other members can read it.
inline std::string explain_pinning(std::string_view cause) {
    if (cause == kPinnedByProgram) {
        return "its program or environment is on a local disk: name the nodes that have it with "
               "-node or --nodelist, or ask an administrator to declare its path with `nomad-lite "
               "user settings -installed`";
    }
    if (cause == kPinnedByReadOnlyDirectory) {
        return "its submitter cannot write to its directory, so no other node can prove that it "
               "shares it: submit it from a writable directory";
    }
    return "its directory is not declared as shared: if all nodes have it, ask an administrator to "
           "declare it with `nomad-lite user settings -shared`";
}

}  // namespace nl::model
