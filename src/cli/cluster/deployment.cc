#include "cli/context.h"
#include "cli/follow/monitor.h"
#include "cli/follow/regions.h"
#include "cli/output/page_link.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"

namespace nl::cli {

namespace {

const FlagSpec kVerbose{.name = "verbose", .kind = FlagKind::Bool, .help = "Show whole ids."};
const FlagSpec kDetach{
    .name = "detach",
    .kind = FlagKind::Bool,
    .help = "Return at once and print the evaluation's id."
};
const FlagSpec kGroup{.name = "group", .kind = FlagKind::List, .help = "Promote this group only."};

int list_deployments(Context& context, Api& api, const Query& query) {
    const auto answer = api.get_newest_first(api_path({"deployments"}), query);
    if (!answer) {
        return context.fail("Error retrieving deployments: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "[]Deployment");
    }
    if (Doc(*answer).list().empty()) {
        context.line("No deployments found");
        return 0;
    }
    context.ui().line(deployment_table(context, Doc(*answer).list()));
    return 0;
}

int run_deployment_list(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    Query query;
    if (!context.text("filter").empty()) {
        query.emplace_back("filter", context.text("filter"));
    }
    return list_deployments(context, *api, query);
}

int run_deployment_status(Context& context) {
    if (context.on("monitor") && context.wants_object()) {
        return context.fail("The monitor flag cannot be used with the '-json' or '-t' flags");
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    if (context.arguments().empty()) {
        return list_deployments(context, *api, {});
    }
    const auto stub = find_by_id(context, *api, IdNoun::Deployment, context.argument(0));
    if (!stub) {
        return 1;
    }
    const std::string id = Doc(*stub)["ID"].text();
    const auto link = [&] {
        show_page_link(
            context,
            *api,
            fmt::format("/jobs/{}/deployments", percent_encode(Doc(*stub)["JobID"].text())),
            "View all deployments for this job"
        );
        return 0;
    };
    if (context.on("monitor")) {
        context.line(
            "{}: Monitoring deployment \"{}\"",
            context.time(context.env().now()),
            short_id(id, context.id_length())
        );
        // However it ends: to look at it has worked.
        monitor_deployment(context, *api, id, "", context.flags().duration("wait"));
        return link();
    }
    const auto answer = api->get(api_path({"deployment", id}));
    if (!answer) {
        return context.fail("Error retrieving deployment: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "Deployment");
    }
    context.ui().line(deployment_pairs(context, *answer));
    if (!Doc(*answer)["TaskGroups"].map().empty()) {
        context.ui().section("Deployed");
        context.ui().line(deployment_groups(context, *answer));
    }
    if (Doc(*answer)["IsMultiregion"].flag()) {
        if (const auto job = api->get(api_path({"job", Doc(*answer)["JobID"].text()}))) {
            show_regions(context, *api, *job);
        }
    }
    return link();
}

// The same steps for every change: find, ask, say what came of it, follow the evaluation.
int change(
    Context& context, const char* verb, const char* done, const Value::Map& body, bool follow
) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto stub = find_by_id(context, *api, IdNoun::Deployment, context.argument(0));
    if (!stub) {
        return 1;
    }
    const std::string id = Doc(*stub)["ID"].text();
    Value::Map request = body;
    request.insert_or_assign("DeploymentID", id);
    const auto answer = api->put(api_path({"deployment", verb, id}), {}, Value(std::move(request)));
    if (!answer) {
        return context.fail("Error changing deployment: {}", answer.error().message);
    }
    const Doc reply(*answer);
    const std::string evaluation = reply["EvalID"].text();
    const bool created = !evaluation.empty();
    if (done != nullptr) {
        const Doc reverted = reply["RevertedJobVersion"];
        context.line(
            "Deployment \"{}\" {}{}",
            id,
            done,
            reverted.is_null()
                ? ""
                : fmt::format(". Auto-reverted to job version {}.", reverted.integer())
        );
    }
    if (!created || !follow) {
        return 0;
    }
    if (context.on("detach")) {
        context.line("Evaluation ID: {}", evaluation);
        return 0;
    }
    if (done != nullptr) {
        context.line("");
    }
    return monitor_evaluation(context, *api, evaluation);
}

Value::Map promotion_body(const Context& context) {
    Value::List groups;
    for (const std::string& group : context.flags().list("group")) {
        groups.emplace_back(group);
    }
    const bool all = groups.empty();
    return {{"All", all}, {"Groups", all ? Value() : Value(std::move(groups))}};
}

ArgumentRule one_deployment() {
    return {.least = 1, .most = 1, .words = "one argument: <deployment id>"};
}

}  // namespace

Command deployment_list_command() {
    return {
        .path = "deployment list",
        .usage = "[options]",
        .synopsis = "List deployments",
        .help = "Lists the deployments.\n\nExample:\n\n  $ nomad-lite deployment list",
        .flags =
            std::vector<FlagSpec>{
                kVerbose,
                {.name = "filter",
                 .kind = FlagKind::Text,
                 .help = "Only deployments for which this expression holds."},
            } +
            object_flags(),
        .arguments = {},
        .run = run_deployment_list,
    };
}

Command deployment_status_command() {
    return {
        .path = "deployment status",
        .usage = "[options] [<deployment id>]",
        .synopsis = "Show a deployment",
        .help =
            "Shows how far a deployment is; the beginning of its id is enough. Without an id lists "
            "them.\n\n"
            "Example:\n\n  $ nomad-lite deployment status -monitor 06ca",
        .flags =
            std::vector<FlagSpec>{
                {.name = "verbose",
                 .kind = FlagKind::Bool,
                 .help = "Show whole ids, and with -monitor the allocations."},
                {.name = "monitor", .kind = FlagKind::Bool, .help = "Follow it to its end."},
                {.name = "wait",
                 .kind = FlagKind::Duration,
                 .help = "How long each request waits for a change.",
                 .fallback = "2s"},
                page_flag(),
            } +
            object_flags(),
        .arguments = {.least = 0, .most = 1, .words = "one argument: <deployment id>"},
        .run = run_deployment_status,
    };
}

Command deployment_fail_command() {
    return {
        .path = "deployment fail",
        .usage = "[options] <deployment id>",
        .synopsis = "End a deployment as failed",
        .help =
            "Ends the deployment; a group with auto_revert goes back to its last stable version."
            "\n\nExample:\n\n  $ nomad-lite deployment fail 06ca",
        .flags = {kVerbose, kDetach},
        .arguments = one_deployment(),
        .run = [](Context& context) { return change(context, "fail", "failed", {}, true); },
    };
}

Command deployment_pause_command() {
    return {
        .path = "deployment pause",
        .usage = "[options] <deployment id>",
        .synopsis = "Halt a deployment",
        .help =
            "Places nothing more until the deployment is resumed."
            "\n\nExample:\n\n  $ nomad-lite deployment pause 06ca",
        .flags = {kVerbose},
        .arguments = one_deployment(),
        .run = [](Context& context
               ) { return change(context, "pause", "paused", {{"Pause", true}}, false); },
    };
}

Command deployment_resume_command() {
    return {
        .path = "deployment resume",
        .usage = "[options] <deployment id>",
        .synopsis = "Let a paused deployment go on",
        .help =
            "Lets a paused deployment go on."
            "\n\nExample:\n\n  $ nomad-lite deployment resume 06ca",
        .flags = {kVerbose, kDetach},
        .arguments = one_deployment(),
        .run = [](Context& context
               ) { return change(context, "pause", "resumed", {{"Pause", false}}, true); },
    };
}

Command deployment_unblock_command() {
    return {
        .path = "deployment unblock",
        .usage = "[options] <deployment id>",
        .synopsis = "Let a region's deployment end without the others",
        .help =
            "Lets a deployment that waits for other regions go on without them: a blocked one ends "
            "as successful, a pending one begins."
            "\n\nExample:\n\n  $ nomad-lite deployment unblock 06ca",
        .flags = {kVerbose, kDetach},
        .arguments = one_deployment(),
        .run = [](Context& context) { return change(context, "unblock", "unblocked", {}, true); },
    };
}

Command deployment_promote_command() {
    return {
        .path = "deployment promote",
        .usage = "[options] <deployment id>",
        .synopsis = "Promote a deployment's canaries",
        .help =
            "Makes the canaries the new version and lets it replace the old one.\n\n"
            "Example:\n\n  $ nomad-lite deployment promote -group web 06ca",
        .flags = {kVerbose, kDetach, kGroup},
        .arguments = one_deployment(),
        .run = [](Context& context
               ) { return change(context, "promote", nullptr, promotion_body(context), true); },
    };
}

}  // namespace nl::cli
