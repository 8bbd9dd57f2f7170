#include "cli/submit/submitted_job.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/follow/failure.h"
#include "cli/follow/log_relay.h"
#include "cli/output/node_faults.h"
#include "cli/output/one_line.h"
#include "cli/output/tables.h"
#include "cli/requests/connection.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/requests/wait.h"
#include "cli/submit/item_errors.h"
#include "cli/submit/item_watcher.h"
#include "cli/submit/progress_bar.h"
#include "cli/submit/result_collector.h"
#include "model/allocation/alloc_list_stub.h"
#include "model/answers/run_responses.h"
#include "model/runs/node_faults.h"
#include "model/runs/steps.h"
#include "model/runs/submitter.h"

#include <sys/stat.h>
#include <unistd.h>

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

/// Writes the commands that the user may want to run next.
class NextCommands {
public:
    NextCommands(const Context& context, const SubmittedJob& submitted)
        : program_(context.program()),
          job_(shell_word(submitted.spec.id)),
          can_attach_(submitted.has_one_task()) {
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
    std::string attach() const {
        return can_attach_ ? on_job("submit", to_ + " -attach") : on_job("wait");
    }
    std::string resume(const std::string& limits) const {
        return on_job("submit", " -wait" + limits + to_ + " -resume");
    }
    std::string attach_or_cancel() const {
        return fmt::format("To wait for it: {}\nTo cancel it:   {}", attach(), on_job("stop"));
    }

private:
    std::string program_;
    std::string job_;
    bool can_attach_;
    std::string general_;
    std::string to_;
};

class SubmittedJobFollower {
public:
    SubmittedJobFollower(const Context& context, Api& api, const SubmittedJob& submitted)
        : context_(context),
          api_(api),
          id_(submitted.spec.id),
          submitted_(submitted),
          group_(submitted.group()),
          task_(submitted.task().name),
          submission_(model::submission_of(submitted.spec)),
          next_(context, submitted),
          bar_(context),
          watcher_(context, api, id_, [this](const std::string& line) { note(line); }),
          results_(context, api, submitted.job, submitted.directory) {
        if (submitted.has_older_items) {
            watcher_.ignore_running_items();
        }
    }

    /// Returns the exit code of a command whose streams were in a session. It prints nothing after
    /// an ordinary exit.
    Result<int> finish_session() {
        NL_TRY(const model::JobItems items, watcher_.all());
        acknowledge_failure(items);
        const model::JobItem item = only_item(items);
        const std::string& outcome = item.outcome;
        const std::int64_t code = item.exit_code.value_or(0);
        if (outcome == "succeeded" || (outcome == "failed" && code > 0)) {
            return static_cast<int>(std::min(code, kSubmitExitMax));
        }
        if (const std::int64_t signal = item.signal; outcome == "failed" && signal > 0) {
            return kSubmitExitBySignal + static_cast<int>(signal);
        }
        context_.error("{}: {}", id_, items.reason.empty() ? reason_of(item, true) : items.reason);
        return outcome == "timed out"       ? kSubmitExitTimedOut
               : outcome == "out of memory" ? kSubmitExitBySignal + SIGKILL
               : items.status == "stopped"  ? kSubmitExitStopped
                                            : 1;
    }

