// job restart: all allocations of a job, batch by batch, in place or by way of new ones.

#include "cli/context.h"
#include "cli/follow/observe.h"
#include "cli/job/restart_follow.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"
#include "cli/requests/reschedule.h"
#include "cli/requests/wait.h"
#include "model/stored_phrases.h"
#include "outcome/restart_sequence.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <set>

namespace nl::cli {

namespace {

// Columns that "2026-01-02T15:04:05Z: " and what stands before it take.
constexpr std::size_t kTimeColumns = 31;
constexpr Duration kPoll = seconds(1);
// "Still waiting" is said this often; after the longest wait the batch has failed.
constexpr Duration kStillWaitingEvery = minutes(1);
constexpr Duration kRestartTimeout = hours(24);
/// The scheduler reacts to the end of an allocation within this time.
constexpr Duration kReplacementScheduledWithin = seconds(3);
constexpr int kMostQuestions = 100;
/// Each restart in progress takes a thread and a connection, and agents limit those of one client.
constexpr std::size_t kConcurrentRestartsMax = 64;
/// How often a restart that its node has not answered yet is checked for what it waits for.
constexpr std::chrono::seconds kWaitExplainedEvery{3};

struct Plan {
    outcome::RestartOptions options;
    Duration wait{};
    bool ask_wait{false};
    bool ask_on_error{true};
    std::set<std::string> groups;
    std::set<std::string> tasks;
};

using Problem = outcome::RestartProblem;

/// The restart of one allocation's tasks. While `sent` is valid, its thread uses the other members.
struct InPlace {
    std::unique_ptr<Api> api;
    std::string id;
    Doc group;
    std::vector<Value> requests;
    /// The requests before this one have their results.
    std::size_t next{};
    bool is_requested{};
    /// The allocation, and its passing checks, before that request.
    Value before;
    Result<std::set<std::string>> checks;
    /// The error of that request, unless all have succeeded.
    std::future<Result<void>> sent;
};

/// The replacement of one allocation.
struct Replacing {
    /// The instance served, so another start after a failed one is worth waiting for.
    bool is_serving{};
    /// The ID of the allocation, or of the last one that has taken its place.
    std::string latest{};
};

/// Errors: wrong usage.
Result<Plan> read_plan(const Context& context) {
    Plan plan;

    std::string size = context.text("batch-size");
    const bool percent = size.ends_with('%');
    const auto number =
        parse_integer(percent ? std::string_view(size).substr(0, size.size() - 1) : size);
    if (!number || *number < 0) {
        return failure(
            "Invalid -batch-size value \"{}\": batch size must be an integer or a percentage", size
        );
    }
    if (*number == 0) {
        return failure(
            "Invalid -batch-size value \"{}\": number value must be greater than zero", size
        );
    }
    plan.options = {
        static_cast<std::size_t>(*number),
        percent,
        context.on("reschedule"),
        !context.on("no-min-healthy-time")
    };
    const bool can_ask = context.env().in_is_terminal || context.on("yes");
    const std::string wait = context.text("batch-wait");
    if (wait == "ask") {
        if (!can_ask) {
            return failure(
                "Invalid -batch-wait value \"ask\": \"ask\" cannot be used when terminal is not "
                "interactive"
            );
        }
        plan.ask_wait = true;
    } else if (const auto duration = parse_duration(wait)) {
        plan.wait = *duration;
    } else {
        return failure("Invalid -batch-wait value \"{}\": {}", wait, duration.error().message);
    }
    // Who can't be asked and has not said otherwise wants it to end at the first failure.
    const std::string on_error = can_ask || context.flags().given("on-error")
                                     ? context.text("on-error")
                                     : std::string("fail");
    if (on_error != "ask" && on_error != "fail") {
        return failure(
            "Invalid -on-error value \"{}\": valid options are \"ask\" and \"fail\"", on_error
        );
    }
    plan.ask_on_error = on_error == "ask";
    if (plan.ask_on_error && !can_ask) {
        return failure(
            "Invalid -on-error value \"ask\": \"ask\" cannot be used when terminal is not "
            "interactive"
        );
    }
    for (const std::string& group : context.flags().list("group")) {
        plan.groups.insert(group);
    }
    for (const std::string& task : context.flags().list("task")) {
        plan.tasks.insert(task);
    }
    if (context.on("all-tasks") && !plan.tasks.empty()) {
        return failure("The -all-tasks option cannot be used with -task");
    }
    if (context.on("reschedule") && !plan.tasks.empty()) {
        return failure("The -reschedule option cannot be used with -task");
    }
    return plan;
}

Result<outcome::RestartedJob> select_groups(
    const Context& context, Api& api, Doc job, const Plan& plan
) {
    outcome::RestartedJob out = describe_restarted_job(context, job, plan.groups, plan.tasks);
    if (out.runs_on_every_node) {
        NL_TRY(const Value nodes, api.find_if_allowed({"nodes"}));
        for (const Doc node : Doc(nodes).list()) {
            if (node["Status"].text() != "ready" ||
                node["SchedulingEligibility"].text() != "eligible") {
                out.ineligible_nodes.insert(node["ID"].text());
            }
        }
    }
    return out;
}

/// Returns how long a replacement may take to start. As in a deployment, the time in which its
/// predecessor stops or hands over its disk does not count.
Duration start_limit_of(Doc job, const std::string& name) {
    const Doc group = job_group(job, name);
    if (group["Type"].text_or(job["Type"].text()) == "batch" ||
        group["EphemeralDisk"]["Migrate"].flag()) {
        return kRestartTimeout;
    }
    Duration out = observe_health_rule(group).deadline + Duration{group["ShutdownDelay"].integer()};
    for (const Doc task : group["Tasks"].list()) {
        out = out + Duration{task["ShutdownDelay"].integer()} +
              Duration{task["KillTimeout"].integer()};
    }
    return out;
}

/// Prints the command's last line, on the stream that has its result.
void name_changed_version(
    const Context& context, Api& api, const outcome::RestartedJob& job, const outcome::Allocations& before, int code
) {
    const auto after = api.get({"job", job.id, "allocations"});
    const std::string text =
        after ? outcome::describe_changed_version(job, before, observe_allocations(*after))
              : "Cannot tell which version the replacements run: " + after.error().message;
    if (!text.empty() && code == 0) {
        context.line("{}", text);
    } else if (!text.empty()) {
        context.ui().warn(text);
    }
}

class Restart final : private outcome::RestartActions {
public:
    Restart(Context& context, Api& api, FoundJob job, Plan plan)
        : context_(context), api_(api), job_(std::move(job)), plan_(std::move(plan)) {}

