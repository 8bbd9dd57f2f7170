#include "sim/lives/job_backlogs.h"

#include "server/evals/queue_report.h"
#include "sim/life.h"
#include "state/commands/quota.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace nl::sim {
namespace {

constexpr std::int64_t kBacklogSlotMb = 100;
constexpr std::int64_t kBacklogNodeSlots = 4;
constexpr std::int64_t kBacklogParallel = 2;
constexpr std::size_t kBacklogDepth = 12;
constexpr Duration kBacklogStep = seconds(30);
constexpr int kBacklogFaultySteps = 24;
/// Without estimates, each large job may wait ten typical run times before it reserves.
constexpr int kBacklogStarvationSteps = 600;
/// A lost command is proposed again within this many steps.
constexpr int kBacklogGraceSteps = 4;

std::int64_t slots_of_member(const model::Job& job) {
    return state::sum_of(job.task_groups.at(0)).memory_mb / kBacklogSlotMb;
}

class Backlogs {
public:
    Backlogs(std::uint64_t seed, const LifeFaults& faults)
        : life_(seed, faults, {}, Life::Nodes::Elsewhere),
          nodes_(life_.rng.between(2, 3)),
          has_limits_(life_.rng.below(3) != 0),
          quota_slots_(life_.rng.below(3) == 0 ? 6 : 0) {
        set_up_cluster();
        life_.cluster.fate = [this](const model::Allocation&, const model::Job& job) {
            const bool fails = job.gang && is_faulty_ && life_.rng.below(6) == 0;
            return server::testing::FakeFate{
                .ends_after = fails ? seconds(10) : durations_.at(job.id),
                .ends_with =
                    fails ? model::AllocClientStatus::Failed : model::AllocClientStatus::Complete
            };
        };
        life_.cluster.watch = [this](const state::Snapshot& state) { check_attempts(state); };
    }

    LifeOutcome run() {
        life_.begin_faults();
        is_faulty_ = true;
        for (int step = 0; step < kBacklogFaultySteps && life_.good(); ++step) {
            if (step % 6 == 2) {
                submit_large();
            }
            advance();
        }
        life_.end_faults();
        is_faulty_ = false;
        // The stream of small jobs goes on, so capacity never becomes free by itself.
        const std::size_t due = submitted_.size();
        for (int step = 0; step < kBacklogStarvationSteps && life_.good() && unfinished(due);
             ++step) {
            advance();
        }
        if (const server::JobKey* job = unfinished(due)) {
            life_.violate(fmt::format("job {} starved", job->second));
        }
        return life_.outcome;
    }

private:
    void set_up_cluster() {
        server::testing::Cluster& cluster = life_.cluster;
        static_cast<void>(
            cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
        );
        model::Namespace other;
        other.name = "other";
        if (quota_slots_ > 0) {
            model::QuotaSpec quota;
            quota.name = "other";
            quota.limits.emplace_back().region_limit.ensure().memory_mb =
                quota_slots_ * kBacklogSlotMb;
            static_cast<void>(cluster.command(state::commands::QuotaUpsert{{quota}}));
            other.quota = quota.name;
        }
        static_cast<void>(cluster.command(state::commands::NamespaceUpsert{{other}}));
        for (std::int64_t n = 1; n <= nodes_; ++n) {
            cluster.add_node(sched::testing::make_node(
                node_id(static_cast<std::uint64_t>(n)),
                fmt::format("n{}", n),
                40'000,
                kBacklogNodeSlots * kBacklogSlotMb
            ));
        }
    }

