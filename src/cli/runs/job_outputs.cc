// job outputs, alloc keep: files that the steps of a run have kept.

#include "cli/commands.h"
#include "cli/context.h"
#include "cli/requests/lookup.h"
#include "model/runs/output.h"

#include <algorithm>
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

int run_job_outputs(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const std::string job = context.argument(0);
    const std::string pattern = context.argument(1);
    Query query;
    if (const std::string version = context.text("version"); !version.empty()) {
        query.emplace_back("version", version);
    }
    const auto answer = api->get(api_path({"job", job, "outputs"}), query);
    if (!answer) {
        return context.fail("Error reading outputs: {}", answer.error().message);
    }
    Value::List found;
    for (const Value& one : Doc(*answer).list()) {
        if (pattern.empty() || model::output_matches(pattern, Doc(one)["Path"].text()) ||
            model::output_matches(pattern, Doc(one)["Name"].text())) {
            found.push_back(one);
        }
    }
    if (context.wants_object()) {
        return context.print_object(Value(std::move(found)));
    }
    if (found.empty()) {
        return context.fail(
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
        if (const auto fetched = fetch_output(
                *api,
                api_path({"job", job, "outputs"}),
                one_file,
                std::filesystem::path(folder) / path
            );
            !fetched) {
            return context.fail("Error fetching {}: {}", path, fetched.error().message);
        }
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

int run_alloc_keep(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto alloc = find_by_id(context, *api, IdNoun::Allocation, context.argument(0));
    if (!alloc) {
        return 1;
    }
    const auto answer =
        api->put(api_path({"client", "allocation", Doc(*alloc)["ID"].text(), "keep"}));
    if (!answer) {
        return context.fail("Error keeping outputs: {}", answer.error().message);
    }
    context.line("{}", Doc(*answer)["Kept"].text());
    return 0;
}

}  // namespace

Command job_outputs_command() {
    return {
        .path = "job outputs",
        .usage = "[options] <job> [pattern]",
        .synopsis = "List or fetch the files that a job's steps have kept",
        .help =
            "Shows the files of the job's newest run, or with -to copies them into a folder. A "
            "pattern chooses some: \"*\" stands for any part of a name, \"**\" for any number of "
            "folders.\n\nExample:\n\n  $ nomad-lite job outputs -to results train 'fit/**'",
        .flags =
            std::vector<FlagSpec>{
                {.name = "to", .kind = FlagKind::Text, .help = "Copy the files into this folder."},
                {.name = "version",
                 .kind = FlagKind::Text,
                 .help = "Of the run of this version of the job."}
            } +
            object_flags(),
        .arguments = {.least = 1, .most = 2, .words = "one or two arguments: <job> [pattern]"},
        .run = run_job_outputs,
    };
}

Command alloc_keep_command() {
    return {
        .path = "alloc keep",
        .usage = "[options] <allocation>",
        .synopsis = "Take a step's outputs to the store once more",
        .help =
            "Stores the files of a step that failed because they could not be kept. They are still "
            "on its node, and nothing is run again.\n\nExample:\n\n  $ nomad-lite alloc keep "
            "8ba85cef",
        .flags = {},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <allocation>"},
        .run = run_alloc_keep,
    };
}

}  // namespace nl::cli
