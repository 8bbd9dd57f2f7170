#include "server/verdicts/job_evidence.h"

#include "base/check.h"
#include "base/strings.h"
#include "model/allocation/deleted_disk.h"
#include "model/allocation/instance_data.h"
#include "model/job/restart_modes.h"
#include "model/runs/gang.h"
#include "model/runs/steps.h"
#include "server/evals/parent_gates.h"
#include "server/runs/run_waits.h"
#include "server/updates/replacements.h"
#include "server/verdicts/alloc_evidence.h"
#include "server/verdicts/failure_causes.h"
#include "server/verdicts/hints.h"
#include "server/verdicts/placement_problem.h"
#include "server/verdicts/verdicts.h"
#include "server/volumes/volume_location.h"
#include "state/queries/attempts.h"
#include "state/queries/items.h"
#include "state/queries/job_switches.h"
#include "state/queries/sticky_disks.h"
#include "state/queries/unreachable_allocs.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

namespace nl::server::verdicts {
namespace {

using model::AllocClientStatus;
using model::DeploymentStatus;
using state::AllocView;

/// Maximum number of a job's active runs to inspect, oldest first. Thousands may be queued.
constexpr std::size_t kLiveRunsMax = 8;

bool is_newer(const AllocView& alloc, const std::optional<AllocView>& than) {
    return !than || std::pair(than->create_index(), than->modify_index()) <
                        std::pair(alloc.create_index(), alloc.modify_index());
}

bool has_services(const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [](const model::TaskGroup& group) {
        return !group.services.empty() || std::ranges::any_of(group.tasks, [](const auto& task) {
            return !task.services.empty();
        });
    });
}

/// Inspects a job that has its own allocations.
class JobInspector {
public:
    JobInspector(
        const state::Snapshot& state,
        const model::Job& job,
        WallTime now,
        JobObservation& seen,
        QueueAnswers& queue
    )
        : state_(state),
          job_(job),
          now_(now),
          seen_(seen),
          queue_(queue),
          is_workflow_(model::is_workflow(job)) {
        for (const model::TaskGroup& group : job.task_groups) {
            wanted_ += group.count;
        }
    }

    void look(bool is_current) {
        const bool is_over = !is_current || job_.status == "dead";
        seen_.states.life = wanted_ == 0 && !is_workflow_ ? Life::Off
                            : is_over                     ? Life::Over
                                                          : Life::Live;
        if (is_current && (job_.type == "service" || job_.type == "system")) {
            deployment_ = state_.latest_deployment(job_.namespace_, job_.id);
            if (deployment_ != nullptr && (deployment_->job_version != job_.version ||
                                           deployment_->job_create_index != job_.create_index)) {
                deployment_ = nullptr;
            }
        }
        for (const AllocView alloc : state_.allocs_of_job(job_.namespace_, job_.id)) {
            if (alloc.job().create_index == job_.create_index &&
                (is_current || alloc.job().version == job_.version)) {
                count(alloc);
            }
        }
        forget_retried();
        inspect_run(is_over, is_current);
        if (seen_.states.run == Run::Stopped) {
            seen_.run.what = stop_reason();
        }
        if (is_current) {
            inspect_tasks();
            inspect_checks();
            inspect_placement();
            inspect_release();
        }
    }

private:
    bool is_per_node() const { return job_.type == "system" || job_.type == "sysbatch"; }
    bool is_deploying() const {
        return deployment_ != nullptr && model::is_active(deployment_->status);
    }
    bool is_on_trial(const AllocView& alloc) const { return alloc.canary() && is_deploying(); }

    void count(const AllocView& alloc) {
        const bool is_this_version = alloc.job().version == job_.version;
        const AllocClientStatus status = alloc.client_status();
        if (is_this_version && is_newer(alloc, newest_)) {
            newest_ = alloc;
        }
        if (alloc.client_terminal()) {
            ended_ = std::max(ended_, WallTime{alloc.modify_time()});
            const bool is_replaced = !alloc.details().next_allocation.is_nil();
            if (status == AllocClientStatus::Complete && !state::has_failed_its_work(alloc)) {
                const auto& requested = alloc.details().desired_transition;
                has_vacancy_ |=
                    is_this_version && requested.migrate_disable_placement.value_or(false);
                // A service's allocation is also complete when its node has stopped it.
                const bool may_finish = model::runs_to_completion(alloc.job(), alloc.group()) ||
                                        model::runs_until_success(alloc.group());
                done_ += may_finish && is_this_version && !alloc.server_terminal() ? 1 : 0;
            } else if (!is_replaced && !state::was_requeued(alloc) &&
                       (is_this_version || !alloc.server_terminal())) {
                given_up_.push_back(alloc);
            }
            return;
        }
        if (alloc.server_terminal()) {
            return;
        }
        if (status == AllocClientStatus::Unknown ||
            state::is_unreachable_system_alloc(state_, alloc)) {
            away_.push_back(alloc);
            return;
        }
        live_.push_back(alloc);
        older_live_ += is_this_version ? 0 : 1;
        seen_.job.since = std::max(seen_.job.since, WallTime{alloc.modify_time()});
    }

