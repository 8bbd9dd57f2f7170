// Routes for publishing settings and the certificates of published names. Nomad does not have them.
#include "acme/settings.h"
#include "acme/variables.h"
#include "api/access/keyring.h"
#include "api/cluster/wanted_sites.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/letters.h"
#include "policy/variable_items.h"
#include "state/commands/settings.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

Result<acme::Settings> publishing_settings(const Context& context) {
    const state::VariableRow* row =
        context.state.variable(acme::kVariablesNamespace, acme::kSettingsPath);
    if (row == nullptr) {
        return acme::Settings{};
    }
    NL_TRY(
        const StringMap items,
        policy::open_items(
            context.keyring.get(),
            row->key_id,
            acme::kVariablesNamespace,
            acme::kSettingsPath,
            row->data.bytes
        )
    );
    return acme::stored_settings(items);
}

Outcome write_publishing(StringMap items, const Context& context) {
    const policy::RootKey* key = active_key(context);
    if (key == nullptr) {
        return await_key(context, [items = std::move(items)](const Context& later) {
            return write_publishing(items, later);
        });
    }
    commands::VariableApply command;
    command.op = commands::VariableOp::Set;
    command.variable.meta.namespace_ = acme::kVariablesNamespace;
    command.variable.meta.path = acme::kSettingsPath;
    command.variable.key_id = key->id;
    command.variable.data.bytes = policy::seal_items(
        *key,
        acme::kVariablesNamespace,
        acme::kSettingsPath,
        std::move(items),
        BytesView(context.secret_entropy.data(), context.secret_entropy.size())
    );
    return propose(command, context, [](const Context&, const Applied& applied) -> Outcome {
        return write_response("{}", applied.index);
    });
}

Outcome put_publishing(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(const auto& settings, acme::read_settings(body));
    // The command runs as the leader's OS user, which can read every key and token.
    if (!settings.dns_command.empty() && !may_manage(context) &&
        settings.dns_command !=
            publishing_settings(context).value_or(acme::Settings{}).dns_command) {
        return text_response(
            403,
            fmt::format("{}: changing dns_command requires a management token", kPermissionDenied)
        );
    }
    return write_publishing(acme::items_of(settings), context);
}

Outcome get_publishing(const Request&, const PathValues&, const Context& context) {
    NL_TRY(const auto& settings, publishing_settings(context));
    return json_response(wire::write_json(acme::value_of(settings, acme::Secrets::Without)));
}

Outcome published_names_response(const Context&, ServerAnswered reply) {
    if (!reply.result) {
        return error_response(reply.result.error());
    }
    return json_response(std::move(reply.text));
}

Outcome list_published_names(const Request& request, const PathValues&, const Context&) {
    return ask_servers(
        {AskPublishing{.name = lower_case(text_param(request, "name"))}}, published_names_response
    );
}

Outcome renew_certificates(const Request& request, const PathValues&, const Context&) {
    AskPublishing call{.name = lower_case(text_param(request, "name"))};
    NL_TRY(const auto& due, bool_param(request, "due"));
    NL_TRY(const auto& force, bool_param(request, "force"));
    if (due.value_or(false) != call.name.empty()) {
        return text_response(
            400, "specify exactly one of name and due=true to select the certificates to renew"
        );
    }
    call.op = call.name.empty() ? AskPublishing::Op::RenewDue : AskPublishing::Op::Renew;
    call.force = force.value_or(false);
    return ask_servers({std::move(call)}, published_names_response);
}

Outcome publishing_of_namespace(const Request& request, const PathValues&, const Context&) {
    AskPublishing call{
        .namespace_ = namespace_of(request), .name = lower_case(text_param(request, "name"))
    };
    if (call.namespace_ == kAllNamespaces) {
        return text_response(
            400,
            "this route requires a single namespace; use /v1/operator/publishing/names for all "
            "namespaces"
        );
    }
    return ask_servers(
        {std::move(call)},
        [](const Context& context, ServerAnswered reply) -> Outcome {
            NL_TRY_VOID(reply.result);
            NL_TRY(const auto& settings, publishing_settings(context));
            NL_TRY(const auto& names, wire::parse_json(reply.text));
            return json_response(wire::write_json(ValueMap{
                {"Domain", settings.domain}, {"Certificates", settings.is_on}, {"Names", names}
            }));
        }
    );
}

constexpr Route kPublishingRoutes[] = {
    {{kGet, "/v1/operator/publishing", Where::Server, "operator:read", ""},
     "Read the application domain and ACME settings.",
     get_publishing},
    {{kPut, "/v1/operator/publishing", Where::Leader, "operator:write", ""},
     "Update the publishing settings.",
     put_publishing},
    {{kGet, "/v1/operator/publishing/names", Where::Leader, "operator:read", "name"},
     "List published names with the state of their certificates.",
     list_published_names},
    {{kPut, "/v1/operator/publishing/renew", Where::Leader, "operator:write", "name due force"},
     "Renew one certificate now, or ask the CAs which certificates are due.",
     renew_certificates},
    {{kGet, "/v1/operator/publishing/node/{node}", Where::Server, "own-node", ""},
     "List the routes of the sites that should run, for a node's load balancer.",
     reads<list_wanted_sites>},
    {{kGet, "/v1/operator/publishing/node/{node}/balancers", Where::Server, "own-node", ""},
     "List the addresses of the load balancers, to which a node opens its protected sites.",
     reads<list_balancer_addresses>},
    {{kGet, "/v1/services/publishing", Where::Leader, "ns:read-job|ns:submit-job", "name"},
     "Read the application domain and a namespace's certificates.",
     publishing_of_namespace},
};

}  // namespace

std::span<const Route> publishing_routes() {
    return kPublishingRoutes;
}

}  // namespace nl::api