    Result<int> run() {
        NL_TRY_OR(
            versions_,
            api_.get({"job", job_.id, "versions"}),
            "Error retrieving versions of job \"{}\"",
            job_.id
        );

        NL_TRY_OR(
            const Value all,
            api_.get({"job", job_.id, "allocations"}, {{"all", "true"}}),
            "Error retrieving allocations for job \"{}\"",
            job_.id
        );
        std::vector<std::string> chosen;
        for (const Value& alloc : Doc(all).list()) {
            if (wanted(alloc)) {
                chosen.push_back(Doc(alloc)["ID"].text());
                chosen_[chosen.back()] = &alloc;
            }
        }
        const bool has_failed = std::ranges::any_of(Doc(all).list(), [this](Doc alloc) {
            return alloc["ClientStatus"].text() == "failed" &&
                   alloc["DesiredStatus"].text() == "run" &&
                   (plan_.groups.empty() || plan_.groups.contains(alloc["TaskGroup"].text()));
        });
        if (chosen.empty() && has_failed) {
            return failure(
                "No allocations to restart, because they have failed. To replace them: {} job eval "
                "-force-reschedule {}",
                context_.program(),
                job_.id
            );
        }
        const Doc current = Doc(versions_)["Versions"].at(0);
        NL_TRY(selected_, select_groups(context_, api_, current, plan_));
        if (chosen.empty()) {
            if (const auto dead =
                    outcome::judge_dead_instances(selected_, observe_allocations(all));
                dead.has_failed()) {
                return failure("{}", dead.reason);
            }
            context_.line("No allocations to restart");
            return 0;
        }
        const Doc first(*chosen_.at(chosen.front()));
        if (job_of(first)["Type"].text() == "service" &&
            job_group(job_of(first), first["TaskGroup"].text())["Update"]["Canary"].integer() > 0) {
            context_.ui().warn("Each allocation stops before it starts again. -rolling avoids that.");
        }
        head(fmt::format(
            "Restarting {}", plural(static_cast<std::int64_t>(chosen.size()), "allocation")
        ));
        const outcome::Allocations before = observe_allocations(all);
        const int code = report(outcome::run_restart(selected_, plan_.options, before, chosen, *this));
        if (plan_.options.reschedules) {
            name_changed_version(context_, api_, selected_, before, code);
        }
        return code;
    }

private:
    std::string time() const { return context_.time(context_.env().now()); }
    std::string short_id(Doc id) const { return cli::short_id(id.text(), context_.id_length()); }
    void head(const std::string& text) const {
        context_.ui().line(context_.ui().bold(fmt::format("==> {}: {}", time(), text)));
    }
    void say(const std::string& text) const { context_.line("    {}: {}", time(), text); }
    void explain(const std::string& wait) const { context_.error("    {}: {}", time(), wait); }
    void say_if_verbose(const std::string& text) const {
        if (context_.on("verbose")) {
            say(text);
        }
    }

