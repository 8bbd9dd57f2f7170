// Commands that only read a job: inspect, history, deployments, allocs, scaling-events.

#include "base/check.h"
#include "cli/context.h"
#include "cli/job/diff.h"
#include "cli/job/job_commit.h"
#include "cli/output/response_shape.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"
#include "wire/value_json.h"

#include <algorithm>
#include <sstream>

namespace nl::cli {

namespace {

// The versions of a job, newest first, with the differences when they are asked for.
Result<Value> versions(Api& api, const std::string& id, const Query& query) {
    return api.get({"job", id, "versions"}, query);
}

/// The text that a version was submitted as; with "" the latest that there is one of: scaling a job
/// or starting it again makes versions without.
Result<Value> read_job_source(
    const Context& context, Api& api, const std::string& id, const std::string& version
) {
    const auto read = [&](const std::string& number) {
        return api.get({"job", id, "submission"}, {{"version", number}});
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
                "Version {} was not submitted as a file; showing the source of version {}",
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

Result<int> run_job_read_inspect(Context& context) {
    if (context.on("hcl") && context.on("json")) {
        return failure("can only use one of -hcl or -json");
    }
    if (context.on("with-vars") && !context.on("hcl")) {
        return failure("can only use -with-vars with -hcl");
    }
    NL_TRY(const auto api, context.api());
    if (context.arguments().empty()) {
        NL_TRY_OR(const Value jobs, api->get({"jobs"}), "Error querying jobs");
        return context.wants_object()
                   ? context.print_object(jobs, "[]JobListStub")
                   : context.usage_error("This command takes one argument: <job>");
    }
    NL_TRY(const FoundJob found, find_job(context, *api, context.argument(0)));
    const std::string version = context.text("version");
    if (context.on("hcl")) {
        NL_TRY_OR(
            const auto source,
            read_job_source(context, *api, found.id, version),
            "Error inspecting job"
        );
        context.ui().line(Doc(source)["Source"].text());
        if (context.on("with-vars")) {
            context.ui().warn(run_again_text(context, source, found.id, found.namespace_));
        }
        return 0;
    }
    NL_TRY_OR(
        const auto job,
        version.empty() ? api->get({"job", found.id}) : earlier_version(*api, found.id, version),
        "Error inspecting job"
    );
    if (!context.text("t").empty()) {
        return context.print_object(job, "Job");
    }
    // Nomad's program prints this object, and no other one, with its keys in order.
    auto shown = wire::parse_json(shaped_json(job, "Job"));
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
        return fmt::format("Error parsing -diff-version: \"{}\" is not a version number", version);
    }
    return "";
}

/// Returns the names of the tokens that submitted the versions, by accessor ID.
Value submitters_of(Api& api, const std::string& job, const Value::List& list) {
    const bool has_tokens =
        std::ranges::any_of(list, [](Doc one) { return !one["NomadTokenID"].text().empty(); });
    const Value answer =
        has_tokens ? api.get_for_display({"job", job, "versions"}, {{"submitters", "true"}})
                   : Value();
    return Doc(answer)["Submitters"].value();
}

void show_version(const Context& context, Doc job, Doc diff, Doc submitters) {
    Pairs pairs{
        {"Version", job["Version"].text()},
        {"Stable", job["Stable"].flag_text()},
        {"Submit Date", context.time(job["SubmitTime"])},
    };
    // A stop copies the token of the version before it.
    if (const std::string token = job["NomadTokenID"].text();
        !token.empty() && !job["Stop"].flag()) {
        const std::string name = submitters[token].text();
        const std::string accessor = "token " + short_id(token, IdLength::Short);
        pairs.emplace_back(
            "Deployed By", name.empty() ? accessor : fmt::format("{} ({})", name, accessor)
        );
    }
    for (const std::string& commit : deployed_commits(job)) {
        pairs.emplace_back("Commit", commit);
    }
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

Result<int> run_history(Context& context, Api& api) {
    if (const std::string why = history_flags_problem(context); !why.empty()) {
        return failure("{}", why);
    }
    const std::string wanted = context.text("version");
    if (const auto number = parse_integer(wanted); !wanted.empty() && (!number || *number < 0)) {
        return failure("Error parsing version value \"{}\": it must be a non-negative integer", wanted);
    }
    NL_TRY(const FoundJob found, find_job(context, api, context.argument(0)));
    const Query query =
        context.query({{"p", "diffs"}, {"diff-version", "diff_version"}, {"diff-tag", "diff_tag"}});
    NL_TRY_OR(const auto answer, versions(api, found.id, query), "Error retrieving job versions");
    const Value::List& list = Doc(answer)["Versions"].list();
    if (context.wants_object() && wanted.empty()) {
        return context.print_object(Value(list), "[]Job");
    }
    const Value submitters = context.wants_object() ? Value() : submitters_of(api, found.id, list);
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
        show_version(context, job, Doc(answer)["Diffs"].at(i), submitters);
    }
    if (first) {
        return failure("Error printing job history for non-existing job or job version");
    }
    return 0;
}

Result<int> run_deployments(Context& context, Api& api) {
    NL_TRY(const FoundJob found, find_job(context, api, context.argument(0)));
    const bool latest = context.on("latest");
    NL_TRY_OR(
        const auto answer,
        latest
            ? api.get({"job", found.id, "deployment"})
            : api.get_newest_first(
                  {"job", found.id, "deployments"}, {{"all", context.on("all") ? "true" : "false"}}
              ),
        "Error retrieving deployments"
    );
    if (context.wants_object()) {
        return context.print_object(answer, latest ? "Deployment" : "[]Deployment");
    }
    if (Doc(answer).is_null() || (!latest && Doc(answer).list().empty())) {
        context.line("No deployment{} found", latest ? "" : "s");
        return 0;
    }
    if (!latest) {
        context.ui().line(deployment_table(context, Doc(answer).list()));
        return 0;
    }
    context.ui().line(deployment_pairs(context, answer));
    context.ui().section("Deployed");
    context.ui().line(deployment_groups(context, answer));
    return 0;
}

Result<int> run_allocs(Context& context, Api& api) {
    NL_TRY(FoundJob found, find_job(context, api, context.argument(0)));
    NL_TRY_VOID(choose_run(context, api, found));
    NL_TRY_OR(
        const Value answer,
        api.get_newest_first(
            {"job", found.id, "allocations"}, {{"all", context.on("all") ? "true" : "false"}}
        ),
        "Error retrieving allocations"
    );
    if (context.wants_object()) {
        return context.print_object(answer, "[]AllocationListStub");
    }
    const Value job = api.get_for_display({"job", found.id});
    context.ui().line(allocation_table(context, Doc(answer).list(), Doc(job)));
    return 0;
}

Result<int> run_scaling_events(Context& context, Api& api) {
    NL_TRY(const FoundJob found, find_job(context, api, context.argument(0)));
    NL_TRY_OR(
        const Value answer, api.get({"job", found.id, "scale"}), "Error listing scaling events"
    );
    const bool verbose = context.on("verbose");
    struct Event {
        std::int64_t time;
        Row row;
    };
    std::vector<Event> events;
    for (const auto& [group, status] : Doc(answer)["TaskGroups"].map()) {
        for (const Value& item : Doc(status)["Events"].list()) {
            const Doc event(item);
            Row row{
                group,
                event["Count"].text(),
                event["PreviousCount"].text(),
                context.time(event["Time"])
            };
            if (verbose) {
                row.insert(row.begin() + 3, event["Error"].flag_text());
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

void add_job_read_commands(Registry& registry) {
    registry.add("job inspect", "Print a registered job", run_job_read_inspect)
        .usage("[options] <job>")
        .arguments(0, 1, "one argument: <job>")
        .help("Prints the complete job as JSON or, with -hcl, its original source.")
        .example("job inspect -version 3 web")
        .text_flag("version", "Print this version of the job.")
        .bool_flag("hcl", "Print the job's original source.")
        .bool_flag("with-vars", "With -hcl, also print the job's variables.")
        .flags(object_flags())
        .alias("inspect");

    registry.add("job history", "Show a job's versions", run_history)
        .argument("job")
        .help("Shows the retained versions of a job, newest first.")
        .example("job history -p web")
        .bool_flag("p", "Show what changed.")
        .bool_flag("full", "Print the versions as JSON.")
        .text_flag("version", "Show only this version.")
        .text_flag("diff-version", "With -p, compare with this version.")
        .text_flag("diff-tag", "With -p, compare with the version that has this tag.")
        .flags(object_flags());

    registry.add("job deployments", "List a job's deployments", run_deployments)
        .argument("job")
        .help("Lists the deployments of a job.")
        .example("job deployments -latest web")
        .bool_flag("latest", "Show only the latest deployment, in detail.")
        .bool_flag("all", "Include results from earlier jobs with the same ID.")
        .flag(verbose_flag())
        .flags(object_flags());

    registry.add("job allocs", "List a job's allocations", run_allocs)
        .argument("job")
        .help(
            "Lists a job's allocations. For a periodic or parameterized job, it lists those of the latest run."
        )
        .example("job allocs web")
        .bool_flag("all", "Include results from earlier jobs with the same ID.")
        .flag(verbose_flag())
        .flags(object_flags());

    registry.add("job scaling-events", "Show how a job was scaled", run_scaling_events)
        .argument("job_id")
        .usage("[options] <job>")
        .help("Shows recent changes to the groups' counts, newest first.")
        .example("job scaling-events web")
        .flag(verbose_flag());
}

}  // namespace nl::cli
