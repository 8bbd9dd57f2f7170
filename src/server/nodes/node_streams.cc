#include "server/nodes/node_streams.h"

#include "base/check.h"
#include "model/deleted_logs.h"
#include "model/node_problems.h"
#include "model/oldest_release.h"
#include "request/remote_errors.h"
#include "server/network/controller.h"
#include "server/nodes/node_evals.h"
#include "server/nodes/node_probes.h"
#include "server/nodes/requeued_items.h"
#include "state/commands/eval.h"
#include "state/commands/node.h"
#include "state/queries/network.h"
#include "state/queries/sticky_disks.h"
#include "state/queries/trusted_nodes.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <tuple>

namespace nl::server {
namespace {

/// Whether registering `said` over `known` would change nothing.
bool is_known_as(const model::Node& known, const model::Node& said) {
    return known.status == model::NodeStatus::Ready && known.secret_id == said.secret_id &&
           known.datacenter == said.datacenter && known.name == said.name &&
           known.http_addr == said.http_addr && known.tls_enabled == said.tls_enabled &&
           known.attributes == said.attributes && known.node_resources == said.node_resources &&
           known.reserved_resources == said.reserved_resources && known.links == said.links &&
           known.meta == said.meta && known.node_class == said.node_class &&
           known.node_pool == said.node_pool && known.drivers == said.drivers &&
           known.host_volumes == said.host_volumes && known.host_networks == said.host_networks &&
           known.csi_node_plugins == said.csi_node_plugins &&
           known.csi_controller_plugins == said.csi_controller_plugins &&
           known.cgroup_parent == said.cgroup_parent &&
           known.node_max_allocs == said.node_max_allocs;
}

/// System jobs that need its volumes could not be placed on the node before.
bool gains_csi_plugin(const model::Node& known, const model::Node& said) {
    return std::ranges::any_of(said.csi_node_plugins, [&](const auto& entry) {
        const auto before = known.csi_node_plugins.find(entry.first);
        return entry.second.healthy &&
               (before == known.csi_node_plugins.end() || !before->second.healthy);
    });
}

std::optional<model::NodeProblem> deleted_logs_warning(const model::Node& node) {
    for (model::NodeProblem& problem : model::problems_from_attributes(node.attributes)) {
        if (problem.name == model::kLogsDeletedProblem) {
            return std::move(problem);
        }
    }
    return std::nullopt;
}

bool has_failed_system_alloc(const state::Snapshot& snapshot, const Uuid& node) {
    return std::ranges::any_of(snapshot.allocs_of_node(node), [](const state::AllocView alloc) {
        return alloc.job().type == "system" && !alloc.server_terminal() &&
               alloc.client_status() == model::AllocClientStatus::Failed &&
               alloc.details().next_allocation.is_nil();
    });
}

/// Whether the state holds all that the report says. After every reconnect a node reports all its
/// allocations, and after a change of leader every node does.
bool is_old_news(const model::AllocStatus& report, const state::Snapshot& snapshot) {
    const auto alloc = snapshot.alloc(report.alloc_id);
    if (!alloc || alloc->client_status() != report.client_status ||
        alloc->client_description() != report.client_description || !report.values.empty() ||
        report.rollout || alloc->details().rollout ||
        (report.sequence && alloc->open_sequence() != nullptr)) {
        return false;
    }
    if (const state::StickyDisk* disk =
            report.disk_generation != 0 ? state::disk_owned_by(snapshot, alloc->id()) : nullptr;
        disk != nullptr &&
        report.disk_generation > std::max(disk->generation, disk->reported_generation)) {
        return false;
    }
    // Only a report turns an expired lease into the driver's confirmation.
    if (alloc->has_stopped() && alloc->row().stop_proof != state::StopProof::Driver) {
        return false;
    }
    // The first report of a node that had been given up is news in itself.
    const model::Node* node = snapshot.node(alloc->node_id());
    if (node == nullptr || node->status != model::NodeStatus::Ready ||
        node->last_missed_heartbeat_index > node->last_alloc_update_index) {
        return false;
    }
    const bool tells_health = report.deployment_status && report.deployment_status->healthy;
    return (!tells_health || report.deployment_status->healthy == alloc->healthy()) &&
           (!report.network_status || report.network_status == alloc->details().network_status) &&
           state::PackedStates(report.task_states).bytes() == alloc->row().task_states.bytes();
}

/// Maximum number of times that agents take a node ID over from one that is still connected.
constexpr std::size_t kDisplacedMax = 16;

/// After a crash, one heartbeat of the previous agent may still be in transit.
constexpr std::size_t kHeartbeatsProvingClone = 2;

/// Returns true if the node has no work or data that could end up on two machines.
bool is_empty_node(const state::Snapshot& snapshot, const model::Node* node) {
    return node == nullptr || (snapshot.allocs_of_node(node->id).empty() &&
                               std::ranges::all_of(node->host_volumes, [](const auto& entry) {
                                   return entry.second.id.empty();
                               }));
}

ErrorCode code_of(std::uint64_t wire) {
    return wire == 0 || wire > static_cast<std::uint64_t>(ErrorCode::Internal) + 1
               ? ErrorCode::Internal
               : static_cast<ErrorCode>(wire - 1);
}

}  // namespace

void NodeStreams::opened(SessionId session) {
    sessions_.try_emplace(session);
}

void NodeStreams::refuse(SessionId id, Error reason) {
    out_.refuse.push_back({id, std::move(reason)});
    closed(id);
}

void NodeStreams::closed(SessionId id) {
    const auto at = sessions_.find(id);
    if (at == sessions_.end()) {
        return;
    }
    const Session session = std::move(at->second);
    sessions_.erase(at);
    forget_watches(id, session);
    catalogue_.closed(id);
    if (const auto owner = by_node_.find(session.node);
        owner != by_node_.end() && owner->second == id) {
        by_node_.erase(owner);
        if (network_) {
            network_->disconnected(session.node);
        }
        connections_.emplace_back(session.node, false);
    }
    for (const auto& [number, call] : session.calls) {
        calls_.erase(call);
        out_.call_finished.push_back(
            {call,
             fail(
                 ErrorReason::NodeNotConnected,
                 ErrorCode::Unavailable,
                 "the connection to node {} was lost",
                 session.node
             )}
        );
    }
}

void NodeStreams::frame(SessionId id, protocol::NodeToServer frame, const Now& at) {
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) {
        return;
    }
    if (frame.hello) {
        hello(id, std::move(*frame.hello), at);
        return;
    }
    if (found->second.stage == Stage::New) {
        refuse(
            id,
            {ErrorCode::FailedPrecondition,
             "protocol error: a node session must start with a hello message"}
        );
    } else if (frame.heartbeat) {
        heartbeat(id, *frame.heartbeat, at);
    } else if (frame.statuses) {
        statuses(id, std::move(*frame.statuses), at);
    } else if (frame.call_data) {
        call_data(id, std::move(*frame.call_data));
    } else if (frame.call_end) {
        call_end(id, *frame.call_end);
    }
}