    /// A batch allocation that failed or was lost does not count once a later one has its work.
    void forget_retried() {
        if (given_up_.empty() || is_workflow_ ||
            (job_.type != "batch" && job_.type != "sysbatch")) {
            return;
        }
        std::set<Uuid> deciding;
        for (const AllocView& alloc : state::deciding_attempts(state_, job_)) {
            deciding.insert(alloc.id());
        }
        std::erase_if(given_up_, [&](const AllocView& alloc) {
            return alloc.job().version == job_.version && !deciding.contains(alloc.id());
        });
    }

    // ---- tasks

    void note(Tasks state, const AllocView& alloc, Evidence evidence) {
        if (state == Tasks::Failing && is_on_trial(alloc)) {
            state = Tasks::CanaryFailing;
            evidence.version = job_.version;
            evidence.deployment = deployment_->id;
        }
        seen_.until = earlier(seen_.until, evidence.until);
        if (state > seen_.states.tasks) {
            seen_.states.tasks = state;
            alike_ = 0;
        }
        // Keep the oldest problem, so that the reason is stable.
        if (state == seen_.states.tasks && (alike_++ == 0 || evidence.since < seen_.tasks.since)) {
            seen_.tasks = std::move(evidence);
        }
    }

    /// Returns true if the failed allocation has not been replaced.
    bool is_missed(const AllocView& failed, const std::set<Uuid>& served_nodes) const {
        if (failed.client_status() != AllocClientStatus::Failed || failed.server_terminal()) {
            return false;
        }
        if (is_workflow_ && model::runs_to_completion(failed.job(), failed.group())) {
            // A run may continue after a step fails.
            return failed.job().version == job_.version &&
                   !failed.details().followup_eval_id.is_nil();
        }
        if (is_per_node()) {
            const model::Node* node = state_.node(failed.node_id());
            return failed.job().version == job_.version && node != nullptr &&
                   node->status == model::NodeStatus::Ready &&
                   !served_nodes.contains(failed.node_id());
        }
        return (is_on_trial(failed) && failed.job().version == job_.version) ||
               std::ssize(live_) + done_ < wanted_;
    }

    /// Returns true if the replacement of the failed allocation is due, and has no node.
    bool waits_for_node(const AllocView& failed) const {
        const auto& attempts = failed.details().reschedule_tracker;
        return attempts && attempts->last_reschedule == "no placement" &&
               std::ranges::any_of(
                   state_.evals_of_job(job_.namespace_, job_.id),
                   [](const model::Evaluation& eval) { return !model::is_terminal(eval.status); }
               );
    }

    /// Returns how to give up the sticky disk that this ended allocation has, or "".
    std::string disk_advice(const AllocView& ended) const {
        const state::StickyDisk* disk = state::disk_owned_by(state_, ended.id());
        if (disk == nullptr || model::migrates_disk(ended.group()) ||
            !state::is_disk_wanted(state_, *disk) || state::is_disk_awaited(state_, ended)) {
            return "";
        }
        return "Its replacement waits for the node that has its sticky disk. To start elsewhere "
               "with an empty disk: nomad-lite alloc stop -abandon-disk{namespace} " +
               ended.id().str();
    }

    /// Returns advice if a host volume is what keeps the job from being placed, or "".
    std::string volume_advice(const PlacementProblem& problem) const {
        if (problem.cause == FailureCause::VolumeMissing) {
            return advice_for_unusable_volume(state_, job_);
        }
        if (problem.cause == FailureCause::VolumeClaimed) {
            return advice_for_claim(state_, job_, problem.group);
        }
        const bool is_node_full = problem.cause == FailureCause::NoMemory ||
                                  problem.cause == FailureCause::NoCpu ||
                                  problem.cause == FailureCause::NoDisk;
        return is_node_full ? advice_for_full_volume_node(state_, job_, problem.group) : "";
    }

