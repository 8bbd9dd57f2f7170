#include "server/gc.h"

#include "model/runs/steps.h"
#include "server/runs/predecessors.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/deployment.h"
#include "state/commands/eval.h"
#include "state/commands/job.h"
#include "state/commands/node.h"
#include "state/commands/records.h"
#include "state/commands/run.h"
#include "state/queries/instances.h"
#include "state/queries/job_switches.h"
#include "state/queries/region_jobs.h"
#include "state/queries/run_values.h"
#include "state/queries/sticky_disks.h"
#include "state/queries/trusted_nodes.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace nl::server {
namespace {

/// Between two entries of the log that carry garbage away.
constexpr Duration kNextBatch = seconds(1);

bool is_old(std::int64_t time_ns, WallTime wall, Duration threshold) {
    return WallTime{time_ns} + threshold <= wall;
}

/// What is kept of workflows at most.
constexpr std::int64_t kRunsKept = 100'000;
constexpr std::int64_t kRunStepsKept = 2'000'000;
constexpr std::size_t kRunValuesKept = 256U << 20;
/// Of one copy of a step at most (client/environment/step_values.h): fewer rows need no measuring.
constexpr std::size_t kCopyValuesMax = 16U << 10;

/// What a purged job leaves stays as long as somebody may follow its end.
constexpr Duration kPurgedKept = minutes(1);

bool is_batch(std::string_view type) {
    return type == "batch" || type == "sysbatch";
}

bool is_dead(const std::shared_ptr<const model::Job>& job) {
    return job == nullptr || job->stop || job->status == "dead";
}

/// Nothing will be decided from the allocation any more.
bool is_spent(
    const state::Snapshot& snapshot,
    const state::AllocView& alloc,
    const std::shared_ptr<const model::Job>& job
) {
    if (!alloc.client_terminal() || !alloc.has_stopped()) {
        return false;
    }
    if (is_dead(job)) {
        return true;
    }
    if (is_batch(job->type)) {
        // The work of the current version must be remembered, or it would run again. An older
        // version matters only while its workflow run is in progress.
        const model::Run* run = snapshot.run_of_version(alloc.job());
        return (alloc.job().version < job->version ||
                alloc.job().create_index != job->create_index) &&
               (run == nullptr || run->state != model::RunState::Running);
    }
    // A failed service allocation holds its place until it is replaced.
    return alloc.server_terminal() || !alloc.details().next_allocation.is_nil() ||
           (model::runs_to_completion(alloc.job(), alloc.group()) && alloc.job().version < job->version);
}

/// A deployment is the only record that its version failed or was promoted
/// (sched/reconcile/versions.h). That matters until this version or a newer one is stable, and the
/// number of stored versions bounds how many deployments are kept for it.
bool records_approval(const state::Snapshot& snapshot, const model::Deployment& d) {
    bool is_stored = false;
    for (const state::JobVersionRow& row : snapshot.job_versions(d.namespace_, d.job_id)) {
        if (row.job->stable && row.job->version >= d.job_version) {
            return false;
        }
        is_stored |= row.job->version == d.job_version;
    }
    return is_stored;
}

/// Who names a version (`job tag apply`) means to come back to it.
bool has_named_version(const state::Snapshot& snapshot, const model::Job& job) {
    return std::ranges::any_of(
        snapshot.job_versions(job.namespace_, job.id),
        [](const state::JobVersionRow& row) { return static_cast<bool>(row.job->version_tag); }
    );
}

/// What a job's `retain` block says of one finished run, beside the server's thresholds.
struct Keep {
    /// Not collected whatever the thresholds say.
    bool always{false};
    /// Collected as soon as nothing depends on it.
    bool never{false};
    /// In place of the thresholds.
    std::optional<Duration> age;
};

/// By run, if all together may be too many bytes; else empty.
std::map<Uuid, std::size_t> measured_values(const state::Snapshot& snapshot) {
    std::map<Uuid, std::size_t> out;
    if (state::count_of_values(snapshot) <= kRunValuesKept / kCopyValuesMax) {
        return out;
    }
    for (const model::Run& run : snapshot.runs()) {
        for (const model::StepValues& one : snapshot.step_values(run.id)) {
            out[run.id] += state::size_of(one.values);
        }
    }
    return out;
}

/// Runs that are over, beyond these numbers of runs, of their steps and of the bytes that these
/// gave to each other: the oldest go first.
state::commands::RunsReap spent_runs(const state::Snapshot& snapshot, std::size_t max) {
    const std::map<Uuid, std::size_t> sizes = measured_values(snapshot);
    std::size_t bytes = 0;
    for (const auto& [run, size] : sizes) {
        bytes += size;
    }
    std::int64_t runs = 0;
    std::int64_t steps = 0;
    std::vector<const model::Run*> over;
    for (const model::Run& run : snapshot.runs()) {
        ++runs;
        steps += run.steps;
        if (run.state != model::RunState::Running) {
            over.push_back(&run);
        }
    }
    state::commands::RunsReap command;
    const auto fits = [&] {
        return runs <= kRunsKept && steps <= kRunStepsKept && bytes <= kRunValuesKept;
    };
    if (fits()) {
        return command;
    }
    std::ranges::sort(over, {}, [](const model::Run* run) { return run->ended; });
    for (const model::Run* run : over) {
        if (fits() || command.runs.size() >= max) {
            break;
        }
        --runs;
        steps -= run->steps;
        if (const auto size = sizes.find(run->id); size != sizes.end()) {
            bytes -= size->second;
        }
        command.runs.push_back(run->id);
    }
    return command;
}

/// Looks each parent and job up once.
class Retention {
public:
    Retention(const state::Snapshot& snapshot, WallTime wall, bool force)
        : snapshot_(snapshot), wall_(wall), force_(force) {
        for (const state::JobRow& row : snapshot.jobs()) {
            for (const model::Dependency& dependency : row.job->after) {
                if (const auto id = predecessor_id(dependency); !id.empty() && !is_dead(row.job)) {
                    predecessors_.emplace(row.job->namespace_, id);
                }
            }
        }
    }

