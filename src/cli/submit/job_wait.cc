// `job wait` waits for batch jobs that were submitted earlier.

#include "base/strings.h"
#include "cli/context.h"
#include "cli/requests/lookup.h"
#include "cli/submit/submitted_job.h"

#include <algorithm>

namespace nl::cli {
namespace {

Result<SubmittedJob> find_awaited_job(Context& context, Api& api, const std::string& typed) {
    NL_TRY(FoundJob found, find_job(context, api, typed));
    NL_TRY_VOID(choose_run(context, api, found));
    NL_TRY_OR(Value job, api.get({"job", found.id}), "Error reading job \"{}\"", found.id);
    NL_TRY(
        SubmittedJob out, submitted_job_of(std::move(job), strings::clean_path(context.text("to")))
    );
    if (out.spec.type != "batch") {
        return failure(
            "Job \"{}\" is a {} job, but only a batch job can be waited for. To see its state: {} "
            "job status {}",
            found.id,
            out.spec.type,
            context.program(),
            found.id
        );
    }
    // The outputs of a job file are not meant for this directory.
    out.downloads = model::submission_of(out.spec).is_submitted;
    return out;
}

Result<int> run_job_wait(Context& context, Api& api) {
    const std::string scope = api.settings().namespace_;
    // A mistyped ID must not be reported only after hours of waiting for the jobs before it.
    std::vector<SubmittedJob> jobs;
    for (const std::string& typed : context.arguments()) {
        // A failed submission prints no ID, and an empty prefix would match any job.
        if (typed.empty()) {
            return context.usage_error("A job's ID is empty, so its submission may have failed");
        }
        api.use_namespace(scope);
        NL_TRY(SubmittedJob job, find_awaited_job(context, api, typed));
        if (std::ranges::none_of(jobs, [&](const SubmittedJob& other) {
                return other.spec.id == job.spec.id && other.spec.namespace_ == job.spec.namespace_;
            })) {
            jobs.push_back(std::move(job));
        }
    }
    int code = 0;
    for (const SubmittedJob& job : jobs) {
        api.use_namespace(job.spec.namespace_);
        const int own = wait_for_submitted_job(context, api, job);
        if (own != 0 && jobs.size() > 1) {
            context.error("{} did not succeed (exit code {}).", job.spec.id, own);
        }
        code = code != 0 ? code : own;
    }
    return code;
}

}  // namespace

void add_job_wait_commands(Registry& registry) {
    registry.add("job wait", "Wait until batch jobs have ended", run_job_wait)
        .usage("[options] <job>...")
        .arguments(1, kManyArguments, "at least one argument: <job>...")
        .has_plain_arguments()
        .misuse(2)
        .help(
            "Waits for each job in turn, as `job submit -wait` does. It shows an array's progress "
            "and failures, prints a single command's output, and downloads the results of "
            "-collect. For a periodic or parameterized job, it uses the latest run. Ctrl-C stops "
            "no job.\n\n"
            "It waits for all jobs even if one fails, and returns the exit code of the first that "
            "did not succeed: that of a single command, 1 if an item failed, 2 if no node can run "
            "the job, and 3 if it was stopped."
        )
        .example("job wait clean-51c0e7aa fit-3fa9c2d1")
        .text_flag("to", "Download the results of -collect here, instead of into this directory.");
}

}  // namespace nl::cli
