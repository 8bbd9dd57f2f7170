#include "cli/submit/submitted_job.h"

#include "agent/feature_level.h"
#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/follow/failure.h"
#include "cli/follow/log_relay.h"
#include "cli/output/node_faults.h"
#include "cli/output/one_line.h"
#include "cli/output/tables.h"
#include "cli/requests/connection.h"
#include "cli/requests/wait.h"
#include "cli/submit/item_watcher.h"
#include "cli/submit/progress_bar.h"
#include "cli/submit/result_collector.h"
#include "model/runs/node_faults.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"

#include <algorithm>
#include <csignal>
#include <set>

namespace nl::cli {
namespace {

constexpr int kSubmitExitStopped = 3;
/// As `timeout` reports it.
constexpr int kSubmitExitTimedOut = 124;
constexpr int kSubmitExitBySignal = 128;
constexpr std::int64_t kSubmitExitMax = 255;
/// Each explained failure takes two requests.
constexpr std::size_t kFailuresExplainedMax = 20;
constexpr std::size_t kFailureTextWidth = 200;
constexpr std::int64_t kFailureLogBytes = 2000;

/// Writes the commands that the user may want to run next.
class NextCommands {
public:
    NextCommands(const Context& context, const SubmittedJob& submitted)
        : program_(context.program()), job_(shell_word(Doc(submitted.job)["ID"].text())) {
        // The token is left out, because these lines end up in logs.
        for (const char* flag :
             {"address", "region", "namespace", "ca-cert", "client-cert", "client-key"}) {
            if (context.flags().given(flag)) {
                general_ += fmt::format(" -{} {}", flag, shell_word(context.text(flag)));
            }
        }
        // A member who also has a token would otherwise look in that token's namespace.
        const std::string ns = connection_of(context).api.namespace_;
        if (model::is_member_namespace(ns) && !context.flags().given("namespace")) {
            general_ += " -namespace " + shell_word(ns);
        }
        if (submitted.directory != ".") {
            to_ = " -to " + shell_word(submitted.directory);
        }
    }

    std::string on_job(std::string_view command, std::string_view flags = "") const {
        return fmt::format("{} job {}{}{} {}", program_, command, general_, flags, job_);
    }
    std::string attach() const { return on_job("submit", to_ + " -attach"); }
    std::string resume(const std::string& limits) const {
        return on_job("submit", " -wait" + limits + to_ + " -resume");
    }
    std::string attach_or_cancel() const {
        return fmt::format("To wait for it: {}\nTo cancel it:   {}", attach(), on_job("stop"));
    }

private:
    std::string program_;
    std::string job_;
    std::string general_;
    std::string to_;
};

class SubmittedJobFollower {
public:
    SubmittedJobFollower(const Context& context, Api& api, const SubmittedJob& submitted)
        : context_(context),
          api_(api),
          id_(Doc(submitted.job)["ID"].text()),
          group_(Doc(submitted.job)["TaskGroups"].at(0)),
          task_(group_["Tasks"].at(0)["Name"].text()),
          is_submitted_(!Doc(submitted.job)["Meta"][model::kSubmittedMeta].is_null()),
          next_(context, submitted),
          bar_(context),
          watcher_(context, api, id_, [this](const std::string& line) { note(line); }),
          results_(context, api, submitted.job, submitted.directory) {}

    /// Returns the exit code of a command whose streams were in a session. It prints nothing after
    /// an ordinary exit.
    Result<int> finish_session() {
        NL_TRY(const Value response, watcher_.all());
        const Doc items(response);
        acknowledge_failure(items);
        const Doc item = items["Items"].at(0);
        const std::string outcome = item["Outcome"].text();
        const std::int64_t code = item["ExitCode"].integer();
        if (outcome == "succeeded" || (outcome == "failed" && code > 0)) {
            return static_cast<int>(std::min(code, kSubmitExitMax));
        }
        if (const std::int64_t signal = item["Signal"].integer();
            outcome == "failed" && signal > 0) {
            return kSubmitExitBySignal + static_cast<int>(signal);
        }
        context_.error("{}: {}", id_, items["Reason"].text_or(reason_of(item, true)));
        return outcome == "timed out"                ? kSubmitExitTimedOut
               : outcome == "out of memory"          ? kSubmitExitBySignal + SIGKILL
               : items["Status"].text() == "stopped" ? kSubmitExitStopped
                                                     : 1;
    }