    Keep of(const model::Job& job) {
        // The records of its items may expire before the jobs that wait for it have started.
        if (job.status == "dead" && predecessors_.contains({job.namespace_, job.id})) {
            return {.always = true, .never = false, .age = {}};
        }
        // A stopped batch job can still be resumed.
        if (job.status != "dead" || (job.stop && job.parent_id.empty() && job.type != "batch")) {
            return {};
        }
        const auto parent =
            job.parent_id.empty() ? nullptr : snapshot_.job(job.namespace_, job.parent_id);
        const auto& retain = parent != nullptr ? parent->retain : job.retain;
        if (!retain) {
            return {};
        }
        const bool too_old = retain->age.ns > 0 && is_old(ended(job), wall_, retain->age);
        if (parent == nullptr || retain->runs <= 0) {
            return retain->age.ns > 0 ? Keep{.always = !too_old, .never = too_old} : Keep{};
        }
        const bool kept = newest_of(*parent, retain->runs).contains(job.id) && !too_old;
        return {.always = kept, .never = !kept};
    }

    /// Returns true for an allocation whose sticky disk is still needed, and for the last finished
    /// allocations of a job that goes on.
    bool keeps(const state::AllocView& alloc) {
        if (state::keeps_disk(snapshot_, alloc, wall_) ||
            state::keeps_high_index(snapshot_, alloc)) {
            return true;
        }
        const auto job = snapshot_.job(alloc.namespace_(), alloc.job_id());
        if (job == nullptr || !job->retain || job->retain->runs <= 0 || job->status == "dead" ||
            job->stop) {
            return false;
        }
        const std::pair key{job->namespace_, job->id};
        auto known = allocs_.find(key);
        if (known == allocs_.end()) {
            std::vector<std::pair<std::int64_t, Uuid>> finished;
            for (const state::AllocView one : snapshot_.allocs_of_job(job->namespace_, job->id)) {
                if (one.client_terminal()) {
                    finished.emplace_back(one.modify_time(), one.id());
                }
            }
            std::ranges::sort(finished, std::greater{});
            if (finished.size() > static_cast<std::size_t>(job->retain->runs)) {
                finished.resize(static_cast<std::size_t>(job->retain->runs));
            }
            std::set<Uuid> ids;
            for (const auto& [at, id] : finished) {
                ids.insert(id);
            }
            known = allocs_.emplace(key, std::move(ids)).first;
        }
        return known->second.contains(alloc.id());
    }

private:
    std::int64_t ended(const model::Job& job) const {
        std::int64_t last = job.submit_time;
        for (const state::AllocView alloc : snapshot_.allocs_of_job(job.namespace_, job.id)) {
            last = std::max(last, alloc.modify_time());
        }
        return last;
    }

    const std::set<std::string>& newest_of(const model::Job& parent, std::int64_t runs) {
        const std::pair key{parent.namespace_, parent.id};
        auto known = children_.find(key);
        if (known == children_.end()) {
            std::vector<std::pair<Index, std::string>> finished;
            for (const state::JobRow& row :
                 snapshot_.jobs_of_parent(parent.namespace_, parent.id)) {
                if (row.job->status == "dead") {
                    finished.emplace_back(row.job->create_index, row.job->id);
                }
            }
            std::ranges::sort(finished, std::greater{});
            std::set<std::string> ids;
            for (auto& [at, id] : finished) {
                if (ids.size() >= static_cast<std::size_t>(runs)) {
                    break;
                }
                ids.insert(std::move(id));
            }
            known = children_.emplace(key, std::move(ids)).first;
        }
        return known->second;
    }

