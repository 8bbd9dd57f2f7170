#include "outcome/restart_sequence.h"

#include "base/failure.h"
#include "outcome/restart_gate.h"
#include "outcome/task_failures.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <tuple>

namespace nl::outcome {
namespace {

/// How long restarted tasks must keep running before others stop.
constexpr Duration kRestartWatchedFor = seconds(3);

/// An allocation that is to be restarted.
struct RestartTurn {
    Allocation alloc;
    /// When the command began.
    InstanceState state{InstanceState::Serving};
    bool is_unproven{};
    /// It was the last of its group to serve, and has let the others go first.
    bool has_given_way{};

    bool is_broken() const { return state < InstanceState::Serving; }
    /// Broken instances cost no capacity, and show whether a restart helps. Those that an earlier
    /// restart has broken show it best.
    auto rank() const {
        return std::tuple(state == InstanceState::Unreachable, !is_broken(), !is_unproven, state);
    }
    bool may_share_batch(const RestartTurn& other) const {
        return is_broken() ? other.is_broken() : state == other.state;
    }
};
using RestartBatch = std::vector<RestartTurn>;

class RestartSequence {
public:
    RestartSequence(const RestartedJob& job, const RestartOptions& options, RestartActions& actions)
        : job_(job),
          options_(options),
          actions_(actions),
          gate_(job, options.awaits_min_healthy_time) {}

    RestartReport run(const Allocations& allocs, const std::vector<std::string>& chosen) {
        plan(allocs, chosen);
        for (std::size_t number = 1; !queue_.empty();) {
            if (auto problem = actions_.find_active_deployment()) {
                report_.problems.push_back(std::move(*problem));
                break;
            }
            RestartBatch batch = take_batch();
            if (const auto allowed = pass_gate(batch); !allowed) {
                report_.problems.push_back({allowed.error().message});
                break;
            }
            if (!batch.empty()) {
                restart(batch, number++);
            }
        }
        if (report_.problems.empty() && !report_.is_canceled) {
            if (const auto result = await_result(); !result) {
                report_.problems.push_back({result.error().message});
            }
        }
        return std::move(report_);
    }

private:
    void plan(const Allocations& allocs, const std::vector<std::string>& chosen) {
        Map<RestartTurn> turns;
        std::set<std::string> nodes;
        for (const std::string& id : chosen) {
            turns[id];
        }
        std::size_t instances = 0;
        for (const Allocation& alloc : allocs) {
            const bool is_chosen = turns.contains(alloc.id);
            instances += is_chosen || gate_.is_instance(allocs, alloc) ? 1U : 0U;
            if (is_chosen) {
                turns[alloc.id].alloc = alloc;
                nodes.insert(alloc.node);
            }
        }
        size_ = restart_batch_size(options_, chosen.size());
        // A batch of all instances is an intended outage, for example to clear a stale lock.
        const bool is_one_batch = options_.is_percentage
                                      ? options_.batch_size >= 100
                                      : size_ >= std::max<std::size_t>(instances, 2);
        takes_turns_ = !is_one_batch && instances > 1;
        for (const Allocation& alloc : takes_turns_ ? allocs : Allocations()) {
            if (nodes.size() > 1 && alloc.is_live() && turns.contains(alloc.id) &&
                !is_node_reachable_.contains(alloc.node)) {
                is_node_reachable_[alloc.node] = actions_.is_reachable(alloc);
            }
            RestartTurn turn{alloc};
            if (gate_.is_instance(allocs, alloc)) {
                turn.state = read_state(alloc);
                turn.is_unproven = awaits_proof_of_restart(job_, allocs, alloc);
                gate_.add(alloc, turn.state, turn.is_unproven);
            } else if (is_unreachable(alloc)) {
                turn.state = InstanceState::Unreachable;
            }
            if (turns.contains(alloc.id)) {
                turns[alloc.id] = std::move(turn);
            }
        }
        for (const std::string& id : chosen) {
            NL_ASSERT(turns.at(id).alloc.id == id);
            queue_.push_back(std::move(turns.at(id)));
        }
        std::ranges::stable_sort(queue_, {}, &RestartTurn::rank);
    }