// --- registration

void NodeStreams::hello(SessionId id, protocol::NodeHello hello, const Now& at) {
    Session& session = sessions_.at(id);
    model::Node& node = hello.node;
    if (hello.protocol != protocol::kNodeProtocolVersion) {
        refuse(
            id,
            {ErrorCode::FailedPrecondition,
             fmt::format(
                 "unsupported node protocol version {}; this server uses version {}",
                 hello.protocol,
                 protocol::kNodeProtocolVersion
             )}
        );
        return;
    }
    if (node.id.is_nil() || (!session.node.is_nil() && session.node != node.id)) {
        refuse(
            id,
            {ErrorCode::InvalidArgument,
             "protocol error: the node ID is missing or changed during the session"}
        );
        return;
    }
    // Before anything is done about the node's other session: whoever does not know the secret must
    // not end it.
    const model::Node* known = at.snapshot.node(node.id);
    if (known != nullptr && known->secret_id != node.secret_id) {
        refuse(
            id,
            {ErrorCode::PermissionDenied,
             fmt::format("node secret does not match the secret registered for node {}", node.id)}
        );
        return;
    }
    if (const auto version = node.attributes.find("nomad_lite.version");
        version != node.attributes.end() && model::is_before_oldest_release(version->second)) {
        refuse_outdated(id, version->second, known, at);
        return;
    }
    if (const auto other = by_node_.find(node.id); other != by_node_.end() && other->second != id) {
        // Another process is either a clone, or a restart after a crash of the machine. In the
        // second case the old session ends within seconds, so only an empty node is spared the
        // wait.
        Session& holder = sessions_.at(other->second);
        session.displaced = holder.displaced;
        if (hello.process_id != 0 && holder.process_id != 0 &&
            hello.process_id != holder.process_id) {
            if (!is_empty_node(at.snapshot, known) || holder.displaced.size() >= kDisplacedMax ||
                std::ranges::count(holder.displaced, hello.process_id) > 0) {
                refuse_clone(id, node, hello.process_id, holder, at);
                return;
            }
            session.displaced.push_back(holder.process_id);
        }
        refuse(other->second, {ErrorCode::Aborted, "the node opened a newer session"});
    }
    if (by_node_.insert_or_assign(node.id, id).second) {
        connections_.emplace_back(node.id, true);
    }
    session.node = node.id;
    session.process_id = hello.process_id;
    // As in Nomad, a system job's failed allocation gets another attempt when its agent restarts.
    const bool retries_system_jobs = hello.has_started && session.stage == Stage::New &&
                                     has_failed_system_alloc(at.snapshot, node.id);
    if (known != nullptr && is_known_as(*known, node) && !retries_system_jobs) {
        go_live(id, at);
        return;
    }
    if (const auto warning = deleted_logs_warning(node);
        warning && known != nullptr && !deleted_logs_warning(*known)) {
        state::commands::NodeEventsAdd events;
        events.events.push_back(
            {node.id, model::NodeEvent{.message = warning->message, .subsystem = "Storage", .timestamp = at.wall}}
        );
        out_.commands.emplace_back(next_tag_++, state::make_command(events, at.wall, at.rng.next()));
    }
    node.status = model::NodeStatus::Ready;
    node.status_updated_at = at.wall.unix_ns / 1'000'000'000;
    state::commands::NodeRegister command;
    if (known == nullptr || known->status != model::NodeStatus::Ready ||
        (model::has_full_disk(known->attributes) && !model::has_full_disk(node.attributes)) ||
        (model::refuses_batch_work(known->attributes) && !model::refuses_batch_work(node.attributes)) ||
        gains_csi_plugin(*known, node) || retries_system_jobs) {
        model::Node after = node;
        if (known != nullptr) {
            after.drain_strategy = known->drain_strategy;
            after.scheduling_eligibility = known->scheduling_eligibility;
        }
        command.evals = node_evaluations(at.snapshot, after, "node-update", at.wall, at.rng);
    } else {
        command.evals = changed_node_evaluations(at.snapshot, *known, node, at.wall, at.rng);
    }
    command.node = std::move(node);
    session.stage = session.stage == Stage::Live ? Stage::Live : Stage::Registering;
    const std::uint64_t tag = next_tag_++;
    registrations_[tag] = {id, at.snapshot.index()};
    out_.commands.emplace_back(tag, state::make_command(command, at.wall, at.rng.next()));
}

