#include "cli/runs/run_tree.h"

#include "cli/output/one_line.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <vector>

namespace nl::cli {

namespace {

struct StepMark {
    std::string_view state;
    std::string_view mark;
    /// Display priority when not all steps fit; lower ranks come first.
    int rank;
};
constexpr std::array<StepMark, 8> kMarks{{
    {"failed", "✘", 0},
    {"retrying", "●", 1},
    {"running", "●", 1},
    {"waiting", "◔", 2},
    {"stopped", "■", 3},
    {"unreached", "○", 3},
    {"skipped", "○", 4},
    {"succeeded", "✔", 5},
}};

const StepMark& mark_of(const std::string& state) {
    const auto at = std::ranges::find(kMarks, state, &StepMark::state);
    return at == kMarks.end() ? kMarks[3] : *at;
}

std::string line_of(const Context& context, const model::StepInfo& step, std::size_t columns) {
    const std::string& state = step.state;
    std::string text = step.name;
    const std::string progress = step_progress(step);
    const std::string time = step_elapsed(context, step);
    const std::string& why = step.why;
    text += progress.empty() ? "" : " " + progress;
    text += state == "retrying" ? (progress.empty() ? " retrying" : ", retrying") : "";
    text += time.empty() ? "" : " " + time;
    text += why.empty() || state == "retrying" ? "" : ": " + why;
    const StepMark& mark = mark_of(state);
    // A wrapped line would break redrawing.
    text = one_line(text, columns > 4 ? columns - 4 : 1);
    const Ui& ui = context.ui();
    const std::string sign(mark.mark);
    return fmt::format(
        "  {} {}",
        mark.rank == 0   ? ui.red(sign)
        : mark.rank == 1 ? ui.cyan(sign)
        : mark.rank == 5 ? ui.green(sign)
                         : sign,
        text
    );
}

}  // namespace

std::string step_elapsed(const Context& context, const model::StepInfo& step) {
    const WallTime began{step.attempts.empty() ? 0 : step.attempts.back().began};
    const WallTime ended{step.attempts.empty() ? 0 : step.attempts.back().ended};
    if (began.is_zero()) {
        return "";
    }
    const Duration time = (ended.is_zero() ? context.env().now() : ended) - began;
    constexpr std::int64_t kSecond = 1'000'000'000;
    constexpr std::int64_t kMillisecond = 1'000'000;
    const std::int64_t unit = time.ns < kSecond ? kMillisecond : kSecond;
    return short_duration(Duration{std::max<std::int64_t>(time.ns, 0) / unit * unit});
}

std::string step_progress(const model::StepInfo& step) {
    const std::int64_t count = step.count;
    if (count <= 1) {
        return "";
    }
    // A service step succeeds when its instances are healthy; they never finish.
    if (step.state == "succeeded" && step.done == 0) {
        return fmt::format("{} of {} running", step.running, count);
    }
    const std::int64_t failed = step.failed;
    return fmt::format(
        "{} of {}{}", step.done, count, failed > 0 ? fmt::format(", {} failed", failed) : ""
    );
}

std::string run_tree(const Context& context, const model::RunInfo& run, TreeSize size) {
    const std::vector<model::StepInfo>& steps = run.steps;
    std::vector<std::size_t> shown(steps.size());
    for (std::size_t i = 0; i < steps.size(); ++i) {
        shown[i] = i;
    }
    const std::size_t room = std::max<std::size_t>(size.lines, 4) - 2;
    if (shown.size() > room) {
        std::ranges::stable_sort(shown, {}, [&](std::size_t i) {
            return mark_of(steps[i].state).rank;
        });
        shown.resize(room - 1);
        std::ranges::sort(shown);
    }
    std::string out;
    for (const std::size_t i : shown) {
        out += line_of(context, steps[i], size.columns) + "\n";
    }
    if (shown.size() < steps.size()) {
        std::map<std::string, std::size_t> count;
        for (const model::StepInfo& step : steps) {
            ++count[step.state];
        }
        std::string all;
        for (const auto& [state, number] : count) {
            all += fmt::format("{}{} {}", all.empty() ? "" : ", ", number, state);
        }
        out += one_line(fmt::format("  of {} steps: {}", steps.size(), all), size.columns) + "\n";
    }
    return out;
}

}  // namespace nl::cli
