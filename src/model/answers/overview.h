#pragma once
// API types for counts, totals and permissions. They extend Nomad's API so that a page need not
// read every allocation. See base/fields.h for the field lists. Times are nanoseconds since the
// Unix epoch, or 0 if unset.

#include "base/codec.h"
#include "model/allocation/restart.h"
#include "model/answers/verdict.h"
#include "model/enums.h"
#include "model/job/job_records.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::model {

/// Resource amounts, either used by allocations or offered by nodes.
struct ResourceTotals {
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    std::int64_t memory_max_mb{};
    std::int64_t disk_mb{};

    NL_FIELDS(ResourceTotals, (1, cpu), (2, memory_mb), (3, memory_max_mb), (4, disk_mb))
};

/// The number of a job's allocations that share these properties.
struct JobAllocCount {
    AllocClientStatus client_status{};
    AllocDesiredStatus desired_status{};
    std::optional<bool> healthy{};
    bool canary{};
    /// True if another allocation has replaced it.
    bool replaced{};
    std::uint64_t job_version{};
    std::int64_t count{};

    NL_FIELDS(
        JobAllocCount,
        (1, client_status),
        (2, desired_status),
        (3, healthy),
        (4, canary),
        (5, replaced),
        (6, job_version),
        (7, count)
    )
};

struct JobCounts {
    std::vector<JobAllocCount> allocs{};
    /// Allocations that are waiting for capacity.
    std::int64_t queued{};
    /// Allocations with a paused task.
    std::int64_t paused{};
    ResourceTotals reserved{};
    bool periodic{};
    bool parameterized{};
    /// A summary of the job's children; null unless the job is periodic or parameterized.
    Box<JobChildrenSummary> children{};
    std::int64_t next_launch{};

    NL_FIELDS(
        JobCounts,
        (1, allocs),
        (2, queued),
        (3, paused),
        (4, reserved),
        (5, periodic),
        (6, parameterized),
        (7, children),
        (8, next_launch)
    )
};

/// One launch of a batch job.
struct JobRun {
    std::string id{};
    std::string namespace_{};
    std::string parent_id{};
    std::uint64_t job_version{};
    /// The run's status: pending, running, complete, failed, stopped or lost.
    std::string status{};
    std::optional<std::int64_t> exit_code{};
    /// A one-line failure reason; empty if only the exit code is known.
    std::string reason{};
    /// How the run was started: schedule, forced, dispatch or submitted.
    std::string trigger{};
    std::int64_t submit_time{};
    std::int64_t start_time{};
    std::int64_t end_time{};
    /// The accessor of the token that launched it, and its name; "" without ACLs.
    std::string submitter{};
    std::string submitter_name{};
    StringMap meta{};
    std::int64_t payload_bytes{};
    std::int64_t allocs{};
    std::int64_t failed_allocs{};
    /// The most relevant allocation: the last one that failed in a failed run, otherwise the
    /// newest.
    Uuid alloc_id{};
    Verdict verdict{};
    /// Of a failed run: "timed out" or "out of memory" if that is why, and otherwise "failed". Of
    /// any other run, its status.
    std::string outcome{};
    /// The sum and the maximum over the run's finished items.
    Duration cpu_time{};
    std::int64_t peak_memory_bytes{};
    /// The cores and GPUs that its attempts have held so far, multiplied by the time.
    double core_seconds{};
    double gpu_seconds{};

    NL_FIELDS(
        JobRun,
        (1, id),
        (2, namespace_),
        (3, parent_id),
        (4, job_version),
        (5, status),
        (6, exit_code),
        (7, trigger),
        (8, submit_time),
        (9, start_time),
        (10, end_time),
        (11, submitter),
        (12, submitter_name),
        (13, meta),
        (14, payload_bytes),
        (15, allocs),
        (16, failed_allocs),
        (17, alloc_id),
        (18, reason),
        (19, verdict),
        (20, outcome),
        (21, cpu_time),
        (22, peak_memory_bytes),
        (30, core_seconds),
        (31, gpu_seconds)
    )
};

struct DeviceTotals {
    /// The device's name, as "vendor/type/name".
    std::string name{};
    std::int64_t total{};
    std::int64_t reserved{};

    NL_FIELDS(DeviceTotals, (1, name), (2, total), (3, reserved))
};

/// The resource usage of one node, or the sum over several.
struct NodeUsage {
    /// Live allocations.
    std::int64_t allocs{};
    /// The allocatable and the allocated resources.
    ResourceTotals total{};
    ResourceTotals reserved{};
    std::vector<DeviceTotals> devices{};

    NL_FIELDS(NodeUsage, (1, allocs), (2, total), (3, reserved), (4, devices))
};