void NodeStreams::refuse_outdated(
    SessionId id, std::string_view version, const model::Node* known, const Now& at
) {
    const std::string why = fmt::format(
        "the agent runs nomad-lite {}, and the servers need {} or later; its tasks keep running "
        "until you upgrade it with `nomad-lite install` or `nomad-lite cluster upgrade`",
        version,
        model::kOldestRelease
    );
    const std::string event = "Rejected: " + why;
    // The agent tries again every few seconds.
    if (known != nullptr &&
        std::ranges::count(known->events, event, &model::NodeEvent::message) == 0) {
        state::commands::NodeEventsAdd command;
        command.events.push_back(
            {known->id,
             model::NodeEvent{.message = event, .subsystem = "Cluster", .timestamp = at.wall}}
        );
        out_.commands.emplace_back(
            next_tag_++, state::make_command(command, at.wall, at.rng.next())
        );
    }
    refuse(id, {.code = ErrorCode::FailedPrecondition, .message = why});
}

void NodeStreams::refuse_clone(
    SessionId id, const model::Node& clone, std::uint64_t process_id, Session& holder, const Now& at
) {
    if (!std::exchange(holder.has_reported_clone, true)) {
        state::commands::NodeEventsAdd command;
        command.events.push_back(
            {clone.id,
             model::NodeEvent{
                 .message = fmt::format(
                     "Rejected a second agent with this node's ID: \"{}\" at {}",
                     clone.name,
                     clone.http_addr
                 ),
                 .subsystem = "Cluster",
                 .timestamp = at.wall
             }}
        );
        out_.commands.emplace_back(
            next_tag_++, state::make_command(command, at.wall, at.rng.next())
        );
    }
    if (holder.rivals.size() >= kDisplacedMax && !holder.rivals.contains(process_id)) {
        holder.rivals.erase(holder.rivals.begin());
    }
    const auto rival = holder.rivals.try_emplace(process_id).first;
    // This error makes the agent stop its tasks, which on one host could be the holder's.
    const model::Node* known = at.snapshot.node(clone.id);
    const auto host = [](const std::string& address) {
        return address.substr(0, address.rfind(':'));
    };
    if (rival->second >= kHeartbeatsProvingClone && known != nullptr &&
        host(known->http_addr) != host(clone.http_addr)) {
        refuse(
            id,
            {.code = ErrorCode::FailedPrecondition,
             .message =
                 fmt::format("{}, which is at {}", protocol::kClonedNodeError, known->http_addr),
             .reason = ErrorReason::ClonedNode}
        );
        return;
    }
    refuse(
        id,
        {ErrorCode::FailedPrecondition,
         fmt::format(
             "another agent is connected with node ID {}; if this data directory was copied from "
             "another machine, stop this agent and remove its client "
             "subdirectory",
             clone.id
         )}
    );
}