    model::Job make_job(std::string_view kind, std::int64_t slots, std::int64_t count) {
        model::Job job =
            sched::testing::make_job(fmt::format("{}-{}", kind, submitted_.size()), "batch", count);
        job.namespace_ = life_.rng.below(2) == 0 ? "default" : "other";
        model::TaskGroup& group = job.task_groups.at(0);
        group.tasks.at(0).resources =
            model::Resources{.cpu = 10, .memory_mb = slots * kBacklogSlotMb};
        group.reschedule_policy = model::ReschedulePolicy{
            .delay = seconds(5), .delay_function = "constant", .unlimited = true
        };
        const Duration takes = seconds(life_.rng.between(40, 200));
        if (has_limits_) {
            group.max_run_duration = takes + seconds(life_.rng.between(0, 60));
        }
        durations_[job.id] = takes;
        return job;
    }

    void submit(model::Job job) {
        submitted_.emplace_back(job.namespace_, job.id);
        life_.cluster.run_job(std::move(job));
    }

    void submit_large() {
        const bool is_gang = life_.rng.below(2) == 0;
        model::Job job = is_gang ? make_job("gang", 3, 2) : make_job("large", kBacklogNodeSlots, 1);
        job.gang = is_gang;
        job.priority = life_.rng.below(3) == 0 ? 70 : 50;
        if (is_gang) {
            gangs_.emplace_back(job.namespace_, job.id);
        }
        submit(std::move(job));
    }

    void submit_small() {
        model::Job job = make_job("small", life_.rng.between(1, 2), 1);
        if (life_.rng.below(5) == 0) {
            job.namespace_ = "default";
            job.parent_id = "limited";
            job.dispatched = true;
            job.parameterized_job = model::ParameterizedJobConfig{.max_parallel = kBacklogParallel};
        }
        submit(std::move(job));
    }

    std::vector<server::QueuedJob> queued() const {
        const auto report = life_.cluster.queue(
            {.namespaces = {"default", "other"}, .job_id = "", .limit = submitted_.size()}
        );
        return report == nullptr ? std::vector<server::QueuedJob>() : report->jobs;
    }

    void advance() {
        for (std::size_t waiting = queued().size(); waiting < kBacklogDepth; ++waiting) {
            submit_small();
        }
        life_.step(kBacklogStep);
        const state::Snapshot state = life_.cluster.snapshot();
        std::map<std::string, int> suspects;
        const auto suspect = [&](const std::string& what) {
            if ((suspects[what] = suspects_[what] + 1) >= (is_faulty_ ? kBacklogGraceSteps : 2)) {
                life_.violate(what);
            }
        };
        const std::vector<server::QueuedJob> all = queued();
        for (const server::QueuedJob& waiting : all) {
            if (could_start(state, waiting, all)) {
                suspect(fmt::format("job {} waits although it could run", waiting.job_id));
            }
        }
        for (const server::JobKey& gang : gangs_) {
            if (runs_in_part(state, gang)) {
                suspect(fmt::format("job {} runs in part", gang.second));
            }
        }
        suspects_ = std::move(suspects);
    }

    /// Returns the first of the first `count` jobs that has not finished, or null.
    const server::JobKey* unfinished(std::size_t count) {
        const state::Snapshot state = life_.cluster.snapshot();
        for (; finished_ < count; ++finished_) {
            const server::JobKey& key = submitted_.at(finished_);
            const auto job = state.job(key.first, key.second);
            if (job != nullptr && job->status != "dead") {
                return &key;
            }
        }
        return nullptr;
    }

    static std::int64_t started_children(const state::Snapshot& state) {
        return std::ranges::count_if(
            state.jobs_of_parent("default", "limited"),
            [&](const state::JobRow& row) {
                return row.job->status != "dead" &&
                       !state.evals_of_job("default", row.job->id).empty();
            }
        );
    }

