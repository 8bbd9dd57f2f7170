#include "cli/batch_queue/batch_queue.h"
#include "cli/context.h"
#include "cli/follow/monitor.h"
#include "cli/follow/regions.h"
#include "cli/follow/rollout_view.h"
#include "cli/output/node_faults.h"
#include "cli/output/page_link.h"
#include "cli/output/tables.h"
#include "cli/output/verdict_view.h"
#include "cli/requests/lookup.h"
#include "cli/runs/queue.h"
#include "cli/runs/run_view.h"
#include "cli/runs/submission_view.h"

#include <algorithm>
#include <tuple>

namespace nl::cli {

namespace {

std::string yes_no(bool value) {
    return value ? "true" : "false";
}

Pairs job_pairs(const Context& context, Doc job) {
    const bool periodic = !job["Periodic"].is_null();
    const bool parameterized = !job["ParameterizedJob"].is_null() && !job["Dispatched"].flag();
    Pairs pairs{
        {"ID", job["ID"].text()},
        {"Name", job["Name"].text()},
        {"Submit Date", context.time(job["SubmitTime"])},
        {"Type", job["Type"].text()},
        {"Priority", job["Priority"].text()},
        {"Datacenters", join(texts(job["Datacenters"].list()), ",")},
        {"Namespace", job["Namespace"].text()},
        {"Node Pool", job["NodePool"].text()},
        {"Status", job_status_word(job)},
        {"Periodic", yes_no(periodic)},
        {"Parameterized", yes_no(parameterized)},
    };
    if (const std::string token = job["DispatchIdempotencyToken"].text(); !token.empty()) {
        pairs.emplace_back("Idempotency Token", token);
    }
    return pairs;
}

std::string summary_table(Doc summary) {
    std::vector<Row> rows{
        {"Task Group", "Queued", "Starting", "Running", "Failed", "Complete", "Lost", "Unknown"}
    };
    for (const auto& [name, value] : summary["Summary"].map()) {
        const Doc group(value);
        Row row{name};
        for (const char* key :
             {"Queued", "Starting", "Running", "Failed", "Complete", "Lost", "Unknown"}) {
            row.push_back(group[key].integer_text());
        }
        rows.push_back(std::move(row));
    }
    return table(rows);
}

bool is_waiting_batch_job(Doc stub) {
    return stub["Type"].text() == "batch" && stub["Status"].text() == "pending";
}

class JobStatus {
public:
    JobStatus(Context& context, Api& api, Doc job) : context_(context), api_(api), job_(job) {}

    Result<int> show() {
        Pairs pairs = job_pairs(context_, job_);
        const bool periodic = !job_["Periodic"].is_null();
        const bool parameterized =
            !job_["ParameterizedJob"].is_null() && !job_["Dispatched"].flag();
        if (periodic && !parameterized && job_["Stop"].flag()) {
            pairs.emplace_back("Next Periodic Launch", "none (job stopped)");
        } else if (periodic && !parameterized) {
            add_next_launch(pairs);
        }
        context_.ui().line(key_values(pairs));
        show_verdict(context_, api_, "job", id());
        if (job_["Status"].text() == "pending") {
            show_queue_position(context_, api_, id());
        }
        if (context_.on("explain")) {
            return explain();
        }
        if (!context_.on("short")) {
            NL_TRY_VOID(show_rest(periodic, parameterized));
        }
        show_page_link(
            context_, api_, job_page(id(), job_["Namespace"].text()), "View job details and metrics"
        );
        return 0;
    }

private:
    Result<int> show_rest(bool periodic, bool parameterized) {
        if (parameterized) {
            show_parameterized();
            return show_children("Parameterized Job Summary", "Dispatched Jobs", "dispatch-");
        }
        if (periodic) {
            return show_children("Children Job Summary", "Previously Launched Jobs", "periodic-");
        }
        return show_work();
    }

    void add_next_launch(Pairs& pairs) {
        const auto plan =
            api_.put({"job", id(), "plan"}, {}, Value::Map{{"Job", job_.value()}, {"Diff", false}});
        if (!plan) {
            return;
        }
        const WallTime next = read_time(Doc(*plan)["NextPeriodicLaunch"]);
        if (!next.is_zero()) {
            pairs.emplace_back("Next Periodic Launch", launch_text(context_, next));
        } else if (job_["Periodic"]["Enabled"].flag() &&
                   Doc(api_.get_for_display({"job", id(), "verdict"}))["Cause"].text() ==
                       "schedule-off") {
            pairs.emplace_back("Next Periodic Launch", "none (suspended)");
        }
    }