    bool is_unreachable(const Allocation& alloc) const {
        const auto node = is_node_reachable_.find(alloc.node);
        return alloc.status == Allocation::Status::Unknown ||
               (alloc.is_live() && node != is_node_reachable_.end() && !node->second);
    }

    InstanceState read_state(const Allocation& alloc) {
        if (is_unreachable(alloc)) {
            return InstanceState::Unreachable;
        }
        const RestartedGroup& group = job_.groups.at(alloc.group);
        CheckProblems checks;
        if (group.health.has_checks && alloc.runs()) {
            checks[alloc.id] = actions_.read_check_problem(alloc);
        }
        return state_of_instance(group, alloc, checks, actions_.now());
    }

    /// Returns a function that reads each allocation's state at most once.
    RestartGate::ReadState state_reader() {
        return [this, known = Map<InstanceState>()](const Allocation& alloc) mutable {
            const auto [found, is_new] = known.try_emplace(alloc.id);
            return found->second = is_new ? read_state(alloc) : found->second;
        };
    }

    bool has_serving_turn(const std::string& group) const {
        return std::ranges::any_of(queue_, [&](const RestartTurn& turn) {
            return turn.alloc.group == group && turn.state == InstanceState::Serving;
        });
    }

    RestartBatch take_batch() {
        RestartBatch batch;
        while (!queue_.empty() && batch.size() < size_ &&
               (batch.empty() || batch.front().may_share_batch(queue_.front()))) {
            batch.push_back(std::move(queue_.front()));
            queue_.pop_front();
        }
        // A group's first batch of serving instances leaves one of them for the next.
        for (std::size_t i = batch.size(); takes_turns_ && i-- > 1;) {
            const RestartTurn& turn = batch[i];
            const auto is_sibling = [&](const RestartTurn& other) {
                return other.alloc.group == turn.alloc.group;
            };
            if (turn.state == InstanceState::Serving && gate_.protects(turn.alloc) &&
                !begun_groups_.contains(turn.alloc.group) && !has_serving_turn(turn.alloc.group) &&
                std::ranges::count_if(batch, is_sibling) > 1) {
                queue_.push_front(std::move(batch[i]));
                batch.erase(batch.begin() + static_cast<std::ptrdiff_t>(i));
            }
        }
        return batch;
    }

    Result<void> wait_for(const std::function<Result<Outcome>(Duration)>& judge) {
        NL_TRY(const Outcome result, actions_.wait_for(judge));
        return result.has_failed() ? failure("{}", result.reason) : Result<void>();
    }

    /// Waits until the batch may stop, and takes the allocations out of it that have to stay. Fails
    /// if the cluster cannot be read.
    Result<void> pass_gate(RestartBatch& batch) {
        const auto is_protected = [this](const RestartTurn& turn) {
            return turn.state != InstanceState::Unreachable && gate_.protects(turn.alloc);
        };
        while (takes_turns_ && std::ranges::any_of(batch, is_protected)) {
            std::set<std::string> leaving;
            for (const RestartTurn& turn : batch) {
                leaving.insert(turn.alloc.id);
            }
            GateOutcome judged;
            NL_TRY(
                const Outcome result, actions_.wait_for([&](Duration elapsed) -> Result<Outcome> {
                    NL_TRY_OR(
                        const Allocations seen,
                        actions_.read_allocations(),
                        "Error checking the restarted instances"
                    );
                    gate_.set_time(actions_.now());
                    judged = gate_.judge(leaving, seen, state_reader(), elapsed);
                    return judged.outcome;
                })
            );
            if (!result.has_failed()) {
                break;
            }
            if (judged.is_about_last) {
                hold_back(batch, judged.group, result.reason);
            } else {
                give_up_group(batch, judged.group, result.reason);
            }
        }
        return {};
    }

