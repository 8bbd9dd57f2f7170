#include "api/explain/explain_format.h"

#include "model/allocation/task_event_words.h"
#include "server/verdicts/status_names.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>
#include <vector>

namespace nl::api {
namespace {

/// Formats the nonzero score components, strongest first, such as "node-affinity 0.50, binpack
/// 0.31".
std::string format_score_components(const model::NodeScoreMeta& score) {
    std::vector<std::pair<std::string, double>> parts;
    for (const auto& [name, value] : score.scores) {
        if (value != 0) {
            parts.emplace_back(name, value);
        }
    }
    std::ranges::sort(parts, [](const auto& a, const auto& b) {
        return std::abs(a.second) > std::abs(b.second);
    });
    std::string out;
    for (const auto& [name, value] : parts) {
        out += fmt::format("{}{} {:.2f}", out.empty() ? "" : ", ", name, value);
    }
    return out;
}

constexpr std::array<std::pair<std::string_view, std::string_view>, 21> kTriggers{{
    {"job-register", "the job was registered"},
    {"job-deregister", "the job was stopped"},
    {"periodic-job", "its schedule launched it"},
    {"node-drain", "a node is being drained"},
    {"node-update", "a node changed"},
    {"alloc-stop", "a user stopped or moved an allocation"},
    {"scheduled", "the servers ran a scheduled cleanup"},
    {"rolling-update", "an update is in progress"},
    {"deployment-watcher", "a deployment is in progress"},
    {"failed-follow-up", "a previous evaluation failed"},
    {"max-plan-attempts", "other allocations used the capacity during planning"},
    {"alloc-failure", "an allocation failed"},
    {"alloc-reschedule", "a failed allocation is being rescheduled"},
    {"queued-allocs", "allocations are waiting for capacity"},
    {"preemption", "an allocation was preempted"},
    {"job-scaling", "the job was scaled"},
    {"max-disconnect-timeout", "a node was disconnected for too long"},
    {"reconnect", "a node reconnected"},
    {"job-restart", "a job restart was requested"},
    {"job-evaluate", "a user requested it"},
    {"job-dispatch", "the job was dispatched"},
}};

}  // namespace

std::string count_of(std::int64_t n, std::string_view noun) {
    return fmt::format("{} {}{}", n, noun, n == 1 ? "" : "s");
}

std::string when(WallTime at, WallTime now) {
    if (at.is_zero()) {
        return "";
    }
    const std::int64_t distance = (now.unix_ns - at.unix_ns) / 1'000'000'000;
    const std::int64_t length = distance < 0 ? -distance : distance;
    constexpr std::int64_t kMinute = 60;
    constexpr std::int64_t kHour = 60 * kMinute;
    constexpr std::int64_t kDay = 24 * kHour;
    const std::string span = length < 2 * kMinute ? count_of(length, "second")
                             : length < 2 * kHour ? count_of(length / kMinute, "minute")
                             : length < 2 * kDay  ? count_of(length / kHour, "hour")
                                                  : count_of(length / kDay, "day");
    return fmt::format(
        "{} ({})",
        distance < 0 ? "in " + span : span + " ago",
        to_rfc3339(WallTime{at.unix_ns / 1'000'000'000 * 1'000'000'000})
    );
}

std::string short_id(const Uuid& id) {
    return id.str().substr(0, 8);
}

std::vector<std::string> verdict_sentences(
    std::string_view subject, const model::Verdict& verdict
) {
    const std::string& word = verdict.word;
    const std::string_view verb =
        word == server::verdicts::Word::Failed || word == server::verdicts::Word::Finished ? "has "
        : word == server::verdicts::Word::Stopped || word == server::verdicts::Word::RolledBack
            ? "was "
        : word == server::verdicts::Word::NeedsPromotion ? ""
                                                         : "is ";
    std::vector<std::string> out{fmt::format(
        "{} {}{}{}{}.", subject, verb, word, verdict.reason.empty() ? "" : ": ", verdict.reason
    )};
    if (!verdict.last_error.empty()) {
        out.push_back("Last error: " + verdict.last_error);
    }
    if (!verdict.help.empty()) {
        out.push_back(verdict.help);
    }
    return out;
}

std::string placed_sentence(const model::Allocation& alloc) {
    std::string out = fmt::format("{} is on {}", alloc.name, alloc.node_name);
    if (!alloc.metrics) {
        return out + ".";
    }
    const model::AllocMetric& m = *alloc.metrics;
    const std::int64_t fitting = m.nodes_evaluated - m.nodes_filtered - m.nodes_exhausted;
    out += fmt::format(": {} evaluated", count_of(m.nodes_evaluated, "node"));
    if (m.nodes_filtered > 0) {
        out += fmt::format(", {} excluded by constraints", m.nodes_filtered);
    }
    if (m.nodes_exhausted > 0) {
        out += fmt::format(", {} without enough capacity", m.nodes_exhausted);
    }
    const auto own =
        std::ranges::find(m.score_meta_data, alloc.node_id, &model::NodeScoreMeta::node_id);
    if (own == m.score_meta_data.end()) {
        return out + ".";
    }
    if (fitting <= 1) {
        return out + "; it is the only one that fits.";
    }
    const std::string why = format_score_components(*own);
    return fmt::format(
        "{}; of the {} that fit it has the highest score ({:.2f}{}{}).",
        out,
        fitting,
        own->norm_score,
        why.empty() ? "" : ": ",
        why
    );
}

std::string trigger_clause(const model::Evaluation& eval) {
    const auto* const known =
        std::ranges::find(kTriggers, eval.triggered_by, &decltype(kTriggers)::value_type::first);
    return known != kTriggers.end() ? std::string(known->second)
                                    : fmt::format("of \"{}\"", eval.triggered_by);
}

void add_task_problems(
    const Map<model::TaskState>& tasks, WallTime now, std::vector<std::string>& out
) {
    for (const auto& [name, task] : tasks) {
        const std::string reason = model::failure_reason(task);
        std::string last;
        for (const auto& event : task.events) {
            if (event.type == "Terminated" || event.type == "Driver Failure") {
                last = model::display_message(event);
            }
        }
        if (task.restarts > 0) {
            out.push_back(fmt::format(
                "Task {} was restarted {}, most recently {}{}{}.",
                name,
                task.restarts == 1 ? "once" : fmt::format("{} times", task.restarts),
                when(task.last_restart, now),
                last.empty() ? "" : ": ",
                last
            ));
        }
        if (task.failed) {
            const std::string& why = reason.empty() ? last : reason;
            out.push_back(fmt::format("Task {} failed{}{}.", name, why.empty() ? "" : ": ", why));
        } else if (task.state == "pending") {
            const std::string doing =
                task.events.empty() ? "" : model::display_message(task.events.back());
            const std::string& why = reason.empty() ? doing : reason;
            out.push_back(
                fmt::format("Task {} has not started yet{}{}.", name, why.empty() ? "" : ": ", why)
            );
        } else if (task.paused.ends_with("_pause")) {
            out.push_back(fmt::format(
                "Task {} is paused {}.",
                name,
                task.paused == "force_pause" ? "by a user" : "by its schedule"
            ));
        }
    }
}

}  // namespace nl::api
