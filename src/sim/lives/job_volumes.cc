// Scenario: jobs with CSI volumes.

#include "sim/life.h"
#include "sim/lives/csi_storage.h"
#include "state/commands/csi.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

namespace nl::sim {
namespace {

constexpr int kVolumeRounds = 2;
constexpr int kVolumeStepsOfRound = 25;
/// If the storage cannot fence a lost node, the node stops its tasks after this time.
constexpr Duration kSelfStop = seconds(20);
/// The deadline for releasing a terminated allocation's claim once faults stop. Covers one hung
/// node call, one hung controller call, heartbeat expiry, task shutdown and retry delays.
constexpr Duration kReleasedWithin = protocol::kCsiCallTimeout * 2 + minutes(1);
/// The time from a node going down until the database runs elsewhere, beyond the job's configured
/// wait.
constexpr Duration kMovedWithin = seconds(3);
/// The lease includes five seconds for stopping, and the scheduler adds a margin of five more.
constexpr Duration kSelfStopTakes = kSelfStop + seconds(10);

struct VolumeUse {
    const char* volume;
    const char* mode;
    bool read_only{};
};
constexpr VolumeUse kData{"data", "single-node-writer"};
constexpr VolumeUse kScratch{"scratch", "single-node-writer"};
constexpr VolumeUse kPages{"pages", "multi-node-single-writer"};
constexpr VolumeUse kPagesRead{"pages", "multi-node-single-writer", true};

class VolumeLife {
public:
    VolumeLife(std::uint64_t seed, const LifeFaults& faults)
        : seed_(seed),
          faults_(faults),
          life_(seed, faults, {}, Life::Nodes::Elsewhere),
          machines_(life_.cluster, life_.rng.fork()),
          kind_{life_.rng.below(3) != 0, life_.rng.below(3) != 0, life_.rng.below(2) == 0},
          storage_(machines_, kind_, life_.rng.fork(), [this](const std::string& why) {
              violate(why);
          }) {}

    LifeOutcome run() {
        begin();
        for (int round = 0; round < kVolumeRounds && life_.good(); ++round) {
            suffer();
            expect_releases();
        }
        mend_all();
        expect_move();
        expect_nothing_left();
        life_.outcome.successful = storage_.starts;
        life_.outcome.failed = storage_.faults;
        return life_.outcome;
    }

private:
    server::testing::Cluster& cluster() { return life_.cluster; }

    void violate(const std::string& why) {
        const state::Snapshot snapshot = cluster().snapshot();
        std::string text = fmt::format(
            "seed {} at {} (attaches {}): {}\n",
            seed_,
            to_rfc3339(cluster().wall),
            kind_.attaches,
            why
        );
        for (const model::CSIVolume& volume : snapshot.csi_volumes()) {
            for (const model::CSIClaim& claim : volume.kept.claims) {
                text += fmt::format(
                    "  claim of {} by {} on {}: state {} {}\n",
                    volume.id,
                    claim.alloc_id,
                    claim.node_name,
                    static_cast<int>(claim.state),
                    claim.problem
                );
            }
        }
        for (const model::Node& node : snapshot.nodes()) {
            text += fmt::format("  {} {} {}\n", node.name, node.id, model::to_string(node.status));
        }
        life_.violate(text + picture(snapshot, "db") + picture(snapshot, "plugin"));
    }

    model::Job job(std::string id, std::string type, std::initializer_list<VolumeUse> uses) {
        model::Job out = sched::testing::make_job(std::move(id), std::move(type), 1);
        model::TaskGroup& group = out.task_groups.front();
        model::Task& task = group.tasks.front();
        task.driver = "exec";
        task.kill_timeout = seconds(3);
        task.env["version"] = fmt::format("{}", ++versions_);
        group.restart_policy = model::RestartPolicy{
            .attempts = 1, .interval = minutes(1), .delay = seconds(1), .mode = "fail"
        };
        group.reschedule_policy = model::ReschedulePolicy{
            .delay = seconds(5), .delay_function = "constant", .unlimited = true
        };
        if (!kind_.attaches) {
            group.disconnect = model::DisconnectStrategy{.stop_on_client_after = kSelfStop};
        } else if (out.id == "writer") {
            group.disconnect = model::DisconnectStrategy{.lost_after = seconds(40)};
        }
        for (const VolumeUse& use : uses) {
            group.volumes[use.volume] = {
                .name = use.volume,
                .type = "csi",
                .source = use.volume,
                .read_only = use.read_only,
                .access_mode = use.mode,
                .attachment_mode = "file-system"
            };
            task.volume_mounts.push_back({.volume = use.volume, .destination = use.volume});
        }
        return out;
    }

