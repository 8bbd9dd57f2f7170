// Routes that read allocations, evaluations and deployments.
#include "api/handling/shown_alloc.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/listing.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/answers/answers.h"
#include "sched/reconcile/reconcile.h"
#include "server/updates/rollback.h"
#include "state/commands/alloc.h"
#include "state/commands/deployment.h"
#include "state/queries/sticky_disks.h"
#include "wire/json.h"

namespace nl::api {
namespace {

using policy::ObjectKind;

Outcome list_allocations(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& stubs, alloc_stub_options(request));
    return read(
        request,
        context,
        [ns = namespace_of(request),
         stubs](const Context& c, const ReadOptions& options) -> Result<Look> {
            NL_TRY_VOID(check_uuid_prefix(options.prefix, "alloc"));
            auto allocs = views(
                options.prefix.empty() ? c.state.allocs()
                                       : c.state.allocs_with_prefix(options.prefix)
            );
            std::erase_if(allocs, [&](const state::AllocView& alloc) {
                return !visible(c, ns, {ObjectKind::Allocation, alloc.namespace_()});
            });
            NL_TRY(Look look, list_allocs(std::move(allocs), options, stubs));
            look.index = c.state.table_index(TableId::Allocs);
            look.keys = {watch_list(TableId::Allocs, ns)};
            return look;
        }
    );
}

Result<Look> get_allocation(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "alloc"));
    const auto alloc = c.state.alloc(id);
    if (!alloc) {
        return missing(c, TableId::Allocs, "alloc not found");
    }
    return Look{
        json_response(wire::to_json(shown_alloc(*alloc, c.state))),
        alloc->modify_index(),
        {state::watch_row(TableId::Allocs, id)},
        {}
    };
}

Outcome stop(const Request& request, const PathValues& path, const Context& context) {
    const auto no_delay = flag(request, "no_shutdown_delay");
    const auto reschedule = flag(request, "reschedule");
    // Ours: with replace=false nothing takes its place until the job changes.
    const std::string replace = text_param(request, "replace");
    if (!replace.empty() && replace != "true" && replace != "false") {
        return text_response(400, "replace must be true or false");
    }
    const auto id = path_uuid(path[0], "alloc");
    if (!no_delay || !reschedule || !id) {
        return error_response(
            !id ? id.error() : (!no_delay ? no_delay.error() : reschedule.error())
        );
    }
    const auto alloc = context.state.alloc(*id);
    if (!alloc) {
        return text_response(404, "allocation not found");
    }
    const auto job = context.state.job(alloc->namespace_(), alloc->job_id());
    model::Evaluation eval = new_eval(job ? *job : alloc->job(), "alloc-stop", context);
    if (job) {
        eval.job_modify_index = job->modify_index;
    }
    commands::AllocDesiredTransition command;
    command.items.resize(1);
    command.items[0].alloc_id = *id;
    command.items[0].transition.migrate = !*reschedule;
    command.items[0].transition.reschedule = *reschedule;
    command.items[0].transition.no_shutdown_delay = *no_delay;
    if (replace == "false") {
        command.items[0].transition.migrate = true;
        command.items[0].transition.migrate_disable_placement = true;
    }
    NL_TRY(const bool abandons_disk, flag(request, "abandon_disk"));
    if (abandons_disk) {
        if (state::disk_owned_by(context.state, *id) == nullptr) {
            return text_response(400, "the allocation has no sticky disk to abandon");
        }
        command.items[0].transition.abandon_disk = true;
        // A failed allocation is replaced at once, whatever its reschedule policy has left.
        command.items[0].transition.force_reschedule = true;
    }
    command.evals = {eval};
    return propose(command, context, [eval_id = eval.id](const Context&, const Applied& applied) {
        return write_response(wire::to_json(model::AllocStopResponse{eval_id}), applied.index);
    });
}

