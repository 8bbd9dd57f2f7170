#include "sim/lives/machines.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::sim {
namespace {

using client::DriverEvent;
using client::TaskId;

/// How long a cut session looks alive.
constexpr Duration kNoticedAfter = seconds(5);
constexpr Duration kTriesEvery = seconds(1);
/// Records that have not been synced at most: the store writes them out by itself.
constexpr std::size_t kUnsyncedMax = 64;

void put(std::map<std::string, Bytes>& disk, const client::StateWrite& record) {
    if (record.data) {
        disk[record.key] = *record.data;
    } else {
        disk.erase(record.key);
    }
}

}  // namespace

Machines::Machines(server::testing::Cluster& cluster, Rng rng) : cluster_(cluster), rng_(rng) {
    cluster_.guests = this;
}
Machines::~Machines() {
    cluster_.guests = nullptr;
}

void Machines::add(const model::Node& node) {
    Machine& machine = machines_[node.id];
    machine.config = node;
    boot(machine);
}

void Machines::boot(Machine& machine) {
    client::NodeOptions options;
    options.node = machine.config;
    options.alloc_root = "/allocs";
    options.runner.rebooted = machine.rebooted;
    for (const auto& [name, info] : machine.config.drivers) {
        options.drivers.push_back(name);
    }
    env::BlobsLoaded loaded;
    std::map<std::string, Bytes> records = machine.disk;
    for (const client::StateWrite& record : machine.unsynced) {
        put(records, record);
    }
    for (const auto& [key, data] : records) {
        loaded.records.push_back({key, data});
    }
    machine.agent_returns = Instant::max();
    machine.agent_since = now();
    machine.agent =
        std::make_unique<client::Node>(std::move(options), rng_.fork(), client::restore(loaded));
    if (on_boot) {
        on_boot(machine);
    }
    carry_out(machine, machine.agent->start(now()));
    feed(machine, client::FactsChanged{machine.config});
    connect(machine);
}

void Machines::connect(Machine& machine) {
    machine.comes_again = Instant::max();
    if (machine.agent == nullptr || machine.connected) {
        return;
    }
    if (machine.cut) {
        machine.comes_again = cluster_.now + kTriesEvery;
        return;
    }
    machine.session = cluster_.new_session();
    machine.connected = true;
    machine.connected_since = cluster_.now;
    cluster_.post(server::NodeOpened{machine.session});
    feed(machine, client::SessionUp{});
}

void Machines::disconnect(Machine& machine, const std::string& why) {
    machine.gives_up = Instant::max();
    if (machine.connected) {
        machine.connected = false;
        cluster_.post(server::NodeClosed{machine.session});
        if (machine.agent != nullptr) {
            feed(machine, client::SessionDown{why});
        }
    }
    machine.comes_again = cluster_.now + kTriesEvery;
}

void Machines::crash_agent(Machine& machine, Duration away) {
    if (machine.agent == nullptr) {
        return;
    }
    machine.agent.reset();
    machine.events.clear();
    disconnect(machine, "");
    machine.comes_again = Instant::max();
    machine.agent_returns = cluster_.now + away;
}

void Machines::cut_power(Machine& machine, Duration away) {
    if (on_power_cut) {
        on_power_cut(machine);
    }
    crash_agent(machine, away);
    machine.agent_returns = cluster_.now + away;
    machine.powerless = now();
    machine.rebooted = true;
    machine.processes.clear();
    const std::size_t kept = rng_.below(machine.unsynced.size() + 1);
    for (std::size_t i = 0; i < kept; ++i) {
        put(machine.disk, machine.unsynced[i]);
    }
    machine.unsynced.clear();
}

void Machines::cut_session(Machine& machine) {
    if (!machine.cut) {
        machine.cut = true;
        machine.gives_up = cluster_.now + kNoticedAfter;
    }
}