    void show_parameterized() {
        const Doc config = job_["ParameterizedJob"];
        context_.ui().section("Parameterized Job");
        const auto list = [](Doc names) { return join(texts(names.list()), ", "); };
        context_.ui().line(key_values({
            {"Payload", config["Payload"].text_or("optional")},
            {"Required Metadata", list(config["MetaRequired"])},
            {"Optional Metadata", list(config["MetaOptional"])},
        }));
    }

    Result<int> show_children(const char* summary_title, const char* jobs_title, const char* kind) {
        NL_TRY_OR(
            const Value summary, api_.get({"job", id(), "summary"}), "Error querying job summary"
        );
        const Doc children = Doc(summary)["Children"];
        context_.ui().section(summary_title);
        context_.ui().line(table(
            {{"Pending", "Running", "Dead"},
             {children["Pending"].integer_text(),
              children["Running"].integer_text(),
              children["Dead"].integer_text()}}
        ));
        NL_TRY_OR(
            const Value jobs,
            api_.get({"jobs"}, {{"prefix", fmt::format("{}/{}", id(), kind)}}),
            "Error querying child jobs"
        );
        if (Doc(summary)["Paused"].flag()) {
            context_.line("The child jobs are paused. To resume them: {} job pause -children -end {}", context_.program(), id());
        }
        std::vector<Row> rows{{"ID", "Status"}};
        const Value* newest = nullptr;
        for (const Value& child : Doc(jobs).list()) {
            if (Doc(child)["ParentID"].text() != id()) {
                continue;
            }
            if (newest == nullptr ||
                Doc(*newest)["CreateIndex"].integer() < Doc(child)["CreateIndex"].integer()) {
                newest = &child;
            }
        }
        for (const Value& child :
             without_long_backlog(context_, Doc(jobs).list(), is_waiting_batch_job, "verbose")) {
            if (Doc(child)["ParentID"].text() == id()) {
                rows.push_back({Doc(child)["ID"].text(), Doc(child)["Status"].text()});
            }
        }
        if (newest == nullptr) {
            context_.line("");
            context_.ui().line(
                kind == std::string_view("periodic-")
                    ? "No instances of periodic job found"
                    : "No dispatched instances of parameterized job found"
            );
            return 0;
        }
        context_.ui().section(jobs_title);
        context_.ui().line(table(rows));
        // "dead" is what every run ends as; how it went is what people look for.
        context_.ui().warn(fmt::format(
            "The newest run, {}: {}. Its output: {} alloc logs -job {}",
            Doc(*newest)["ID"].text(),
            run_result(context_, api_, *newest),
            context_.program(),
            id()
        ));
        return 0;
    }

    Result<int> show_work() {
        show_submission(context_, api_, job_);
        const Value summary = api_.get_for_display({"job", id(), "summary"});
        if (!summary.is_null()) {
            context_.ui().section("Summary");
            context_.ui().line(summary_table(summary));
        }
        if (const auto faults = describe_node_faults(summary, context_.env().now());
            !faults.empty() && job_["Status"].text() != "dead") {
            context_.ui().section("Faulty Nodes");
            context_.ui().line(join(faults, "\n"));
        }
        if (is_workflow(job_)) {
            if (const Value run = api_.get_for_display({"job", id(), "run"}); !run.is_null()) {
                const std::string state = Doc(run)["State"].text();
                context_.ui().section(fmt::format("Steps ({})", state));
                show_steps(context_, run);
            }
        }
        NL_TRY_OR(
            const Value allocations,
            api_.get(
                {"job", id(), "allocations"},
                {{"all", context_.on("all-allocs") ? "true" : "false"}}
            ),
            "Error querying job allocations"
        );
        NL_TRY_OR(
            const Value evaluations,
            api_.get_newest_first({"job", id(), "evaluations"}),
            "Error querying job evaluations"
        );
        NL_TRY_OR(
            const Value deployment,
            api_.get({"job", id(), "deployment"}),
            "Error querying job deployment"
        );
        show_evaluations(Doc(evaluations).list());
        show_blocked(Doc(evaluations).list());
        show_rescheduling(Doc(allocations).list(), Doc(evaluations).list());
        if (!Doc(deployment).is_null()) {
            show_deployment(deployment);
        }
        show_rollout(context_, Doc(allocations).list());
        show_regions(context_, api_, job_);
        show_actions();
        context_.ui().section("Allocations");
        context_.ui().line(allocation_table(context_, Doc(allocations).list(), job_));
        return 0;
    }

    void show_evaluations(const Value::List& evaluations) {
        if (!context_.on("evals") && !context_.on("verbose")) {
            return;
        }
        std::vector<Row> rows{{"ID", "Priority", "Triggered By", "Status", "Placement Failures"}};
        for (const Value& item : evaluations) {
            const Doc eval(item);
            rows.push_back(
                {short_id(eval["ID"].text(), context_.id_length()),
                 eval["Priority"].text(),
                 eval["TriggeredBy"].text(),
                 eval["Status"].text(),
                 placement_failures(eval)}
            );
        }
        context_.ui().section("Evaluations");
        context_.ui().line(table(rows));
    }