    Doc job_of(Doc alloc) const {
        for (const Value& version : Doc(versions_)["Versions"].list()) {
            if (Doc(version)["Version"].integer() == alloc["JobVersion"].integer()) {
                return version;
            }
        }
        return {};
    }

    bool has_task(Doc alloc, const std::string& task) const {
        if (alloc["TaskStates"].map().contains(task)) {
            return true;
        }
        const Value::List& tasks =
            job_group(job_of(alloc), alloc["TaskGroup"].text())["Tasks"].list();
        return std::ranges::any_of(tasks, [&](const Value& t) {
            return Doc(t)["Name"].text() == task;
        });
    }

    bool wanted(Doc alloc) const {
        const std::string client = alloc["ClientStatus"].text();
        const std::string desired = alloc["DesiredStatus"].text();
        const auto skip = [&](const std::string& why) {
            say_if_verbose(
                fmt::format("Skipping allocation \"{}\" because {}", short_id(alloc["ID"]), why)
            );
            return false;
        };
        // One that is on its way out may run still: it is not started again.
        // With -reschedule, a finished allocation of the current version gets its replacement.
        const bool is_current =
            alloc["JobVersion"].integer() == Doc(versions_)["Versions"].at(0)["Version"].integer();
        const bool has_finished = client == "complete" || client == "failed" || client == "lost";
        if (desired != "run" || (has_finished && !(is_current && context_.on("reschedule")))) {
            return skip(
                fmt::format("desired status is \"{}\" and client status is \"{}\"", desired, client)
            );
        }
        if (const std::string next = alloc["NextAllocation"].text(); !next.empty()) {
            return skip(fmt::format(
                "it has already been replaced by \"{}\"", short_id(alloc["NextAllocation"])
            ));
        }
        if (!plan_.groups.empty() && !plan_.groups.contains(alloc["TaskGroup"].text())) {
            return skip("it doesn't have any of requested groups");
        }
        const auto has = [&](const std::string& task) { return has_task(alloc, task); };
        if (!plan_.tasks.empty() && std::ranges::none_of(plan_.tasks, has)) {
            return skip("it doesn't have any of requested tasks");
        }
        return true;
    }

    int report(const outcome::RestartReport& result) const {
        if (!result.problems.empty()) {
            if (!result.is_canceled) {
                head("Job restart finished with errors");
            }
            context_.ui().error("\n" + listed(result.problems, 0));
            return 1;
        }
        if (!result.is_canceled) {
            head("Job restart finished");
            context_.line("\nJob restarted successfully!");
        }
        return 0;
    }

    WallTime now() override { return context_.env().now(); }
    void sleep(Duration span) override { context_.env().sleep(span); }

    Result<outcome::Allocations> read_allocations() override {
        NL_TRY(const Value allocs, api_.get({"job", job_.id, "allocations"}));
        return observe_allocations(allocs);
    }

    Result<outcome::Allocation> read_allocation(const std::string& id) override {
        NL_TRY(const Value alloc, api_.get({"allocation", id}));
        return observe_allocation(alloc);
    }

    std::string read_check_problem(const outcome::Allocation& alloc) override {
        return cli::read_check_problem(api_, Doc(versions_)["Versions"], alloc);
    }

    bool is_reachable(const outcome::Allocation& alloc) override {
        return is_node_connected(api_, alloc.id);
    }

    Result<outcome::Outcome> wait_for(
        const std::function<Result<outcome::Outcome>(Duration)>& judge
    ) override {
        return poll_restart_judge(context_, api_, judge, [this](const std::string& text) {
            explain(text);
        });
    }

    using Next = outcome::AfterBatch;

