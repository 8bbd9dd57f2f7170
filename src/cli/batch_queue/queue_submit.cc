#include "cli/batch_queue/batch_queue.h"
#include "cli/context.h"

namespace nl::cli {

namespace {

Result<int> run_job_submit(Context& context) {
    NL_TRY(const auto batch_queue, context.batch_queue());
    io::batch_queue::SubmitJobRequest request{
        .command = context.argument(0), .image = std::nullopt
    };
    if (context.flags().given("image")) {
        request.image = context.text("image");
    }
    NL_TRY_OR(const auto answer, batch_queue->submit_job(request), "Error");
    if (wants_json(context)) {
        print_batch_queue_json(
            context, Value::Map{{"job_id", answer.job_id}, {"created_at_ms", answer.created_at_ms}}
        );
        return 0;
    }
    context.line("Job submitted successfully!");
    context.line("Job ID: {}", answer.job_id);
    return 0;
}

}  // namespace

void add_batch_queue_submit_form(Registry& registry) {
    registry.add_batch_queue_form("job submit", "Submit a shell command to the batch queue", run_job_submit)
        .usage("[-a URL] [-o table|json] [--image IMAGE] <command>")
        .arguments(1, 1, "one argument: <command> (quote it)")
        .help(
            "Submits a shell command as a batch queue job and prints the job's ID. A follower forwards the\n"
            "request to the leader."
        )
        .example("job submit \"echo hello\"")
        .example("job -a http://10.0.0.5:50051 submit --image alpine:3 \"sleep 5\"")
        .text_flag("image", "The container image to run it in.");
}

}  // namespace nl::cli