    /// Returns true if nothing but a command will replace the failed allocation.
    bool needs_operator(const AllocView& failed) const {
        const model::Evaluation* retry = state_.eval(failed.details().followup_eval_id);
        return seen_.states.kind == Kind::Service && !is_deploying() &&
               !model::runs_to_completion(failed.job(), failed.group()) &&
               (retry == nullptr || model::is_terminal(retry->status)) && !waits_for_node(failed);
    }

    bool has_update_failed() const {
        const model::Deployment* failed = failed_release(state_, job_, now_);
        return failed != nullptr && failed->job_version == job_.version && job_.version > 0;
    }

    bool is_earlier_disk_deleted(const AllocView& alloc) const {
        const auto before = state_.alloc(alloc.details().previous_allocation);
        return before && std::ranges::any_of(before->task_states(), [](const auto& task) {
                   return std::ranges::count(
                              task.second.events, model::kDiskDeletedEvent, &model::TaskEvent::type
                          ) > 0;
               });
    }

    void inspect_tasks() {
        bool runs = false;
        bool starts = false;
        for (const AllocView& alloc : live_) {
            (alloc.client_status() == AllocClientStatus::Running ? runs : starts) = true;
            if (auto found = tasks_of(state_, alloc, now_)) {
                if (found->state == Tasks::DataReplaced && is_earlier_disk_deleted(alloc)) {
                    found->evidence.what +=
                        "; that node has since deleted the earlier disk for lack of space";
                }
                note(found->state, alloc, std::move(found->evidence));
            }
        }
        std::set<Uuid> served_nodes;
        for (std::size_t i = 0; is_per_node() && !given_up_.empty() && i < live_.size(); ++i) {
            served_nodes.insert(live_[i].node_id());
        }
        std::int64_t missed = 0;
        for (const AllocView& alloc : given_up_) {
            if (is_missed(alloc, served_nodes)) {
                ++missed;
                Evidence failure = failure_of(state_, alloc);
                if (const auto advice = waits_for_node(alloc) ? disk_advice(alloc) : "";
                    !advice.empty()) {
                    failure.hint.help += " " + advice;
                } else if (needs_operator(alloc)) {
                    if (has_update_failed()) {
                        failure.hint.help +=
                            " The last update has failed, so run a corrected version, or go back "
                            "with \"nomad-lite job rollback{namespace} {job}\".";
                    }
                    failure.hint.help +=
                        " It is not rescheduled. To start it again: nomad-lite job eval "
                        "-force-reschedule{namespace} {job}";
                }
                note(Tasks::Failing, alloc, std::move(failure));
            }
        }
        for (const AllocView& alloc : away_) {
            if (is_per_node() || alloc.details().next_allocation.is_nil()) {
                Evidence away{
                    .what = fmt::format("node \"{}\" is disconnected", alloc.node_name())
                };
                away.since = WallTime{alloc.modify_time()};
                away.alloc = alloc.id();
                away.hint.help =
                    "Bring the node back, or have the allocation replaced now: "
                    "nomad-lite alloc stop{namespace} {alloc}";
                if (state::is_unreachable_system_alloc(state_, alloc)) {
                    away.since =
                        WallTime{state_.node(alloc.node_id())->status_updated_at * seconds(1).ns};
                    away.hint.help =
                        "Bring the node back. If its machine is lost, remove it: "
                        "nomad-lite node remove {argument}";
                    away.hint.argument = quote_hint_argument(alloc.node_name());
                }
                note(Tasks::Away, alloc, std::move(away));
            }
        }
        const bool serves = seen_.states.kind == Kind::Service;
        if (seen_.states.tasks == Tasks::None && (runs || starts)) {
            seen_.states.tasks = starts && (serves || !runs) ? Tasks::Starting : Tasks::Running;
        }
        if (alike_ > 0) {
            const std::int64_t all = std::ssize(live_) + std::ssize(away_) + missed;
            seen_.tasks.share = share_of(alike_, is_per_node() ? all : wanted_, "allocation");
        }
    }

    // ---- checks

    /// Returns true while another group has stopped for a new instance that is not yet healthy.
    bool is_replacing_other_group(const AllocView& alloc) const {
        return std::ranges::any_of(deployment_->task_groups, [&](const auto& entry) {
            const model::DeploymentState& group = entry.second;
            return entry.first != alloc.task_group() && group.desired_canaries == 0 &&
                   group.placed_allocs > group.healthy_allocs;
        });
    }