    Next after_batch(const std::vector<Problem>& problems, bool may_skip_group) override {
        const bool lasting = std::ranges::any_of(problems, &Problem::is_lasting);
        if (!problems.empty() && !plan_.ask_on_error) {
            head("Stopping job restart due to error");
            return Next::Stop;
        }
        const bool skips_group = lasting && context_.on("yes");
        if (skips_group && !may_skip_group) {
            head("Stopping job restart due to unrecoverable error");
            return Next::Stop;
        }
        const bool asks = !context_.on("yes") && (plan_.ask_wait || !problems.empty());
        if (asks) {
            if (!problems.empty()) {
                context_.ui().warn(fmt::format("==> {}: {}", time(), listed(problems, kTimeColumns))
                );
            }
            if (!proceed(!problems.empty(), lasting)) {
                head("Job restart canceled");
                return Next::Cancel;
            }
        }
        if (plan_.wait > Duration{}) {
            head(fmt::format("Waiting {} before restarting the next batch", to_string(plan_.wait)));
            context_.env().sleep(plan_.wait);
        }
        if (skips_group) {
            head("Going on with the other groups");
            return Next::SkipGroup;
        }
        return asks && !problems.empty() ? Next::ContinueAnyway : Next::Continue;
    }

    bool proceed(bool failed, bool lasting) {
        std::string question = !failed ? "Proceed with the next batch? [Y/n"
                               : !lasting
                                   ? "Ignore the errors above and proceed with the next batch? [y/N"
                                   : "The errors above are likely to happen again. Ignore them "
                                     "anyway and proceed with the next batch? [y/N";
        question += plan_.ask_wait ? "/<wait duration>] " : "] ";
        for (int i = 0; i < kMostQuestions; ++i) {
            context_.ui().raw(fmt::format("==> {}: {}", time(), question));
            const auto line = context_.env().read_line();
            if (!line) {
                return false;
            }
            if (line->empty()) {
                return !failed;
            }
            if (*line == "y" || *line == "Y" || *line == "yes") {
                return true;
            }
            if (*line == "n" || *line == "N" || *line == "no") {
                return false;
            }
            if (const auto wait = parse_duration(*line); wait && plan_.ask_wait) {
                plan_.ask_wait = false;
                plan_.wait = *wait;
                head(fmt::format(
                    "Proceeding restarts with new wait time of {}", to_string(plan_.wait)
                ));
                return true;
            }
            context_.line("Invalid answer \"{}\"", *line);
        }
        return false;
    }

    std::optional<Problem> find_active_deployment() override {
        const auto all = api_.get({"job", job_.id, "deployments"}, {{"all", "true"}});
        if (!all) {
            return Problem{fmt::format(
                "Error retrieving deployments for job \"{}\": {}", job_.id, all.error().message
            )};
        }
        for (const Value& item : Doc(*all).list()) {
            const Doc d(item);
            const std::string status = d["Status"].text();
            if (status != "failed" && status != "successful" && status != "cancelled") {
                return Problem{fmt::format(
                    "Deployment \"{0}\" is \"{1}\"\nWait for its end, or end it with `{2} job "
                    "promote "
                    "{3}` or `{2} job cancel {3}`.",
                    short_id(d["ID"]),
                    status,
                    context_.program(),
                    job_.id
                )};
            }
        }
        return std::nullopt;
    }

    outcome::BatchResult restart(
        const outcome::Allocations& batch, const std::set<std::string>& serving_ids, std::size_t number
    ) override {
        if (outcome::restart_batch_size(plan_.options, chosen_.size()) > 1) {
            head(fmt::format("Restarting {} batch of {} allocations", ordinal(number), batch.size()));
        }
        std::vector<std::vector<Problem>> problems(batch.size());
        std::vector<InPlace> restarts(batch.size());
        outcome::BatchResult out;
        for (std::size_t i = 0; i < batch.size(); ++i) {
            const Doc alloc(*chosen_.at(batch[i].id));
            if (context_.on("reschedule")) {
                Replacing replacing{.is_serving = serving_ids.contains(batch[i].id)};
                auto problem = replace(alloc, replacing);
                out.replacements[batch[i].id] = replacing.latest;
                if (problem) {
                    problems[i].push_back(std::move(*problem));
                }
                continue;
            }
            if (i >= kConcurrentRestartsMax) {
                finish(restarts[i - kConcurrentRestartsMax], problems[i - kConcurrentRestartsMax]);
            }
            auto api = context_.open_api();
            if (!api) {
                problems[i].push_back({api.error().message, true});
                continue;
            }
            (*api)->use_namespace(api_.settings().namespace_);
            (*api)->allow_long_calls();
            restarts[i].api = std::move(*api);
            restarts[i].id = alloc["ID"].text();
            restarts[i].before = alloc.value();
            restarts[i].group = job_group(job_of(alloc), alloc["TaskGroup"].text());
            restarts[i].requests = announce(alloc);
            send(restarts[i]);
        }
        for (std::size_t i = 0; i < batch.size(); ++i) {
            finish(restarts[i], problems[i]);
            for (Problem& problem : problems[i]) {
                problem.text = fmt::format(
                    "Error restarting allocation \"{}\": {}",
                    selected_.display_id(batch[i]),
                    problem.text
                );
                problem.allocation = batch[i].id;
                out.problems.push_back(std::move(problem));
            }
        }
        return out;
    }