    const state::Snapshot& snapshot_;
    WallTime wall_;
    bool force_;
    /// The names point into the snapshot.
    std::set<std::pair<std::string_view, std::string_view>> predecessors_;
    std::map<std::pair<std::string, std::string>, std::set<std::string>> children_;
    std::map<std::pair<std::string, std::string>, std::set<Uuid>> allocs_;
};

/// One look at the state for what may go.
class Collection {
public:
    Collection(const GcOptions& options, const state::Snapshot& snapshot, WallTime wall, bool force)
        : options_(options),
          snapshot_(snapshot),
          wall_(wall),
          force_(force),
          retention_(snapshot, wall, force) {}

    std::vector<state::Command> run() {
        // First: jobs and nodes go only when their evaluations and allocations do.
        collect_evals();
        collect_jobs();
        collect_runs();
        collect_deployments();
        if (!options_.keeps_nodes) {
            collect_nodes();
        }
        collect_tokens();
        return std::move(commands_);
    }
    bool left_over() const { return left_over_; }

private:
    /// Whether a command with so many ids takes no more; the rest is then left over.
    bool is_full(std::size_t ids) {
        const bool full = ids >= options_.max_per_command;
        left_over_ |= full;
        return full;
    }

    /// A failed release stays for a day with its allocations: its job's verdict tells of it.
    bool is_in_verdict(const Uuid& deployment) const {
        const model::Deployment* d = force_ ? nullptr : snapshot_.deployment(deployment);
        if (d == nullptr || d->status != model::DeploymentStatus::Failed ||
            is_old(d->modify_time, wall_, kRollbackStatusDuration)) {
            return false;
        }
        const auto job = snapshot_.job(d->namespace_, d->job_id);
        return !is_dead(job) && failed_release(snapshot_, *job, wall_) == d;
    }

    void collect_evals() {
        state::commands::EvalDelete evals;
        for (const model::Evaluation& eval : snapshot_.evals()) {
            if (is_full(evals.evals.size() + evals.allocs.size())) {
                break;
            }
            if (!model::is_terminal(eval.status)) {
                continue;
            }
            const auto job = snapshot_.job(eval.namespace_, eval.job_id);
            const Keep keep = job == nullptr ? Keep{} : retention_.of(*job);
            if (keep.always) {
                continue;
            }
            const Duration usual =
                is_batch(eval.type) ? options_.batch_eval_threshold : options_.eval_threshold;
            const Duration age =
                job == nullptr ? std::min(usual, kPurgedKept) : keep.age.value_or(usual);
            const bool at_once = force_ || keep.never;
            if (!at_once && !is_old(eval.modify_time, wall_, age)) {
                continue;
            }
            bool all = true;
            std::vector<Uuid> spent;
            for (const state::AllocView alloc : snapshot_.allocs_of_eval(eval.id)) {
                if (is_spent(snapshot_, alloc, job) && !retention_.keeps(alloc) &&
                    !is_in_verdict(alloc.deployment_id()) &&
                    (at_once || is_old(alloc.modify_time(), wall_, age))) {
                    spent.push_back(alloc.id());
                } else {
                    all = false;
                }
            }
            evals.allocs.insert(evals.allocs.end(), spent.begin(), spent.end());
            if (all) {
                evals.evals.push_back(eval.id);
                going_evals_.insert(eval.id);
            }
        }
        if (!evals.evals.empty() || !evals.allocs.empty()) {
            commands_.push_back(state::make_command(evals, wall_));
        }
        going_allocs_.insert(evals.allocs.begin(), evals.allocs.end());
    }

    void collect_jobs() {
        state::commands::JobsReap jobs;
        for (const state::JobRow& row : snapshot_.jobs()) {
            if (is_full(jobs.jobs.size())) {
                break;
            }
            const model::Job& job = *row.job;
            // These end only when somebody stops them, or their time to live does; a service that
            // is scaled to 0 is dead and stays.
            const bool lasting = (!is_batch(job.type) && !job.ttl) ||
                                 (job.periodic && job.periodic->enabled) ||
                                 (job.parameterized_job && !job.dispatched);
            if (job.status != "dead" || (lasting && !job.stop)) {
                continue;
            }
            const model::RegionJob* shared = state::region_job(snapshot_, job.namespace_, job.id);
            if (shared != nullptr && !shared->stop && !shared->runs_in.empty()) {
                continue;  // This region may have to run it.
            }
            const Keep keep = retention_.of(job);
            const Duration threshold = keep.age.value_or(options_.job_threshold);
            if (keep.always ||
                (!force_ && !keep.never && !is_old(job.submit_time, wall_, threshold))) {
                continue;
            }
            bool clean = !has_named_version(snapshot_, job) && !state::is_in_maintenance(snapshot_, job);
            for (const model::Evaluation& eval : snapshot_.evals_of_job(job.namespace_, job.id)) {
                clean &= going_evals_.contains(eval.id);
            }
            for (const state::AllocView alloc : snapshot_.allocs_of_job(job.namespace_, job.id)) {
                clean &= going_allocs_.contains(alloc.id());
            }
            if (clean) {
                jobs.jobs.push_back({job.namespace_, job.id, job.job_modify_index});
            }
        }
        if (!jobs.jobs.empty()) {
            commands_.push_back(state::make_command(jobs, wall_));
        }
    }