    /// Failures less than a minute apart count as one, so it may date from an earlier deployment.
    bool began_with_deployment(const model::CheckTrouble& check) const {
        const WallTime start{deployment_->create_time};
        const auto was_running_then = [&](const model::Deployment& earlier) {
            return earlier.status == DeploymentStatus::Successful &&
                   WallTime{earlier.create_time} <= check.since &&
                   check.since <= WallTime{earlier.modify_time};
        };
        if (check.since >= start || check.at < start) {
            return check.since >= start;
        }
        for (const model::Deployment& one : state_.deployments_of_job(job_.namespace_, job_.id)) {
            if (was_running_then(one)) {
                return true;
            }
        }
        return false;
    }

    bool is_caused_by_deployment(const AllocView& alloc, const model::CheckTrouble& check) const {
        if (!began_with_deployment(check)) {
            return false;
        }
        if (check.ended.is_zero()) {
            return is_deploying() && is_replacing_other_group(alloc);
        }
        return is_deploying() || (deployment_->status == DeploymentStatus::Successful &&
                                  check.ended <= WallTime{deployment_->modify_time});
    }

    /// A group with `after`, such as a proxy, fails its checks while its backend is replaced.
    bool has_only_expected_failures(const AllocView& alloc) const {
        if (deployment_ == nullptr || alloc.group().after.empty()) {
            return false;
        }
        bool has_failure = false;
        for (const auto& [name, task] : alloc.task_states()) {
            for (std::size_t i = 0; task.trouble && i < task.trouble->checks.size(); ++i) {
                if (!is_caused_by_deployment(alloc, task.trouble->checks[i])) {
                    return false;
                }
                has_failure = true;
            }
        }
        return has_failure;
    }

    std::optional<Evidence> check_trouble(
        const AllocView& alloc, bool is_out, const ServiceNames& filled_roles
    ) {
        auto found = failing_check_of(alloc, "", is_out, filled_roles, now_);
        if (found && alloc.healthy().value_or(true) && has_only_expected_failures(alloc)) {
            seen_.states.checks = is_out ? Checks::Pending : seen_.states.checks;
            return std::nullopt;
        }
        if (!found && is_deploying() && alloc.deployment_id() == deployment_->id &&
            !alloc.healthy().value_or(true)) {
            found = failure_of(state_, alloc);
            found->what = found->what.empty() ? "the allocation was marked unhealthy" : found->what;
        }
        if (!found && is_out) {
            seen_.states.checks = Checks::Pending;
            seen_.until = earlier(seen_.until, pending_until(alloc));
        }
        return found;
    }

    ServiceNames find_filled_roles() const {
        const ServiceNames roles = role_services(job_);
        ServiceNames out;
        if (roles.empty()) {
            return out;
        }
        for (const auto& instance : state_.services_of_job(job_.namespace_, job_.id)) {
            if (!instance.unhealthy && roles.contains(instance.service_name)) {
                out.insert(instance.service_name);
            }
        }
        return out;
    }

    void inspect_checks() {
        std::set<Uuid> out;
        ServiceNames filled_roles;
        if (older_live_ > 0 || has_services(job_)) {
            filled_roles = find_filled_roles();
            for (const auto& instance : state_.services_of_job(job_.namespace_, job_.id)) {
                if (instance.unhealthy && !filled_roles.contains(instance.service_name)) {
                    out.insert(instance.alloc_id);
                }
            }
        }
        std::map<std::string_view, std::int64_t> failing_of_group;
        std::int64_t failing = 0;
        bool only_canaries = true;
        // A successor has until its replacement's deadline, whose failure has its own status.
        std::set<Uuid> starting;
        for (const AllocView& alloc : live_) {
            if (const auto& record = alloc.details().replacement; record && record->pending) {
                starting.insert(record->successor);
            }
        }
        for (const AllocView& alloc : live_) {
            if (starting.contains(alloc.id())) {
                continue;
            }
            auto found = check_trouble(alloc, out.contains(alloc.id()), filled_roles);
            if (!found) {
                continue;
            }
            ++failing_of_group[alloc.task_group()];
            only_canaries = only_canaries && is_on_trial(alloc);
            seen_.until = earlier(seen_.until, found->until);
            if (failing++ == 0 || found->since < seen_.checks.since) {
                seen_.checks = std::move(*found);
            }
        }
        if (failing == 0) {
            return;
        }
        for (const AllocView& alloc : live_) {
            const auto group = failing_of_group.find(alloc.task_group());
            if (group != failing_of_group.end() &&
                alloc.client_status() == AllocClientStatus::Running) {
                --group->second;
            }
        }
        const bool has_dead_group = std::ranges::any_of(failing_of_group, [](const auto& group) {
            return group.second >= 0;
        });
        seen_.states.checks = only_canaries    ? Checks::CanaryFails
                              : has_dead_group ? Checks::AllFail
                                               : Checks::SomeFail;
        seen_.checks.share = share_of(failing, std::ssize(live_), "allocation");
        if (only_canaries) {
            seen_.checks.version = job_.version;
            seen_.checks.deployment = deployment_->id;
        }
    }

