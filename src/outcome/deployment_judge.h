#pragma once
// Decides whether a version that `deploy` has registered is healthy, or has clearly failed.

#include "base/value.h"
#include "outcome/observations.h"
#include "outcome/outcome.h"

#include <set>

namespace nl::outcome {

struct FailingCheck {
    std::string service{};
    /// 0 if there was no response.
    std::int64_t status_code{};
    std::string output{};
    /// Describes how the container's open ports differ from the service's; empty if they do not.
    std::string port_mismatch{};
    /// What to change for a status from 300 to 499.
    std::string advice{};
};

struct DeploymentView {
    enum class Status : unsigned char {
        /// The version has no deployment, at least so far.
        None,
        Running,
        /// It is paused, or its healthy canaries await their promotion.
        AwaitsUser,
        Successful,
        Failed
    };
    Status status{};
    std::string description{};
    bool is_superseded{};
    bool is_batch{};
    bool has_pending_evaluation{};
    /// Why an instance has no node; empty if all have one.
    std::string unplaced{};
    WallTime submitted_at{};
    /// The allocations of this version.
    Allocations allocs{};
    /// Those of earlier versions.
    Allocations earlier{};
    Map<HealthRule> health{};
    /// For each allocation whose checks could be read, by ID: one that fails, if any does. That
    /// costs a request, so the caller reads only those that DeploymentJudge::needs_checks names.
    Map<std::optional<FailingCheck>> checks{};
};

struct DeploymentOutcome : Outcome {
    enum class Cause : unsigned char {
        /// The servers have decided.
        Deployment,
        /// For a success: there is no deployment, and all instances have started, or some are
        /// queued.
        Started,
        Queued,
        Unplaced,
        /// An instance has failed, so the caller is to fail the deployment. For Application, the
        /// task's output may tell why. For MissingPage, the check's path has no public page.
        Instance,
        Application,
        MissingPage
    };
    Cause cause{};
};

struct JudgedVersion {
    std::string job{};
    std::int64_t version{};
    /// The job file's name.
    std::string file{};
};

/// In both judges, `elapsed` is the time since the first call.
class DeploymentJudge {
public:
    explicit DeploymentJudge(JudgedVersion version) : version_(std::move(version)) {}

    /// Returns true for an allocation that is slow or unhealthy, so that its checks matter.
    bool needs_checks(const Allocation& alloc, Duration elapsed) const;
    DeploymentOutcome judge(const DeploymentView& view, Duration elapsed);
    /// Judges the steps that no service depends on, once the services are healthy. `open` names
    /// those that have not ended.
    DeploymentOutcome judge_last_steps(
        const DeploymentView& view, const std::string& open, Duration elapsed
    );

private:
    using Cause = DeploymentOutcome::Cause;
    using Problem = std::optional<DeploymentOutcome>;

    DeploymentOutcome decide(const DeploymentView& view);
    DeploymentOutcome decide_last_steps(const DeploymentView& view, const std::string& open);
    Problem problem_of(const DeploymentView& view, const Allocation& alloc);
    Problem problem_of_exits(const Allocation& alloc, bool is_lost);
    Problem problem_of_check(const Allocation& alloc, const FailingCheck& check, bool is_lost);
    void note_outages(const DeploymentView& view);
    /// Says what the version waits for, if nothing has been said for a while.
    void note_long_wait(const DeploymentView& view);
    std::string awaited_by(const DeploymentView& view, const Allocation& alloc) const;
    bool has_lasted(const std::string& what, bool holds, Duration time);
    bool note_once(const std::string& line);
    void show_log(const Allocation& alloc, const Task& task);
    void show_logs(const Allocation& alloc);

    JudgedVersion version_;
    Duration elapsed_;
    Duration last_note_at_;
    Map<Duration> since_;
    /// The last failure of each allocation's checks.
    StringMap check_failures_;
    std::set<std::string> noted_;
    /// The allocations whose checks failed when they were last read.
    std::set<std::string> failing_;
    /// How often each allocation's checks have passed after a failure.
    Map<int> recoveries_;
    std::vector<Note> notes_;
};

/// A deployment judges each group once, and a later step or service can still break it.
class RecoveryJudge {
public:
    explicit RecoveryJudge(std::string job) : job_(std::move(job)) {}

    Outcome judge(const Allocations& allocs, Duration elapsed);

private:
    std::string job_;
    std::string crashed_;
    Duration last_down_;
};

}  // namespace nl::outcome
