// Routes that list the waiting jobs, and that pause, stop or retry all children of a parent.
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/jobs/submitter_nodes.h"
#include "api/request_bodies.h"
#include "api/routes.h"
#include "api/runs/held_time.h"
#include "api/runs/queue_rows.h"
#include "api/status.h"
#include "jobspec/step_graph.h"
#include "model/answers/queue_responses.h"
#include "model/runs/steps.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitter.h"
#include "server/evals/parent_gates.h"
#include "server/evals/queue_answers.h"
#include "server/evals/queue_report.h"
#include "state/commands/children.h"
#include "state/queries/attempts.h"
#include "state/queries/items.h"
#include "state/uses.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <tuple>

namespace nl::api {
namespace {

constexpr std::uint64_t kQueueJobsDefault = 100;
constexpr std::uint64_t kQueueJobsMax = 10'000;
/// The most children in one entry of the log.
constexpr std::size_t kChildrenAtOnce = 256;

Outcome read_queue(
    const Request& request,
    const Context& context,
    server::QueueQuery query,
    Response (*respond)(const server::QueueReport&, const Context&)
) {
    const std::string wanted = namespace_of(request);
    for (const model::Namespace& ns : context.state.namespaces()) {
        if (!may_see_queue(context, ns.name)) {
            continue;
        }
        query.readable.insert(ns.name);
        if (wanted == kAllNamespaces || wanted == ns.name) {
            query.namespaces.insert(ns.name);
        }
    }
    return ask_servers(
        {ReadQueue{std::make_shared<const server::QueueQuery>(std::move(query))}},
        [respond](const Context& now, const ServerAnswered& reply) -> Outcome {
            if (!reply.result) {
                return error_response(reply.result.error());
            }
            return respond(reply.queue != nullptr ? *reply.queue : server::QueueReport{}, now);
        }
    );
}

std::string_view standing_of(
    const server::QueuedJob& queued, server::QueueAnswers& answers, const Context& context
) {
    const auto job = context.state.job(queued.namespace_, queued.job_id);
    server::QueueStanding standing = server::QueueStanding::Moving;
    for (const model::Evaluation& eval :
         context.state.evals_of_job(queued.namespace_, queued.job_id)) {
        if (job != nullptr && eval.status == model::EvalStatus::Blocked &&
            !eval.failed_tg_allocs.empty()) {
            standing = answers.of(context.state, *job, eval, context.wall).standing;
        }
    }
    const bool is_held =
        standing == server::QueueStanding::Held || queued.waits_for == server::kWaitsForReserved;
    return standing == server::QueueStanding::Unfit ? "unfit" : is_held ? "held" : "moving";
}

/// Nomad's queues belong to node pools. This is what it says of a pool without one.
Result<Look> pool_queue(const Context&, const Query&) {
    Look look;
    look.response = json_response(R"({"Type":"passthrough"})");
    return look;
}

Outcome list_queued_jobs(const Request& request, const PathValues& path, const Context& context) {
    // Only Nomad's command line sends this, and it expects an object.
    if (request.param("sort")) {
        return reads<pool_queue>(request, path, context);
    }
    NL_TRY(const ReadOptions options, read_options(request));
    if (options.per_page > kQueueJobsMax) {
        return text_response(
            400, fmt::format("per_page is {}, but the limit is {}", options.per_page, kQueueJobsMax)
        );
    }
    return read_queue(
        request,
        context,
        {.namespaces = {},
         .job_id = text_param(request, "job"),
         .limit = options.per_page == 0 ? kQueueJobsDefault : options.per_page},
        [](const server::QueueReport& report, const Context& now) {
            server::QueueAnswers answers;
            PinnedJobs pinned(now);
            std::string json = "[";
            for (server::QueuedJob queued : report.jobs) {
                queued.standing = standing_of(queued, answers, now);
                pinned.explain(queued);
                json += json.size() > 1 ? "," : "";
                wire::append_json(json, queued);
                // The queue itself knows nothing of numbers.
                const auto job = now.state.job(queued.namespace_, queued.job_id);
                if (const std::int64_t number = job ? model::submission_number(*job) : 0) {
                    json.insert(json.size() - 1, fmt::format(",\"Number\":{}", number));
                }
            }
            Response out = json_response(json + "]");
            out.headers.push_back({"X-Nomad-Total", fmt::format("{}", report.total)});
            return out;
        }
    );
}

Outcome list_queue_tenants(
    const Request& request, const PathValues& /*path*/, const Context& context
) {
    return read_queue(request, context, {}, [](const server::QueueReport& report, const Context&) {
        return json_response(wire::to_json(report.tenants));
    });
}

using model::RunningJob;
using model::RunningOnNode;

void add_to_node(const state::AllocView& alloc, RunningOnNode& node) {
    const std::int64_t deadline = deadline_of_alloc(alloc);
    if (node.allocations++ == 0) {
        node.node_name = alloc.node_name();
        node.start_time = alloc.create_time();
        node.deadline = deadline;
    }
    node.start_time = std::min(node.start_time, alloc.create_time());
    node.deadline = node.deadline == 0 || deadline == 0 ? 0 : std::max(node.deadline, deadline);
    const model::AllocatedResources* resources = alloc.own_resources();
    if (resources == nullptr) {
        return;
    }
    node.millicores += state::held_by(*resources).all_millicores();
    for (const auto& [name, task] : resources->tasks) {
        if (task.cpu) {
            const auto& cores =
                task.cpu->item_cores ? task.cpu->item_cores->cores : task.cpu->reserved_cores;
            node.cores.insert(node.cores.end(), cores.begin(), cores.end());
        }
        for (const model::AllocatedDeviceResource& device : task.devices) {
            if (device.type == "gpu") {
                node.gpus.insert(
                    node.gpus.end(), device.device_ids.begin(), device.device_ids.end()
                );
            }
        }
    }
    std::ranges::sort(node.gpus);
    std::ranges::sort(node.cores);
    node.cores.erase(std::ranges::unique(node.cores).begin(), node.cores.end());
}

template <bool WithServices>
Result<Look> running_jobs(const Context& c, const Query& query) {
    std::map<std::pair<std::string_view, std::string_view>, RunningJob> by_job;
    for (const state::AllocView alloc : c.state.allocs()) {
        const model::Job& job = alloc.job();
        if (!alloc.holds_resources() ||
            !(WithServices || model::runs_to_completion(job, alloc.group())) ||
            (query.ns != kAllNamespaces && query.ns != job.namespace_) ||
            !may_see_queue(c, job.namespace_)) {
            continue;
        }
        RunningJob& running = by_job[{job.namespace_, job.id}];
        if (running.allocations++ == 0) {
            const model::ACLToken* token = c.state.acl_token(job.nomad_token_id);
            running.namespace_ = job.namespace_;
            running.job_id = job.id;
            running.number = model::submission_number(job);
            running.submitter_name =
                token != nullptr ? token->name : model::namespace_owner(job.namespace_);
            running.start_time = alloc.create_time();
        }
        running.cpu += state::held_by(alloc).sum.cpu;
        running.memory_mb += alloc.takes().memory_mb;
        running.start_time = std::min(running.start_time, alloc.create_time());
        add_to_node(alloc, running.nodes[alloc.node_id().str()]);
    }
    std::vector<RunningJob> jobs;
    jobs.reserve(by_job.size());
    for (auto& [key, running] : by_job) {
        jobs.push_back(std::move(running));
    }
    std::ranges::stable_sort(jobs, {}, &RunningJob::start_time);
    const std::uint64_t limit =
        query.options.per_page == 0 ? kQueueJobsDefault : query.options.per_page;
    jobs.resize(std::min<std::size_t>(jobs.size(), limit));
    Look look;
    look.response = json_response(wire::to_json(jobs));
    look.response.headers.push_back({"X-Nomad-Total", fmt::format("{}", by_job.size())});
    look.index = waitable_index(c, TableId::Allocs);
    look.keys = {state::watch_table(TableId::Allocs)};
    return look;
}

Outcome list_running_jobs(const Request& request, const PathValues& path, const Context& context) {
    return request.param("services") == "true" ? reads<running_jobs<true>>(request, path, context)
                                               : reads<running_jobs<false>>(request, path, context);
}

// ---- children

/// Adds the child to the command. Returns false if there is nothing to do for it. `eval` is a new
/// evaluation of the child.
using ChildAction =
    bool (*)(const model::Job& child, model::Evaluation eval, const Context&, commands::ChildrenControl&);

bool stop_child(
    const model::Job& child,
    model::Evaluation eval,
    const Context& context,
    commands::ChildrenControl& command
) {
    if (child.stop || child.status == "dead") {
        return false;
    }
    commands::JobDeregister& stop = command.stops.emplace_back();
    stop.namespace_ = child.namespace_;
    stop.job_id = child.id;
    stop.keep_versions = context.agent->job_tracked_versions;
    if (is_scheduled(child)) {
        eval.triggered_by = "job-deregister";
        stop.eval = std::move(eval);
    }
    return true;
}

/// Reopens the steps that did not succeed, and those that depend on them.
bool rerun_failed_steps(
    const model::Job& child, const state::Snapshot& state, commands::ChildrenControl& command
) {
    const model::Run* run = state.run_of_version(child);
    if (run == nullptr || run->state != model::RunState::Failed) {
        return false;
    }
    const jobspec::StepGraph graph(child);
    const auto state_of = [&](std::uint32_t number) {
        const model::RunStep* step = state.run_step(run->id, graph[number].name);
        return step == nullptr ? model::StepState::Waiting : step->state;
    };
    std::vector<std::uint32_t> broken;
    for (std::uint32_t i = 0; i < graph.steps().size(); ++i) {
        if (model::is_broken(state_of(i))) {
            broken.push_back(i);
        }
    }
    commands::RunControl& rerun = command.reruns.emplace_back();
    rerun.run = run->id;
    for (const std::uint32_t i : graph.with_downstream(broken)) {
        rerun.again.push_back(
            {.step = graph[i].name, .whole = state_of(i) != model::StepState::Failed}
        );
    }
    return true;
}

bool reschedule_failed_allocs(
    const model::Job& child, const state::Snapshot& state, commands::ChildrenControl& command
) {
    const std::size_t before = command.retries.items.size();
    for (const state::AllocView& alloc : state::deciding_attempts(state, child)) {
        if (state::is_retryable(alloc)) {
            commands::TransitionItem& item = command.retries.items.emplace_back();
            item.alloc_id = alloc.id();
            item.transition = state::retry_transition(alloc);
        }
    }
    return command.retries.items.size() > before;
}

bool retry_child(
    const model::Job& child,
    model::Evaluation eval,
    const Context& context,
    commands::ChildrenControl& command
) {
    if (child.stop || child.status != "dead" ||
        !(model::is_workflow(child) ? rerun_failed_steps(child, context.state, command)
                                    : reschedule_failed_allocs(child, context.state, command))) {
        return false;
    }
    eval.triggered_by = server::kRetryTrigger;
    if (server::has_parallel_limit(child)) {
        eval.status = model::EvalStatus::Blocked;
        eval.status_description = "waiting for the parent's limit on parallel runs";
    }
    command.retries.evals.push_back(std::move(eval));
    return true;
}

/// Carried from one entry of the log to the next.
struct ChildrenChange {
    std::string ns;
    std::string parent_id;
    ChildAction action{nullptr};
    std::vector<std::string> children{};
    std::size_t next{0};
    std::size_t changed{0};
};

Outcome change_next_children(
    const std::shared_ptr<ChildrenChange>& change, const Context& context, Index index
) {
    commands::ChildrenControl command{.namespace_ = change->ns, .parent_id = change->parent_id};
    std::size_t count = 0;
    for (; change->next < change->children.size() && count < kChildrenAtOnce; ++change->next) {
        if (const auto child = context.state.job(change->ns, change->children[change->next])) {
            model::Evaluation eval = new_eval(*child, "", context);
            eval.id = new_id(context, change->next);
            count += change->action(*child, std::move(eval), context, command) ? 1U : 0U;
        }
    }
    if (count == 0) {
        return write_response(fmt::format("{{\"Children\":{}}}", change->changed), index);
    }
    change->changed += count;
    return propose(command, context, [change](const Context& now, const Applied& applied) {
        return change_next_children(change, now, applied.index);
    });
}

/// `may_be_purged`: the children outlive their parent.
Result<void> check_parent(
    const std::string& ns, const std::string& id, const Context& context, bool may_be_purged
) {
    const auto job = context.state.job(ns, id);
    if (job == nullptr && (!may_be_purged || context.state.jobs_of_parent(ns, id).empty())) {
        return fail(ErrorCode::NotFound, "job not found");
    }
    if (job != nullptr && is_scheduled(*job)) {
        return fail(
            ErrorCode::InvalidArgument,
            "job \"{}\" has no children, because it is neither parameterized nor periodic",
            id
        );
    }
    return {};
}

template <ChildAction Action>
Outcome change_children(const Request& request, const PathValues& path, const Context& context) {
    const std::string ns = namespace_of(request);
    NL_TRY_VOID(check_parent(ns, path[0], context, true));
    std::vector<const model::Job*> children;
    for (const state::JobRow& row : context.state.jobs_of_parent(ns, path[0])) {
        children.push_back(row.job.get());
    }
    // The running children are stopped last, so that no waiting one starts in their place.
    std::ranges::sort(children, {}, [](const model::Job* child) {
        return std::tuple(child->status == "running", child->create_index);
    });
    auto change = std::make_shared<ChildrenChange>(ChildrenChange{ns, path[0], Action});
    for (const model::Job* child : children) {
        change->children.push_back(child->id);
    }
    return change_next_children(change, context, context.state.index());
}

Outcome pause_children(const Request& request, const PathValues& path, const Context& context) {
    const std::string ns = namespace_of(request);
    // The items of an array wait in the queue like the children of a parent.
    const auto job = context.state.job(ns, path[0]);
    if (job == nullptr || job->type != "batch" || !is_scheduled(*job)) {
        NL_TRY_VOID(check_parent(ns, path[0], context, false));
    }
    NL_TRY(const auto& body, optional_body(request));
    return propose(
        commands::ChildrenControl{
            .namespace_ = ns, .parent_id = path[0], .pause = !bool_member(body, "End")
        },
        context,
        [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{}", applied.index);
        }
    );
}

constexpr Route kQueueRoutes[] = {
    {{kGet, "/v1/queue/jobs", Where::Leader, "ns:read-job", "job sort"},
     "List the waiting jobs in order, with what each waits for.",
     list_queued_jobs},
    {{kGet, "/v1/queue/running", Where::Server, "ns:read-job", "services"},
     "List the jobs with running batch work, oldest first.",
     list_running_jobs},
    {{kGet, "/v1/queue/status", Where::Server, "ns:read-job", ""},
     "Say that no node pool has one of Nomad's batch queues.",
     reads<pool_queue>},
    {{kGet, "/v1/queue/tenants", Where::Leader, "ns:read-job", ""},
     "List the waiting and running batch work of each namespace.",
     list_queue_tenants},
    {{kPut, "/v1/job/{id*}/children/pause", Where::Leader, "ns:submit-job|owner", ""},
     "Keep a job's children or an array's items from starting, or resume them with End.",
     pause_children,
     {.body = "?{End:boolean}"}},
    {{kPut, "/v1/job/{id*}/children/stop", Where::Leader, "ns:submit-job|ns:deregister-job", ""},
     "Stop all waiting and running children of a job.",
     change_children<stop_child>,
     {.body = kNoBody}},
    {{kPut, "/v1/job/{id*}/children/retry", Where::Leader, "ns:submit-job", ""},
     "Retry all failed children of a job.",
     change_children<retry_child>,
     {.body = kNoBody}},
};

}  // namespace

std::span<const Route> queue_routes() {
    return kQueueRoutes;
}

}  // namespace nl::api
