#include "server/notifications/cluster_event_log.h"

#include "state/command.h"

#include <fmt/format.h>

#include <set>
#include <utility>

namespace nl::server {
namespace {

using state::Change;
using state::CommandType;
using state::TableId;

/// Maximum number of groups and reasons listed in one line. The rest are only counted.
constexpr std::size_t kNamedMax = 4;

std::string job_name(std::string_view ns, std::string_view id) {
    return ns == "default" ? fmt::format("job \"{}\"", id)
                           : fmt::format("job \"{}\" in namespace \"{}\"", id, ns);
}

std::string counted(std::int64_t count, std::string_view what) {
    return fmt::format("{} {}{}", count, what, count == 1 ? "" : "s");
}

std::string unplaced_reasons(const model::AllocMetric& metric) {
    std::vector<std::string> reasons;
    for (const auto& [constraint, nodes] : metric.constraint_filtered) {
        reasons.push_back(fmt::format("{} filtered by \"{}\"", counted(nodes, "node"), constraint));
    }
    for (const auto& [dimension, nodes] : metric.dimension_exhausted) {
        reasons.push_back(fmt::format("{} exhausted on {}", dimension, counted(nodes, "node")));
    }
    for (const std::string& limit : metric.quota_exhausted) {
        reasons.push_back(fmt::format("quota limit reached: {}", limit));
    }
    if (reasons.empty()) {
        return metric.nodes_evaluated == 0 ? "no node is ready"
                                           : "no node has enough free resources";
    }
    if (reasons.size() > kNamedMax) {
        const std::size_t more = reasons.size() - kNamedMax;
        reasons.resize(kNamedMax);
        reasons.push_back(fmt::format("{} more", more));
    }
    return fmt::format("{}", fmt::join(reasons, ", "));
}

}  // namespace

struct ClusterEventLog::LineBuffer {
    const state::Snapshot& snapshot;
    std::size_t lines_max;
    std::vector<ClusterLogLine> lines{};
    std::size_t left_out{0};

