#include "outcome/restart_sequence.h"

#include "base/failure.h"
#include "outcome/task_failures.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace nl::outcome {
namespace {

/// How long the first restarted tasks of a group must keep running before the others stop.
constexpr Duration kFirstRestartWatchedFor = seconds(3);

class RestartSequence {
public:
    RestartSequence(const RestartedJob& job, const RestartOptions& options, RestartActions& actions)
        : job_(job), options_(options), actions_(actions) {}

    RestartReport run(const Allocations& allocs, const std::vector<std::string>& chosen) {
        Allocations queue;
        for (const std::string& id : chosen) {
            queue.push_back(*std::ranges::find(allocs, id, &Allocation::id));
        }
        // A batch of all instances is an intended outage, for example to clear a stale lock.
        const bool is_one_batch =
            options_.is_percentage ? options_.batch_size >= 100
                                   : options_.batch_size >= std::max<std::size_t>(chosen.size(), 2);
        if (!is_one_batch) {
            put_unhealthy_first(queue, allocs);
        }
        const std::size_t size = restart_batch_size(options_, chosen.size());
        RestartReport out;
        std::span<const Allocation> rest(queue);
        for (std::size_t number = 1; !rest.empty(); ++number) {
            if (auto problem = actions_.find_active_deployment()) {
                out.problems.push_back(std::move(*problem));
                break;
            }
            const auto batch = next_batch(rest, size);
            rest = rest.subspan(batch.size());
            if (const auto allowed = protect_last_instances(batch, rest); !allowed) {
                out.problems.push_back({allowed.error().message});
                break;
            }
            auto here = actions_.restart({batch.begin(), batch.end()}, number).problems;
            if (here.empty()) {
                here = early_crashes(batch, rest);
            }
            out.problems.insert(out.problems.end(), here.begin(), here.end());
            if (rest.empty()) {
                break;
            }
            const AfterBatch next = actions_.after_batch(here);
            if (next == AfterBatch::Stop || next == AfterBatch::Cancel) {
                out.is_canceled = next == AfterBatch::Cancel;
                break;
            }
        }
        if (out.problems.empty() && !out.is_canceled) {
            if (const auto result = await_result(); !result) {
                out.problems.push_back({result.error().message});
            }
        }
        return out;
    }

private:
    InstanceState state_of(const Allocation& alloc) const {
        const auto found = states_.find(alloc.id);
        return found == states_.end() ? InstanceState::Serving : found->second;
    }

    bool has_serving(std::span<const Allocation> allocs, const std::string& group) const {
        return std::ranges::any_of(allocs, [&](const Allocation& alloc) {
            return alloc.group == group && state_of(alloc) == InstanceState::Serving;
        });
    }

    Map<InstanceState> read_states(const Allocations& allocs, const std::set<std::string>& groups) {
        Map<InstanceState> out;
        for (const Allocation& alloc : allocs) {
            if (!groups.contains(alloc.group)) {
                continue;
            }
            const RestartedGroup& group = job_.groups.at(alloc.group);
            CheckProblems checks;
            if (group.health.has_checks && alloc.runs()) {
                checks[alloc.id] = actions_.read_check_problem(alloc);
            }
            out[alloc.id] = state_of_instance(group, alloc, checks, actions_.now());
        }
        return out;
    }

    /// Restarting those costs no capacity, and shows whether a restart helps.
    void put_unhealthy_first(Allocations& queue, const Allocations& allocs) {
        Map<int> sizes;
        for (const Allocation& alloc : allocs) {
            const auto group = job_.groups.find(alloc.group);
            if (group != job_.groups.end() && !group->second.runs_to_completion &&
                group->second.is_interrupted && alloc.is_wanted && !alloc.has_successor &&
                ++sizes[alloc.group] > 1) {
                replicated_.insert(alloc.group);
            }
        }
        states_ = read_states(allocs, replicated_);
        for (const Allocation& alloc : allocs) {
            if (replicated_.contains(alloc.group) && alloc.is_wanted && !alloc.has_successor &&
                states_.at(alloc.id) == InstanceState::Crashed) {
                crashed_.insert(instance_of(job_, alloc));
            }
        }
        std::ranges::stable_sort(queue, {}, [this](const Allocation& alloc) {
            return state_of(alloc);
        });
    }

