// Routes to inspect and control workflow runs. Nomad does not have them.
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/jobs/job_handlers.h"
#include "api/routes.h"
#include "api/runs/recorded_runs.h"
#include "api/runs/run_info.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "jobspec/step_graph.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "state/commands/children.h"
#include "state/commands/run.h"
#include "wire/json.h"

#include <algorithm>
#include <charconv>

namespace nl::api {
namespace {

struct FoundRun {
    std::shared_ptr<const model::Job> job;
    const model::Run* run{nullptr};
};

/// Finds the latest run of the job or the requested version. A run can outlive its job.
FoundRun find_run(
    const Context& c, const std::string& ns, const std::string& id, std::int64_t version
) {
    FoundRun out{.job = c.state.job(ns, id)};
    for (const model::Run& run : c.state.runs_of_job(ns, id)) {
        const bool wanted = version < 0 || run.job_version == static_cast<std::uint64_t>(version);
        if (wanted && may_see_records(c, ns, run.job_create_index) &&
            (out.run == nullptr || out.run->create_index < run.create_index)) {
            out.run = &run;
        }
    }
    if (out.run != nullptr) {
        const auto of_run = c.state.job_version(ns, id, out.run->job_version);
        const bool is_same = of_run != nullptr && of_run->create_index == out.run->job_create_index;
        out.job = is_same ? of_run : nullptr;
    }
    return out;
}

std::int64_t wanted_version(const Request& request) {
    const std::string text = text_param(request, "version");
    std::int64_t version = -1;
    std::from_chars(text.data(), text.data() + text.size(), version);
    return version;
}

Outcome job_run(const Request& request, const PathValues& path, const Context& context) {
    return read(
        request,
        context,
        [ns = namespace_of(request),
         id = path[0],
         version = wanted_version(request)](const Context& c, const ReadOptions&) -> Result<Look> {
            const FoundRun found = find_run(c, ns, id, version);
            if (found.run == nullptr && found.job == nullptr) {
                return missing(c, TableId::Jobs, "job not found");
            }
            if (found.run == nullptr && (version >= 0 || !model::is_workflow(*found.job))) {
                return missing(
                    c,
                    TableId::Jobs,
                    version >= 0
                        ? "this version of the job has no run"
                        : "the job is not a workflow: none of its groups depends on another"
                );
            }
            Look look;
            look.response = json_response(wire::to_json(
                found.run != nullptr ? run_info(c, *found.run, found.job.get())
                                     : planned_run(*found.job)
            ));
            look.index = c.state.table_index({TableId::Runs, TableId::Jobs, TableId::Allocs});
            look.keys = {
                state::watch_of_job(TableId::Runs, ns, id),
                state::watch_of_job(TableId::Allocs, ns, id),
                state::watch_row(TableId::Jobs, ns, id)
            };
            return look;
        }
    );
}

/// Finds the run of the given version, or the latest run by default.
Result<FoundRun> run_to_change(
    const Request& request, const PathValues& path, const Context& c, std::int64_t version = -1
) {
    const std::string ns = namespace_of(request);
    FoundRun found = find_run(c, ns, path[0], version);
    if (found.run == nullptr) {
        return fail(
            ErrorCode::NotFound,
            "job \"{}\" has no run: it does not exist or is not a workflow",
            path[0]
        );
    }
    return found;
}

template <class Command = commands::RunControl>
Outcome control(const Command& command, const Context& context, std::string response) {
    return propose(
        command,
        context,
        [response = std::move(response)](const Context&, const Applied& applied) -> Outcome {
            return write_response(response, applied.index);
        }
    );
}

Outcome run_error_response(const Error& error) {
    return text_response(error.code == ErrorCode::NotFound ? 404 : 400, error.message);
}

Outcome cancel_run(const Request& request, const PathValues& path, const Context& context) {
    const auto found = run_to_change(request, path, context, wanted_version(request));
    if (!found) {
        return run_error_response(found.error());
    }
    const model::Run& run = *found->run;
    if (run.state != model::RunState::Running) {
        return text_response(
            400, fmt::format("the run has already finished ({})", model::to_string(run.state))
        );
    }
    return control({.run = run.id, .cancel = std::min(run.cancelled + 1, 2U)}, context, "{}");
}

Outcome pause_run(const Request& request, const PathValues& path, const Context& context) {
    const auto found = run_to_change(request, path, context);
    if (!found) {
        return run_error_response(found.error());
    }
    const auto body = optional_body(request);
    if (!body) {
        return error_response(400, body.error());
    }
    const bool ends = bool_member(*body, "End");
    const commands::RunControl pause{.run = found->run->id, .pause = !ends};
    const auto job = context.state.job(found->run->namespace_, found->run->job_id);
    // The only step of a submitted array has already started, so the queue must hold its items.
    const bool holds_items = job != nullptr && model::submission_of(*job).is_submitted &&
                             job->parent_id.empty() && job->task_groups.size() == 1 &&
                             (ends || job->status != "dead");
    if (!holds_items) {
        return control(pause, context, "{}");
    }
    return control(
        commands::ChildrenControl{
            .namespace_ = job->namespace_, .parent_id = job->id, .pause = !ends, .reruns = {pause}
        },
        context,
        "{}"
    );
}

struct AgainRequest {
    /// A list of names.
    Value steps;
    bool all = false;
    /// If true, downstream steps are not rerun.
    bool only = false;
    bool dry_run = false;
    /// If true, a cancelled or named step keeps its successful allocations, as a failed one does.
    bool keep_succeeded = false;
    NL_FIELDS(AgainRequest, (1, steps), (2, all), (3, only), (4, dry_run), (5, keep_succeeded))
};

/// Selects the steps to rerun: the named or unsuccessful steps, and those downstream.
Result<std::vector<std::uint32_t>> steps_to_rerun(
    const AgainRequest& body,
    const jobspec::StepGraph& graph,
    const FoundRun& found,
    const Context& context
) {
    std::vector<std::uint32_t> chosen;
    if (const Value::List* names = body.steps.as_list()) {
        for (const Value& name : *names) {
            const std::string text = name.as_string() != nullptr ? *name.as_string() : "";
            const auto step = graph.find(text);
            if (!step) {
                return fail(ErrorCode::InvalidArgument, "step \"{}\" not found", text);
            }
            chosen.push_back(*step);
        }
    }
    if (chosen.empty()) {
        for (std::uint32_t i = 0; i < graph.steps().size(); ++i) {
            const model::RunStep* step = context.state.run_step(found.run->id, graph[i].name);
            if (body.all || (step != nullptr && model::is_broken(step->state))) {
                chosen.push_back(i);
            }
        }
    }
    if (chosen.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "no step failed in this run; specify the steps to rerun, or rerun all"
        );
    }
    return body.only ? chosen : graph.with_downstream(chosen);
}

/// Returns true if the job's time limit is longer than members may now ask for.
bool exceeds_team_run_time(const model::Job& job, const Context& context) {
    const Duration longest = context.state.cluster_meta().team_max_run_time;
    return longest.ns > 0 &&
           std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
               const Duration limit = group.max_run_duration.value_or(Duration{});
               return limit.ns <= 0 || limit > longest;
           });
}

