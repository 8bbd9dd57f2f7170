// Commands about runs: those of batch jobs and workflows, and what people want of a workflow's.
#include "cli/context.h"
#include "cli/job/job_source.h"
#include "cli/requests/lookup.h"
#include "cli/runs/run_view.h"

#include <algorithm>

namespace nl::cli {

namespace {

constexpr std::int64_t kSecond = 1'000'000'000;

std::string seconds_between(Doc began, Doc ended) {
    const WallTime from = read_time(began);
    const WallTime to = read_time(ended);
    return from.is_zero() || to.is_zero()
               ? ""
               : short_duration(Duration{(to - from).ns / kSecond * kSecond});
}

int run_job_runs(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    Query query;
    if (const std::string job = context.argument(0); !job.empty()) {
        const auto found = find_job(context, *api, job);
        if (!found) {
            return 1;
        }
        query.emplace_back("job", found->id);
    }
    if (context.on("failed")) {
        query.emplace_back("filter", "Status == \"failed\" or Status == \"lost\"");
    }
    const auto runs = api->get(api_path({"runs"}), std::move(query));
    if (!runs) {
        return context.fail("Error listing runs: {}", runs.error().message);
    }
    Value::List shown;
    const std::string since = context.text("since");
    const auto span = parse_duration(since);
    if (!since.empty() && !span) {
        return context.fail("Error parsing since value \"{}\": {}", since, span.error().message);
    }
    for (const Value& value : *runs->as_list()) {
        const WallTime at = read_time(Doc(value)["SubmitTime"]);
        if (since.empty() || at + *span >= context.env().now()) {
            shown.push_back(value);
        }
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
    for (const Value& value : shown) {
        const Doc run(value);
        rows.push_back(
            {run["ID"].text(),
             fmt::format("{}", run["JobVersion"].integer()),
             run["Status"].text(),
             run["Trigger"].text(),
             context.time(run["SubmitTime"]),
             seconds_between(run["StartTime"], run["EndTime"]),
             run["ExitCode"].is_null() ? "" : fmt::format("{}", run["ExitCode"].integer())}
        );
    }
    context.ui().line(table(rows, "-"));
    return 0;
}

/// The job that was typed, its API at hand; null after a failure that was told.
Api* find_run(Context& context, std::string& job) {
    Api* api = context.api();
    if (api == nullptr) {
        return nullptr;
    }
    auto found = find_job(context, *api, context.argument(0));
    if (!found) {
        return nullptr;
    }
    choose_run(context, *api, *found);
    job = found->id;
    return api;
}

int run_job_again(Context& context) {
    std::string job;
    Api* api = find_run(context, job);
    if (api == nullptr) {
        return 1;
    }
    const std::string from = context.text("from");
    const std::string only = context.text("only");
    if (!from.empty() && !only.empty()) {
        return context.usage_error("Use either -from or -only");
    }
    Value::Map request{{"All", context.on("all")}, {"DryRun", context.on("plan")}};
    if (const std::string& step = from.empty() ? only : from; !step.empty()) {
        request.insert_or_assign("Steps", Value::List{step});
        request.insert_or_assign("Only", !only.empty());
    }
    const auto answer = api->put(api_path({"job", job, "run", "again"}), {}, request);
    if (!answer) {
        return context.fail("Error running it again: {}", answer.error().message);
    }
    const Doc again(*answer);
    context.line(
        "{}: {}",
        context.on("plan") ? "Would run again" : "Runs again",
        join(texts(again["Steps"].list()), ", ")
    );
    if (!again["Kept"].list().empty()) {
        context.line("Keeps its results: {}", join(texts(again["Kept"].list()), ", "));
    }
    return context.on("plan") || context.on("detach")
               ? 0
               : follow_run(context, *api, job, again["JobVersion"].integer());
}

int run_job_pause(Context& context) {
    std::string job;
    Api* api = find_run(context, job);
    if (api == nullptr) {
        return 1;
    }
    const bool ends = context.on("end");
    const auto answer =
        api->put(api_path({"job", job, "run", "pause"}), {}, Value::Map{{"End", ends}});
    if (!answer) {
        return context.fail("Error pausing the run: {}", answer.error().message);
    }
    context.line(
        "{}",
        ends ? "The run goes on"
             : "No further step begins until `job pause -end`; what runs goes on"
    );
    return 0;
}

int run_job_graph(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const std::string typed = context.argument(0);
    Value job;
    if (typed == "-" || typed.find("://") != std::string::npos ||
        context.env().file_exists(typed)) {
        auto source = read_job(context, *api, typed);
        if (!source) {
            return 1;
        }
        job = std::move(source->job);
    } else {
        const auto found = find_job(context, *api, typed);
        if (!found) {
            return 1;
        }
        auto answer = api->get(api_path({"job", found->id}));
        if (!answer) {
            return context.fail("Error reading the job: {}", answer.error().message);
        }
        job = std::move(*answer);
    }
    const auto graph = graph_here(job, context.on("dot"));
    if (!graph) {
        return context.fail("Error reading the job: {}", graph.error().message);
    }
    context.ui().raw(*graph);
    return 0;
}

}  // namespace

Command job_runs_command() {
    return {
        .path = "job runs",
        .usage = "[options] [<job>]",
        .synopsis = "List runs of batch jobs and workflows",
        .help =
            "Lists what batch jobs, their launches and workflows have done, newest first.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite job runs -failed -since 24h\n"
            "  $ nomad-lite job runs backup",
        .flags =
            std::vector<FlagSpec>{
                {.name = "failed", .kind = FlagKind::Bool, .help = "Only those that failed."},
                {.name = "since",
                 .kind = FlagKind::Text,
                 .help = "Only those submitted within this time, such as 24h."}
            } +
            object_flags(),
        .arguments = {.least = 0, .most = 1, .words = "one argument at most: <job>"},
        .run = run_job_runs,
    };
}

Command job_again_command() {
    return {
        .path = "job again",
        .usage = "[options] <job>",
        .synopsis = "Run steps of a workflow again",
        .help =
            "Runs again what failed in the last run of a workflow, with all that follows, and "
            "follows\n"
            "it. Everything else keeps its results. The exit codes are those of `job run`.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite job again etl\n"
            "  $ nomad-lite job again -from load -plan etl",
        .flags =
            {{.name = "from", .kind = FlagKind::Text, .help = "This step and all that follow it."},
             {.name = "only", .kind = FlagKind::Text, .help = "Only this step."},
             {.name = "all", .kind = FlagKind::Bool, .help = "Every step."},
             {.name = "plan",
              .kind = FlagKind::Bool,
              .help = "Say which steps would run, and change nothing."},
             {.name = "detach", .kind = FlagKind::Bool, .help = "Don't follow the run."}},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <job>"},
        .run = run_job_again,
    };
}

Command job_pause_command() {
    return {
        .path = "job pause",
        .usage = "[-end] <job>",
        .synopsis = "Let no further step of a workflow begin",
        .help =
            "Steps that run go on to their ends; no other begins until `job pause -end`.\n\n"
            "Example:\n\n"
            "  $ nomad-lite job pause etl",
        .flags = {{.name = "end", .kind = FlagKind::Bool, .help = "Let steps begin again."}},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <job>"},
        .run = run_job_pause,
    };
}

Command job_graph_command() {
    return {
        .path = "job graph",
        .usage = "[options] <path or job>",
        .synopsis = "Show in which order a workflow's steps run",
        .help =
            "Lists the steps of a job file, or of a registered job, each with what it comes "
            "after.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite job graph etl.nomad.hcl\n"
            "  $ nomad-lite job graph -dot etl | dot -Tsvg > etl.svg",
        .flags =
            std::vector<FlagSpec>{
                {.name = "dot", .kind = FlagKind::Bool, .help = "In the language of Graphviz."}
            } +
            job_source_flags(),
        .arguments = {.least = 1, .most = 1, .words = "one argument: <path or job>"},
        .run = run_job_graph,
    };
}

}  // namespace nl::cli