Result<Look> services(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "alloc"));
    if (!c.state.alloc(id)) {
        return missing(c, TableId::Allocs, "allocation not found");
    }
    std::vector<const model::ServiceRegistration*> rows;
    for (const auto& service : c.state.services_of_alloc(id)) {
        rows.push_back(&service);
    }
    NL_TRY(
        Look look,
        list_page(
            rows,
            query.options,
            TokenKind::Text,
            [](const auto* s) { return SortToken{0, s->namespace_ + "." + s->id}; },
            [](const auto* s, auto only) { return wire::to_value(*s, only); },
            [](std::string& out, const auto* s) { wire::append_json(out, *s); }
        )
    );
    look.index = waitable_index(c, TableId::Services);
    look.keys = {state::watch_table(TableId::Services)};
    return look;
}

// ---- evaluations

Outcome list_evals(const Request& request, const PathValues&, const Context& context) {
    const std::string status = text_param(request, "status");
    const std::string job = text_param(request, "job");
    if (!text_param(request, "filter").empty() && (!status.empty() || !job.empty())) {
        return text_response(400, "Filter expression cannot be used with other filter parameters");
    }
    return read(
        request,
        context,
        [ns = namespace_of(request),
         status,
         job](const Context& c, const ReadOptions& options) -> Result<Look> {
            NL_TRY_VOID(check_uuid_prefix(options.prefix, "eval"));
            std::vector<const model::Evaluation*> rows;
            const auto range = options.prefix.empty() ? c.state.evals()
                                                      : c.state.evals_with_prefix(options.prefix);
            for (const auto& eval : range) {
                if (visible(c, ns, {ObjectKind::Evaluation, eval.namespace_}) &&
                    (job.empty() || eval.job_id == job) &&
                    (status.empty() || model::to_string(eval.status) == status)) {
                    rows.push_back(&eval);
                }
            }
            NL_TRY(Look look, list_by_creation(std::move(rows), options));
            look.index = c.state.table_index(TableId::Evals);
            look.keys = {watch_list(TableId::Evals, ns)};
            return look;
        }
    );
}

Outcome count_evals(const Request& request, const PathValues&, const Context& context) {
    return read_envelope(
        request,
        context,
        [ns = namespace_of(request)](const Context& c, const ReadOptions& options) -> Result<Look> {
            NL_TRY_VOID(check_uuid_prefix(options.prefix, "eval"));
            NL_TRY(const RowFilter filter, list_filter(options));
            std::size_t count = 0;
            const auto range = options.prefix.empty() ? c.state.evals()
                                                      : c.state.evals_with_prefix(options.prefix);
            for (const auto& eval : range) {
                if (visible(c, ns, {ObjectKind::Evaluation, eval.namespace_})) {
                    NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                               return wire::to_value(eval, only);
                           }));
                    count += takes ? 1 : 0;
                }
            }
            return Look{
                json_response(fmt::format("{{\"Count\":{}}}", count)),
                c.state.table_index(TableId::Evals),
                {watch_list(TableId::Evals, ns)},
                {}
            };
        }
    );
}

model::EvaluationStub eval_stub(const model::Evaluation& eval) {
    return {
        .id = eval.id,
        .namespace_ = eval.namespace_,
        .priority = eval.priority,
        .type = eval.type,
        .triggered_by = eval.triggered_by,
        .job_id = eval.job_id,
        .node_id = eval.node_id,
        .deployment_id = eval.deployment_id,
        .status = eval.status,
        .status_description = eval.status_description,
        .wait_until = eval.wait_until,
        .next_eval = eval.next_eval,
        .previous_eval = eval.previous_eval,
        .blocked_eval = eval.blocked_eval,
        .create_index = eval.create_index,
        .modify_index = eval.modify_index,
        .create_time = eval.create_time,
        .modify_time = eval.modify_time,
    };
}

/// Evaluations that led to this one or followed from it, at most this many.
constexpr std::size_t kRelatedEvalsMax = 256;

