#pragma once
// The record of a project, which outlives its jobs. The servers soon collect a stopped job, and a
// checkout may lack the job file. docs/formats/project.md has the stored form.

#include "base/error.h"
#include "base/value.h"
#include "release/protection.h"

#include <set>
#include <string>
#include <vector>

namespace nl::release {

struct Environment {
    /// The host volumes that its jobs have written, including those of its databases.
    std::vector<std::string> volumes{};
    /// That of its last site.
    Protection protection{};
    /// For each task that runs an image from -from, the image that the project named then.
    StringMap promoted_over{};
    /// The tasks whose images its own Compose file sets. -from leaves those out.
    std::vector<std::string> own_images{};
    /// The values of -discard.
    std::vector<std::string> discarded_paths{};
    NL_FIELDS(
        Environment,
        (1, volumes),
        (2, protection),
        (3, promoted_over),
        (4, own_images),
        (5, discarded_paths)
    )
};

struct Project {
    /// Production's name is empty.
    Map<Environment> environments{};
    /// The jobs of the latest previews, the newest last.
    std::vector<std::string> previews{};
    /// True if the project has had a copy whose name is not known.
    bool had_unnamed_copy{};
    NL_FIELDS(Project, (1, environments), (2, previews), (3, had_unnamed_copy))

    /// Returns an empty record for an environment that has never been deployed.
    const Environment& environment(const std::string& name) const;
    bool has_had_copies() const;
    void add_preview(const std::string& job);
};

/// Errors: InvalidArgument if the variable's items are not a record.
Result<Project> decode_project(const StringMap& items);
StringMap encode_project(const Project& project);

/// What the cluster shows of a project whose record is missing or behind, because 0.7.0 or a token
/// without access to variables has deployed it.
struct ProjectTraces {
    /// The jobs of its previews and environments.
    std::vector<std::string> copies{};
    /// The names of the namespace's host volumes.
    std::vector<std::string> volumes{};
    /// The items of the variable in which 0.7.0 noted copies.
    StringMap noted_copies{};
};

/// Returns `stored` with the environments and previews that the traces show.
Project adopt_project(const std::string& name, Project stored, const ProjectTraces& traces);

}  // namespace nl::release