    /// Prints what is restarted in the allocation, and returns the requests that do it.
    std::vector<Value> announce(Doc alloc) const {
        std::vector<Value> requests;
        const auto add = [&](const std::string& task, const std::string& what) {
            say(fmt::format(
                "Restarting {} in allocation \"{}\" for group \"{}\"",
                what,
                short_id(alloc["ID"]),
                alloc["TaskGroup"].text()
            ));
            Value::Map body{{"TaskName", task}, {"AllTasks", context_.on("all-tasks")}};
            if (context_.on("no-shutdown-delay")) {
                body["NoShutdownDelay"] = true;
            }
            requests.emplace_back(std::move(body));
        };
        if (plan_.tasks.empty()) {
            add("", context_.on("all-tasks") ? "all tasks" : "running tasks");
        }
        for (const std::string& task : plan_.tasks) {
            if (has_task(alloc, task)) {
                add(task, fmt::format("task \"{}\"", task));
            }
        }
        return requests;
    }

    /// Sends the remaining requests. The node responds to each when the tasks are running again.
    static void send(InPlace& restart) {
        restart.sent = std::async(std::launch::async, [&restart]() -> Result<void> {
            const std::string& id = restart.id;
            Api& api = *restart.api;
            for (; restart.next < restart.requests.size(); ++restart.next) {
                restart.is_requested = false;
                if (restart.next > 0) {
                    NL_TRY(restart.before, api.get({"allocation", id}));
                }
                restart.checks = passing_checks(api, restart.group, id);
                restart.is_requested = true;
                NL_TRY_VOID(api.put(
                    {"client", "allocation", id, "restart"}, {}, restart.requests[restart.next]
                ));
            }
            return {};
        });
    }

    /// Waits for the results of all requests, and says what takes long.
    void finish(InPlace& restart, std::vector<Problem>& problems) {
        const std::string id = cli::short_id(restart.id, context_.id_length());
        for (std::string last; restart.sent.valid();) {
            if (restart.sent.wait_for(kWaitExplainedEvery) != std::future_status::ready) {
                const std::string why = describe_restart_wait(api_, restart.group, restart.id);
                if (std::exchange(last, why) != why) {
                    explain(fmt::format("Waiting for allocation \"{}\": {}", id, why));
                }
                continue;
            }
            Result<void> result = restart.sent.get();
            if (!result && restart.is_requested && restart.checks &&
                is_lost_response(result.error())) {
                explain(fmt::format(
                    "Following allocation \"{}\" without a response: {}", id, result.error().message
                ));
                result = await_unanswered_restart(
                    context_, api_, restart.group, restart.before, *restart.checks
                );
            }
            if (!result) {
                Problem& problem = problems.emplace_back(problem_of(result.error()));
                const std::string task = Doc(restart.requests.at(restart.next))["TaskName"].text();
                if (!task.empty()) {
                    problem.text =
                        fmt::format("Failed to restart task \"{}\": {}", task, problem.text);
                }
            }
            if (++restart.next < restart.requests.size()) {
                send(restart);
            }
        }
        restart.api.reset();
    }

    static Problem problem_of(const Error& error) {
        return {error.message, error.code == ErrorCode::PermissionDenied};
    }

    /// Stops the allocation and waits until another one runs in its place.
    std::optional<Problem> replace(Doc alloc, Replacing& replacing) {
        say(fmt::format(
            "Rescheduling allocation \"{}\" for group \"{}\"",
            short_id(alloc["ID"]),
            alloc["TaskGroup"].text()
        ));
        if (alloc["ClientStatus"].text() == "failed" && job_of(alloc)["Type"].text() == "service") {
            // Stopping it would not end its reschedule delay, which would hold up the rest.
            const auto forced = reschedule_now(api_, job_.id, {alloc["ID"].text()});
            if (forced) {
                return await_replacement(
                    alloc, static_cast<std::uint64_t>(Doc(*forced)["EvalCreateIndex"].integer()), replacing
                );
            }
            if (forced.error().code != ErrorCode::PermissionDenied) {
                return Problem{"Failed evaluate job: " + forced.error().message};
            }
        }
        const Query query = context_.query({{"no-shutdown-delay", "no_shutdown_delay"}});
        const auto stopped = api_.put({"allocation", alloc["ID"].text(), "stop"}, query);
        if (!stopped) {
            Problem problem = problem_of(stopped.error());
            problem.text = "Failed to stop allocation: " + problem.text;
            return problem;
        }
        const std::uint64_t index = static_cast<std::uint64_t>(Doc(*stopped)["Index"].integer());
        if (job_of(alloc)["Type"].text() == "system") {
            // Nothing else has the scheduler look at a system job again.
            const auto evaluated = api_.put(
                {"job", job_.id, "evaluate"},
                {},
                Value::Map{
                    {"JobID", job_.id}, {"EvalOptions", Value::Map{{"ForceReschedule", true}}}
                }
            );
            if (!evaluated) {
                Problem problem = problem_of(evaluated.error());
                problem.text = "Failed evaluate job: " + problem.text;
                return problem;
            }
        }
        return await_replacement(alloc, index, replacing);
    }

