// Commands whose routes an open-source server answers with a sentence: they ask and print it, so
// that a server which has them would be served too.
#include "cli/acl/sentinel.h"
#include "cli/cluster/quota.h"
#include "cli/context.h"
#include "cli/snapshot/snapshot_agent.h"

#include <algorithm>
#include <iterator>

namespace nl::cli {
namespace {

struct Call {
    const char* method;
    /// Segments; "%" stands for the first argument.
    std::vector<std::string> path;
    const char* failure;
};

int run_call(Context& context, const Call& call) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    std::string path = "/v1";
    for (const std::string& segment : call.path) {
        path += "/" + percent_encode(segment == "%" ? context.argument(0) : segment);
    }
    const std::string method = call.method;
    std::string body;
    if (method != "GET" && context.argument(1) != "") {
        const auto text = context.env().read_file(context.argument(1));
        if (!text) {
            return context.fail("{}: {}", call.failure, text.error().message);
        }
        body = *text;
    }
    const auto reply = api->exchange(method, path, {}, body);
    if (!reply) {
        return context.fail("{}: {}", call.failure, reply.error().message);
    }
    if (reply->status != 200) {
        return context.fail(
            "{}: Unexpected response code: {} ({})",
            call.failure,
            reply->status,
            reply->status == 204 ? "Nomad Enterprise only endpoint" : reply->body
        );
    }
    const auto value = parse_json(reply->body);
    context.ui().line(value ? write_json(*value, JsonStyle::Indented) : std::string(reply->body));
    return 0;
}

Command make(
    std::string path,
    std::string usage,
    std::string synopsis,
    ArgumentRule arguments,
    Call call,
    std::vector<FlagSpec> more = {}
) {
    const std::string example = path;
    return {
        .path = std::move(path),
        .usage = "[options]" + (usage.empty() ? std::string() : " " + usage),
        .synopsis = std::move(synopsis),
        .help = fmt::format(
            "Needs servers of Nomad Enterprise; those of nomad-lite refuse it.\n\n"
            "Example:\n\n  $ nomad-lite {}{}{}",
            example,
            usage.empty() ? "" : " ",
            usage
        ),
        .flags = object_flags() + more,
        .arguments = std::move(arguments),
        .run = [call](Context& context) { return run_call(context, call); },
    };
}

ArgumentRule one(const char* word) {
    return {.least = 1, .most = 1, .words = fmt::format("one argument: {}", word)};
}

}  // namespace

std::vector<Command> enterprise_commands() {
    std::vector<Command> out = quota_commands();
    std::ranges::move(sentinel_commands(), std::back_inserter(out));
    out.push_back(snapshot_agent_command());
    out.push_back(make(
        "recommendation list",
        "",
        "List recommendations",
        {},
        {"GET", {"recommendations"}, "Error listing recommendations"},
        {{.name = "job", .kind = FlagKind::Text, .help = "Of this job."},
         {.name = "group", .kind = FlagKind::Text, .help = "Of this group."},
         {.name = "task", .kind = FlagKind::Text, .help = "Of this task."}}
    ));
    out.push_back(make(
        "recommendation info",
        "<recommendation_id>",
        "Show a recommendation",
        one("<recommendation_id>"),
        {"GET", {"recommendation", "%"}, "Error reading recommendation"}
    ));
    const ArgumentRule some{
        .least = 1, .most = kManyArguments, .words = "at least one argument: <recommendation_ids>"
    };
    out.push_back(make(
        "recommendation dismiss",
        "<recommendation_ids>",
        "Dismiss recommendations",
        some,
        {"DELETE", {"recommendations"}, "Error dismissing recommendations"}
    ));
    out.push_back(make(
        "recommendation apply",
        "<recommendation_ids>",
        "Apply recommendations",
        some,
        {"POST", {"recommendations", "apply"}, "Error applying recommendations"},
        {{.name = "detach", .kind = FlagKind::Bool, .help = "Return at once."},
         {.name = "policy-override",
          .kind = FlagKind::Bool,
          .help = "Accepted and without effect: there are no recommendations."},
         {.name = "verbose", .kind = FlagKind::Bool, .help = "Show whole ids."}}
    ));
    out.push_back(make(
        "license get",
        "",
        "Show the license",
        {},
        {"GET", {"operator", "license"}, "Error getting license"}
    ));
    out.push_back(make(
        "operator utilization",
        "",
        "Make a utilization report",
        {},
        {"POST", {"operator", "utilization"}, "Error generating utilization report"},
        {{.name = "today-only", .kind = FlagKind::Bool, .help = "Only today."},
         {.name = "output", .kind = FlagKind::Text, .help = "The file to write."},
         {.name = "message", .kind = FlagKind::Text, .help = "A note to keep with it."}}
    ));
    return out;
}

}  // namespace nl::cli
