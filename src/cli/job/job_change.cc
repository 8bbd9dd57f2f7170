// Commands that change a job as it stands: revert, start, dispatch, eval, periodic force, scale,
// promote.

#include "base/bytes.h"
#include "base/shell_quote.h"
#include "cli/acl/policy_override.h"
#include "cli/context.h"
#include "cli/deploy/image_tags.h"
#include "cli/deploy/imported_values.h"
#include "cli/follow/monitor.h"
#include "cli/job/job_changed.h"
#include "cli/job/job_revert.h"
#include "cli/output/page_link.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"
#include "cli/runs/job_result.h"
#include "cli/runs/run_view.h"

namespace nl::cli {

namespace {

// What follows every change: the evaluation's id, or its course.
Result<int> follow(Context& context, Api& api, const std::string& evaluation) {
    if (evaluation.empty()) {
        return 0;
    }
    if (context.on("detach")) {
        context.line("Evaluation ID: {}", evaluation);
        return 0;
    }
    return monitor_evaluation(context, api, evaluation);
}

void name_changed_counts(const Context& context, Doc current, Doc target) {
    for (const Doc group : target["TaskGroups"].list()) {
        const std::string name = group["Name"].text();
        const Doc before = job_group(current, name)["Count"];
        if (!before.is_null() && before.integer() != group["Count"].integer()) {
            context.ui().warn(fmt::format(
                "The count of group {0} changes from {1} to {2}, as in version {3}. To change it "
                "back afterwards: {4} job scale {5} {6} {1}",
                name,
                before.integer(),
                group["Count"].integer(),
                target["Version"].integer(),
                context.program(),
                shell_word(target["ID"].text()),
                shell_word(name)
            ));
        }
    }
}

Result<int> run_revert(Context& context, Api& api) {
    NL_TRY(const FoundJob job, find_job(context, api, context.argument(0)));
    return revert_to_version(context, api, job.id, context.argument(1), RevertedValues::Kept);
}

Result<int> run_start(Context& context, Api& api) {
    NL_TRY(const FoundJob job, find_job(context, api, context.argument(0)));
    NL_TRY_OR(
        const auto all, api.get({"job", job.id, "versions"}), "Error retrieving job versions"
    );
    const Value::List& versions = Doc(all)["Versions"].list();
    if (versions.empty() || !Doc(versions[0])["Stop"].flag()) {
        return failure(
            "Job \"{}\" has not been stopped: it is {}",
            job.id,
            versions.empty() ? "unknown" : Doc(versions[0])["Status"].text()
        );
    }
    const Value* wanted = nullptr;
    for (const Value& item : versions) {
        if (!Doc(item)["Stop"].flag()) {
            wanted = &item;
            break;
        }
    }
    // A job stopped before anything else was kept is started as it was.
    Value::Map again = Doc(wanted == nullptr ? versions[0] : *wanted).map();
    again.insert_or_assign("Stop", false);
    NL_TRY_VOID(
        check_released_images_exist(context, api, wanted == nullptr ? versions[0] : *wanted, "")
    );
    const Query version{
        {"version", Doc(wanted == nullptr ? versions[0] : *wanted)["Version"].text()}
    };
    NL_TRY(Value submission, api.find_if_allowed({"job", job.id, "submission"}, version));
    Value::Map request{{"Job", again}, {"Submission", std::move(submission)}};
    // A batch job that was interrupted goes on where it was. One that had finished runs again.
    if (Doc(versions[0])["Type"].text() == "batch") {
        NL_TRY(
            const Value items, api.find_if_allowed({"job", job.id, "items"}, {{"summary", "true"}})
        );
        const Doc last(items);
        const std::string status = last["Status"].text();
        // A failed workflow has stopped items too: those of the steps that it did not reach.
        const bool has_stopped_items = !is_workflow(versions[0]) && last["Stopped"].integer() > 0;
        if (status == "stopped" || status == "running" || has_stopped_items) {
            request.insert_or_assign("Resume", true);
        }
    }
    NL_TRY_OR(
        const Value answer,
        api.put({"jobs"}, {}, request),
        "Error registering job with id {}",
        job.id
    );
    const std::string evaluation = Doc(answer)["EvalID"].text();
    if (context.on("detach") || evaluation.empty() || launches_child_jobs(Value(again))) {
        show_job_changed(context, api, Value(again), "Job start successful", evaluation);
        return 0;
    }
    // As `job run` shows it; the table of its deployment would be printed anew for each step.
    if (const Value started(again);
        is_workflow(started) && Doc(started)["Type"].text() == "service") {
        return follow_run(context, api, job.id, std::nullopt);
    }
    return monitor_evaluation(context, api, evaluation);
}

Result<int> run_dispatch(Context& context) {
    Value::Map meta;
    for (const std::string& pair : context.flags().list("meta")) {
        const auto equals = pair.find('=');
        if (equals == std::string::npos) {
            return context.usage_error(fmt::format("flag -meta must be key=value, not \"{}\"", pair)
            );
        }
        meta.insert_or_assign(pair.substr(0, equals), pair.substr(equals + 1));
    }
    std::string payload;
    if (context.arguments().size() == 2) {
        NL_TRY_OR(
            payload, context.env().read_file(context.argument(1)), "Error reading input data"
        );
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(
        const FoundJob job,
        find_job(context, *api, context.argument(0), "ParameterizedJob is not nil")
    );
    const Query query = context.query({{"idempotency-token", "idempotency_token"}});
    NL_TRY_OR(
        const Value answer,
        api->put(
            {"job", job.id, "dispatch"},
            query,
            with_override(
                context,
                {
                    {"JobID", job.id},
                    {"Payload", payload.empty() ? Value() : Value(base64_encode(payload))},
                    {"Meta", meta.empty() ? Value() : Value(std::move(meta))},
                    {"IdPrefixTemplate", context.text("id-prefix-template")},
                    {"Priority", context.flags().integer("priority")},
                }
            )
        ),
        "Failed to dispatch job"
    );
    const Doc reply(answer);
    const std::string evaluation = reply["EvalID"].text();
    Pairs pairs{{"Dispatched Job ID", reply["DispatchedJobID"].text()}};
    if (!evaluation.empty()) {
        pairs.emplace_back("Evaluation ID", short_id(evaluation, context.id_length()));
    }
    const std::string child = reply["DispatchedJobID"].text();
    if (context.on("wait")) {
        return wait_for_result(context, *api, child, evaluation);
    }
    context.ui().line(key_values(pairs));
    // A repeated idempotency token made nothing new to follow.
    if (evaluation.empty() || context.on("detach")) {
        return 0;
    }
    context.line("");
    show_page_link_above(
        context, *api, job_page(child, api->settings().namespace_), "View this job"
    );
    return monitor_evaluation(context, *api, evaluation);
}

Result<int> run_eval(Context& context, Api& api) {
    NL_TRY(const FoundJob job, find_job(context, api, context.argument(0)));
    NL_TRY_OR(
        const Value answer,
        api.put(
            {"job", job.id, "evaluate"},
            {},
            Value::Map{
                {"JobID", job.id},
                {"EvalOptions", Value::Map{{"ForceReschedule", context.on("force-reschedule")}}},
            }
        ),
        "Error evaluating job"
    );
    const std::string evaluation = Doc(answer)["EvalID"].text();
    if (context.on("detach")) {
        context.line("Created eval ID: \"{}\" ", short_id(evaluation, context.id_length()));
        return 0;
    }
    return monitor_evaluation(context, api, evaluation);
}

Result<int> run_force(Context& context, Api& api) {
    NL_TRY(const FoundJob job, find_job(context, api, context.argument(0), "Periodic is not nil"));
    NL_TRY_OR(
        const Value answer,
        api.put(
            {"job", job.id, "periodic", "force"},
            {},
            context.on("policy-override") ? with_override(context, {}) : Value()
        ),
        "Error forcing periodic job \"{}\"",
        job.id
    );
    const std::string evaluation = Doc(answer)["EvalID"].text();
    if (context.on("detach") || evaluation.empty()) {
        context.line("Force periodic successful");
        if (!evaluation.empty()) {
            context.line("Evaluation ID: {}", evaluation);
        }
        return 0;
    }
    return monitor_evaluation(context, api, evaluation);
}

Result<void> check_images_of_added_instances(
    const Context& context,
    Api& api,
    const std::string& job,
    const std::string& group,
    std::int64_t count
) {
    NL_TRY_OR(
        const Value history,
        api.find_if_allowed({"job", job, "versions"}),
        "Error retrieving job versions"
    );
    const Value::List& versions = Doc(history)["Versions"].list();
    if (versions.empty() || Doc(versions[0])["Stop"].flag() ||
        count <= job_group(versions[0], group)["Count"].integer()) {
        return {};
    }
    // After a failed update, the added instances run the last stable version.
    const auto stable =
        std::ranges::find_if(versions, [](Doc one) { return one["Stable"].flag(); });
    NL_TRY(
        const Value deployment,
        stable == versions.begin() || stable == versions.end()
            ? Value()
            : api.find_if_allowed({"job", job, "deployment"})
    );
    const bool has_failed = Doc(deployment)["Status"].text() == "failed";
    return check_released_images_exist(context, api, has_failed ? *stable : versions[0], group);
}

Result<int> run_scale(Context& context) {
    const bool grouped = context.arguments().size() == 3;
    const std::string number = context.argument(grouped ? 2 : 1);
    const auto count = parse_integer(number);
    if (!count || *count < 0) {
        return context.usage_error(
            fmt::format("the count must be a non-negative integer, not \"{}\"", number)
        );
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(const FoundJob job, find_job(context, *api, context.argument(0)));
    std::string group = grouped ? context.argument(1) : "";
    if (group.empty()) {
        NL_TRY_OR(
            const auto scale, api->get({"job", job.id, "scale"}), "Error querying job scale status"
        );
        const Value::Map& groups = Doc(scale)["TaskGroups"].map();
        if (groups.size() != 1) {
            std::vector<std::string> names;
            for (const auto& [name, status] : groups) {
                names.push_back(name);
            }
            return failure("Group name required: job \"{}\" has {}", job.id, join(names, ", "));
        }
        group = groups.begin()->first;
    }
    NL_TRY_VOID(check_images_of_added_instances(context, *api, job.id, group, *count));
    Value::Map request{
        {"Count", *count},
        {"Target", Value::Map{{"Job", job.id}, {"Group", group}}},
        {"Message", "submitted using the Nomad CLI"},
    };
    if (context.flags().given("check-index")) {
        request.insert_or_assign("JobModifyIndex", context.flags().integer("check-index"));
    }
    NL_TRY_OR(
        const Value answer,
        api->put({"job", job.id, "scale"}, {}, with_override(context, std::move(request))),
        "Error submitting scaling request"
    );
    show_warnings(context, answer);
    NL_TRY_OR(const auto scaled, api->get({"job", job.id}), "Error looking up job");
    const std::string evaluation = Doc(answer)["EvalID"].text();
    if (context.on("detach") || evaluation.empty() || launches_child_jobs(scaled)) {
        show_job_changed(context, *api, scaled, "Job scale successful", evaluation);
        return 0;
    }
    return monitor_evaluation(context, *api, evaluation);
}

Result<int> run_promote(Context& context, Api& api) {
    NL_TRY(const FoundJob job, find_job(context, api, context.argument(0)));
    NL_TRY_OR(
        const auto deployment, api.get({"job", job.id, "deployment"}), "Error retrieving deployment"
    );
    if (Doc(deployment).is_null()) {
        return failure("Job \"{}\" has no deployment to promote", job.id);
    }
    const std::string id = Doc(deployment)["ID"].text();
    Value::List groups;
    for (const std::string& group : context.flags().list("group")) {
        groups.emplace_back(group);
    }
    const bool all = groups.empty();
    NL_TRY_OR(
        const Value answer,
        api.put(
            {"deployment", "promote", id},
            {},
            Value::Map{
                {"DeploymentID", id},
                {"All", all},
                {"Groups", all ? Value() : Value(std::move(groups))},
            }
        ),
        "Error promoting deployment \"{}\"",
        id
    );
    return follow(context, api, Doc(answer)["EvalID"].text());
}

}  // namespace

Result<int> revert_to_version(
    Context& context,
    Api& api,
    const std::string& job,
    const std::string& wanted,
    RevertedValues values
) {
    std::int64_t version = 0;
    if (const auto number = parse_integer(wanted)) {
        version = *number;
    } else {
        NL_TRY_OR(
            const auto all, api.get({"job", job, "versions"}), "Error retrieving job versions"
        );
        const Value* tagged = nullptr;
        for (const Value& item : Doc(all)["Versions"].list()) {
            if (Doc(item)["VersionTag"]["Name"].text() == wanted) {
                tagged = &item;
            }
        }
        if (tagged == nullptr) {
            return failure("Error retrieving job versions: tag {} not found", wanted);
        }
        version = Doc(*tagged)["Version"].integer();
    }
    NL_TRY_OR(
        const Value history,
        api.find_if_allowed({"job", job, "versions"}),
        "Error retrieving job versions"
    );
    const Doc current = Doc(history)["Versions"].at(0);
    Doc target;
    for (const Doc one : Doc(history)["Versions"].list()) {
        target = one["Version"].integer() == version ? one : target;
    }
    NL_TRY_VOID(check_pinned_images_exist(context, api, target, current));
    const bool restores = values != RevertedValues::Kept;
    NL_TRY(
        const std::string warning, announce_value_changes(context, api, history, version, values)
    );
    Value::Map request{{"JobID", job}, {"JobVersion", version}};
    // A token may revert without reading the versions.
    if (restores && (target.is_null() || has_value_set(target))) {
        request["RestoreValues"] = true;
        request["KeepSecrets"] = values == RevertedValues::RestoredExceptSecrets;
    }
    NL_TRY_OR(
        const Value answer,
        api.put({"job", job, "revert"}, {}, with_override(context, std::move(request))),
        "Error reverting job"
    );
    show_warnings(context, answer);
    name_changed_counts(context, current, target);
    if (!warning.empty()) {
        context.warn_last(warning);
    }
    NL_TRY(const int code, follow(context, api, Doc(answer)["EvalID"].text()));
    if (code == 0 && restores && has_value_set(target) && has_value_set(current)) {
        settle_values(api, job);
    }
    return code;
}

void add_job_change_commands(Registry& registry) {
    registry.add("job revert", "Revert to an earlier version of a job", run_revert)
        .usage("[options] <job> <version|tag>")
        .arguments(2, 2, "two arguments: <job> <version|tag>")
        .help(
            "Resubmits an earlier version of a job. Use `job history` to list the versions. The "
            "current values stay, whereas `job rollback` restores those that `deploy` imported."
        )
        .example("job revert web 3")
        .flag(policy_override_flag())
        .flag(detach_flag())
        .flag(verbose_flag());

    registry.add("job start", "Start a stopped job again", run_start)
        .argument("job")
        .help("Submits the latest version of a stopped job again.")
        .example("job start web")
        .flag(detach_flag())
        .flag(verbose_flag())
        .alias("start");

    registry.add("job dispatch", "Start an instance of a parameterized job", run_dispatch)
        .usage("[options] <parameterized job> [<file>|-]")
        .arguments(1, 2, "one or two arguments: <parameterized job> [<file>|-]")
        .help(
            "Dispatches an instance with the given payload and metadata, and monitors it until it "
            "is placed."
        )
        .example("job dispatch -meta customer=42 report input.json")
        .list_flag("meta", "Metadata for the instance, as key=value.")
        .text_flag(
            "idempotency-token", "Do not dispatch if an instance with this token already exists."
        )
        .text_flag("id-prefix-template", "A prefix for the instance's ID.")
        .integer_flag("priority", "The instance's priority.")
        .flag(policy_override_flag())
        .bool_flag(
            "wait", "Wait for the instance to finish, print its output and exit with its exit code."
        )
        .flag(page_flag())
        .flag(detach_flag())
        .flag(verbose_flag());

    registry.add("job eval", "Force an evaluation of a job", run_eval)
        .argument("job")
        .help("Forces the scheduler to evaluate the job again.")
        .example("job eval -force-reschedule web")
        .bool_flag(
            "force-reschedule", "Reschedule failed allocations even if they are not yet eligible."
        )
        .flag(detach_flag())
        .flag(verbose_flag());

    registry.add("job periodic force", "Start a periodic job now", run_force)
        .argument("job")
        .help("Launches an instance immediately, regardless of the schedule.")
        .example("job periodic force backup")
        .flag(policy_override_flag())
        .flag(detach_flag())
        .flag(verbose_flag());

    registry.add("job scale", "Change how many instances of a group run", run_scale)
        .usage("[options] <job> [<group>] <count>")
        .arguments(2, 3, "two or three arguments: <job> [<group>] <count>")
        .help(
            "Sets a group's count. The group may be left out when there is only one. During a "
            "deployment, it can only lower a count that is waiting for room."
        )
        .example("job scale web frontend 5")
        .integer_flag("check-index", "Scale only if the job's modify index matches this value.")
        .flag(policy_override_flag())
        .flag(detach_flag())
        .flag(verbose_flag());

    registry.add("job promote", "Promote a job's canaries", run_promote)
        .argument("job")
        .help("Promotes the canaries of the job's latest deployment.")
        .example("job promote -group frontend web")
        .list_flag("group", "Promote this group only.")
        .flag(detach_flag())
        .flag(verbose_flag());
}

}  // namespace nl::cli
