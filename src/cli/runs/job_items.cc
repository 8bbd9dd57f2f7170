// `job items` shows the outcome of each input of an array.

#include "base/byte_size.h"
#include "cli/context.h"
#include "cli/output/one_line.h"
#include "cli/requests/items.h"
#include "cli/requests/lookup.h"
#include "cli/submit/item_errors.h"
#include "cli/submit/submitted_job.h"
#include "model/runs/item_row.h"

#include <algorithm>
#include <map>
#include <utility>

namespace nl::cli {
namespace {

constexpr std::size_t kOutcomeTextWidth = 200;
/// For more failures, one request for all logs is faster than one for each.
constexpr std::size_t kErrorLogsReadSinglyMax = 200;

struct InputOutcome {
    model::JobItem item;
    /// The values of a row, or else the input alone.
    std::vector<std::string> values{};
    std::string error{};

    std::int64_t attempts() const { return item.attempts + item.earlier_attempts; }
    std::optional<Duration> took(WallTime now) const {
        const std::int64_t end = item.outcome == "running" ? now.unix_ns : item.end_time;
        return item.start_time > 0 && end >= item.start_time
                   ? std::optional(Duration{end - item.start_time})
                   : std::nullopt;
    }
};

bool has_failed_attempt(const model::JobItem& item) {
    return item.outcome == "failed" || item.outcome == "timed out" ||
           item.outcome == "out of memory";
}

std::vector<InputOutcome> outcomes_of_items(
    const Context& context, Api& api, const SubmittedJob& job, const model::JobItems& items
) {
    const model::Submission submission = model::submission_of(job.spec);
    const bool reads_all = std::cmp_greater(items.failed, kErrorLogsReadSinglyMax);
    std::map<std::string, std::string> logs;
    if (reads_all) {
        auto all = read_job_logs(
            api,
            job.spec.id,
            {{"type", "stderr"},
             {"origin", "end"},
             {"offset", std::to_string(kErrorTailBytes)},
             {"unsuccessful", "true"}}
        );
        if (!all) {
            context.ui().warn("The errors are missing from the table: " + all.error().message);
        }
        logs = for_display(std::move(all));
    }
    std::vector<InputOutcome> out;
    for (const model::JobItem& item : items.items) {
        const auto& groups = job.spec.task_groups;
        const auto found = std::ranges::find(groups, item.group, &model::TaskGroup::name);
        const model::TaskGroup& group = found == groups.end() ? job.group() : *found;
        // An item's record has only the start of a long input.
        const Value& whole = Doc(group.each).at(static_cast<std::size_t>(item.index)).value();
        InputOutcome& one = out.emplace_back(InputOutcome{item});
        one.item.input = whole.as_string() != nullptr ? *whole.as_string() : item.input;
        one.values =
            model::split_row(one.item.input, std::max<std::size_t>(submission.columns.size(), 1));
        if (has_failed_attempt(item)) {
            const std::string log =
                reads_all ? logs[item.alloc_id.str()] : error_log_tail(api, group, item);
            one.error = one_line(last_error_line(submission, group, item, log), SIZE_MAX);
        }
    }
    return out;
}

/// A spreadsheet evaluates a cell that begins with one of these signs. Where its separator is a
/// semicolon, it also begins a cell after each semicolon.
std::string without_formulas(std::string_view text) {
    std::string out;
    bool starts_cell = true;
    for (const char c : text) {
        out += starts_cell && std::string_view("=+-@").contains(c) ? "'" : "";
        out += c;
        starts_cell = c == ';' || (starts_cell && (c == ' ' || c == '"'));
    }
    return out;
}

std::string optional_number(std::optional<std::int64_t> number) {
    return number ? std::to_string(*number) : "";
}

std::optional<std::int64_t> measured_memory(const model::JobItem& item) {
    return item.peak_memory_bytes > 0 ? std::optional(item.peak_memory_bytes) : std::nullopt;
}

void print_outcomes_as_csv(
    const Context& context, std::vector<std::string> header, const std::vector<InputOutcome>& all
) {
    for (std::string name :
         {"item_state",
          "item_exit_code",
          "item_attempts",
          "item_seconds",
          "item_peak_memory_bytes",
          "item_node",
          "item_error"}) {
        // The table may be an earlier result of this command.
        while (std::ranges::count(header, name) > 0) {
            name += "_";
        }
        header.push_back(name);
    }
    std::string out = model::join_row(header) + "\n";
    for (const InputOutcome& one : all) {
        const auto took = one.took(context.env().now());
        std::vector<std::string> row = one.values;
        row.insert(
            row.end(),
            {one.item.outcome,
             optional_number(one.item.exit_code),
             std::to_string(one.attempts()),
             took ? fmt::format("{:.3f}", took->seconds()) : "",
             optional_number(measured_memory(one.item)),
             without_formulas(one.item.node_name),
             without_formulas(one.error)}
        );
        out += model::join_row(row) + "\n";
    }
    context.ui().raw(out);
}

Value outcome_object(
    const InputOutcome& one, const std::vector<std::string>& columns, WallTime now
) {
    Value::Map named;
    for (std::size_t column = 0; column < columns.size(); ++column) {
        named[columns[column]] = one.values.at(column);
    }
    const auto or_null = [](auto number) { return number ? Value(*number) : Value(); };
    return Value::Map{
        {"Group", one.item.group},
        {"Index", one.item.index},
        {"Input", one.item.input},
        {"Columns", std::move(named)},
        {"State", one.item.outcome},
        {"ExitCode", or_null(one.item.exit_code)},
        {"Attempts", one.attempts()},
        {"Seconds", or_null(one.took(now).transform([](Duration took) { return took.seconds(); }))},
        {"PeakMemoryBytes", or_null(measured_memory(one.item))},
        {"Node", one.item.node_name},
        {"AllocID", one.item.alloc_id.is_nil() ? "" : one.item.alloc_id.str()},
        {"Error", one.error}
    };
}

void print_outcome_table(const Context& context, const std::vector<InputOutcome>& all) {
    constexpr std::int64_t kShownPrecision = milliseconds(10).ns;
    std::vector<Row> rows{
        {"Input", "State", "Exit Code", "Attempts", "Time", "Peak Memory", "Node", "Last Error"}
    };
    for (const InputOutcome& one : all) {
        const model::JobItem& item = one.item;
        const auto took = one.took(context.env().now());
        const auto memory = measured_memory(item);
        rows.push_back(
            {item.input.empty() ? fmt::format("{}[{}]", item.group, item.index)
                                : one_line(item.input, kOutcomeTextWidth),
             item.outcome,
             optional_number(item.exit_code),
             std::to_string(one.attempts()),
             took ? to_string(Duration{took->ns / kShownPrecision * kShownPrecision}) : "",
             memory ? binary_size(static_cast<std::uint64_t>(*memory)) : "",
             item.node_name,
             one_line(one.error, kOutcomeTextWidth)}
        );
    }
    context.ui().line(table(rows, "-"));
}

Result<int> run_job_items(Context& context, Api& api) {
    if (context.on("csv") && context.wants_object()) {
        return context.usage_error("Flag -csv cannot be combined with -json or -t");
    }
    NL_TRY(FoundJob found, find_job(context, api, context.argument(0)));
    NL_TRY_VOID(choose_run(context, api, found));
    NL_TRY_OR(Value spec, api.get({"job", found.id}), "Error reading job \"{}\"", found.id);
    NL_TRY(const SubmittedJob job, submitted_job_of(std::move(spec)));
    NL_TRY_OR(
        const model::JobItems items,
        read_items(api, found.id, context.query({{"failed", "failed"}})),
        "Error reading the items"
    );
    const std::vector<InputOutcome> all = outcomes_of_items(context, api, job, items);
    const std::vector<std::string> columns = model::submission_of(job.spec).columns;
    if (context.wants_object()) {
        Value::List objects;
        for (const InputOutcome& one : all) {
            objects.push_back(outcome_object(one, columns, context.env().now()));
        }
        return context.print_object(objects);
    }
    if (context.on("csv")) {
        print_outcomes_as_csv(
            context, columns.empty() ? std::vector<std::string>{"input"} : columns, all
        );
    } else if (all.empty()) {
        context.line("No {}items", context.on("failed") ? "failed " : "");
    } else {
        print_outcome_table(context, all);
    }
    return 0;
}

}  // namespace

void add_job_items_commands(Registry& registry) {
    registry.add("job items", "Show the outcome of each input of an array", run_job_items)
        .argument("job")
        .help(
            "Lists the items of a batch job with their state, exit code, attempts, time, peak "
            "memory, node and last line of standard error. The attempts include those before a "
            "resume, and the other columns describe the latest one.\n\n"
            "With -csv, the columns of -each-row come first and unchanged, so that you can join "
            "the "
            "table with your results."
        )
        .example("job items last")
        .example("job items -failed fit-3fa9c2d1")
        .example("job items -csv fit > outcomes.csv")
        .bool_flag("failed", "Show only the items that failed, timed out or ran out of memory.")
        .bool_flag("csv", "Print the table as CSV.")
        .flags(object_flags());
}

}  // namespace nl::cli
