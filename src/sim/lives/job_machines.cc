// Lives on whole nodes: how long things may run, and services that are taken back before they end.

#include "jobspec/canonicalize.h"
#include "server/nodes/node_evals.h"
#include "sim/field.h"
#include "state/commands/alloc.h"
#include "state/commands/job.h"
#include "state/commands/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace nl::sim {
namespace {

using client::TaskId;

constexpr Duration kKillTimeout = seconds(5);
/// What may lie between a time and its event.
constexpr Duration kSlack = seconds(1);

// ---- time limits

enum class Limit { OfTask, OfGroup, OfJob };

model::Job limited(const std::string& id, Limit where, Duration most, Rng& rng) {
    const bool batch = where != Limit::OfTask || rng.below(2) == 0;
    model::Job job = sched::testing::make_job(id, batch ? "batch" : "service", rng.between(1, 3));
    model::TaskGroup& group = job.task_groups[0];
    group.tasks[0].kill_timeout = kKillTimeout;
    group.restart_policy = model::RestartPolicy{
        .attempts = rng.between(0, 3),
        .interval = minutes(30),
        .delay = seconds(rng.between(1, 10)),
        .mode = "fail"
    };
    group.reschedule_policy = model::ReschedulePolicy{
        .attempts = rng.between(0, 2),
        .interval = hours(24),
        .delay = seconds(5),
        .delay_function = "constant"
    };
    if (where == Limit::OfTask) {
        group.tasks[0].max_run_duration = most;
        return job;
    }
    // The way it goes when it is submitted.
    model::JobSpec spec = jobspec::to_spec(job);
    if (where == Limit::OfGroup) {
        spec.task_groups.at(0).max_run_duration = most;
    } else {
        spec.max_run_duration = most;
    }
    return jobspec::to_job(spec);
}

/// Follows the processes of one job.
class Timekeeper {
public:
    Timekeeper(
        server::testing::Cluster& cluster,
        Machines& machines,
        std::string job,
        Limit where,
        Duration most
    )
        : cluster_(cluster),
          machines_(machines),
          job_(std::move(job)),
          where_(where),
          most_(most) {}

    void started(const client::TaskSpec& spec) {
        if (spec.job_id != job_) {
            return;
        }
        const Moment now{cluster_.now, cluster_.wall};
        first_.try_emplace(spec.id.alloc, now);
        const auto [life, fresh] = lives_.try_emplace(spec.id.alloc, now);
        const auto node = Uuid::parse(spec.node_id);
        if (!fresh && life->second.instant <= machines_.all().at(*node).powerless.instant) {
            life->second = now;
        }
    }

    /// Something that runs longer than it may.
    std::string overdue() const {
        for (const auto& [id, machine] : machines_.all()) {
            if (machine.agent == nullptr) {
                continue;
            }
            for (const auto& [task, process] : machine.processes) {
                if (process.result || !first_.contains(task.alloc)) {
                    continue;
                }
                // An agent that was away ends at once what was due; if the calendar was set
                // meanwhile it may take what runs for new.
                const Moment since =
                    where_ == Limit::OfTask ? process.began : lives_.at(task.alloc);
                const Instant due = std::max(
                    since.instant + most_,
                    machine.agent_since.instant +
                        (guesses(machine, task, process) ? most_ : Duration{})
                );
                if (cluster_.now > due + kKillTimeout + kSlack) {
                    return fmt::format(
                        "{} runs for {} where {} are allowed",
                        task.str(),
                        to_string(cluster_.now - since.instant),
                        to_string(most_)
                    );
                }
            }
        }
        return "";
    }

    /// Something that is ended for its time before that is over.
    std::string too_early(const Machine& machine, const TaskId& task, const Process& process)
        const {
        if (!first_.contains(task.alloc) || guesses(machine, task, process)) {
            return "";
        }
        const auto status = machine.agent->alloc_status(task.alloc);
        // Of this run: an earlier one's events may bear later times, if the calendar was set back.
        const auto& events = status->task_states.at(task.task).events;
        const auto started = std::find_if(events.rbegin(), events.rend(), [](const auto& event) {
            return event.type == "Started";
        });
        const bool for_its_time = std::any_of(events.rbegin(), started, [](const auto& event) {
            return event.message.find("max_run_duration") != std::string::npos;
        });
        const Duration ran = cluster_.now - began(task, process).instant;
        return for_its_time && ran + kSlack < most_
                   ? fmt::format(
                         "{} was ended after {} of {}", task.str(), to_string(ran), to_string(most_)
                     )
                   : "";
    }

private:
    /// An agent that comes back knows by the calendar only how long its tasks have run.
    bool guesses(const Machine& machine, const TaskId& task, const Process& process) const {
        const auto since = [&](const Moment& then) {
            return machine.agent_since.instant > then.instant &&
                   machine.agent_since.wall - then.wall !=
                       machine.agent_since.instant - then.instant;
        };
        // Where the first start was forgotten with the power, the next one counts.
        return since(began(task, process)) ||
               (where_ != Limit::OfTask && since(lives_.at(task.alloc)));
    }
    Moment began(const TaskId& task, const Process& process) const {
        return where_ == Limit::OfTask ? process.began : first_.at(task.alloc);
    }