Outcome run_again(const Request& request, const PathValues& path, const Context& context) {
    const auto found = run_to_change(request, path, context);
    if (!found) {
        return run_error_response(found.error());
    }
    auto object = optional_body(request);
    if (!object) {
        return error_response(400, object.error());
    }
    const auto body = body_as<AgainRequest>(std::move(*object));
    const auto newest = context.state.job(found->run->namespace_, found->run->job_id);
    if (found->job == nullptr || newest == nullptr || newest->stop ||
        newest->version != found->run->job_version) {
        return text_response(
            400,
            fmt::format(
                "job \"{}\" was stopped or changed since this run: register it to run it again",
                path[0]
            )
        );
    }
    // A rerun registers nothing, so it would escape a limit that was set after the submission.
    if (caller_of(context).member && exceeds_team_run_time(*newest, context)) {
        return text_response(
            400,
            fmt::format(
                "job \"{0}\" may run longer than the team's limit: run it again with "
                "`nomad-lite job submit -resume {0}`",
                path[0]
            )
        );
    }
    const jobspec::StepGraph graph(*found->job);
    const auto steps = steps_to_rerun(body, graph, *found, context);
    if (!steps) {
        return run_error_response(steps.error());
    }
    commands::RunControl command{.run = found->run->id};
    model::RunAgainInfo response;
    response.job_version = found->run->job_version;
    const bool is_chosen = !body.steps.is_null() || body.all;
    const Value::List named =
        body.steps.as_list() != nullptr ? *body.steps.as_list() : Value::List();
    std::int64_t repeated = 0;
    for (std::uint32_t i = 0; i < graph.steps().size(); ++i) {
        const std::string& name = graph[i].name;
        if (!std::ranges::binary_search(*steps, i)) {
            response.kept.push_back(name);
            continue;
        }
        const model::RunStep* step = context.state.run_step(found->run->id, name);
        if (step != nullptr && !model::is_over(step->state)) {
            return text_response(
                400, fmt::format("step \"{}\" is {}", name, model::to_string(step->state))
            );
        }
        response.steps.push_back(name);
        // If a step failed partially, keep its successful allocations.
        const bool may_keep =
            !is_chosen || (body.keep_succeeded && std::ranges::contains(named, Value(name)));
        const bool keeps = may_keep && step != nullptr &&
                           (step->state == model::StepState::Failed ||
                            (body.keep_succeeded && step->state == model::StepState::Stopped));
        command.again.push_back({.step = name, .whole = !keeps});
        repeated += !keeps && step != nullptr && step->count > 1 ? step->done : 0;
    }
    std::string json = wire::to_json(response);
    if (body.dry_run) {
        json.insert(json.size() - 1, fmt::format(",\"RepeatedItems\":{}", repeated));
        return json_response(json);
    }
    return control(std::move(command), context, json);
}

