#include "api/cluster/removed_machines.h"

#include "api/cluster/internal_record.h"
#include "api/handling/body.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "state/queries/trusted_nodes.h"

namespace nl::api {
namespace {

/// A second record marks the machines that were barred by a restore.
constexpr const char* kSupersededPrefix = "nomad/private/superseded/";
constexpr std::string_view kNodeNameSuffix = ".node.nomad";
constexpr std::size_t kServerIdDigitsMax = 20;

Outcome write_mark(
    std::string path, const Context& context, std::function<Outcome(const Context&)> then
) {
    return write_internal_record(
        {.path = std::move(path),
         .make = [](const Context&) -> Result<std::string> { return "{}"; },
         .then = std::move(then)},
        context
    );
}

Outcome revoke_machine(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const Value body, body_object(request));
    // `node remove` checks its permission before it starts to drain.
    if (bool_member(body, "DryRun")) {
        return write_empty(context.state.index());
    }
    std::string id = text_member(body, "ID");
    if (const auto node = Uuid::parse(id); node && !node->is_nil()) {
        id = node->str();
    } else if (id.empty() || id.size() > kServerIdDigitsMax ||
               id.find_first_not_of("0123456789") != std::string::npos) {
        return text_response(400, "ID must be the complete ID of a node or a server");
    }
    const auto revoke = [id](const Context& now) {
        return write_mark(state::kRemovedMachinePrefix + id, now, [](const Context& c) -> Outcome {
            return write_empty(c.state.index());
        });
    };
    return bool_member(body, "KeepRunning") ? write_mark(kSupersededPrefix + id, context, revoke)
                                            : revoke(context);
}

constexpr Route kRemovedMachineRoutes[] = {
    {{kPut, "/v1/cluster/revoke", Where::Leader, "management", ""},
     "Bar a node or a server from joining the cluster again.",
     revoke_machine,
     {.body = "{ID:string DryRun:boolean KeepRunning:boolean}"}},
};

}  // namespace

std::string node_certificate_name(const Uuid& node) {
    return node.str() + std::string(kNodeNameSuffix);
}

Result<void> check_not_removed(const state::Snapshot& state, const std::string& id) {
    if (has_internal_record(state, state::kRemovedMachinePrefix + id)) {
        return fail(ErrorCode::PermissionDenied, "{}", kRemovedMachineError);
    }
    return {};
}

bool must_stop_machine(const state::Snapshot& state, const std::string& id) {
    return has_internal_record(state, state::kRemovedMachinePrefix + id) &&
           !has_internal_record(state, kSupersededPrefix + id);
}

Result<void> check_not_revoked(
    const state::Snapshot& state, const std::vector<std::string>& names
) {
    for (const std::string& name : names) {
        if (name.ends_with(kNodeNameSuffix)) {
            NL_TRY_VOID(
                check_not_removed(state, name.substr(0, name.size() - kNodeNameSuffix.size()))
            );
        }
    }
    return {};
}

std::span<const Route> removed_machine_routes() {
    return kRemovedMachineRoutes;
}

}  // namespace nl::api