void NodeStreams::go_live(SessionId id, const Now& at) {
    Session& session = sessions_.at(id);
    const model::Node* node = at.snapshot.node(session.node);
    if (node == nullptr) {
        refuse(id, {ErrorCode::NotFound, fmt::format("node {} is not registered", session.node)});
        return;
    }
    session.stage = Stage::Live;
    protocol::ServerToNode answer;
    answer.registered = protocol::Registered{
        .protocol = protocol::kNodeProtocolVersion,
        .heartbeat_ttl = at.heartbeats.heard(session.node, at.now),
        .servers = servers_,
        .status = node->status,
        .eligibility = node->scheduling_eligibility
    };
    send(id, std::move(answer));
    if (at.probes != nullptr) {
        request_probes(session.node, at.probes->heard(session.node, at.now));
    }
    if (state::has_private_network(at.snapshot)) {
        // This precedes the allocations, so that the node knows to wait for their addresses.
        protocol::ServerMore invitation;
        invitation.network = encode(overlay::Update{.resync = true});
        send_more(id, std::move(invitation));
    }
    std::vector<state::AllocView> allocs;
    for (const state::AllocView alloc : at.snapshot.allocs_of_node(session.node)) {
        if (!state::is_hidden_from_its_node(at.snapshot, alloc)) {
            allocs.push_back(alloc);
        }
    }
    send_allocs(id, allocs, {}, at.snapshot.index(), true);
    begin_awaiting_calls(id);
}

void NodeStreams::request_probes(const Uuid& node, Duration interval) {
    const auto session = by_node_.find(node);
    if (interval.ns > 0 && session != by_node_.end() &&
        sessions_.at(session->second).stage == Stage::Live) {
        protocol::ServerToNode request;
        request.heartbeat_ack.ensure().probe_interval = interval;
        send(session->second, std::move(request));
    }
}

