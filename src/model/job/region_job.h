#pragma once
// A job with a `multiregion` block as each of its regions keeps it: what all of them were given,
// and how far this region is with it. The job that a region runs is made from it
// (jobspec/region_copy.h).

#include "base/codec.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/job/job.h"
#include "model/job/job_records.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// How far a region is with what all regions of a job were given last.
enum class RegionPhase : unsigned char {
    /// It has the job, and waits for its turn.
    Waiting = 0,
    Running = 1,
    /// Done, and waits for the others.
    Complete = 2,
    /// The last one is done and tells the others.
    Unblocking = 3,
    Successful = 4,
    Failed = 5,
    /// The job was changed or stopped in this region alone.
    Left = 6,
};

/// What was registered before, for going back to it.
struct EarlierRegionJob {
    /// Of the job in this region.
    std::uint64_t version{};
    std::shared_ptr<const Job> job{};

    NL_FIELDS(EarlierRegionJob, (1, version), (2, job))
};

struct RegionJob {
    std::string namespace_{};
    std::string job_id{};
    /// Of two the later one counts: nanoseconds since the Unix epoch when it was registered, and
    /// more than any generation that the registering region knew.
    std::uint64_t generation{};
    /// Tells apart what two regions registered at the same moment.
    Uuid submission{};
    /// As it was submitted, for no region in particular. Never null.
    std::shared_ptr<const Job> job{};
    Box<JobSubmission> source{};
    /// It is to be stopped everywhere; with `purge` also forgotten.
    bool stop{};
    bool purge{};
    /// Each region keeps the counts or resources that it has.
    bool preserve_counts{};
    bool preserve_resources{};
    /// Regions that have it or had an earlier generation.
    std::vector<std::string> audience{};
    /// Of a job that one region runs at a time (`failover`): which one, how often that has changed,
    /// and other regions that may not have stopped it yet.
    std::uint64_t term{};
    std::string runs_in{};
    std::vector<std::string> may_run_in{};

    // What follows is this region's own.

    /// The job's version that was made of it.
    std::uint64_t version{};
    Index job_create_index{};
    /// Its deployment waits for other regions, or they for it.
    bool open{};
    /// Once it is not open: how it ended.
    RegionPhase phase{};
    /// Of a job that one region runs at a time: this one has begun.
    bool confirmed{};
    /// When enough other regions were last known to leave it to this one.
    WallTime reached{};
    /// All regions have this generation.
    bool delivered{};
    std::vector<EarlierRegionJob> earlier{};
    Index create_index{};
    Index modify_index{};

    NL_FIELDS(
        RegionJob,
        (1, namespace_),
        (2, job_id),
        (3, generation),
        (4, submission),
        (5, job),
        (6, source),
        (7, stop),
        (8, purge),
        (9, preserve_counts),
        (10, preserve_resources),
        (11, audience),
        (12, term),
        (13, runs_in),
        (14, may_run_in),
        (15, version),
        (16, job_create_index),
        (17, open),
        (18, phase),
        (19, confirmed),
        (20, reached),
        (21, delivered),
        (22, earlier),
        (23, create_index),
        (24, modify_index)
    )
};

/// What one region says of such a job, for people.
struct RegionJobStatus {
    std::string region{};
    /// As a deployment's status, "changed here" or "stopped"; of a job that one region runs at a
    /// time "active", "starting", "standby" or "stopped here".
    std::string status{};
    std::string description{};
    Uuid deployment_id{};
    /// The region that runs it, of a job that one region runs at a time.
    std::string runs_in{};
    std::vector<std::string> may_run_in{};
    /// All regions of the job, in its order.
    std::vector<std::string> regions{};

    NL_FIELDS(
        RegionJobStatus,
        (1, region),
        (2, status),
        (3, description),
        (4, deployment_id),
        (5, runs_in),
        (6, may_run_in),
        (7, regions)
    )
};

}  // namespace nl::model

namespace nl::codec {
extern template const StructType& struct_type<model::RegionJob>();
}  // namespace nl::codec