    int run() {
        const InterruptNotice notice(
            fmt::format("\nThe job {} continues.\n{}\n", id_, next_.attach_or_cancel())
        );
        const bool is_array = !group_["Each"].is_null() || group_["Count"].integer() > 1;
        const Result<int> code = is_array ? follow_array() : follow_command();
        if (code) {
            return *code;
        }
        bar_.clear();
        context_.ui().error(code.error().message);
        note(next_.attach_or_cancel());
        return code.error().code == ErrorCode::ResourceExhausted ? kSubmitExitUnplaced : 1;
    }

private:
    void note(const std::string& line) {
        bar_.clear();
        print_progress(context_, line);
    }

    /// Work that is not replaced waits for its node, however long that takes.
    Result<Value> next_counts() {
        constexpr Duration kNodeCheckInterval = seconds(5);
        const bool waits_for_node =
            !group_["Disconnect"]["Replace"].is_null() && !group_["Disconnect"]["Replace"].flag();
        if (waits_for_node && context_.env().now() >= nodes_checked_ + kNodeCheckInterval) {
            nodes_checked_ = context_.env().now();
            const Value summary = api_.get_for_display({"job", id_, "summary"});
            report_unreachable_nodes(summary);
            report_faulty_nodes(summary);
        }
        return watcher_.next();
    }

    void report_faulty_nodes(Doc summary) {
        for (const std::string& line : describe_node_faults(summary, context_.env().now())) {
            if (reported_faults_.insert(line).second) {
                note(line);
            }
        }
    }

    void report_unreachable_nodes(Doc summary) {
        const std::int64_t count = summary["Summary"][group_["Name"].text()]["Unknown"].integer();
        if (std::exchange(unreachable_, count) >= count) {
            return;
        }
        const Value allocs = api_.get_for_display({"job", id_, "allocations"});
        for (const Doc alloc : Doc(allocs).list()) {
            if (alloc["ClientStatus"].text() == "unknown") {
                note(fmt::format(
                    "Waiting for node {}, which is unreachable but may still run the command. To "
                    "run it again: {} alloc stop {}",
                    alloc["NodeName"].text(),
                    context_.program(),
                    alloc["ID"].text()
                ));
            }
        }
    }

    /// Tells the servers that the user sees this failure, so that it alarms no operator.
    void acknowledge_failure(Doc items) {
        if (!is_submitted_ || items["Status"].text() != "failed") {
            return;
        }
        const Value::Map event{
            {"Target", Value::Map{{"Group", group_["Name"].text()}}},
            {"Message", std::string(model::kFailureSeenMessage)}
        };
        const auto recorded = api_.put({"job", id_, "scale"}, {}, event);
        if (!recorded && is_temporary(recorded.error())) {
            note(
                "The cluster may notify its operators of this failure: " + recorded.error().message
            );
        }
    }

    Result<int> follow_array() {
        note("Waiting for " + id_ + ".");
        std::int64_t reused = 0;
        while (true) {
            NL_TRY(const Value response, next_counts());
            const Doc counts(response);
            if (counts["Reused"].integer() > reused) {
                reused = counts["Reused"].integer();
                note(fmt::format(
                    "{} of {} items have already succeeded.", reused, counts["Total"].integer()
                ));
            }
            if (have_items_ended(counts)) {
                break;
            }
            bar_.update(counts);
            if (counts["Succeeded"].integer() > reused) {
                results_.poll(counts["JobVersion"].integer());
            }
        }
        NL_TRY(const Value response, watcher_.all());
        const Doc items(response);
        acknowledge_failure(items);
        bar_.clear();
        const bool has_results = collect(items);
        const std::int64_t succeeded = items["Succeeded"].integer();
        note(fmt::format(
            "{} of {} items succeeded. Their output: {}",
            succeeded,
            items["Total"].integer(),
            next_.on_job("logs")
        ));
        print_killed_leftovers(items["Items"].list());
        if (report_unmet_dependency(items)) {
            return kSubmitExitStopped;
        }
        if (succeeded == items["Total"].integer()) {
            return has_results ? 0 : 1;
        }
        print_failed_items(items["Items"].list());
        note(
            "To run only the others again:\n  " + next_.resume(raised_limits(items["Items"].list()))
        );
        const Value upgrade = api_.get_for_display({"operator", "upgrade"});
        if (succeeded > 0 && !Doc(upgrade)["FinalizeTime"].text().empty() &&
            Doc(upgrade)["FeatureLevel"].integer() < agent::feature_levels().item_records) {
            note(
                "That runs all items until the upgrade is final, so first run: " +
                std::string(context_.program()) + " cluster upgrade -finalize"
            );
        }
        return items["Status"].text() == "stopped" ? kSubmitExitStopped : 1;
    }

