// Routes that list the nodes on which jobs can run as their submitter, that trust nodes, and that
// limit a team's members.
#include "api/cluster/internal_record.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/writing.h"
#include "api/jobs/submitter_jobs.h"
#include "api/jobs/submitter_nodes.h"
#include "api/regions/global_objects.h"
#include "api/request_bodies.h"
#include "api/status.h"
#include "model/answers/submission_responses.h"
#include "model/runs/submitter.h"
#include "sched/feasible/quota_use.h"
#include "state/commands/settings.h"
#include "state/commands/team_limits.h"
#include "state/queries/quotas.h"
#include "state/queries/trusted_nodes.h"
#include "wire/json.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

Outcome describe_submitter(const Request&, const PathValues&, const Context& context) {
    NL_TRY_VOID(check_may_submit_here(context));
    const auto& settings = context.state.cluster_meta().team_settings;
    return json_response(wire::to_json(model::SubmitterInfo{
        .namespace_ = caller_of(context).acl->own_namespace(),
        .nodes = submitter_nodes(context),
        .settings = settings ? *settings : model::TeamSettings{}
    }));
}

Outcome list_node_trust(const Request&, const PathValues&, const Context& context) {
    return json_response(wire::to_json(submitter_nodes(context)));
}

Result<const model::Node*> node_to_trust(const PathValues& path, const Context& context) {
    const model::Node* node = context.state.node(Uuid::parse(path[0]).value_or(Uuid{}));
    if (node == nullptr) {
        return fail(ErrorCode::NotFound, "node not found");
    }
    return node;
}

Outcome trust_node(const Request& request, const PathValues& path, const Context& context) {
    // A server may trust its own node, because its root can impersonate anyone already.
    if (!may_manage(context) && !request.header(kInternalRequestHeader)) {
        return denied();
    }
    NL_TRY(const model::Node* node, node_to_trust(path, context));
    if (!context.agent->authority || !node->attributes.contains(model::kTeamGroupAttribute)) {
        return text_response(
            400,
            fmt::format(
                "node {} has no team: first run `sudo nomad-lite install -users GROUP` on it",
                node->name
            )
        );
    }
    return write_internal_record(
        {.path = state::trust_record_path(*node),
         .make = [](const Context&) -> Result<std::string> { return "{}"; },
         .then = [](const Context& now) -> Outcome { return write_empty(now.state.index()); }},
        context
    );
}

Outcome distrust_node(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(const model::Node* node, node_to_trust(path, context));
    commands::VariableApply command{.op = commands::VariableOp::Delete};
    command.variable.meta.namespace_ = "default";
    command.variable.meta.path = state::trust_record_path(*node);
    return propose(command, context, answer_index);
}

Outcome read_team_limits(const Request&, const PathValues&, const Context& context) {
    if (!caller_of(context).member && !caller_of(context).acl->allows_quota(policy::Level::Read)) {
        return denied();
    }
    const state::ClusterMeta& meta = context.state.cluster_meta();
    return json_response(wire::write_json(
        Value::Map{{"Quota", meta.team_quota}, {"MaxRunTime", meta.team_max_run_time.ns}}
    ));
}

Result<std::string> team_quota_of(const Value& given, const Context& context) {
    const std::string* name = given.as_string();
    if (name == nullptr) {
        return fail(ErrorCode::InvalidArgument, "Quota must be the name of a quota");
    }
    const model::QuotaSpec* quota = state::quota(context.state, *name);
    const bool has_effect =
        quota != nullptr &&
        !sched::QuotaUse(context.state, *quota, context.agent->region).lines().empty();
    if (!name->empty() && !has_effect) {
        return fail(
            ErrorCode::InvalidArgument,
            "quota \"{}\" {}: define it with `nomad-lite quota apply`",
            *name,
            quota == nullptr ? "does not exist"
                             : fmt::format("limits no jobs in region \"{}\"", context.agent->region)
        );
    }
    return *name;
}

Result<Duration> team_run_time_of(const Value& body) {
    constexpr Duration kTeamRunTimeMax = hours(10 * 365 * 24);
    const Duration time{int_member(body, "MaxRunTime").value_or(-1)};
    if (time.ns != 0 && (time < seconds(1) || time > kTeamRunTimeMax)) {
        return fail(
            ErrorCode::InvalidArgument,
            "the longest run time must be from one second to ten years, or 0 for no limit"
        );
    }
    return time;
}

Outcome set_team_limits(const Request& request, const PathValues&, const Context& context) {
    if (!context.agent->acl_enabled) {
        return text_response(
            400,
            "a cluster without access control has no team: first run `sudo nomad-lite install "
            "-users GROUP`"
        );
    }
    NL_TRY(const Value body, body_object(request));
    commands::TeamLimitsSet command;
    if (const Value* quota = member(body, "Quota")) {
        NL_TRY(command.quota, team_quota_of(*quota, context));
    }
    if (member(body, "MaxRunTime") != nullptr) {
        NL_TRY(command.max_run_time, team_run_time_of(body));
    }
    if (!command.quota && !command.max_run_time) {
        return text_response(400, "the request must set Quota or MaxRunTime");
    }
    return propose(command, context, answer_index);
}

constexpr Route kSubmitterRoutes[] = {
    {{kGet, "/v1/submitter", Where::Server, "seen", ""},
     "Describe where jobs can run as the caller.",
     describe_submitter},
    {{kGet, "/v1/submitter/limits", Where::Server, "seen", ""},
     "Read the default quota and the longest run time of a team's members.",
     read_team_limits},
    {{kPut, "/v1/submitter/limits", Where::Leader, "management", ""},
     "Set the default quota or the longest run time of a team's members.",
     set_team_limits,
     {.body = "{Quota:string MaxRunTime:integer}"}},
    {{kGet, "/v1/submitter/trust", Where::Server, "node:read", ""},
     "List the nodes, and whether they are trusted with members' jobs.",
     list_node_trust},
    {{kPut, "/v1/submitter/trust/{node}", Where::Leader, "management|own-node", ""},
     "Trust a node to identify a team's members and to run their jobs.",
     trust_node,
     {.body = kNoBody}},
    {{kDelete, "/v1/submitter/trust/{node}", Where::Leader, "management", ""},
     "Stop trusting a node.",
     distrust_node},
};

}  // namespace

std::span<const Route> submitter_routes() {
    return kSubmitterRoutes;
}

}  // namespace nl::api
