// Scenario: every form of restart, on whole nodes whose processes read a file when they start.
// With a bad file, a process passes its checks and crashes within min_healthy_time.

#include "server/updates/restarts.h"
#include "sim/field.h"
#include "state/commands/eval.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace nl::sim {
namespace {

using model::RestartMethod;

constexpr Duration kRestartMinHealthy = seconds(4);
/// Longer than any limit of a restart of this job.
constexpr int kRestartEndsWithinSteps = 900;

model::Job make_restarted_job(Rng& rng) {
    const bool is_system = rng.below(4) == 0;
    model::Job job = sched::testing::make_job("web", is_system ? "system" : "service", 1);
    model::TaskGroup group = job.task_groups[0];
    group.update = model::UpdateStrategy{
        .stagger = seconds(1),
        .max_parallel = 1,
        .health_check = "checks",
        .min_healthy_time = kRestartMinHealthy,
        .healthy_deadline = seconds(30),
        .progress_deadline = minutes(2),
        .canary = !is_system && rng.below(4) == 0 ? 1 : 0
    };
    group.update->auto_promote = group.update->canary > 0;
    group.restart_policy = model::RestartPolicy{
        .attempts = rng.between(1, 3),
        .interval = minutes(5),
        .delay = seconds(rng.between(1, 20)),
        .mode = is_system || rng.below(2) == 0 ? "delay" : "fail"
    };
    if (!is_system) {
        group.migrate = model::MigrateStrategy{
            .max_parallel = rng.between(1, 2),
            .health_check = "checks",
            .min_healthy_time = rng.below(2) == 0 ? kRestartMinHealthy : seconds(10),
            .healthy_deadline = seconds(30)
        };
        group.reschedule_policy = model::ReschedulePolicy{
            .delay = seconds(5), .delay_function = "constant", .unlimited = true
        };
    }
    group.networks.emplace_back().dynamic_ports.emplace_back().label = "p";
    model::Service& service = group.services.emplace_back();
    service.provider = "nomad";
    service.port_label = "p";
    if (rng.below(2) == 0) {
        model::ServiceCheck& check = service.checks.emplace_back();
        check.name = "up";
        check.type = "tcp";
        check.interval = check.timeout = seconds(1);
    }
    group.tasks.push_back(group.tasks[0]);
    group.tasks[1].name = "shipper";
    const bool shares_service = rng.below(2) == 0;
    job.task_groups.clear();
    for (std::int64_t n = rng.between(1, 3); n > 0; --n) {
        group.name = fmt::format("g{}", n);
        group.count = is_system ? 1 : rng.between(1, 3);
        group.services[0].name = shares_service ? "web" : group.name;
        job.task_groups.push_back(group);
    }
    return job;
}

class RestartLife {
public:
    RestartLife(std::uint64_t seed, const LifeFaults& faults)
        : seed_(seed),
          life_(seed, faults, {.reconnect_grace = seconds(3)}, Life::Nodes::Elsewhere),
          field_(life_, faults),
          job_(make_restarted_job(life_.rng)),
          batch_size_(life_.rng.between(0, 2)),
          has_leader_loss_(faults.leader_loss) {
        field_.machines.fate = [this](const client::TaskSpec& spec) {
            ProcessFate fate{.ends_within = milliseconds(life_.rng.between(0, 1500))};
            if (is_file_bad_ && spec.id.task == "t") {
                fate.runs_for = milliseconds(life_.rng.between(100, 3000));
                fate.exit_code = 1;
            }
            return fate;
        };
        field_.machines.check_passes = [this](const Uuid& alloc) {
            return process_of(alloc) != nullptr;
        };
        // Otherwise the upgrade is not final, and the leader keeps its records in memory.
        if (life_.rng.below(4) != 0) {
            static_cast<void>(cluster_.command(
                state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel}
            ));
        }
        cluster_.run_job(job_);
        life_.step(seconds(40));
        cluster_.watch = [this](const state::Snapshot& snapshot) {
            life_.remember(snapshot, "web");
        };
    }

    LifeOutcome run() {
        const Map<std::int64_t> whole = working();
        repeat_with_bad_file(whole);
        repair(whole);
        mix_with_everything();
        repair({});
        life_.outcome.successful += life_.good() ? 1U : 0U;
        return life_.outcome;
    }

private:
    /// Returns the application's running process, or null.
    const Process* process_of(const Uuid& alloc) {
        for (const auto& [id, machine] : field_.machines.all()) {
            for (const auto& [task, process] : machine.processes) {
                if (task.alloc == alloc && task.task == "t" && !process.result) {
                    return &process;
                }
            }
        }
        return nullptr;
    }

