// Commands that list the runs of batch jobs and workflows, and control a workflow's run.
#include "base/byte_size.h"
#include "cli/context.h"
#include "cli/follow/monitor.h"
#include "cli/job/job_source.h"
#include "cli/requests/decode.h"
#include "cli/requests/lookup.h"
#include "cli/runs/queue.h"
#include "cli/runs/run_view.h"
#include "cli/runs/since.h"
#include "cli/runs/usage_totals.h"
#include "cli/submit/read_submission.h"
#include "model/allocation/alloc_list_stub.h"
#include "model/answers/overview.h"
#include "model/answers/run_responses.h"

#include <algorithm>
#include <map>

namespace nl::cli {

namespace {

constexpr std::int64_t kSecond = 1'000'000'000;

std::string whole_seconds_of(const model::JobRun& run) {
    return run.start_time == 0 || run.end_time == 0
               ? ""
               : short_duration(Duration{(run.end_time - run.start_time) / kSecond * kSecond});
}

/// Prints what the runs have used, by namespace and user.
void print_run_totals(Context& context, const std::vector<model::JobRun>& runs) {
    struct Totals {
        std::int64_t runs{0};
        std::int64_t failed{0};
        std::int64_t allocs{0};
        /// In seconds, so that no sum overflows.
        double cpu_time{0};
        std::int64_t peak_memory_bytes{0};
    };
    std::map<std::pair<std::string, std::string>, Totals> by_user;
    for (const model::JobRun& run : runs) {
        Totals& totals = by_user[{run.namespace_, run.submitter_name}];
        const std::string& status = run.status;
        ++totals.runs;
        totals.failed += status == "failed" || status == "lost" ? 1 : 0;
        totals.allocs += run.allocs;
        totals.cpu_time += run.cpu_time.seconds();
        totals.peak_memory_bytes = std::max(totals.peak_memory_bytes, run.peak_memory_bytes);
    }
    std::vector<Row> rows{
        {"Namespace", "User", "Runs", "Failed", "Allocations", "CPU Seconds", "Peak Memory"}
    };
    for (const auto& [key, totals] : by_user) {
        rows.push_back(
            {key.first,
             key.second,
             fmt::to_string(totals.runs),
             fmt::to_string(totals.failed),
             fmt::to_string(totals.allocs),
             fmt::format("{:.1f}", totals.cpu_time),
             binary_size(static_cast<std::uint64_t>(totals.peak_memory_bytes))}
        );
    }
    context.ui().section("Totals");
    context.ui().line(table(rows, "-"));
}

Result<int> run_job_runs(Context& context, Api& api) {
    Query query{{"history", "true"}};
    if (const std::string job = context.argument(0); !job.empty()) {
        const auto found = find_job(context, api, job);
        // The records of a job outlast it.
        if (!found &&
            !api.probe({"runs"}, {{"job", job}, {"history", "true"}, {"per_page", "1"}})) {
            return std::unexpected(found.error());
        }
        query.emplace_back("job", found ? found->id : job);
    }
    if (context.on("failed")) {
        query.emplace_back("filter", "Status == \"failed\" or Status == \"lost\"");
    }
    WallTime since;
    if (!context.text("since").empty()) {
        NL_TRY(since, parse_since_flag(context));
        query.emplace_back("since", to_rfc3339(since));
    } else if (context.on("usage")) {
        // Without a start, the servers list only the newest of the recorded runs.
        query.emplace_back("since", to_rfc3339(WallTime{kSecond}));
    }
    if (context.on("usage") && context.arguments().empty() && !context.flags().given("namespace")) {
        query.emplace_back("namespace", "*");
    }
    NL_TRY_OR(const Value runs, api.get({"runs"}, std::move(query)), "Error listing runs");
    const Value::List& shown = Doc(runs).list();
    if (context.on("usage")) {
        return print_usage_totals(context, shown);
    }
    if (context.wants_object()) {
        return context.print_object(shown);
    }
    if (shown.empty()) {
        context.line("No runs");
        return 0;
    }
    std::vector<Row> rows{{"Job", "Version", "Status", "Trigger", "Submitted", "Took", "Exit Code"}
    };
    NL_TRY_OR(const auto all, decode_rows<model::JobRun>(Value(shown)), "Error listing runs");
    // Without ACLs, runs have no user.
    const bool has_users = std::ranges::any_of(all, [](const model::JobRun& run) {
        return !run.submitter_name.empty();
    });
    if (has_users) {
        rows.front().emplace_back("User");
    }
    const auto is_waiting = [](Doc run) { return run["Status"].text() == "pending"; };
    NL_TRY_OR(
        const auto listed,
        decode_rows<model::JobRun>(Value(without_long_backlog(context, shown, is_waiting, "all"))),
        "Error listing runs"
    );
    for (const model::JobRun& run : listed) {
        rows.push_back(
            {run.id,
             fmt::to_string(run.job_version),
             run.outcome.empty() ? run.status : run.outcome,
             run.trigger,
             context.time(WallTime{run.submit_time}),
             whole_seconds_of(run),
             run.exit_code ? fmt::to_string(*run.exit_code) : ""}
        );
        if (has_users) {
            rows.back().push_back(run.submitter_name);
        }
    }
    context.ui().line(table(rows, "-"));
    if (!since.is_zero()) {
        print_run_totals(context, all);
    }
    return 0;
}

/// Returns true for a job whose definition is known not to be a workflow.
Result<bool> lacks_steps(Api& api, const std::string& id) {
    NL_TRY(const Value job, api.find_if_allowed({"job", id}));
    return !job.is_null() && !is_workflow(job);
}

bool selects_steps(const Context& context) {
    return context.on("all") || context.on("plan") || !context.text("from").empty() ||
           !context.text("only").empty();
}

bool can_run_again(const model::AllocListStub& alloc) {
    const bool has_failed = alloc.client_status == model::AllocClientStatus::Failed ||
                            alloc.client_description == model::kOutOfTime;
    const auto& requested = alloc.desired_transition;
    const bool is_killed_by_drain = alloc.client_status == model::AllocClientStatus::Complete &&
                                    requested && requested->migrate.value_or(false) &&
                                    requested->force_reschedule.value_or(false);
    const bool is_retryable =
        alloc.desired_status == model::AllocDesiredStatus::Run ? has_failed : is_killed_by_drain;
    return is_retryable && alloc.next_allocation.is_nil();
}

/// Reschedules the failed allocations of a batch job that is not a workflow.
Result<int> retry_allocations(Context& context, Api& api, const std::string& job) {
    NL_TRY_OR(
        const auto allocs,
        decode_rows<model::AllocListStub>(api.get({"job", job, "allocations"})),
        "Error querying the job"
    );
    if (std::ranges::none_of(allocs, can_run_again)) {
        return failure("Job \"{}\" has no failed allocations to run again", job);
    }
    const Value::Map request{
        {"JobID", job}, {"EvalOptions", Value::Map{{"ForceReschedule", true}}}
    };
    NL_TRY_OR(
        const Value response,
        api.put({"job", job, "evaluate"}, {}, request),
        "Error retrying the job"
    );
    context.line("Running the failed allocations of \"{}\" again", job);
    return context.on("detach") ? 0
                                : monitor_evaluation(context, api, Doc(response)["EvalID"].text());
}

Result<int> run_job_again(Context& context, Api& api) {
    NL_TRY(FoundJob found, find_job(context, api, context.argument(0)));
    if (context.on("children")) {
        if (selects_steps(context)) {
            return context.usage_error("-children cannot be used with -all, -plan, -from or -only");
        }
        return retry_children(context, api, found.id);
    }
    NL_TRY_VOID(choose_run(context, api, found));
    const std::string& job = found.id;
    const bool may_be_array = Doc(found.stub)["Type"].text() == "batch" && !selects_steps(context);
    NL_TRY(const bool is_array, may_be_array ? lacks_steps(api, job) : false);
    if (is_array) {
        return retry_allocations(context, api, job);
    }
    const std::string from = context.text("from");
    const std::string only = context.text("only");
    if (!from.empty() && !only.empty()) {
        return context.usage_error("-from and -only cannot be used together");
    }
    Value::Map request{{"All", context.on("all")}, {"DryRun", context.on("plan")}};
    if (const std::string& step = from.empty() ? only : from; !step.empty()) {
        request.insert_or_assign("Steps", Value::List{step});
        request.insert_or_assign("Only", !only.empty());
    }
    NL_TRY_OR(
        const model::RunAgainInfo again,
        decode_response<model::RunAgainInfo>(api.put({"job", job, "run", "again"}, {}, request)),
        "Error rerunning the workflow"
    );
    context.line(
        "{}: {}", context.on("plan") ? "Would run again" : "Running again", join(again.steps, ", ")
    );
    if (!again.kept.empty()) {
        context.line("Reusing the results of: {}", join(again.kept, ", "));
    }
    return context.on("plan") || context.on("detach")
               ? 0
               : follow_run(context, api, job, static_cast<std::int64_t>(again.job_version));
}

Result<int> run_job_pause(Context& context, Api& api) {
    NL_TRY(FoundJob found, find_job(context, api, context.argument(0)));
    const bool ends = context.on("end");
    NL_TRY(const bool has_no_steps, lacks_steps(api, found.id));
    if (context.on("children") || (is_parent_job(found.stub) && has_no_steps)) {
        return pause_children(context, api, found.id, ends);
    }
    if (Doc(found.stub)["Type"].text() == "batch" && !is_parent_job(found.stub)) {
        if (has_no_steps) {
            return pause_array(context, api, found.id, ends);
        }
        // A paused array becomes a workflow when it is given max_parallel.
        NL_TRY(const Value summary, api.find_if_allowed({"job", found.id, "summary"}));
        if (ends && Doc(summary)["Paused"].flag()) {
            NL_TRY_VOID_OR(
                api.put({"job", found.id, "children", "pause"}, {}, Value::Map{{"End", true}}),
                "Error resuming the job"
            );
        }
    }
    NL_TRY_VOID(choose_run(context, api, found));
    const std::string& job = found.id;
    NL_TRY_VOID_OR(
        api.put({"job", job, "run", "pause"}, {}, Value::Map{{"End", ends}}),
        "Error pausing the run"
    );
    NL_TRY(const Value spec, api.find_if_allowed({"job", job}));
    const bool is_submitted_array =
        read_submission(spec).is_submitted && Doc(spec)["ParentID"].text().empty() &&
        Doc(spec)["TaskGroups"].list().size() == 1 && Doc(spec)["Status"].text() != "dead";
    if (is_submitted_array && !ends) {
        return pause_array(context, api, job, false);
    }
    const auto run = for_display(
        decode_response<model::RunInfo>(ends ? Value() : api.get_for_display({"job", job, "run"}))
    );
    if (!run.state.empty() &&
        std::ranges::count(run.steps, "waiting", &model::StepInfo::state) == 0) {
        context.ui().warn(
            "The pause holds nothing, because no step of this run is waiting to start."
        );
    }
    context.line(
        "{}",
        ends ? "The run has resumed"
             : "No further step starts until `job pause -end`; running steps continue"
    );
    return 0;
}

Result<int> run_job_graph(Context& context, Api& api) {
    const std::string typed = context.argument(0);
    Value job;
    if (typed == "-" || typed.find("://") != std::string::npos ||
        context.env().file_exists(typed)) {
        NL_TRY(auto source, read_job(context, api, typed));
        job = std::move(source.job);
    } else {
        NL_TRY(const FoundJob found, find_job(context, api, typed));
        NL_TRY_OR(job, api.get({"job", found.id}), "Error reading the job");
    }
    NL_TRY_OR(const auto graph, graph_here(job, context.on("dot")), "Error reading the job");
    context.ui().raw(graph);
    return 0;
}

}  // namespace

void add_job_runs_commands(Registry& registry) {
    registry.add("job runs", "List runs of batch jobs and workflows", run_job_runs)
        .usage("[options] [<job>]")
        .arguments(0, 1, "one argument at most: <job>")
        .help(
            "Lists the runs of batch jobs, their child jobs and workflows, newest first. Runs are "
            "remembered for 30 days. With -since, it adds totals by namespace and user.\n\n"
            "With -usage, it shows only the core hours and GPU hours that each user has held, in "
            "all namespaces that you can read."
        )
        .example("job runs -failed -since 24h")
        .example("job runs -namespace '*' -since 7d")
        .example("job runs -usage -since 7d")
        .example("job runs backup")
        .bool_flag("usage", "Total the core hours and GPU hours of each user.")
        .bool_flag("failed", "Show only failed runs.")
        .bool_flag("all", "List all waiting runs, and not only the newest 100.")
        .text_flag("since", "Show only runs submitted within this duration, such as 24h or 7d.")
        .flags(object_flags());

    registry.add("job again", "Run failed steps, allocations or child jobs again", run_job_again)
        .argument("job")
        .help(
            "Reruns the failed steps of a workflow's last run and all steps that depend on them, "
            "and monitors\n"
            "the run. Other steps keep their results. The exit codes are the same as for `job "
            "run`.\n\n"
            "For any other batch job, it reruns the failed allocations. With -children, it reruns "
            "all\n"
            "failed children of a parameterized or periodic job."
        )
        .example("job again etl")
        .example("job again -from load -plan etl")
        .example("job again -children render")
        .bool_flag("children", "Rerun all failed children of the job.")
        .text_flag("from", "Rerun this step and all steps that depend on it.")
        .text_flag("only", "Rerun only this step.")
        .bool_flag("all", "Rerun every step.")
        .bool_flag("plan", "Show which steps would run, without running them.")
        .bool_flag("detach", "Do not monitor the run.");

    registry.add("job pause", "Pause a workflow's run, an array or a job's children", run_job_pause)
        .argument("job")
        .usage("[-children] [-end] <job>")
        .help(
            "Pauses a run. Running steps continue, but no new step starts until `job pause "
            "-end`.\n"
            "For any other batch job, no new item starts.\n\n"
            "With -children, it pauses all children of a parameterized or periodic job, including "
            "later\n"
            "ones. That is the default if the children are not workflows."
        )
        .example("job pause etl")
        .example("job pause -children render")
        .bool_flag("children", "Pause all children of the job.")
        .bool_flag("end", "Resume the run or the children.");

    registry.add("job graph", "Show in which order a workflow's steps run", run_job_graph)
        .argument("path or job")
        .help("Lists the steps of a job file or registered job, with the dependencies of each.")
        .example("job graph etl.nomad.hcl")
        .example("job graph -dot etl | dot -Tsvg > etl.svg")
        .bool_flag("dot", "Print the graph in Graphviz DOT format.")
        .flags(job_source_flags());
}

}  // namespace nl::cli
