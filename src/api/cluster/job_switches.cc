// Routes for maintenance mode and for suspending a schedule. Nomad does not have them.
#include "state/queries/job_switches.h"

#include "api/cluster/internal_record.h"
#include "api/cluster/wanted_sites.h"
#include "api/handling/body.h"
#include "api/handling/job_launches.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "server/backups/backup_jobs.h"
#include "state/commands/job.h"
#include "state/commands/settings.h"
#include "wire/value_json.h"

#include <set>

namespace nl::api {
namespace {

constexpr std::size_t kMaintenancePageBytesMax = 64U << 10;

Result<std::shared_ptr<const model::Job>> switched_job(
    const Context& context, const std::string& ns, const std::string& id
) {
    auto job = context.state.job(ns, id);
    if (job == nullptr) {
        return fail(ErrorCode::NotFound, "job not found");
    }
    return job;
}

bool publishes_sites(const model::Node& node) {
    return node.attributes.contains("nomad.publish.http") ||
           node.attributes.contains("nomad.publish.https");
}

/// Also says which nodes have not applied the latest change of any job's maintenance mode.
Value maintenance_status(const Context& context, const model::Job& job) {
    std::set<std::string> sites;
    for (const routing::Route& route : site_routes(context.state, job)) {
        sites.insert(routing::to_text(route));
    }
    const std::string revision = maintenance_revision(context.state);
    Value::List pending;
    Value::List unreachable;
    for (const model::Node& node : context.state.nodes()) {
        const auto applied = node.attributes.find(kMaintenanceAttribute);
        if (publishes_sites(node) &&
            (applied == node.attributes.end() ? kNoMaintenance : applied->second) != revision) {
            (node.status == model::NodeStatus::Ready ? pending : unreachable)
                .emplace_back(node.name);
        }
    }
    return ValueMap{
        {"Enabled", state::is_in_maintenance(context.state, job)},
        {"Sites", Value::List(sites.begin(), sites.end())},
        {"PendingNodes", std::move(pending)},
        {"UnreachableNodes", std::move(unreachable)}
    };
}

Outcome get_maintenance(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& job, switched_job(context, namespace_of(request), path[0]));
    return json_response(wire::write_json(maintenance_status(context, *job)));
}

Result<void> check_can_close(const Context& context, const model::Job& job) {
    bool has_balancer = false;
    for (const model::Node& node : context.state.nodes()) {
        has_balancer = has_balancer || publishes_sites(node);
    }
    if (!has_balancer || site_routes(context.state, job).empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "no load balancer publishes a site of job \"{}\", so there is none to close; give the "
            "job a host name, or stop it",
            job.id
        );
    }
    return {};
}

Outcome put_maintenance(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& job, switched_job(context, namespace_of(request), path[0]));
    NL_TRY(const auto& body, optional_body(request));
    const std::string record = state::maintenance_path(job->namespace_, job->id);
    if (bool_member(body, "End")) {
        commands::VariableApply command{.op = commands::VariableOp::Delete};
        command.variable.meta.namespace_ = state::kMaintenanceNamespace;
        command.variable.meta.path = record;
        return propose(command, context, [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{}", applied.index);
        });
    }
    const std::string page = text_member(body, "Page");
    if (page.size() > kMaintenancePageBytesMax) {
        return text_response(
            400,
            fmt::format(
                "the page has {} bytes, but the limit is {}", page.size(), kMaintenancePageBytesMax
            )
        );
    }
    return write_internal_record(
        {.path = record,
         .make = [job, page](const Context& now) -> Result<std::string> {
             NL_TRY(const auto current, switched_job(now, job->namespace_, job->id));
             NL_TRY_VOID(check_can_close(now, *current));
             return wire::write_json(ValueMap{{"Page", page}});
         },
         .then = [](const Context& now) -> Outcome {
             return write_response("{}", now.state.index());
         }},
        context
    );
}

Outcome put_suspension(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& job, switched_job(context, namespace_of(request), path[0]));
    NL_TRY(const auto& body, optional_body(request));
    if (!job->periodic) {
        return text_response(400, fmt::format("job \"{}\" has no schedule", job->id));
    }
    WallTime until = state::kSuspendedIndefinitely;
    if (bool_member(body, "End")) {
        // Without a suspension, a launch that is due now must not be skipped.
        until = std::min(state::suspended_until(context.state, *job), context.wall);
    } else if (server::is_backup_job(*job)) {
        return text_response(
            400,
            "the schedule of a backup cannot be suspended; change it with `volume backup -schedule`"
        );
    } else if (const std::string text = text_member(body, "Until"); !text.empty()) {
        NL_TRY(until, parse_rfc3339(text));
        if (until <= context.wall) {
            return text_response(
                400, fmt::format("the suspension cannot end at {}, which has passed", text)
            );
        }
    }
    return propose(
        commands::PeriodicLaunchUpsert{
            .launch = {.namespace_ = job->namespace_, .job_id = job->id, .suspended_until = until},
            .sets_suspension = true
        },
        context,
        [job](const Context& now, const Applied& applied) -> Outcome {
            const WallTime next = next_launch(*job, now);
            const ValueMap response{
                {"NextPeriodicLaunch", next.is_zero() ? Value() : Value(to_rfc3339(next))}
            };
            return write_response(wire::write_json(response), applied.index);
        }
    );
}

constexpr Route kJobSwitchRoutes[] = {
    {{kGet, "/v1/maintenance/job/{id*}", Where::Leader, "ns:read-job", ""},
     "Read whether a job is in maintenance mode, and which nodes have yet to apply a change.",
     get_maintenance},
    {{kPut, "/v1/maintenance/job/{id*}", Where::Leader, "ns:submit-job", ""},
     "Close a job's sites for maintenance, or open them with End.",
     put_maintenance,
     {.body = "?{End:boolean Page:string}"}},
    {{kPut, "/v1/suspension/job/{id*}", Where::Leader, "ns:submit-job", ""},
     "Suspend a job's schedule, or resume it with End.",
     put_suspension,
     {.body = "?{End:boolean Until:string}"}},
};

}  // namespace

std::span<const Route> job_switch_routes() {
    return kJobSwitchRoutes;
}

}  // namespace nl::api