    server::testing::Cluster& cluster_;
    Machines& machines_;
    std::string job_;
    Limit where_;
    Duration most_;
    /// By allocation: when its first process began.
    std::map<Uuid, Moment> first_;
    /// The same since its node last lost its power, and with it perhaps what it knew of it.
    std::map<Uuid, Moment> lives_;
};

}  // namespace

LifeOutcome run_limits(std::uint64_t seed, const LifeFaults& faults) {
    Life life(seed, faults, {}, Life::Nodes::Elsewhere);
    server::testing::Cluster& cluster = life.cluster;
    Field field(life, faults);
    const Limit where = std::array{Limit::OfTask, Limit::OfGroup, Limit::OfJob}[life.rng.below(3)];
    const Duration most = seconds(life.rng.between(5, 120));
    Timekeeper keeper(cluster, field.machines, "work", where, most);
    field.machines.fate = [&](const client::TaskSpec& spec) {
        keeper.started(spec);
        ProcessFate fate{.ends_within = seconds(life.rng.between(0, 8))};
        if (spec.job_id == "work" && life.rng.below(2) == 0) {
            fate.runs_for = seconds(life.rng.between(1, 60));
            fate.exit_code = life.rng.below(3) == 0 ? 0 : 1;
        }
        return fate;
    };
    const auto violate = [&](const std::string& why) {
        if (!why.empty()) {
            life.violate(fmt::format(
                "seed {} at {}: {}\n{}",
                seed,
                to_rfc3339(cluster.wall),
                why,
                picture(cluster.snapshot(), "work")
            ));
        }
    };
    field.machines.on_stop = [&](Machine& machine, const TaskId& task, const Process& process) {
        ++life.outcome.failed;
        violate(keeper.too_early(machine, task, process));
    };
    model::Job preview = sched::testing::make_job("preview", "service", 1);
    preview.ttl = minutes(life.rng.between(1, 5));
    cluster.run_job(limited("work", where, most, life.rng));
    cluster.run_job(std::move(preview));
    field.begin_faults();
    for (int step = 0; step < kFaultySteps && life.good(); ++step) {
        field.step(seconds(life.rng.between(0, 12)));
        violate(keeper.overdue());
    }
    field.end_faults();
    const auto unsettled = [&]() -> std::string {
        for (const auto& [id, machine] : field.machines.all()) {
            for (const auto& [task, process] : machine.processes) {
                if (!process.result) {
                    return task.str() + " still runs";
                }
            }
        }
        const auto snapshot = cluster.snapshot();
        for (const char* job : {"work", "preview"}) {
            const auto known = snapshot.job("default", job);
            if (known != nullptr && known->status != "dead") {
                return fmt::format("{} is {}", job, known->status);
            }
        }
        return "";
    };
    std::string why = "nothing was looked at";
    for (int round = 0; round < kSettlingRounds * 2 && life.good() && !why.empty(); ++round) {
        field.step(seconds(5));
        violate(keeper.overdue());
        why = unsettled();
    }
    violate(why);
    return life.outcome;
}

// ---- services that are taken back first

namespace {

struct SwitchPlan {
    std::int64_t count{1};
    std::int64_t max_parallel{1};
    Duration delay;
    /// Versions one after another, or drains of nodes.
    bool updates{true};
};

model::Job offered(const SwitchPlan& plan, int number) {
    model::Job job = sched::testing::make_job("web", "service", plan.count);
    model::TaskGroup& group = job.task_groups[0];
    group.shutdown_delay = plan.delay;
    group.update = model::UpdateStrategy{
        .stagger = seconds(30),
        .max_parallel = plan.max_parallel,
        .health_check = "task_states",
        .min_healthy_time = seconds(3),
        .healthy_deadline = minutes(2),
        .progress_deadline = minutes(10)
    };
    group.migrate = model::MigrateStrategy{
        .max_parallel = plan.max_parallel,
        .health_check = "task_states",
        .min_healthy_time = seconds(3),
        .healthy_deadline = minutes(2)
    };
    group.reschedule_policy = model::ReschedulePolicy{
        .delay = seconds(5), .delay_function = "constant", .unlimited = true
    };
    model::Service service;
    service.name = "web";
    service.provider = "nomad";
    service.port_label = "8080";
    group.services.push_back(std::move(service));
    group.tasks[0].kill_timeout = kKillTimeout;
    group.tasks[0].env["VERSION"] = std::to_string(number);
    return job;
}

/// What a client that asks for the service would find.
class Catalogue {
public:
    Catalogue(server::testing::Cluster& cluster, Machines& machines)
        : cluster_(cluster), machines_(machines) {}