void NodeStreams::heartbeat(SessionId id, const protocol::NodeHeartbeat& beat, const Now& at) {
    Session& session = sessions_.at(id);
    for (auto& [process, heartbeats] : session.rivals) {
        ++heartbeats;
    }
    if (session.stage != Stage::Live) {
        return;
    }
    const model::Node* node = at.snapshot.node(session.node);
    if (node == nullptr) {
        refuse(id, {ErrorCode::NotFound, fmt::format("node {} is not registered", session.node)});
        return;
    }
    protocol::ServerToNode answer;
    answer.heartbeat_ack = protocol::HeartbeatAck{
        .sequence = beat.sequence,
        .heartbeat_ttl = at.heartbeats.heard(session.node, at.now),
        .servers = servers_,
        .probe_interval = at.probes != nullptr ? at.probes->heard(session.node, at.now) : Duration{}
    };
    send(id, std::move(answer));
    if (node->status == model::NodeStatus::Ready) {
        return;
    }
    // It was written off and lives: its allocations are looked at again.
    model::Node after = *node;
    after.status = model::NodeStatus::Ready;
    state::commands::NodeStatusUpdate command;
    command.nodes.push_back(
        {.node_id = session.node,
         .status = model::NodeStatus::Ready,
         .event =
             model::NodeEvent{
                 .message = "Node reregistered by heartbeat",
                 .subsystem = "Cluster",
                 .timestamp = at.wall
             }}
    );
    command.evals = node_evaluations(at.snapshot, after, "node-update", at.wall, at.rng);
    out_.commands.emplace_back(next_tag_++, state::make_command(command, at.wall, at.rng.next()));
}

// --- allocations to nodes

void NodeStreams::send_allocs(
    SessionId id,
    const std::vector<state::AllocView>& allocs,
    std::vector<Uuid> removed,
    Index index,
    bool full
) {
    std::size_t next = 0;
    bool first = true;
    do {
        protocol::AllocChanges frame;
        frame.index = index;
        frame.full = full && first;
        if (first) {
            frame.removed = std::move(removed);
            removed.clear();
        }
        std::map<const model::Job*, std::uint64_t> jobs;
        for (; next < allocs.size() && frame.changed.size() < protocol::kMaxAllocsPerFrame;
             ++next) {
            const state::AllocView& view = allocs[next];
            protocol::PushedAlloc pushed;
            const auto [at, fresh] =
                jobs.try_emplace(view.job_ptr().get(), static_cast<std::uint64_t>(jobs.size() + 1));
            if (fresh) {
                frame.jobs.push_back(view.job_ptr());
            }
            pushed.job = at->second;
            pushed.alloc = view.for_node();
            if (view.server_terminal()) {
                // The node records whether an instance worked until a rolling restart stopped it.
                pushed.alloc.replacement = view.details().replacement;
            }
            frame.changed.push_back(std::move(pushed));
        }
        frame.end = next == allocs.size();
        protocol::ServerToNode message;
        message.allocs = std::move(frame);
        send(id, std::move(message));
        first = false;
    } while (next < allocs.size());
}