    // ---- placement

    /// A group without any instance, such as a database, is the likely cause of failing checks.
    void explain_checks_by(const std::string& unplaced_group) {
        const bool has_instance = std::ranges::any_of(live_, [&](const AllocView& alloc) {
            return alloc.task_group() == unplaced_group;
        });
        if (seen_.states.checks >= Checks::SomeFail && !has_instance) {
            seen_.states.checks = Checks::AllFail;
            seen_.checks.what = seen_.room.what + "; meanwhile, " + seen_.checks.what;
            seen_.checks.hint = seen_.room.hint;
        }
    }

    void inspect_placement() {
        if (!is_workflow_ && !is_per_node() && older_live_ == 0 && std::ssize(live_) >= wanted_) {
            // Fast path for the common case, which matters when listing thousands of jobs.
            return;
        }
        seen_.room.since = std::max(WallTime{job_.submit_time}, ended_);
        if (own_run_ != nullptr && own_run_->state == model::RunState::Running) {
            seen_.room.what = why_run_waits(state_, *own_run_, job_);
        } else if (!job_.parent_id.empty() && live_.empty() && waits_for_turn(state_, job_)) {
            seen_.room.what = kWaitsForTurn;
        }
        if (!seen_.room.what.empty()) {
            seen_.states.room = Room::Turn;
            return;
        }
        const bool has_none = job_.type == "system" && live_.empty() && away_.empty();
        const PlacementProblem problem = placement_problem(state_, job_, has_none, queue_, now_);
        seen_.until = earlier(seen_.until, problem.until);
        seen_.room.what = problem.message;
        if (problem.is_queued) {
            // An array whose first items run is shown as running.
            seen_.states.room = live_.empty() ? Room::Turn : seen_.states.room;
        } else if (!seen_.room.what.empty()) {
            seen_.states.room = Room::Lacking;
            seen_.room.hint = hint_for_placement(problem.cause);
            if (problem.is_overdue) {
                seen_.room.hint = {
                    "queue-stalled",
                    "Stop or limit the jobs that are ahead of it, or add capacity. To list them: "
                    "nomad-lite queue jobs -namespace '*'."
                };
            } else if (std::string advice = volume_advice(problem); !advice.empty()) {
                seen_.room.hint.help = "{argument}";
                seen_.room.hint.argument = std::move(advice);
            } else if (problem.cause == FailureCause::DataOnNode) {
                for (const AllocView alloc : state_.allocs_of_job(job_.namespace_, job_.id)) {
                    if (advice = alloc.terminal() ? disk_advice(alloc) : ""; !advice.empty()) {
                        seen_.room.hint.help += " " + advice;
                        break;
                    }
                }
            } else if (problem.lacks_private_network) {
                seen_.room.hint.help =
                    "It calls a service on the private network. See why the "
                    "nodes are outside it: nomad-lite network status";
            }
            explain_checks_by(problem.group);
        }
    }

    // ---- release

    void inspect_deployment() {
        std::int64_t healthy = 0;
        std::int64_t total = 0;
        bool needs_operator = false;
        bool canaries_are_healthy = true;
        for (const auto& [name, group] : deployment_->task_groups) {
            healthy += group.healthy_allocs;
            total += group.desired_total;
            if (group.desired_canaries > 0 && !group.promoted) {
                needs_operator = needs_operator || !group.auto_promote;
                canaries_are_healthy &= group.healthy_allocs >= group.desired_canaries;
            }
        }
        seen_.states.release = deployment_->status == DeploymentStatus::Paused ? Release::Paused
                               : needs_operator && canaries_are_healthy ? Release::AwaitsPromotion
                               : job_.version == 0                      ? Release::First
                                                                        : Release::Rolling;
        seen_.release.what = fmt::format("{} of {} healthy", healthy, total);
        seen_.release.since = WallTime{deployment_->create_time};
        seen_.release.version = job_.version;
    }

