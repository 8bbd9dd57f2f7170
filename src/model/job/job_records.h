#pragma once
// What the servers keep about a job beside its definition: summary, scaling events, source.
// Field names follow Nomad's JSON (docs: Nomad API, version 2.0); see base/fields.h for what is
// made from the lists. A field named *_time or *_at of integer type holds nanoseconds since the
// Unix epoch unless said otherwise; absent text is "". Plain values, no behaviour.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/enums.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::model {

struct TaskGroupSummary {
    std::int64_t queued{};
    std::int64_t complete{};
    std::int64_t failed{};
    std::int64_t running{};
    std::int64_t starting{};
    std::int64_t lost{};
    std::int64_t unknown{};

    NL_FIELDS(
        TaskGroupSummary,
        (1, queued),
        (2, complete),
        (3, failed),
        (4, running),
        (5, starting),
        (6, lost),
        (7, unknown)
    )
};

struct JobChildrenSummary {
    std::int64_t pending{};
    std::int64_t running{};
    std::int64_t dead{};

    NL_FIELDS(JobChildrenSummary, (1, pending), (2, running), (3, dead))
};

/// A node on which a job's items could not start, because of its mounts or accounts
/// (model/runs/node_faults.h).
struct NodeFault {
    Uuid node_id{};
    std::string node_name{};
    std::string reason{};
    /// The first and the last of the failed starts in a row.
    WallTime first_time{};
    WallTime last_time{};
    /// The job avoids the node until then.
    WallTime retry_time{};

    NL_FIELDS(
        NodeFault,
        (1, node_id),
        (2, node_name),
        (3, reason),
        (4, first_time),
        (5, last_time),
        (6, retry_time)
    )
};

struct JobSummary {
    std::string job_id{};
    std::string namespace_{};
    Map<TaskGroupSummary> summary{};
    Box<JobChildrenSummary> children{};
    Index create_index{};
    Index modify_index{};
    /// The job's children start no new allocations.
    bool paused{};
    /// At most one for each node. Requires feature level 12.
    std::vector<NodeFault> node_faults{};

    NL_FIELDS(
        JobSummary,
        (1, job_id),
        (2, namespace_),
        (3, summary),
        (4, children),
        (5, create_index),
        (6, modify_index),
        (7, paused),
        (8, node_faults)
    )
};

struct ScalingEvent {
    std::int64_t time{};
    std::optional<std::int64_t> count{};
    std::int64_t previous_count{};
    std::string message{};
    bool error{};
    ValueMap meta{};
    std::optional<std::string> eval_id{};
    Index create_index{};

    NL_FIELDS(
        ScalingEvent,
        (1, time),
        (2, count),
        (3, previous_count),
        (4, message),
        (5, error),
        (6, meta),
        (7, eval_id),
        (8, create_index)
    )
};

struct JobSubmission {
    std::string source{};
    std::string format{};
    StringMap variable_flags{};
    std::string variables{};
    std::string namespace_{};
    std::string job_id{};
    std::uint64_t version{};
    Index job_modify_index{};

    NL_FIELDS(
        JobSubmission,
        (1, source),
        (2, format),
        (3, variable_flags),
        (4, variables),
        (5, namespace_),
        (6, job_id),
        (7, version),
        (8, job_modify_index)
    )
};

}  // namespace nl::model
