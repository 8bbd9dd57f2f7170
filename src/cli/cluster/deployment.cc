#include "cli/context.h"
#include "cli/follow/monitor.h"
#include "cli/follow/regions.h"
#include "cli/output/page_link.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"

namespace nl::cli {

namespace {

Result<int> list_deployments(Context& context, Api& api, const Query& query) {
    NL_TRY_OR(
        const Value answer,
        api.get_newest_first({"deployments"}, query),
        "Error retrieving deployments"
    );
    if (context.wants_object()) {
        return context.print_object(answer, "[]Deployment");
    }
    if (Doc(answer).list().empty()) {
        context.line("No deployments found");
        return 0;
    }
    context.ui().line(deployment_table(context, Doc(answer).list()));
    return 0;
}

Result<int> run_deployment_list(Context& context, Api& api) {
    return list_deployments(context, api, context.query({{"filter", "filter"}}));
}

Result<int> run_deployment_status(Context& context) {
    if (context.on("monitor") && context.wants_object()) {
        return failure("The monitor flag cannot be used with the '-json' or '-t' flags");
    }
    NL_TRY(const auto api, context.api());
    if (context.arguments().empty()) {
        return list_deployments(context, *api, {});
    }
    NL_TRY(const Value stub, find_by_id(context, *api, IdNoun::Deployment, context.argument(0)));
    const std::string id = Doc(stub)["ID"].text();
    const auto link = [&] {
        show_page_link(
            context,
            *api,
            fmt::format("/jobs/{}/deployments", percent_encode(Doc(stub)["JobID"].text())),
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
        context.exit_code(
            monitor_deployment(context, *api, id, "", context.flags().duration("wait"))
        );
        return link();
    }
    NL_TRY_OR(const Value answer, api->get({"deployment", id}), "Error retrieving deployment");
    if (context.wants_object()) {
        return context.print_object(answer, "Deployment");
    }
    context.ui().line(deployment_pairs(context, answer));
    if (!Doc(answer)["TaskGroups"].map().empty()) {
        context.ui().section("Deployed");
        context.ui().line(deployment_groups(context, answer));
    }
    if (Doc(answer)["IsMultiregion"].flag()) {
        if (const Value job = api->get_for_display({"job", Doc(answer)["JobID"].text()}); !job.is_null()) {
            show_regions(context, *api, job);
        }
    }
    return link();
}

// The same steps for every change: find, ask, say what came of it, follow the evaluation.
Result<int> change(
    Context& context,
    Api& api,
    const char* verb,
    const char* done,
    const Value::Map& body,
    bool follow
) {
    NL_TRY(const Value stub, find_by_id(context, api, IdNoun::Deployment, context.argument(0)));
    const std::string id = Doc(stub)["ID"].text();
    Value::Map request = body;
    request.insert_or_assign("DeploymentID", id);
    NL_TRY_OR(
        const Value answer,
        api.put({"deployment", verb, id}, {}, Value(std::move(request))),
        "Error changing deployment"
    );
    const Doc reply(answer);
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
    return monitor_evaluation(context, api, evaluation);
}

Value::Map promotion_body(const Context& context) {
    Value::List groups;
    for (const std::string& group : context.flags().list("group")) {
        groups.emplace_back(group);
    }
    const bool all = groups.empty();
    return {{"All", all}, {"Groups", all ? Value() : Value(std::move(groups))}};
}

Result<int> run_fail(Context& context, Api& api) {
    return change(context, api, "fail", "failed", {}, true);
}

Result<int> run_pause(Context& context, Api& api) {
    return change(context, api, "pause", "paused", {{"Pause", true}}, false);
}

Result<int> run_resume(Context& context, Api& api) {
    return change(context, api, "pause", "resumed", {{"Pause", false}}, true);
}

Result<int> run_unblock(Context& context, Api& api) {
    return change(context, api, "unblock", "unblocked", {}, true);
}

Result<int> run_promote(Context& context, Api& api) {
    return change(context, api, "promote", nullptr, promotion_body(context), true);
}

}  // namespace

void add_deployment_commands(Registry& registry) {
    registry.add("deployment list", "List deployments", run_deployment_list)
        .help("Lists the deployments.")
        .example("deployment list")
        .flag(verbose_flag())
        .text_flag("filter", "Show only deployments that match this expression.")
        .flags(object_flags());

    registry.add("deployment status", "Show a deployment", run_deployment_status)
        .usage("[options] [<deployment id>]")
        .arguments(0, 1, "one argument: <deployment id>")
        .help(
            "Shows a deployment's progress. An ID prefix is enough. Without an ID, it lists all deployments."
        )
        .example("deployment status -monitor 06ca")
        .bool_flag("verbose", "Show full IDs. With -monitor, also show the allocations.")
        .bool_flag("monitor", "Monitor the deployment until it finishes.")
        .duration_flag("wait", "How long each request waits for a change.", "2s")
        .flag(page_flag())
        .flags(object_flags());

    registry.add("deployment fail", "Mark a deployment as failed", run_fail)
        .argument("deployment id")
        .help("Marks the deployment as failed. A group with auto_revert reverts to its last stable version.")
        .example("deployment fail 06ca")
        .flag(verbose_flag())
        .flag(detach_flag());

    registry.add("deployment pause", "Pause a deployment", run_pause)
        .argument("deployment id")
        .help("Stops placing new allocations until the deployment is resumed.")
        .example("deployment pause 06ca")
        .flag(verbose_flag());

    registry.add("deployment resume", "Resume a paused deployment", run_resume)
        .argument("deployment id")
        .help("Resumes a paused deployment.")
        .example("deployment resume 06ca")
        .flag(verbose_flag())
        .flag(detach_flag());

    registry
        .add("deployment unblock", "Unblock a deployment that is waiting for other regions", run_unblock)
        .argument("deployment id")
        .help(
            "Lets a deployment proceed without waiting for other regions. A blocked deployment is marked successful, and a pending one starts."
        )
        .example("deployment unblock 06ca")
        .flag(verbose_flag())
        .flag(detach_flag());

    registry.add("deployment promote", "Promote a deployment's canaries", run_promote)
        .argument("deployment id")
        .help("Promotes the canaries, so that the new version replaces the old one.")
        .example("deployment promote -group web 06ca")
        .flag(verbose_flag())
        .flag(detach_flag())
        .list_flag("group", "Promote this group only.");
}

}  // namespace nl::cli