    /// Returns true if a successor of the allocation has failed, and that still matters.
    bool inspect_replacement(const AllocView& alloc) {
        const model::AllocReplacement* failed = failed_replacement(alloc);
        if (failed == nullptr) {
            return false;
        }
        const auto& rollout = alloc.details().rollout;
        if (failed->content.is_zero()) {
            const WallTime until = failed->failed_at + kRollbackStatusDuration;
            if (now_ >= until) {
                return false;
            }
            seen_.until = earlier(seen_.until, until);
        } else if (!rollout || rollout->waiting != failed->content) {
            return false;
        }
        seen_.states.release = Release::NotReplaced;
        if (const auto successor = state_.alloc(failed->successor)) {
            seen_.release = failure_of(state_, *successor);
        }
        seen_.release.what = failed->failure;
        seen_.release.since = failed->failed_at;
        return true;
    }

    void inspect_release() {
        const bool may_have_failed = job_.version > 0 && seen_.states.kind == Kind::Service;
        const auto* failed = may_have_failed ? failed_release(state_, job_, now_) : nullptr;
        const bool still_matters = older_live_ > 0 || seen_.states.checks == Checks::AllFail;
        const bool is_version_broken =
            failed != nullptr && failed->job_version == job_.version && still_matters;
        for (const AllocView& alloc : live_) {
            // Another successor would fail as this allocation did, so the way back is the remedy.
            const bool has_failed_first = is_version_broken && !alloc.healthy().value_or(true);
            if (!is_deploying() && !has_failed_first && inspect_replacement(alloc)) {
                return;
            }
            // A template change is not to blame if the allocation had already failed its
            // deployment.
            const auto& files = alloc.details().rollout;
            if (files && model::has_failed(*files) && alloc.healthy().value_or(true)) {
                seen_.states.release = Release::BadFiles;
                seen_.release = failure_of(state_, alloc);
                seen_.release.what = files->why;
                seen_.release.since = files->taken;
                return;
            }
        }
        if (failed != nullptr && (failed->job_version != job_.version || still_matters)) {
            const bool went_back = failed->job_version != job_.version;
            seen_.states.release = went_back ? Release::RolledBack : Release::Failed;
            seen_.release = failure_of(state_, *failed);
            if (went_back) {
                seen_.until = earlier(seen_.until, seen_.release.since + kRollbackStatusDuration);
            }
        } else if (is_deploying()) {
            inspect_deployment();
        } else if (deployment_ != nullptr) {
            seen_.job.since = std::max(seen_.job.since, WallTime{deployment_->modify_time});
        }
    }

    // ---- run

    /// Returns the newest failed or lost allocation that was not replaced.
    std::optional<AllocView> culprit() const {
        std::optional<AllocView> out;
        for (const AllocView& alloc : given_up_) {
            if (alloc.job().version == job_.version && is_newer(alloc, out)) {
                out = alloc;
            }
        }
        return out;
    }

    /// A run that never started may have ended because of a predecessor.
    std::string stop_reason() const {
        const auto has_begun = [](const model::RunStep& step) { return !step.began.is_zero(); };
        const bool has_own_reason = own_run_ != nullptr && !own_run_->why.empty() &&
                                    std::ranges::none_of(state_.run_steps(own_run_->id), has_begun);
        return has_own_reason ? own_run_->why : "it was stopped before it finished";
    }

    void look_at_workflow(const model::Run& run) {
        using enum model::RunState;
        const auto failed = run.state == Failed ? culprit() : std::nullopt;
        if (failed) {
            seen_.run = failure_of(state_, *failed);
        }
        seen_.states.run = run.state == Succeeded ? Run::Succeeded
                           : run.state == Failed  ? Run::Failed
                           : run.state == Stopped ? Run::Stopped
                           : run.paused           ? Run::Paused
                                                  : Run::Going;
        // The run names the failed step, and the step's allocation has the reason.
        const bool says_how =
            failed && run.why == failed->task_group() + " failed" && !seen_.run.what.empty();
        seen_.run.what = says_how          ? fmt::format("{}: {}", run.why, seen_.run.what)
                         : run.why.empty() ? seen_.run.what
                                           : run.why;
        seen_.run.since = run.ended.is_zero() ? run.began : run.ended;
        if (run.state == Failed && seen_.run.hint.help.empty()) {
            seen_.run.hint = hint_for_failure(cause_of_stored_text(seen_.run.what), seen_.run);
        }
        if (seen_.states.kind == Kind::Batch) {
            // Between two steps, the job may have no running allocations.
            seen_.states.life = run.state == Running ? Life::Live : Life::Over;
        }
    }