    /// Leaves the rest of the group alone, because a restart has broken one of its instances.
    void give_up_group(RestartBatch& batch, const std::string& group, const std::string& reason) {
        const auto is_of_group = [&](const RestartTurn& turn) { return turn.alloc.group == group; };
        std::erase_if(batch, is_of_group);
        std::erase_if(queue_, is_of_group);
        const bool is_known = failed_groups_.contains(group);
        report_.problems.push_back({reason, true});
        // What this command has broken is an error of its batch, which has only shown late.
        if (begun_groups_.contains(group) && !is_known && (!batch.empty() || !queue_.empty())) {
            const AfterBatch next = actions_.after_batch({report_.problems.back()}, false);
            report_.is_canceled = next == AfterBatch::Cancel;
            if (next == AfterBatch::Stop || next == AfterBatch::Cancel) {
                batch.clear();
                queue_.clear();
            }
        }
    }

    /// Takes one of the group's allocations out of the batch. It gets one more turn if a restart of
    /// the group's remaining allocations may yet produce another instance that serves.
    void hold_back(RestartBatch& batch, const std::string& group, const std::string& reason) {
        const auto is_of_group = [&](const RestartTurn& turn) { return turn.alloc.group == group; };
        const auto last = std::ranges::find_if(batch.rbegin(), batch.rend(), is_of_group);
        NL_ASSERT(last != batch.rend());
        RestartTurn held = std::move(*last);
        batch.erase(std::next(last).base());
        const bool may_get_company =
            std::ranges::any_of(batch, is_of_group) || std::ranges::any_of(queue_, is_of_group);
        if (may_get_company && !std::exchange(held.has_given_way, true)) {
            queue_.push_back(std::move(held));
        } else {
            report_.problems.push_back({reason, false, held.alloc.id});
        }
    }

    /// Restarts the batch, and takes out of the queue what must not follow it.
    void restart(const RestartBatch& batch, std::size_t number) {
        Allocations allocs;
        std::set<std::string> serving;
        for (const RestartTurn& turn : batch) {
            allocs.push_back(turn.alloc);
            if (turn.state == InstanceState::Serving) {
                serving.insert(turn.alloc.id);
                begun_groups_.insert(turn.alloc.group);
            }
        }
        const BatchResult result = actions_.restart(allocs, serving, number);
        gate_.set_time(actions_.now());
        gate_.note_restart(allocs, serving);
        for (const Allocation& alloc : options_.reschedules ? Allocations() : allocs) {
            gate_.note_node_result(
                alloc,
                std::ranges::count(result.problems, alloc.id, &RestartProblem::allocation) == 0
            );
        }
        std::vector<RestartProblem> problems = result.problems.empty()
                                                   ? watch_for_crashes(batch, result.replacements)
                                                   : result.problems;
        std::ranges::copy(problems, std::back_inserter(report_.problems));
        if (queue_.empty()) {
            return;
        }
        // What becomes of an instance that did not serve says nothing about the others.
        std::erase_if(problems, [&](const RestartProblem& problem) {
            return !problem.is_lasting && !serving.contains(problem.allocation);
        });
        std::set<std::string> hopeless;
        for (const Allocation& alloc : allocs) {
            for (const RestartProblem& problem : problems) {
                if (problem.allocation == alloc.id) {
                    failed_groups_.insert(alloc.group);
                }
                if (problem.allocation == alloc.id && problem.is_lasting) {
                    hopeless.insert(alloc.group);
                }
            }
        }
        const auto is_hopeless = [&](const RestartTurn& turn) {
            return hopeless.contains(turn.alloc.group);
        };
        const std::set<std::string> broken =
            groups_broken_by(allocs, serving, problems, result.replacements);
        const AfterBatch next = actions_.after_batch(
            problems, broken.empty() && !std::ranges::all_of(queue_, is_hopeless)
        );
        for (const Allocation& alloc :
             next == AfterBatch::ContinueAnyway ? allocs : Allocations()) {
            gate_.accept_failure(alloc);
        }
        report_.is_canceled = next == AfterBatch::Cancel;
        if (next == AfterBatch::SkipGroup) {
            std::erase_if(queue_, is_hopeless);
        } else if (next == AfterBatch::Stop || next == AfterBatch::Cancel) {
            queue_.clear();
        } else if (next == AfterBatch::Continue && !broken.empty()) {
            spare_other_groups(broken);
        }
    }

