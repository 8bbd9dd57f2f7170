#pragma once
// Finds events for operator notifications in applied commands: failed jobs, deployments and
// workflows, and lost nodes. Every server finds the same events, so a new leader can continue
// sending (server/notifications/notification_plan.h). Pure.

#include "base/time.h"
#include "base/uuid.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

namespace nl::server {

enum class NoticeKind : unsigned char {
    /// An allocation failed permanently: its node will not restart its tasks.
    JobFailed,
    DeploymentFailed,
    /// An allocation became unhealthy after a template change, which stopped the rollout.
    RolloutFailed,
    /// A workflow run finished, with any result.
    RunFinished,
    /// A node stopped sending heartbeats.
    NodeDown,
    /// A node stopped sending heartbeats, and its allocations may reconnect (`disconnect` block).
    NodeDisconnected,
    CertificateExpires,
    /// A test requested by an operator.
    Test,
    /// A job's checks fail outside a deployment.
    JobUnhealthy,
    /// A node gets no new allocations because its disk is nearly full.
    NodeDiskFull,
    /// A service has no instance that its callers can reach.
    ServiceDown,
    /// Two nodes cannot reach each other through the private network.
    LinkBroken,
    /// A move, restore or removal makes no progress.
    OperationStalled,
    ServerDown,
    NoQuorum,
    ServerDiskFull,
    /// A node has a problem that no other kind describes.
    NodeProblem,
};

struct NoticeKindName {
    NoticeKind kind;
    std::string_view name;
    /// The plural description, as in "2 job failures".
    std::string_view many;
};
inline constexpr std::array<NoticeKindName, 17> kNoticeKinds{{
    {NoticeKind::JobFailed, "job-failed", "job failures"},
    {NoticeKind::JobUnhealthy, "job-unhealthy", "reports of failing checks"},
    {NoticeKind::DeploymentFailed, "deployment-failed", "failed deployments"},
    {NoticeKind::RolloutFailed, "rollout-failed", "stopped template rollouts"},
    {NoticeKind::RunFinished, "run-finished", "finished workflow runs"},
    {NoticeKind::NodeDown, "node-down", "nodes down"},
    {NoticeKind::NodeDisconnected, "node-disconnected", "disconnected nodes"},
    {NoticeKind::NodeDiskFull, "node-disk-full", "nodes with a full disk"},
    {NoticeKind::ServiceDown, "service-down", "reports of unreachable services"},
    {NoticeKind::LinkBroken, "link-broken", "reports of broken links"},
    {NoticeKind::OperationStalled, "operation-stalled", "reports of stalled operations"},
    {NoticeKind::ServerDown, "server-down", "reports of servers that are down"},
    {NoticeKind::NoQuorum, "no-quorum", "reports of a missing leader"},
    {NoticeKind::ServerDiskFull, "server-disk-full", "reports of a server's full disk"},
    {NoticeKind::NodeProblem, "node-problem", "reports of problems on nodes"},
    {NoticeKind::CertificateExpires, "certificate-expires", "expiring certificates"},
    {NoticeKind::Test, "test", "tests"},
}};
std::string_view to_string(NoticeKind kind);
std::optional<NoticeKind> parse_notice_kind(std::string_view name);

struct Notice {
    NoticeKind kind{};
    /// The namespace and ID of the job; empty if the notice is not about a job.
    std::string namespace_;
    std::string job_id;
    /// The id of the node, allocation, deployment or run.
    std::string object;
    /// One sentence without a final period. It may contain user input.
    std::string text;
    /// The log index of the event, or zero if no command caused it.
    Index index;
    WallTime time;
    /// The last error line and the hint, copied from the health status
    /// (server/verdicts/verdicts.h); may be empty.
    std::string last_error{};
    std::string help{};
    /// The notice reports that an earlier one no longer applies.
    bool is_resolved{};
    /// The notice comes from a condition, which limits its own repetitions.
    bool is_of_condition{};
};

class NoticeFinder {
public:
    /// Sets the baseline. Existing state is not reported.
    void begin(const state::Snapshot& snapshot);
    /// Returns the notices for a batch of applied commands. `snapshot` is the state after the
    /// batch.
    std::vector<Notice> find(
        const std::vector<state::Effects>& effects, const state::Snapshot& snapshot
    );

private:
    void find_in(
        const state::Effects& effects, const state::Snapshot& snapshot, std::vector<Notice>& out
    );
    void find_unhealthy(
        const state::Effects& effects, const state::Snapshot& snapshot, std::vector<Notice>& out
    );

    /// The start of the last reported unhealthy period, by namespace and job.
    std::map<std::pair<std::string, std::string>, std::int64_t> unhealthy_;
    /// The allocations whose failing checks are inspected again when a deployment changes.
    std::unordered_set<Uuid> deferred_;
    // Active deployments and runs, tracked because effects lack the previous status.
    std::unordered_set<Uuid> deployments_;
    std::unordered_set<Uuid> runs_;
};

}  // namespace nl::server