    std::optional<Problem> await_replacement(Doc alloc, std::uint64_t index, Replacing& replacing) {
        const std::string old = alloc["ID"].text();
        std::string& current = replacing.latest = old;
        const Duration deadline =
            observe_health_rule(job_group(job_of(alloc), alloc["TaskGroup"].text())).deadline;
        const Duration start_limit = start_limit_of(job_of(alloc), alloc["TaskGroup"].text());
        Duration replaced_at;
        Duration active_at;
        std::string explained;
        const WaitOptions options{.subject = "this replacement", .timeout = kRestartTimeout, .interval = kPoll};
        Duration next_sign = kStillWaitingEvery;
        for (Wait wait(context_.env(), &api_, options); wait.next_round();) {
            const auto now_it = wait.watch({"allocation", current});
            if (!now_it) {
                Problem problem = problem_of(now_it.error());
                problem.text = fmt::format(
                    "Failed to retrieve allocation \"{}\": {}",
                    cli::short_id(current, context_.id_length()),
                    problem.text
                );
                return problem;
            }
            const Doc a(*now_it);
            if (const std::string next = a["NextAllocation"].text(); !next.empty()) {
                say(fmt::format(
                    "Allocation \"{0}\" replaced by \"{1}\", waiting for \"{1}\" to start running",
                    short_id(a["ID"]),
                    short_id(a["NextAllocation"])
                ));
                current = next;
                active_at = replaced_at = wait.elapsed();
                wait.pace({});
                continue;
            }
            const std::string status = a["ClientStatus"].text();
            const bool runs = status == "running" && current != old;
            const auto evals = runs ? Value() : api_.get({"job", job_.id, "evaluations"});
            if (!evals) {
                return Problem{fmt::format(
                    "Failed to retrieve evaluations for job \"{}\": {}", job_.id, evals.error().message
                )};
            }
            if (auto problem = placement_failure(*evals, alloc["TaskGroup"].text(), index)) {
                return problem;
            }
            const bool is_active = status == "running" || status == "pending" ||
                                   std::ranges::any_of(Doc(*evals).list(), [](Doc eval) {
                                       return eval["Status"].text() == "pending" || eval["Status"].text() == "blocked";
                                   });
            active_at = is_active ? wait.elapsed() : active_at;
            const outcome::Outcome result = outcome::judge_replacement(
                observe_allocation(a),
                current != old,
                wait.elapsed() - active_at < kReplacementScheduledWithin,
                replacing.is_serving ? deadline - wait.elapsed() : Duration{}
            );
            if (result.has_failed()) {
                return Problem{result.reason, replacing.is_serving};
            }
            if (!result.is_waiting()) {
                say(fmt::format("Allocation \"{}\" is \"{}\"", short_id(a["ID"]), status));
                return std::nullopt;
            }
            if (current != old && wait.elapsed() - replaced_at > start_limit) {
                return Problem{
                    fmt::format(
                        "its replacement \"{}\" has not started within {}",
                        short_id(a["ID"]),
                        to_string(deadline)
                    ),
                    replacing.is_serving
                };
            }
            if (!result.reason.empty() &&
                std::exchange(explained, result.reason) != result.reason) {
                explain(result.reason);
            }
            if (wait.elapsed() >= next_sign) {
                next_sign = wait.elapsed() + kStillWaitingEvery;
                say(fmt::format(
                    "Still waiting for allocation \"{}\" to be replaced", short_id(alloc["ID"])
                ));
            }
        }
        return Problem{
            fmt::format("No replacement allocation started within {}", to_string(kRestartTimeout))
        };
    }

