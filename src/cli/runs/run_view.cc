#include "cli/runs/run_view.h"

#include "cli/alloc/terminal.h"
#include "cli/requests/decode.h"
#include "cli/requests/wait.h"
#include "cli/runs/run_tree.h"

#include <algorithm>
#include <map>

namespace nl::cli {

namespace {

/// The wait time of each blocking query.
constexpr Duration kWait = seconds(5);
/// A shorter wait on terminals keeps the elapsed times current.
constexpr Duration kRedraw = seconds(1);
constexpr Duration kPause = milliseconds(500);
/// A run this large changes constantly, and each query makes the servers send megabytes.
constexpr std::size_t kManySteps = 1'000;

std::string painted(const Context& context, const std::string& state) {
    const Ui& ui = context.ui();
    return state == "succeeded"                        ? ui.green(state)
           : state == "failed" || state == "unreached" ? ui.red(state)
           : state == "retrying" || state == "stopped" ? ui.yellow(state)
                                                       : state;
}

void print_change(const Context& context, const model::StepInfo& step, std::size_t width) {
    const std::string& state = step.state;
    std::vector<std::string> more;
    const auto add = [&](std::string text) {
        if (!text.empty()) {
            more.push_back(std::move(text));
        }
    };
    add(step_progress(step));
    const bool is_over = state == "succeeded" || state == "failed" || state == "stopped";
    add(is_over ? step_elapsed(context, step) : "");
    add(step.why);
    context.line(
        "    {}  {:<{}}  {}{}",
        local_time(context.env().now(), context.env().utc_offset_seconds(context.env().now())),
        step.name,
        width,
        painted(context, state),
        more.empty() ? "" : fmt::format(" ({})", join(more, "; "))
    );
}

/// Prints the steps whose state or external dependency has changed.
void print_changes(
    const Context& context, const model::RunInfo& run, std::map<std::string, std::string>& seen
) {
    std::size_t width = 0;
    for (const model::StepInfo& step : run.steps) {
        width = std::max(width, step.name.size());
    }
    for (const model::StepInfo& step : run.steps) {
        const std::string& state = step.state;
        const std::string& why = step.why;
        // Only formats text: a wait for another job gets a line of its own.
        const bool waits_elsewhere = state == "waiting" && why.starts_with("waits for ");
        const std::string now = state + step_progress(step) + (waits_elsewhere ? why : "");
        std::string& known = seen[step.name];
        if (now != known && (state != "waiting" || waits_elsewhere)) {
            print_change(context, step, width);
        }
        known = now;
    }
}

/// Overwrites the previous drawing and returns the number of lines drawn.
std::size_t draw(const Context& context, const model::RunInfo& run, std::size_t drawn) {
    TreeSize size;
    if (const TerminalAccess terminal = system_terminal(); terminal.size) {
        const TerminalSize now = terminal.size();
        if (now.rows > 0 && now.columns > 0) {
            size = {static_cast<std::size_t>(now.rows), static_cast<std::size_t>(now.columns)};
        }
    }
    const std::string tree = run_tree(context, run, size);
    if (drawn > 0) {
        context.ui().raw(fmt::format("\x1b[{}A\x1b[J", drawn));
    }
    context.ui().raw(tree);
    return static_cast<std::size_t>(std::ranges::count(tree, '\n'));
}

}  // namespace

bool is_workflow(Doc job) {
    return !job["OnFailure"].text().empty() || !job["After"].list().empty() ||
           std::ranges::any_of(job["TaskGroups"].list(), [](const Value& value) {
               const Doc group(value);
               return !group["After"].list().empty() || !group["Output"].list().empty() ||
                      !group["Type"].text().empty() || !group["Each"].is_null() ||
                      !group["When"].text().empty();
           });
}

Result<int> follow_run(
    Context& context, Api& api, const std::string& job, std::optional<std::int64_t> version
) {
    std::map<std::string, std::string> seen;
    const bool draws = context.env().out_is_terminal;
    std::size_t drawn = 0;
    Wait wait(context.env(), &api, {.subject = "the run", .interval = draws ? kRedraw : kWait});
    while (true) {
        wait.next_round();
        Query query;
        if (version) {
            query.emplace_back("version", fmt::format("{}", *version));
        }
        NL_TRY_OR(
            const model::RunInfo run,
            decode_response<model::RunInfo>(wait.watch({"job", job, "run"}, query)),
            "Error reading the run"
        );
        if (draws) {
            drawn = draw(context, run, drawn);
        } else {
            print_changes(context, run, seen);
        }
        if (!run.exit_code) {
            if (run.steps.size() >= kManySteps) {
                wait.pace(kPause);
            }
            continue;
        }
        const std::string& state = run.state;
        const std::string& why = run.why;
        context.line(
            "\nThe run of version {} {}{}",
            run.job_version,
            state == "stopped" ? "was " + painted(context, state) : painted(context, state),
            why.empty() ? "" : ": " + why
        );
        if (state == "failed") {
            context.line(
                "See `{0} job logs -failed {1}`; `{0} job again {1}` reruns the failed steps",
                context.program(),
                job
            );
        }
        return static_cast<int>(*run.exit_code);
    }
}

void show_steps(const Context& context, Doc run) {
    std::vector<Row> rows{{"Step", "State", "Copies", "Attempts", "Took", "Exit Code", "Reason"}};
    const model::RunInfo info = for_display(decode_response<model::RunInfo>(run.value()));
    for (const model::StepInfo& step : info.steps) {
        const auto exit_code =
            step.attempts.empty() ? std::nullopt : step.attempts.back().exit_code;
        const std::string copies = step_progress(step);
        rows.push_back(
            {step.name,
             step.state,
             copies.empty() ? fmt::to_string(step.count) : copies,
             fmt::format("{}", step.attempts.size()),
             step_elapsed(context, step),
             exit_code ? fmt::to_string(*exit_code) : "",
             step.why}
        );
    }
    context.ui().line(table(rows, "-"));
}

}  // namespace nl::cli
