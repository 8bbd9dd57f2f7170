#include "sim/lives/guarantee_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace nl::sim {
namespace {

/// A plan that was made before a deployment failed may still be committed after it.
constexpr Duration kPlanInFlightMax = seconds(1);
constexpr std::string_view kDataReplacedEvent = "Data Replaced";

std::string short_id(const Uuid& id) {
    return id.str().substr(0, 8);
}

}  // namespace

std::string release_of(const model::Job& job) {
    return job.task_groups[0].tasks[0].env.at("RELEASE");
}

void GuaranteeChecker::on_register(const model::Job& job) {
    const auto current = cluster_.snapshot().job(job.namespace_, job.id);
    if (current == nullptr || !current->stop) {
        return;
    }
    Job& known = jobs_[job.id];
    // Starting a stopped job tries a failed release again, and starts a changed one directly.
    known.releases[release_of(job)].failed_at = Instant::max();
    known.has_fallback &= release_of(job) == release_of(*current);
}

void GuaranteeChecker::record_job(const model::Job& job) {
    Job& known = jobs_[job.id];
    if (known.create_index != job.create_index) {
        // The job was garbage-collected, so this is a new one. Only its volume remains.
        Job fresh{.create_index = job.create_index};
        if (!job.task_groups[0].volumes.empty()) {
            fresh.last_write = std::move(known.last_write);
        }
        known = std::move(fresh);
    }
    // Scaling down gives up the data of the instances that it removes.
    std::erase_if(known.last_write, [&](const auto& write) {
        return write.first >= job.task_groups[0].count;
    });
}

void GuaranteeChecker::record_deployment(
    const state::Snapshot& snapshot, const model::Deployment& d
) {
    const auto version = snapshot.job_version(d.namespace_, d.job_id, d.job_version);
    if (version == nullptr) {
        return;
    }
    Job& job = jobs_[d.job_id];
    Release& release = job.releases[release_of(*version)];
    const model::DeploymentState& group = d.task_groups.begin()->second;
    const model::TaskGroup& spec = version->task_groups[0];
    release.is_approved |= group.promoted || spec.update->canary == 0 || !spec.volumes.empty();
    const auto [seen, is_new] = deployments_.try_emplace(d.id, d.status);
    if (!is_new && std::exchange(seen->second, d.status) == d.status) {
        return;
    }
    if (d.status == model::DeploymentStatus::Failed) {
        release.failed_at = std::min(release.failed_at, cluster_.now);
    } else if (d.status == model::DeploymentStatus::Successful) {
        if (job.has_fallback && !release.is_approved && !release.is_stable) {
            report_(d.job_id, fmt::format("version {} succeeded unpromoted", d.job_version));
        }
        release.is_stable = true;
        job.has_fallback = true;
    }
    if (is_new && group.desired_canaries > 0 && !group.auto_promote &&
        std::ranges::any_of(snapshot.job_versions(d.namespace_, d.job_id), [&](const auto& row) {
            return row.job->stable && release_of(*row.job) == release_of(*version);
        })) {
        report_(d.job_id, fmt::format("the rollback {} waits for promotion", d.job_version));
    }
}

bool GuaranteeChecker::is_on_a_disk(std::uint64_t write) {
    return std::ranges::any_of(machines_.all() | std::views::values, [&](const Machine& machine) {
        return std::ranges::count(machine.directories | std::views::values, write) > 0;
    });
}

/// No run lasts a day, and no machine has less than 1 GiB free.
void GuaranteeChecker::check_disks_left_behind(const state::Snapshot& snapshot) {
    for (auto& [id, job] : jobs_) {
        const auto deleted = std::erase_if(job.left_behind, [this](std::uint64_t write) {
            return !is_on_a_disk(write);
        });
        if (deleted > 0 && snapshot.job("default", id) != nullptr) {
            report_(id, "data lost: the only copy of a disk was deleted early");
        }
    }
}