void NodeStreams::state_changed(const std::vector<state::Effects>& effects, const Now& at) {
    struct Push {
        std::set<Uuid> changed;
        std::vector<Uuid> removed;
    };
    std::map<SessionId, Push> pushes;
    for (const state::Effects& e : effects) {
        for (const state::AllocChange& change : e.allocs) {
            const auto session = by_node_.find(change.node_id);
            if (session == by_node_.end() || sessions_.at(session->second).stage != Stage::Live) {
                continue;
            }
            if (change.deleted) {
                pushes[session->second].removed.push_back(change.id);
            } else if (change.created || change.for_node) {
                pushes[session->second].changed.insert(change.id);
            }
        }
        for (const state::NodeChange& change : e.nodes) {
            const auto session = by_node_.find(change.id);
            if (change.deleted && session != by_node_.end()) {
                refuse(
                    session->second,
                    {ErrorCode::NotFound, fmt::format("node {} was removed", change.id)}
                );
            }
        }
    }
    for (auto& [session, push] : pushes) {
        if (!sessions_.contains(session)) {
            continue;
        }
        std::vector<state::AllocView> allocs;
        for (const Uuid& id : push.changed) {
            if (const auto alloc = at.snapshot.alloc(id);
                alloc && !state::is_hidden_from_its_node(at.snapshot, *alloc)) {
                allocs.push_back(*alloc);
            }
        }
        send_allocs(session, allocs, std::move(push.removed), at.snapshot.index(), false);
    }
    watch_changes(effects, at);
    catalogue_.changed(effects, at.snapshot);
    if (network_) {
        network_->state_changed(effects, at.snapshot);
    }
}

// --- statuses

void NodeStreams::statuses(SessionId id, protocol::StatusBatch batch, const Now& at) {
    const Uuid node = sessions_.at(id).node;
    ReportBatch reports{.session = id, .sequence = batch.sequence, .reports = {}};
    reports.reports.reserve(batch.statuses.size());
    for (model::AllocStatus& status : batch.statuses) {
        const auto alloc = at.snapshot.alloc(status.alloc_id);
        // A node speaks for its own allocations only.
        if (!alloc || alloc->node_id() != node || state::is_hidden_from_its_node(at.snapshot, *alloc)) {
            continue;
        }
        requeue_after_node_fault(status, *alloc, at.snapshot, at.wall);
        requeue_broken_sequence(status, *alloc);
        reports.reports.push_back(std::move(status));
    }
    reports_held_ += reports.reports.size();
    reports_waiting_.push_back(std::move(reports));
    flush_reports(at);
}

std::vector<model::Evaluation> NodeStreams::report_evals(
    const std::vector<model::AllocStatus>& reports, const Now& at
) const {
    std::vector<model::Evaluation> evals;
    std::set<std::tuple<std::string, std::string>> done;
    for (const auto& report : reports) {
        const auto alloc = at.snapshot.alloc(report.alloc_id);
        if (!alloc || alloc->server_terminal() || alloc->client_status() == report.client_status) {
            continue;
        }
        const bool failed = report.client_status == model::AllocClientStatus::Failed ||
                            report.client_status == model::AllocClientStatus::Lost;
        const bool returned = alloc->client_status() == model::AllocClientStatus::Unknown;
        // A service does not end by itself, however well its tasks did.
        // The end of a gang's leader ends the other members, and so does a timeout.
        const bool ends_gang =
            alloc->job().gang && (std::ranges::any_of(alloc->group().tasks, &model::Task::leader) ||
                                  alloc->group().max_run_duration);
        const bool ended = report.client_status == model::AllocClientStatus::Complete &&
                           (alloc->job().type == "service" || ends_gang);
        if (!failed && !returned && !ended) {
            continue;
        }
        const auto job = at.snapshot.job(alloc->namespace_(), alloc->job_id());
        if (job == nullptr || job->stop || !done.emplace(job->namespace_, job->id).second) {
            continue;
        }
        evals.push_back(
            job_evaluation(*job, returned ? "reconnect" : "alloc-failure", at.wall, at.rng)
        );
    }
    return evals;
}

void NodeStreams::acknowledge(SessionId id, std::uint64_t sequence) {
    if (sessions_.contains(id)) {
        protocol::ServerToNode ack;
        ack.status_ack = protocol::StatusAck{.sequence = sequence};
        send(id, std::move(ack));
    }
}

/// A node waits for its answer before it reports again, so commands on their way never hold two
/// reports of one node that could overtake each other.
void NodeStreams::flush_reports(const Now& at) {
    // What comes while one command is on its way is collected for the next; more than one is on its
    // way only where each is full.
    while (!reports_waiting_.empty() &&
           (reports_out_.empty() ||
            (reports_out_.size() < kMaxReportCommands && reports_held_ >= kMaxReportsPerCommand))) {
        propose_reports(at);
    }
}

