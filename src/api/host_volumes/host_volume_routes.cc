// The routes of dynamic host volumes and their claims.
#include "api/backups/backup_schedules.h"
#include "api/backups/volume_deletion.h"
#include "api/handling/access.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/task_messages.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/host_volumes.h"
#include "api/volumes/volume_nodes.h"
#include "base/uuid_prefix.h"
#include "model/host_volume.h"
#include "server/volumes/volume_location.h"
#include "state/commands/records.h"
#include "wire/json.h"

namespace nl::api {
namespace {

using policy::Capability;

/// How long the deletion of a volume waits for allocations that are ending.
constexpr Duration kUsersEndWithin = seconds(30);

Outcome create(const Request& request, const PathValues&, const Context& context) {
    return put_host_volume(request, context, false);
}
Outcome register_one(const Request& request, const PathValues&, const Context& context) {
    return put_host_volume(request, context, true);
}

Result<Look> get_host_volume(const Context& c, const Query& query) {
    const model::HostVolume* row = c.state.host_volume(query.ns, query.id);
    if (row == nullptr) {
        return missing(c, TableId::HostVolumes, "volume not found");
    }
    model::HostVolume shown = *row;
    shown.state = server::shown_volume_state(c.state, *row);
    for (const Uuid& user : host_volume_users(c, *row).all) {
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

/// Deletes a volume. Waits until `deadline` for allocations that are already stopping, so that a
/// user can stop a job and delete its volume immediately afterwards.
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
    if (!row->move_node_id.empty() && !force) {
        return text_response(
            409, fmt::format("volume {} is being moved: finish or cancel `volume move` first", id)
        );
    }
    if (const VolumeUsers users = host_volume_users(context, *row); !users.all.empty()) {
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
    return delete_host_volume(*row, force, context, [](const Context&, Index index) -> Outcome {
        return write_response("{}", index);
    });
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
                    [](const auto* row, auto only) { return wire::to_value(*row, only); },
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
    const model::TaskGroupHostVolumeClaim* known = nullptr;
    for (const auto& row : context.state.host_volume_claims()) {
        // Claims in other namespaces are hidden from the caller.
        if (row.id == path[0] && (ns == kAllNamespaces || ns == row.namespace_) &&
            may(context, row.namespace_, Capability::HostVolumeDelete)) {
            known = &row;
        }
    }
    if (known == nullptr) {
        return text_response(404, "task group volume claim does not exist");
    }
    commands::HostVolumeClaimDelete command;
    command.names = {path[0]};
    return propose(command, context, [claim = *known](const Context& c, const Applied& applied) {
        return evaluate_volume_users(
            claim.namespace_,
            claim.volume_name,
            c,
            [index = applied.index](const Context&) -> Outcome { return write_empty(index); }
        );
    });
}

constexpr Route kHostVolumesRoutes[] = {
    {{kPut, "/v1/volume/host/create", Where::Leader, "some-ns:host-volume-create", ""},
     "Create a host volume.",
     create},
    {{kPut, "/v1/volume/host/register", Where::Leader, "some-ns:host-volume-register", ""},
     "Register a host volume.",
     register_one},
    {{kGet, "/v1/volume/host/{id}", Where::Server, "ns:host-volume-read", ""},
     "Read a host volume.",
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
     "List the claims of sticky host volumes.",
     claims,
     {.any_method = true}},
    {{kDelete, "/v1/volumes/claim/{id}", Where::Leader, "ns:host-volume-delete", ""},
     "Delete a host volume claim.",
     remove_claim},
};

}  // namespace

std::span<const Route> host_volume_routes() {
    return kHostVolumesRoutes;
}

}  // namespace nl::api
