// Commands that only read a job: inspect, history, deployments, allocs, scaling-events.

#include "cli/context.h"
#include "cli/job/diff.h"
#include "cli/output/answer_shape.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"
#include "wire/value_json.h"

#include <algorithm>
#include <sstream>

namespace nl::cli {

namespace {

const FlagSpec kVerbose{.name = "verbose", .kind = FlagKind::Bool, .help = "Show whole ids."};

ArgumentRule one_job() {
    return {.least = 1, .most = 1, .words = "one argument: <job>"};
}

// The versions of a job, newest first, with the differences when they are asked for.
Result<Value> versions(Api& api, const std::string& id, const Query& query) {
    return api.get(api_path({"job", id, "versions"}), query);
}

/// The text that a version was submitted as; with "" the latest that there is one of: scaling a job
/// or starting it again makes versions without.
Result<Value> read_submission(
    const Context& context, Api& api, const std::string& id, const std::string& version
) {
    const auto read = [&](const std::string& number) {
        return api.get(api_path({"job", id, "submission"}), {{"version", number}});
    };
    if (!version.empty()) {
        return read(version);
    }
    NL_TRY(const Value all, versions(api, id, {}));
    const Value::List& list = Doc(all)["Versions"].list();
    Result<Value> newest = fail(ErrorCode::NotFound, "job \"{}\" has no versions", id);
    for (std::size_t i = 0; i < list.size(); ++i) {
        const std::string number = Doc(list[i])["Version"].text();
        auto source = read(number);
        if (source && i > 0) {
            context.ui().warn(fmt::format(
                "Version {} was not submitted as a file; this is version {}'s",
                Doc(list[0])["Version"].text(),
                number
            ));
        }
        if (source || source.error().code != ErrorCode::NotFound) {
            return source;
        }
        if (i == 0) {
            newest = std::move(source);
        }
    }
    return newest;
}

Result<Value> earlier_version(Api& api, const std::string& id, const std::string& version) {
    NL_TRY(const Value all, versions(api, id, {}));
    for (const Value& job : Doc(all)["Versions"].list()) {
        if (Doc(job)["Version"].text() == version) {
            return job;
        }
    }
    return fail(ErrorCode::NotFound, "job \"{}\" with version {} couldn't be found", id, version);
}

/// The line that submits the text once more with the variables it had.
std::string run_again_text(
    const Context& context, Doc source, const std::string& id, const std::string& ns
) {
    std::string flags = ns.empty() ? "" : "-namespace " + ns + " ";
    for (const auto& [name, value] : source["VariableFlags"].map()) {
        flags += fmt::format("-var {}={} ", name, Doc(value).text());
    }
    std::istringstream lines(source["Variables"].text());
    for (std::string line; std::getline(lines, line);) {
        if (line.find_first_not_of(" \t\r") != std::string::npos) {
            flags += fmt::format("-var {} ", line);
        }
    }
    return fmt::format(
        "\nTo run this job as originally submitted:\n\n$ {0} job inspect {1}-hcl {2} |\n    {0} "
        "job "
        "run {3}-\n",
        context.program(),
        ns.empty() ? "" : "-namespace " + ns + " ",
        id,
        flags
    );
}

int run_job_read_inspect(Context& context) {
    if (context.on("hcl") && context.on("json")) {
        return context.fail("can only use one of -hcl or -json");
    }
    if (context.on("with-vars") && !context.on("hcl")) {
        return context.fail("can only use -with-vars with -hcl");
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    if (context.arguments().empty()) {
        const auto jobs = api->get(api_path({"jobs"}));
        if (!jobs) {
            return context.fail("Error querying jobs: {}", jobs.error().message);
        }
        return context.wants_object()
                   ? context.print_object(*jobs, "[]JobListStub")
                   : context.usage_error("This command takes one argument: <job>");
    }
    const auto found = find_job(context, *api, context.argument(0));
    if (!found) {
        return 1;
    }
    const std::string version = context.text("version");
    if (context.on("hcl")) {
        const auto source = read_submission(context, *api, found->id, version);
        if (!source) {
            return context.fail("Error inspecting job: {}", source.error().message);
        }
        context.ui().line(Doc(*source)["Source"].text());
        if (context.on("with-vars")) {
            context.ui().warn(run_again_text(context, *source, found->id, found->namespace_));
        }
        return 0;
    }
    const auto job = version.empty() ? api->get(api_path({"job", found->id}))
                                     : earlier_version(*api, found->id, version);
    if (!job) {
        return context.fail("Error inspecting job: {}", job.error().message);
    }
    if (!context.text("t").empty()) {
        return context.print_object(*job, "Job");
    }
    // Nomad's program prints this object, and no other one, with its keys in order.
    auto shown = wire::parse_json(shaped_json(*job, "Job"));
    NL_ASSERT(shown);
    // -json asks for the job alone.
    const std::string text = wire::write_json(
        context.on("json") ? std::move(*shown) : Value(Value::Map{{"Job", std::move(*shown)}})
    );
    context.ui().line(indent_json(text, 4));
    return 0;
}

/// "" or what is wrong with the flags of job history, taken together.
std::string history_flags_problem(const Context& context) {
    const bool diffs = context.on("p");
    const std::string version = context.text("diff-version");
    if (context.wants_object() && (diffs || context.on("full"))) {
        return "-json and -t are exclusive with -p and -full";
    }
    if (!diffs && (!version.empty() || !context.text("diff-tag").empty())) {
        return "-diff-tag and -diff-version can only be used with -p";
    }
    if (!version.empty() && !context.text("diff-tag").empty()) {
        return "-diff-tag and -diff-version are mutually exclusive";
    }
    const auto number = parse_integer(version);
    if (!version.empty() && (!number || *number < 0)) {
        return fmt::format("Error parsing -diff-version: \"{}\" is no version number", version);
    }
    return "";
}

void show_version(const Context& context, Doc job, Doc diff) {
    Pairs pairs{
        {"Version", job["Version"].text()},
        {"Stable", job["Stable"].flag() ? "true" : "false"},
        {"Submit Date", context.time(job["SubmitTime"])},
    };
    if (const Doc tag = job["VersionTag"]; !tag.is_null()) {
        pairs.emplace_back("Tag Name", tag["Name"].text());
        if (const std::string text = tag["Description"].text(); !text.empty()) {
            pairs.emplace_back("Tag Description", text);
        }
    }
    if (!diff.is_null() && diff["Type"].text() != "None") {
        pairs.emplace_back("Diff", "\n" + job_diff_text(context.ui(), diff, DiffStyle::Heads));
    }
    if (context.on("full")) {
        pairs.emplace_back("Full", "JSON Job:\n" + write_json(job.value(), JsonStyle::Indented));
    }
    context.ui().line(key_values(pairs));
}

int run_history(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    if (const std::string why = history_flags_problem(context); !why.empty()) {
        return context.fail("{}", why);
    }
    const std::string wanted = context.text("version");
    if (const auto number = parse_integer(wanted); !wanted.empty() && (!number || *number < 0)) {
        return context.fail("Error parsing version value \"{}\": it is no version number", wanted);
    }
    const auto found = find_job(context, *api, context.argument(0));
    if (!found) {
        return 1;
    }
    Query query;
    if (context.on("p")) {
        query.emplace_back("diffs", "true");
    }
    for (const auto& [flag, name] :
         {std::pair("diff-version", "diff_version"), std::pair("diff-tag", "diff_tag")}) {
        if (!context.text(flag).empty()) {
            query.emplace_back(name, context.text(flag));
        }
    }
    const auto answer = versions(*api, found->id, query);
    if (!answer) {
        return context.fail("Error retrieving job versions: {}", answer.error().message);
    }
    const Value::List& list = Doc(*answer)["Versions"].list();
    if (context.wants_object() && wanted.empty()) {
        return context.print_object(Value(list), "[]Job");
    }
    bool first = true;
    for (std::size_t i = 0; i < list.size(); ++i) {
        const Doc job(list[i]);
        if (!wanted.empty() && job["Version"].text() != wanted) {
            continue;
        }
        if (context.wants_object()) {
            return context.print_object(list[i], "Job");
        }
        if (!first) {
            context.line("");
        }
        first = false;
        show_version(context, job, Doc(*answer)["Diffs"].at(i));
    }
    return first ? context.fail("Error printing job history for non-existing job or job version")
                 : 0;
}

int run_deployments(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto found = find_job(context, *api, context.argument(0));
    if (!found) {
        return 1;
    }
    const bool latest = context.on("latest");
    const auto answer = latest ? api->get(api_path({"job", found->id, "deployment"}))
                               : api->get_newest_first(
                                     api_path({"job", found->id, "deployments"}),
                                     {{"all", context.on("all") ? "true" : "false"}}
                                 );
    if (!answer) {
        return context.fail("Error retrieving deployments: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer, latest ? "Deployment" : "[]Deployment");
    }
    if (Doc(*answer).is_null() || (!latest && Doc(*answer).list().empty())) {
        context.line("No deployment{} found", latest ? "" : "s");
        return 0;
    }
    if (!latest) {
        context.ui().line(deployment_table(context, Doc(*answer).list()));
        return 0;
    }
    context.ui().line(deployment_pairs(context, *answer));
    context.ui().section("Deployed");
    context.ui().line(deployment_groups(context, *answer));
    return 0;
}

int run_allocs(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    auto found = find_job(context, *api, context.argument(0));
    if (!found) {
        return 1;
    }
    choose_run(context, *api, *found);
    const auto answer = api->get_newest_first(
        api_path({"job", found->id, "allocations"}), {{"all", context.on("all") ? "true" : "false"}}
    );
    if (!answer) {
        return context.fail("Error retrieving allocations: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "[]AllocationListStub");
    }
    const auto job = api->get(api_path({"job", found->id}));
    context.ui().line(allocation_table(context, Doc(*answer).list(), job ? Doc(*job) : Doc()));
    return 0;
}

int run_scaling_events(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto found = find_job(context, *api, context.argument(0));
    if (!found) {
        return 1;
    }
    const auto answer = api->get(api_path({"job", found->id, "scale"}));
    if (!answer) {
        return context.fail("Error listing scaling events: {}", answer.error().message);
    }
    const bool verbose = context.on("verbose");
    struct Event {
        std::int64_t time;
        Row row;
    };
    std::vector<Event> events;
    for (const auto& [group, status] : Doc(*answer)["TaskGroups"].map()) {
        for (const Value& item : Doc(status)["Events"].list()) {
            const Doc event(item);
            Row row{
                group,
                event["Count"].text(),
                event["PreviousCount"].text(),
                context.time(event["Time"])
            };
            if (verbose) {
                row.insert(row.begin() + 3, event["Error"].flag() ? "true" : "false");
                row.insert(row.begin() + 4, event["Message"].text());
                row.insert(row.begin() + 5, event["EvalID"].text());
            }
            events.push_back({.time = event["Time"].integer(), .row = std::move(row)});
        }
    }
    if (events.empty()) {
        context.line("No events found");
        return 0;
    }
    std::ranges::stable_sort(events, std::greater<>{}, &Event::time);
    std::vector<Row> rows{
        verbose ? Row{"Task Group", "Count", "PrevCount", "Error", "Message", "Eval ID", "Date"}
                : Row{"Task Group", "Count", "PrevCount", "Date"}
    };
    for (Event& event : events) {
        rows.push_back(std::move(event.row));
    }
    context.ui().line(table(rows));
    return 0;
}

}  // namespace

Command job_inspect_command() {
    return {
        .path = "job inspect",
        .usage = "[options] <job>",
        .synopsis = "Print a job as the servers know it",
        .help =
            "Prints the whole job as JSON, or with -hcl the text it was submitted as.\n\n"
            "Example:\n\n  $ nomad-lite job inspect -version 3 web",
        .flags =
            std::vector<FlagSpec>{
                {.name = "version", .kind = FlagKind::Text, .help = "An earlier version."},
                {.name = "hcl", .kind = FlagKind::Bool, .help = "The text it was submitted as."},
                {.name = "with-vars",
                 .kind = FlagKind::Bool,
                 .help = "With -hcl: its variables as well."},
            } +
            object_flags(),
        .arguments = {.least = 0, .most = 1, .words = "one argument: <job>"},
        .run = run_job_read_inspect,
        .aliases = {"inspect"},
    };
}

Command job_history_command() {
    return {
        .path = "job history",
        .usage = "[options] <job>",
        .synopsis = "Show a job's versions",
        .help =
            "Shows the versions that are kept, newest first.\n\n"
            "Example:\n\n  $ nomad-lite job history -p web",
        .flags =
            std::vector<FlagSpec>{
                {.name = "p", .kind = FlagKind::Bool, .help = "Show what changed."},
                {.name = "full", .kind = FlagKind::Bool, .help = "Print the versions as JSON."},
                {.name = "version", .kind = FlagKind::Text, .help = "Only this version."},
                {.name = "diff-version",
                 .kind = FlagKind::Text,
                 .help = "With -p: compare with this version."},
                {.name = "diff-tag",
                 .kind = FlagKind::Text,
                 .help = "With -p: compare with the version of this tag."},
            } +
            object_flags(),
        .arguments = one_job(),
        .run = run_history,
    };
}

Command job_deployments_command() {
    return {
        .path = "job deployments",
        .usage = "[options] <job>",
        .synopsis = "List a job's deployments",
        .help =
            "Lists the deployments of a job."
            "\n\nExample:\n\n  $ nomad-lite job deployments -latest web",
        .flags =
            std::vector<FlagSpec>{
                {.name = "latest", .kind = FlagKind::Bool, .help = "Only the latest, in detail."},
                {.name = "all",
                 .kind = FlagKind::Bool,
                 .help = "Those of earlier jobs of that id as well."},
                kVerbose,
            } +
            object_flags(),
        .arguments = one_job(),
        .run = run_deployments,
    };
}

Command job_allocs_command() {
    return {
        .path = "job allocs",
        .usage = "[options] <job>",
        .synopsis = "List a job's allocations",
        .help =
            "Lists the allocations of a job; of a periodic or parameterized job those of the "
            "newest "
            "run."
            "\n\nExample:\n\n  $ nomad-lite job allocs web",
        .flags =
            std::vector<FlagSpec>{
                {.name = "all",
                 .kind = FlagKind::Bool,
                 .help = "Those of earlier jobs of that id as well."},
                kVerbose,
            } +
            object_flags(),
        .arguments = one_job(),
        .run = run_allocs,
    };
}

Command job_scaling_events_command() {
    return {
        .path = "job scaling-events",
        .usage = "[options] <job>",
        .synopsis = "Show how a job was scaled",
        .help =
            "Shows the last changes of the groups' counts, newest first."
            "\n\nExample:\n\n  $ nomad-lite job scaling-events web",
        .flags = {kVerbose},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <job_id>"},
        .run = run_scaling_events,
    };
}

}  // namespace nl::cli
