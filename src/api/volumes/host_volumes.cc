// Routes of dynamic host volumes: made on a node by its plugin, written down when they are there.
#include "api/access/access.h"
#include "api/access/sentinel_admission.h"
#include "api/allocations/task_messages.h"
#include "api/handling/body.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/route_list.h"
#include "api/status.h"
#include "base/uuid_prefix.h"
#include "model/host_volume.h"
#include "protocol/node_calls.h"
#include "sched/feasible/operators.h"
#include "sched/feasible/regex_adapter.h"
#include "state/commands/records.h"
#include "state/queries/quota_storage.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <optional>

namespace nl::api {
namespace {

using policy::bit;
using policy::Capability;

/// How long the deletion of a volume waits for allocations that are ending.
constexpr Duration kUsersEndWithin = seconds(30);

bool is_plugin_name(std::string_view name) {
    return !name.empty() && name.size() <= 128 && std::ranges::all_of(name, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '_';
    });
}

/// What is wrong with a volume as it was sent, one sentence each.
std::vector<std::string> problems_of(const model::HostVolume& volume, bool registering) {
    std::vector<std::string> out;
    if (volume.name.empty()) {
        out.emplace_back("missing name");
    } else if (volume.name.find_first_of("/\\ ") != std::string::npos) {
        out.emplace_back("invalid name: it may hold neither blanks nor slashes");
    }
    constexpr std::array<std::string_view, 5> kAccess{
        "single-node-reader-only",
        "single-node-writer",
        "single-node-single-writer",
        "single-node-multi-writer",
        ""
    };
    for (const auto& capability : volume.requested_capabilities) {
        if (std::ranges::find(kAccess, capability.access_mode) == kAccess.end()) {
            out.push_back(fmt::format("invalid access mode: \"{}\"", capability.access_mode));
        }
        if (capability.attachment_mode != "file-system" &&
            capability.attachment_mode != "block-device" && !capability.attachment_mode.empty()) {
            out.push_back(fmt::format("invalid attachment mode: \"{}\"", capability.attachment_mode)
            );
        }
    }
    if (volume.requested_capacity_max_bytes > 0 &&
        volume.requested_capacity_max_bytes < volume.requested_capacity_min_bytes) {
        out.push_back(fmt::format(
            "capacity_max ({}) must be larger than capacity_min ({})",
            volume.requested_capacity_max_bytes,
            volume.requested_capacity_min_bytes
        ));
    }
    for (const model::Constraint& constraint : volume.constraints) {
        if (constraint.operand == "distinct_hosts" || constraint.operand == "distinct_property") {
            out.push_back(
                fmt::format("invalid constraint: \"{}\" is not for volumes", constraint.operand)
            );
        }
    }
    if (registering) {
        if (volume.node_id.empty()) {
            out.emplace_back("missing node ID");
        }
        if (!volume.host_path.starts_with('/')) {
            out.emplace_back("host path must be an absolute path");
        }
    } else if (!is_plugin_name(volume.plugin_id)) {
        // A name with a slash in it would be a program anywhere on the node.
        out.push_back(fmt::format("invalid plugin ID \"{}\"", volume.plugin_id));
    }
    return out;
}

std::string volume_problems_text(const std::vector<std::string>& problems) {
    if (problems.size() == 1) {
        return problems.front();
    }
    std::string out = fmt::format("{} errors occurred:\n", problems.size());
    for (const std::string& problem : problems) {
        out += "\t* " + problem + "\n";
    }
    return out + "\n";
}

/// What a new volume has where nothing is said.
void fill_defaults(model::HostVolume& volume, bool registering) {
    if (volume.plugin_id.empty() && !registering) {
        volume.plugin_id = "default";
    }
    if (volume.requested_capabilities.empty()) {
        auto& capability = volume.requested_capabilities.emplace_back();
        capability.access_mode = "single-node-writer";
        capability.attachment_mode = "file-system";
    }
}

struct VolumeUsers {
    std::vector<Uuid> all;
    /// Some of them are to go on.
    bool wanted = false;
};

/// Allocations that use the volume now.
VolumeUsers users_of(const Context& context, const model::HostVolume& volume) {
    VolumeUsers out;
    const auto node = Uuid::parse(volume.node_id);
    if (!node) {
        return out;
    }
    for (const state::AllocView alloc : context.state.allocs_of_node(*node)) {
        if (alloc.client_terminal() || alloc.namespace_() != volume.namespace_) {
            continue;
        }
        for (const auto& [name, request] : alloc.group().volumes) {
            const std::string source =
                request.per_alloc ? fmt::format("{}[{}]", request.source, alloc.name_index())
                                  : request.source;
            if (request.type == "host" && source == volume.name) {
                out.all.push_back(alloc.id());
                out.wanted |= !alloc.server_terminal();
                break;
            }
        }
    }
    return out;
}

/// What is wrong with the change of a volume that is there; "" if nothing is.
std::string update_problem(
    const model::HostVolume& change, const model::HostVolume& known, const std::vector<Uuid>& users
) {
    if (!users.empty()) {
        return fmt::format("cannot update a volume in use: claimed by allocs ({})", users.front());
    }
    if (!change.node_id.empty() && change.node_id != known.node_id) {
        return "node ID cannot be updated";
    }
    if (!change.node_pool.empty() && change.node_pool != known.node_pool) {
        return "node pool cannot be updated";
    }
    if (change.name != known.name) {
        return "name cannot be updated";
    }
    if (change.requested_capacity_max_bytes > 0 &&
        change.requested_capacity_max_bytes < known.capacity_bytes) {
        return fmt::format(
            "capacity_max ({}) cannot be less than existing provisioned capacity ({})",
            change.requested_capacity_max_bytes,
            known.capacity_bytes
        );
    }
    return "";
}

/// What a volume names besides itself; "" if all of it is there.
std::string missing_object(const Context& context, const model::HostVolume& volume) {
    const auto node = Uuid::parse(volume.node_id);
    if (!volume.node_id.empty() && (!node || context.state.node(*node) == nullptr)) {
        return fmt::format("node \"{}\" does not exist", volume.node_id);
    }
    if (!volume.node_pool.empty() && context.state.node_pool(volume.node_pool) == nullptr) {
        return fmt::format("node pool \"{}\" does not exist", volume.node_pool);
    }
    return "";
}

/// Whether a volume may be made on a node, and if not why.
Result<void> fits(
    const model::Node& node,
    const model::HostVolume& volume,
    bool registering,
    sched::RegexCache& regexes
) {
    if (node.status != model::NodeStatus::Ready) {
        return fail(ErrorCode::FailedPrecondition, "node {} is not ready", node.id);
    }
    if (!volume.node_pool.empty() && volume.node_pool != "all" &&
        node.node_pool != volume.node_pool) {
        return fail(
            ErrorCode::FailedPrecondition,
            "node {} is not in node pool \"{}\"",
            node.id,
            volume.node_pool
        );
    }
    if (!registering &&
        !node.attributes.contains("plugins.host_volume." + volume.plugin_id + ".version")) {
        return fail(
            ErrorCode::FailedPrecondition,
            "node {} has no host volume plugin \"{}\"",
            node.id,
            volume.plugin_id
        );
    }
    if (const auto same = node.host_volumes.find(volume.name);
        same != node.host_volumes.end() && same->second.id != volume.id) {
        return fail(
            ErrorCode::AlreadyExists, "node {} has a volume \"{}\" already", node.id, volume.name
        );
    }
    for (const model::Constraint& c : volume.constraints) {
        std::string left;
        std::string right;
        if (!sched::holds(
                c.operand,
                sched::resolve_target(c.l_target, node, left),
                sched::resolve_target(c.r_target, node, right),
                regexes
            )) {
            return fail(
                ErrorCode::FailedPrecondition,
                "node {} does not fit: {} {} {}",
                node.id,
                c.l_target,
                c.operand,
                c.r_target
            );
        }
    }
    return {};
}

Result<Uuid> choose_node(
    const Context& context, const model::HostVolume& volume, bool registering
) {
    sched::RegexCache regexes;
    if (!volume.node_id.empty()) {
        NL_TRY(const Uuid id, Uuid::parse(volume.node_id));
        const model::Node* node = context.state.node(id);
        if (node == nullptr) {
            return fail(ErrorCode::NotFound, "no such node {}", volume.node_id);
        }
        NL_TRY_VOID(fits(*node, volume, registering, regexes));
        return id;
    }
    std::optional<Uuid> best;
    std::size_t least = 0;
    std::size_t looked_at = 0;
    std::string why;
    for (const auto& node : context.state.nodes()) {
        ++looked_at;
        if (const auto fitting = fits(node, volume, registering, regexes); !fitting) {
            why = fitting.error().message;
            continue;
        }
        // Spread: the one with the fewest volumes.
        if (!best || node.host_volumes.size() < least) {
            best = node.id;
            least = node.host_volumes.size();
        }
    }
    if (!best) {
        return fail(
            ErrorCode::FailedPrecondition,
            "no node meets constraints: {}",
            looked_at == 0   ? "there are no nodes"
            : looked_at == 1 ? why
                             : fmt::format("{} were looked at, for example {}", looked_at, why)
        );
    }
    return *best;
}

std::string volume_body(const model::HostVolume& volume, const std::string& warnings) {
    std::string out = "{\"Volume\":" + wire::to_json(volume) + ",\"Warnings\":";
    wire::append_json_string(out, warnings);
    return out + "}";
}

WaitNode deletion_of(const model::HostVolume& volume, const Uuid& node) {
    WaitNode call;
    call.node = node;
    call.request.method = protocol::CallMethod::VolumeDelete;
    call.request.path = encode(volume);
    return call;
}

/// The servers refused to note a volume that its node has prepared, because others took the last
/// room in the meantime; if the node has made it for this request, it deletes it again.
Outcome give_up(const model::HostVolume& volume, bool is_new, const Error& error) {
    const std::string why =
        fmt::format("could not create volume \"{}\": {}", volume.name, error.message);
    const auto node = Uuid::parse(volume.node_id);
    if (!is_new || !node) {
        return text_response(500, why);
    }
    return ask_node(
        deletion_of(volume, *node),
        [why](const Context&, const NodeAnswered& answered) -> Outcome {
            return text_response(
                500,
                answered.items
                    ? why
                    : fmt::format(
                          "{}; its node has not deleted it: {}", why, answered.items.error().message
                      )
            );
        }
    );
}

/// Gives a volume what it keeps of the one that it updates, or what a new one gets. The one that it
/// updates; null for none.
Result<const model::HostVolume*> complete(
    model::HostVolume& volume, bool registering, const Context& context
) {
    const model::HostVolume* known = nullptr;
    if (!volume.id.empty()) {
        known = context.state.host_volume(volume.namespace_, volume.id);
        if (known == nullptr && !registering) {
            return fail(
                ErrorCode::Internal, "cannot update volume \"{}\": volume does not exist", volume.id
            );
        }
        if (!Uuid::parse(volume.id)) {
            return fail(ErrorCode::InvalidArgument, "invalid volume ID \"{}\"", volume.id);
        }
    }
    if (known != nullptr) {
        const std::string problem = update_problem(volume, *known, users_of(context, *known).all);
        if (!problem.empty()) {
            return fail(
                ErrorCode::Internal,
                "validating volume \"{}\" update failed: {}",
                known->id,
                problem
            );
        }
        volume.node_id = known->node_id;
        volume.constraints = known->constraints;
        volume.plugin_id = volume.plugin_id.empty() ? known->plugin_id : volume.plugin_id;
        volume.create_index = known->create_index;
        volume.create_time = known->create_time;
    } else {
        volume.id = volume.id.empty() ? new_id(context).str() : volume.id;
        volume.create_time = context.wall.unix_ns;
        volume.create_index = {};
        fill_defaults(volume, registering);
    }
    return known;
}

Result<void> check_volume(
    const model::HostVolume& volume,
    const model::HostVolume* known,
    bool registering,
    const Context& context
) {
    if (registering && volume.host_path.empty()) {
        return fail(ErrorCode::Internal, "cannot register volume: host path is required");
    }
    const auto problems = problems_of(volume, registering);
    if (!problems.empty()) {
        return fail(
            ErrorCode::Internal, "volume validation failed: {}", volume_problems_text(problems)
        );
    }
    if (const std::string problem = missing_object(context, volume); !problem.empty()) {
        return fail(
            ErrorCode::Internal,
            "validating volume \"{}\" against state failed: {}",
            volume.name,
            problem
        );
    }
    // For one that asks for no size, anything that is left is enough for now: what its node has
    // made is held against the quota when it is noted.
    const std::int64_t asked = std::max(
        {volume.requested_capacity_min_bytes,
         volume.requested_capacity_max_bytes,
         registering ? volume.capacity_bytes : 0,
         std::int64_t{1}}
    );
    const auto room = state::check_storage(
        context.state.tables(),
        volume.namespace_,
        context.agent->region,
        {.host_volumes = asked - (known == nullptr ? 0 : known->capacity_bytes)}
    );
    if (!room) {
        return fail(
            ErrorCode::Internal,
            "could not create volume \"{}\": {}",
            volume.name,
            room.error().message
        );
    }
    return {};
}

/// Stores a volume as its node has made it.
Outcome note_made(
    model::HostVolume v,
    bool is_new,
    const std::string& warnings,
    const NodeAnswered& answered,
    const Context& now
) {
    if (!answered.items) {
        return text_response(
            500,
            fmt::format(
                "could not create volume \"{}\": {}", v.name, answered.items.error().message
            )
        );
    }
    NL_TRY(
        const auto& made,
        answered.items->empty()
            ? Result<protocol::VolumeAnswer>(fail(ErrorCode::Internal, "no answer"))
            : decode<protocol::VolumeAnswer>(answered.items->front())
    );
    v.host_path = made.host_path;
    v.capacity_bytes = made.capacity_bytes;
    v.state = "ready";
    commands::HostVolumeUpsert command;
    command.rows.push_back(v);
    return propose(
        command,
        now,
        [ns = v.namespace_,
         id = v.id,
         warnings](const Context& c, const Applied& applied) -> Outcome {
            const auto* row = c.state.host_volume(ns, id);
            return row == nullptr ? text_response(500, "volume not found")
                                  : write_response(volume_body(*row, warnings), applied.index);
        },
        [v, is_new](const Context&, const Applied& applied) {
            return give_up(v, is_new, applied.result.error());
        }
    );
}

Outcome make(const Request& request, const Context& context, bool registering) {
    NL_TRY(const auto& body, body_object(request));
    const Value* given = member(body, "Volume");
    if (given == nullptr) {
        return text_response(500, "missing volume definition");
    }
    NL_TRY(auto volume, wire::from_value<model::HostVolume>(*given));
    if (volume.namespace_.empty()) {
        volume.namespace_ = namespace_of(request);
    }
    const policy::CapabilitySet needed =
        bit(registering ? Capability::HostVolumeRegister : Capability::HostVolumeCreate);
    if (!may(context, volume.namespace_, needed)) {
        return denied(needed, volume.namespace_);
    }
    if (context.state.namespace_(volume.namespace_) == nullptr) {
        return text_response(500, fmt::format("namespace \"{}\" not found", volume.namespace_));
    }
    NL_TRY(const model::HostVolume* known, complete(volume, registering, context));
    NL_TRY_VOID(check_volume(volume, known, registering, context));
    const auto node = choose_node(context, volume, registering);
    if (!node) {
        return text_response(
            500, fmt::format("could not place volume \"{}\": {}", volume.name, node.error().message)
        );
    }
    volume.node_id = node->str();
    volume.node_pool = context.state.node(*node)->node_pool;
    NL_TRY(
        const auto& admitted,
        admit_host_volume(volume, known, bool_member(body, "PolicyOverride"), context)
    );
    volume.state = "pending";
    volume.modify_time = context.wall.unix_ns;
    WaitNode call;
    call.node = *node;
    call.request.method =
        registering ? protocol::CallMethod::VolumeRegister : protocol::CallMethod::VolumeCreate;
    call.request.path = encode(volume);
    return ask_node(
        std::move(call),
        [v = std::move(volume),
         warnings = with_warnings("", admitted),
         is_new = known == nullptr && !registering](
            const Context& now, const NodeAnswered& answered
        ) mutable -> Outcome { return note_made(std::move(v), is_new, warnings, answered, now); }
    );
}

Outcome create(const Request& request, const PathValues&, const Context& context) {
    return make(request, context, false);
}
Outcome register_one(const Request& request, const PathValues&, const Context& context) {
    return make(request, context, true);
}

Result<Look> get_host_volume(const Context& c, const Query& query) {
    const model::HostVolume* row = c.state.host_volume(query.ns, query.id);
    if (row == nullptr) {
        return missing(c, TableId::HostVolumes, "volume not found");
    }
    model::HostVolume shown = *row;
    for (const Uuid& user : users_of(c, *row).all) {
        model::AllocListStub& stub = shown.allocations.emplace_back(c.state.alloc(user)->stub());
        stub.allocated_resources.reset();
        fill_display_messages(stub.task_states);
    }
    return Look{
        json_response(wire::to_json(shown)),
        row->modify_index,
        {watch_list(TableId::HostVolumes, query.ns), watch_list(TableId::Allocs, query.ns)},
        {}
    };
}

/// Waits until `deadline` for allocations that are ending anyway: whoever stops a job and deletes
/// its volume means both.
Outcome remove_when_free(
    const std::string& ns,
    const std::string& id,
    bool force,
    Instant deadline,
    const Context& context
) {
    const model::HostVolume* row = context.state.host_volume(ns, id);
    if (row == nullptr) {
        return text_response(500, fmt::format("no such volume: {}", id));
    }
    if (const VolumeUsers users = users_of(context, *row); !users.all.empty()) {
        if (!users.wanted && context.now < deadline) {
            Parked parked;
            parked.on = WaitChange{
                {state::watch_row(TableId::Allocs, users.all.front())},
                context.state.index(),
                deadline
            };
            parked.resume = [ns, id, force, deadline](const Context& now, const WaitEnd&) {
                return remove_when_free(ns, id, force, deadline, now);
            };
            return parked;
        }
        std::string list;
        for (const Uuid& user : users.all) {
            list += (list.empty() ? "" : " ") + user.str();
        }
        return text_response(500, fmt::format("volume {} in use by allocations: [{}]", id, list));
    }
    commands::HostVolumeDelete command;
    command.names = {{ns, id}};
    const auto answer = [](const Context&, const Applied& applied) -> Outcome {
        return write_response("{}", applied.index);
    };
    const auto node = Uuid::parse(row->node_id);
    if (!node || context.state.node(*node) == nullptr) {
        return propose(command, context, answer);
    }
    return ask_node(
        deletion_of(*row, *node),
        [command, answer, force](const Context& now, const NodeAnswered& answered) -> Outcome {
            if (!answered.items && !force) {
                return text_response(
                    500, fmt::format("could not delete volume: {}", answered.items.error().message)
                );
            }
            return propose(command, now, answer);
        }
    );
}

Outcome remove_host_volume(const Request& request, const PathValues& path, const Context& context) {
    const auto force = bool_param(request, "force");
    if (!force) {
        return text_response(400, "invalid force value");
    }
    return remove_when_free(
        namespace_of(request),
        path[0],
        force->value_or(false),
        context.now + kUsersEndWithin,
        context
    );
}

Outcome claims(const Request& request, const PathValues&, const Context& context) {
    return read(
        request,
        context,
        [ns = namespace_of(request),
         job = text_param(request, "job_id"),
         group = text_param(request, "task_group"),
         volume = text_param(request, "volume_name")](
            const Context& c, const ReadOptions& options
        ) -> Result<Look> {
            std::vector<const model::TaskGroupHostVolumeClaim*> rows;
            for (const auto& row : c.state.host_volume_claims()) {
                if (visible(c, ns, {policy::ObjectKind::HostVolume, row.namespace_}) &&
                    row.id.starts_with(uuid_text_prefix(options.prefix)) &&
                    (job.empty() || row.job_id == job) &&
                    (group.empty() || row.task_group_name == group) &&
                    (volume.empty() || row.volume_name == volume)) {
                    rows.push_back(&row);
                }
            }
            NL_TRY(
                Look look,
                list_page(
                    rows,
                    options,
                    TokenKind::Text,
                    [](const auto* row) { return SortToken{0, row->id}; },
                    [](const auto* row) { return wire::to_value(*row); },
                    [](std::string& out, const auto* row) { wire::append_json(out, *row); }
                )
            );
            look.index = waitable_index(c, TableId::HostVolumeClaims);
            look.keys = {state::watch_table(TableId::HostVolumeClaims)};
            return look;
        }
    );
}

Outcome remove_claim(const Request& request, const PathValues& path, const Context& context) {
    const std::string ns = namespace_of(request);
    bool known = false;
    for (const auto& row : context.state.host_volume_claims()) {
        // A claim of another namespace is none that the caller can see.
        known = known || (row.id == path[0] && (ns == kAllNamespaces || ns == row.namespace_) &&
                          may(context, row.namespace_, Capability::HostVolumeDelete));
    }
    if (!known) {
        return text_response(404, "task group volume claim does not exist");
    }
    commands::HostVolumeClaimDelete command;
    command.names = {path[0]};
    return propose(command, context, answer_index);
}

constexpr Route kHostVolumesRoutes[] = {
    {{kPut, "/v1/volume/host/create", Where::Leader, "some-ns:host-volume-create", ""},
     "Create a host volume.",
     create},
    {{kPut, "/v1/volume/host/register", Where::Leader, "some-ns:host-volume-register", ""},
     "Register a host volume.",
     register_one},
    {{kGet, "/v1/volume/host/{id}", Where::Server, "ns:host-volume-read", ""},
     "A host volume.",
     reads<get_host_volume>,
     {.answer = "HostVolume"}},
    {{kDelete, "/v1/volume/host/{id}", Where::Leader, "ns:host-volume-delete", "force"},
     "Delete a host volume.",
     remove_host_volume},
    {{kDelete, "/v1/volume/host/{id}/delete", Where::Leader, "ns:host-volume-delete", "force"},
     "Delete a host volume.",
     remove_host_volume},
    {{kGet,
      "/v1/volumes/claims",
      Where::Server,
      "ns:host-volume-read",
      "job_id task_group volume_name"},
     "Claims of sticky host volumes.",
     claims,
     {.any_method = true}},
    {{kDelete, "/v1/volumes/claim/{id}", Where::Leader, "ns:host-volume-delete", ""},
     "Give up a claim.",
     remove_claim},
};

}  // namespace

std::span<const Route> host_volume_routes() {
    return kHostVolumesRoutes;
}

}  // namespace nl::api