std::vector<model::EvaluationStub> related_evals(const Context& c, const model::Evaluation& eval) {
    std::vector<Uuid> todo{eval.id};
    std::vector<model::EvaluationStub> out;
    std::vector<Uuid> seen{eval.id};
    while (!todo.empty() && out.size() < kRelatedEvalsMax) {
        const auto* at = c.state.eval(todo.back());
        todo.pop_back();
        if (at == nullptr) {
            continue;
        }
        if (at->id != eval.id) {
            out.push_back(eval_stub(*at));
        }
        for (const Uuid& next : {at->next_eval, at->previous_eval, at->blocked_eval}) {
            if (!next.is_nil() && std::ranges::find(seen, next) == seen.end()) {
                seen.push_back(next);
                todo.push_back(next);
            }
        }
    }
    return out;
}

Outcome get_eval(const Request& request, const PathValues& path, const Context& context) {
    const bool related = flag(request, "related").value_or(false);
    return read(
        request,
        context,
        [text = path[0], related](const Context& c, const ReadOptions&) -> Result<Look> {
            NL_TRY(const Uuid id, path_uuid(text, "failed to lookup eval: eval"));
            const auto* eval = c.state.eval(id);
            if (eval == nullptr) {
                return missing(c, TableId::Evals, "eval not found");
            }
            std::string json;
            if (related) {
                model::Evaluation copy = *eval;
                copy.related_evals = related_evals(c, *eval);
                json = wire::to_json(copy);
            } else {
                json = wire::to_json(*eval);
            }
            return Look{
                json_response(std::move(json)),
                eval->modify_index,
                {state::watch_row(TableId::Evals, id)},
                {}
            };
        }
    );
}

Result<Look> eval_allocations(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, ""));
    ReadOptions whole = query.options;
    whole.prefix.clear();
    NL_TRY(Look look, list_allocs(views(c.state.allocs_of_eval(id)), whole, {}));
    look.index = c.state.table_index(TableId::Allocs);
    look.keys = {state::watch_of_eval(TableId::Allocs, id)};
    return look;
}

// ---- deployments

Result<Look> list_deployments(const Context& c, const Query& query) {
    NL_TRY_VOID(check_uuid_prefix(query.options.prefix, ""));
    std::vector<const model::Deployment*> rows;
    const auto range = query.options.prefix.empty()
                           ? c.state.deployments()
                           : c.state.deployments_with_prefix(query.options.prefix);
    for (const auto& deployment : range) {
        if (visible(c, query.ns, {ObjectKind::Deployment, deployment.namespace_})) {
            rows.push_back(&deployment);
        }
    }
    NL_TRY(Look look, list_by_creation(std::move(rows), query.options));
    look.index = c.state.table_index(TableId::Deployments);
    look.keys = {watch_list(TableId::Deployments, query.ns)};
    return look;
}

Result<Look> get_deployment(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "deployment"));
    const auto* deployment = c.state.deployment(id);
    if (deployment == nullptr) {
        return missing(c, TableId::Deployments, "deployment not found");
    }
    return Look{
        json_response(wire::to_json(*deployment)),
        deployment->modify_index,
        {state::watch_row(TableId::Deployments, id)},
        {}
    };
}

Result<Look> deployment_allocations(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, ""));
    ReadOptions whole = query.options;
    whole.prefix.clear();
    NL_TRY(Look look, list_allocs(views(c.state.allocs_of_deployment(id)), whole, {}));
    look.index = c.state.table_index(TableId::Allocs);
    look.keys = {state::watch_of_deployment(TableId::Allocs, id)};
    return look;
}

struct DeploymentRequest {
    std::string deployment_id;
    bool pause = false;
    /// Of a promotion: all groups, or those named.
    bool all = false;
    std::vector<std::string> groups;
    std::vector<std::string> healthy_allocation_ids;
    std::vector<std::string> unhealthy_allocation_ids;
    /// The caller fails the deployment because of its instances, and does not reject its version.
    bool may_recover = false;
    NL_FIELDS(
        DeploymentRequest,
        (1, deployment_id),
        (2, pause),
        (3, all),
        (4, groups),
        (5, healthy_allocation_ids),
        (6, unhealthy_allocation_ids),
        (7, may_recover)
    )
};