    /// Uses the job summary if the allocations were garbage-collected or never existed.
    void inspect_run_without_allocs() {
        std::int64_t complete = 0;
        std::int64_t failed = 0;
        if (const auto* summary = state_.job_summary(job_.namespace_, job_.id)) {
            for (const auto& [group, counts] : summary->summary) {
                complete += counts.complete;
                failed += counts.failed + counts.lost;
            }
        }
        // The summary counts what timed out or was killed as complete.
        const auto current = state_.job(job_.namespace_, job_.id);
        const bool has_unfinished_item =
            !job_.gang && current != nullptr && !current->stop &&
            current->version == job_.version &&
            state::worst_recorded_outcome(state_.tables(), job_) != model::ItemOutcome::Succeeded;
        if ((complete == 0 && failed > 0) || has_unfinished_item) {
            seen_.run.what = "its allocations failed and have been garbage-collected";
            seen_.run.hint.help = "Use the retain block to keep runs and their logs longer.";
        } else if (complete == 0 && is_per_node()) {
            const PlacementProblem problem = placement_problem(state_, job_, true, queue_, now_);
            seen_.run.what = problem.message;
            seen_.run.hint = hint_for_placement(problem.cause);
        }
        // Stopping a job creates a version, so `job_` may be the one from before the stop.
        const bool never_ran =
            complete == 0 && job_.type == "batch" && current != nullptr && current->stop;
        seen_.states.run = !seen_.run.what.empty() ? Run::Failed
                           : never_ran             ? Run::Stopped
                                                   : Run::Succeeded;
    }

    void inspect_run(bool is_over, bool is_current) {
        own_run_ = is_workflow_ ? state_.run_of_version(job_) : nullptr;
        if (own_run_ != nullptr) {
            look_at_workflow(*own_run_);
            return;
        }
        if (!is_over) {
            return;
        }
        const auto failed = culprit();
        const bool has_leader_finished =
            newest_ && newest_->desired_description() == model::kStoppedByGangLeader;
        const bool ended_well =
            has_leader_finished || (newest_ && !newest_->server_terminal() &&
                                    newest_->client_status() == AllocClientStatus::Complete);
        if (seen_.states.kind == Kind::Service && is_current) {
            seen_.states.run = ended_well && !failed ? Run::Succeeded : Run::None;
        } else if (failed) {
            seen_.states.run = Run::Failed;
            seen_.run = failure_of(state_, *failed);
            if (seen_.run.what.empty()) {
                seen_.run.what = "an allocation failed, and its node reported no reason";
            }
        } else if (newest_) {
            seen_.states.run = ended_well && !has_vacancy_ ? Run::Succeeded : Run::Stopped;
        } else {
            inspect_run_without_allocs();
        }
        seen_.run.since = std::max(WallTime{job_.submit_time}, ended_);
    }