    /// Decides by its own arithmetic, and takes from the queue only who holds a reservation.
    bool could_start(
        const state::Snapshot& state,
        const server::QueuedJob& waiting,
        const std::vector<server::QueuedJob>& all
    ) const {
        const auto job = state.job(waiting.namespace_, waiting.job_id);
        if (job->dispatched && state.evals_of_job(job->namespace_, job->id).empty()) {
            return started_children(state) < kBacklogParallel;
        }
        const model::TaskGroup& group = job->task_groups.at(0);
        std::int64_t free_nodes = 0;
        std::int64_t quota_left = quota_slots_;
        for (const model::Node& node : state.nodes()) {
            std::int64_t free = kBacklogNodeSlots;
            for (const state::AllocView alloc : state.allocs_of_node(node.id)) {
                const std::int64_t takes =
                    alloc.holds_resources() ? slots_of_member(alloc.job()) : 0;
                free -= takes;
                quota_left -= alloc.namespace_() == "other" ? takes : 0;
            }
            const bool is_usable = node.status == model::NodeStatus::Ready &&
                                   node.scheduling_eligibility == model::NodeEligibility::Eligible;
            free_nodes += is_usable && free >= slots_of_member(*job) ? 1 : 0;
        }
        for (const server::QueuedJob& other : all) {
            const bool ends_in_time =
                group.max_run_duration &&
                life_.cluster.wall + *group.max_run_duration <= WallTime{other.expected_start};
            if (other.reserved && other.job_id != job->id && other.priority >= job->priority &&
                !ends_in_time) {
                const auto holder = state.job(other.namespace_, other.job_id);
                free_nodes -= other.allocations;
                quota_left -=
                    other.namespace_ == "other" ? other.allocations * slots_of_member(*holder) : 0;
            }
        }
        const bool has_quota = quota_slots_ == 0 || job->namespace_ != "other" ||
                               quota_left >= group.count * slots_of_member(*job);
        return has_quota && free_nodes >= group.count;
    }

    static bool runs_in_part(const state::Snapshot& state, const server::JobKey& gang) {
        std::map<Index, std::pair<int, int>> running_and_missing;
        for (const state::AllocView alloc : state.allocs_of_job(gang.first, gang.second)) {
            auto& [running, missing] = running_and_missing[alloc.create_index()];
            const bool is_done = alloc.client_status() == model::AllocClientStatus::Complete &&
                                 !alloc.server_terminal();
            running += wants_to_run(alloc) ? 1 : 0;
            missing += wants_to_run(alloc) || is_done ? 0 : 1;
        }
        return std::ranges::any_of(running_and_missing, [](const auto& attempt) {
            return attempt.second.first > 0 && attempt.second.second > 0;
        });
    }

    /// Holds in every state: a gang is placed whole, and only one of its attempts is wanted.
    void check_attempts(const state::Snapshot& state) {
        for (const server::JobKey& gang : gangs_) {
            std::int64_t placed_now = 0;
            std::set<Index> wanted;
            for (const state::AllocView alloc : state.allocs_of_job(gang.first, gang.second)) {
                placed_now += alloc.create_index() == state.index() ? 1 : 0;
                if (wants_to_run(alloc)) {
                    wanted.insert(alloc.create_index());
                }
            }
            if ((placed_now != 0 && placed_now != 2) || wanted.size() > 1) {
                life_.violate(fmt::format("job {} was placed in part, or twice", gang.second));
            }
        }
        const auto running = std::ranges::count_if(
            state.jobs_of_parent("default", "limited"),
            [](const state::JobRow& row) { return row.job->status == "running"; }
        );
        if (running > kBacklogParallel) {
            life_.violate(fmt::format("{} children run at once", running));
        }
    }

    Life life_;
    std::int64_t nodes_;
    bool has_limits_;
    std::int64_t quota_slots_;
    bool is_faulty_{false};
    std::vector<server::JobKey> submitted_;
    std::vector<server::JobKey> gangs_;
    std::size_t finished_{0};
    std::map<std::string, Duration> durations_;
    /// For how many steps in a row each violation has been suspected.
    std::map<std::string, int> suspects_;
};

}  // namespace

LifeOutcome run_backlogs(std::uint64_t seed, const LifeFaults& faults) {
    return Backlogs(seed, faults).run();
}

}  // namespace nl::sim
