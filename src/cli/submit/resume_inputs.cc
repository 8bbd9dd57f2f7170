#include "cli/submit/resume_inputs.h"

#include "base/letters.h"
#include "base/shell_quote.h"
#include "cli/deploy/deploy_output.h"
#include "cli/output/one_line.h"
#include "cli/output/tables.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/runs/submission_view.h"
#include "cli/submit/input_notices.h"
#include "cli/submit/output_files.h"
#include "cli/submit/recorded_source.h"
#include "model/answers/item_responses.h"
#include "model/runs/item_row.h"
#include "model/runs/stored_inputs.h"
#include "wire/json.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

namespace nl::cli {
namespace {

constexpr std::size_t kResumedInputWidth = 200;

std::vector<std::string> own_inputs(const SubmittedJob& submitted) {
    return texts(Doc(submitted.group().each).list());
}

/// An administrator must not be made to read a path that another user has chosen.
bool is_own_submission(const model::Submission& submission) {
    return !submission.runs_as_submitter || submission.uid == std::to_string(::geteuid());
}

/// The job's command refers to its columns by their numbers, so those cannot change.
Result<InputChanges> changes_of_files(const SubmittedJob& submitted, const SubmittedFiles& files) {
    const std::vector<std::string> columns = model::submission_of(submitted.spec).columns;
    std::vector<std::string> inputs = files.inputs;
    if (!columns.empty()) {
        NL_TRY(inputs, with_columns(inputs, files.columns, columns));
    }
    return compare_inputs(own_inputs(submitted), inputs);
}

std::string count_of_changes(const InputChanges& changes, std::size_t edited = 0) {
    const std::size_t count = changes.added() + edited;
    return fmt::format(
        "{} new or changed, and {} removed or replaced",
        plural(static_cast<std::int64_t>(count), "input") + (count == 1 ? " is" : " are"),
        fmt::format("{} {}", changes.removed.size(), changes.removed.size() == 1 ? "is" : "are")
    );
}

Result<FileSelection> selection_to_reread(const Context& context, const SubmittedJob& submitted) {
    const model::Submission submission = model::submission_of(submitted.spec);
    if (!submission.is_submitted || !submission.is_array) {
        return failure("it is not an array of `job submit`");
    }
    if (!is_own_submission(submission)) {
        return failure("only its owner can do that");
    }
    FileSelection out = recorded_selection(submitted);
    if (InputSource given = input_source_of_flags(context); !given.flag.empty()) {
        out.source.flag = std::move(given.flag);
        out.source.values = std::move(given.values);
    }
    if (context.flags().given("comments")) {
        out.source.comments = context.text("comments");
    }
    const bool has_rows = !submission.columns.empty();
    if (out.source.flag.empty()) {
        return failure(
            "it has no record of a file or pattern to read: add {}",
            has_rows ? "-each-row FILE" : "-each PATTERN, -each-line FILE or -each-value VALUE"
        );
    }
    if (has_rows != (out.source.flag == "each-row")) {
        return failure(
            "its command {} the columns of a table, so it cannot take -{}: submit a new job",
            has_rows ? "needs" : "does not know",
            out.source.flag
        );
    }
    if (context.flags().given("upload")) {
        if (out.mode != InputMode::Uploaded) {
            return failure("it has no upload that -upload could replace: submit a new job");
        }
        out.directory = context.text("upload");
    }
    if (out.directory.empty() && out.mode == InputMode::Uploaded) {
        return failure("it has no record of the directory that was uploaded: add -upload DIR");
    }
    out.directory = out.directory.empty() ? "." : out.directory;
    return out;
}

Result<model::ItemPlan> read_item_plan(
    Api& api, const std::string& id, const std::vector<std::string>& inputs
) {
    const Value::List list(inputs.begin(), inputs.end());
    const Result<Value> plan = api.read_with_body(
        {"job", id, "items", "reusable"},
        list.size() <= model::kListedInputsMax
            ? Value::Map{{"Inputs", list}}
            : Value::Map{{"Stored", wire::to_value(model::pack_inputs(list))}}
    );
    NL_TRY_OR(
        model::ItemPlan out,
        decode_response<model::ItemPlan>(plan),
        "Error comparing the inputs, which needs this release on the servers"
    );
    return out;
}

std::string reason_to_run(const model::JobItem& item) {
    if (item.outcome == "succeeded") {
        return "its earlier result cannot be kept";
    }
    if (item.outcome == "waiting" || (item.outcome == "stopped" && item.attempts == 0)) {
        return "it has not succeeded yet";
    }
    const bool has_code = item.outcome == "failed" && item.exit_code.value_or(0) > 0;
    return has_code ? fmt::format("it failed with exit code {}", item.exit_code.value_or(0))
                    : "its last attempt ended as " + item.outcome;
}

}  // namespace

Result<RereadInputs> reread_inputs(Context& context, Api& api, const SubmittedJob& submitted) {
    NL_TRY(const FileSelection selection, selection_to_reread(context, submitted));
    NL_TRY_VOID(check_inputs_are_complete(context, selection.source, &submitted));
    NL_TRY(SubmittedFiles files, select_submitted_files(context, selection));
    NL_TRY(InputChanges changes, changes_of_files(submitted, files));
    NL_TRY(const model::ItemPlan plan, read_item_plan(api, submitted.spec.id, changes.inputs));
    changes = compare_inputs(own_inputs(submitted), changes.inputs, plan.last_indexes);
    if (!changes.is_empty() && files.columns.empty() && changes.inputs != files.inputs) {
        context.ui().warn(
            "The inputs keep their indexes, so job logs and job items no longer follow the list's "
            "order."
        );
    }
    const model::Submission submission = model::submission_of(submitted.spec);
    for (const std::string& name : files.columns) {
        const auto is_same = [&](const std::string& own) {
            return lower_case(own) == lower_case(name);
        };
        if (std::ranges::none_of(submission.columns, is_same)) {
            context.ui().warn(fmt::format(
                "The column \"{}\" is new, so the job's command does not get it.",
                one_line(name, kResumedInputWidth)
            ));
        }
    }
    files.inputs = changes.inputs;
    files.columns = submission.columns;
    if (!changes.is_empty()) {
        NL_TRY_VOID(check_output_files(submission, submitted_command(submitted.job), files));
    }
    NL_TRY(EditedInputs edited, find_edited_inputs(api, submitted, files));
    if (!context.on("dry-run") || context.flags().given("touched")) {
        NL_TRY_VOID(decide_touched_inputs(context, edited));
    }
    return RereadInputs{std::move(files), std::move(changes), std::move(edited)};
}

void mention_changed_source(const Context& context, const SubmittedJob& submitted) {
    FileSelection selection = recorded_selection(submitted);
    if (selection.source.flag.empty() || !is_own_submission(model::submission_of(submitted.spec))) {
        return;
    }
    const bool knows_directory = !selection.directory.empty();
    selection.directory = knows_directory ? selection.directory : submitted.directory;
    // The submission has shown the warnings about these files already.
    Environment silent = context.env();
    silent.err = [](std::string_view) {};
    const Result<Context> reader = context.routed("job submit", context.words(), &silent);
    const std::string file = selection.source.file();
    std::error_code error;
    if (!reader || !std::filesystem::is_directory(selection.directory, error) ||
        (!file.empty() && !std::filesystem::is_regular_file(file, error))) {
        return;
    }
    const Result<SubmittedFiles> files = read_inputs(*reader, selection);
    const Result<InputChanges> changes =
        files ? changes_of_files(submitted, *files) : std::unexpected(files.error());
    // Only a known input shows that an unrecorded directory is the right one.
    if (changes ? changes->is_empty() ||
                      (!knows_directory && changes->added() == changes->inputs.size())
                : !knows_directory) {
        return;
    }
    context.ui().warn(fmt::format(
        "{} changed: {}. The job keeps its earlier inputs. To run the current ones, add -reread.",
        file.empty() ? "The matches of -each have" : one_line(file, kResumedInputWidth) + " has",
        changes ? count_of_changes(*changes) : changes.error().message
    ));
}

Result<void> announce_input_changes(
    const Context& context, Api& api, const SubmittedJob& submitted, const RereadInputs& reread
) {
    const std::string& id = submitted.spec.id;
    const InputChanges& changes = reread.changes;
    const bool compares_all = reread.edited.stamps.size() == changes.inputs.size();
    print_progress(
        context,
        (reread.has_changes() ? count_of_changes(changes, reread.edited.changed.size())
                              : "The inputs have not changed") +
            (compares_all ? "." : ". Only files that -each matches are compared by their contents.")
    );
    if (changes.removed.empty()) {
        return {};
    }
    NL_TRY_OR(const model::JobItems items, read_items(api, id), "Error reading the items");
    for (const model::JobItem& item : items.items) {
        if (item.outcome == "running" &&
            std::ranges::binary_search(changes.removed, static_cast<std::size_t>(item.index))) {
            context.ui().warn(fmt::format(
                "{} is no longer an input, but its item is running. To stop it: {} alloc stop "
                "-namespace {} {}",
                one_line(item.input, kResumedInputWidth),
                context.program(),
                shell_word(submitted.spec.namespace_),
                item.alloc_id.str()
            ));
        }
    }
    return {};
}

Result<void> discard_edited_results(
    Api& api, const SubmittedJob& submitted, const RereadInputs& reread
) {
    const std::vector<model::JobItem>& edited = reread.edited.changed;
    if (edited.empty()) {
        return {};
    }
    NL_TRY_VOID(discard_results(api, submitted, edited));
    const std::vector<std::string> old = own_inputs(submitted);
    NL_TRY(const model::ItemPlan plan, read_item_plan(api, submitted.spec.id, old));
    if (std::ranges::contains(plan.reused, edited.front().index)) {
        return failure("the servers would keep the results of the changed files: upgrade them");
    }
    return {};
}

Result<int> print_resume_plan(
    const Context& context, Api& api, const SubmittedJob& submitted, const RereadInputs* reread
) {
    const std::vector<std::string> old = own_inputs(submitted);
    if (old.empty()) {
        return failure("With -resume, -dry-run lists the inputs of an array, but this job has none"
        );
    }
    const InputChanges planned = reread != nullptr ? reread->changes : compare_inputs(old, old);
    const std::string& id = submitted.spec.id;
    NL_TRY(const model::ItemPlan plan, read_item_plan(api, id, planned.inputs));
    NL_TRY_OR(const model::JobItems items, read_items(api, id), "Error reading the items");
    // A row counts as changed if a row with the same first value is gone.
    const std::size_t columns = model::submission_of(submitted.spec).columns.size();
    const auto key = [&](const std::string& input) {
        return columns > 1 ? model::split_row(input, columns).front() : input;
    };
    std::multiset<std::string> gone;
    for (const std::size_t index : planned.removed) {
        gone.insert(key(old.at(index)));
    }
    std::vector<Row> rows{{"Action", "Input", "Reason"}};
    const auto add = [&](const char* action, const std::string& input, std::string reason) {
        rows.push_back({action, one_line(input, kResumedInputWidth), std::move(reason)});
    };
    std::map<std::string_view, bool> has_changed;
    if (reread != nullptr) {
        for (const auto* list : {&reread->edited.changed, &reread->edited.touched}) {
            for (const model::JobItem& item : *list) {
                has_changed[item.input] = list == &reread->edited.changed;
            }
        }
    }
    for (std::size_t index = 0; index < planned.inputs.size(); ++index) {
        const std::string& input = planned.inputs[index];
        const std::size_t origin = planned.origins[index].value_or(SIZE_MAX);
        if (const auto edited = has_changed.find(input); edited != has_changed.end()) {
            edited->second ? add("run", input, "its file has changed")
                           : add("ask", input, "its file has a new time");
        } else if (std::ranges::binary_search(plan.reused, static_cast<std::int64_t>(index))) {
            add("keep", input, "it has succeeded");
        } else if (origin >= items.items.size()) {
            add("run", input, gone.contains(key(input)) ? "it has changed" : "it is new");
        } else if (items.items[origin].outcome == "running") {
            add("wait", input, "it is running");
        } else {
            add("run", input, reason_to_run(items.items[origin]));
        }
    }
    for (const std::size_t index : planned.removed) {
        add("drop", old.at(index), "it is no longer listed");
    }
    context.ui().line(table(rows));
    return 0;
}

}  // namespace nl::cli