    void show_blocked(const Value::List& evaluations) {
        const bool blocked = std::ranges::any_of(evaluations, [](const Value& eval) {
            return Doc(eval)["Status"].text() == "blocked";
        });
        if (!blocked) {
            return;
        }
        if (job_["Status"].text() != "pending") {
            show_queue_position(context_, api_, id());
        }
        // The newest evaluation that could not place everything tells the present reason.
        const Value* latest = nullptr;
        for (const Value& item : evaluations) {
            const Doc eval(item);
            if (eval["FailedTGAllocs"].map().empty()) {
                continue;
            }
            if (latest == nullptr ||
                Doc(*latest)["CreateIndex"].integer() < eval["CreateIndex"].integer()) {
                latest = &item;
            }
        }
        if (latest == nullptr) {
            return;
        }
        context_.ui().section("Placement Failure");
        bool first = true;
        for (const auto& [group, metric] : Doc(*latest)["FailedTGAllocs"].map()) {
            context_.line("{}Task Group \"{}\":", first ? "" : "\n", group);
            context_.ui().line(metric_lines(context_, metric, "  ", false));
            first = false;
        }
        point_to_explanation(context_, id());
    }

    void show_rescheduling(const Value::List& allocations, const Value::List& evaluations) {
        std::map<std::string, Row> rows;
        for (const Value& item : allocations) {
            const Doc alloc(item);
            const std::string followup = alloc["FollowupEvalID"].text();
            if (followup.empty() || !alloc["NextAllocation"].text().empty()) {
                continue;
            }
            const auto eval = std::ranges::find_if(evaluations, [&](const Value& e) {
                return Doc(e)["ID"].text() == followup;
            });
            if (eval == evaluations.end() || Doc(*eval)["WaitUntil"].is_null()) {
                continue;
            }
            const WallTime until = read_time(Doc(*eval)["WaitUntil"]);
            if (until < context_.env().now()) {
                continue;
            }
            const std::string group = alloc["TaskGroup"].text();
            rows[group] = {
                group,
                short_id(followup, context_.id_length()),
                time_distance(until, context_.env().now())
            };
            if (context_.on("verbose")) {
                rows[group].insert(rows[group].begin() + 1, policy_text(group));
            }
        }
        if (rows.empty()) {
            return;
        }
        std::vector<Row> all{{"Task Group", "Eval ID", "Eval Time"}};
        if (context_.on("verbose")) {
            all[0].insert(all[0].begin() + 1, "Reschedule Policy");
        }
        for (auto& [group, row] : rows) {
            all.push_back(std::move(row));
        }
        context_.ui().section("Future Rescheduling Attempts");
        context_.ui().line(table(all));
    }

    /// As Nomad words a reschedule block.
    std::string policy_text(const std::string& group) const {
        const Doc policy = job_group(job_, group)["ReschedulePolicy"];
        if (policy["Unlimited"].flag()) {
            return fmt::format(
                "unlimited with {} delay, max_delay = {}",
                policy["DelayFunction"].text(),
                to_string(Duration{policy["MaxDelay"].integer()})
            );
        }
        return fmt::format(
            "{} in {} with {} delay, max_delay = {}",
            policy["Attempts"].integer(),
            to_string(Duration{policy["Interval"].integer()}),
            policy["DelayFunction"].text(),
            to_string(Duration{policy["MaxDelay"].integer()})
        );
    }

    void show_deployment(Doc deployment) {
        context_.ui().section("Latest Deployment");
        context_.ui().line(key_values({
            {"ID", short_id(deployment["ID"].text(), context_.id_length())},
            {"Status", deployment["Status"].text()},
            {"Description", deployment["StatusDescription"].text()},
        }));
        if (!deployment["TaskGroups"].map().empty()) {
            context_.ui().section("Deployed");
            context_.ui().line(deployment_groups(context_, deployment));
        }
    }

    void show_actions() {
        std::vector<Row> rows{{"Action Name", "Task Group", "Task"}};
        for (const Value& group : job_["TaskGroups"].list()) {
            for (const Value& task : Doc(group)["Tasks"].list()) {
                for (const Value& action : Doc(task)["Actions"].list()) {
                    rows.push_back(
                        {Doc(action)["Name"].text(),
                         Doc(group)["Name"].text(),
                         Doc(task)["Name"].text()}
                    );
                }
            }
        }
        if (rows.size() > 1) {
            context_.ui().section("Actions");
            context_.ui().line(table(rows));
        }
    }

