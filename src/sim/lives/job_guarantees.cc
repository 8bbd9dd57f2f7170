// Mixes the operations whose combinations endanger a job's data or version, on whole nodes, under
// the checks of guarantee_checker.h.

#include "server/testing/operator.h"
#include "sim/life.h"
#include "sim/lives/guarantee_checker.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>

namespace nl::sim {
namespace {

/// "db" has a host volume, "cache" sticky disks, and "web" and the system job "proxy"
/// have canaries and static ports.
constexpr std::array kGuaranteeJobs{"db", "cache", "web", "proxy"};
constexpr int kGuaranteeSteps = 80;
constexpr std::size_t kFirstNodes = 4;
constexpr std::size_t kNodesMax = 5;
constexpr std::int64_t kNodeCpu = 4000;
constexpr std::string_view kSingleWriter = "single-node-single-writer";

class GuaranteeScenario {
public:
    GuaranteeScenario(std::uint64_t seed, const LifeFaults& faults)
        : seed_(seed),
          faults_(faults),
          life_(seed, faults, {}, Life::Nodes::Elsewhere),
          machines_(life_.cluster, life_.rng.fork()),
          admin_(life_.cluster),
          checker_(life_.cluster, machines_, [this](const auto& job, const auto& what) {
              violate(job, what);
          }) {}