    void run_readers() {
        model::Job readers = job("readers", "service", {kPagesRead});
        readers.task_groups.front().count = life_.rng.between(1, 4);
        cluster().run_job(std::move(readers));
    }

    void run_plugin() {
        model::Job plugin = sched::testing::make_job("plugin", "system", 1);
        model::TaskGroup& group = plugin.task_groups.front();
        group.tasks.front().csi_plugin_config =
            model::TaskCSIPluginConfig{"disks", "monolith", "/csi", "/local/csi", seconds(30)};
        group.restart_policy = model::RestartPolicy{
            .attempts = 10, .interval = minutes(1), .delay = seconds(1), .mode = "delay"
        };
        cluster().run_job(std::move(plugin));
    }

    void begin() {
        storage_.nodes_stay = !faults_.node_loss;
        machines_.on_power_cut = [this](const Machine& machine) { storage_.power_lost(machine); };
        machines_.fate = [this](const client::TaskSpec& spec) {
            storage_.task_starts(spec);
            ProcessFate fate{.ends_within = milliseconds(life_.rng.between(0, 3000))};
            const bool crashes =
                storage_.faulty && spec.job_id != "plugin" && life_.rng.below(6) == 0;
            if (crashes || spec.job_id.starts_with("batch")) {
                fate.runs_for = milliseconds(life_.rng.between(0, 8000));
                fate.exit_code = crashes ? 1 : 0;
            }
            return fate;
        };
        static_cast<void>(cluster().command(
            state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel}
        ));
        for (std::uint64_t n = 1, count = 3 + life_.rng.below(2); n <= count; ++n) {
            model::Node node =
                sched::testing::make_node(node_id(n), fmt::format("n{}", n), 40'000, 80'000);
            node.drivers["exec"] = node.drivers.at("raw_exec");
            machines_.add(node);
        }
        cluster().advance(seconds(1));
        run_plugin();
        for (const VolumeUse& use : {kData, kScratch, kPages}) {
            state::commands::CsiVolumePut put;
            put.volume.id = use.volume;
            put.volume.external_id = use.volume;
            put.volume.namespace_ = "default";
            put.volume.plugin_id = "disks";
            put.volume.requested_capabilities = {{"file-system", use.mode}};
            static_cast<void>(cluster().command(put));
        }
        cluster().run_job(job("db", "service", {kData}));
        cluster().run_job(job("writer", "service", {kPages}));
        run_readers();
        if (life_.rng.below(2) == 0) {
            cluster().log_delay = [this] { return milliseconds(life_.rng.between(0, 100)); };
        }
        cluster().advance(seconds(5));
    }

    Machine& some_machine() {
        return machines_.all().at(node_id(1 + life_.rng.below(machines_.all().size())));
    }

    void act_as_user() {
        switch (life_.rng.below(12)) {
            case 0:
            case 1:
                cluster().run_job(job("db", "service", {kData}));
                break;
            case 2:
                cluster().run_job(job("writer", "service", {kPages}));
                break;
            case 3:
                run_readers();
                break;
            case 4:
            case 5:
                cluster().run_job(job(fmt::format("batch{}", versions_), "batch", {kScratch}));
                break;
            case 6:
                cluster().run_job(
                    job(fmt::format("batch{}", versions_), "batch", {kScratch, kPagesRead})
                );
                break;
            case 7:
                // The first node runs the active controller. Drain it only in runs with node loss.
                if (const Uuid node = some_machine().config.id;
                    drained_.is_nil() && (faults_.node_loss || node != first_node())) {
                    life_.drain(node, {.deadline = seconds(life_.rng.between(5, 60))});
                    drained_ = node;
                }
                break;
            default:
                break;
        }
    }

    Uuid first_node() { return machines_.all().begin()->first; }

    void harm_a_node() {
        Machine& machine = some_machine();
        const Duration away =
            life_.rng.below(3) == 0 ? hours(1) : seconds(life_.rng.between(1, 90));
        const std::uint64_t how = life_.rng.below(4);
        if (machine.cut || machine.agent == nullptr) {
            machines_.mend(machine);
        } else if (how == 0) {
            machines_.cut_power(machine, away);
        } else if (how == 1 && kind_.attaches) {
            // Without an agent, nothing stops the task, so this is safe only if the storage can
            // detach.
            machines_.crash_agent(machine, away);
        } else {
            machines_.cut_session(machine);
        }
    }

