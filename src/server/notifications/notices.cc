#include "server/notifications/notices.h"

#include "model/node_problems.h"
#include "model/runs/steps.h"
#include "sched/reconcile/serving.h"
#include "server/backups/backup_jobs.h"
#include "server/notifications/cluster_event_log.h"
#include "server/verdicts/status_names.h"
#include "server/verdicts/submissions.h"
#include "server/verdicts/verdicts.h"
#include "state/queries/items.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

namespace nl::server {
namespace {

using state::Change;
using state::TableId;

std::string quoted_job(std::string_view ns, std::string_view id) {
    return ns == "default" ? fmt::format("job \"{}\"", id)
                           : fmt::format("job \"{}\" in namespace \"{}\"", id, ns);
}

std::string because(std::string_view why) {
    return why.empty() ? std::string() : fmt::format(": {}", why);
}

bool goes_on(const model::Deployment& deployment) {
    return deployment.status != model::DeploymentStatus::Failed &&
           deployment.status != model::DeploymentStatus::Successful &&
           deployment.status != model::DeploymentStatus::Cancelled;
}

bool has_failing_check(const state::AllocView& alloc) {
    return !alloc.row().task_states.is_uneventful() && !alloc.terminal() &&
           sched::has_failing_check(alloc);
}

/// Deployments report their own failures.
bool fails_outside_deployment(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    if (!has_failing_check(alloc)) {
        return false;
    }
    const model::Deployment* deployment = snapshot.deployment(alloc.deployment_id());
    return deployment == nullptr || !goes_on(*deployment);
}

/// The job's verdict may excuse such an allocation's failing checks until its deployment advances.
bool may_await_backend(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const model::Deployment* deployment =
        snapshot.latest_deployment(alloc.namespace_(), alloc.job_id());
    return !alloc.group().after.empty() && deployment != nullptr && goes_on(*deployment);
}

Notice with_advice(Notice notice, const model::Verdict& verdict) {
    notice.last_error = verdict.last_error;
    notice.help = verdict.help;
    return notice;
}

/// Adds the hint from the job's health status, if that refers to the same version.
Notice with_job_advice(
    Notice notice, std::uint64_t version, const state::Snapshot& snapshot, WallTime now
) {
    const auto job = snapshot.job(notice.namespace_, notice.job_id);
    const model::Verdict verdict =
        job != nullptr ? job_verdict(snapshot, *job, now) : model::Verdict{};
    const bool is_about_it =
        job != nullptr && verdict.job_version.value_or(job->version) == version;
    return is_about_it ? with_advice(std::move(notice), verdict) : notice;
}

Notice of_alloc(const state::AllocView& alloc, const model::Verdict& verdict) {
    return {
        .kind = NoticeKind::JobFailed,
        .namespace_ = alloc.namespace_(),
        .job_id = alloc.job_id(),
        .object = alloc.id().str(),
        .text = fmt::format(
            "{} failed on node \"{}\", group \"{}\"{}",
            quoted_job(alloc.namespace_(), alloc.job_id()),
            alloc.node_name(),
            alloc.task_group(),
            because(verdict.reason)
        ),
        .index = {},
        .time = {}
    };
}

Notice of_rollout(const state::AllocView& alloc) {
    const auto& rollout = alloc.details().rollout;
    return {
        .kind = NoticeKind::RolloutFailed,
        .namespace_ = alloc.namespace_(),
        .job_id = alloc.job_id(),
        .object = alloc.id().str(),
        .text = fmt::format(
            "{} is unhealthy after a template change on node \"{}\", group \"{}\", so the rollout "
            "has stopped{}",
            quoted_job(alloc.namespace_(), alloc.job_id()),
            alloc.node_name(),
            alloc.task_group(),
            because(rollout ? std::string_view(rollout->why) : std::string_view())
        ),
        .index = {},
        .time = {}
    };
}

/// A nearly full node has room for one backup job at a time, and the next starts when that ends.
/// A restore often waits for its stopping database, and its command or operation reports a long
/// wait.
bool is_expected_to_wait(
    const state::Snapshot& snapshot, const model::Job& job, const model::Evaluation& eval
) {
    const auto order = backup_order(job);
    const bool lacks_room = std::ranges::any_of(eval.failed_tg_allocs, [](const auto& group) {
        return group.second.nodes_exhausted > 0;
    });
    if (!order || !lacks_room) {
        return false;
    }
    if (order->action == model::kRestoreBackup) {
        return true;
    }
    for (const state::AllocView alloc :
         snapshot.allocs_of_node(Uuid::parse(order->node_id).value_or(Uuid()))) {
        const auto other = alloc.terminal() ? std::nullopt : backup_order(alloc.job());
        if (other && other->action != model::kArchiveWal) {
            return true;
        }
    }
    return false;
}

/// A backup that cannot be placed has no failed allocation, but must still be reported.
void find_unplaced_backups(
    const state::Effects& effects, const state::Snapshot& snapshot, std::vector<Notice>& out
) {
    for (const auto& eval : effects.evals) {
        if (eval->failed_tg_allocs.empty() || eval->status != model::EvalStatus::Complete ||
            !eval->job_id.starts_with(kBackupJobPrefix)) {
            continue;
        }
        const auto job = snapshot.job(eval->namespace_, eval->job_id);
        // An archiver is left unplaced when its node is lost, which is reported by itself.
        if (job != nullptr && is_unplaced_backup(snapshot, *job) &&
            !job->id.contains("@archive-") && !is_expected_to_wait(snapshot, *job, *eval)) {
            out.push_back(
                {.kind = NoticeKind::JobFailed,
                 .namespace_ = job->namespace_,
                 .job_id = job->id,
                 .object = eval->id.str(),
                 .text = fmt::format(
                     "{} cannot start; the volume's node must be eligible and have restic "
                     "installed: {}",
                     quoted_job(job->namespace_, job->id),
                     unplaced_text(*eval)
                 ),
                 .index = {},
                 .time = {}}
            );
        }
    }
}

Notice of_node(const model::Node& node) {
    const bool is_down = node.status == model::NodeStatus::Down;
    return {
        .kind = is_down ? NoticeKind::NodeDown : NoticeKind::NodeDisconnected,
        .namespace_ = {},
        .job_id = {},
        .object = node.id.str(),
        .text = fmt::format(
            "node \"{}\" ({}) is {}",
            node.name,
            node.id.str().substr(0, 8),
            is_down ? "down" : "disconnected; waiting for its allocations to reconnect"
        ),
        .index = {},
        .time = {}
    };
}

Notice of_deployment(const model::Deployment& deployment) {
    return {
        .kind = NoticeKind::DeploymentFailed,
        .namespace_ = deployment.namespace_,
        .job_id = deployment.job_id,
        .object = deployment.id.str(),
        .text = fmt::format(
            "the deployment of {}, version {}, failed{}",
            quoted_job(deployment.namespace_, deployment.job_id),
            deployment.job_version,
            because(deployment.status_description)
        ),
        .index = {},
        .time = {}
    };
}

/// A service whose groups start in order has a run at each deployment and each change of a count.
bool is_successful_service_start(const state::Snapshot& snapshot, const model::Run& run) {
    const auto job = snapshot.job(run.namespace_, run.job_id);
    return run.state == model::RunState::Succeeded && job != nullptr && job->type == "service";
}

Notice of_run(const model::Run& run) {
    return {
        .kind = NoticeKind::RunFinished,
        .namespace_ = run.namespace_,
        .job_id = run.job_id,
        .object = run.id.str(),
        .text = fmt::format(
            "the run of workflow {} {}{}",
            quoted_job(run.namespace_, run.job_id),
            run.state == model::RunState::Stopped ? "was stopped" : model::to_string(run.state),
            because(run.why)
        ),
        .index = {},
        .time = {}
    };
}

}  // namespace

std::string_view to_string(NoticeKind kind) {
    return std::ranges::find(kNoticeKinds, kind, &NoticeKindName::kind)->name;
}

std::optional<NoticeKind> parse_notice_kind(std::string_view name) {
    const auto* const found = std::ranges::find(kNoticeKinds, name, &NoticeKindName::name);
    return found == kNoticeKinds.end() ? std::nullopt : std::optional(found->kind);
}

void NoticeFinder::begin(const state::Snapshot& snapshot) {
    deployments_.clear();
    runs_.clear();
    unhealthy_.clear();
    deferred_.clear();
    for (const state::AllocView alloc : snapshot.allocs()) {
        if (!fails_outside_deployment(snapshot, alloc)) {
            continue;
        }
        if (const std::pair key{alloc.namespace_(), alloc.job_id()}; !unhealthy_.contains(key)) {
            const auto job = snapshot.job(key.first, key.second);
            unhealthy_[key] = job != nullptr
                                  ? job_verdict(snapshot, *job, WallTime{alloc.modify_time()}).since
                                  : 0;
        }
    }
    for (const model::Deployment& deployment : snapshot.deployments()) {
        if (goes_on(deployment)) {
            deployments_.insert(deployment.id);
        }
    }
    for (const model::Run& run : snapshot.runs()) {
        if (run.state == model::RunState::Running) {
            runs_.insert(run.id);
        }
    }
}

std::vector<Notice> NoticeFinder::find(
    const std::vector<state::Effects>& effects, const state::Snapshot& snapshot
) {
    std::vector<Notice> out;
    for (const state::Effects& one : effects) {
        const std::size_t before = out.size();
        find_in(one, snapshot, out);
        find_unhealthy(one, snapshot, out);
        // A failure that the waiting user misses is notified as a condition.
        const auto attended =
            std::ranges::remove_if(out | std::views::drop(before), [&](const Notice& notice) {
                const auto job = snapshot.job(notice.namespace_, notice.job_id);
                return job != nullptr && is_submitted_to_wait(*job);
            });
        out.erase(attended.begin(), attended.end());
        for (std::size_t i = before; i < out.size(); ++i) {
            out[i].index = one.index;
            out[i].time = one.time;
        }
    }
    return out;
}

void NoticeFinder::find_unhealthy(
    const state::Effects& effects, const state::Snapshot& snapshot, std::vector<Notice>& out
) {
    std::set<std::pair<std::string, std::string>> jobs;
    for (const state::AllocChange& change : effects.allocs) {
        const auto alloc = change.created ? std::nullopt : snapshot.alloc(change.id);
        if (alloc && fails_outside_deployment(snapshot, *alloc)) {
            jobs.emplace(alloc->namespace_(), alloc->job_id());
            if (may_await_backend(snapshot, *alloc)) {
                deferred_.insert(change.id);
            }
        }
    }
    if (!deferred_.empty() &&
        std::ranges::count(effects.changes, TableId::Deployments, &Change::table) > 0) {
        std::erase_if(deferred_, [&](const Uuid& id) {
            const auto alloc = snapshot.alloc(id);
            if (alloc && has_failing_check(*alloc)) {
                jobs.emplace(alloc->namespace_(), alloc->job_id());
            }
            return !alloc || !may_await_backend(snapshot, *alloc);
        });
    }
    for (const auto& key : jobs) {
        const auto job = snapshot.job(key.first, key.second);
        const model::Verdict verdict =
            job != nullptr ? job_verdict(snapshot, *job, effects.time) : model::Verdict{};
        if ((verdict.word != verdicts::Word::Unhealthy && verdict.word != verdicts::Word::Degraded
            ) ||
            std::exchange(unhealthy_[key], verdict.since) == verdict.since) {
            continue;
        }
        out.push_back(with_advice(
            {.kind = NoticeKind::JobUnhealthy,
             .namespace_ = job->namespace_,
             .job_id = job->id,
             .object = verdict.alloc_id.str(),
             .text = fmt::format(
                 "{} is {}{}",
                 quoted_job(job->namespace_, job->id),
                 verdict.word,
                 because(verdict.reason)
             ),
             .index = {},
             .time = {}},
            verdict
        ));
    }
    for (const Change& change : effects.changes) {
        if (change.table == TableId::Jobs && change.kind == Change::Kind::Delete) {
            unhealthy_.erase({change.namespace_, change.key});
        }
    }
}

void NoticeFinder::find_in(
    const state::Effects& effects, const state::Snapshot& snapshot, std::vector<Notice>& out
) {
    for (const state::AllocChange& change : effects.allocs) {
        if (const auto alloc = change.rollout_failed ? snapshot.alloc(change.id) : std::nullopt) {
            out.push_back(of_rollout(*alloc));
        }
        if (!model::is_terminal(change.after) || change.before == change.after) {
            continue;
        }
        // A workflow may continue after a failed step, so only the run's result is reported.
        const auto alloc = snapshot.alloc(change.id);
        if (alloc && state::has_failed_its_work(*alloc) && !model::is_workflow(alloc->job())) {
            const model::Verdict verdict = failure_verdict(snapshot, *alloc);
            out.push_back(with_advice(of_alloc(*alloc, verdict), verdict));
        }
    }
    find_unplaced_backups(effects, snapshot, out);
    for (const state::NodeChange& change : effects.nodes) {
        const model::Node* node = snapshot.node(change.id);
        const bool is_gone = change.after == model::NodeStatus::Down ||
                             change.after == model::NodeStatus::Disconnected;
        if (node != nullptr && !change.deleted && !change.created && is_gone &&
            change.before != change.after && node->status == change.after) {
            Notice notice = of_node(*node);
            if (is_awaited_only_by_items(snapshot, *node)) {
                notice.kind = NoticeKind::NodeDown;
            }
            out.push_back(with_advice(std::move(notice), node_verdict(*node)));
        } else if (node != nullptr && change.capacity_changed &&
                   model::has_full_disk(node->attributes)) {
            Notice notice = of_node(*node);
            notice.kind = NoticeKind::NodeDiskFull;
            notice.text = fmt::format(
                "the disk of node \"{}\" is nearly full, so it gets no new allocations", node->name
            );
            out.push_back(with_advice(std::move(notice), node_verdict(*node)));
        }
    }
    for (const Change& change : effects.changes) {
        if (change.table == TableId::Deployments) {
            const model::Deployment* deployment = snapshot.deployment(change.id);
            if (deployment != nullptr && goes_on(*deployment)) {
                deployments_.insert(change.id);
            } else if (deployments_.erase(change.id) + (change.kind == Change::Kind::Create) > 0 &&
                       deployment != nullptr &&
                       deployment->status == model::DeploymentStatus::Failed) {
                out.push_back(
                    with_advice(of_deployment(*deployment), failure_verdict(snapshot, *deployment))
                );
            }
        } else if (change.table == TableId::Runs) {
            const model::Run* run = snapshot.run(change.id);
            if (run != nullptr && run->state == model::RunState::Running) {
                runs_.insert(change.id);
            } else if (runs_.erase(change.id) + (change.kind == Change::Kind::Create) > 0 &&
                       run != nullptr && !is_successful_service_start(snapshot, *run)) {
                out.push_back(
                    with_job_advice(of_run(*run), run->job_version, snapshot, effects.time)
                );
            }
        }
    }
}

}  // namespace nl::server
