// What a node says of its services and asks of the state for its tasks: the part of NodeStreams
// that templates, service discovery and migration stand on.

#include "base/check.h"
#include "model/agent_service.h"
#include "model/allocation/instance_data.h"
#include "model/runs/submitter.h"
#include "model/version_values.h"
#include "server/nodes/consul_queries.h"
#include "server/nodes/node_streams.h"
#include "server/nodes/predecessors.h"
#include "server/version_values.h"
#include "server/volumes/volume_claims.h"
#include "state/commands/records.h"
#include "state/queries/trusted_nodes.h"

#include <algorithm>

namespace nl::server {
namespace {

/// The block of that name in the allocation's job; "default" is the one without a name.
const model::WorkloadIdentity* find_identity(
    const state::AllocView& alloc, const std::string& task_name, const std::string& name
) {
    for (const model::Task& task : alloc.group().tasks) {
        if (task.name != task_name) {
            continue;
        }
        if (task.identity && (name.empty() || name == "default")) {
            return &*task.identity;
        }
        for (const model::WorkloadIdentity& one : task.identities) {
            if (one.name == name) {
                return &one;
            }
        }
    }
    return nullptr;
}

bool same_instance(
    const model::ServiceRegistration& known, const model::ServiceRegistration& said
) {
    model::ServiceRegistration copy = said;
    copy.create_index = known.create_index;
    copy.modify_index = known.modify_index;
    return copy == known;
}

Result<Bytes> volume_answer(
    const state::Snapshot& snapshot,
    const Uuid& node,
    const protocol::WatchRequest& request,
    const NodeStreams::OpenVariable& open
) {
    const auto alloc = snapshot.alloc(request.alloc_id);
    if (!alloc || alloc->node_id() != node || alloc->namespace_() != request.namespace_) {
        return fail(ErrorCode::PermissionDenied, "Permission denied");
    }
    NL_TRY(protocol::CsiGrant grant, grant_of(snapshot, *alloc, request.name));
    if (grant.claim != Index{}) {
        const model::CSIVolume& volume = *snapshot.csi_volume(request.namespace_, request.name);
        NL_TRY(grant.use.volume.secrets, volume_secrets(snapshot, volume, open));
    }
    return encode(grant);
}

}  // namespace

void NodeStreams::more(SessionId id, protocol::NodeMore frame, const Now& at) {
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) {
        return;
    }
    if (found->second.stage == Stage::New) {
        refuse(id, {ErrorCode::FailedPrecondition, "protocol error: a node session must start with a hello message"});
    } else if (frame.services) {
        services(id, std::move(*frame.services), at);
    } else if (frame.watch) {
        watch(id, std::move(*frame.watch), at);
    } else if (!frame.network.empty()) {
        network_message(id, frame.network, at);
    } else if (frame.catalogue) {
        protocol::ServerMore answer;
        answer.catalogue = catalogue_.answer(id, *frame.catalogue, at.snapshot);
        send_more(id, std::move(answer));
    }
}

void NodeStreams::tick(const Now& at) {
    end_awaiting_calls(at.now);
    advance_network(at);
    while (!timed_watches_.empty() && std::get<0>(*timed_watches_.begin()) <= at.now) {
        const auto [due, id, number] = timed_watches_.extract(timed_watches_.begin()).value();
        const auto session = sessions_.find(id);
        if (session != sessions_.end() && session->second.watches.contains(number)) {
            tell(id, session->second.watches.at(number), at);
            time_watch(id, number, at);
        }
    }
    const auto news = catalogue_.take_news(at.snapshot, at.now);
    if (!news) {
        return;
    }
    for (const SessionId follower : catalogue_.followers()) {
        protocol::ServerMore frame;
        frame.catalogue = *news;
        send_more(follower, std::move(frame));
    }
}

void NodeStreams::time_watch(SessionId id, std::uint64_t number, const Now& at) {
    const protocol::WatchRequest& request = sessions_.at(id).watches.at(number).request;
    const auto alloc = request.kind == protocol::WatchKind::Alloc ? at.snapshot.alloc(request.alloc_id)
                                                                  : std::nullopt;
    if (const Duration left = alloc ? remaining_gang_delay(*alloc, at.wall) : Duration{};
        left.ns > 0) {
        timed_watches_.emplace(at.now + left, id, number);
    }
}

