#include "cli/submit/recorded_source.h"

#include "base/strings.h"
#include "cli/output/one_line.h"
#include "cli/requests/decode.h"
#include "model/answers/submission_responses.h"
#include "model/runs/output.h"
#include "model/runs/submitted.h"

#include <algorithm>
#include <array>
#include <filesystem>

namespace nl::cli {
namespace {

/// Each label is named after its flag, and has one value on each line.
constexpr std::array<const char*, 3> kSourceLabels{"each", "each-line", "each-row"};
/// The absolute path of the directory in which an isolated job's inputs were found.
constexpr const char* kSourceDirectoryLabel = "each-directory";
constexpr const char* kCommentsLabel = "comments";
constexpr std::size_t kSourceLabelBytesMax = 4096;

/// Returns "" if the values do not fit into a label.
std::string source_label(const std::vector<std::string>& values) {
    const auto is_plain = [](const std::string& value) {
        return strings::is_utf8(value) && one_line(value, SIZE_MAX) == value;
    };
    const std::string label = join(values, "\n");
    return label.size() <= kSourceLabelBytesMax && std::ranges::all_of(values, is_plain) ? label
                                                                                         : "";
}

std::vector<std::string> values_to_record(const InputSource& source) {
    const std::string file = source.file();
    if (file.empty()) {
        return source.flag == "each" ? source.values : std::vector<std::string>();
    }
    std::error_code error;
    const std::string path = strings::clean_path(std::filesystem::absolute(file, error).string());
    // These name another file in each process.
    const bool is_descriptor = file == "-" || path.starts_with("/proc/") ||
                               path.starts_with("/dev/fd/") || path == "/dev/stdin";
    return is_descriptor || !std::filesystem::is_regular_file(path, error)
               ? std::vector<std::string>()
               : std::vector{path};
}

}  // namespace

void record_input_source(const SubmittedFiles& files, bool is_here, Value& job) {
    Value::Map* meta = (*job.as_map())["Meta"].as_map();
    if (meta == nullptr) {
        return;
    }
    const auto key = [](std::string_view name) {
        return fmt::format("{}{}", model::kLabelMetaPrefix, name);
    };
    meta->erase(key(kSourceDirectoryLabel));
    for (const char* name : kSourceLabels) {
        meta->erase(key(name));
    }
    if (!files.source.comments.empty()) {
        meta->insert_or_assign(key(kCommentsLabel), files.source.comments);
    }
    const std::string label = source_label(values_to_record(files.source));
    if (!label.empty()) {
        meta->emplace(key(files.source.flag), label);
    }
    if (const std::string directory = source_label({files.directory});
        !is_here && !files.inputs.empty() && !directory.empty()) {
        meta->emplace(key(kSourceDirectoryLabel), directory);
    }
}

FileSelection recorded_selection(const SubmittedJob& submitted) {
    model::Submission submission = model::submission_of(submitted.spec);
    FileSelection out{
        .mode = submission.runs_as_submitter         ? InputMode::Here
                : submitted.task().artifacts.empty() ? InputMode::NamesOnly
                                                     : InputMode::Uploaded,
        .directory = submission.runs_as_submitter ? submission.directory
                                                  : submission.labels[kSourceDirectoryLabel]
    };
    for (const char* flag : kSourceLabels) {
        if (const std::string& label = submission.labels[flag]; !label.empty()) {
            const auto lines = strings::split(label, "\n");
            out.source = {flag, {lines.begin(), lines.end()}};
        }
    }
    out.source.comments = submission.labels[kCommentsLabel];
    for (const std::string& pattern : submitted.group().output) {
        out.collect.emplace_back(model::output_short_name(pattern));
    }
    return out;
}

}  // namespace nl::cli