    /// Returns the groups of the allocations that served before their restart failed, and do not
    /// now.
    std::set<std::string> groups_broken_by(
        const Allocations& restarted,
        const std::set<std::string>& serving,
        const std::vector<RestartProblem>& problems,
        const StringMap& replacements
    ) {
        std::set<std::string> out;
        for (const Allocation& alloc : restarted) {
            if (!serving.contains(alloc.id) ||
                std::ranges::count(problems, alloc.id, &RestartProblem::allocation) == 0) {
                continue;
            }
            const Result<Allocation> now = actions_.read_allocation(
                replacements.contains(alloc.id) ? replacements.at(alloc.id) : alloc.id
            );
            if (!now || read_state(*now) < InstanceState::Serving) {
                out.insert(alloc.group);
            }
        }
        return out;
    }

    /// The gate protects the rest of a broken group. Nothing else would protect the others.
    void spare_other_groups(const std::set<std::string>& broken) {
        const std::size_t spared = std::erase_if(queue_, [&](const RestartTurn& turn) {
            return turn.state == InstanceState::Serving && !broken.contains(turn.alloc.group);
        });
        if (spared > 0) {
            report_.problems.push_back(
                {"The other groups were not restarted, because the same could happen to them. To "
                 "restart them anyway, run this command again with -yes.",
                 true}
            );
        }
    }

    /// What crashes a group's first restarted tasks, such as a wrong file, would also crash the
    /// rest. In a group without checks, nothing else tells whether a later batch works.
    bool is_watched(const RestartTurn& turn) const {
        const std::string& group = turn.alloc.group;
        const bool is_first = !watched_groups_.contains(group);
        if (!job_.is_service) {
            return false;
        }
        if (turn.is_broken() && !turn.is_unproven) {
            return is_first && !has_serving_turn(group);
        }
        return is_first || (gate_.protects(turn.alloc) &&
                            !job_.groups.at(group).health.has_checks && has_serving_turn(group));
    }

    std::vector<RestartProblem> watch_for_crashes(
        const RestartBatch& batch, const StringMap& replacements
    ) {
        std::vector<const RestartTurn*> watched;
        for (const RestartTurn& turn : batch) {
            if (is_watched(turn)) {
                watched.push_back(&turn);
            }
        }
        if (!watched.empty()) {
            actions_.sleep(kRestartWatchedFor);
        }
        std::vector<RestartProblem> out;
        for (const RestartTurn* turn : watched) {
            const Allocation& before = turn->alloc;
            watched_groups_.insert(before.group);
            const bool is_replaced = replacements.contains(before.id);
            const auto now =
                actions_.read_allocation(is_replaced ? replacements.at(before.id) : before.id);
            std::string why = now ? crash_since_restart(before, *now) : now.error().message;
            if (const auto crash =
                    now && is_replaced && !now->runs() ? first_failure(*now) : std::nullopt) {
                why = fmt::format(
                    "its replacement \"{}\" has failed: {}", job_.display_id(*now), crash->text()
                );
            }
            if (!why.empty()) {
                out.push_back(
                    {fmt::format(
                         "Error restarting allocation \"{}\": {}", job_.display_id(before), why
                     ),
                     !turn->is_broken(),
                     before.id}
                );
            }
        }
        return out;
    }

    Result<void> await_result() {
        // In place, the node has waited for the last batch's checks.
        if (options_.reschedules && takes_turns_) {
            NL_TRY_VOID(wait_for([&](Duration elapsed) -> Result<Outcome> {
                NL_TRY_OR(
                    const Allocations seen,
                    actions_.read_allocations(),
                    "Error checking the restarted job"
                );
                return gate_.judge_restarted(seen, state_reader(), elapsed);
            }));
        }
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
    RestartGate gate_;
    std::size_t size_{};
    /// False for a sole instance, and for one batch of all instances.
    bool takes_turns_{};
    std::deque<RestartTurn> queue_;
    Map<bool> is_node_reachable_;
    /// The groups of which a serving instance has been restarted, and those that were watched.
    std::set<std::string> begun_groups_;
    std::set<std::string> watched_groups_;
    /// The groups about whose failure -on-error has already decided.
    std::set<std::string> failed_groups_;
    RestartReport report_;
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
