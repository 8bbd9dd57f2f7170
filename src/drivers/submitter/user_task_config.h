#pragma once
// The options of the driver `user`, and how they become the launcher's settings.

#include "base/codec.h"
#include "supervisor/protocol.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// What replaces the options of a sequence's first item for a later one.
struct FollowingItemConfig {
    std::vector<std::string> args;
    std::string stdin_file;
    std::string stdout_file;
    std::string stderr_file;
    StringMap variables;
    NL_FIELDS(
        FollowingItemConfig,
        (1, args),
        (2, stdin_file),
        (3, stdout_file),
        (4, stderr_file),
        (5, variables)
    )
};

struct UserTaskConfig {
    /// The command is `shell` followed by `args`. Only `args` has had its placeholders replaced.
    std::vector<std::string> shell;
    std::vector<std::string> args;
    std::string uid;
    std::string directory;
    /// The ID of the submitter's node, and launcher::kDirectoryIdentity.
    std::string origin;
    std::string directory_identity;
    std::string umask;
    std::string rlimits;
    /// The files of the standard streams, whose placeholders the node has replaced.
    std::string stdin_file;
    std::string stdout_file;
    std::string stderr_file;
    /// "truncate" or "append", or "" to append only a retry's standard error.
    std::string file_mode;
    /// A signal as for parse_targeted_signal(), and how long before the time limit it is sent.
    std::string warning_signal;
    std::int64_t warning_ms{};
    /// The command waits for a session, and uses its streams.
    bool has_session{};
    /// The environment has a script. Nodes that would not run it reject this option.
    bool has_script{};
    /// A file that the submitter has created in the directory's shared file system. Other nodes run
    /// the command only if they see it.
    std::string proof;
    /// The command is not started again after an interruption. The node's hook enforces that.
    bool runs_once{};
    /// The command continues if its session's connection breaks.
    bool outlasts_session{};
    /// The node adds these.
    std::string environment;
    std::int64_t time_limit_ms{};
    bool is_retry{};
    bool fails_on_background{};
    bool has_sequence{};
    std::vector<FollowingItemConfig> following;
    NL_FIELDS(
        UserTaskConfig,
        (1, shell),
        (2, args),
        (3, uid),
        (4, directory),
        (5, origin),
        (6, directory_identity),
        (7, umask),
        (8, rlimits),
        (9, environment),
        (10, stdin_file),
        (11, stdout_file),
        (12, stderr_file),
        (13, file_mode),
        (14, warning_signal),
        (15, warning_ms),
        (16, has_session),
        (17, has_script),
        (18, time_limit_ms),
        (19, is_retry),
        (30, proof),
        (31, runs_once),
        (32, outlasts_session),
        (33, fails_on_background),
        (34, has_sequence),
        (35, following)
    )
};

/// Adds the command's variables and its script. `of_task` replace those that were `encoded`.
Result<void> add_submitter_variables(
    const std::string& encoded, const StringMap& of_task, supervisor::SpawnSpec& spec
);
/// Adds the files of the standard streams, the time limit and the warning signal.
Result<void> add_item_options(const UserTaskConfig& config, supervisor::SpawnSpec& spec);

/// Returns the contents of the file of launcher::kSequence.
std::string sequence_file(const UserTaskConfig& config);

}  // namespace nl::drivers
