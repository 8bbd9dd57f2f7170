// Follows the instances of two services through operations and faults. The checks look at the
// machines' processes and directories, and not at what the servers believe about them.

#include "server/testing/operator.h"
#include "server/updates/restarts.h"
#include "sim/changing_values.h"
#include "sim/field.h"
#include "sim/lives/job_edits.h"
#include "state/commands/job.h"
#include "state/features.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace nl::sim {
namespace {

/// "store" has sticky disks. "web" has canaries, a check and a secret, as `deploy` generates them.
constexpr const char* kStoreJob = "store";
constexpr const char* kWebJob = "web";
constexpr int kInstanceSteps = 50;
/// How many commands from a job's status an operator tries.
constexpr int kRemediesMax = 4;
/// How long an agent or an engine needs after its return to end a task whose lease has expired.
constexpr Duration kCatchUpTime = seconds(15);
/// A node can still miss its heartbeat while it reconnects after a fault.
constexpr Duration kReconnectTime = seconds(1);

enum class OnNodeLoss { Replace, Wait, Lease };

/// Some checks hold only without certain faults, so a share of the seeds leaves those out.
LifeFaults faults_of_seed(std::uint64_t seed, LifeFaults faults) {
    faults.node_loss = faults.node_loss && seed % 4 != 0;
    faults.clock_jumps = faults.clock_jumps && seed % 3 == 0;
    faults.full_disks = false;
    return faults;
}

class InstanceScenario {
public:
    InstanceScenario(std::uint64_t seed, const LifeFaults& faults)
        : seed_(seed),
          faults_(faults_of_seed(seed, faults)),
          life_(seed, faults_, with_open_variables(), Life::Nodes::Elsewhere),
          field_(life_, faults_),
          admin_(life_.cluster),
          values_(field_.machines) {}