    /// Formats the line only if the limit has not been reached.
    template <class Text>
    void add(std::string_view component, const Text& text) {
        if (lines.size() < lines_max) {
            lines.push_back({component, text()});
        } else {
            ++left_out;
        }
    }
};

std::string unplaced_text(const model::Evaluation& eval) {
    std::vector<std::string> groups;
    for (const auto& [group, metric] : eval.failed_tg_allocs) {
        if (groups.size() == kNamedMax) {
            groups.push_back(fmt::format("{} more groups", eval.failed_tg_allocs.size() - kNamedMax)
            );
            break;
        }
        groups.push_back(fmt::format(
            "group \"{}\": {} not placed ({})",
            group,
            metric.coalesced_failures + 1,
            unplaced_reasons(metric)
        ));
    }
    return fmt::format("{}", fmt::join(groups, "; "));
}

void ClusterEventLog::begin(const state::Snapshot& snapshot) {
    failed_rollouts_.clear();
    deployments_.clear();
    for (const model::Deployment& deployment : snapshot.deployments()) {
        deployments_.emplace(deployment.id, deployment.status);
    }
}

std::vector<ClusterLogLine> ClusterEventLog::tell(
    const std::vector<state::Effects>& effects,
    const state::Snapshot& snapshot,
    std::size_t lines_max,
    std::size_t& left_out
) {
    LineBuffer out{.snapshot = snapshot, .lines_max = lines_max};
    for (const state::Effects& one : effects) {
        jobs(one, out);
        nodes(one, out);
        deployments(one, out);
        rollouts(one, out);
        evaluations(one, out);
    }
    left_out += out.left_out;
    return std::move(out.lines);
}

void ClusterEventLog::jobs(const state::Effects& effects, LineBuffer& out) const {
    const bool changes_jobs =
        effects.command == CommandType::JobRegister || effects.command == CommandType::JobScale ||
        effects.command == CommandType::JobBatchRegister ||
        effects.command == CommandType::JobDeregister || effects.command == CommandType::JobsReap ||
        effects.command == CommandType::PeriodicLaunchUpsert ||
        effects.command == CommandType::DeploymentStatus ||
        effects.command == CommandType::DeploymentAllocHealth;
    if (!changes_jobs) {
        return;
    }
    std::size_t reaped = 0;
    for (const Change& change : effects.changes) {
        // Users and rollbacks create versions. Other job changes affect only the status.
        const bool may_amend =
            effects.command == CommandType::JobScale || effects.command == CommandType::JobRegister;
        const bool is_version = change.table == TableId::JobVersions &&
                                (change.kind == Change::Kind::Create ||
                                 (may_amend && change.kind == Change::Kind::Update));
        const bool is_gone = change.table == TableId::Jobs && change.kind == Change::Kind::Delete;
        if (is_gone && effects.command == CommandType::JobsReap) {
            ++reaped;
        } else if (is_gone) {
            out.add("job", [&] { return job_name(change.namespace_, change.key) + " purged"; });
        } else if (is_version) {
            out.add("job", [&] {
                const std::string name = job_name(change.namespace_, change.job_id);
                const auto job = out.snapshot.job(change.namespace_, change.job_id);
                if (effects.command == CommandType::JobDeregister) {
                    return name + " stopped";
                }
                if (job == nullptr) {
                    return name + " registered";
                }
                if (effects.command == CommandType::JobScale) {
                    return fmt::format("{} scaled, version {}", name, job->version);
                }
                if (job->dispatched) {
                    return fmt::format("{} dispatched", name);
                }
                if (!job->parent_id.empty()) {
                    return fmt::format("{} launched for \"{}\"", name, job->parent_id);
                }
                return fmt::format("{} registered, version {}", name, job->version);
            });
        }
    }
    if (reaped > 0) {
        out.add("job", [&] {
            return counted(static_cast<std::int64_t>(reaped), "dead job") + " removed";
        });
    }
}

void ClusterEventLog::evaluations(const state::Effects& effects, LineBuffer& out) const {
    if (effects.evals.empty()) {
        return;
    }
    std::map<Uuid, std::int64_t> placed;
    std::map<std::pair<std::string_view, std::string_view>, std::int64_t> stopped;
    if (effects.command == CommandType::PlanResults && out.lines.size() < out.lines_max) {
        // Each allocation change appears in both lists, in the same order.
        std::size_t next = 0;
        // A replaced allocation changes twice: when it is stopped and when its successor is
        // recorded.
        std::set<Uuid> counted;
        for (const Change& change : effects.changes) {
            if (change.table != TableId::Allocs || next >= effects.allocs.size()) {
                continue;
            }
            const state::AllocChange& alloc = effects.allocs[next++];
            if (alloc.created) {
                ++placed[change.eval_id];
            } else if (alloc.is_terminal && alloc.for_node && counted.insert(change.id).second) {
                ++stopped[{change.namespace_, change.job_id}];
            }
        }
    }
    for (const auto& eval : effects.evals) {
        const bool is_done = eval->status == model::EvalStatus::Complete ||
                             eval->status == model::EvalStatus::Failed;
        if (!is_done) {
            continue;
        }
        out.add("eval", [&] {
            const auto placed_at = placed.find(eval->id);
            const auto stopped_at = stopped.find({eval->namespace_, eval->job_id});
            std::string text = fmt::format(
                "evaluation {} of {} ({})",
                eval->id.str(),
                job_name(eval->namespace_, eval->job_id),
                eval->triggered_by
            );
            if (eval->status == model::EvalStatus::Failed) {
                return fmt::format("{} failed: {}", text, eval->status_description);
            }
            const std::int64_t placed_here = placed_at == placed.end() ? 0 : placed_at->second;
            const std::int64_t stopped_job_message =
                stopped_at == stopped.end() ? 0 : stopped_at->second;
            if (placed_here + stopped_job_message == 0 && eval->failed_tg_allocs.empty()) {
                return text + ": nothing to change";
            }
            text += fmt::format(": {} placed, {} stopped", placed_here, stopped_job_message);
            if (!eval->failed_tg_allocs.empty()) {
                text += fmt::format("; waiting for resources: {}", unplaced_text(*eval));
            }
            return text;
        });
    }
}

void ClusterEventLog::nodes(const state::Effects& effects, LineBuffer& out) const {
    for (const state::NodeChange& change : effects.nodes) {
        const auto say = [&](const auto& what) {
            out.add("node", [&] {
                const model::Node* node = out.snapshot.node(change.id);
                return fmt::format(
                    "node {}{} {}",
                    change.id.str(),
                    node == nullptr ? std::string() : fmt::format(" ({})", node->name),
                    what
                );
            });
        };
        if (change.deleted) {
            say("removed");
            continue;
        }
        if (change.created) {
            say(fmt::format("registered and is {}", model::to_string(change.after)));
        } else if (change.before != change.after) {
            say(fmt::format("is {}", model::to_string(change.after)));
        }
        const model::Node* node = out.snapshot.node(change.id);
        if (node == nullptr) {
            continue;
        }
        if (change.drain_changed) {
            say(node->drain_strategy ? std::string_view("is draining")
                : node->last_drain && node->last_drain->status == "complete"
                    ? std::string_view("is drained")
                    : std::string_view("is no longer draining"));
        } else if (change.eligibility_changed && !change.created) {
            say(node->scheduling_eligibility == model::NodeEligibility::Eligible
                    ? std::string_view("is eligible for scheduling")
                    : std::string_view("is ineligible for scheduling"));
        }
    }
}

void ClusterEventLog::deployments(const state::Effects& effects, LineBuffer& out) {
    const auto say = [&](const model::Deployment& deployment, const std::string& what) {
        out.add("deployment", [&] {
            return fmt::format(
                "deployment {} of {} (version {}) {}",
                deployment.id.str(),
                job_name(deployment.namespace_, deployment.job_id),
                deployment.job_version,
                what
            );
        });
    };
    for (const Change& change : effects.changes) {
        if (change.table != TableId::Deployments) {
            continue;
        }
        const model::Deployment* deployment = out.snapshot.deployment(change.id);
        if (change.kind == Change::Kind::Delete || deployment == nullptr) {
            deployments_.erase(change.id);
            continue;
        }
        const bool is_new = change.kind == Change::Kind::Create;
        const auto known = deployments_.find(change.id);
        const model::DeploymentStatus before =
            known == deployments_.end() ? model::DeploymentStatus::Running : known->second;
        if (is_new) {
            say(*deployment, "started");
        }
        if (effects.command == CommandType::DeploymentPromote) {
            say(*deployment, "promoted");
        }
        if (deployment->status != before) {
            say(*deployment,
                fmt::format(
                    "is {}: {}",
                    model::to_string(deployment->status),
                    deployment->status_description
                ));
        }
        deployments_[change.id] = deployment->status;
    }
}

/// Logs rollout progress per job. A failure is logged per allocation, because it stops the rollout.
void ClusterEventLog::rollouts(const state::Effects& effects, LineBuffer& out) {
    std::map<std::pair<std::string, std::string>, std::int64_t> turns;
    for (const state::AllocChange& change : effects.allocs) {
        if (!change.rollout_failed && effects.command != CommandType::RolloutTurns) {
            if (change.is_terminal || change.deleted) {
                failed_rollouts_.erase(change.id);
            }
            continue;
        }
        const auto alloc = out.snapshot.alloc(change.id);
        if (!alloc) {
            continue;
        }
        if (effects.command == CommandType::RolloutTurns) {
            ++turns[{alloc->namespace_(), alloc->job_id()}];
            continue;
        }
        const auto& rollout = alloc->details().rollout;
        const WallTime taken = rollout ? rollout->taken : WallTime{};
        const bool is_told = std::exchange(failed_rollouts_[change.id], taken) == taken;
        if (change.is_terminal) {
            failed_rollouts_.erase(change.id);
        }
        if (is_told || !rollout) {
            continue;
        }
        out.add("job", [&] {
            return fmt::format(
                "{}: rollout stopped because allocation {} is unhealthy after its templates "
                "changed: {}",
                job_name(alloc->namespace_(), alloc->job_id()),
                change.id,
                rollout->why
            );
        });
    }
    for (const auto& [job, count] : turns) {
        out.add("job", [&] {
            return fmt::format(
                "{}: rolling out changed templates to {}",
                job_name(job.first, job.second),
                counted(count, "allocation")
            );
        });
    }
}

}  // namespace nl::server