void NodeStreams::propose_reports(const Now& at) {
    state::commands::AllocClientUpdate command;
    std::vector<std::pair<SessionId, std::uint64_t>> told;
    // A node's former session may have left a report that the state does not have yet: in a command
    // on its way, or earlier in this one.
    bool is_state_whole = reports_out_.empty();
    std::set<Uuid> reporting;
    while (!reports_waiting_.empty()) {
        ReportBatch& next = reports_waiting_.front();
        if (!command.reports.empty() &&
            command.reports.size() + next.reports.size() > kMaxReportsPerCommand) {
            break;
        }
        reports_held_ -= next.reports.size();
        const auto first =
            next.reports.empty() ? std::nullopt : at.snapshot.alloc(next.reports.front().alloc_id);
        if (is_state_whole && first && reporting.insert(first->node_id()).second) {
            std::erase_if(next.reports, [&](const model::AllocStatus& report) {
                return is_old_news(report, at.snapshot);
            });
        } else if (!first && !next.reports.empty()) {
            is_state_whole = false;
        }
        if (next.reports.empty()) {
            // Nothing the state needs to know.
            acknowledge(next.session, next.sequence);
        } else {
            told.emplace_back(next.session, next.sequence);
            std::ranges::move(next.reports, std::back_inserter(command.reports));
        }
        reports_waiting_.pop_front();
    }
    if (command.reports.empty()) {
        return;
    }
    const std::uint64_t tag = next_tag_++;
    reports_out_.emplace(tag, std::move(told));
    command.evals = report_evals(command.reports, at);
    out_.commands.emplace_back(tag, state::make_command(command, at.wall, at.rng.next()));
}

void NodeStreams::finished(std::uint64_t tag, const Result<Index>& result, const Now& at) {
    if (const auto found = registrations_.find(tag); found != registrations_.end()) {
        const SessionId id = found->second.session;
        // A job that was registered in the meantime may have been evaluated without this node.
        if (auto evals = newer_sysbatch_evaluations(
                at.snapshot, found->second.evaluated_at, at.wall, at.rng
            );
            result && !evals.empty()) {
            out_.commands.emplace_back(
                next_tag_++,
                state::make_command(
                    state::commands::EvalUpsert{std::move(evals)}, at.wall, at.rng.next()
                )
            );
        }
        registrations_.erase(found);
        if (!sessions_.contains(id)) {
            return;
        }
        if (result) {
            go_live(id, at);
        } else {
            refuse(id, result.error());
        }
        return;
    }
    if (network_ && tag == network_tag_) {
        network_->written(result, at.now);
        return;
    }
    if (service_commands_.contains(tag)) {
        service_written(tag, result);
        return;
    }
    const auto out = reports_out_.extract(tag);
    if (out.empty()) {
        return;
    }
    for (const auto& [session, sequence] : out.mapped()) {
        if (result) {
            acknowledge(session, sequence);
        } else if (sessions_.contains(session)) {
            // What became of the reports is unknown: the node comes again and repeats them.
            refuse(session, result.error());
        }
    }
    flush_reports(at);
}

// --- calls

void NodeStreams::call_open(CallOpen call, const Now& at) {
    const auto owner = by_node_.find(call.node);
    if (owner != by_node_.end() && sessions_.at(owner->second).stage == Stage::Live) {
        begin_call(owner->second, call.call, std::move(call.request));
        return;
    }
    const model::Node* node = at.snapshot.node(call.node);
    if (call.patience > Duration{} && node != nullptr && node->status == model::NodeStatus::Ready &&
        awaiting_.size() < kMaxAwaitingCalls) {
        awaiting_.try_emplace(
            call.call, AwaitingCall{call.node, std::move(call.request), at.now + call.patience}
        );
        return;
    }
    out_.call_finished.push_back(
        {call.call,
         fail(
             ErrorReason::NodeNotConnected,
             ErrorCode::Unavailable,
             "node {} is not connected",
             call.node
         )}
    );
}

