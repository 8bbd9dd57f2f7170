// `job outputs` and `alloc keep` manage the output files of a run's steps.

#include "cli/context.h"
#include "cli/requests/lookup.h"
#include "cli/runs/output_download.h"
#include "model/runs/output.h"

#include <filesystem>

namespace nl::cli {

namespace {

Result<int> run_job_outputs(Context& context, Api& api) {
    const std::string job = context.argument(0);
    const std::string pattern = context.argument(1);
    const Query query = context.query({{"version", "version"}});
    NL_TRY_OR(
        const Value response, api.get({"job", job, "outputs"}, query), "Error reading outputs"
    );
    Value::List found;
    for (const Value& one : Doc(response).list()) {
        if (pattern.empty() || model::output_matches(pattern, Doc(one)["Path"].text()) ||
            model::output_matches(pattern, Doc(one)["Name"].text())) {
            found.push_back(one);
        }
    }
    if (context.wants_object()) {
        return context.print_object(Value(std::move(found)));
    }
    if (found.empty()) {
        return failure(
            "No stored outputs found for job \"{}\"{}",
            job,
            pattern.empty() ? "" : " that match \"" + pattern + "\""
        );
    }
    const std::string directory = context.text("to");
    std::vector<Row> rows{{"Run", "File", "Size"}};
    for (const Value& one : found) {
        const Doc file(one);
        const std::string path = file["Path"].text();
        rows.push_back(
            {file["Run"].text(),
             path,
             binary_size(static_cast<std::uint64_t>(file["Size"].integer()))}
        );
        if (directory.empty()) {
            continue;
        }
        NL_TRY_VOID_OR(
            download_output(api, job, file, (std::filesystem::path(directory) / path).string()),
            "Error fetching {}",
            path
        );
    }
    context.ui().line(table(rows, ""));
    if (!directory.empty()) {
        context.line(
            "{} written to {}",
            found.size() == 1 ? "1 file" : fmt::format("{} files", found.size()),
            directory
        );
    }
    return 0;
}

Result<int> run_alloc_keep(Context& context, Api& api) {
    NL_TRY(const Value alloc, find_by_id(context, api, IdNoun::Allocation, context.argument(0)));
    NL_TRY_OR(
        const Value response,
        api.put({"client", "allocation", Doc(alloc)["ID"].text(), "keep"}),
        "Error storing outputs"
    );
    context.line("{}", Doc(response)["Kept"].text());
    return 0;
}

}  // namespace

void add_job_outputs_commands(Registry& registry) {
    registry
        .add("job outputs", "List or download the output files of a job's steps", run_job_outputs)
        .usage("[options] <job> [pattern]")
        .arguments(1, 2, "one or two arguments: <job> [pattern]")
        .help(
            "Lists the output files of the job's latest run, or downloads them with -to. In the "
            "optional pattern, \"*\" matches any part of a name and \"**\" matches any number of "
            "directories."
        )
        .example("job outputs -to results train 'fit/**'")
        .text_flag("to", "Download the files into this directory.")
        .text_flag("version", "Use the run of this job version.")
        .flags(object_flags());

    registry.add("alloc keep", "Retry storing a step's outputs", run_alloc_keep)
        .argument("allocation")
        .help(
            "Retries the upload for a step that failed because its outputs could not be stored. "
            "The files are still on its node, so the step is not run again."
        )
        .example("alloc keep 8ba85cef");
}

}  // namespace nl::cli
