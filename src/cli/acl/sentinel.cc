// `sentinel ...`: admission policies, on the servers and tried out here.
#include "cli/acl/sentinel.h"

#include "cli/commands.h"
#include "cli/output/tables.h"
#include "cli/text_file.h"
#include "hcl/user_text.h"
#include "jobspec/canonicalize.h"
#include "policy/admission.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::cli {
namespace {

int run_sentinel_apply(Context& context) {
    const std::string scope = context.text("scope");
    if (scope.empty()) {
        return context.fail("-scope flag is required");
    }
    if (policy::admission_globals(scope).empty()) {
        return context.fail("Error: invalid -scope value: \"{}\"", scope);
    }
    const std::string name = context.argument(0);
    const auto text = read_text(context, context.argument(1));
    if (!text) {
        return context.fail("Failed to read file: {}", text.error().message);
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto done = api->put(
        api_path({"sentinel", "policy", name}),
        {},
        Value::Map{
            {"Name", name},
            {"Description", context.text("description")},
            {"Scope", scope},
            {"EnforcementLevel", context.text("level")},
            {"Policy", *text},
        }
    );
    if (!done) {
        return context.fail("Error writing Sentinel policy: {}", done.error().message);
    }
    context.line("Successfully wrote \"{}\" Sentinel policy!", name);
    return 0;
}

int run_sentinel_delete(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto done = api->remove(api_path({"sentinel", "policy", context.argument(0)}));
    if (!done) {
        return context.fail("Error deleting Sentinel policy: {}", done.error().message);
    }
    context.line("Successfully deleted \"{}\" Sentinel policy!", context.argument(0));
    return 0;
}

int run_sentinel_list(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->get(api_path({"sentinel", "policies"}));
    if (!answer) {
        return context.fail("Error listing Sentinel policies: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer);
    }
    std::vector<Row> rows{{"Name", "Scope", "Enforcement Level", "Description"}};
    for (const Value& item : Doc(*answer).list()) {
        const Doc one(item);
        rows.push_back(
            {one["Name"].text(),
             one["Scope"].text(),
             one["EnforcementLevel"].text(),
             one["Description"].text()}
        );
    }
    context.ui().line(rows.size() == 1 ? std::string("No policies found") : table(rows));
    return 0;
}

int run_sentinel_read(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->get(api_path({"sentinel", "policy", context.argument(0)}));
    if (!answer) {
        return context.fail("Error querying Sentinel policy: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer);
    }
    const Doc policy(*answer);
    if (!context.on("raw")) {
        context.ui().line(key_values({
            {"Name", policy["Name"].text()},
            {"Scope", policy["Scope"].text()},
            {"Enforcement Level", policy["EnforcementLevel"].text()},
            {"Description", policy["Description"].text()},
        }));
        context.ui().line("Policy:");
    }
    context.ui().line(policy["Policy"].text());
    return 0;
}

// ---- without servers

/// A job as servers would store it: with their defaults.
Result<Value> job_from_file(const Context& context, const std::string& path) {
    NL_TRY(const std::string text, read_text(context, path));
    Value job;
    if (hcl::has_extension(path, ".json")) {
        NL_TRY(job, wire::parse_json(text));
        if (const Value::Map* map = job.as_map(); map != nullptr && map->contains("Job")) {
            job = Value(map->at("Job"));
        }
    } else {
        NL_TRY(
            auto parsed,
            context.env().parse_job(
                {.source = text,
                 .filename = path,
                 .variable_files = {},
                 .variable_flags = {},
                 .strict = true}
            )
        );
        job = std::move(parsed.job);
    }
    NL_TRY(model::JobSpec spec, wire::from_value<model::JobSpec>(job));
    if (spec.region.value_or("").empty()) {
        spec.region = "global";
    }
    if (spec.namespace_.value_or("").empty()) {
        spec.namespace_ = "default";
    }
    constexpr std::int64_t kUsualPriority = 50;
    if (spec.priority.value_or(0) == 0) {
        spec.priority = kUsualPriority;
    }
    return wire::to_value(jobspec::to_job(spec));
}

Result<Value::Map> test_input(const Context& context, std::string_view scope) {
    Value::Map out;
    if (const std::string path = context.text("data"); !path.empty()) {
        NL_TRY(const std::string text, read_text(context, path));
        NL_TRY(Value data, wire::parse_json(text));
        if (data.as_map() == nullptr) {
            return fail(ErrorCode::InvalidArgument, "{} holds no JSON object", path);
        }
        out = std::move(*data.as_map());
    }
    for (const auto& [flag, object] :
         {std::pair<std::string_view, std::string>{"job", "job"}, {"existing-job", "existing_job"}
         }) {
        if (const std::string path = context.text(flag); !path.empty()) {
            NL_TRY(Value job, job_from_file(context, path));
            out.insert_or_assign(object, std::move(job));
        }
    }
    if (out.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "nothing to judge: give a job with -job, or objects with -data"
        );
    }
    return policy::recorded_globals(scope, out);
}

int run_sentinel_test(Context& context) {
    const std::string scope = context.text("scope");
    if (policy::admission_globals(scope).empty()) {
        return context.fail("Error: invalid -scope value: \"{}\"", scope);
    }
    WallTime now = context.env().now();
    if (const std::string text = context.text("time"); !text.empty()) {
        const auto given = parse_rfc3339(text);
        if (!given) {
            return context.fail("Error reading -time: {}", given.error().message);
        }
        now = *given;
    }
    const auto globals = test_input(context, scope);
    if (!globals) {
        return context.fail("Error reading input: {}", globals.error().message);
    }
    int failures = 0;
    for (const std::string& path : context.arguments()) {
        const auto text = read_text(context, path);
        if (!text) {
            return context.fail("Failed to read file: {}", text.error().message);
        }
        model::SentinelPolicy policy;
        policy.name = path;
        policy.scope = scope;
        policy.enforcement_level = policy::kHardMandatory;
        policy.policy = *text;
        if (const auto right = policy::check_sentinel_policy(policy); !right) {
            return context.fail("{}", right.error().message);
        }
        const model::SentinelPolicy* one = &policy;
        const policy::Admission found =
            policy::judge({&one, 1}, scope, *globals, now, policy::Override::None);
        if (found.refusals.empty()) {
            context.line("PASS - {}", path);
        } else {
            ++failures;
            context.line("FAIL - {}", found.refusals.front());
        }
    }
    return failures == 0 ? 0 : 1;
}

Command sentinel_command(
    std::string path,
    const std::string& usage,
    std::string synopsis,
    std::string help,
    std::vector<FlagSpec> flags,
    ArgumentRule arguments,
    int (*run)(Context&)
) {
    return {
        .path = std::move(path),
        .usage = "[options]" + (usage.empty() ? usage : " " + usage),
        .synopsis = std::move(synopsis),
        .help = std::move(help),
        .flags = std::move(flags),
        .arguments = std::move(arguments),
        .run = run,
    };
}

const FlagSpec kScope{
    .name = "scope",
    .kind = FlagKind::Text,
    .help = "What is judged: submit-job, submit-host-volume or submit-csi-volume."
};

}  // namespace

std::vector<Command> sentinel_commands() {
    FlagSpec test_scope = kScope;
    test_scope.fallback = "submit-job";
    const ArgumentRule name{.least = 1, .most = 1, .words = "one argument: <name>"};
    return {
        sentinel_command(
            "sentinel apply",
            "<name> <file>",
            "Make or change an admission policy",
            "Makes or changes an admission policy. The file is written in the Sentinel language; "
            "- reads it from standard input.\n\n"
            "Example:\n\n  $ nomad-lite sentinel apply -scope submit-job -level hard-mandatory "
            "drivers drivers.sentinel",
            object_flags() +
                std::vector<FlagSpec>{
                    kScope,
                    {.name = "level",
                     .kind = FlagKind::Text,
                     .help =
                         "advisory warns, soft-mandatory can be overridden, hard-mandatory cannot.",
                     .fallback = "advisory"},
                    {.name = "description",
                     .kind = FlagKind::Text,
                     .help = "Shown to whom it refuses."},
                },
            {.least = 2, .most = 2, .words = "exactly two arguments: <name> <file>"},
            run_sentinel_apply
        ),
        sentinel_command(
            "sentinel delete",
            "<name>",
            "Delete an admission policy",
            "Deletes an admission policy.\n\nExample:\n\n  $ nomad-lite sentinel delete drivers",
            object_flags(),
            name,
            run_sentinel_delete
        ),
        sentinel_command(
            "sentinel list",
            "",
            "List admission policies",
            "Lists the admission policies.\n\nExample:\n\n  $ nomad-lite sentinel list",
            object_flags(),
            {},
            run_sentinel_list
        ),
        sentinel_command(
            "sentinel read",
            "<name>",
            "Show an admission policy",
            "Shows an admission policy.\n\nExample:\n\n  $ nomad-lite sentinel read -raw drivers",
            object_flags() +
                std::vector<FlagSpec>{
                    {.name = "raw", .kind = FlagKind::Bool, .help = "Print only the policy."}
                },
            name,
            run_sentinel_read
        ),
        sentinel_command(
            "sentinel test",
            "<file>...",
            "Try admission policies without a server",
            "Tries admission policies without a server. Prints PASS or FAIL and the reasons for "
            "each, and exits with 1 if one fails.\n\n"
            "Example:\n\n  $ nomad-lite sentinel test -job web.nomad.hcl drivers.sentinel",
            {test_scope,
             {.name = "job",
              .kind = FlagKind::Text,
              .help = "The file of the job that would be registered."},
             {.name = "existing-job",
              .kind = FlagKind::Text,
              .help = "The file of the job that it would replace."},
             {.name = "data",
              .kind = FlagKind::Text,
              .help = "Further objects as the API writes them: {\"namespace\": {…}, "
                      "\"nomad_acl_token\": {…}}."},
             {.name = "time",
              .kind = FlagKind::Text,
              .help =
                  "The time at which it is judged, such as 2026-01-31T08:00:00Z; now if not given."}
            },
            {.least = 1, .most = kManyArguments, .words = "at least one argument: <file>"},
            run_sentinel_test
        ),
    };
}

}  // namespace nl::cli