void NodeStreams::begin_call(SessionId id, std::uint64_t call, protocol::CallRequest request) {
    Session& session = sessions_.at(id);
    if (session.calls.size() >= protocol::kMaxOpenCalls) {
        out_.call_finished.push_back(
            {call,
             fail(
                 ErrorCode::ResourceExhausted,
                 "too many calls in flight to node {} (limit {})",
                 session.node,
                 protocol::kMaxOpenCalls
             )}
        );
        return;
    }
    const std::uint64_t number = session.next_call++;
    session.calls[number] = call;
    calls_[call] = {id, number};
    protocol::ServerToNode message;
    message.call = protocol::Call{.call = number, .request = std::move(request)};
    send(id, std::move(message));
}

void NodeStreams::begin_awaiting_calls(SessionId id) {
    const Uuid node = sessions_.at(id).node;
    for (auto at = awaiting_.begin(); at != awaiting_.end();) {
        if (at->second.node == node) {
            begin_call(id, at->first, std::move(at->second.request));
            at = awaiting_.erase(at);
        } else {
            ++at;
        }
    }
}

void NodeStreams::end_awaiting_calls(Instant now) {
    std::erase_if(awaiting_, [&](const auto& one) {
        const auto& [call, awaiting] = one;
        if (awaiting.until > now) {
            return false;
        }
        out_.call_finished.push_back(
            {call,
             fail(
                 ErrorReason::NodeNotConnected,
                 ErrorCode::Unavailable,
                 "node {} is not connected",
                 awaiting.node
             )}
        );
        return true;
    });
}

Instant NodeStreams::next_deadline() const {
    Instant next = catalogue_.next_deadline();
    if (!timed_watches_.empty()) {
        next = std::min(next, std::get<0>(*timed_watches_.begin()));
    }
    if (network_) {
        next = std::min(next, network_->next_deadline());
    }
    for (const auto& [call, awaiting] : awaiting_) {
        next = std::min(next, awaiting.until);
    }
    return next;
}

void NodeStreams::call_grant(std::uint64_t call, std::uint64_t bytes) {
    const auto at = calls_.find(call);
    if (at == calls_.end()) {
        return;
    }
    protocol::ServerToNode message;
    message.credit = protocol::Credit{.call = at->second.number, .bytes = bytes};
    send(at->second.session, std::move(message));
}

void NodeStreams::call_input(std::uint64_t call, Bytes data) {
    const auto at = calls_.find(call);
    if (at == calls_.end()) {
        return;
    }
    protocol::ServerToNode message;
    message.input = protocol::CallInput{.call = at->second.number, .data = std::move(data)};
    send(at->second.session, std::move(message));
}

void NodeStreams::call_stop(std::uint64_t call) {
    awaiting_.erase(call);
    const auto at = calls_.find(call);
    if (at == calls_.end()) {
        return;
    }
    const OpenCall stopped = at->second;
    calls_.erase(at);
    sessions_.at(stopped.session).calls.erase(stopped.number);
    protocol::ServerToNode message;
    message.cancel = protocol::CallCancel{.call = stopped.number};
    send(stopped.session, std::move(message));
}

void NodeStreams::call_data(SessionId id, protocol::CallData data) {
    const Session& session = sessions_.at(id);
    const auto at = session.calls.find(data.call);
    // What was under way when the caller stopped is of no use to anybody.
    if (at != session.calls.end()) {
        out_.call_output.push_back({at->second, std::move(data.data)});
    }
}

void NodeStreams::call_end(SessionId id, const protocol::CallEnd& end) {
    Session& session = sessions_.at(id);
    const auto at = session.calls.find(end.call);
    if (at == session.calls.end()) {
        return;
    }
    Result<void> result;
    if (end.error != 0) {
        result =
            std::unexpected(request::received_error(code_of(end.error), end.message, end.reason));
    }
    out_.call_finished.push_back({at->second, std::move(result)});
    calls_.erase(at->second);
    session.calls.erase(at);
}

}  // namespace nl::server