    /// A blocked evaluation made since `index` that could not place the group.
    std::optional<Problem> placement_failure(Doc evals, const std::string& group, std::uint64_t index) {
        for (const Value& item : evals.list()) {
            const Doc eval(item);
            const Doc failed = eval["FailedTGAllocs"][group];
            if (static_cast<std::uint64_t>(eval["CreateIndex"].integer()) < index ||
                eval["Status"].text() != "blocked" || failed.is_null()) {
                continue;
            }
            return Problem{
                fmt::format(
                    "Evaluation \"{}\" has placement failures for group \"{}\":\n{}",
                    short_id(eval["ID"]),
                    group,
                    metric_lines(context_, failed, "    ", false)
                ),
                true
            };
        }
        return std::nullopt;
    }

    static std::string ordinal(std::size_t n) {
        const std::size_t last = n % 10;
        const bool teen = n % 100 >= 11 && n % 100 <= 13;
        return fmt::format(
            "{}{}",
            n,
            teen        ? "th"
            : last == 1 ? "st"
            : last == 2 ? "nd"
            : last == 3 ? "rd"
                        : "th"
        );
    }

    static std::string listed(const std::vector<Problem>& problems, std::size_t indent) {
        std::string out = fmt::format(
            "{} occurred while restarting job:",
            plural(static_cast<std::int64_t>(problems.size()), "error")
        );
        for (const Problem& problem : problems) {
            out += "\n" + std::string(indent, ' ') + "* " + problem.text;
        }
        return out;
    }

