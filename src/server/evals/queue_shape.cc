#include "server/evals/queue_shape.h"

#include "base/codec.h"
#include "base/value_access.h"
#include "model/allocation/instance_data.h"
#include "model/runs/submission.h"
#include "sched/feasible/docker_volume_nodes.h"
#include "state/alloc_row.h"
#include "state/queries/items.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>

namespace nl::server {
namespace {

/// The length keeps neighboring parts of a key apart.
void add_key_part(std::string& key, std::string_view part) {
    fmt::format_to(std::back_inserter(key), "{}:{}", part.size(), part);
}

template <class Item>
void add_key_list(std::string& key, const std::vector<Item>& items) {
    for (const Item& item : items) {
        add_key_part(key, encode(item));
    }
    key += ';';
}

bool has_distinct_rule(const std::vector<model::Constraint>& constraints) {
    return std::ranges::any_of(constraints, [](const model::Constraint& constraint) {
        return constraint.operand.starts_with("distinct_");
    });
}

/// Returns the options of a job that runs as its submitter, or null.
const ValueMap* submitter_options(const model::Job& job) {
    const bool is_submitted =
        job.task_groups.size() == 1 && model::runs_as_submitter(job.task_groups[0]);
    return is_submitted ? &job.task_groups[0].tasks.at(0).config : nullptr;
}

/// Someone is waiting at a terminal for such a job. Other sessions belong to scripts.
bool is_shell(const model::Job& job) {
    const ValueMap* options = submitter_options(job);
    return options != nullptr && flag_at(*options, {"has_session"}) &&
           !flag_at(*options, {"outlasts_session"});
}

/// Returns the place of the first job that the shell's owner has in the queue.
Index first_place_of_owner(const state::Snapshot& snapshot, const model::Job& shell) {
    const std::string owner = text_at(*submitter_options(shell), {"uid"});
    Index out = state::submit_index(snapshot, shell);
    for (const state::JobRow& row : snapshot.jobs(shell.namespace_)) {
        const model::Job& job = *row.job;
        const ValueMap* options = job.status == "dead" ? nullptr : submitter_options(job);
        if (options == nullptr || job.priority != shell.priority ||
            text_at(*options, {"uid"}) != owner || state::submit_index(snapshot, job) >= out) {
            continue;
        }
        const model::JobSummary* summary = snapshot.job_summary(job.namespace_, job.id);
        for (const model::Evaluation& eval : snapshot.evals_of_job(job.namespace_, job.id)) {
            if (eval.status == model::EvalStatus::Blocked && summary != nullptr &&
                !summary->paused) {
                out = state::submit_index(snapshot, job);
            }
        }
    }
    return out;
}

}  // namespace

QueueRank queue_rank(
    const state::Snapshot& snapshot, const model::Job& job, const model::Evaluation& eval
) {
    QueueRank out{
        .urgency = -eval.priority,
        .is_batch = job.type == "batch",
        .submitted = state::submit_index(snapshot, job),
        .submit_time = job.submit_time,
        .eval = eval.id
    };
    if (is_shell(job)) {
        // It goes just before that job, so it takes only its owner's turn. Shells keep their order.
        out.submitted = first_place_of_owner(snapshot, job);
        out.submit_time -= std::numeric_limits<std::int64_t>::max() / 2;
    }
    return out;
}

QueueRank broker_rank(const state::Snapshot& snapshot, const model::Evaluation& eval) {
    const bool is_batch = eval.type == "batch";
    if (const auto job = is_batch ? snapshot.job(eval.namespace_, eval.job_id) : nullptr) {
        return queue_rank(snapshot, *job, eval);
    }
    return {
        .urgency = -eval.priority,
        .is_batch = is_batch,
        .submitted = eval.create_index,
        .eval = eval.id
    };
}

std::vector<const model::TaskGroup*> waiting_groups(
    const model::Job& job, const model::Evaluation& eval
) {
    std::vector<const model::TaskGroup*> failed;
    std::vector<const model::TaskGroup*> all;
    for (const model::TaskGroup& group : job.task_groups) {
        all.push_back(&group);
        if (eval.failed_tg_allocs.contains(group.name)) {
            failed.push_back(&group);
        }
    }
    return failed.empty() ? all : failed;
}

NodeRoom least_request(GroupList groups) {
    NodeRoom least;
    for (const model::TaskGroup* group : groups) {
        const state::ResourceSum sum = state::sum_of(*group);
        const bool is_first = group == groups.front();
        least.cpu = is_first ? sum.cpu : std::min(least.cpu, sum.cpu);
        least.memory_mb = is_first ? sum.memory_mb : std::min(least.memory_mb, sum.memory_mb);
        least.disk_mb = is_first ? sum.disk_mb : std::min(least.disk_mb, sum.disk_mb);
    }
    return least;
}

bool has_live_allocs(const state::Snapshot& snapshot, const model::Job& job) {
    const model::JobSummary* summary = snapshot.job_summary(job.namespace_, job.id);
    return summary != nullptr && std::ranges::any_of(summary->summary, [](const auto& entry) {
               return entry.second.starting + entry.second.running + entry.second.unknown > 0;
           });
}

bool has_distinct_rules(const model::Job& job, GroupList groups) {
    return has_distinct_rule(job.constraints) ||
           std::ranges::any_of(groups, [](const model::TaskGroup* group) {
               return has_distinct_rule(group->constraints) ||
                      std::ranges::any_of(
                          group->tasks, has_distinct_rule, &model::Task::constraints
                      );
           });
}

bool needs_own_line(const state::Snapshot& snapshot, const model::Job& job, GroupList groups) {
    if (job.type != "batch" || has_distinct_rules(job, groups)) {
        return true;
    }
    const model::JobSummary* summary = snapshot.job_summary(job.namespace_, job.id);
    if ((summary != nullptr && (summary->paused || !summary->node_faults.empty())) ||
        has_live_allocs(snapshot, job)) {
        return true;
    }
    return std::ranges::any_of(groups, [&](const model::TaskGroup* group) {
        return !group->volumes.empty() || model::has_sticky_disk(*group) ||
               sched::docker_volume_nodes(snapshot, job, *group).has_value();
    });
}

std::string node_set_key(const model::Job& job, GroupList groups) {
    std::string key;
    add_key_part(key, job.node_pool);
    for (const std::string& datacenter : job.datacenters) {
        add_key_part(key, datacenter);
    }
    key += ';';
    add_key_list(key, job.constraints);
    for (const model::TaskGroup* group : groups) {
        add_key_list(key, group->constraints);
        for (const model::Task& task : group->tasks) {
            add_key_list(key, task.constraints);
            key += task.resources && !task.resources->devices.empty() ? "d" : "";
        }
    }
    return key;
}

std::string shape_key(const model::Job& job, std::int64_t priority, GroupList groups) {
    std::string key = node_set_key(job, groups);
    add_key_part(key, job.namespace_);
    // The parent can be paused, and its earlier runs estimate how long this one takes.
    add_key_part(key, job.parent_id);
    fmt::format_to(std::back_inserter(key), "{} {}", priority, job.priority);
    for (const model::TaskGroup* group : groups) {
        fmt::format_to(
            std::back_inserter(key),
            "/{} {} {};",
            job.gang ? group->count : 0,
            group->ephemeral_disk ? group->ephemeral_disk->size_mb : 0,
            group->max_run_duration.value_or(job.max_run_duration.value_or(Duration{})).ns
        );
        add_key_list(key, group->networks);
        for (const model::Task& task : group->tasks) {
            add_key_part(key, task.driver);
            add_key_part(key, fmt::to_string(task.max_run_duration.value_or(Duration{}).ns));
            add_key_part(key, task.resources ? encode(*task.resources) : "");
            add_key_part(key, task.lifecycle ? encode(*task.lifecycle) : "");
        }
    }
    return key;
}

}  // namespace nl::server