void NodeStreams::services(SessionId id, protocol::ServiceBatch batch, const Now& at) {
    const Uuid node = sessions_.at(id).node;
    state::commands::ServiceUpsert upsert;
    state::commands::ServiceDelete remove;
    std::map<std::string, const model::ServiceRegistration*> known;
    const model::Node* sender = at.snapshot.node(node);
    const bool has_registrar =
        sender != nullptr && sender->attributes.contains(model::agent_service::kNodeAttribute);
    for (const model::ServiceRegistration& row : at.snapshot.services_of_node(node)) {
        if (!has_registrar || !model::agent_service::is_one(row)) {
            known.emplace(row.id, &row);
        }
    }
    std::set<std::string> kept;
    for (model::ServiceRegistration& row : batch.upsert) {
        const auto alloc = at.snapshot.alloc(row.alloc_id);
        // A node speaks for its own allocations only, in their namespace and for their job.
        if (!alloc || alloc->node_id() != node || row.node_id != node ||
            row.namespace_ != alloc->namespace_() || row.job_id != alloc->job_id()) {
            continue;
        }
        kept.insert(row.id);
        const auto before = known.find(row.id);
        if (before == known.end() || !same_instance(*before->second, row)) {
            upsert.rows.push_back(std::move(row));
        }
    }
    if (batch.full) {
        for (const auto& [service, row] : known) {
            if (!kept.contains(service)) {
                remove.names.push_back({row->namespace_, service});
            }
        }
    }
    for (const std::string& gone : batch.remove) {
        if (const auto row = known.find(gone); row != known.end()) {
            remove.names.push_back({row->second->namespace_, gone});
        }
    }
    std::size_t commands = 0;
    const auto propose = [&](const auto& command) {
        const std::uint64_t tag = next_tag_++;
        service_commands_[tag] = {id, batch.sequence};
        out_.commands.emplace_back(tag, state::make_command(command, at.wall, at.rng.next()));
        ++commands;
    };
    if (!remove.names.empty()) {
        propose(remove);
    }
    if (!upsert.rows.empty()) {
        propose(upsert);
    }
    if (commands == 0) {
        protocol::ServerMore ack;
        ack.service_ack = protocol::ServiceAck{.sequence = batch.sequence};
        send_more(id, std::move(ack));
        return;
    }
    service_batches_[{id, batch.sequence}] = commands;
}

void NodeStreams::service_written(std::uint64_t tag, const Result<Index>& result) {
    const auto [id, sequence] = service_commands_.at(tag);
    service_commands_.erase(tag);
    const auto left = service_batches_.find({id, sequence});
    if (left == service_batches_.end()) {
        return;
    }
    if (!result) {
        service_batches_.erase(left);
        if (sessions_.contains(id)) {
            // What became of it is unknown: the node comes again and says all of it.
            refuse(id, result.error());
        }
        return;
    }
    if (--left->second > 0) {
        return;
    }
    service_batches_.erase(left);
    if (sessions_.contains(id)) {
        protocol::ServerMore ack;
        ack.service_ack = protocol::ServiceAck{.sequence = sequence};
        send_more(id, std::move(ack));
    }
}

// --- watches

NodeStreams::WatchName NodeStreams::name_of(const protocol::WatchRequest& request) {
    if (request.kind == protocol::kVolumeWatch) {
        return {request.kind, request.namespace_, request.name};
    }
    switch (request.kind) {
        case protocol::WatchKind::Variable:
        case protocol::WatchKind::Service:
        case protocol::WatchKind::Alloc:
        case protocol::WatchKind::Identity:
        case protocol::WatchKind::Consul:
            return {request.kind, request.namespace_, request.name};
        case protocol::WatchKind::VariableList:
        case protocol::WatchKind::Services:
            return {request.kind, request.namespace_, ""};
    }
    return {};
}

void NodeStreams::watch(SessionId id, protocol::WatchRequest request, const Now& at) {
    Session& session = sessions_.at(id);
    const std::uint64_t number = request.watch;
    if (const auto old = session.watches.find(number); old != session.watches.end()) {
        const auto group = watchers_.find(name_of(old->second.request));
        if (group != watchers_.end()) {
            group->second.erase({id, number});
            if (group->second.empty()) {
                watchers_.erase(group);
            }
        }
        session.watches.erase(old);
    }
    if (request.stop) {
        return;
    }
    if (session.watches.size() >= protocol::kMaxWatches) {
        protocol::ServerMore answer;
        answer.watch.ensure().watch = number;
        answer.watch->error = static_cast<std::uint64_t>(ErrorCode::ResourceExhausted) + 1;
        answer.watch->message =
            fmt::format("too many watches on this node (limit {})", protocol::kMaxWatches);
        send_more(id, std::move(answer));
        return;
    }
    watchers_[name_of(request)].insert({id, number});
    Watch& fresh = session.watches[number];
    fresh.request = std::move(request);
    tell(id, fresh, at);
    time_watch(id, number, at);
}

