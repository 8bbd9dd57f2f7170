#include "api/volumes/host_volumes.h"

#include "api/handling/access.h"
#include "api/handling/sentinel_admission.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "model/host_volume.h"
#include "protocol/node_calls.h"
#include "server/volumes/volume_location.h"
#include "state/commands/records.h"
#include "state/queries/quota_pool_storage.h"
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
        out.emplace_back("invalid name: must not contain spaces or slashes");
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
                fmt::format("invalid constraint: \"{}\" is not supported for volumes", constraint.operand)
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

/// For a volume whose creator does not know how jobs will request it.
void offer_all_access_modes(model::HostVolume& volume) {
    volume.requested_capabilities.clear();
    for (const char* mode :
         {"single-node-writer",
          "single-node-single-writer",
          "single-node-multi-writer",
          "single-node-reader-only"}) {
        volume.requested_capabilities.push_back({"file-system", mode});
    }
}

/// What is wrong with the change of a volume that is there; "" if nothing is.
std::string update_problem(
    const model::HostVolume& change, const model::HostVolume& known, const std::vector<Uuid>& users
) {
    if (!users.empty()) {
        return fmt::format("cannot update a volume in use: claimed by allocs ({})", users.front());
    }
    if (!known.move_node_id.empty() || !known.stale_node_id.empty()) {
        return "it is being moved: finish or cancel `volume move` first";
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

/// Another volume of the same name in the namespace; null if there is none.
const model::HostVolume* namesake_of(const model::HostVolume& volume, const Context& context) {
    for (const model::HostVolume& other : context.state.host_volumes(volume.namespace_)) {
        if (other.name == volume.name && other.id != volume.id) {
            return &other;
        }
    }
    return nullptr;
}

std::string namesake_warning(const model::HostVolume& other, const Context& context) {
    const model::Node* node = node_by_id(context, other.node_id);
    return fmt::format(
        "node \"{}\" has a volume \"{}\" too, with the ID {}, and the two do not share data. A "
        "job that has claimed that one stays with it until the claim is released (`volume claim "
        "delete`); other jobs may get either",
        node == nullptr ? other.node_id : node->name,
        other.name,
        other.id
    );
}

std::string volume_body(const model::HostVolume& volume, const std::string& warnings) {
    std::string out = "{\"Volume\":" + wire::to_json(volume) + ",\"Warnings\":";
    wire::append_json_string(out, warnings);
    return out + "}";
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
        host_volume_delete_call(volume, *node),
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
    volume.move_node_id.clear();
    volume.stale_node_id.clear();
    volume.superseded_node_ids.clear();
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
        const std::string problem = update_problem(volume, *known, host_volume_users(context, *known).all);
        if (!problem.empty()) {
            return fail(
                ErrorCode::Internal,
                "validating volume \"{}\" update failed: {}",
                known->id,
                problem
            );
        }
        volume.node_id = known->node_id;
        volume.superseded_node_ids = known->superseded_node_ids;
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

struct VolumeWrite {
    model::HostVolume volume;
    bool registering{};
    bool policy_override{};
    /// The volume stays unusable until a restore into it has succeeded.
    bool for_restore{};
    /// Takes the place of the usual response, if set.
    NextVolumeStep next{};
    bool is_new{};
    std::vector<std::string> warnings{};
};

/// Stores a volume as its node has made it.
Outcome note_made(VolumeWrite write, const NodeAnswered& answered, const Context& now) {
    model::HostVolume& v = write.volume;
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
            ? Result<protocol::VolumeAnswer>(fail(ErrorCode::Internal, "the node returned an empty response"))
            : decode<protocol::VolumeAnswer>(answered.items->front())
    );
    v.host_path = made.host_path;
    v.capacity_bytes = made.capacity_bytes;
    v.state = write.for_restore ? model::kVolumeRestoring : model::kVolumeReady;
    const bool was_created = write.is_new && !write.registering;
    if (write.next && namesake_of(v, now) != nullptr) {
        return give_up(v, true, {ErrorCode::Conflict, "another request has just created it"});
    }
    commands::HostVolumeUpsert command;
    command.rows.push_back(v);
    return propose(
        command,
        now,
        [write](const Context& c, const Applied& applied) -> Outcome {
            const auto* row = c.state.host_volume(write.volume.namespace_, write.volume.id);
            if (row == nullptr) {
                return text_response(500, "volume not found");
            }
            const Response response =
                write_response(volume_body(*row, with_warnings("", write.warnings)), applied.index);
            const NextVolumeStep respond = [response](const Context&) -> Outcome { return response; };
            return evaluate_volume_users(
                row->namespace_, row->name, c, write.next ? write.next : respond
            );
        },
        [v, was_created](const Context&, const Applied& applied) {
            return give_up(v, was_created, applied.result.error());
        }
    );
}

Outcome make_on_node(VolumeWrite write, const Uuid& node) {
    WaitNode call;
    call.node = node;
    call.request.method = write.registering ? protocol::CallMethod::VolumeRegister
                                            : protocol::CallMethod::VolumeCreate;
    call.request.path = encode(write.volume);
    return ask_node(
        std::move(call),
        [write = std::move(write)](const Context& now, const NodeAnswered& answered) {
            return note_made(write, answered, now);
        }
    );
}

Outcome write_host_volume(VolumeWrite write, const Context& context) {
    model::HostVolume& volume = write.volume;
    NL_TRY(const model::HostVolume* known, complete(volume, write.registering, context));
    NL_TRY_VOID(check_volume(volume, known, write.registering, context));
    const auto node = choose_volume_node(context, volume, write.registering);
    if (!node) {
        return text_response(
            500, fmt::format("could not place volume \"{}\": {}", volume.name, node.error().message)
        );
    }
    const model::Node& chosen = *context.state.node(*node);
    volume.node_id = node->str();
    volume.node_pool = chosen.node_pool;
    model::HostVolume requested = volume;
    requested.capacity_bytes = std::max(
        {volume.capacity_bytes,
         volume.requested_capacity_min_bytes,
         volume.requested_capacity_max_bytes}
    );
    if (const auto allowed = state::check_pool_storage(context.state.tables(), requested); !allowed) {
        return error_response(400, allowed.error());
    }
    NL_TRY(write.warnings, admit_host_volume(volume, known, write.policy_override, context));
    volume.state = "pending";
    volume.modify_time = context.wall.unix_ns;
    write.is_new = known == nullptr;
    if (const auto* other = write.is_new ? namesake_of(volume, context) : nullptr) {
        write.warnings.push_back(namesake_warning(*other, context));
    }
    // Registering an orphan under its own ID brings it back.
    if (const auto* orphan = server::unrecorded_volume(context.state, volume.node_id, volume.name);
        orphan == nullptr || orphan->id == volume.id) {
        return make_on_node(std::move(write), *node);
    }
    return set_orphan_aside(
        context,
        *node,
        volume.name,
        [write, id = *node](const Context&, const std::string& warning) {
            VolumeWrite warned = write;
            if (!warning.empty()) {
                warned.warnings.push_back(warning);
            }
            return make_on_node(std::move(warned), id);
        }
    );
}

}  // namespace

Outcome create_volume_of_job(model::HostVolume volume, const Context& context, NextVolumeStep next) {
    const bool registering = !volume.host_path.empty();
    volume.plugin_id = registering ? "" : "mkdir";
    offer_all_access_modes(volume);
    return write_host_volume(
        {.volume = std::move(volume), .registering = registering, .next = std::move(next)}, context
    );
}

WaitNode host_volume_delete_call(const model::HostVolume& volume, const Uuid& node) {
    WaitNode call;
    call.node = node;
    call.request.method = protocol::CallMethod::VolumeDelete;
    call.request.path = encode(volume);
    return call;
}

Outcome put_host_volume(const Request& request, const Context& context, bool registering) {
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
    const bool for_restore = bool_member(body, "ForRestore") && volume.id.empty();
    if (for_restore && volume.requested_capabilities.empty()) {
        offer_all_access_modes(volume);
    }
    return write_host_volume(
        {std::move(volume), registering, bool_member(body, "PolicyOverride"), for_restore}, context
    );
}

}  // namespace nl::api
