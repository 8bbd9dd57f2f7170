#include "cli/runs/queue.h"

#include "cli/output/one_line.h"
#include "cli/output/tables.h"
#include "cli/requests/decode.h"
#include "cli/requests/submission_lookup.h"
#include "cli/runs/running_jobs.h"
#include "model/answers/item_responses.h"
#include "model/answers/queue_responses.h"
#include "model/runs/submitter.h"

#include <cmath>

namespace nl::cli {
namespace {

constexpr std::size_t kWaitingRowsMax = 100;
constexpr std::int64_t kQueueRowsDefault = 25;

std::string reservation_text(const Context& context, const model::QueuedJob& job) {
    if (job.standing == "unfit") {
        return " (it cannot fit, even when the running batch jobs end)";
    }
    if (const std::string holder = job.held_by; !holder.empty()) {
        const std::string ns = job.held_by_namespace;
        return ns == job.namespace_ ? fmt::format(" ({})", holder)
                                    : fmt::format(" ({} in namespace {})", holder, ns);
    }
    if (!job.reserved) {
        return "";
    }
    const WallTime start{job.expected_start};
    return start <= context.env().now()
               ? " (capacity is reserved)"
               : fmt::format(" (capacity is reserved from {})", context.time(start));
}

/// The members of a team wait in one queue, so they and their administrator see all of it.
Result<Query> queue_scope(const Context& context, Api& api) {
    const std::string own = api.settings().namespace_;
    if (context.flags().given("namespace") || !context.arguments().empty()) {
        return Query{};
    }
    NL_TRY(
        const Value namespaces,
        own.empty() || own == "default" ? api.find_if_allowed({"namespaces"}) : Value()
    );
    const bool has_team = std::ranges::any_of(Doc(namespaces).list(), [](Doc one) {
        return model::is_member_namespace(one["Name"].text());
    });
    return has_team || model::is_member_namespace(own) ? Query{{"namespace", "*"}} : Query{};
}

Result<int> run_queue_jobs(Context& context, Api& api) {
    const std::int64_t limit =
        context.flags().given("limit") ? context.flags().integer("limit") : kQueueRowsDefault;
    if (limit < 1) {
        return context.usage_error("-limit must be at least 1");
    }
    if (context.on("running")) {
        const bool is_unscoped = context.arguments().empty() && !context.flags().given("namespace");
        // The cores of a node are held by the jobs of every namespace.
        return show_running_jobs(context, api, is_unscoped ? Query{{"namespace", "*"}} : Query{});
    }
    NL_TRY_OR(Query query, queue_scope(context, api), "Error reading the queue");
    query.emplace_back("per_page", std::to_string(limit));
    if (const std::string typed = context.argument(0); !typed.empty()) {
        NL_TRY(const FoundJob found, find_job(context, api, typed));
        query.emplace_back("job", found.id);
    }
    NL_TRY_OR(const Value jobs, api.get({"queue", "jobs"}, query), "Error reading the queue");
    if (context.wants_object()) {
        return context.print_object(jobs);
    }
    NL_TRY(const auto waiting, decode_rows<model::QueuedJob>(jobs));
    if (waiting.empty()) {
        context.line("No jobs are waiting");
        return 0;
    }
    std::vector<Row> rows{
        {"Position", "ID", "Namespace", "Priority", "Allocations", "Submitted", "Waiting For"}
    };
    constexpr std::size_t kJobTitleWidth = 200;
    const JobTitles titles(api, "*");
    for (const model::QueuedJob& job : waiting) {
        rows.push_back(
            {std::to_string(job.position),
             one_line(titles.of(job.namespace_, job.job_id), kJobTitleWidth),
             job.namespace_,
             std::to_string(job.priority),
             std::to_string(job.allocations),
             context.ago(Value(job.submit_time)),
             job.waits_for + reservation_text(context, job)}
        );
    }
    context.ui().line(table(rows));
    // A member's jobs usually share their cause, so each is explained once.
    std::vector<std::string> causes;
    for (const model::QueuedJob& job : waiting) {
        if (!job.hint.empty() && std::ranges::count(causes, job.pinned_by) == 0) {
            causes.push_back(job.pinned_by);
            context.line("\n{}: {}", job.job_id, job.hint);
        }
    }
    if (std::ssize(waiting) == limit) {
        context.ui().warn(fmt::format(
            "Only the first {} are shown. Use -limit for more, or `{} queue tenants` for totals.",
            limit,
            context.program()
        ));
    }
    return 0;
}

Result<int> run_queue_tenants(Context& context, Api& api) {
    NL_TRY_OR(const Query scope, queue_scope(context, api), "Error reading the queue");
    NL_TRY_OR(const Value tenants, api.get({"queue", "tenants"}, scope), "Error reading the queue");
    if (context.wants_object()) {
        return context.print_object(tenants);
    }
    std::vector<Row> rows{
        {"Namespace",
         "Waiting Jobs",
         "Waiting Allocations",
         "Running Allocations",
         "Share",
         "Recent Share"}
    };
    NL_TRY(const auto all, decode_rows<model::QueueTenant>(tenants));
    for (const model::QueueTenant& tenant : all) {
        if (tenant.waiting_jobs + tenant.running > 0) {
            rows.push_back(
                {tenant.namespace_,
                 std::to_string(tenant.waiting_jobs),
                 std::to_string(tenant.waiting),
                 std::to_string(tenant.running),
                 fmt::format("{}%", std::lround(100 * tenant.share)),
                 fmt::format("{}%", std::lround(100 * tenant.recent_share))}
            );
        }
    }
    context.ui().line(rows.size() == 1 ? "No batch work is waiting or running" : table(rows));
    return 0;
}

}  // namespace

bool is_parent_job(Doc stub) {
    return stub["Periodic"].flag() || stub["ParameterizedJob"].flag();
}

void show_queue_position(Context& context, Api& api, const std::string& job_id) {
    const auto jobs = for_display(
        decode_rows<model::QueuedJob>(api.get_for_display({"queue", "jobs"}, {{"job", job_id}}))
    );
    for (const model::QueuedJob& job : jobs) {
        if (job.job_id == job_id) {
            context.ui().section("Queue");
            context.ui().line(key_values(
                {{"Position", std::to_string(job.position)},
                 {"Waiting For", job.waits_for + reservation_text(context, job)}}
            ));
        }
    }
}

Value::List without_long_backlog(
    const Context& context,
    Value::List entries,
    const std::function<bool(Doc)>& is_waiting,
    const char* flag
) {
    if (context.on(flag)) {
        return entries;
    }
    std::size_t waiting = 0;
    std::erase_if(entries, [&](const Value& entry) {
        return is_waiting(entry) && ++waiting > kWaitingRowsMax;
    });
    if (waiting > kWaitingRowsMax) {
        context.ui().warn(fmt::format(
            "Only {} of the {} waiting jobs are listed. Use -{} for all, or `{} queue jobs` for "
            "their order.",
            kWaitingRowsMax,
            waiting,
            flag,
            context.program()
        ));
    }
    return entries;
}

Result<int> pause_children(Context& context, Api& api, const std::string& parent, bool ends) {
    NL_TRY_VOID_OR(
        api.put({"job", parent, "children", "pause"}, {}, Value::Map{{"End", ends}}),
        "Error {} the child jobs",
        ends ? "resuming" : "pausing"
    );
    if (ends) {
        context.line("The child jobs of \"{}\" have resumed", parent);
    } else {
        context.line(
            "The child jobs of \"{0}\" are paused; running allocations continue\n"
            "To resume them: {1} job pause -children -end {0}",
            parent,
            context.program()
        );
    }
    return 0;
}

Result<int> pause_array(Context& context, Api& api, const std::string& job, bool ends) {
    NL_TRY_VOID_OR(
        api.put({"job", job, "children", "pause"}, {}, Value::Map{{"End", ends}}),
        "Error {} the job",
        ends ? "resuming" : "pausing"
    );
    const model::JobItems items = for_display(decode_response<model::JobItems>(
        ends ? Value() : api.get_for_display({"job", job, "items"}, {{"summary", "true"}})
    ));
    if (!items.status.empty() && items.waiting == 0) {
        context.ui().warn("The pause holds nothing, because no item is waiting to start.");
    }
    context.line(
        "{}",
        ends ? "The job has resumed"
             : "No further item starts until `job pause -end`; running items continue"
    );
    return 0;
}

Result<int> stop_children(Context& context, Api& api, const std::string& parent) {
    NL_TRY_OR(
        const Value response,
        api.put({"job", parent, "children", "stop"}),
        "Error stopping the child jobs"
    );
    context.line(
        "Stopped {} of \"{}\"", plural(Doc(response)["Children"].integer(), "child job"), parent
    );
    return 0;
}

Result<int> retry_children(Context& context, Api& api, const std::string& parent) {
    NL_TRY_OR(
        const Value response,
        api.put({"job", parent, "children", "retry"}),
        "Error retrying the child jobs"
    );
    context.line(
        "Retrying {} of \"{}\"",
        plural(Doc(response)["Children"].integer(), "failed child job"),
        parent
    );
    return 0;
}

void add_queue_commands(Registry& registry) {
    registry.add("queue jobs", "List the waiting jobs in order", run_queue_jobs)
        .usage("[options] [<job>]")
        .arguments(0, 1, "one argument at most: <job>")
        .help(
            "Lists the jobs that wait for capacity, a quota or their parent's limit, with their\n"
            "positions. Given a job, lists only that job or its children. Positions are counted\n"
            "for each node pool, and are estimates while several namespaces wait.\n\n"
            "With -running, it lists the running batch jobs instead, with their cores and GPUs on\n"
            "each node, and the time by which their running items must end."
        )
        .example("queue jobs -namespace '*'")
        .example("queue jobs render")
        .example("queue jobs -running")
        .bool_flag("running", "Show who holds which cores and GPUs, and until when.")
        .integer_flag("limit", "The most jobs to list. The default is 25, or all with -running.")
        .flags(object_flags());

    registry.add("queue tenants", "Show each namespace's batch work", run_queue_tenants)
        .help(
            "Shows how much batch work is waiting and running in each namespace. Among jobs of\n"
            "equal priority, the namespace with the smallest sum of both shares goes first."
        )
        .example("queue tenants -namespace '*'")
        .flags(object_flags());
}

}  // namespace nl::cli
