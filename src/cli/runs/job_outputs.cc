// job outputs, alloc keep: files that the steps of a run have kept.

#include "cli/context.h"
#include "cli/requests/lookup.h"
#include "model/runs/output.h"

#include <filesystem>
#include <fstream>

namespace nl::cli {

namespace {

/// Written beside first, so that a file that broke off is not taken for a whole one.
Result<void> fetch_output(
    Api& api, const std::string& from, const Query& query, const std::filesystem::path& to
) {
    std::error_code error;
    std::filesystem::create_directories(to.parent_path(), error);
    const std::string beside = to.string() + ".part";
    std::ofstream file(beside, std::ios::binary | std::ios::trunc);
    const auto got = api.stream(from, query, [&](std::string_view piece) {
        file.write(piece.data(), static_cast<std::streamsize>(piece.size()));
        return file.good();
    });
    file.close();
    if (!got || !file) {
        std::filesystem::remove(beside, error);
        return got ? fail(ErrorCode::Unavailable, "{} can't be written", to.string()) : got;
    }
    std::filesystem::rename(beside, to, error);
    return error ? fail(ErrorCode::Unavailable, "{}: {}", to.string(), error.message())
                 : Result<void>();
}

Result<int> run_job_outputs(Context& context, Api& api) {
    const std::string job = context.argument(0);
    const std::string pattern = context.argument(1);
    const Query query = context.query({{"version", "version"}});
    NL_TRY_OR(const Value answer, api.get({"job", job, "outputs"}, query), "Error reading outputs");
    Value::List found;
    for (const Value& one : Doc(answer).list()) {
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
            "No outputs are kept of job \"{}\"{}",
            job,
            pattern.empty() ? "" : " that match \"" + pattern + "\""
        );
    }
    const std::string folder = context.text("to");
    std::vector<Row> rows{{"Run", "File", "Size"}};
    for (const Value& one : found) {
        const Doc file(one);
        const std::string path = file["Path"].text();
        rows.push_back(
            {file["Run"].text(),
             path,
             binary_size(static_cast<std::uint64_t>(file["Size"].integer()))}
        );
        if (folder.empty()) {
            continue;
        }
        // The run that was listed, whatever has ended since.
        const Query one_file{{"version", file["Run"].text()}, {"file", path}};
        NL_TRY_VOID_OR(
            fetch_output(
                api,
                api_path({"job", job, "outputs"}),
                one_file,
                std::filesystem::path(folder) / path
            ),
            "Error fetching {}",
            path
        );
    }
    context.ui().line(table(rows, ""));
    if (!folder.empty()) {
        context.line(
            "{} written to {}",
            found.size() == 1 ? "1 file" : fmt::format("{} files", found.size()),
            folder
        );
    }
    return 0;
}

Result<int> run_alloc_keep(Context& context, Api& api) {
    NL_TRY(const Value alloc, find_by_id(context, api, IdNoun::Allocation, context.argument(0)));
    NL_TRY_OR(
        const Value answer,
        api.put({"client", "allocation", Doc(alloc)["ID"].text(), "keep"}),
        "Error keeping outputs"
    );
    context.line("{}", Doc(answer)["Kept"].text());
    return 0;
}

}  // namespace

void add_job_outputs_commands(Registry& registry) {
    registry
        .add("job outputs", "List or fetch the files that a job's steps have kept", run_job_outputs)
        .usage("[options] <job> [pattern]")
        .arguments(1, 2, "one or two arguments: <job> [pattern]")
        .help(
            "Shows the files of the job's newest run, or with -to copies them into a folder. A "
            "pattern chooses some: \"*\" stands for any part of a name, \"**\" for any number of "
            "folders."
        )
        .example("job outputs -to results train 'fit/**'")
        .text_flag("to", "Copy the files into this folder.")
        .text_flag("version", "Of the run of this version of the job.")
        .flags(object_flags());

    registry.add("alloc keep", "Take a step's outputs to the store once more", run_alloc_keep)
        .argument("allocation")
        .help(
            "Stores the files of a step that failed because they could not be kept. They are still "
            "on its node, and nothing is run again."
        )
        .example("alloc keep 8ba85cef");
}

}  // namespace nl::cli
