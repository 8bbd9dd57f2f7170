#include "base/uuid.h"
#include "cli/batch_queue/batch_queue.h"
#include "cli/cluster/member_sign_in.h"
#include "cli/context.h"

namespace nl::cli {

namespace {

/// Whether the job is a workflow whose run went on, and is cancelled now. The job itself stays.
/// `query` may name a version.
Result<bool> cancel_run(Context& context, const std::string& id, const Query& query) {
    NL_TRY(Api* const api, context.api());
    NL_TRY_OR(const Value run, api->find_if_allowed({"job", id, "run"}, query), "Error reading the run");
    if (Doc(run)["State"].text() != "running") {
        return false;
    }
    // Stopping the job because this request failed would skip its cleanup steps.
    if (const auto cancelled = api->put({"job", id, "run", "cancel"}, query); !cancelled) {
        return or_empty_if_rejected<bool>(failure_of(cancelled.error(), "Error cancelling the run"));
    }
    context.line("The run is being cancelled; cleanup steps will still run");
    return true;
}

/// Fails the deployment of an update that is in progress. Returns false if there is none.
Result<bool> cancel_update(Context& context, const std::string& id) {
    NL_TRY(Api* const api, context.api());
    const auto found = api->get({"job", id, "deployment"});
    if (!found && found.error().code == ErrorCode::NotFound) {
        return false;
    }
    // Stopping the job because this request failed could take down the version that serves.
    if (!found) {
        return failure("Error retrieving the deployment of job \"{}\": {}", id, found.error().message);
    }
    const Doc deployment(*found);
    const std::string status = deployment["Status"].text();
    if ((status != "running" && status != "paused" && status != "pending") ||
        deployment["JobVersion"].integer() == 0) {
        return false;
    }
    const std::string deployment_id = deployment["ID"].text();
    const Value::Map request{{"DeploymentID", Value(deployment_id)}};
    const auto failed = api->put({"deployment", "fail", deployment_id}, {}, Value(request));
    if (!failed) {
        return failure("Error cancelling the update: {}", failed.error().message);
    }
    context.line("The update is cancelled; the job keeps running. To stop it, use `job stop`");
    return true;
}

Result<int> run_job_cancel(Context& context) {
    const std::string id = context.argument(0);
    const bool for_batch_queue = context.flags().given("addr") || Uuid::parse(id).has_value();
    if (!for_batch_queue) {
        // A name belongs to a job of the HTTP API.
        auto stop = context.routed("job stop", {id});
        if (!stop) {
            return context.usage_error(stop.error().message);
        }
        if (!context.flags().given("version")) {
            // A member's job has no cleanup steps, and `job start` continues only a stopped one.
            NL_TRY(Api* const api, stop->api());
            if (is_team_member(*api)) {
                return stop->run();
            }
            NL_TRY(const bool was_running, cancel_run(*stop, id, {}));
            if (was_running) {
                return 0;
            }
            NL_TRY(const bool was_updating, cancel_update(*stop, id));
            return was_updating ? 0 : stop->run();
        }
        const std::string version = fmt::format("{}", context.flags().integer("version"));
        NL_TRY(const bool was_running, cancel_run(*stop, id, {{"version", version}}));
        if (!was_running) {
            return failure("Version {} of job \"{}\" has no run in progress", version, id);
        }
        return 0;
    }
    NL_TRY(const auto batch_queue, context.batch_queue());
    NL_TRY_OR(const auto answer, batch_queue->cancel_job({.job_id = id}), "Error");
    return print_outcome(
        context, answer.success, answer.message, fmt::format("job {} cancelled", id)
    );
}

}  // namespace

void add_job_cancel_commands(Registry& registry) {
    registry.add("job cancel", "Cancel a job, an update or a workflow's run", run_job_cancel)
        .argument("job id")
        .usage("[-a URL] [-o table|json] [-version N] <job id>")
        .help(
            "Cancels a pending or running job created by `job submit`.\n\n"
            "For a workflow, it cancels the run: no more steps start, running steps are stopped, and cleanup\n"
            "steps (those after \"*\" = \"completed\") then run. Cancel again to stop those too.\n\n"
            "For a job with an update in progress, it fails the update, and the serving version keeps running.\n"
            "Any other job is stopped as with `job stop`."
        )
        .example("job cancel 0bd24a3c-8f4c-4d9a-b1d5-2f6f4c3b9a10")
        .integer_flag(
            "version",
            "Cancel the workflow run of this version, which lets a waiting newer run start."
        )
        .family(Family::BatchQueue);
}

}  // namespace nl::cli