    void suffer() {
        life_.begin_faults();
        storage_.faulty = true;
        for (int step = 0; step < kVolumeStepsOfRound && life_.good(); ++step) {
            act_as_user();
            if (faults_.node_loss && life_.rng.below(5) == 0) {
                harm_a_node();
            }
            life_.step(milliseconds(life_.rng.between(0, 15'000)));
        }
        life_.end_faults();
        storage_.faulty = false;
        if (!drained_.is_nil()) {
            reopen(std::exchange(drained_, {}));
        }
    }

    /// Also evaluates the system job, as the API does.
    void reopen(const Uuid& node) {
        life_.reopen(node);
        run_plugin();
    }

    /// Recovers only one lost node, which is needed to run the controller.
    void expect_releases() {
        machines_.mend(some_machine());
        std::map<std::pair<std::string, Index>, Instant> orphaned;
        const Instant end = cluster().now + kReleasedWithin + minutes(1);
        for (bool is_calm = false; life_.good() && (cluster().now < end || !is_calm);) {
            cluster().advance(seconds(10));
            is_calm = true;
            const state::Snapshot snapshot = cluster().snapshot();
            for (const model::CSIVolume& volume : snapshot.csi_volumes()) {
                for (const model::CSIClaim& claim : volume.kept.claims) {
                    const auto alloc = snapshot.alloc(claim.alloc_id);
                    if (alloc && !alloc->client_terminal()) {
                        continue;
                    }
                    is_calm = false;
                    const Instant since =
                        orphaned.try_emplace({volume.id, claim.create_index}, cluster().now)
                            .first->second;
                    if (cluster().now - since > kReleasedWithin) {
                        violate(fmt::format("{} stays claimed by {}", volume.id, claim.alloc_id));
                    }
                }
            }
        }
    }

    bool until(Duration patience, Duration step, const std::function<bool()>& reached) {
        const Instant end = cluster().now + patience;
        while (life_.good() && !reached() && cluster().now < end) {
            cluster().advance(step);
        }
        return reached();
    }

    void mend_all() {
        for (auto& [id, machine] : machines_.all()) {
            machines_.mend(machine);
        }
        cluster().advance(minutes(1));
        // A lost controller's late call may have detached the running instance's volume, and an
        // instance that stopped itself is not always replaced.
        cluster().run_job(job("db", "service", {kData}));
        cluster().advance(seconds(30));
    }

    void expect_move() {
        const auto runs = [this] { return storage_.writers("data").size() == 1; };
        if (!until(minutes(5), seconds(5), runs)) {
            violate("the database does not run at the end");
        }
        if (!life_.good() || !faults_.node_loss) {
            return;
        }
        cluster().advance(seconds(5));
        const Uuid node = cluster().snapshot().alloc(*storage_.writers("data").begin())->node_id();
        Machine& machine = machines_.all().at(node);
        machines_.cut_power(machine, hours(1));
        until(minutes(3), milliseconds(500), [&] {
            return cluster().snapshot().node(node)->status != model::NodeStatus::Ready;
        });
        const Duration allowed = kMovedWithin + (kind_.attaches ? Duration{} : kSelfStopTakes);
        if (!until(allowed, milliseconds(500), runs)) {
            violate(fmt::format("the database has not moved within {}", to_string(allowed)));
        }
        machines_.mend(machine);
    }

    void expect_nothing_left() {
        std::vector<model::Job> jobs;
        const state::Snapshot before = cluster().snapshot();
        for (const state::JobRow& row : before.jobs()) {
            if (row.job->id != "plugin" && row.job->status != "dead") {
                jobs.push_back(*row.job);
            }
        }
        for (model::Job& one : jobs) {
            one.stop = true;
            cluster().run_job(std::move(one));
        }
        const auto left = [this] {
            const state::Snapshot snapshot = cluster().snapshot();
            for (const model::CSIVolume& volume : snapshot.csi_volumes()) {
                if (!volume.kept.claims.empty()) {
                    return volume.id + " is still claimed";
                }
            }
            // A lost controller may still attach a volume that is no longer needed.
            return storage_.still_mounted() + (faults_.node_loss ? "" : storage_.still_attached());
        };
        if (!until(minutes(2), seconds(5), [&] { return left().empty(); })) {
            violate(left());
        }
    }

    std::uint64_t seed_;
    LifeFaults faults_;
    Life life_;
    Machines machines_;
    CsiStorage::Kind kind_;
    CsiStorage storage_;
    int versions_{};
    Uuid drained_;
};

}  // namespace

LifeOutcome run_volumes(std::uint64_t seed, const LifeFaults& faults) {
    return VolumeLife(seed, faults).run();
}

}  // namespace nl::sim