    /// Crashed instances get batches of their own, because the others may have to wait for them.
    std::span<const Allocation> next_batch(std::span<const Allocation> rest, std::size_t size)
        const {
        const auto crashed =
            static_cast<std::size_t>(std::ranges::count_if(rest, [this](const Allocation& alloc) {
                return state_of(alloc) == InstanceState::Crashed;
            }));
        return rest.first(std::min(size, crashed > 0 ? crashed : rest.size()));
    }

    Result<void> wait_for(const std::function<Result<Outcome>(Duration)>& judge) {
        NL_TRY(const Outcome result, actions_.wait_for(judge));
        return result.has_failed() ? failure("{}", result.reason) : Result<void>();
    }

    /// Returns once the batch can stop without taking down a group that has crashed instances.
    Result<void> protect_last_instances(
        std::span<const Allocation> batch, std::span<const Allocation> later
    ) {
        Map<std::set<std::string>> leaving;
        for (const Allocation& alloc : batch) {
            leaving[alloc.group].insert(alloc.id);
        }
        for (const auto& entry : leaving) {
            const std::string& group = entry.first;
            if (!replicated_.contains(group) || has_serving(later, group)) {
                continue;
            }
            LastInstanceJudge judge(job_, group, entry.second, crashed_);
            NL_TRY_VOID(wait_for([&](Duration elapsed) -> Result<Outcome> {
                NL_TRY_OR(
                    const Allocations seen,
                    actions_.read_allocations(),
                    "Error checking the restarted instances"
                );
                return judge.judge(seen, read_states(seen, {group}), elapsed);
            }));
        }
        return {};
    }

    /// Watches the first batch of each group of a service. What crashes those tasks, such as a
    /// wrong configuration file, would also crash the rest.
    std::vector<RestartProblem> early_crashes(
        std::span<const Allocation> batch, std::span<const Allocation> later
    ) {
        Allocations watched;
        for (const Allocation& alloc : batch) {
            // An instance that was crashing anyway says nothing about the restart of the others.
            if (state_of(alloc) == InstanceState::Crashed && has_serving(later, alloc.group)) {
                continue;
            }
            if (job_.is_service && !options_.reschedules &&
                watched_groups_.insert(alloc.group).second) {
                watched.push_back(alloc);
            }
        }
        if (!watched.empty()) {
            actions_.sleep(kFirstRestartWatchedFor);
        }
        std::vector<RestartProblem> out;
        for (const Allocation& alloc : watched) {
            const auto now = actions_.read_allocation(alloc.id);
            const std::string why = now ? crash_since_restart(alloc, *now) : now.error().message;
            if (!why.empty()) {
                out.push_back(
                    {fmt::format(
                         "Error restarting allocation \"{}\": {}", job_.display_id(alloc), why
                     ),
                     true,
                     alloc.id}
                );
            }
        }
        return out;
    }

    Result<void> await_result() {
        RestartJudge judge(job_);
        return wait_for([&](Duration elapsed) -> Result<Outcome> {
            NL_TRY_OR(
                const Allocations seen,
                actions_.read_allocations(),
                "Error checking the restarted job"
            );
            CheckProblems checks;
            std::set<std::string> passing_groups;
            for (const Allocation& alloc : seen) {
                if (judge.needs_checks(alloc) && !passing_groups.contains(alloc.group)) {
                    checks[alloc.id] = actions_.read_check_problem(alloc);
                    if (checks[alloc.id].empty()) {
                        passing_groups.insert(alloc.group);
                    }
                }
            }
            return judge.judge(seen, checks, elapsed);
        });
    }

    const RestartedJob& job_;
    RestartOptions options_;
    RestartActions& actions_;
    std::set<std::string> watched_groups_;
    /// The selected groups with several instances, and their allocations' states at the start.
    std::set<std::string> replicated_;
    Map<InstanceState> states_;
    /// The instances of those groups that had crashed then.
    std::set<std::string> crashed_;
};

}  // namespace

std::size_t restart_batch_size(const RestartOptions& options, std::size_t count) {
    return options.is_percentage ? (count * options.batch_size + 99) / 100 : options.batch_size;
}

RestartReport run_restart(
    const RestartedJob& job,
    const RestartOptions& options,
    const Allocations& allocs,
    const std::vector<std::string>& chosen,
    RestartActions& actions
) {
    return RestartSequence(job, options, actions).run(allocs, chosen);
}

}  // namespace nl::outcome
