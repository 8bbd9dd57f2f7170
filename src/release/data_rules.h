#pragma once
// The planner's rules that keep a deployment from losing or corrupting data.

#include "base/error.h"
#include "model/job/job.h"

#include <set>
#include <string>
#include <vector>

namespace nl::release {

/// What a task of the next version finds in a volume in which PostgreSQL would look for its data.
struct PostgresData {
    std::string task{};
    std::string volume{};
    /// That of the task's image; 0 if it is not known.
    int image_major{};
    /// Those of the data at the paths that the task may use.
    std::vector<int> majors{};
    /// That of the data at the path that the running version uses instead, in a volume that may no
    /// longer be mounted; 0 if there is none.
    int other_major{};
};

/// Fails, with the steps of an upgrade, if a task would find another major version's data, or would
/// start empty next to its data, unless it does so alone, for an upgrade.
Result<void> check_postgres_data(
    const model::Job& job, const std::string& namespace_, const std::vector<PostgresData>& found
);

/// A VOLUME of an image, at which the running container has written to a volume of Docker's that
/// goes with it.
struct WrittenImageVolume {
    std::string task{};
    std::string path{};
    /// True if it also has files from the image, which a lasting volume would keep from changing.
    bool has_image_files{};
};

/// Returns true for a path whose files nobody expects to last, such as /tmp.
bool is_scratch_directory(const std::string& path);

struct ImageVolumeFacts {
    std::vector<WrittenImageVolume> written{};
    std::vector<std::string> discarded_paths{};
};
/// Returns true if a generated job file gives that VOLUME of a single container a lasting volume.
bool keeps_image_volume(const ImageVolumeFacts& facts, const std::string& path);

/// Fails if the next version would start without written files. `replaced` are the groups that get
/// new instances.
Result<void> check_written_image_volumes(
    const model::Job& job, const std::set<std::string>& replaced, const ImageVolumeFacts& facts
);

/// Returns the volumes that two versions of a group would write at once.
std::set<std::string> volumes_of_both_versions(const model::Job& job);
/// Fails if one of them is a database's. `database_volumes` are those that have a database's files.
Result<void> check_no_shared_database(
    const model::Job& job, const std::set<std::string>& database_volumes
);

}  // namespace nl::release