    bool report_unmet_dependency(Doc items) {
        const std::string reason = items["Reason"].text();
        if (reason.empty() || items["Status"].text() != "stopped") {
            return false;
        }
        context_.error("{}: {}.", id_, reason);
        note("To run it once that is repaired:\n  " + next_.resume(""));
        return true;
    }

    void print_killed_leftovers(const Value::List& items) {
        std::vector<Row> rows{{"Input", "Killed"}};
        std::int64_t count = 0;
        for (const Doc item : items) {
            if (!item["Killed"].text().empty() && ++count <= std::int64_t{kFailuresExplainedMax}) {
                rows.push_back(
                    {one_line(item["Input"].text(), kFailureTextWidth), item["Killed"].text()}
                );
            }
        }
        if (count > 0) {
            note(fmt::format(
                "\nIn {}, background processes outlived the command and were killed, so their "
                "output "
                "may be cut off. To let them finish, end the command with `wait`.\n\n{}\n",
                plural(count, "item"),
                table(rows)
            ));
        }
    }

    void print_failed_items(const Value::List& items) {
        std::vector<Row> rows{{"Input", "Reason"}};
        for (const Doc item : items) {
            const std::string outcome = item["Outcome"].text();
            if (outcome == "succeeded" || outcome == "stopped" || outcome == "waiting") {
                continue;
            }
            const bool is_explained = rows.size() <= kFailuresExplainedMax;
            std::string reason = reason_of(item, is_explained);
            if (const std::string last =
                    is_explained && outcome == "failed" ? last_error_line(item) : "";
                !last.empty()) {
                reason += ": " + last;
            }
            rows.push_back(
                {one_line(item["Input"].text_or(item["Index"].integer_text()), kFailureTextWidth),
                 one_line(reason, kFailureTextWidth)}
            );
        }
        if (rows.size() > 1) {
            note("\n" + table(rows) + "\n");
        }
    }

    Result<int> follow_command() {
        bool has_ended = false;
        while (!has_ended) {
            NL_TRY(const Value counts, next_counts());
            has_ended = have_items_ended(counts);
            relay_attempts(Doc(counts)["JobVersion"].integer());
        }
        NL_TRY(const Value response, watcher_.all());
        const Doc items(response);
        acknowledge_failure(items);
        if (report_unmet_dependency(items)) {
            return kSubmitExitStopped;
        }
        const Doc item = items["Items"].at(0);
        const std::string outcome = item["Outcome"].text();
        if (item["StartTime"].integer() != 0 && outcome != "lost") {
            relay(item["AllocID"].text(), true);
        }
        const bool has_results = collect(items);
        if (outcome == "succeeded") {
            return has_results && !lacks_output_ ? 0 : 1;
        }
        const std::int64_t code = item["ExitCode"].integer();
        if (outcome == "failed" && code > 0) {
            return static_cast<int>(std::min(code, kSubmitExitMax));
        }
        context_.error("{}: {}", id_, reason_of(item, true));
        if (const std::string limits = raised_limits(items["Items"].list()); !limits.empty()) {
            note("To run it again with a higher limit:\n  " + next_.resume(limits));
        }
        if (outcome == "timed out" || outcome == "out of memory") {
            return outcome == "timed out" ? kSubmitExitTimedOut : kSubmitExitBySignal + SIGKILL;
        }
        return items["Status"].text() == "stopped" ? kSubmitExitStopped : 1;
    }

