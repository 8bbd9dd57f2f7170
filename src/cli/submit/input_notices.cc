#include "cli/submit/input_notices.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/output/one_line.h"
#include "cli/output/tables.h"
#include "cli/requests/decode.h"
#include "cli/submit/submitted_files.h"
#include "model/answers/submission_responses.h"
#include "model/runs/submitted.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <set>

namespace nl::cli {
namespace {

/// It has one pattern on each line.
constexpr const char* kPatternsLabel = "each";
constexpr std::size_t kPatternsBytesMax = 4096;
constexpr std::size_t kNewMatchWidth = 200;

}  // namespace

void warn_of_early_inputs(Context& context) {
    const bool has_patterns = context.flags().given("each");
    const bool uploads = context.flags().given("upload");
    std::vector<std::string> earlier = context.flags().list("after");
    std::ranges::copy(context.flags().list("after-any"), std::back_inserter(earlier));
    if (earlier.empty() || (!has_patterns && !uploads)) {
        return;
    }
    // Submitting the job reports a failure to connect.
    const Result<Api*> api = context.api();
    std::vector<std::string> unfinished;
    for (const std::string& id : api ? earlier : std::vector<std::string>()) {
        const Value counts = (*api)->get_for_display({"job", id, "items"}, {{"summary", "true"}});
        if (!for_display(decode_response<model::JobItems>(counts)).have_ended()) {
            unfinished.push_back(shell_word(id));
        }
    }
    if (unfinished.empty()) {
        return;
    }
    context.ui().warn(fmt::format(
        "{} now, and not when the job starts, so the job misses the files that {} will write. If "
        "it needs them, run `{} job wait {}` first, and submit it then.",
        has_patterns && uploads ? "The pattern of -each is expanded and the directory is uploaded"
        : uploads               ? "The directory of -upload is uploaded"
                                : "The pattern of -each is expanded",
        join(unfinished, " and "),
        context.program(),
        join(unfinished, " ")
    ));
}

void record_input_patterns(const Context& context, Api& api, Value& job) {
    const std::vector<std::string>& patterns = context.flags().list("each");
    const auto is_plain = [](const std::string& pattern) {
        return strings::is_utf8(pattern) && one_line(pattern, SIZE_MAX) == pattern;
    };
    const std::string label = join(patterns, "\n");
    if (patterns.empty() || label.size() > kPatternsBytesMax ||
        !std::ranges::all_of(patterns, is_plain)) {
        return;
    }
    if (context.on("here")) {
        // Until a cluster has these options, it refuses labels.
        const auto info =
            for_display(decode_response<model::SubmitterInfo>(api.get_for_display({"submitter"})));
        if (std::ranges::none_of(info.nodes, &model::SubmitterNode::has_item_options)) {
            return;
        }
    }
    if (Value::Map* meta = (*job.as_map())["Meta"].as_map()) {
        meta->emplace(std::string(model::kLabelMetaPrefix) + kPatternsLabel, label);
    }
}

void mention_new_matches(const Context& context, const SubmittedJob& submitted) {
    const model::Submission submission = model::submission_of(submitted.spec);
    const auto label = submission.labels.find(kPatternsLabel);
    std::error_code error;
    const std::string directory =
        std::filesystem::canonical(
            submission.runs_as_submitter ? submission.directory : submitted.directory, error
        )
            .string();
    if (label == submission.labels.end() || error) {
        return;
    }
    const std::vector<std::string> inputs = texts(Doc(submitted.group().each).list());
    const std::set<std::string> known(inputs.begin(), inputs.end());
    const InputMode mode = submission.runs_as_submitter ? InputMode::Here : InputMode::Uploaded;
    std::set<std::string> added;
    // An upload's directory is not recorded, so only a known input shows that this is the one.
    bool is_same_directory = submission.runs_as_submitter;
    for (const std::string_view pattern : strings::split(label->second, "\n")) {
        for (const std::string& path :
             for_display(match_inputs(context, directory, {std::string(pattern)}, mode))) {
            is_same_directory = is_same_directory || known.contains(path);
            if (!known.contains(path)) {
                added.insert(path);
            }
        }
    }
    if (is_same_directory && !added.empty()) {
        context.ui().warn(fmt::format(
            "The pattern of -each now matches {}, such as {}. -resume keeps the job's inputs, so "
            "submit another job for what is new.",
            plural(std::ssize(added), "more file"),
            one_line(*added.begin(), kNewMatchWidth)
        ));
    }
}

}  // namespace nl::cli