    LifeOutcome run() {
        set_up();
        expect_new_releases();
        life_.begin_faults();
        is_faulty_ = true;
        for (int step = 0; step < kGuaranteeSteps && life_.good(); ++step) {
            // Staying with one job for a while makes its operations overlap.
            if (chance(4)) {
                target_ = kGuaranteeJobs[life_.rng.below(kGuaranteeJobs.size())];
            }
            chance(3) ? change_cluster() : change_job(target_);
            life_.step(milliseconds(life_.rng.between(0, chance(2) ? 2000 : 15'000)));
        }
        life_.end_faults();
        is_faulty_ = false;
        heal();
        expect_new_releases();
        life_.outcome.successful = checker_.handovers;
        return life_.outcome;
    }

private:
    server::testing::Cluster& cluster() { return life_.cluster; }
    bool chance(std::uint64_t one_in) { return life_.rng.below(one_in) == 0; }
    bool has_static_volumes() const { return seed_ % 2 == 1; }
    /// The API refuses a job file that gives "db" a canary, but not a stored version.
    bool has_stored_canary() const { return seed_ % 4 >= 2; }
    Machine& any_machine() {
        return machines_.all().at(node_id(1 + life_.rng.below(machines_.all().size())));
    }

    void trace(const std::string& what) {
        if (faults_.trace) {
            story_ += fmt::format("{} {}\n", to_rfc3339(cluster().wall), what);
        }
    }

    void violate(const std::string& job, const std::string& what) {
        life_.violate(fmt::format(
            "{}seed {}, job {}: {}\n{}",
            story_,
            seed_,
            job,
            what,
            picture(cluster().snapshot(), job)
        ));
    }

    void set_up() {
        checker_.nodes_fail = faults_.node_loss;
        cluster().watch = [this](const state::Snapshot& snapshot) { checker_.on_state(snapshot); };
        machines_.fate = [this](const client::TaskSpec& spec) { return start_process(spec); };
        plant_bug();
        static_cast<void>(cluster().command(
            state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel}
        ));
        state::commands::SchedulerConfigSet scheduler;
        scheduler.config = cluster().snapshot().scheduler_config();
        scheduler.config.preemption_config.ensure().batch_scheduler_enabled = true;
        static_cast<void>(cluster().command(scheduler));
        while (machines_.all().size() < kFirstNodes) {
            add_node();
        }
        if (chance(2)) {
            cluster().log_delay = [this] { return milliseconds(life_.rng.between(0, 100)); };
        }
        for (const char* id : kGuaranteeJobs) {
            specs_[id] = make_spec(id);
        }
    }

    ProcessFate start_process(const client::TaskSpec& spec) {
        trace(fmt::format(
            "  {} {} starts on {}", spec.alloc_name, spec.id.alloc, spec.node_id.substr(0, 8)
        ));
        checker_.on_start(spec);
        ProcessFate fate{.ends_within = milliseconds(life_.rng.between(0, 20'000))};
        if (spec.job_id.starts_with("urgent")) {
            fate.runs_for = seconds(life_.rng.between(1, 30));
        } else if (spec.env.at("RELEASE").ends_with("crashes") || (is_faulty_ && chance(15))) {
            fate.runs_for = milliseconds(life_.rng.between(0, 10'000));
            fate.exit_code = 1;
        }
        return fate;
    }

    /// The first two nodes each have a volume of the same name, so that a job can get the wrong
    /// one.
    void add_node() {
        const std::size_t n = machines_.all().size() + 1;
        model::Node node =
            sched::testing::make_node(node_id(n), fmt::format("n{}", n), kNodeCpu, 80'000);
        node.drivers["exec"] = node.drivers.at("raw_exec");
        state::commands::HostVolumeUpsert volumes;
        if (n <= 2 && has_static_volumes()) {
            node.host_volumes["data"] = {.name = "data", .path = "/data"};
        } else if (n <= 2) {
            model::HostVolume& volume = volumes.rows.emplace_back();
            volume.namespace_ = "default";
            volume.id = Uuid::derived(node.id, 1).str();
            volume.name = "data";
            volume.node_id = node.id.str();
            volume.state = "ready";
            node.host_volumes["data"] = {.name = "data", .path = "/data", .id = volume.id};
        }
        machines_.add(node);
        cluster().advance(seconds(1));
        static_cast<void>(cluster().command(volumes));
    }

    model::Job make_spec(const std::string& id) {
        model::Job job = sched::testing::make_job(id, id == "proxy" ? "system" : "service", 1);
        model::TaskGroup& group = job.task_groups[0];
        model::Task& task = group.tasks[0];
        task.driver = "exec";
        task.kill_timeout = seconds(30);
        group.restart_policy = model::RestartPolicy{.interval = minutes(1), .mode = "fail"};
        if (job.type == "service") {
            group.reschedule_policy = model::ReschedulePolicy{
                .delay = seconds(5), .delay_function = "constant", .unlimited = true
            };
        }
        group.update = model::UpdateStrategy{
            .stagger = seconds(30),
            .max_parallel = life_.rng.between(1, 2),
            .health_check = "task_states",
            .min_healthy_time = seconds(3),
            .healthy_deadline = seconds(60),
            .progress_deadline = seconds(90),
            .auto_revert = chance(3)
        };
        if (id == "db") {
            group.volumes["data"] = {
                .name = "data",
                .type = "host",
                .source = "data",
                .access_mode = has_stored_canary() ? "" : std::string(kSingleWriter)
            };
            group.update->canary = has_stored_canary() ? 1 : 0;
            task.volume_mounts.push_back({.volume = "data", .destination = "/data"});
        } else if (id == "cache") {
            group.ephemeral_disk->sticky = true;
            group.ephemeral_disk->migrate = chance(2);
        } else {
            group.networks.emplace_back().reserved_ports.push_back(
                {.label = "http", .value = id == "web" ? 8080 : 80}
            );
            group.update->canary = chance(3) ? 0 : id == "web" ? 1 : 50;
            group.update->auto_promote = group.update->canary > 0 && chance(4);
        }
        return job;
    }

    void register_job(model::Job job) {
        trace(fmt::format("run {} {} x{}", job.id, release_of(job), job.task_groups[0].count));
        job.stop = false;
        checker_.on_register(job);
        cluster().run_job(std::move(job));
    }

    void run_release(const std::string& id, bool crashes) {
        model::Job job = specs_.at(id);
        model::TaskGroup& group = job.task_groups[0];
        group.tasks[0].env["RELEASE"] = fmt::format("{}{}", ++releases_, crashes ? "-crashes" : "");
        group.count = id == "web" || id == "cache" ? life_.rng.between(1, 3) : 1;
        register_job(std::move(job));
    }

    void change_job(const std::string& id) {
        const state::Snapshot snapshot = cluster().snapshot();
        const auto job = snapshot.job("default", id);
        const std::uint64_t action = life_.rng.below(12);
        if (job == nullptr || action < 3) {
            run_release(id, chance(4));
        } else if (job->stop) {
            register_job(*job);
        } else if (action < 6) {
            trace("promote " + id);
            life_.outcome.promoted += admin_.promote(id) ? 1U : 0U;
        } else if (action < 8) {
            trace("fail " + id);
            life_.outcome.failed += admin_.fail_deployment(id) ? 1U : 0U;
        } else if (action == 8) {
            trace("stop " + id);
            admin_.stop(id);
        } else if (action == 9) {
            revert(snapshot, id);
        } else if (const model::Deployment* d = snapshot.latest_deployment("default", id);
                   (id == "web" || id == "cache") &&
                   (d == nullptr || !model::is_active(d->status))) {
            trace("scale " + id);
            admin_.scale(id, life_.rng.between(1, 3));
        }
    }

    /// Reverts to the oldest stable version, which is the next to be pruned.
    void revert(const state::Snapshot& snapshot, const std::string& id) {
        for (const state::JobVersionRow& row : snapshot.job_versions("default", id)) {
            if (row.job->stable) {
                ++life_.outcome.reverted;
                register_job(*row.job);
                return;
            }
        }
    }

    void change_cluster() {
        const std::uint64_t action = life_.rng.below(10);
        if (action < 3) {
            collect_garbage();
        } else if (action < 6 && drained_) {
            trace("end the drain");
            admin_.undrain(*std::exchange(drained_, std::nullopt));
        } else if (action < 5) {
            drained_ = any_machine().config.id;
            trace(fmt::format("drain {}", *drained_));
            admin_.drain(*drained_, seconds(life_.rng.between(1, 60)));
        } else if (action == 5 && machines_.all().size() < kNodesMax) {
            add_node();
        } else if (action == 6) {
            preempt();
        } else if (action > 6 && faults_.node_loss) {
            harm(any_machine());
        }
    }

    /// Runs batch work that needs most of a node, on every node.
    void preempt() {
        model::Job job = sched::testing::make_job(
            fmt::format("urgent-{}", ++releases_), "batch", std::ssize(machines_.all())
        );
        job.priority = 90;
        model::Task& task = job.task_groups[0].tasks[0];
        task.resources->cpu = kNodeCpu - 600;
        task.env["RELEASE"] = "urgent";
        register_job(std::move(job));
    }

    void harm(Machine& machine) {
        const Duration away = seconds(life_.rng.between(1, 90));
        const std::uint64_t how = life_.rng.below(3);
        if (machine.cut || machine.agent == nullptr) {
            trace(fmt::format("repair {}", machine.config.id));
            machines_.mend(machine);
        } else if (how == 0) {
            trace(fmt::format("power off {} for {}", machine.config.id, to_string(away)));
            machines_.cut_power(machine, away);
        } else if (how == 1) {
            trace(fmt::format("crash the agent of {} for {}", machine.config.id, to_string(away)));
            machines_.crash_agent(machine, away);
        } else {
            trace(fmt::format("partition {} for {}", machine.config.id, to_string(away)));
            machines_.cut_session(machine);
            machines_.later(away, [this, &machine] { machines_.mend(machine); });
        }
    }

    void collect_garbage() {
        trace("system gc");
        admin_.collect_garbage();
        for (auto& [id, machine] : machines_.all()) {
            if (machine.agent != nullptr) {
                machines_.feed(
                    machine, client::DiskRoom{.used = 95, .free_bytes = std::uint64_t{8} << 30}
                );
            }
        }
        if (faults_.planted == PlantedBug::FailedVersionAfterGc) {
            state::commands::DeploymentDelete failed;
            const state::Snapshot snapshot = cluster().snapshot();
            for (const model::Deployment& d : snapshot.deployments()) {
                if (d.status == model::DeploymentStatus::Failed) {
                    failed.deployments.push_back(d.id);
                }
            }
            static_cast<void>(cluster().command(failed));
        }
    }

    void heal() {
        trace("the faults end");
        for (auto& [id, machine] : machines_.all()) {
            machines_.mend(machine);
        }
        life_.step(seconds(30));
        for (const auto& [id, machine] : machines_.all()) {
            admin_.undrain(id);
        }
        life_.step(minutes(2));
    }

    bool is_deployed(const std::string& id) {
        const state::Snapshot snapshot = cluster().snapshot();
        const auto job = snapshot.job("default", id);
        std::int64_t running = 0;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", id)) {
            running += alloc.job().version == job->version && machines_.runs(alloc.id()) ? 1 : 0;
        }
        return job->stable && job->version == last_version_.at(id) &&
               running == (id == "proxy" ? std::ssize(machines_.all()) : job->task_groups[0].count);
    }

    /// Without faults, nothing may be left waiting: a good release of every job gets deployed.
    void expect_new_releases() {
        for (const char* id : kGuaranteeJobs) {
            run_release(id, false);
            last_version_[id] = cluster().snapshot().job("default", id)->version;
        }
        for (const char* id : kGuaranteeJobs) {
            for (int round = 0; life_.good() && !is_deployed(id); ++round) {
                if (round == kSettlingRounds / 4) {
                    violate(id, "a good release is not deployed");
                }
                for (const char* other : kGuaranteeJobs) {
                    admin_.promote(other);
                }
                life_.step(seconds(5));
            }
        }
    }

    /// The bugs are planted between the parts, by altering plans and what nodes receive, so that
    /// the product needs no switches for them.
    void plant_bug() {
        if (faults_.planted == PlantedBug::CanaryAndMoreCopies) {
            cluster().tamper = [](model::Plan& plan) {
                for (const model::Placement& placement : plan.placements) {
                    if (plan.deployment && plan.job->type == "service" &&
                        placement.previous_allocation.is_nil()) {
                        plan.groups[placement.group].job_version = plan.job->version;
                    }
                }
            };
        } else if (faults_.planted == PlantedBug::TwoQuickUpdates ||
                   faults_.planted == PlantedBug::StopThenRun) {
            machines_.on_push = [this](protocol::AllocChanges& changes) { hide_writers(changes); };
        }
    }

    /// Makes a node wait only for an allocation's direct predecessor, when that has not started or
    /// the job was stopped in between: the node is told that the volume is only read.
    void hide_writers(protocol::AllocChanges& changes) {
        const state::Snapshot snapshot = cluster().snapshot();
        for (protocol::PushedAlloc& pushed : changes.changed) {
            if (pushed.job == 0 || pushed.alloc.job_id != "db") {
                continue;
            }
            auto job = std::make_shared<model::Job>(*changes.jobs.at(pushed.job - 1));
            const auto before = snapshot.job_version("default", job->id, job->version - 1);
            const auto previous = snapshot.alloc(pushed.alloc.previous_allocation);
            if (faults_.planted == PlantedBug::StopThenRun
                    ? before != nullptr && before->stop
                    : previous && previous->client_status() == model::AllocClientStatus::Pending) {
                pushed.alloc.previous_allocation = {};
                job->task_groups[0].volumes.at("data").read_only = true;
                changes.jobs.push_back(std::move(job));
                pushed.job = changes.jobs.size();
            }
        }
    }

    std::uint64_t seed_;
    LifeFaults faults_;
    Life life_;
    Machines machines_;
    server::testing::Operator admin_;
    GuaranteeChecker checker_;
    std::map<std::string, model::Job> specs_;
    std::map<std::string, std::uint64_t> last_version_;
    std::string target_{kGuaranteeJobs[0]};
    std::optional<Uuid> drained_;
    int releases_{0};
    bool is_faulty_{false};
    std::string story_;
};

}  // namespace

LifeOutcome run_guarantees(std::uint64_t seed, const LifeFaults& faults) {
    return GuaranteeScenario(seed, faults).run();
}

}  // namespace nl::sim