void GuaranteeChecker::on_state(const state::Snapshot& snapshot) {
    for (const state::JobRow& row : snapshot.jobs()) {
        record_job(*row.job);
    }
    check_disks_left_behind(snapshot);
    for (const model::Deployment& d : snapshot.deployments()) {
        record_deployment(snapshot, d);
    }
    for (const state::AllocView view : snapshot.allocs()) {
        const auto [known, is_new] = allocs_.try_emplace(view.id());
        Alloc& alloc = known->second;
        if (is_new) {
            const model::TaskGroup& group = view.group();
            alloc = {
                .job = std::string(view.job_id()),
                .index = view.name_index(),
                .node = view.node_id(),
                .has_volume = !group.volumes.empty(),
                .has_sticky_disk = group.ephemeral_disk->sticky,
                .migrates = group.ephemeral_disk->migrate,
                .has_static_port = !group.networks.empty()
            };
            if (group.update && !view.canary() && !alloc.has_volume && !alloc.has_sticky_disk) {
                check_version(view);
            }
        }
        alloc.is_lost |= view.client_status() == model::AllocClientStatus::Lost;
        if (owe_event_.contains(view.id())) {
            check_data_event(view);
        }
    }
}

void GuaranteeChecker::check_version(const state::AllocView& alloc) {
    Job& job = jobs_[alloc.job().id];
    const Release& release = job.releases[release_of(alloc.job())];
    if (!job.has_fallback || release.is_stable) {
        return;
    }
    const bool has_failed = release.failed_at < cluster_.now - kPlanInFlightMax;
    if (has_failed || !release.is_approved) {
        report_(
            alloc.job().id,
            fmt::format(
                "{} version spreads: {} runs version {} and is not a canary",
                has_failed ? "failed" : "unpromoted",
                short_id(alloc.id()),
                alloc.job().version
            )
        );
    }
}

void GuaranteeChecker::check_data_event(const state::AllocView& alloc) {
    for (const auto& [name, task] : alloc.task_states()) {
        if (task.started_at.is_zero()) {
            continue;
        }
        owe_event_.erase(alloc.id());
        if (std::ranges::count(task.events, kDataReplacedEvent, &model::TaskEvent::type) == 0) {
            report_(
                alloc.job().id,
                fmt::format("data silently replaced: {} has no event", short_id(alloc.id()))
            );
        }
    }
}

void GuaranteeChecker::on_start(const client::TaskSpec& spec) {
    Alloc& alloc = allocs_.at(spec.id.alloc);
    check_one_writer(spec.id.alloc, alloc);
    // A partitioned node cannot know that its allocation was marked lost.
    if (!std::exchange(alloc.has_started, true) && !alloc.is_lost &&
        (alloc.has_volume || alloc.has_sticky_disk)) {
        check_data(spec.id.alloc, alloc);
    }
}

void GuaranteeChecker::check_one_writer(const Uuid& id, const Alloc& alloc) {
    for (const auto& [node, machine] : machines_.all()) {
        for (const auto& [task, process] : machine.processes) {
            const Alloc& other = allocs_.at(task.alloc);
            if (process.result || task.alloc == id || other.job != alloc.job) {
                continue;
            }
            const bool is_here = node == alloc.node;
            const bool shares_disk = alloc.has_sticky_disk && alloc.index == other.index &&
                                     (is_here || (!alloc.is_lost && !other.is_lost));
            if (shares_disk || (is_here && (alloc.has_volume || alloc.has_static_port))) {
                report_(
                    alloc.job,
                    fmt::format(
                        "two writers: {} starts while {} runs", short_id(id), short_id(task.alloc)
                    )
                );
            }
        }
    }
}

void GuaranteeChecker::check_data(const Uuid& id, const Alloc& alloc) {
    std::uint64_t& found =
        alloc.has_volume ? volumes_[alloc.node] : machines_.all().at(alloc.node).directories[id];
    std::uint64_t& newest = jobs_[alloc.job].last_write[alloc.index];
    if (newest != 0 && found == newest) {
        ++handovers;
    } else if (newest != 0 && alloc.has_volume) {
        report_(alloc.job, fmt::format("data lost: {} has another node's volume", short_id(id)));
    } else if (newest != 0 && !nodes_fail && alloc.migrates) {
        report_(alloc.job, fmt::format("data lost: {} lacks it, yet no node failed", short_id(id)));
    } else if (newest != 0) {
        owe_event_.insert(id);
        jobs_[alloc.job].left_behind.insert(newest);
    }
    found = newest = ++writes_;
}

}  // namespace nl::sim