    int run() {
        const InterruptNotice notice(
            fmt::format("\nThe job {} continues.\n{}\n", id_, next_.attach_or_cancel())
        );
        const bool is_array = !group_.each.is_null() || group_.count > 1 ||
                              !submitted_.has_one_task() ||
                              (group_.count == 0 && !submission_.is_submitted);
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
    Result<model::JobItems> next_counts() {
        constexpr Duration kNodeCheckInterval = seconds(5);
        const bool waits_for_node = group_.disconnect && !group_.disconnect->replace.value_or(true);
        if (waits_for_node && context_.env().now() >= nodes_checked_ + kNodeCheckInterval) {
            nodes_checked_ = context_.env().now();
            const Value summary = api_.get_for_display({"job", id_, "summary"});
            report_unreachable_nodes(summary);
            report_faulty_nodes(summary);
        }
        return watcher_.next();
    }

    std::vector<model::AllocListStub> allocations() {
        return for_display(
            decode_rows<model::AllocListStub>(api_.get_for_display({"job", id_, "allocations"}))
        );
    }

    void report_faulty_nodes(Doc summary) {
        for (const std::string& line : describe_node_faults(summary, context_.env().now())) {
            if (reported_faults_.insert(line).second) {
                note(line);
            }
        }
    }

    void report_unreachable_nodes(Doc summary) {
        const std::int64_t count = summary["Summary"][group_.name]["Unknown"].integer();
        if (std::exchange(unreachable_, count) >= count) {
            return;
        }
        for (const model::AllocListStub& alloc : allocations()) {
            if (alloc.client_status == model::AllocClientStatus::Unknown) {
                note(fmt::format(
                    "Waiting for node {}, which is unreachable but may still run the command. To "
                    "run it again: {} alloc stop {}",
                    alloc.node_name,
                    context_.program(),
                    alloc.id.str()
                ));
            }
        }
    }

    /// Tells the servers that the user sees this failure, so that it alarms no operator.
    void acknowledge_failure(const model::JobItems& items) {
        if (!submission_.is_submitted || items.status != "failed") {
            return;
        }
        const auto recorded = add_submission_note(api_, submitted_, model::failure_seen_note());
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
            NL_TRY(const model::JobItems counts, next_counts());
            if (counts.reused > reused) {
                reused = counts.reused;
                note(fmt::format("{} of {} items have already succeeded.", reused, counts.total));
            }
            if (counts.have_ended()) {
                break;
            }
            bar_.update(counts);
            if (submitted_.downloads && counts.succeeded > reused) {
                results_.poll(counts.job_version);
            }
        }
        NL_TRY(const model::JobItems items, watcher_.all());
        acknowledge_failure(items);
        bar_.clear();
        const bool has_results = collect(items);
        const std::int64_t succeeded = items.succeeded;
        note(fmt::format(
            "{} of {} items succeeded. Their output: {}",
            succeeded,
            items.total,
            next_.on_job("logs")
        ));
        mention_plain_output();
        print_killed_leftovers(items.items);
        if (report_unmet_dependency(items)) {
            return kSubmitExitStopped;
        }
        if (!submitted_.has_one_task()) {
            // Its steps may be skipped, or may tolerate failures.
            print_failed_items(items.items);
            return items.status == "complete"  ? 0
                   : items.status == "stopped" ? kSubmitExitStopped
                                               : 1;
        }
        if (succeeded == items.total) {
            return has_results ? 0 : 1;
        }
        print_failed_items(items.items);
        if (const std::int64_t unstarted = items.stopped - items.cancelled;
            items.max_failures > 0 && items.failed >= items.max_failures &&
            items.status == "failed" && unstarted > 0) {
            note(fmt::format(
                "Because of -max-failures {}, {} did not run.",
                items.max_failures,
                plural(unstarted, "item")
            ));
        }
        if (submission_.is_submitted && submission_.is_array) {
            note("For a table of all inputs: " + next_.on_job("items"));
        }
        note("To run only the others again:\n  " + next_.resume(raised_limits(items.items)));
        return items.status == "stopped" ? kSubmitExitStopped : 1;
    }

    /// A user who redirects only standard output to a file expects the items' output there.
    void mention_plain_output() {
        struct stat out{};
        struct stat err{};
        const bool is_redirected = ::fstat(STDOUT_FILENO, &out) == 0 && S_ISREG(out.st_mode) &&
                                   ::fstat(STDERR_FILENO, &err) == 0 && err.st_ino != out.st_ino;
        if (is_redirected && submission_.stdout_file.empty() && submitted_.has_one_task()) {
            note(
                "An array prints nothing to standard output. To save its output: " +
                next_.on_job("logs", " -raw")
            );
        }
    }

    const model::TaskGroup& group_of(const model::JobItem& item) const {
        const auto& groups = submitted_.spec.task_groups;
        const auto found = std::ranges::find(groups, item.group, &model::TaskGroup::name);
        return found == groups.end() ? group_ : *found;
    }