constexpr Route kJobStepRoutes[] = {
    {{kGet, "/v1/job/{id*}/run", Where::Server, "ns:read-job", "version"},
     "Read a workflow run and its steps. The default is the latest run.",
     job_run},
    {{kPut, "/v1/job/{id*}/run/again", Where::Leader, "ns:submit-job|owner", ""},
     "Rerun the failed or named steps of a workflow, and their downstream steps.",
     run_again},
    {{kPut, "/v1/job/{id*}/run/cancel", Where::Leader, "ns:submit-job|owner", "version"},
     "Cancel a run except for its cleanup steps. A second request also cancels those.",
     cancel_run},
    {{kPut, "/v1/job/{id*}/run/pause", Where::Leader, "ns:submit-job|owner", ""},
     "Pause a run so that no new steps start, or resume it with End.",
     pause_run},
    {{kPut, "/v1/job/{id*}/items/reusable", Where::Leader, "ns:read-job", ""},
     "List the inputs that would not run if an array were resumed with these inputs.",
     plan_job_items,
     {.body = "{Inputs:[]string}"}},
    {{kPut, "/v1/job/{id*}/items/cancel", Where::Leader, "ns:submit-job|ns:deregister-job", ""},
     "Cancel waiting or running items of an array.",
     cancel_job_items,
     {.body = "{Inputs:[]string Indexes:[]integer}"}},
    {{kPut, "/v1/job/{id*}/items/requeue", Where::Leader, "ns:alloc-lifecycle", ""},
     "Stop running items of a batch job, and start them again without using an attempt.",
     requeue_job_items,
     {.body = "{Inputs:[]string Indexes:[]integer}"}},
    {{kPut, "/v1/job/{id*}/time-limit", Where::Leader, "ns:submit-job|owner", ""},
     "Change the time limit of a job that runs as its submitter, also for its running items.",
     set_submission_time_limit,
     {.body = "{MaxRunDuration:integer}"}},
    {{kGet, "/v1/submissions", Where::Server, "ns:read-job", "number active since"},
     "List the jobs that run as their submitter, with their numbers, labels and items.",
     list_submissions},
    {{kPut, "/v1/job/{id*}/backfill", Where::Leader, "ns:submit-job", ""},
     "Create the missing launches of a periodic job in a date range.",
     backfill},
};

}  // namespace

std::span<const Route> job_step_routes() {
    return kJobStepRoutes;
}

}  // namespace nl::api