    LifeOutcome run() {
        set_up();
        cluster().watch = [this](const state::Snapshot& snapshot) {
            note_homeless_stops(snapshot);
        };
        life_.begin_faults();
        is_faulty_ = true;
        for (int step = 0; step < kInstanceSteps && life_.good(); ++step) {
            act();
            life_.step(milliseconds(life_.rng.between(0, chance(2) ? 3000 : 30'000)));
        }
        is_faulty_ = false;
        heal();
        for (const char* id : {kStoreJob, kWebJob}) {
            check_convergence(id);
        }
        check_no_process_is_left();
        return life_.outcome;
    }

private:
    /// When the faults of a machine have ended or will end.
    struct Harm {
        Instant unreachable_until;
        /// Its agent or engine was down, so that nothing could stop a task.
        Instant helpless_until;
    };

    server::testing::Cluster& cluster() { return life_.cluster; }
    Machines& machines() { return field_.machines; }
    bool chance(std::uint64_t one_in) { return life_.rng.below(one_in) == 0; }
    std::shared_ptr<const model::Job> job(const std::string& id) {
        return cluster().snapshot().job("default", id);
    }

    void trace(const std::string& what) {
        if (faults_.trace) {
            story_ += fmt::format("{:.1f} {}\n", static_cast<double>(cluster().now.ns) / 1e9, what);
        }
    }
    void violate(const std::string& id, const std::string& what) {
        if (life_.good()) {
            const state::Snapshot snapshot = cluster().snapshot();
            std::string state = picture(snapshot, id);
            for (const model::Evaluation& eval : snapshot.evals()) {
                if (eval.job_id == id && faults_.trace) {
                    state += fmt::format(
                        "  evaluation {} at {}: {} {}\n",
                        eval.triggered_by,
                        eval.create_index,
                        model::to_string(eval.status),
                        eval.status_description
                    );
                }
            }
            life_.violate(fmt::format("{}seed {}, job {}: {}\n{}", story_, seed_, id, what, state));
        }
    }

    // ---- jobs

    void set_up() {
        machines().fate = [this](const client::TaskSpec& spec) { return start_process(spec); };
        machines().check_passes = [this](const Uuid& alloc) { return passes_check(alloc); };
        // An edit may turn a task into a CSI plugin, which then never responds.
        machines().on_csi = [](Machine&, const client::CsiCall&) {};
        machines().on_stop = [this](Machine&, const client::TaskId& task, const Process&) {
            trace(fmt::format("  {} is stopped", task.alloc));
            check_availability(task);
        };
        static_cast<void>(cluster().command(
            state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel}
        ));
        if (seed_ % 3 == 2) {
            cluster().log_delay = [this] { return milliseconds(life_.rng.between(0, 100)); };
        }
        static_cast<void>(write(life_, "good"));
        make_specs();
        cluster().run_job(store_);
        cluster().run_job(web_);
        life_.step(seconds(30));
    }

    void make_specs() {
        store_ = editable_job(kStoreJob, life_.rng.between(1, 2));
        store_.constraints = {{.l_target = "${meta.role}", .r_target = "off", .operand = "!="}};
        model::TaskGroup& store = store_.task_groups[0];
        store.services.clear();
        store.ephemeral_disk->sticky = true;
        store.ephemeral_disk->migrate = chance(2);
        store.tasks[0].kill_timeout = seconds(30);
        store.reschedule_policy->unlimited = !chance(4);
        on_node_loss_ = static_cast<OnNodeLoss>(life_.rng.below(3));
        if (on_node_loss_ == OnNodeLoss::Wait) {
            store.disconnect = model::DisconnectStrategy{.lost_after = hours(1), .replace = false};
        } else if (on_node_loss_ == OnNodeLoss::Lease) {
            store.disconnect = model::DisconnectStrategy{.stop_on_client_after = seconds(20)};
        }

        web_ = editable_job(kWebJob, life_.rng.between(1, 3));
        model::TaskGroup& web = web_.task_groups[0];
        web.update->canary = 1;
        web.update->auto_promote = true;
        web.update->auto_revert = chance(2);
        web.tasks[0].templates = make_web(1, 1, life_.rng).task_groups[0].tasks[0].templates;
    }

    void act() {
        const std::uint64_t action = life_.rng.below(10);
        if (action < 3) {
            change_store();
        } else if (action < 6) {
            change_web();
        } else if (action < 8 || !faults_.node_loss) {
            change_cluster();
        } else {
            harm(field_.any());
        }
    }

    void change_store() {
        const std::uint64_t action = life_.rng.below(10);
        const auto current = job(kStoreJob);
        model::TaskGroup& group = store_.task_groups[0];
        if (action < 3 && current != nullptr && !current->stop) {
            trace("stop store");
            admin_.stop(kStoreJob);
            if (chance(2)) {
                return;
            }
        } else if (action == 3) {
            group.name = group.name == "g" ? "h" : "g";
        } else if (action == 4) {
            group.count = 3 - group.count;
        } else {
            group.tasks[0].env["RELEASE"] = std::to_string(++number_);
        }
        trace(fmt::format("run store.{} x{}", group.name, group.count));
        cluster().run_job(store_);
    }

    void change_web() {
        const std::uint64_t action = life_.rng.below(8);
        if (action < 2) {
            const std::string value = fmt::format("{}{}", chance(3) ? "bad" : "good", ++number_);
            trace("set the secret to " + value);
            static_cast<void>(write(life_, value));
            return;
        }
        if (action == 2) {
            trace("restart web");
            static_cast<void>(
                cluster().command(state::commands::EvalUpsert{{server::restart_evaluation(
                    cluster().snapshot(), *job(kWebJob), Uuid::random(life_.rng), cluster().wall
                )}})
            );
            return;
        }
        model::Job next = web_;
        const auto rules = model::field_rules();
        const model::FieldRule& rule = rules[life_.rng.below(rules.size())];
        if (action == 3) {
            trace("mistype the check of web");
            next.task_groups[0].services[0].checks[0].path = "/typo";
        } else if (is_editable(rule) && !changes_promise(rule.path)) {
            trace(fmt::format("edit {} of web", rule.path));
            edit_field(next, rule);
        } else {
            trace("run the first version of web");
        }
        cluster().run_job(std::move(next));
    }

    /// Returns true for the edits after which other instances, or more of them, may be missing.
    static bool changes_promise(std::string_view path) {
        return path == "group.name" || path == "group.count" || path == "group.migrate" ||
               path == "job.gang";
    }

    // ---- the cluster

    void change_cluster() {
        const std::uint64_t action = life_.rng.below(8);
        if (action < 2) {
            trace("system gc");
            admin_.collect_garbage();
        } else if (action < 5 && drained_) {
            trace("end the drain");
            admin_.undrain(*std::exchange(drained_, std::nullopt));
        } else if (action < 5) {
            drained_ = field_.any().config.id;
            trace(fmt::format("drain {}", *drained_));
            admin_.drain(*drained_, hours(100));
        } else if (action == 5) {
            set_role(field_.any(), chance(2) ? "off" : "on");
        } else if (!faults_.node_loss || seed_ % 5 != 1) {
            return;
        } else if (saved_.empty()) {
            trace("save a snapshot");
            saved_ = cluster().save();
            saved_writes_ = writes_;
        } else {
            trace("restore the snapshot");
            restored_at_ = cluster().now;
            for (std::uint64_t write = saved_writes_ + 1; write <= writes_; ++write) {
                forgotten_.insert(write);
            }
            cluster().restore(std::exchange(saved_, {}));
        }
    }

    void set_role(Machine& machine, const std::string& role) {
        if (std::exchange(machine.config.meta["role"], role) != role) {
            trace(fmt::format("{} gets the role {}", machine.config.id, role));
            machines().crash_agent(machine, milliseconds(1));
        }
    }

    void harm(Machine& machine) {
        const Duration away = seconds(life_.rng.between(1, 150));
        const Instant until = cluster().now + away;
        Harm& harm = harms_[machine.config.id];
        const std::uint64_t how = life_.rng.below(6);
        const auto note = [&](std::string_view what) {
            trace(fmt::format("{} {} for {}", what, machine.config.id, to_string(away)));
        };
        if (how == 0) {
            note("stop the engine of");
            machine.engine_returns = std::max(machine.engine_returns, until);
            harm.helpless_until = std::max(harm.helpless_until, until);
            return;
        }
        harm.unreachable_until = std::max(harm.unreachable_until, until);
        if (how == 1) {
            note("power off");
            machines().cut_power(machine, away);
            if (chance(3)) {
                trace("  its allocation directories are lost");
                machine.directories.clear();
            }
        } else if (how == 2) {
            note("crash the agent of");
            machines().crash_agent(machine, away);
            harm.helpless_until = std::max(harm.helpless_until, until);
        } else if (!machine.cut) {
            note("partition");
            machines().cut_session(machine);
            machines().later(away, [this, &machine] { machines().mend(machine); });
        } else {
            note("restart the agent of");
            machines().crash_agent(machine, milliseconds(1));
        }
    }

    void heal() {
        trace("the faults end");
        field_.end_faults();
        static_cast<void>(write(life_, "good"));
        life_.step(minutes(3));
        for (auto& [id, machine] : machines().all()) {
            set_role(machine, "on");
            admin_.undrain(id);
        }
        if (const auto store = job(kStoreJob); store == nullptr || store->stop) {
            cluster().run_job(store_);
        }
        settle();
    }

    /// A reschedule delay lasts longer if the calendar was set back during it.
    void settle() {
        life_.step(minutes(3));
        for (int round = 0; round < kSettlingRounds; ++round) {
            const state::Snapshot snapshot = cluster().snapshot();
            if (std::ranges::none_of(snapshot.evals(), [](const model::Evaluation& eval) {
                    return eval.status == model::EvalStatus::Pending && !server::is_restart(eval);
                })) {
                return;
            }
            life_.step(seconds(30));
        }
    }

    // ---- processes

    ProcessFate start_process(const client::TaskSpec& spec) {
        trace(fmt::format("  {} {} starts on {}", spec.alloc_name, spec.id.alloc, spec.node_id));
        values_.started(spec);
        names_[spec.id.alloc] = spec.alloc_name;
        ProcessFate fate{.ends_within = milliseconds(life_.rng.between(0, 25'000))};
        Machine& machine = machines().all().at(*Uuid::parse(spec.node_id));
        if (machine.rebooted) {
            violate(
                spec.job_id, fmt::format("{} starts unconfirmed after a reboot", spec.id.alloc)
            );
        }
        if (spec.job_id == kStoreJob) {
            if (is_faulty_ && chance(4)) {
                fate.confirmed_after = milliseconds(life_.rng.between(1, 40'000));
            }
            check_one_writer(machine, spec);
            check_data(machine, spec);
        }
        if (spec.job_id == kStoreJob ? is_faulty_ && chance(8) : is_bad(values_.of(spec.id))) {
            fate.runs_for = milliseconds(life_.rng.between(0, 2500));
            fate.exit_code = 1;
        }
        return fate;
    }

    bool passes_check(const Uuid& id) {
        return std::ranges::none_of(machines().all(), [&](const auto& entry) {
            const auto& agent = entry.second.agent;
            const model::Allocation* alloc = agent != nullptr ? agent->alloc(id) : nullptr;
            return alloc != nullptr && alloc->job_id == kWebJob &&
                   alloc->job->task_groups[0].services[0].checks[0].path == "/typo";
        });
    }

    /// Counts the processes of the job that would answer a request, apart from `except`. A canary
    /// does not count before its promotion, because the next version may stop it at any time.
    std::int64_t serving_processes(const std::string& id, const client::TaskId& except = {}) {
        const state::Snapshot snapshot = cluster().snapshot();
        std::int64_t count = 0;
        for (const auto& [node, machine] : machines().all()) {
            count += std::ranges::count_if(machine.processes, [&](const auto& entry) {
                const auto& [task, process] = entry;
                const auto alloc = snapshot.alloc(task.alloc);
                return names_.at(task.alloc).starts_with(id) && !process.asked &&
                       !(alloc && alloc->canary()) && std::is_neq(task <=> except) &&
                       values_.serves(task, process) && passes_check(task.alloc);
            });
        }
        return count;
    }

    // ---- checks

    /// Returns true if guarantees.md lists an exception for a process on another machine. Nothing
    /// could stop the process before `helpless_until`.
    bool may_overlap(
        const Uuid& node, const client::TaskId& task, const Process& process, Instant helpless_until
    ) {
        const Harm& harm = harms_[node];
        if (restored_at_ != Instant{} &&
            (process.began.instant <= restored_at_ || !cluster().snapshot().alloc(task.alloc))) {
            return true;
        }
        if (on_node_loss_ == OnNodeLoss::Wait ||
            harm.unreachable_until + kReconnectTime < process.began.instant) {
            return false;
        }
        return on_node_loss_ == OnNodeLoss::Replace || faults_.clock_jumps ||
               cluster().now < helpless_until + kCatchUpTime;
    }

    void check_one_writer(const Machine& own, const client::TaskSpec& spec) {
        for (const auto& [node, machine] : machines().all()) {
            for (const auto& [task, process] : machine.processes) {
                if (process.result || task.alloc == spec.id.alloc ||
                    names_.at(task.alloc) != spec.alloc_name) {
                    continue;
                }
                // The new process may be the one that its node starts without hearing of a stop.
                const Process fresh{.began = {cluster().now - minutes(3), cluster().wall}};
                if (&machine == &own ||
                    (!may_overlap(node, task, process, harms_[node].helpless_until) &&
                     !may_overlap(own.config.id, spec.id, fresh, own.engine_returns))) {
                    violate(
                        kStoreJob,
                        fmt::format(
                            "two writers: {} starts while {} runs", spec.id.alloc, task.alloc
                        )
                    );
                }
            }
        }
    }

    void check_no_process_is_left() {
        for (const auto& [node, machine] : machines().all()) {
            for (const auto& [task, process] : machine.processes) {
                const auto status = machine.agent->alloc_status(task.alloc);
                if (!process.result && (!status || model::is_terminal(status->client_status))) {
                    const std::string& name = names_.at(task.alloc);
                    violate(
                        name.substr(0, name.find('.')),
                        fmt::format("{} has ended, but its process runs", task.alloc)
                    );
                }
            }
        }
    }

    void check_data(Machine& machine, const client::TaskSpec& spec) {
        std::uint64_t& found = machine.directories[spec.id.alloc];
        // A renamed group is the same instance to its user.
        auto& history = written_[spec.alloc_name.substr(spec.alloc_name.find('['))];
        // A node that was cut off may start an allocation long after the instance has moved on, so
        // the order of placement counts, and not that of the starts.
        const auto [entry, is_first] =
            history.try_emplace(machine.agent->alloc(spec.id.alloc)->create_index, 0);
        std::uint64_t& own = entry->second;
        const std::uint64_t expected =
            is_first && entry != history.begin() ? std::prev(entry)->second : own;
        const auto status = machine.agent->alloc_status(spec.id.alloc);
        const auto& events = status->task_states.begin()->second.events;
        if (found == expected) {
            life_.outcome.successful += is_first && expected != 0 ? 1U : 0U;
        } else if (std::ranges::count(events, "Data Replaced", &model::TaskEvent::type) > 0) {
            ++life_.outcome.failed;
        } else if (!is_first || !forgotten_.contains(expected)) {
            violate(
                kStoreJob,
                fmt::format(
                    "data silently replaced: {} finds write {} and not {}",
                    spec.id.alloc,
                    found,
                    expected
                )
            );
        }
        if (is_first || found != expected) {
            own = ++writes_;
            if (restored_at_ != Instant{} && !cluster().snapshot().alloc(spec.id.alloc)) {
                forgotten_.insert(own);
            }
        }
        found = own;
    }

    /// Returns true if "web" has returned to a version that was stable, and its deployment has
    /// announced that it stops first.
    bool is_rollback_without_room(const state::Snapshot& snapshot) {
        const model::Deployment* deployment = snapshot.latest_deployment("default", kWebJob);
        const auto current = job(kWebJob);
        return deployment != nullptr && deployment->status_description.contains("stop first") &&
               std::ranges::any_of(snapshot.job_versions("default", kWebJob), [&](const auto& row) {
                   return row.job->stable && !state::commands::spec_changed(*row.job, *current);
               });
    }

    /// Returns true if the allocation's node drains, and no other one is large enough for it.
    static bool is_homeless(const state::Snapshot& snapshot, const state::AllocView& alloc) {
        const auto is_other_home = [&](const model::Node& node) {
            const auto& reserved = node.reserved_resources;
            const std::int64_t size_mb =
                node.node_resources->memory->memory_mb -
                (reserved && reserved->memory ? reserved->memory->memory_mb : 0);
            return node.id != alloc.node_id() && !node.drain_strategy &&
                   size_mb >= alloc.takes().memory_mb;
        };
        const model::Node* node = snapshot.node(alloc.node_id());
        return node != nullptr && node->drain_strategy &&
               std::ranges::none_of(snapshot.nodes(), is_other_home);
    }

    void note_homeless_stops(const state::Snapshot& snapshot) {
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", kWebJob)) {
            if (alloc.server_terminal() && is_homeless(snapshot, alloc)) {
                told_while_homeless_.insert(alloc.id());
            }
        }
    }

    /// Without node faults, only an update may take an instance of "web" away, and never the last.
    void check_availability(const client::TaskId& stopping) {
        if (faults_.node_loss || !names_.at(stopping.alloc).starts_with(kWebJob)) {
            return;
        }
        // Without room for a successor, a restart, a changed secret or a rollback may stop the
        // only instance.
        const state::Snapshot snapshot = cluster().snapshot();
        const auto alloc = snapshot.alloc(stopping.alloc);
        const auto* record = alloc ? alloc->details().replacement.get() : nullptr;
        const bool is_planned_so = record != nullptr &&
                                   record->owner != model::ReplacementOwner::Drain &&
                                   record->order == model::ReplacementOrder::StopFirst;
        const bool stops_first =
            faults_.full_nodes && (is_planned_so || is_rollback_without_room(snapshot));
        // A drain also stops what no other node could run. Nodes may have grown since it decided
        // so.
        const bool has_no_home =
            alloc && (is_homeless(snapshot, *alloc) || told_while_homeless_.contains(alloc->id()));
        const std::int64_t promised = std::max<std::int64_t>(
            web_.task_groups[0].count - 1, stops_first || has_no_home ? 0 : 1
        );
        const std::int64_t left = serving_processes(kWebJob, stopping);
        if (left < promised && left < serving_processes(kWebJob)) {
            violate(kWebJob, fmt::format("outage: {} serve after {} stops", left, stopping.alloc));
        }
        ++life_.outcome.promoted;
    }

    /// Runs the command that the help names. Returns false if it names none.
    bool apply_remedy(const std::string& id, const model::Verdict& verdict) {
        trace(fmt::format("{} is {}: {} {}", id, verdict.word, verdict.reason, verdict.help));
        if (verdict.help.contains("nomad-lite job eval -force-reschedule " + id)) {
            admin_.force_reschedule(id);
        } else if (verdict.help.contains("nomad-lite job rollback " + id) ||
                   verdict.cause == "no-room" || verdict.cause == "run-failed") {
            cluster().run_job(id == kWebJob ? web_ : store_);
        } else if (verdict.help.contains("nomad-lite deployment fail")) {
            admin_.fail_deployment(id);
        } else {
            return false;
        }
        ++life_.outcome.reverted;
        return true;
    }

    void check_convergence(const std::string& id) {
        for (int tried = 0; life_.good(); ++tried) {
            const auto current = job(id);
            const model::Verdict verdict =
                server::job_verdict(cluster().snapshot(), *current, cluster().wall);
            const std::int64_t missing = current->task_groups[0].count - serving_processes(id);
            if (missing <= 0) {
                return;
            }
            const std::string status = fmt::format(
                "{} instances are missing, and it is {}: {} {}",
                missing,
                verdict.word,
                verdict.reason,
                verdict.help
            );
            if (!verdict.problem) {
                violate(id, "untrue status: " + status);
            } else if (tried == kRemediesMax || !apply_remedy(id, verdict)) {
                violate(id, "no remedy: " + status);
            }
            settle();
        }
    }

    std::uint64_t seed_;
    LifeFaults faults_;
    Life life_;
    Field field_;
    server::testing::Operator admin_;
    Values values_;
    model::Job store_;
    model::Job web_;
    OnNodeLoss on_node_loss_{};
    std::optional<Uuid> drained_;
    std::set<Uuid> told_while_homeless_;
    std::map<Uuid, Harm> harms_;
    Bytes saved_;
    Instant restored_at_;
    /// The name of each allocation that has started a process.
    std::map<Uuid, std::string> names_;
    /// The number that each allocation has written, by its name index and its create index.
    std::map<std::string, std::map<Index, std::uint64_t>> written_;
    std::uint64_t writes_{0};
    /// The last write before the saved snapshot, and the later ones that a restore has forgotten.
    std::uint64_t saved_writes_{0};
    std::set<std::uint64_t> forgotten_;
    int number_{0};
    bool is_faulty_{false};
    std::string story_;
};

}  // namespace

LifeOutcome run_instances(std::uint64_t seed, const LifeFaults& faults) {
    return InstanceScenario(seed, faults).run();
}

}  // namespace nl::sim