void NodeStreams::tell(SessionId id, Watch& watch, const Now& at) {
    const auto found = look(sessions_.at(id).node, watch.request, at);
    protocol::WatchUpdate update;
    update.watch = watch.request.watch;
    if (found) {
        update.data = *found;
    } else {
        update.error = static_cast<std::uint64_t>(found.error().code) + 1;
        update.message = found.error().message;
    }
    Bytes said = encode(update);
    if (watch.told == said) {
        return;
    }
    watch.told = std::move(said);
    protocol::ServerMore answer;
    answer.watch = std::move(update);
    send_more(id, std::move(answer));
}

/// What a task's template or secret asks for: every row is shown by the task's own rights.
Result<Bytes> NodeStreams::look_for_task(
    const state::AllocView& alloc, const protocol::WatchRequest& request, const Now& at
) const {
    const auto sees = [&](policy::ObjectKind kind, const std::string& name) {
        return !options_.may_see ||
               options_.may_see(at.snapshot, alloc, request.task, {kind, request.namespace_, name});
    };
    const auto refuse = [&](std::string_view noun) {
        return fail(
            ErrorCode::PermissionDenied,
            "Permission denied. The identity of task \"{}\" may not read {} in namespace \"{}\"",
            request.task,
            noun,
            request.namespace_
        );
    };
    if (request.kind == protocol::WatchKind::Variable) {
        const bool is_own_environment = request.namespace_ == alloc.namespace_() &&
                                        request.name == model::environment_path(alloc.job_id());
        if (is_own_environment && model::is_member_namespace(alloc.namespace_()) &&
            !state::is_trusted_node(at.snapshot, alloc.node_id())) {
            return fail(ErrorCode::PermissionDenied, "the node is not trusted with members' jobs");
        }
        // A cluster without ACLs would otherwise allow it.
        const bool is_value_set = request.name.starts_with(model::kValueSetsPrefix);
        if (is_value_set ||
            (!is_own_environment && !sees(policy::ObjectKind::VariableItems, request.name))) {
            return refuse(fmt::format("variable \"{}\"", request.name));
        }
        protocol::VariableAnswer answer;
        const state::VariableRow* row = at.snapshot.variable(request.namespace_, request.name);
        if (row != nullptr) {
            if (!options_.open_variable) {
                return fail(ErrorCode::Unimplemented, "this server does not support variables");
            }
            NL_TRY(answer.variable, options_.open_variable(at.snapshot, *row));
            const auto open = [&](const state::VariableRow& set) -> Result<StringMap> {
                NL_TRY(auto opened, options_.open_variable(at.snapshot, set));
                return std::move(opened.items);
            };
            NL_TRY(
                answer.variable.items,
                items_through_set(
                    *row,
                    std::move(answer.variable.items),
                    value_set_for_reader(at.snapshot, *row, &alloc.job()),
                    open
                )
            );
            answer.found = true;
        }
        return encode(answer);
    }
    if (request.kind == protocol::WatchKind::VariableList) {
        protocol::VariableListAnswer answer;
        for (const state::VariableRow& row :
             at.snapshot.variables(request.namespace_, request.name)) {
            // As in every list, what may not be seen is left out.
            if (sees(policy::ObjectKind::Variable, row.meta.path)) {
                answer.variables.push_back(row.meta);
            }
        }
        return encode(answer);
    }
    // All services of a namespace are seen, or none.
    if (!sees(policy::ObjectKind::Service, request.name)) {
        return refuse("services");
    }
    if (request.kind == protocol::WatchKind::Service) {
        protocol::ServiceAnswer answer;
        for (const auto& row : at.snapshot.services_named(request.namespace_, request.name)) {
            answer.services.push_back(row);
        }
        return encode(answer);
    }
    std::map<std::string, std::set<std::string>> tags;
    for (const auto& row : at.snapshot.services(request.namespace_)) {
        tags[row.service_name].insert(row.tags.begin(), row.tags.end());
    }
    protocol::ServiceNamesAnswer answer;
    for (const auto& [name, all] : tags) {
        answer.services.push_back({name, {all.begin(), all.end()}});
    }
    return encode(answer);
}