/// What a write to a deployment works on.
struct DeploymentTarget {
    const model::Deployment* deployment;
    std::shared_ptr<const model::Job> job;
    DeploymentRequest body;
};
std::expected<DeploymentTarget, Response> deployment_target(
    const Request& request, const PathValues& path, const Context& context, bool needs_body
) {
    auto object = needs_body ? body_object(request) : optional_body(request);
    if (!object) {
        return std::unexpected(error_response(object.error()));
    }
    auto body = body_as<DeploymentRequest>(std::move(*object));
    if (needs_body) {
        const std::string& named = body.deployment_id;
        if (named.empty()) {
            return std::unexpected(text_response(400, "DeploymentID must be specified"));
        }
        if (named != path[0]) {
            return std::unexpected(text_response(400, "Deployment ID does not match"));
        }
    }
    const auto id = path_uuid(path[0], "deployment");
    if (!id) {
        return std::unexpected(error_response(id.error()));
    }
    const auto* deployment = context.state.deployment(*id);
    if (deployment == nullptr) {
        return std::unexpected(text_response(404, "deployment not found"));
    }
    return DeploymentTarget{
        deployment, context.state.job(deployment->namespace_, deployment->job_id), std::move(body)
    };
}

Box<model::Evaluation> deployment_eval(const DeploymentTarget& target, const Context& context) {
    if (target.job == nullptr) {
        return {};
    }
    model::Evaluation eval = new_eval(*target.job, "deployment-watcher", context);
    eval.deployment_id = target.deployment->id;
    return eval;
}

Answering deployment_answer(
    const Box<model::Evaluation>& eval, std::optional<std::uint64_t> reverted = {}
) {
    return [id = eval ? eval->id : Uuid{},
            reverted](const Context&, const Applied& applied) -> Outcome {
        model::DeploymentUpdateResponse out;
        out.eval_id = id;
        out.eval_create_index = id.is_nil() ? Index(0) : applied.index;
        out.deployment_modify_index = applied.index;
        if (reverted) {
            out.reverted_job_version = static_cast<std::int64_t>(*reverted);
        }
        return write_response(wire::to_json(out), applied.index);
    };
}

/// The deployment has failed, but its job was changed at the same time and is left as it is.
Outcome without_rollback(const Context& context, const Applied& applied) {
    if (applied.result.error().code == ErrorCode::Conflict) {
        return deployment_answer({})(context, applied);
    }
    return error_response(500, applied.result.error());
}

Outcome fail_deployment(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto target, deployment_target(request, path, context, false));
    if (!model::is_active(target.deployment->status)) {
        return text_response(500, "can't fail terminal deployment");
    }
    commands::DeploymentStatusSet command;
    command.update.deployment_id = target.deployment->id;
    command.update.status = model::DeploymentStatus::Failed;
    command.update.may_recover = target.body.may_recover;
    const bool reverts = std::ranges::any_of(target.deployment->task_groups, [](const auto& g) {
        return g.second.auto_revert;
    });
    auto rollback = server::plan_rollback(
        context.state, *target.deployment, "Deployment marked as failed", reverts
    );
    command.update.status_description = std::move(rollback.description);
    std::optional<std::uint64_t> reverted;
    if (rollback.job != nullptr) {
        reverted = rollback.job->version;
        command.rollback = commands::JobRegister{
            .job = std::move(rollback.job),
            .enforce_index = true,
            .check_index = rollback.check_index,
            .keep_versions = context.agent->job_tracked_versions
        };
    }
    command.eval = deployment_eval(target, context);
    return propose(command, context, deployment_answer(command.eval, reverted), without_rollback);
}

Outcome pause_deployment(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto target, deployment_target(request, path, context, true));
    const bool pause = target.body.pause;
    if (!model::is_active(target.deployment->status)) {
        return text_response(
            500, pause ? "can't pause terminal deployment" : "can't resume terminal deployment"
        );
    }
    commands::DeploymentStatusSet command;
    command.update.deployment_id = target.deployment->id;
    command.update.status =
        pause ? model::DeploymentStatus::Paused : model::DeploymentStatus::Running;
    command.update.status_description = pause ? "Deployment is paused" : "Deployment is running";
    if (!pause) {
        command.eval = deployment_eval(target, context);
    }
    return propose(command, context, deployment_answer(command.eval));
}

