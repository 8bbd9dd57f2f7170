#include "cli/deploy/job_file_merging.h"

#include "cli/deploy/edited_job_file.h"
#include "cli/deploy/generation.h"
#include "cli/deploy/project_files.h"
#include "detect/generated_file.h"
#include "expr/capture_adapter.h"
#include "io/files.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::size_t kMergeLinesShownMax = 40;

std::string shown_lines(std::vector<std::string> lines) {
    if (lines.size() > kMergeLinesShownMax) {
        lines.resize(kMergeLinesShownMax);
        lines.emplace_back("  ...");
    }
    return join(lines, "\n");
}

std::string checksum_in(const std::string& text) {
    return expr::first_capture(text, "^# Checksum ([0-9a-f]{8})");
}

/// Returns the file as it was before the user edited it, if a stored version was deployed with it.
Result<std::string> find_submitted_original(
    Api& api, const std::string& job, const std::string& edited
) {
    NL_TRY(const Value history, api.find_if_allowed({"job", job, "versions"}));
    for (const Doc version : Doc(history)["Versions"].list()) {
        const Query query{{"version", version["Version"].integer_text()}};
        NL_TRY(const Value submission, api.find_if_allowed({"job", job, "submission"}, query));
        const std::string source = Doc(submission)["Source"].text();
        const auto record = detect::read_generation_record(source);
        if (record && !record->is_edited && checksum_in(source) == checksum_in(edited)) {
            return source;
        }
    }
    return "";
}

/// Generates the file of an earlier release again, without the flags, volumes and processes that it
/// did not have. Other changes of the project then count as the user's edits, and so stay.
Result<std::string> reconstruct_original(
    const std::string& directory, const detect::DeployOptions& recorded, const std::string& edited
) {
    NL_TRY(auto application, detect::detect_application(source_tree_of(directory), recorded));
    application.volumes = recorded.known_volumes;
    std::erase_if(application.workers, [&](const auto& worker) {
        return !edited.contains("task \"" + worker.first + "\"");
    });
    if (!edited.contains(detect::kReleaseMeta)) {
        application.release.clear();
    }
    return detect::job_file_text(application, recorded);
}

Result<std::optional<release::MergeBase>> find_merge_base(
    const Context& context,
    Api& api,
    const std::string& directory,
    const JobFile& file,
    const std::string& job,
    const GeneratedProject& generated
) {
    const detect::DeployOptions recorded =
        detect::read_generation_record(file.text).value_or(detect::GenerationRecord()).options;
    // The user may have carried changes over by hand, which only the cluster records.
    const std::string prefix = recorded.setting_hashes + ":";
    const std::string accepted =
        generated.imported ? generated.imported->stored.accepted_settings : "";
    if (accepted.starts_with(prefix) && accepted != prefix + recorded.setting_hashes) {
        return base_from_settings(accepted.substr(prefix.size()), file.text, generated.file.text);
    }
    if (!recorded.merge_hashes.empty()) {
        return release::MergeBase{.hashes = recorded.merge_hashes};
    }
    NL_TRY(
        std::string original, unless_printing(context, find_submitted_original(api, job, file.text))
    );
    if (original.empty() && !recorded.compose) {
        NL_TRY(original, reconstruct_original(directory, recorded, file.text));
    }
    if (!original.empty()) {
        return release::MergeBase{.hashes = release::hash_job_file(original)};
    }
    if (recorded.setting_hashes.empty()) {
        return std::nullopt;
    }
    return base_from_settings(recorded.setting_hashes, file.text, generated.file.text);
}

}  // namespace

Result<std::optional<JobFileMerge>> merge_with_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const JobFile& file,
    const std::string& job
) {
    NL_TRY(auto generated, generate_without_edits(context, api, directory, file, job));
    if (!generated) {
        return std::nullopt;
    }
    NL_TRY(const auto base, find_merge_base(context, api, directory, file, job, *generated));
    if (!base) {
        return std::nullopt;
    }
    NL_TRY(auto result, release::merge_job_file(file.text, generated->file.text, *base));
    return JobFileMerge{
        file.text,
        std::move(result),
        std::move(generated->imported),
        generated->application.dockerfile,
        generated->preview_flags
    };
}

std::string describe_conflicts(const std::string& file, const release::MergedFile& merged) {
    return fmt::format(
        "your edits of {0} conflict with changes of the project:\n{1}\nTo take the project's side, "
        "copy its lines into {0}. To keep yours, deploy with -keep-edits",
        file,
        shown_lines(merged.conflicts)
    );
}

Result<void> write_merged_file(
    const Context& context, const std::string& path, const JobFileMerge& merge
) {
    const std::string name = std::filesystem::path(path).filename();
    std::string title = fmt::format("The preview has these changes, which {} lacks", name);
    if (!context.flags().given("preview")) {
        // The user may have restricted a file that has a password.
        struct stat status{};
        const unsigned mode = ::stat(path.c_str(), &status) == 0 ? status.st_mode & 0777U : 0644U;
        NL_TRY_VOID(
            io::write_file_atomic(path + std::string(kJobFileCopySuffix), merge.original, mode)
        );
        NL_TRY_VOID(io::write_file_atomic(path, merge.result.text, mode));
        title = fmt::format(
            "Merged the project's changes with your edits of {0}, and kept a copy as {0}{1}",
            name,
            kJobFileCopySuffix
        );
    }
    print_progress(
        context,
        merge.result.changes.empty() ? title + "."
                                     : title + ":\n" + shown_lines(merge.result.changes)
    );
    return {};
}

}  // namespace nl::cli