    /// Relays the output of each attempt in turn. If the list cannot be read, a later call catches
    /// up.
    void relay_attempts(std::int64_t version) {
        Value::List allocs = Doc(api_.get_for_display({"job", id_, "allocations"})).list();
        std::ranges::sort(allocs, {}, [](Doc alloc) { return alloc["CreateIndex"].integer(); });
        for (const Doc alloc : allocs) {
            const std::string id = alloc["ID"].text();
            if (alloc["JobVersion"].integer() != version || relayed_.contains(id)) {
                continue;
            }
            const std::string status = alloc["ClientStatus"].text();
            const Doc task = alloc["TaskStates"][task_];
            if (alloc["ClientDescription"].text() == model::kRequeuedDescription) {
                continue;
            }
            if (status == "lost") {
                relay_.reset();
                relayed_.insert(id);
                note(
                    "The node that ran the command was lost. The command starts again on another "
                    "one."
                );
            } else if (!read_time(task["StartedAt"]).is_zero()) {
                const bool has_exited = task["State"].text() == "dead";
                relay(id, has_exited);
                if (!has_exited) {
                    return;
                }
                if (!alloc["FollowupEvalID"].text().empty()) {
                    note("The command failed, and will be retried.");
                }
            }
        }
    }

    void relay(const std::string& alloc, bool has_exited) {
        if (relayed_.contains(alloc)) {
            return;
        }
        if (!relay_ || relay_alloc_ != alloc) {
            relay_.reset();
            relay_ = std::make_unique<LogRelay>(
                context_, api_.settings(), alloc, task_, context_.env().out
            );
            relay_alloc_ = alloc;
        }
        if (has_exited) {
            const Result<void> copied = std::exchange(relay_, nullptr)->finish();
            relayed_.insert(alloc);
            lacks_output_ = !copied;
            if (!copied) {
                context_.error("Cannot read the output of {}: {}", id_, copied.error().message);
            }
        }
    }

    bool collect(Doc items) {
        const bool has_results = results_.finish(items["Items"].list());
        if (results_.is_incomplete()) {
            note("To download them later: " + next_.attach());
            note("To run what is lost again: " + next_.resume(""));
        }
        return has_results;
    }

    /// `reads_events` allows a request for the node's own explanation.
    std::string reason_of(Doc item, bool reads_events) {
        const std::string outcome = item["Outcome"].text();
        if (outcome == "out of memory") {
            return fmt::format("out of memory (limit {} MiB)", memory_limit_mb(item));
        }
        if (outcome == "timed out") {
            return fmt::format("timed out after {}", short_duration(time_limit()));
        }
        if (outcome != "failed") {
            return outcome == "lost"        ? "its node was lost"
                   : outcome == "cancelled" ? outcome
                                            : "stopped";
        }
        if (const std::int64_t code = item["ExitCode"].integer(); code > 0) {
            return fmt::format("exit code {}", code);
        }
        const Value alloc =
            reads_events ? api_.get_for_display({"allocation", item["AllocID"].text()}) : Value();
        const auto failure = first_failure(Doc(alloc));
        return failure ? failure->text : Doc(alloc)["ClientDescription"].text_or("failed");
    }

    std::string last_error_line(Doc item) {
        const TaskLog log{item["AllocID"].text(), task_, "stderr"};
        return std::string(
            strings::trim(last_lines(log_tail_for_display(api_, log, kFailureLogBytes), 1))
        );
    }

    /// An item's record has only its reservation.
    std::int64_t memory_limit_mb(Doc item) const {
        const Doc resources = group_["Tasks"].at(0)["Resources"];
        return std::max(item["MemoryMB"].integer(), resources["MemoryMaxMB"].integer());
    }

    /// The servers give the team's limit to a job that has none.
    Duration time_limit() {
        if (!time_limit_) {
            const Value stored = group_["MaxRunDuration"].integer() > 0
                                     ? Value()
                                     : api_.get_for_display({"job", id_});
            const Doc group = stored.is_null() ? group_ : Doc(stored)["TaskGroups"].at(0);
            time_limit_ = Duration{group["MaxRunDuration"].integer()};
        }
        return *time_limit_;
    }

    /// Returns the flags that double each limit that an item has reached.
    std::string raised_limits(const Value::List& items) {
        std::string memory;
        std::string time;
        for (const Doc item : items) {
            if (item["Outcome"].text() == "out of memory") {
                memory = fmt::format(" -memory {}M", memory_limit_mb(item) * 2);
            } else if (item["Outcome"].text() == "timed out" &&
                       group_["MaxRunDuration"].integer() > 0) {
                time = " -time " + short_duration(time_limit() * 2);
            }
        }
        return memory + time;
    }