Outcome promote_deployment(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto target, deployment_target(request, path, context, true));
    if (!model::is_active(target.deployment->status)) {
        return text_response(500, "can't promote terminal deployment");
    }
    const bool canaries = std::ranges::any_of(target.deployment->task_groups, [](const auto& g) {
        return g.second.desired_canaries > 0 && !g.second.promoted;
    });
    if (!canaries) {
        return text_response(500, "no canaries to promote");
    }
    commands::DeploymentPromote command;
    command.deployment_id = target.deployment->id;
    if (!target.body.all) {
        command.groups = target.body.groups;
    }
    command.eval = deployment_eval(target, context);
    return propose(command, context, deployment_answer(command.eval));
}

Result<std::vector<Uuid>> parse_ids(const std::vector<std::string>& texts) {
    std::vector<Uuid> ids;
    for (const std::string& text : texts) {
        NL_TRY(const Uuid id, Uuid::parse(text));
        ids.push_back(id);
    }
    return ids;
}

Outcome set_health(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto target, deployment_target(request, path, context, true));
    commands::DeploymentAllocHealth command;
    command.deployment_id = target.deployment->id;
    NL_TRY(command.healthy, parse_ids(target.body.healthy_allocation_ids));
    NL_TRY(command.unhealthy, parse_ids(target.body.unhealthy_allocation_ids));
    if (command.healthy.empty() && command.unhealthy.empty()) {
        return text_response(500, "must specify at least one healthy/unhealthy allocation ID");
    }
    if (!model::is_active(target.deployment->status)) {
        return text_response(500, "can't set health of allocations for a terminal deployment");
    }
    std::optional<std::uint64_t> reverted;
    if (!command.unhealthy.empty()) {
        // An operator's word ends the deployment at once.
        const bool reverts = std::ranges::any_of(command.unhealthy, [&](const Uuid& id) {
            const auto alloc = context.state.alloc(id);
            const auto& groups = target.deployment->task_groups;
            const auto group = alloc ? groups.find(alloc->task_group()) : groups.end();
            return group != groups.end() && group->second.auto_revert;
        });
        auto rollback = server::plan_rollback(
            context.state, *target.deployment, "Failed due to unhealthy allocations", reverts
        );
        command.update = model::DeploymentStatusUpdate{
            target.deployment->id, model::DeploymentStatus::Failed, std::move(rollback.description)
        };
        if (rollback.job != nullptr) {
            reverted = rollback.job->version;
            command.rollback = commands::JobRegister{
                .job = std::move(rollback.job),
                .enforce_index = true,
                .check_index = rollback.check_index,
                .keep_versions = context.agent->job_tracked_versions
            };
        }
    }
    command.eval = deployment_eval(target, context);
    return propose(command, context, deployment_answer(command.eval, reverted), without_rollback);
}

Outcome unblock_deployment(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto target, deployment_target(request, path, context, true));
    if (!model::is_active(target.deployment->status)) {
        return text_response(500, "can't unblock terminal deployment");
    }
    const model::Deployment& deployment = *target.deployment;
    commands::DeploymentStatusSet command;
    command.update.deployment_id = deployment.id;
    if (deployment.status == model::DeploymentStatus::Pending) {
        // It begins without waiting for its turn.
        command.update.status = model::DeploymentStatus::Running;
        command.update.status_description = sched::running_description(deployment);
    } else if (model::is_in_place(deployment.status)) {
        command.update.status = model::DeploymentStatus::Successful;
        command.update.status_description = "Deployment completed successfully";
    } else {
        // It waits for no other region, and goes on as it was.
        return write_response(
            wire::to_json(model::DeploymentUpdateResponse{}), context.state.index()
        );
    }
    command.eval = deployment_eval(target, context);
    return propose(command, context, deployment_answer(command.eval));
}