Result<Bytes> NodeStreams::look(
    const Uuid& node, const protocol::WatchRequest& request, const Now& at
) const {
    if (const auto own = at.snapshot.alloc(request.alloc_id);
        own && state::is_hidden_from_its_node(at.snapshot, *own)) {
        return fail(ErrorCode::PermissionDenied, "Permission denied");
    }
    if (request.kind == protocol::kVolumeWatch) {
        return volume_answer(at.snapshot, node, request, options_.open_variable);
    }
    switch (request.kind) {
        case protocol::WatchKind::Variable:
        case protocol::WatchKind::VariableList:
        case protocol::WatchKind::Service:
        case protocol::WatchKind::Consul:
        case protocol::WatchKind::Services: {
            const auto alloc = at.snapshot.alloc(request.alloc_id);
            if (!alloc || alloc->node_id() != node || alloc->client_terminal()) {
                return fail(ErrorCode::PermissionDenied, "Permission denied");
            }
            if (request.kind == protocol::WatchKind::Consul) {
                return consul_answer({at.snapshot, *alloc, request, options_});
            }
            return look_for_task(*alloc, request, at);
        }
        case protocol::WatchKind::Alloc: {
            const auto own = at.snapshot.alloc(request.alloc_id);
            if (const auto collected =
                    own ? std::nullopt
                        : describe_collected_owner(at.snapshot, request.alloc_id, node)) {
                return encode(*collected);
            }
            if (!own || own->node_id() != node) {
                return fail(ErrorCode::PermissionDenied, "Permission denied");
            }
            NL_TRY(const Uuid id, Uuid::parse(request.name));
            protocol::AllocAnswer response = describe_predecessors(at.snapshot, *own, id);
            if (response.gone && remaining_gang_delay(*own, at.wall).ns > 0) {
                response.found = true;
                response.gone = false;
                response.waits_for = "the gang's reschedule timer";
            }
            return encode(response);
        }
        case protocol::WatchKind::Identity: {
            const auto own = at.snapshot.alloc(request.alloc_id);
            if (!own || own->node_id() != node) {
                return fail(ErrorCode::PermissionDenied, "Permission denied");
            }
            const model::WorkloadIdentity* identity =
                find_identity(*own, request.task, request.name);
            if (identity == nullptr) {
                return fail(
                    ErrorCode::NotFound,
                    "task \"{}\" has no identity \"{}\"",
                    request.task,
                    request.name
                );
            }
            if (!options_.sign_identity) {
                return fail(ErrorCode::Unimplemented, "this server cannot sign workload identities");
            }
            NL_TRY(
                const protocol::IdentityAnswer answer,
                options_.sign_identity(at.snapshot, *own, request.task, *identity)
            );
            return encode(answer);
        }
    }
    return fail(ErrorCode::InvalidArgument, "unknown watch type; check that servers and nodes run the same version");
}