    const Context& context_;
    Api& api_;
    const std::string id_;
    const Doc group_;
    const std::string task_;
    const bool is_submitted_;
    const NextCommands next_;
    ProgressBar bar_;
    ItemWatcher watcher_;
    ResultCollector results_;
    std::unique_ptr<LogRelay> relay_;
    std::string relay_alloc_;
    /// The allocations whose output has been copied or given up.
    std::set<std::string> relayed_;
    bool lacks_output_{};
    std::optional<Duration> time_limit_;
    WallTime nodes_checked_{context_.env().now()};
    std::int64_t unreachable_{};
    std::set<std::string> reported_faults_;
};

}  // namespace

Result<void> await_stopped_items(const Context& context, Api& api, const SubmittedJob& submitted) {
    constexpr Duration kExitReportedWithin = seconds(10);
    const Doc job(submitted.job);
    if (!job["Stop"].flag()) {
        return {};
    }
    const Duration grace{job["TaskGroups"].at(0)["Tasks"].at(0)["KillTimeout"].integer()};
    bool has_said = false;
    for (Wait wait(context.env(), &api, {.timeout = grace + kExitReportedWithin});
         wait.next_round();) {
        NL_TRY(
            const Value items,
            api.find_if_allowed({"job", job["ID"].text(), "items"}, {{"summary", "true"}})
        );
        if (Doc(items)["Running"].integer() == 0) {
            return {};
        }
        if (!std::exchange(has_said, true)) {
            context.ui().warn(
                fmt::format("Waiting up to {} for the stopped items to exit.", to_string(grace))
            );
        }
    }
    context.ui().warn("Some stopped items have not reported their exit, and may still be running.");
    return {};
}

Result<void> discard_lost_results(const Context& context, Api& api, const SubmittedJob& submitted) {
    const Doc job(submitted.job);
    const Doc group = job["TaskGroups"].at(0);
    // Only a command that downloads the results knows where they are, and may read them.
    if (group["Output"].list().empty() || !context.on("wait")) {
        return {};
    }
    const std::string id = job["ID"].text();
    NL_TRY(const Value response, api.get({"job", id, "items"}));
    const Doc items(response);
    if (!have_items_ended(items)) {
        return {};
    }
    NL_TRY(
        const auto lost,
        ResultCollector(context, api, job, submitted.directory).find_lost(items["Items"].list())
    );
    if (lost.empty()) {
        return {};
    }
    Value::List allocs;
    for (const Doc item : lost) {
        allocs.emplace_back(item["AllocID"].text());
    }
    const Value::Map event{
        {"Target", Value::Map{{"Group", group["Name"].text()}}},
        {"Message", "job submit found no copy of some results"},
        {"Meta", Value::Map{{model::kLostResultsMeta, std::move(allocs)}}}
    };
    NL_TRY_VOID(api.put({"job", id, "scale"}, {}, event));
    if (items["Succeeded"].integer() == items["Total"].integer()) {
        // Registering a successful job unchanged would start nothing.
        NL_TRY_VOID(api.remove({"job", id}));
    }
    print_progress(
        context,
        fmt::format(
            "Running {}{} again, because no copy of the results can be read, here or in the "
            "cluster.",
            one_line(lost.front()["Input"].text_or("the command"), kFailureTextWidth),
            lost.size() > 1 ? fmt::format(" and {} more", lost.size() - 1) : ""
        )
    );
    return {};
}

int leave_submitted_job(const Context& context, Api& api, const SubmittedJob& submitted) {
    const std::string id = Doc(submitted.job)["ID"].text();
    context.ui().line(id);
    const Result<void> placed = ItemWatcher(context, api, id, {}).check_placement();
    if (!placed) {
        context.ui().error(placed.error().message);
    }
    print_progress(context, NextCommands(context, submitted).attach_or_cancel());
    // The job is submitted, whether or not its placement could be read.
    return placed || is_temporary(placed.error()) ? 0 : kSubmitExitUnplaced;
}

Result<int> exit_code_of_session(const Context& context, Api& api, const SubmittedJob& submitted) {
    return SubmittedJobFollower(context, api, submitted).finish_session();
}

int wait_for_submitted_job(const Context& context, Api& api, const SubmittedJob& submitted) {
    return SubmittedJobFollower(context, api, submitted).run();
}

}  // namespace nl::cli
