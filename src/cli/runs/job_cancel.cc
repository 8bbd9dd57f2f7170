#include "base/uuid.h"
#include "cli/batch_queue/batch_queue.h"
#include "cli/context.h"

#include <algorithm>

namespace nl::cli {

namespace {

/// Whether the job is a workflow whose run went on, and is cancelled now. The job itself stays.
/// `query` may name a version.
bool cancel_run(Context& context, const std::string& id, const Query& query) {
    Api* api = context.api();
    if (api == nullptr) {
        return false;
    }
    const auto run = api->get(api_path({"job", id, "run"}), query);
    if (!run || Doc(*run)["State"].text() != "running" ||
        !api->put(api_path({"job", id, "run", "cancel"}), query)) {
        return false;
    }
    context.line("The run is being cancelled; steps that clean up still run");
    return true;
}

int run_job_cancel(Context& context) {
    const std::string id = context.argument(0);
    const bool for_batch_queue = context.flags().given("addr") || Uuid::parse(id).has_value();
    if (!for_batch_queue) {
        // A name belongs to a job of the HTTP API.
        const Command* stop = context.registry().find("job stop");
        const auto specs = stop->flags + general_flags(stop->family);
        const std::vector<std::string> words{id};
        auto line = parse_flags(specs, words, FlagOrder::First);
        if (!line) {
            return context.usage_error(line.error().message);
        }
        Context routed = context.routed(*stop, std::move(*line));
        if (!context.flags().given("version")) {
            return cancel_run(routed, id, {}) ? 0 : stop->run(routed);
        }
        const std::string version = fmt::format("{}", context.flags().integer("version"));
        return cancel_run(routed, id, {{"version", version}})
                   ? 0
                   : context.fail("Version {} of job \"{}\" has no run that goes on", version, id);
    }
    io::BatchQueueClient* batch_queue = context.batch_queue();
    if (batch_queue == nullptr) {
        return 1;
    }
    const auto answer = batch_queue->cancel_job({.job_id = id});
    if (!answer) {
        return batch_queue_failure(context, answer.error());
    }
    if (wants_json(context)) {
        print_batch_queue_json(
            context, Value::Map{{"success", answer->success}, {"message", answer->message}}
        );
        return answer->success ? 0 : 1;
    }
    if (!answer->success) {
        return context.fail("Error: {}", answer->message);
    }
    context.line("job {} cancelled", id);
    return 0;
}

}  // namespace

Command job_cancel_command() {
    return {
        .path = "job cancel",
        .usage = "[-a URL] [-o table|json] [-version N] <job id>",
        .synopsis = "Cancel a job of the batch queue",
        .help =
            "Cancels a job that `job submit` made, waiting or running. With a workflow's name, "
            "its\n"
            "run is cancelled: nothing more begins, what runs ends, and then steps that come "
            "after\n"
            "\"*\" = \"completed\" clean up; the second time they end, too. Any other name is "
            "stopped "
            "as\n"
            "`job stop` does.\n\n"
            "Example:\n\n"
            "  $ nomad-lite job cancel 0bd24a3c-8f4c-4d9a-b1d5-2f6f4c3b9a10",
        .flags =
            {{.name = "version",
              .kind = FlagKind::Integer,
              .help = "Of a workflow, cancel the run of this version: a newer one that waits for "
                      "it begins."}},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <job id>"},
        .run = run_job_cancel,
        .family = Family::BatchQueue,
    };
}

}  // namespace nl::cli