    void collect_runs() {
        if (auto runs = spent_runs(snapshot_, options_.max_per_command); !runs.runs.empty()) {
            left_over_ = left_over_ || runs.runs.size() >= options_.max_per_command;
            commands_.push_back(state::make_command(runs, wall_));
        }
    }

    void collect_deployments() {
        state::commands::DeploymentDelete deployments;
        for (const model::Deployment& d : snapshot_.deployments()) {
            if (is_full(deployments.deployments.size())) {
                break;
            }
            if (model::is_active(d.status) || is_in_verdict(d.id) ||
                (!force_ && !is_old(d.modify_time, wall_, options_.deployment_threshold))) {
                continue;
            }
            bool live = false;
            for (const state::AllocView alloc : snapshot_.allocs_of_deployment(d.id)) {
                live |= !alloc.terminal();
            }
            if (!live && !records_approval(snapshot_, d)) {
                deployments.deployments.push_back(d.id);
            }
        }
        if (!deployments.deployments.empty()) {
            commands_.push_back(state::make_command(deployments, wall_));
        }
    }

    void collect_nodes() {
        state::commands::NodeDeregister nodes;
        nodes.only_down = true;
        for (const model::Node& node : snapshot_.nodes()) {
            if (nodes.nodes.size() >= options_.max_per_command) {
                break;
            }
            const std::int64_t since = node.status_updated_at * 1'000'000'000;
            // A machine that was off for a weekend must not lose its trust.
            if (node.status != model::NodeStatus::Down || state::is_trusted_node(snapshot_, node.id) ||
                (!force_ && !is_old(since, wall_, options_.node_threshold))) {
                continue;
            }
            bool busy = false;
            for (const state::AllocView alloc : snapshot_.allocs_of_node(node.id)) {
                busy |= !going_allocs_.contains(alloc.id());
            }
            if (!busy) {
                nodes.nodes.push_back(node.id);
            }
        }
        if (!nodes.nodes.empty()) {
            commands_.push_back(state::make_command(nodes, wall_));
        }
    }

    /// A token that has expired is refused anyway; it goes whoever asks.
    void collect_tokens() {
        state::commands::AclTokenDelete tokens;
        for (const model::ACLToken& token : snapshot_.acl_tokens()) {
            if (token.expiration_time && is_old(
                                             token.expiration_time->unix_ns,
                                             wall_,
                                             force_ ? Duration{} : options_.acl_token_threshold
                                         )) {
                if (is_full(tokens.names.size())) {
                    break;
                }
                tokens.names.push_back(token.accessor_id);
            }
        }
        if (!tokens.names.empty()) {
            commands_.push_back(state::make_command(tokens, wall_));
        }
        state::commands::OneTimeTokenDelete once;
        for (const model::OneTimeToken& token : snapshot_.one_time_tokens()) {
            if (token.expires_at <= wall_ && once.names.size() < options_.max_per_command) {
                once.names.push_back(token.one_time_secret_id);
            }
        }
        if (!once.names.empty()) {
            commands_.push_back(state::make_command(once, wall_));
        }
    }

    const GcOptions& options_;
    const state::Snapshot& snapshot_;
    WallTime wall_;
    bool force_;
    /// Between this look and the log a job may be registered again, and a node come back.
    Retention retention_;
    std::set<Uuid> going_evals_;
    std::set<Uuid> going_allocs_;
    std::vector<state::Command> commands_;
    bool left_over_{false};
};

}  // namespace

std::vector<state::Command> Gc::tick(const state::Snapshot& snapshot, Instant now, WallTime wall) {
    if (now < due_) {
        return {};
    }
    auto commands = collect(snapshot, wall, false);
    // What did not fit into one entry of the log goes with the next ones.
    due_ = now + (left_over_ ? kNextBatch : options_.interval);
    return commands;
}

std::vector<state::Command> Gc::collect(
    const state::Snapshot& snapshot, WallTime wall, bool force
) {
    Collection collection(options_, snapshot, wall, force);
    std::vector<state::Command> commands = collection.run();
    left_over_ = collection.left_over();
    return commands;
}

}  // namespace nl::server