    /// Why groups wait for a place, in the servers' words.
    Result<int> explain() {
        NL_TRY_OR(const Value answer, api_.get({"job", id(), "explain"}), "Error explaining job");
        const Value::List& groups = Doc(answer)["Groups"].list();
        context_.ui().section("Placement");
        if (groups.empty()) {
            context_.line("No allocations are waiting for placement.");
        }
        for (const Value& group : groups) {
            for (const Value& sentence : Doc(group)["Sentences"].list()) {
                context_.ui().line(Doc(sentence).text());
            }
        }
        for (const Value& placement : Doc(answer)["Placements"].list()) {
            context_.ui().line(Doc(placement)["Sentence"].text());
        }
        return 0;
    }

    std::string id() const { return job_["ID"].text(); }

    Context& context_;
    Api& api_;
    Doc job_;
};

/// What -json and -t show of jobs: for each its summary, allocations, latest deployment and
/// evaluations, as scripts written for Nomad know it; the job itself is `job inspect`'s.
Result<int> print_status_objects(Context& context, Api& api, const Value::List& jobs) {
    NL_TRY_VOID(context.check_one_form());
    Value::List all;
    for (const Value& item : jobs) {
        const Doc job(item);
        const std::string id = job["ID"].text();
        if (const std::string ns = job["Namespace"].text(); !ns.empty()) {
            api.use_namespace(ns);
        }
        Value::Map one;
        for (const auto& [field, path, noun] :
             {std::tuple("Summary", "summary", "job summary"),
              std::tuple("Allocations", "allocations", "job allocations"),
              std::tuple("LatestDeployment", "deployment", "latest job deployment"),
              std::tuple("Evaluations", "evaluations", "job evaluations")}) {
            Query query;
            if (std::string_view(path) == "allocations") {
                query.emplace_back("all", context.on("all-allocs") ? "true" : "false");
            }
            NL_TRY_OR(
                Value answer,
                api.get_newest_first({"job", id, path}, std::move(query)),
                "Error querying {}",
                noun
            );
            one.insert_or_assign(field, std::move(answer));
        }
        all.emplace_back(std::move(one));
    }
    return context.print_object(Value(std::move(all)), "[]JobStatus");
}

Result<int> list_jobs(Context& context, Api& api) {
    NL_TRY_OR(const Value answer, api.get({"jobs"}), "Error querying jobs");
    const Value::List& jobs = Doc(answer).list();
    // Also for -json and -t, as Nomad.
    if (jobs.empty()) {
        context.line("No running jobs");
        tell_other_namespaces(context, api, "");
    } else if (context.wants_object()) {
        return print_status_objects(context, api, jobs);
    } else {
        Value::List shown = without_long_backlog(context, jobs, is_waiting_batch_job, "verbose");
        add_submission_results(api, shown);
        show_with_verdicts(context, api, "job", std::move(shown), [&](const Value::List& judged) {
            return job_table(context, judged, api.settings().namespace_ == "*");
        });
    }
    show_page_link(context, api, "/jobs", "View and manage Nomad jobs");
    return 0;
}

Result<int> show_job_status(Context& context, Api& api) {
    if (context.arguments().empty()) {
        return list_jobs(context, api);
    }
    const std::string typed = context.argument(0);
    if (const auto code = try_batch_queue_status(context, typed)) {
        return *code;
    }
    NL_TRY(const FoundJob found, find_job(context, api, typed));
    NL_TRY_OR(const Value job, api.get({"job", found.id}), "Error querying job");
    if (context.wants_object()) {
        return print_status_objects(context, api, {job});
    }
    return JobStatus(context, api, job).show();
}

}  // namespace

void add_job_status_commands(Registry& registry) {
    registry.add("job status", "Show jobs, or one job in detail", show_job_status)
        .usage("[options] [<job>]")
        .arguments(0, 1, "either no arguments or one: <job>")
        .help(
            "Lists all jobs. Given a job ID or prefix, shows the job with the status of\n"
            "its groups, deployment and allocations. For a job of `job submit`, it also shows the\n"
            "command, the directory and the running inputs. Given the ID of a batch queue job (see job submit),\n"
            "shows that job's status, exit code and output."
        )
        .example("job status")
        .example("job status web")
        .example("job status -json -namespace '*'")
        .bool_flag("short", "Show only basic job information.")
        .bool_flag("evals", "Show the evaluations as well.")
        .bool_flag(
            "explain",
            "Explain why groups cannot be placed: how many nodes each rule excluded, and the smallest change that would help."
        )
        .bool_flag("all-allocs", "Include allocations of earlier jobs with the same ID.")
        .bool_flag("verbose", "Show full IDs, evaluations and all waiting jobs.")
        .flag(verdict_flag())
        .flag(page_flag())
        .flags(object_flags())
        .help_path("status");
}

}  // namespace nl::cli
