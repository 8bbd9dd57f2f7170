#pragma once
// Decides which job a command in a project's directory means. `deploy` and the everyday commands
// share this, so that none of them changes a job on a guess.

#include <optional>
#include <string>
#include <vector>

namespace nl::release {

enum class Effect : unsigned char { Reads, RunsCommand, Changes, DeletesData, Deploys };

struct TargetFacts {
    Effect effect{};
    bool has_terminal{};

    /// True if an argument or -name names the job.
    bool is_named{};
    bool is_file_given{};
    /// True if -environment or its variable is set, even to production.
    bool is_environment_given{};
    /// The value of -namespace, and the namespace that applies without it.
    std::string given_namespace{};
    std::string default_namespace{};
    bool is_kind_given{};

    /// The job of the selected file, which need not be written yet.
    std::string job{};
    std::string file_namespace{};
    bool is_compose{};
    bool is_new_file{};

    /// COMPOSE_PROJECT_NAME in the shell and in the env files; empty if it is not set.
    std::string shell_project{};
    std::string env_file_project{};
    /// The latter at the last deployment; nothing if that is not known.
    std::optional<std::string> deployed_env_file_project{};

    /// The `name` in a Compose file that -f has added since the last deployment; empty if none.
    std::string added_file_project{};

    bool is_deployed_as_compose{};
    /// If the job is not deployed: the other namespaces that have it.
    std::vector<std::string> other_namespaces{};
    /// The running preview of the checked-out branch; empty if there is none.
    std::string branch_preview{};
    /// The jobs of the project's previews and environments, and whether there have ever been any.
    std::vector<std::string> copies{};
    bool had_copies{};
};

/// One thing that the user may have meant, and what to add to the command to say so.
struct Meaning {
    /// Follows "For ".
    std::string label{};
    std::string job{};
    std::string flags{};
};

struct Target {
    std::string job{};
    std::string namespace_{};
    bool is_compose{};
    /// A sentence, if there is a doubt. A command that only reads goes on; any other must stop.
    std::string doubt{};
    std::vector<Meaning> meanings{};
    /// What suggests the first meaning, if that is another job.
    std::string source{};
};

/// The facts about the cluster do not affect the job, its namespace or its kind. A caller can
/// therefore ask without them first, to learn where to look.
Target choose_target(const TargetFacts& facts);

}  // namespace nl::release
