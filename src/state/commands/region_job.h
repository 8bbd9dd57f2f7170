#pragma once
// Commands about jobs that several regions have. Each region keeps its own row of such a job; the
// rows are made alike by the regions' leaders (server/regions/region_jobs.h). Proposed only where
// cluster_tends_itself() (state/features.h).

#include "model/allocation/evaluation.h"
#include "model/job/region_job.h"
#include "state/command.h"
#include "state/commands/job.h"

#include <string>
#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// Generations kept of a job for going back to them.
inline constexpr std::size_t kEarlierRegionJobs = 5;

/// A region takes over what all regions of a job were given, and does what follows from it here:
/// registers the job, or stops it. Refused with Conflict if the row has changed since `seen`, and
/// as JobRegister is.
struct RegionJobPut {
    static constexpr CommandType kType = CommandType::RegionJobPut;
    /// `version`, `job_create_index` and `earlier` are set here.
    model::RegionJob row{};
    /// The row's modify_index when this was decided; 0: there was none.
    Index seen{};
    Box<JobRegister> registration{};
    Box<JobDeregister> removal{};
    NL_FIELDS(RegionJobPut, (1, row), (2, seen), (3, registration), (4, removal))
};

/// How far this region is. Refused with Conflict as above.
struct RegionJobNote {
    static constexpr CommandType kType = CommandType::RegionJobNote;
    std::string namespace_{};
    std::string job_id{};
    Index seen{};
    bool open{};
    model::RegionPhase phase{};
    bool delivered{};
    WallTime reached{};
    std::vector<std::string> may_run_in{};
    Box<model::Evaluation> eval{};
    NL_FIELDS(
        RegionJobNote,
        (1, namespace_),
        (2, job_id),
        (3, seen),
        (4, open),
        (5, phase),
        (6, delivered),
        (7, reached),
        (8, may_run_in),
        (9, eval)
    )
};

struct RegionJobRef {
    std::string namespace_{};
    std::string job_id{};
    Index seen{};
    NL_FIELDS(RegionJobRef, (1, namespace_), (2, job_id), (3, seen))
};

/// Forgets rows; one that has changed since stays.
struct RegionJobsReap {
    static constexpr CommandType kType = CommandType::RegionJobsReap;
    std::vector<RegionJobRef> jobs{};
    NL_FIELDS(RegionJobsReap, (1, jobs))
};

Result<void> apply(Applying& a, const RegionJobPut& command);
Result<void> apply(Applying& a, const RegionJobNote& command);
Result<void> apply(Applying& a, const RegionJobsReap& command);

}  // namespace nl::state::commands