    Context& context_;
    Api& api_;
    FoundJob job_;
    Plan plan_;
    Value versions_;
    outcome::RestartedJob selected_;
    /// The allocations to restart, by ID. They are valid during run().
    Map<const Value*> chosen_;
};

Result<Value> follow_rolling_restart(
    const Context& context, Api& api, const std::string& job, Result<Value> started
) {
    NL_TRY_OR(Value restart, std::move(started), "Error restarting job \"{}\"", job);
    context.line(
        "Replacing {}. The restart continues if you interrupt this command.",
        plural(Doc(restart)["Total"].integer(), "allocation")
    );
    Wait wait(context.env(), &api, {.subject = "the restart", .timeout = kRestartTimeout, .interval = kPoll});
    std::set<std::string> shown;
    while (Doc(restart)["Status"].text() == "pending") {
        if (const std::string now = Doc(restart)["StatusDescription"].text();
            shown.insert(now).second && !now.ends_with("are being replaced")) {
            context.ui().warn(now + ".");
        }
        if (!wait.next_round()) {
            return failure("The restart of job \"{}\" has not finished yet", job);
        }
        NL_TRY_OR(restart, wait.watch({"job", job, "restart"}), "Error following the restart");
    }
    return restart;
}

/// Has the servers replace the allocations (server/updates/restarts.h), and waits until they end
/// it.
Result<Value> await_rolling_restart(const Context& context, Api& api, const std::string& job) {
    const ApiPath path{"job", job, "restart"};
    const auto is_running_already = [](const Result<Value>& started) {
        return !started && started.error().code == ErrorCode::Conflict;
    };
    Result<Value> started = api.put(path);
    if (is_running_already(started)) {
        // What that restart has replaced may predate the change for which this one is wanted.
        context.ui().warn("A restart is already running. This one begins when it has ended.");
        NL_TRY(Value earlier, follow_rolling_restart(context, api, job, api.get(path)));
        if (Doc(earlier)["Status"].text() != "complete") {
            return earlier;
        }
        started = api.put(path);
    }
    // A restart that another command has begun meanwhile serves this one too.
    return follow_rolling_restart(
        context, api, job, is_running_already(started) ? api.get(path) : std::move(started)
    );
}

Result<int> report_rolling_restart(
    const Context& context, Api& api, Doc restart, const outcome::RestartedJob& selected
) {
    const std::string& job = selected.id;
    if (const std::string why = restart["StatusDescription"].text(); model::is_stuck_restart(why)) {
        return failure(
            "The restart did not finish: {1}\nTo see why: {0} job status {2}\nTo replace failed "
            "instances: {0} job eval -force-reschedule {2}",
            context.program(),
            why,
            job
        );
    }
    if (Doc(restart)["Status"].text() == "failed") {
        return failure(
            "The restart did not finish: {1}\nUndo what has changed since the job started, such as "
            "a secret or an image's tag. Then start what is down with: {0} job eval "
            "-force-reschedule {2}",
            context.program(),
            Doc(restart)["StatusDescription"].text(),
            job
        );
    }
    if (Doc(restart)["Status"].text() != "complete") {
        return failure("The restart did not finish: {}", Doc(restart)["StatusDescription"].text());
    }
    NL_TRY_OR(
        const Value allocs, api.get({"job", job, "allocations"}), "Error checking the restarted job"
    );
    if (const auto dead = outcome::judge_dead_instances(selected, observe_allocations(allocs));
        dead.has_failed()) {
        return failure("{}", dead.reason);
    }
    context.line("Job restarted successfully!");
    return 0;
}

Result<int> restart_rolling(Context& context, Api& api, const std::string& job) {
    for (const char* flag :
         {"all-tasks",
          "batch-size",
          "batch-wait",
          "group",
          "task",
          "no-shutdown-delay",
          "no-min-healthy-time",
          "reschedule"}) {
        if (context.flags().given(flag)) {
            return context.usage_error(fmt::format("The -rolling option cannot be used with -{}", flag));
        }
    }
    NL_TRY_OR(
        const Value before, api.find_if_allowed({"job", job, "allocations"}), "Error restarting job \"{}\"", job
    );
    NL_TRY(const Value restart, await_rolling_restart(context, api, job));
    NL_TRY_OR(const Value current, api.get({"job", job}), "Error checking the restarted job");
    NL_TRY(const auto selected, select_groups(context, api, current, {}));
    const int code = context.exit_code(report_rolling_restart(context, api, restart, selected));
    name_changed_version(context, api, selected, observe_allocations(before), code);
    return code;
}

Result<int> run_job_restart_restart(Context& context) {
    auto plan = read_plan(context);
    if (!plan) {
        return context.usage_error(plan.error().message);
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(FoundJob job, find_job(context, *api, context.argument(0)));
    const Doc stub(job.stub);
    // A token that may not list jobs has no stub.
    NL_TRY_OR(
        const Value whole,
        stub.is_null() && context.on("reschedule") ? api->get({"job", job.id}) : job.stub,
        "Error retrieving job \"{}\"",
        job.id
    );
    const std::string type = Doc(whole)["Type"].text();
    if (context.on("reschedule") && type != "batch" && type != "service" && type != "system") {
        return failure("Jobs of type \"{}\" are not allowed to be rescheduled.", type);
    }
    if (!stub["Multiregion"].is_null() && !context.on("yes")) {
        const auto code = context.declined(
            fmt::format(
                "Are you sure you want to restart multi-region job \"{}\" in a single region?",
                job.id
            ),
            "\nJob restart canceled."
        );
        if (code) {
            return *code;
        }
    }
    NL_TRY_VOID(choose_run(context, *api, job));
    if (context.on("rolling")) {
        return restart_rolling(context, *api, job.id);
    }
    return Restart(context, *api, std::move(job), std::move(*plan)).run();
}

}  // namespace

void add_job_restart_commands(Registry& registry) {
    registry.add("job restart", "Restart or replace a job's allocations", run_job_restart_restart)
        .argument("job")
        .help(
            "Restarts the running tasks of every allocation of the job, a batch at a time. With "
            "-reschedule allocations\n"
            "are stopped instead. Each batch waits until its tasks or their replacements run. "
            "Stops before the next\n"
            "batch if there is a deployment.\n\n"
            "Unhealthy allocations go first, and unreachable ones last. No allocation that serves "
            "is restarted while\n"
            "another of its group has not served since a restart, and a group's last one only once "
            "another serves.\n"
            "A group's first batch must stay healthy for min_healthy_time before its next one "
            "stops.\n\n"
            "With -rolling, the servers replace the allocations as the job's migrate block allows. "
            "In a group with\n"
            "canaries, each successor starts first, and the old allocation stays if it fails."
        )
        .example("job restart web")
        .example("job restart -rolling web")
        .example("job restart -batch-size=20% -batch-wait=30s -on-error=fail web")
        .example("job restart -reschedule -group api -yes web")
        .bool_flag(
            "all-tasks", "Restart all tasks in lifecycle order, including those that have finished."
        )
        .text_flag("batch-size", "The number or percentage (20%) of allocations per batch.", "1")
        .text_flag("batch-wait", "The time to wait between batches, or \"ask\" to prompt.", "0s")
        .list_flag("group", "Restart only this group.")
        .list_flag("task", "Restart only this task.")
        .text_flag(
            "on-error",
            "The action after an error: \"ask\" prompts, and \"fail\" stops immediately.",
            "ask"
        )
        .bool_flag("no-min-healthy-time", "Go on as soon as a group's first batch is healthy.")
        .bool_flag("no-shutdown-delay", "Do not wait for shutdown_delay.")
        .bool_flag("reschedule", "Stop allocations and have the scheduler replace them.")
        .bool_flag("rolling", "Replace the allocations without taking the service down.")
        .bool_flag("yes", "Answer yes to every question.")
        .bool_flag("verbose", "Show full IDs and skipped allocations.");
}

}  // namespace nl::cli