struct NodeUsageGroup {
    std::string name{};
    std::int64_t nodes{};
    /// Nodes that may get allocations.
    std::int64_t ready{};
    NodeUsage usage{};

    NL_FIELDS(NodeUsageGroup, (1, name), (2, nodes), (3, ready), (4, usage))
};

struct NodeUsageSums {
    NodeUsageGroup all{};
    std::vector<NodeUsageGroup> groups{};

    NL_FIELDS(NodeUsageSums, (1, all), (2, groups))
};

struct VariableRights {
    /// A path pattern, in which `*` matches any characters.
    std::string path{};
    std::vector<std::string> capabilities{};

    NL_FIELDS(VariableRights, (1, path), (2, capabilities))
};

struct NamespaceRights {
    std::vector<std::string> capabilities{};
    std::vector<VariableRights> variables{};

    NL_FIELDS(NamespaceRights, (1, capabilities), (2, variables))
};

/// A caller's permissions, merged from all policies. Levels are "", "list", "read" or "write".
struct ACLRights {
    /// True if ACLs are enabled. If false, every operation is allowed.
    bool acl_enabled{};
    bool management{};
    /// True if the caller supplied no token.
    bool anonymous{};
    std::string accessor_id{};
    std::string name{};
    std::int64_t expiration_time{};
    Map<NamespaceRights> namespaces{};
    Map<std::vector<std::string>> node_pools{};
    std::string node{};
    std::string agent{};
    std::string operator_{};
    std::vector<std::string> operator_capabilities{};
    std::string quota{};
    std::string plugin{};
    /// The caller's own namespace if it is a member of a team, and otherwise "".
    std::string own_namespace{};

    NL_FIELDS(
        ACLRights,
        (1, acl_enabled),
        (2, management),
        (3, anonymous),
        (4, accessor_id),
        (5, name),
        (6, expiration_time),
        (7, namespaces),
        (8, node_pools),
        (9, node),
        (10, agent),
        (11, operator_),
        (12, operator_capabilities),
        (13, quota),
        (14, plugin),
        (15, own_namespace)
    )
};

/// An allocation's usage history as three parallel lists, oldest first. The last sample is current.
struct AllocUsage {
    Uuid alloc_id{};
    Uuid node_id{};
    std::string namespace_{};
    std::string job_id{};
    std::string name{};
    std::string task_group{};
    /// The allocation's reserved resources, in MHz and MiB.
    ResourceTotals reserved{};
    std::vector<std::int64_t> times{};
    std::vector<std::int64_t> cpu_mhz{};
    std::vector<std::int64_t> memory_bytes{};

    NL_FIELDS(
        AllocUsage,
        (1, alloc_id),
        (2, node_id),
        (3, namespace_),
        (4, job_id),
        (5, name),
        (6, task_group),
        (7, reserved),
        (8, times),
        (9, cpu_mhz),
        (10, memory_bytes)
    )
};

struct UsageHistory {
    std::vector<AllocUsage> allocs{};
    /// The error for each node that did not respond.
    StringMap failures{};

    NL_FIELDS(UsageHistory, (1, allocs), (2, failures))
};

/// The ports on which nodes publish services by host name, in ascending order.
struct PublishedPorts {
    std::vector<std::int64_t> http{};
    std::vector<std::int64_t> https{};

    NL_FIELDS(PublishedPorts, (1, http), (2, https))
};

/// The progress of a job's restart.
struct JobRestart {
    Uuid eval_id{};
    /// pending, complete, failed or canceled.
    std::string status{};
    std::string status_description{};
    /// The number of allocations that it has selected, and of those whose turn has not come yet.
    std::int64_t total{};
    std::int64_t left{};
    std::int64_t begin_time{};
    RestartRecord record{};

    NL_FIELDS(
        JobRestart,
        (1, eval_id),
        (2, status),
        (3, status_description),
        (4, total),
        (5, left),
        (6, begin_time),
        (7, record)
    )
};

/// Sentences that explain an object's state, most important first.
struct Explanation {
    std::string id{};
    std::vector<std::string> sentences{};

    NL_FIELDS(Explanation, (1, id), (2, sentences))
};

/// An error or warning in a job specification. Lines and columns start at 1, and are 0 if unknown.
struct SpecFinding {
    /// The finding's severity: error or warning.
    std::string severity{};
    std::string summary{};
    std::string detail{};
    std::int64_t line{};
    std::int64_t column{};
    std::int64_t end_line{};
    std::int64_t end_column{};

    NL_FIELDS(
        SpecFinding,
        (1, severity),
        (2, summary),
        (3, detail),
        (4, line),
        (5, column),
        (6, end_line),
        (7, end_column)
    )
};

}  // namespace nl::model