    std::string label_of(const model::JobItem& item) const {
        const std::string name = item.input.empty() ? std::to_string(item.index) : item.input;
        return submitted_.spec.task_groups.size() > 1 ? fmt::format("{}[{}]", item.group, name)
                                                      : name;
    }

    /// A job that has ended without any item is treated as one that was stopped.
    static model::JobItem only_item(const model::JobItems& items) {
        return items.items.empty() ? model::JobItem{} : items.items.front();
    }

    bool report_unmet_dependency(const model::JobItems& items) {
        const std::string& reason = items.reason;
        if (reason.empty() || items.status != "stopped") {
            return false;
        }
        context_.error("{}: {}.", id_, reason);
        if (submitted_.has_one_task()) {
            note("To run it once that is repaired:\n  " + next_.resume(""));
            note("To wait for another job instead, add -after with that job's ID.");
        }
        return true;
    }

    void print_killed_leftovers(const std::vector<model::JobItem>& items) {
        std::vector<Row> rows{{"Input", "Killed"}};
        std::int64_t count = 0;
        for (const model::JobItem& item : items) {
            if (!item.killed.empty() && item.outcome == "succeeded" &&
                ++count <= std::int64_t{kFailuresExplainedMax}) {
                rows.push_back({one_line(item.input, kFailureTextWidth), item.killed});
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

    void print_failed_items(const std::vector<model::JobItem>& items) {
        std::vector<Row> rows{{"Input", "Reason"}};
        for (const model::JobItem& item : items) {
            const std::string& outcome = item.outcome;
            if (outcome == "succeeded" || outcome == "stopped" || outcome == "waiting") {
                continue;
            }
            const bool is_explained = rows.size() <= kFailuresExplainedMax;
            std::string reason = reason_of(item, is_explained);
            if (const std::string last = is_explained && outcome == "failed" && item.killed.empty()
                                             ? quoted_error(item)
                                             : "";
                !last.empty()) {
                reason += ": " + last;
            }
            rows.push_back(
                {one_line(label_of(item), kFailureTextWidth), one_line(reason, kFailureTextWidth)}
            );
        }
        if (rows.size() > 1) {
            note("\n" + table(rows) + "\n");
        }
    }

    Result<int> follow_command() {
        bool has_ended = false;
        while (!has_ended) {
            NL_TRY(const model::JobItems counts, next_counts());
            has_ended = counts.have_ended();
            relay_attempts(counts.job_version);
        }
        NL_TRY(const model::JobItems items, watcher_.all());
        acknowledge_failure(items);
        if (report_unmet_dependency(items)) {
            return kSubmitExitStopped;
        }
        const model::JobItem item = only_item(items);
        const std::string& outcome = item.outcome;
        if (item.start_time != 0 && outcome != "lost") {
            relay(item.alloc_id.str(), true);
        }
        const bool has_results = collect(items);
        if (outcome == "succeeded") {
            return has_results && !lacks_output_ ? 0 : 1;
        }
        const std::int64_t code = item.exit_code.value_or(0);
        if (outcome == "failed" && code > 0 && item.killed.empty()) {
            return static_cast<int>(std::min(code, kSubmitExitMax));
        }
        context_.error("{}: {}", id_, reason_of(item, true));
        if (const std::string limits = raised_limits(items.items); !limits.empty()) {
            note("To run it again with a higher limit:\n  " + next_.resume(limits));
        }
        if (outcome == "timed out" || outcome == "out of memory") {
            return outcome == "timed out" ? kSubmitExitTimedOut : kSubmitExitBySignal + SIGKILL;
        }
        return items.status == "stopped" ? kSubmitExitStopped : 1;
    }

    /// Relays the output of each attempt in turn. If the list cannot be read, a later call catches
    /// up.
    void relay_attempts(std::uint64_t version) {
        std::vector<model::AllocListStub> allocs = allocations();
        std::ranges::sort(allocs, {}, &model::AllocListStub::create_index);
        for (const model::AllocListStub& alloc : allocs) {
            const std::string id = alloc.id.str();
            if (alloc.job_version != version || relayed_.contains(id)) {
                continue;
            }
            const auto task = alloc.task_states.find(task_);
            if (alloc.client_description == model::kRequeuedDescription) {
                continue;
            }
            if (alloc.client_status == model::AllocClientStatus::Lost) {
                relay_.reset();
                relayed_.insert(id);
                note(
                    "The node that ran the command was lost. The command starts again on another "
                    "one."
                );
            } else if (task != alloc.task_states.end() && !task->second.started_at.is_zero()) {
                const bool has_exited = task->second.state == "dead";
                relay(id, has_exited);
                if (!has_exited) {
                    return;
                }
                if (!alloc.followup_eval_id.is_nil()) {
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

    bool collect(const model::JobItems& items) {
        const bool has_results = !submitted_.downloads || results_.finish(items.items);
        if (results_.is_incomplete()) {
            note("To download them later: " + next_.attach());
            note("To run what is lost again: " + next_.resume(""));
        }
        return has_results;
    }

    /// `reads_events` allows a request for the node's own explanation.
    std::string reason_of(const model::JobItem& item, bool reads_events) {
        const std::string& outcome = item.outcome;
        if (outcome == "out of memory") {
            return fmt::format("out of memory (limit {} MiB)", memory_limit_mb(item));
        }
        if (outcome == "timed out") {
            return fmt::format(
                "timed out after {}",
                short_duration(
                    group_of(item).max_run_duration ? *group_of(item).max_run_duration
                                                    : time_limit()
                )
            );
        }
        if (outcome != "failed") {
            return outcome == "lost"        ? "its node was lost"
                   : outcome == "cancelled" ? outcome
                                            : "stopped";
        }
        if (!item.killed.empty()) {
            return fmt::format(
                "its background work was killed: {}; end the command with `wait`, or pass "
                "-allow-background",
                item.killed
            );
        }
        if (const std::int64_t code = item.exit_code.value_or(0); code > 0) {
            return fmt::format("exit code {}", code);
        }
        const Value alloc =
            reads_events ? api_.get_for_display({"allocation", item.alloc_id.str()}) : Value();
        const auto failure = first_failure(Doc(alloc));
        return failure ? failure->text : Doc(alloc)["ClientDescription"].text_or("failed");
    }

    std::string quoted_error(const model::JobItem& item) {
        const model::TaskGroup& group = group_of(item);
        return last_error_line(submission_, group, item, error_log_tail(api_, group, item));
    }

    /// An item's record has only its reservation.
    std::int64_t memory_limit_mb(const model::JobItem& item) const {
        const auto& resources = group_of(item).tasks.front().resources;
        return std::max(item.memory_mb, resources ? resources->memory_max_mb : 0);
    }

    bool has_own_time_limit() const { return group_.max_run_duration.value_or(Duration{}).ns > 0; }

    /// The servers give the team's limit to a job that has none.
    Duration time_limit() {
        if (!time_limit_) {
            const Value stored =
                has_own_time_limit() ? Value() : api_.get_for_display({"job", id_});
            const Result<SubmittedJob> job = submitted_job_of(stored);
            time_limit_ = (job ? job->group() : group_).max_run_duration.value_or(Duration{});
        }
        return *time_limit_;
    }

    /// Returns the flags that double each limit that an item has reached.
    std::string raised_limits(const std::vector<model::JobItem>& items) {
        std::string memory;
        std::string time;
        for (const model::JobItem& item : items) {
            if (item.outcome == "out of memory") {
                memory = fmt::format(" -memory {}M", memory_limit_mb(item) * 2);
            } else if (item.outcome == "timed out" && has_own_time_limit()) {
                time = " -time " + short_duration(time_limit() * 2);
            }
        }
        return memory + time;
    }

    const Context& context_;
    Api& api_;
    const std::string id_;
    const SubmittedJob& submitted_;
    const model::TaskGroup& group_;
    const std::string task_;
    const model::Submission submission_;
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

Result<SubmittedJob> submitted_job_of(Value job, std::string directory) {
    NL_TRY_OR(model::Job spec, wire::from_value<model::Job>(job), "cannot read the job");
    const auto has_no_task = [](const model::TaskGroup& group) { return group.tasks.empty(); };
    if (spec.task_groups.empty() || std::ranges::any_of(spec.task_groups, has_no_task)) {
        return failure("job \"{}\" has no task", spec.id);
    }
    return SubmittedJob{
        .job = std::move(job), .spec = std::move(spec), .directory = std::move(directory)
    };
}

Result<void> add_submission_note(
    Api& api, const SubmittedJob& submitted, const model::ScalingEvent& note
) {
    Value::Map event{
        {"Target", Value::Map{{"Group", submitted.group().name}}}, {"Message", note.message}
    };
    if (!note.meta.empty()) {
        event["Meta"] = note.meta;
    }
    NL_TRY_VOID(api.put({"job", submitted.spec.id, "scale"}, {}, event));
    return {};
}

Result<void> await_stopped_items(const Context& context, Api& api, const SubmittedJob& submitted) {
    constexpr Duration kExitReportedWithin = seconds(10);
    if (!submitted.spec.stop) {
        const std::string& id = submitted.spec.id;
        NL_TRY(
            const model::RunInfo run,
            decode_response<model::RunInfo>(api.find_if_allowed({"job", id, "run"}))
        );
        if (!run.cancelled || submitted.spec.status == "dead") {
            return {};
        }
        // Until a cancelled run has ended, a registration resumes it only if the job is stopped.
        NL_TRY_VOID(api.remove({"job", id}));
    }
    const Duration grace = submitted.task().kill_timeout;
    bool has_said = false;
    for (Wait wait(context.env(), &api, {.timeout = grace + kExitReportedWithin});
         wait.next_round();) {
        NL_TRY(
            const model::JobItems items,
            decode_response<model::JobItems>(
                api.find_if_allowed({"job", submitted.spec.id, "items"}, {{"summary", "true"}})
            )
        );
        if (items.running == 0) {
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

Result<void> discard_results(
    Api& api, const SubmittedJob& submitted, const std::vector<model::JobItem>& items
) {
    Value::List allocs;
    for (const model::JobItem& item : items) {
        allocs.emplace_back(item.alloc_id.str());
    }
    return add_submission_note(api, submitted, model::lost_results_note(std::move(allocs)));
}

std::string command_to_run_again(const Context& context, const SubmittedJob& submitted) {
    const NextCommands next(context, submitted);
    return model::is_workflow(submitted.spec) ? next.on_job("again", " -all")
                                              : next.on_job("stop") + " && " + next.on_job("start");
}

Result<bool> discard_lost_results(const Context& context, Api& api, const SubmittedJob& submitted) {
    // Only a command that downloads the results knows where they are, and may read them.
    if (submitted.group().output.empty() || !context.on("wait")) {
        return false;
    }
    const std::string& id = submitted.spec.id;
    NL_TRY(const model::JobItems items, read_items(api, id));
    if (!items.have_ended()) {
        return false;
    }
    NL_TRY(
        const auto lost,
        ResultCollector(context, api, submitted.job, submitted.directory).find_lost(items.items)
    );
    if (lost.empty()) {
        return false;
    }
    NL_TRY_VOID(discard_results(api, submitted, lost));
    if (items.succeeded == items.total) {
        // Registering a successful job unchanged would start nothing.
        NL_TRY_VOID(api.remove({"job", id}));
    }
    print_progress(
        context,
        fmt::format(
            "Running {}{} again, because no copy of the results can be read, here or in the "
            "cluster.",
            one_line(
                lost.front().input.empty() ? "the command" : lost.front().input, kFailureTextWidth
            ),
            lost.size() > 1 ? fmt::format(" and {} more", lost.size() - 1) : ""
        )
    );
    return true;
}

int leave_submitted_job(const Context& context, Api& api, const SubmittedJob& submitted) {
    const std::string& id = submitted.spec.id;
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