constexpr Route kAllocRoutes[] = {
    {{kGet, "/v1/allocations", Where::Server, "ns:read-job", "resources task_states sort"},
     "List allocations.",
     list_allocations,
     {.answer = "[]AllocListStub", .timer = "alloc.list"}},
    {{kPut,
      "/v1/allocation/{id}/stop",
      Where::Leader,
      "alloc:alloc-lifecycle",
      "no_shutdown_delay reschedule replace abandon_disk"},
     "Stop and replace an allocation.",
     stop,
     {.answer = "AllocStopResponse", .timer = "alloc.stop"}},
    {{kGet, "/v1/allocation/{id}/services", Where::Server, "alloc:read-job", ""},
     "List an allocation's services.",
     reads<services>,
     {.answer = "[]ServiceRegistration"}},
    {{kGet, "/v1/allocation/{id}", Where::Server, "alloc:read-job", ""},
     "Read an allocation.",
     reads<get_allocation>,
     {.answer = "Allocation", .timer = "alloc.get_alloc"}},

    {{kGet, "/v1/evaluations", Where::Server, "ns:read-job", "status job"},
     "List evaluations.",
     list_evals,
     {.answer = "[]Evaluation", .timer = "eval.list"}},
    {{kGet, "/v1/evaluations/count", Where::Server, "ns:read-job", ""},
     "Count evaluations.",
     count_evals},
    {{kGet, "/v1/evaluation/{id}/allocations", Where::Server, "eval:read-job", ""},
     "List an evaluation's allocations.",
     reads<eval_allocations>,
     {.answer = "[]AllocListStub", .timer = "eval.allocations"}},
    {{kGet, "/v1/evaluation/{id}", Where::Server, "eval:read-job", "related"},
     "Read an evaluation.",
     get_eval,
     {.answer = "Evaluation", .timer = "eval.get_eval"}},

    {{kGet, "/v1/deployments", Where::Server, "ns:read-job", ""},
     "List deployments.",
     reads<list_deployments>,
     {.answer = "[]Deployment", .timer = "deployment.list"}},
    {{kGet, "/v1/deployment/allocations/{id}", Where::Server, "deployment:read-job", ""},
     "List a deployment's allocations.",
     reads<deployment_allocations>,
     {.answer = "[]AllocListStub", .timer = "deployment.allocations"}},
    {{kPut,
      "/v1/deployment/fail/{id}",
      Where::Leader,
      "deployment:submit-job|deployment:fail-deployment",
      ""},
     "Fail a deployment.",
     fail_deployment,
     {.answer = "DeploymentUpdateResponse", .timer = "deployment.fail"}},
    {{kPut,
      "/v1/deployment/pause/{id}",
      Where::Leader,
      "deployment:submit-job|deployment:pause-deployment",
      ""},
     "Pause or resume a deployment.",
     pause_deployment,
     {.answer = "DeploymentUpdateResponse", .timer = "deployment.pause"}},
    {{kPut,
      "/v1/deployment/promote/{id}",
      Where::Leader,
      "deployment:submit-job|deployment:promote-deployment",
      ""},
     "Promote canaries.",
     promote_deployment,
     {.answer = "DeploymentUpdateResponse", .timer = "deployment.promote"}},
    {{kPut,
      "/v1/deployment/allocation-health/{id}",
      Where::Leader,
      "deployment:submit-job|deployment:set-alloc-health-deployment",
      ""},
     "Set the health of allocations.",
     set_health,
     {.answer = "DeploymentUpdateResponse", .timer = "deployment.set_alloc_health"}},
    {{kPut,
      "/v1/deployment/unblock/{id}",
      Where::Leader,
      "deployment:submit-job|deployment:unblock-deployment",
      ""},
     "Unblock a deployment.",
     unblock_deployment,
     {.answer = "DeploymentUpdateResponse", .timer = "deployment.unblock"}},
    {{kGet, "/v1/deployment/{id}", Where::Server, "deployment:read-job", ""},
     "Read a deployment.",
     reads<get_deployment>,
     {.answer = "Deployment", .timer = "deployment.get_deployment"}},
};

}  // namespace

std::span<const Route> allocation_routes() {
    return kAllocRoutes;
}

}  // namespace nl::api