void Machines::mend(Machine& machine) {
    if (std::exchange(machine.cut, false)) {
        disconnect(machine, "the connection was reset");
    }
    machine.agent_returns = std::min(
        machine.agent_returns,
        machine.agent == nullptr ? cluster_.now + milliseconds(1) : Instant::max()
    );
}

bool Machines::runs(const Uuid& alloc) const {
    return std::ranges::any_of(machines_, [&](const auto& entry) {
        return std::ranges::any_of(entry.second.processes, [&](const auto& process) {
            return process.first.alloc == alloc && !process.second.result;
        });
    });
}

void Machines::take(const server::LeaderEffects& effects) {
    const auto of = [&](server::SessionId session) -> Machine* {
        for (auto& [id, machine] : machines_) {
            if (machine.connected && machine.session == session) {
                return &machine;
            }
        }
        return nullptr;
    };
    for (const server::NodeSend& send : effects.send) {
        if (Machine* machine = of(send.session); machine != nullptr && !machine->cut) {
            protocol::ServerToNode frame = send.frame;
            if (on_push && frame.allocs) {
                on_push(*frame.allocs);
            }
            feed(*machine, client::FromServer{std::move(frame)});
        }
    }
    for (const server::NodeSendMore& send : effects.send_more) {
        if (Machine* machine = of(send.session); machine != nullptr && !machine->cut) {
            feed(*machine, client::FromServerMore{send.frame});
        }
    }
    for (const server::NodeRefuse& refuse : effects.refuse) {
        if (Machine* machine = of(refuse.session); machine != nullptr && !machine->cut) {
            disconnect(*machine, refuse.reason.message);
        }
    }
}

void Machines::later(Duration wait, std::function<void()> act) {
    timers_.emplace(cluster_.now + wait, std::move(act));
}

Instant Machines::next_deadline() const {
    Instant next = timers_.empty() ? Instant::max() : timers_.begin()->first;
    for (const auto& [id, machine] : machines_) {
        next = std::min({next, machine.agent_returns, machine.gives_up, machine.comes_again});
        if (machine.agent != nullptr) {
            next = std::min(next, machine.agent->next_deadline());
        }
        for (const auto& [task, process] : machine.processes) {
            next = process.result ? next
                                  : std::min(next, std::max(process.ends, machine.engine_returns));
        }
    }
    return next;
}

void Machines::tick() {
    while (!timers_.empty() && timers_.begin()->first <= cluster_.now) {
        timers_.extract(timers_.begin()).mapped()();
    }
    for (auto& [id, machine] : machines_) {
        if (machine.agent_returns <= cluster_.now) {
            boot(machine);
        }
        if (machine.gives_up <= cluster_.now) {
            disconnect(machine, "nothing was heard");
        }
        if (machine.comes_again <= cluster_.now) {
            connect(machine);
        }
        std::vector<TaskId> ended;
        for (const auto& [task, process] : machine.processes) {
            if (!process.result && std::max(process.ends, machine.engine_returns) <= cluster_.now) {
                ended.push_back(task);
            }
        }
        for (const TaskId& task : ended) {
            if (const auto at = machine.processes.find(task); at != machine.processes.end()) {
                end(machine, task, at->second, at->second.asked ? 2 : 0);
            }
        }
        if (machine.agent != nullptr && machine.agent->next_deadline() <= cluster_.now) {
            feed(machine, client::Tick{});
        }
    }
}

void Machines::end(Machine& machine, const TaskId& id, Process& process, std::int64_t signal) {
    process.result = client::ExitResult{
        .exit_code = signal == 0 ? process.fate.exit_code : 128 + signal,
        .signal = signal,
        .finished_at = cluster_.wall
    };
    if (machine.agent != nullptr) {
        feed(machine, DriverEvent{{}, id, client::Exited{*process.result}});
    }
}