    const state::Snapshot& state_;
    const model::Job& job_;
    WallTime now_;
    JobObservation& seen_;
    QueueAnswers& queue_;
    bool is_workflow_;
    std::int64_t wanted_ = 0;
    /// The deployment and run of the job's version, or null.
    const model::Deployment* deployment_ = nullptr;
    const model::Run* own_run_ = nullptr;
    /// Allocations that are starting or running, that are disconnected, and that failed or were
    /// lost without replacement.
    std::vector<AllocView> live_;
    std::vector<AllocView> away_;
    std::vector<AllocView> given_up_;
    std::optional<AllocView> newest_;
    std::int64_t older_live_ = 0;
    std::int64_t done_ = 0;
    /// An operator has stopped an allocation without a replacement.
    bool has_vacancy_ = false;
    /// Allocations whose tasks are in the worst state.
    std::int64_t alike_ = 0;
    /// When the last allocation terminated.
    WallTime ended_;
};

/// Copies a child job's problem to its parent. Returns false if the child has none.
bool blame_child(
    const state::Snapshot& state,
    const model::Job& child,
    WallTime now,
    JobObservation& parent,
    QueueAnswers& queue
) {
    const JobObservation seen = inspect_job(state, child, now, true, &queue);
    const StatusRule* status_rule = matching_rule(seen.states);
    NL_ASSERT(status_rule != nullptr);
    parent.until = earlier(parent.until, seen.until);
    if (status_rule->help.empty()) {
        return false;
    }
    parent.run = seen.from(status_rule->source);
    const model::Verdict verdict =
        verdict_of(*status_rule, parent.run, {child.namespace_, child.id});
    parent.run.what = verdict.reason;
    parent.run.run_id = child.id;
    if (parent.run.hint.help.empty()) {
        // Remove {hint} from the hint, or it would expand recursively.
        parent.run.hint.help = strings::trim(strings::replace_all(status_rule->help, "{hint}", ""));
    }
    parent.states.run = verdict.word == Word::Failed    ? Run::Failed
                        : verdict.word == Word::Waiting ? Run::Blocked
                                                        : Run::Failing;
    return true;
}

/// A failure counts until a later run succeeds, not just until the next one starts.
void inspect_children(
    const state::Snapshot& state,
    const model::Job& job,
    WallTime now,
    JobObservation& seen,
    QueueAnswers& queue
) {
    const model::Job* last_ended = nullptr;
    std::vector<const model::Job*> live;
    for (const state::JobRow& row : state.jobs_of_parent(job.namespace_, job.id)) {
        const model::Job& child = *row.job;
        // A child's ID extends its parent's. The check prevents cycles, because stored jobs may
        // name any parent.
        if (child.stop || child.id.size() <= job.id.size()) {
            continue;
        }
        if (child.status != "dead") {
            live.push_back(&child);
        } else if (last_ended == nullptr || last_ended->create_index < child.create_index) {
            last_ended = &child;
        }
    }
    if (last_ended != nullptr && blame_child(state, *last_ended, now, seen, queue)) {
        return;
    }
    const auto end = live.begin() + std::min<std::ptrdiff_t>(std::ssize(live), kLiveRunsMax);
    std::ranges::partial_sort(live, end, {}, &model::Job::create_index);
    for (auto child = live.begin(); child != end; ++child) {
        if (blame_child(state, **child, now, seen, queue)) {
            return;
        }
    }
}

void inspect_schedule(
    const state::Snapshot& state, const model::Job& job, WallTime now, JobObservation& seen
) {
    const WallTime resumes = state::suspended_until(state, job);
    if (job.periodic && !job.periodic->enabled) {
        seen.job.what = "disabled";
    } else if (resumes == state::kSuspendedIndefinitely) {
        seen.job.what = "suspended";
    } else if (now < resumes) {
        seen.job.what = "suspended until " + to_rfc3339(resumes);
        seen.job.until = resumes;
    }
    seen.states.life = seen.job.what.empty() ? Life::Live : Life::Off;
}

Kind kind_of(const model::Job& job) {
    if (job.parameterized_job && !job.dispatched) {
        return Kind::Parameterized;
    }
    if (job.periodic) {
        return Kind::Periodic;
    }
    return job.type == "batch" || job.type == "sysbatch" ? Kind::Batch : Kind::Service;
}

}  // namespace

const Evidence& JobObservation::from(Source source) const {
    switch (source) {
        case Source::Tasks:
            return tasks;
        case Source::Checks:
            return checks;
        case Source::Room:
            return room;
        case Source::Release:
            return release;
        case Source::Run:
            return run;
        case Source::Job:
            break;
    }
    return job;
}

JobObservation inspect_job(
    const state::Snapshot& state,
    const model::Job& job,
    WallTime now,
    bool is_current,
    QueueAnswers* queue
) {
    QueueAnswers own;
    QueueAnswers& answers = queue != nullptr ? *queue : own;
    JobObservation seen;
    seen.states.kind = kind_of(job);
    seen.job.since = WallTime{job.submit_time};
    if (seen.states.kind == Kind::Service && state::is_in_maintenance(state, job)) {
        seen.states.sites = Sites::Closed;
    }
    if (job.stop) {
        seen.states.life = Life::Stopped;
    } else if (seen.states.kind == Kind::Periodic || seen.states.kind == Kind::Parameterized) {
        inspect_schedule(state, job, now, seen);
        inspect_children(state, job, now, seen, answers);
    } else {
        JobInspector(state, job, now, seen, answers).look(is_current);
    }
    return seen;
}

}  // namespace nl::server::verdicts