    void look(const state::Snapshot& snapshot) {
        std::set<Uuid> there;
        for (const model::ServiceRegistration& row : snapshot.services_named("default", "web")) {
            there.insert(row.alloc_id);
        }
        for (const Uuid& alloc : listed) {
            if (!there.contains(alloc)) {
                left_.insert_or_assign(alloc, cluster_.now);
            }
        }
        listed = std::move(there);
    }
    std::int64_t answering() const {
        return std::ranges::count_if(listed, [&](const Uuid& a) { return machines_.runs(a); });
    }
    /// Since when nobody finds it any more.
    std::optional<Instant> left(const Uuid& alloc) const {
        const auto at = left_.find(alloc);
        return listed.contains(alloc) || at == left_.end() ? std::nullopt
                                                           : std::optional(at->second);
    }

    std::set<Uuid> listed;

private:
    server::testing::Cluster& cluster_;
    Machines& machines_;
    std::map<Uuid, Instant> left_;
};

}  // namespace

LifeOutcome run_switches(std::uint64_t seed, const LifeFaults& faults) {
    Life life(seed, faults, {}, Life::Nodes::Elsewhere);
    server::testing::Cluster& cluster = life.cluster;
    Field field(life, faults);
    Machines& machines = field.machines;
    const SwitchPlan plan{
        .count = life.rng.between(2, 5),
        .max_parallel = 1,
        .delay = seconds(life.rng.below(2) == 0 ? 0 : life.rng.between(1, 8)),
        .updates = life.rng.below(2) == 0
    };
    Catalogue catalogue(cluster, machines);
    machines.fate = [&](const client::TaskSpec&) {
        return ProcessFate{.ends_within = milliseconds(life.rng.between(0, 8000))};
    };
    const auto violate = [&](const std::string& why) {
        life.violate(fmt::format(
            "seed {} at {}: {}\n{}",
            seed,
            to_rfc3339(cluster.wall),
            why,
            picture(cluster.snapshot(), "web")
        ));
    };
    const bool calm = !faults.leader_loss && !faults.lost_commands && !faults.node_loss;
    machines.on_stop = [&](Machine&, const TaskId& task, const Process&) {
        const auto left = catalogue.left(task.alloc);
        ++life.outcome.successful;
        // Without a leader that writes it down the node waits for a second only.
        if (!calm) {
            return;
        }
        if (!left) {
            violate(fmt::format("{} is ended while clients are sent to it", task.str()));
        } else if (cluster.now < *left + plan.delay) {
            violate(fmt::format(
                "{} is ended {} after its service was taken back, not {}",
                task.str(),
                to_string(cluster.now - *left),
                to_string(plan.delay)
            ));
        }
    };
    int number = 0;
    cluster.run_job(offered(plan, number));
    for (int round = 0; round < kSettlingRounds && catalogue.answering() < plan.count; ++round) {
        life.step(seconds(2));
        catalogue.look(cluster.snapshot());
    }
    life.step(minutes(1));
    cluster.watch = [&](const state::Snapshot& snapshot) {
        life.remember(snapshot, "web");
        catalogue.look(snapshot);
        if (life.good() && !faults.node_loss &&
            catalogue.answering() < plan.count - plan.max_parallel) {
            violate(fmt::format("{} of {} can be found", catalogue.answering(), plan.count));
        }
    };
    field.begin_faults();
    for (int step = 0; step < kFaultySteps && life.good(); ++step) {
        if (plan.updates && life.rng.below(12) == 0) {
            cluster.run_job(offered(plan, ++number));
        } else if (!plan.updates && life.rng.below(10) == 0) {
            field.change_drain();
        }
        field.step(seconds(life.rng.between(0, 12)));
    }
    field.end_faults();
    const auto unsettled = [&]() -> std::string {
        const auto snapshot = cluster.snapshot();
        std::set<Uuid> live;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", "web")) {
            if (!alloc.terminal()) {
                live.insert(alloc.id());
            }
        }
        if (static_cast<std::int64_t>(live.size()) != plan.count) {
            return fmt::format("{} of {} live", live.size(), plan.count);
        }
        if (live != catalogue.listed) {
            return fmt::format("{} are found where {} live", catalogue.listed.size(), live.size());
        }
        return std::ranges::all_of(live, [&](const Uuid& a) { return machines.runs(a); })
                   ? ""
                   : "one that is found does not run";
    };
    std::string why = "nothing was looked at";
    for (int round = 0; round < kSettlingRounds && life.good() && !why.empty(); ++round) {
        field.step(seconds(5));
        why = unsettled();
    }
    if (!why.empty()) {
        violate("at the end: " + why);
    }
    return life.outcome;
}

}  // namespace nl::sim