void Machines::feed(Machine& machine, client::Event event) {
    machine.events.push_back(std::move(event));
    if (std::exchange(machine.busy, true)) {
        return;  // Whoever feeds it takes this one too.
    }
    while (machine.agent != nullptr && !machine.events.empty()) {
        client::Event next = std::move(machine.events.front());
        machine.events.pop_front();
        carry_out(machine, machine.agent->on(std::move(next), now()));
    }
    machine.busy = false;
}

void Machines::write(Machine& machine, client::StateWrite record) {
    const bool sync = record.durability == env::Durability::Power;
    machine.unsynced.push_back(std::move(record));
    if (sync || machine.unsynced.size() > kUnsyncedMax) {
        for (const client::StateWrite& one : machine.unsynced) {
            put(machine.disk, one);
        }
        machine.unsynced.clear();
    }
}

void Machines::carry_out(Machine& machine, client::Effects effects) {
    machine.rebooted = machine.rebooted && !effects.keep_only;
    for (client::StateWrite& record : effects.state) {
        write(machine, std::move(record));
    }
    for (const env::FileCall& file : effects.files) {
        env::FileDone done{file.ticket, {}, {}};
        if (auto changed = change_directories(machine, file)) {
            done.data = std::move(*changed);
        } else {
            done.result = std::unexpected(changed.error());
        }
        const auto key = [](const auto& work) {
            return fmt::format("{}/{}/{}", work.alloc, work.task, work.path);
        };
        if (const auto* write = std::get_if<env::WriteTaskFile>(&file.work)) {
            machine.files[key(*write)] = write->content;
        } else if (const auto* read = std::get_if<env::ReadTaskFile>(&file.work)) {
            if (const auto at = machine.files.find(key(*read)); at != machine.files.end()) {
                done.data = at->second;
            } else {
                done.result = fail(ErrorCode::NotFound, "no such file");
            }
        } else if (std::holds_alternative<env::MeasureAlloc>(file.work)) {
            done.data = "0";
        }
        machine.events.push_back(client::FilesDone{std::move(done)});
    }
    for (const client::DriverCall& call : effects.drivers) {
        drive(machine, call);
    }
    for (protocol::NodeToServer& frame : effects.send) {
        if (machine.connected && !machine.cut) {
            cluster_.post(server::NodeFrame{machine.session, std::move(frame)});
        }
    }
    for (protocol::NodeMore& frame : effects.send_more) {
        if (machine.connected && !machine.cut) {
            cluster_.post(server::NodeMoreFrame{machine.session, std::move(frame)});
        }
    }
    for (const client::CheckWork& check : effects.checks) {
        const bool passes = !check_passes || check_passes(check.alloc);
        machine.events.push_back(client::CheckDone{
            check.alloc, check.spec.id, check.probe, passes, passes ? 200 : 503, "looked"
        });
    }
    for (client::CsiCall& call : effects.csi) {
        on_csi(machine, std::move(call));
    }
    if (effects.keep_only) {
        std::erase_if(machine.directories, [&](const auto& entry) {
            return !effects.keep_allocs.contains(entry.first);
        });
        std::erase_if(machine.processes, [&](const auto& entry) {
            return !effects.keep_only->contains(entry.first.str());
        });
    }
}

Result<Bytes> Machines::change_directories(Machine& machine, const env::FileCall& call) {
    std::map<Uuid, std::uint64_t>& directories = machine.directories;
    if (const auto* make = std::get_if<env::MakeAllocDir>(&call.work)) {
        return directories.try_emplace(make->alloc).second ? Bytes(env::kMadeAllocData) : Bytes();
    }
    if (const auto* remove = std::get_if<env::RemoveAllocDir>(&call.work)) {
        directories.erase(remove->alloc);
    } else if (const auto* move = std::get_if<env::MoveAllocData>(&call.work)) {
        if (const auto from = directories.extract(move->from)) {
            directories[move->to] = from.mapped();
        } else if (directories[move->to] == 0) {
            return fail(ErrorCode::NotFound, "no such allocation directory");
        }
    } else if (const auto* fetch = std::get_if<env::FetchAllocData>(&call.work)) {
        const state::Snapshot snapshot = cluster_.snapshot();
        const auto from = snapshot.alloc(fetch->from);
        const Machine* source = from ? &machines_.at(from->node_id()) : nullptr;
        if (machine.cut || (source != nullptr && (source->agent == nullptr || source->cut))) {
            return fail(ErrorCode::Unavailable, "the node is unreachable");
        }
        if (source == nullptr || !source->directories.contains(fetch->from)) {
            return fail(ErrorCode::NotFound, "Unknown allocation");
        }
        directories[fetch->to] = source->directories.at(fetch->from);
    }
    return Bytes();
}