void NodeStreams::watch_changes(const std::vector<state::Effects>& effects, const Now& at) {
    if (watchers_.empty()) {
        return;
    }
    std::set<std::pair<SessionId, std::uint64_t>> due;
    const auto add = [&](const WatchName& name) {
        if (const auto group = watchers_.find(name); group != watchers_.end()) {
            due.insert(group->second.begin(), group->second.end());
        }
    };
    const auto add_all_by_rights = [&] {
        for (const auto& [name, group] : watchers_) {
            const protocol::WatchKind kind = std::get<0>(name);
            if (kind != protocol::WatchKind::Alloc && kind != protocol::WatchKind::Identity) {
                due.insert(group.begin(), group.end());
            }
        }
    };
    const auto add_kind = [&](protocol::WatchKind kind, const std::string& ns) {
        for (auto group = watchers_.lower_bound({kind, ns, ""});
             group != watchers_.end() && std::get<0>(group->first) == kind &&
             std::get<1>(group->first) == ns;
             ++group) {
            due.insert(group->second.begin(), group->second.end());
        }
    };
    const auto add_all_of = [&](const Uuid& node, const Uuid& alloc) {
        for (const auto& [id, session] : sessions_) {
            if (session.node != node) {
                continue;
            }
            for (const auto& [number, watch] : session.watches) {
                if (watch.request.alloc_id == alloc) {
                    due.insert({id, number});
                }
            }
        }
    };
    const auto first_alloc_watch = watchers_.lower_bound({protocol::WatchKind::Alloc, "", ""});
    const auto is_alloc_watch = [&](const auto& group) {
        return group != watchers_.end() && std::get<0>(group->first) == protocol::WatchKind::Alloc;
    };
    for (const state::Effects& e : effects) {
        for (const state::Change& change : e.changes) {
            if (change.table == state::TableId::JobVersions) {
                // Other jobs read the variable through the value set of the current version.
                add(
                    {protocol::WatchKind::Variable, change.namespace_, job_variable_path(change.key)
                    }
                );
            }
            if (change.table == state::TableId::Variables) {
                add({protocol::WatchKind::Variable, change.namespace_, change.key});
                add({protocol::WatchKind::VariableList, change.namespace_, ""});
            } else if (change.table == state::TableId::Services) {
                // The key is the instance's id: which name it had is not told.
                add_kind(protocol::WatchKind::Service, change.namespace_);
                add({protocol::WatchKind::Services, change.namespace_, ""});
            } else if (change.table == state::TableId::CsiVolumes) {
                add({protocol::kVolumeWatch, change.namespace_, change.key});
            } else if (change.table == state::TableId::Jobs && is_alloc_watch(first_alloc_watch)) {
                // A job that was purged, has ended or has changed may no longer need its disks.
                for (const auto alloc : at.snapshot.allocs_of_job(change.namespace_, change.key)) {
                    if (model::has_sticky_disk(alloc.group())) {
                        add({protocol::WatchKind::Alloc, change.namespace_, alloc.id().str()});
                    }
                }
            } else if (change.table == state::TableId::AclPolicies) {
                // What a task saw may be denied to it, or the other way round.
                add_all_by_rights();
            }
        }
        // A predecessor on a node that is not ready may no longer be waited for.
        if (std::ranges::any_of(e.nodes, [](const state::NodeChange& change) {
                return change.before != change.after && change.after != model::NodeStatus::Ready;
            })) {
            for (auto group = first_alloc_watch; is_alloc_watch(group); ++group) {
                due.insert(group->second.begin(), group->second.end());
            }
        }
        for (const state::AllocChange& change : e.allocs) {
            // An update in place gives the allocation the values of its new version.
            if (const auto updated = change.for_node && !change.created && !change.is_terminal
                                         ? at.snapshot.alloc(change.id)
                                         : std::nullopt;
                updated && updated->job().meta.contains(model::kValueSetMeta)) {
                add(
                    {protocol::WatchKind::Variable,
                     updated->namespace_(),
                     job_variable_path(updated->job_id())}
                );
            }
            if (const auto alloc = is_alloc_watch(first_alloc_watch) ? at.snapshot.alloc(change.id)
                                                                     : std::nullopt) {
                for (const Uuid& named : watches_affected_by(at.snapshot, *alloc)) {
                    add({protocol::WatchKind::Alloc, alloc->namespace_(), named.str()});
                }
            }
            if (model::is_terminal(change.before) && !model::is_terminal(change.after)) {
                // Its node is back and goes on with it: what was refused to its tasks is theirs.
                add_all_of(change.node_id, change.id);
            }
        }
    }
    if (const auto first = watchers_.lower_bound({protocol::WatchKind::Consul, "", ""});
        first != watchers_.end() && std::get<0>(first->first) == protocol::WatchKind::Consul) {
        const ConsulChanges changes = consul_changes(effects, at.snapshot);
        for (const std::string_view subject : changes.subjects) {
            add_kind(protocol::WatchKind::Consul, std::string(subject));
        }
        for (const auto& [subject, name] : changes.names) {
            add({protocol::WatchKind::Consul, std::string(subject), name});
        }
    }
    for (const auto& [id, number] : due) {
        const auto session = sessions_.find(id);
        if (session == sessions_.end() || session->second.stage != Stage::Live) {
            continue;
        }
        if (const auto watch = session->second.watches.find(number);
            watch != session->second.watches.end()) {
            tell(id, watch->second, at);
        }
    }
}

void NodeStreams::forget_watches(SessionId id, const Session& session) {
    for (const auto& [number, watch] : session.watches) {
        const auto group = watchers_.find(name_of(watch.request));
        if (group != watchers_.end()) {
            group->second.erase({id, number});
            if (group->second.empty()) {
                watchers_.erase(group);
            }
        }
    }
    std::erase_if(service_batches_, [&](const auto& entry) { return entry.first.first == id; });
}

}  // namespace nl::server
