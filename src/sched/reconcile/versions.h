#pragma once
// Decides which job version a new allocation runs, for service and system jobs alike. A version
// that is not promoted yet, or whose deployment failed, runs only as its canaries. Every other
// allocation gets the newest approved version (docs/guides/updates.md).

#include "model/allocation/deployment.h"
#include "model/job/job.h"

#include <cstdint>
#include <span>
#include <vector>

namespace nl::state {
class Snapshot;
}

namespace nl::sched {

struct ExistingAlloc;

/// Stored versions and deployments of a job. The pointers are valid while the snapshot lives.
struct JobHistory {
    /// The versions before the current one, newest first. Only stored versions can be placed.
    std::vector<const model::Job*> older;
    std::vector<const model::Deployment*> deployments;
    /// The current version is stable, or differs from a stable one only in its counts. This is
    /// how a rollback is recognized.
    bool is_approved{false};
    /// The current version came from scaling a version whose deployment failed. Scaling is not a
    /// request to try that version again.
    bool inherits_failure{false};
};

/// Whether two versions differ only in what scaling, stopping and starting change.
bool same_release(const model::Job& a, const model::Job& b);

/// Returns the job's stored versions and deployments. `job` may be null.
JobHistory read_history(const state::Snapshot& snapshot, const model::Job* job);

/// Returns the deployment that records the inherited failure for the scaled version `job`.
model::Deployment inherited_failure(const model::Job& job, const model::Deployment& failed);

/// Whether a deployment replaces the group's allocations a few at a time.
bool updates_in_steps(const model::Job& job, const model::TaskGroup& group);

/// The versions of one group in one scheduling pass. The arguments must outlive the object.
class GroupVersions {
public:
    struct Rollout {
        /// The current version's deployment, unless it succeeded or was cancelled.
        const model::Deployment* deployment{nullptr};
        /// The current version waits for other regions or for earlier workflow steps.
        bool waits{false};
        /// A live allocation can get the current version only by being replaced.
        bool has_outdated{false};
        /// One of those serves requests, and a canary can run beside it.
        bool has_serving_outdated{false};
        /// The group's canaries are optional, and have no room.
        bool skips_canaries{false};
    };

    GroupVersions(
        const model::Job& job,
        const model::TaskGroup& group,
        const JobHistory& history,
        std::span<const ExistingAlloc* const> allocs,
        const Rollout& rollout
    );

    /// Returns the version for a new allocation that is not a canary; never null. `previous` is
    /// the allocation that it replaces, or null.
    const model::Job* version_for(std::uint32_t name_index, const ExistingAlloc* previous) const;

    /// Returns true if the current version must not be used for more allocations.
    bool is_held() const { return is_held_; }
    /// Returns true if the current version requires promotion and has not been promoted.
    bool needs_canaries() const { return needs_canaries_; }
    /// Returns true if `version` has the tasks of an approved version. Valid after a failure.
    bool has_approved_tasks(const model::Job& version) const;
    /// The current version's deployment failed, and no stable version has the same specification.
    bool has_failed() const { return has_failed_; }
    /// The version that runs while the current one is held; null if the group has never run.
    const model::Job* baseline() const { return baseline_; }
    /// Whether there is a baseline that has not itself failed.
    bool has_fallback() const { return trust_ > Trust::Rejected; }
    /// Whether the job was stopped or scaled to zero since the baseline.
    bool was_interrupted() const { return was_interrupted_; }
    /// Whether the group's data outlives its allocations.
    bool keeps_data() const;
    /// The number of instances to run. A lower count waits for promotion with its version.
    std::int64_t count() const;

private:
    /// How far a job version is trusted, in ascending order. The baseline is the newest version
    /// with the highest value.
    enum class Trust { None, Rejected, Untested, Proven };

    const model::Deployment* deployment_of(const model::Job& version) const;
    /// Whether a deployment of this version failed, or a later one of the same specification.
    bool was_rejected(const model::Job& version) const;
    Trust trust_in(const model::Job& version, bool must_be_live) const;
    void find_baseline();
    /// Returns the stored version that last ran as this instance, or null.
    const model::Job* last_version(std::uint32_t name_index, const ExistingAlloc* previous) const;

    const model::Job& job_;
    const model::TaskGroup& group_;
    const JobHistory& history_;
    std::span<const ExistingAlloc* const> allocs_;
    /// The current version and the older ones, newest first; empty if no baseline is needed.
    std::vector<const model::Job*> versions_;
    const model::Job* baseline_{nullptr};
    Trust trust_{Trust::None};
    bool is_held_{false};
    bool needs_canaries_{false};
    bool has_failed_{false};
    bool was_interrupted_{false};
};

}  // namespace nl::sched