void Machines::later_in_agent(Machine& machine, Duration wait, std::function<void()> act) {
    later(wait, [this, &machine, since = machine.agent_since.instant, act = std::move(act)] {
        if (machine.agent != nullptr && machine.agent_since.instant == since) {
            act();
            feed(machine, client::Tick{});
        }
    });
}

bool Machines::postpone(Machine& machine, const client::DriverCall& call) {
    if (machine.engine_returns <= cluster_.now ||
        std::holds_alternative<client::CallFingerprint>(call.what)) {
        return false;
    }
    if (std::holds_alternative<client::CallStop>(call.what)) {
        const client::CallDone refused{fail(ErrorCode::Unavailable, "the engine is down")};
        machine.events.push_back(DriverEvent{call.ticket, call.id, refused});
        return true;
    }
    later_in_agent(machine, machine.engine_returns - cluster_.now, [this, &machine, call] {
        drive(machine, call);
    });
    return true;
}

void Machines::drive(Machine& machine, const client::DriverCall& call) {
    if (postpone(machine, call)) {
        return;
    }
    DriverEvent answer{call.ticket, call.id, client::CallDone{}};
    const auto known = machine.processes.find(call.id);
    const bool there = known != machine.processes.end();
    if (std::holds_alternative<client::CallFingerprint>(call.what)) {
        answer.what = client::Fingerprinted{call.driver, {.detected = true, .healthy = true}};
    } else if (const auto* start = std::get_if<client::CallStart>(&call.what)) {
        answer.what = client::Started{{call.id, call.driver, 1, "x"}, cluster_.wall};
        if (!there) {
            Process process{.began = now(), .fate = fate(start->spec)};
            if (process.fate.runs_for) {
                process.ends = cluster_.now + *process.fate.runs_for;
            }
            const Duration delay = process.fate.confirmed_after;
            machine.processes.emplace(call.id, std::move(process));
            if (delay.ns > 0) {
                later_in_agent(machine, delay, [&machine, answer] {
                    machine.events.push_back(answer);
                });
                return;
            }
        } else if (known->second.result) {
            machine.events.push_back(std::move(answer));
            answer = {{}, call.id, client::Exited{*known->second.result}};
        }
    } else if (std::holds_alternative<client::CallRecover>(call.what)) {
        if (!there) {
            answer.what = client::RecoverFailed{{ErrorCode::NotFound, "nobody knows it"}};
        } else {
            answer.what = client::Recovered{{call.id, call.driver, 1, "x"}};
            if (known->second.result) {
                machine.events.push_back(std::move(answer));
                answer = {{}, call.id, client::Exited{*known->second.result}};
            }
        }
    } else if (const auto* stop = std::get_if<client::CallStop>(&call.what)) {
        if (there && !known->second.result) {
            Process& process = known->second;
            if (on_stop && !process.asked) {
                on_stop(machine, call.id, process);
            }
            process.asked = true;
            process.ends = std::min(
                process.ends, cluster_.now + std::min(process.fate.ends_within, stop->timeout)
            );
        }
    } else if (std::holds_alternative<client::CallDestroy>(call.what) && there) {
        machine.processes.erase(known);
    }
    machine.events.push_back(std::move(answer));
}

}  // namespace nl::sim
