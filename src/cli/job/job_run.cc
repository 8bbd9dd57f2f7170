#include "cli/acl/policy_override.h"
#include "cli/context.h"
#include "cli/follow/job_outage.h"
#include "cli/follow/monitor.h"
#include "cli/follow/regions.h"
#include "cli/job/job_changed.h"
#include "cli/job/job_source.h"
#include "cli/job/system_update.h"
#include "cli/output/response_shape.h"
#include "cli/output/page_link.h"
#include "cli/runs/run_view.h"

namespace nl::cli {

namespace {

Value register_request(const Context& context, JobSource source) {
    Value::Map request{
        {"Job", std::move(source.job)},
        {"Submission", std::move(source.submission)},
        {"PolicyOverride", context.on("policy-override")},
        {"PreserveCounts", context.on("preserve-counts")},
        {"PreserveResources", context.on("preserve-resources")},
        {"EvalPriority", context.flags().integer("eval-priority")},
    };
    if (context.on("resume")) {
        request.insert_or_assign("Resume", true);
    }
    if (const std::string index = context.text("check-index"); !index.empty()) {
        request.insert_or_assign("EnforceIndex", true);
        request.insert_or_assign("JobModifyIndex", parse_integer(index).value_or(0));
    }
    return request;
}

/// The run that a registration began. One that changed nothing began none.
Result<int> follow_workflow(Context& context, Api& api, const Value& job, Doc reply) {
    const std::string id = Doc(job)["ID"].text();
    NL_TRY_OR(const Value run, api.find_if_allowed({"job", id, "run"}), "Error reading the run");
    const bool has_ended_badly = Doc(run)["ExitCode"].integer() != 0;
    if (has_ended_badly && context.on("resume") &&
        reply["JobModifyIndex"].integer() < reply["EvalCreateIndex"].integer()) {
        // The same file: what is left to do is what failed.
        NL_TRY_OR(
            const Value again,
            api.put({"job", id, "run", "again"}, {}, Value::Map{{"All", false}}),
            "Error rerunning the workflow"
        );
        return follow_run(context, api, id, Doc(again)["JobVersion"].integer());
    }
    if (!Doc(run)["ExitCode"].is_null() &&
        reply["JobModifyIndex"].integer() < reply["EvalCreateIndex"].integer()) {
        if (!has_ended_badly &&
            warn_if_job_is_down(context, api, id, Doc(job)["Namespace"].text())) {
            return 0;
        }
        context.line(
            "Nothing has changed since version {}, whose run {}.\n`{} job again -all {}` runs "
            "every "
            "step again",
            Doc(run)["JobVersion"].integer(),
            Doc(run)["State"].text(),
            context.program(),
            id
        );
        return static_cast<int>(Doc(run)["ExitCode"].integer());
    }
    return follow_run(context, api, id, std::nullopt);
}

Result<int> run_job_run(Context& context) {
    const std::string index = context.text("check-index");
    if (const auto number = parse_integer(index); !index.empty() && (!number || *number < 0)) {
        return failure(
            "Error parsing check-index value \"{}\": it must be a non-negative integer", index
        );
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(auto source, read_job(context, *api, context.argument(0)));
    const Doc job(source.job);
    const Value kept = source.job;
    const std::string page = job_page(job["ID"].text(), api->settings().namespace_);
    if (context.on("output")) {
        const std::string shown = shaped_json(source.job, "Job");
        context.ui().line(indent_json("{\"Job\":" + shown + "}", 4));
        return 0;
    }
    const auto answer = api->put({"jobs"}, {}, register_request(context, std::move(source)));
    if (!answer) {
        if (answer.error().reason != ErrorReason::JobIndexConflict) {
            return failure("Error submitting job: {}", answer.error().message);
        }
        context.ui().error(response_text(answer.error()));
        return failure("Job not updated");
    }
    const Doc reply(*answer);
    show_warnings(context, reply);
    const std::string evaluation = reply["EvalID"].text();
    use_region_of_evaluation(*api, kept, evaluation);
    constexpr std::string_view kPage = "View this job";
    if (context.on("detach") || evaluation.empty() || launches_child_jobs(kept)) {
        show_job_changed(context, *api, kept, "Job registration successful", evaluation);
        show_page_link(context, *api, page, kPage);
        return 0;
    }
    show_page_link_above(context, *api, page, kPage);
    if (is_workflow(kept)) {
        return follow_workflow(context, *api, kept, reply);
    }
    NL_TRY(const int code, monitor_evaluation(context, *api, evaluation));
    if (code == 1 || Doc(kept)["Type"].text() != "system") {
        return code;
    }
    NL_TRY(const int reach, check_system_update(context, *api, Doc(kept)["ID"].text(), evaluation));
    return reach == 0 ? code : reach;
}

}  // namespace

void add_job_run_commands(Registry& registry) {
    registry.add("job run", "Run a new job or update a running one", run_job_run)
        .argument("path")
        .help(
            "Submits a job file and monitors the job until it is placed and, for a service, deployed.\n"
            "The path may be a file, an http:// URL, or - for standard input.\n\n"
            "The exit code is 0 on success, 1 on an error or a failed deployment, and 2 when some\n"
            "allocations could not be placed. A workflow is monitored until all steps finish; the\n"
            "exit code is 0 on success, 1 if a step failed, and 3 if the run was stopped."
        )
        .example("job run web.nomad.hcl")
        .example("job run -detach -var 'count=3' web.nomad.hcl")
        .example("job run -check-index 42 web.nomad.hcl")
        .flag(detach_flag())
        .bool_flag(
            "resume",
            "Run only the items and steps that have not succeeded with the same command and input. Resources, limits and counts may differ."
        )
        .flag(verbose_flag())
        .bool_flag("output", "Print the job in the API's JSON format without submitting it.")
        .text_flag(
            "check-index",
            "Submit only if the job's modify index matches this value; 0 requires that the job is new."
        )
        .integer_flag(
            "eval-priority", "The priority of the evaluation, 1 to 100, instead of the job's."
        )
        .bool_flag("preserve-counts", "Keep the counts of groups that exist already.")
        .bool_flag("preserve-resources", "Keep the resources of tasks that exist already.")
        .flag(policy_override_flag())
        .text_flag("consul-namespace", "Override the job's Consul namespace.")
        .text_flag("vault-namespace", "Override the job's Vault namespace.")
        .flag(page_flag())
        .flags(job_source_flags())
        .alias("run");
}

}  // namespace nl::cli
