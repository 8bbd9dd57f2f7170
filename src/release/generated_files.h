#pragma once
// Decides whether `deploy` generates a job file again, which layout a Compose project gets, and
// whether this checkout has the inputs to convert it.

#include "base/error.h"
#include "detect/application.h"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::release {

/// Describes a generated job file that the user has not edited.
struct RegenerationFacts {
    std::string file{};
    /// The options that the file records, and the same with the command's flags applied.
    detect::DeployOptions recorded{};
    detect::DeployOptions wanted{};
    bool skips_build{};
    bool is_image_given{};
};

/// Returns false if the file is used as it is, without a look at the directory.
bool needs_detection(const RegenerationFacts& facts);

struct DetectionFacts {
    /// The kind of application that the directory has now, or why it cannot be deployed.
    Result<std::string> kind{};
    /// Names the input that a Compose project lacks, if nothing else about it has changed.
    std::string dispensable_input{};
};

struct GenerationPlan {
    bool is_regenerated{};
    /// A sentence for the user, or empty.
    std::string note{};
    std::string warning{};
};

/// Errors: the directory cannot be deployed as the flags or the Compose files ask.
Result<GenerationPlan> plan_regeneration(
    const RegenerationFacts& facts, const DetectionFacts& detection
);
/// Returns the note for a checkout that keeps its job file because it lacks `input`.
std::string kept_file_note(const std::string& input, const std::string& file);

struct LayoutFacts {
    bool is_spread_given{};
    bool has_private_network{};
    /// Whether each service has its own group in the existing job file and in the registered job.
    /// Each is nothing if there is no such file or job.
    std::optional<bool> file_separates{};
    std::optional<bool> job_separates{};
    /// Whether the project's files and the registered job name Docker's resolver. These matter only
    /// if prefers_separate_groups() holds.
    bool project_names_resolver{};
    bool job_names_resolver{};
};

struct Layout {
    bool separates_services{};
    /// True if a deployed project has started to name Docker's resolver, which its groups lack.
    bool lacks_docker_resolver{};
    /// A note for the user, or empty.
    std::string note{};
};

bool prefers_separate_groups(const LayoutFacts& facts);
Layout plan_layout(const LayoutFacts& facts);

/// Describes the conversion of a deployed project. A file is absent if neither the checkout nor the
/// cluster has it.
struct InputFacts {
    bool has_failed{};
    bool has_read_env_files{};
    /// The variables that the project refers to, and that nothing sets.
    std::set<std::string> unset{};
    /// The absent ones of the env files that the last conversion has read.
    std::vector<std::string> absent_env_files{};

    /// Earlier releases recorded the checkout instead of its env files, and stored no inputs.
    struct Unrecorded {
        bool is_other_checkout{};
        bool is_default_env_file_absent{};
        /// The items that the registered job reads, apart from those whose stored value is the
        /// default in the Compose file. Those were not set then either.
        std::set<std::string> supplied_items{};
    };
    std::optional<Unrecorded> unrecorded{};
};

/// Names an input without which the conversion would silently change the job; empty if none.
std::string missing_input(const InputFacts& facts);

}  // namespace nl::release