    /// Counts by group the processes that run and will not crash, whatever the servers believe.
    Map<std::int64_t> working() {
        Map<std::int64_t> out;
        const state::Snapshot snapshot = cluster_.snapshot();
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", "web")) {
            const Process* process = process_of(alloc.id());
            out[alloc.task_group()] += process != nullptr && !process->fate.runs_for ? 1 : 0;
        }
        return out;
    }

    void violate(const std::string& why) {
        life_.violate(fmt::format(
            "seed {} at {}: {}\n{}",
            seed_,
            to_rfc3339(cluster_.wall),
            why,
            picture(cluster_.snapshot(), "web")
        ));
    }

    model::RestartOptions any_form() {
        model::RestartOptions out{.method = static_cast<RestartMethod>(life_.rng.below(3))};
        if (out.method == RestartMethod::InPlace && life_.rng.below(2) == 0) {
            out.tasks = {"t"};
        }
        if (out.method != RestartMethod::Rolling) {
            out.batch_size = batch_size_;
            out.batch_wait = seconds(life_.rng.below(4) == 0 ? 2 : 0);
        }
        return out;
    }

    void store(const model::Evaluation& eval) {
        if (const auto stored = server::stored_restart(cluster_.snapshot(), eval)) {
            static_cast<void>(cluster_.command(state::commands::EvalUpsert{{*stored}}));
        } else {
            cluster_.post(server::RestartWritten{std::make_shared<const model::Evaluation>(eval)});
            cluster_.advance({});
        }
    }

    /// Returns nothing if there is nothing to restart.
    std::optional<Uuid> start(const model::RestartOptions& options) {
        const state::Snapshot snapshot = cluster_.snapshot();
        const model::Evaluation eval = server::restart_evaluation(
            snapshot,
            *snapshot.job("default", "web"),
            Uuid::random(life_.rng),
            cluster_.wall,
            options
        );
        if (server::restart_total(eval) == 0) {
            return std::nullopt;
        }
        ++life_.outcome.promoted;
        open_[eval.id] = {cluster_.now, snapshot.index()};
        store(eval);
        return eval.id;
    }

    /// Returns nothing if it was only in the memory of an earlier leader.
    std::optional<model::Evaluation> find(const Uuid& id) {
        for (const auto& eval : cluster_.restarts("web")) {
            if (eval->id == id) {
                return *eval;
            }
        }
        const state::Snapshot snapshot = cluster_.snapshot();
        const model::Evaluation* stored = snapshot.eval(id);
        return stored == nullptr ? std::nullopt : std::optional(*stored);
    }

    /// A restart that reports success has left no process from before it in a wanted allocation.
    void check_ended_restarts() {
        const state::Snapshot snapshot = cluster_.snapshot();
        std::erase_if(open_, [&](const auto& entry) {
            const auto eval = find(entry.first);
            if (!eval || eval->status != model::EvalStatus::Complete) {
                life_.outcome.failed += eval && eval->status == model::EvalStatus::Failed ? 1U : 0U;
                return !eval || eval->status != model::EvalStatus::Pending;
            }
            for (const state::AllocView alloc : snapshot.allocs_of_job("default", "web")) {
                const Process* process = process_of(alloc.id());
                if (!alloc.terminal() && alloc.create_index() <= entry.second.second &&
                    process != nullptr && process->began.instant < entry.second.first) {
                    violate(fmt::format("a complete restart has left out {}", alloc.id()));
                }
            }
            return true;
        });
    }

    void await_restarts(const std::function<void()>& check = [] {}) {
        for (int step = 0; !open_.empty() && life_.good(); ++step) {
            life_.step(seconds(1));
            check();
            check_ended_restarts();
            if (step == kRestartEndsWithinSteps && !open_.empty()) {
                violate(
                    "a restart does not end: " + find(open_.begin()->first)->status_description
                );
            }
        }
    }

    /// However often it is repeated, and in whichever form, a restart breaks one batch of each
    /// service at most, and empties no group that has several instances.
    void repeat_with_bad_file(const Map<std::int64_t>& whole) {
        std::int64_t total = 0;
        for (const auto& [name, count] : whole) {
            total += count;
        }
        batch_size_ = batch_size_ >= total ? 0 : batch_size_;
        const model::TaskGroup& first = job_.task_groups[0];
        const std::int64_t batch =
            std::max({batch_size_, first.migrate ? first.migrate->max_parallel : 0, std::int64_t{1}}
            );
        const auto check = [&] {
            Map<std::int64_t> lost;
            Map<std::int64_t> now = working();
            for (const model::TaskGroup& group : job_.task_groups) {
                const std::int64_t before = whole.at(group.name);
                if ((lost[group.services[0].name] += before - now[group.name]) > batch) {
                    violate(fmt::format("more than a batch of {} of the service is broken", batch));
                } else if (before > 1 && now[group.name] == 0) {
                    violate(fmt::format("group {} is empty", group.name));
                }
            }
            // Each leader begins a restart's waits anew, so the losses must end.
            if (has_leader_loss_ && life_.rng.below(25) == 0 &&
                (open_.empty() || cluster_.now - open_.begin()->second.first < minutes(5))) {
                cluster_.fail_over();
            }
        };
        is_file_bad_ = true;
        for (int round = 0; round < 4 && life_.good(); ++round) {
            const auto id = start(any_form());
            await_restarts(check);
            if (const auto ended = id ? find(*id) : std::nullopt;
                ended && ended->status == model::EvalStatus::Complete) {
                violate("a restart with a bad file has succeeded");
            }
            for (std::uint64_t pause = life_.rng.below(20); pause > 0; --pause) {
                life_.step(seconds(1));
                check();
            }
        }
    }

    /// Broken instances can always be restarted, and then the others too.
    void repair(const Map<std::int64_t>& whole) {
        is_file_bad_ = false;
        await_restarts();
        // The last process that has read the bad file crashes, and the servers hear of it.
        life_.step(kRestartMinHealthy);
        const auto id = start({.method = RestartMethod::Reschedule});
        await_restarts();
        if (const auto ended = id ? find(*id) : std::nullopt;
            !ended || ended->status != model::EvalStatus::Complete) {
            violate("the repair has failed: " + (ended ? ended->status_description : ""));
        }
        life_.step(seconds(15));
        if (!whole.empty() && working() != whole) {
            violate("the repair has left instances broken");
        }
    }

    void mix_with_everything() {
        cluster_.log_delay = [this] { return milliseconds(life_.rng.between(0, 60)); };
        field_.begin_faults();
        for (int step = 0; step < kFaultySteps / 2 && life_.good(); ++step) {
            const std::uint64_t action = life_.rng.below(12);
            if (action < 3) {
                start(any_form());
            } else if (action == 3) {
                field_.change_drain();
            } else if (action == 4 && life_.rng.below(2) == 0) {
                update();
            } else if (action == 5) {
                is_file_bad_ = life_.rng.below(3) == 0;
            } else if (auto eval = open_.empty() ? std::nullopt : find(open_.begin()->first);
                       action == 6 && eval && eval->status == model::EvalStatus::Pending) {
                eval->status = model::EvalStatus::Canceled;
                store(*eval);
            }
            field_.step(seconds(life_.rng.between(0, 10)));
            check_ended_restarts();
        }
        field_.end_faults();
        field_.reopen();
        is_file_bad_ = false;
        await_restarts();
        // A failed version is not placed, and a restart stops at a deployment.
        life_.step(minutes(2));
        update();
        for (int round = 0; round < kSettlingRounds; ++round) {
            life_.step(seconds(5));
            const state::Snapshot snapshot = cluster_.snapshot();
            const model::Deployment* last = snapshot.latest_deployment("default", "web");
            if (last == nullptr || !model::is_active(last->status)) {
                break;
            }
        }
    }

    void update() {
        for (model::TaskGroup& group : job_.task_groups) {
            group.tasks[0].env["VERSION"] = std::to_string(++version_);
        }
        cluster_.run_job(job_);
    }

    std::uint64_t seed_;
    Life life_;
    server::testing::Cluster& cluster_ = life_.cluster;
    Field field_;
    model::Job job_;
    std::int64_t batch_size_;
    bool has_leader_loss_;
    bool is_file_bad_{};
    int version_{};
    /// When each restart began that has not ended yet.
    std::map<Uuid, std::pair<Instant, Index>> open_;
};

}  // namespace

LifeOutcome run_restarts(std::uint64_t seed, const LifeFaults& faults) {
    return RestartLife(seed, faults).run();
}

}  // namespace nl::sim
