#include "cli/runs/submission_view.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/output/format.h"
#include "cli/output/one_line.h"
#include "cli/requests/decode.h"
#include "cli/requests/submission_lookup.h"
#include "cli/submit/read_submission.h"
#include "model/answers/item_responses.h"
#include "model/runs/item_row.h"

#include <algorithm>
#include <map>

namespace nl::cli {
namespace {

constexpr std::size_t kRunningInputsMax = 25;

/// A member's text must not control an administrator's terminal.
std::string without_controls(std::string_view text) {
    return one_line(strings::replace_all(text, "\n", "\\n"), SIZE_MAX);
}

/// Undoes the replacement of placeholders by variables.
std::string with_placeholders(std::string text, const std::vector<std::string>& columns) {
    const auto restore = [&](const model::InputMark& one, const std::string& name) {
        const std::string variable = one.variable();
        const std::string mark = fmt::format("{{{}{}", name, one.form->mark.substr(1));
        for (const std::string& reference :
             {fmt::format("'\"${}\"'", variable),
              fmt::format("\"${}\"", variable),
              fmt::format("${{{}}}", variable)}) {
            text = strings::replace_all(text, reference, mark);
        }
    };
    for (const model::Placeholder& form : model::kPlaceholders) {
        restore({.form = &form}, "");
        for (std::size_t column = 0; column < columns.size(); ++column) {
            restore(
                {.form = &form, .column = column}, columns[column].empty() ? "1" : columns[column]
            );
        }
    }
    return text;
}

/// Leaves out the shell that `job submit` has added.
std::string command_in_config(const model::Submission& submission, Doc config) {
    const bool is_here = submission.runs_as_submitter;
    std::vector<std::string> words = texts(config[is_here ? "shell" : "entrypoint"].list());
    if (!config["command"].is_null()) {
        words.push_back(config["command"].text());
    }
    for (const Doc word : config["args"].list()) {
        words.push_back(word.text());
    }
    for (std::string& word : words) {
        word = submission.is_array ? with_placeholders(word, submission.columns) : word;
        word = is_here ? word : strings::replace_all(word, "$${", "${");
    }
    constexpr std::ptrdiff_t kShellWords = 3;
    const bool has_shell = std::ssize(words) >= kShellWords && words[1] == "-c" &&
                           (!is_here || !config["shell"].is_null()) &&
                           (words[0] == "/bin/sh" || words[0] == "bash");
    if (has_shell && std::ssize(words) == kShellWords) {
        return words.back();
    }
    if (has_shell && (words[2] == "\"$@\"" || words[2] == "exec \"$@\"")) {
        words.erase(words.begin(), words.begin() + kShellWords + 1);
    }
    for (std::string& word : words) {
        const std::string row = model::join_row(
            std::vector<std::string>(std::max<std::size_t>(submission.columns.size(), 1), "x")
        );
        const std::string bare = model::with_input_values(word, row, submission.columns);
        word = shell_word(bare) == bare ? word : shell_quote(word);
    }
    if (config["has_script"].flag() && !words.empty()) {
        // The script is stored with the environment, and this word only holds its place.
        const auto name = submission.labels.find("command");
        words.front() =
            name == submission.labels.end() || name->second.empty() ? "<script>" : name->second;
    }
    return join(words, " ");
}

void show_running_inputs(const Context& context, Api& api, const std::string& id) {
    const model::JobItems items = for_display(decode_response<model::JobItems>(
        api.get_for_display({"job", id, "items"}, {{"sample", "true"}})
    ));
    std::vector<model::JobItem> running;
    for (const model::JobItem& item : items.items) {
        if (item.outcome == "running") {
            running.push_back(item);
        }
    }
    if (running.empty()) {
        return;
    }
    // A stuck item comes first, and one that has not started last.
    std::ranges::stable_sort(running, {}, [](const model::JobItem& item) {
        const std::int64_t start = item.start_time;
        return start > 0 ? start : INT64_MAX;
    });
    const std::size_t shown =
        context.on("verbose") ? running.size() : std::min(running.size(), kRunningInputsMax);
    std::vector<Row> rows{{"Input", "Started", "Allocation"}};
    for (const model::JobItem& item : std::span(running).first(shown)) {
        rows.push_back(
            {without_controls(item.input),
             item.start_time > 0 ? context.ago(Value(item.start_time)) : "not yet",
             short_id(item.alloc_id.str(), context.id_length())}
        );
    }
    context.ui().section("Running Inputs");
    context.ui().line(table(rows));
    if (shown < running.size()) {
        context.line("{} more are running. Use -verbose to list all.", running.size() - shown);
    }
}

}  // namespace

std::string submitted_command(Doc job) {
    return command_in_config(
        read_submission(job), job["TaskGroups"].at(0)["Tasks"].at(0)["Config"]
    );
}

void show_submission(const Context& context, Api& api, Doc job) {
    const model::Submission submission = read_submission(job);
    if (!submission.is_submitted || job["TaskGroups"].list().size() != 1) {
        return;
    }
    const Doc group = job["TaskGroups"].at(0);
    Pairs pairs{{"Command", without_controls(submitted_command(job))}};
    if (!submission.directory.empty()) {
        pairs.emplace_back("Directory", without_controls(submission.directory));
    }
    if (const Duration limit{group["MaxRunDuration"].integer()}; limit.ns > 0) {
        pairs.emplace_back("Time Limit", short_duration(limit));
    }
    if (submission.is_array) {
        pairs.emplace_back(
            "Results",
            fmt::format("{} job items {}", context.program(), shell_word(job["ID"].text()))
        );
    }
    context.ui().section("Submission");
    context.ui().line(key_values(pairs));
    if (submission.is_array && job["Status"].text() != "dead") {
        show_running_inputs(context, api, job["ID"].text());
    }
}

void add_submission_results(Api& api, Value::List& jobs) {
    const auto may_have_result = [](Doc job) {
        return job["Status"].text() == "dead" && is_id_of_submission(job["ID"].text());
    };
    if (std::ranges::none_of(jobs, may_have_result)) {
        return;
    }
    const auto key = [](Doc one) { return std::pair(one["Namespace"].text(), one["ID"].text()); };
    std::map<std::pair<std::string, std::string>, std::string> results;
    const Value described = api.get_for_display({"jobs"}, {{"meta", "true"}});
    for (const Doc job : Doc(described).list()) {
        if (may_have_result(job) && read_submission(job).is_submitted) {
            results.emplace(key(job), "");
        }
    }
    const Value runs = api.get_for_display({"jobs", "runs"});
    for (const Doc run : Doc(runs).list()) {
        if (const auto found = results.find(key(run));
            found != results.end() && found->second.empty()) {
            found->second = run["Status"].text() == "complete" ? "succeeded" : run["Status"].text();
        }
    }
    for (Value& job : jobs) {
        if (const auto found = results.find(key(job)); found != results.end()) {
            job.as_map()->emplace("Result", found->second);
        }
    }
}

}  // namespace nl::cli
