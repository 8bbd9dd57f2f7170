#pragma once
// What operators want to be told of, found in applied commands: jobs, deployments and workflows
// that ended badly, and nodes that are gone. Every server finds the same ones, so that whoever
// leads next goes on where the last leader ended (server/notifications/notification_plan.h). Pure.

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
    /// An allocation failed for good: its node does not start its tasks again.
    JobFailed,
    DeploymentFailed,
    /// An allocation does badly with changed files, so that no other takes them.
    RolloutFailed,
    /// A run of a workflow is over, whatever its end.
    RunFinished,
    /// A node sends no heartbeats any more.
    NodeDown,
    /// The same, and its allocations are waited for (`disconnect` in the group).
    NodeDisconnected,
    CertificateExpires,
    /// Asked for by an operator.
    Test,
    /// A job's checks fail outside a deployment.
    JobUnhealthy,
};

struct NoticeKindName {
    NoticeKind kind;
    std::string_view name;
    /// "2 jobs failed": what several of a kind are called.
    std::string_view many;
};
inline constexpr std::array<NoticeKindName, 9> kNoticeKinds{{
    {NoticeKind::JobFailed, "job-failed", "job failures"},
    {NoticeKind::JobUnhealthy, "job-unhealthy", "reports of failing checks"},
    {NoticeKind::DeploymentFailed, "deployment-failed", "failed deployments"},
    {NoticeKind::RolloutFailed, "rollout-failed", "stopped rollouts of changed files"},
    {NoticeKind::RunFinished, "run-finished", "finished workflow runs"},
    {NoticeKind::NodeDown, "node-down", "nodes down"},
    {NoticeKind::NodeDisconnected, "node-disconnected", "disconnected nodes"},
    {NoticeKind::CertificateExpires, "certificate-expires", "certificates that expire"},
    {NoticeKind::Test, "test", "tests"},
}};
std::string_view to_string(NoticeKind kind);
std::optional<NoticeKind> parse_notice_kind(std::string_view name);

struct Notice {
    NoticeKind kind{};
    /// "" for what is no job's.
    std::string namespace_;
    std::string job_id;
    /// The id of the node, allocation, deployment or run.
    std::string object;
    /// One sentence without a full stop. It may quote what users wrote.
    std::string text;
    /// Of the state that has it; zero for what no command caused.
    Index index;
    WallTime time;
    /// Of its verdict (server/verdicts/verdicts.h); "" for none.
    std::string last_error{};
    std::string help{};
};

class NoticeFinder {
public:
    /// What is in this state already is known.
    void begin(const state::Snapshot& snapshot);
    /// `snapshot` is the state after the batch.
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

    /// By namespace and job, since when it was unhealthy when that was last told.
    std::map<std::pair<std::string, std::string>, std::int64_t> unhealthy_;
    // Deployments and runs that go on: effects do not tell what they were before.
    std::unordered_set<Uuid> deployments_;
    std::unordered_set<Uuid> runs_;
};

}  // namespace nl::server
