// `job usage` compares what jobs reserve with what they have used.
#include "cli/context.h"
#include "cli/output/one_line.h"
#include "cli/requests/lookup.h"
#include "cli/requests/submission_lookup.h"
#include "model/job/resources.h"

#include <algorithm>
#include <cmath>

namespace nl::cli {
namespace {

/// The most rows in the list of all jobs, without -all.
constexpr std::size_t kUsageRowsShown = 30;
constexpr std::size_t kUsageNameWidth = 60;

std::string usage_cores_text(std::int64_t millicores) {
    const double cores = std::round(static_cast<double>(millicores) / 10) / 100;
    return fmt::format("{} {}", cores, millicores == model::kMillicoresPerCore ? "core" : "cores");
}

/// Formats CPU in the unit in which the task reserves it.
std::string usage_cpu_text(Doc task, Doc mhz, Doc millicores) {
    return task["ReservedMillicores"].integer() > 0 ? usage_cores_text(millicores.integer())
                                                    : fmt::format("{} MHz", mhz.integer());
}

std::string suggested_cpu_text(Doc task) {
    const bool is_same = task["SuggestedCPU"].integer() == task["ReservedCPU"].integer();
    return is_same ? "keep"
                   : usage_cpu_text(task, task["SuggestedCPU"], task["SuggestedMillicores"]);
}

std::string suggested_memory_text(Doc task) {
    const std::int64_t mb = task["SuggestedMemoryMB"].integer();
    return mb == task["ReservedMemoryMB"].integer() ? "keep" : fmt::format("{} MiB", mb);
}

std::string peak_memory_text(Doc task) {
    return fmt::format("{:.0f} MiB", std::ceil(task["PeakMemoryBytes"].number() / (1 << 20)));
}

/// Says how much the row is based on, such as "3.5 h, 120 succeeded".
std::string usage_evidence_text(Doc task) {
    const double ran = task["RunSeconds"].number();
    std::string out = fmt::format("{:.0f} s", ran);
    if (ran >= hours(48).seconds()) {
        out = fmt::format("{:.1f} d", ran / hours(24).seconds());
    } else if (ran >= hours(1).seconds()) {
        out = fmt::format("{:.1f} h", ran / hours(1).seconds());
    } else if (ran >= minutes(2).seconds()) {
        out = fmt::format("{:.0f} min", ran / minutes(1).seconds());
    }
    const std::int64_t runs = task["Completions"].integer();
    return task["IsBatch"].flag() && runs > 0 ? fmt::format("{}, {} succeeded", out, runs) : out;
}

std::string usage_task_name(Doc task) {
    const std::string group = task["TaskGroup"].text();
    const std::string name = task["Task"].text();
    return one_line(group == name ? name : group + "." + name, kUsageNameWidth);
}

std::string task_usage_details(const Context& context, Doc task) {
    Pairs pairs{
        {"Job", one_line(task["JobID"].text(), kUsageNameWidth)},
        {"Task", usage_task_name(task)},
        {"Data",
         fmt::format(
             "{}, from {} to {}",
             usage_evidence_text(task),
             context.time(task["FirstTime"]),
             context.time(task["LastTime"])
         )}
    };
    if (const double held = task["CardSeconds"].number(); held > 0) {
        pairs.emplace_back(
            "GPU Load", fmt::format("{:.0f}%", 100 * task["BusyCardSeconds"].number() / held)
        );
    }
    if (const std::string note = task["Note"].text(); !note.empty()) {
        pairs.emplace_back("Note", note);
    }
    const std::vector<Row> rows{
        {"Resource", "Reserved", "Mean", "Peak", "Suggested"},
        {"CPU",
         usage_cpu_text(task, task["ReservedCPU"], task["ReservedMillicores"]),
         usage_cpu_text(task, task["MeanCPU"], task["MeanMillicores"]),
         usage_cpu_text(task, task["BusiestCPU"], task["BusiestMillicores"]),
         suggested_cpu_text(task)},
        {"Memory",
         fmt::format("{} MiB", task["ReservedMemoryMB"].integer()),
         "",
         peak_memory_text(task),
         suggested_memory_text(task)}
    };
    return key_values(pairs) + "\n\n" + table(rows, "-");
}

std::string task_usage_table(Api& api, const Value::List& tasks) {
    const bool shows_namespace = api.settings().namespace_ == "*";
    const JobTitles titles(api, api.settings().namespace_);
    std::vector<Row> rows{
        {"Job", "Task", "Data", "CPU", "Used", "Suggested", "Memory", "Peak", "Suggested", "Note"}
    };
    for (const Doc task : tasks) {
        const std::string prefix = shows_namespace ? task["Namespace"].text() + "/" : "";
        const std::string title = titles.of(task["Namespace"].text(), task["JobID"].text());
        rows.push_back(
            {one_line(prefix + title, kUsageNameWidth),
             usage_task_name(task),
             usage_evidence_text(task),
             usage_cpu_text(task, task["ReservedCPU"], task["ReservedMillicores"]),
             usage_cpu_text(task, task["BusiestCPU"], task["BusiestMillicores"]),
             suggested_cpu_text(task),
             fmt::format("{} MiB", task["ReservedMemoryMB"].integer()),
             peak_memory_text(task),
             suggested_memory_text(task),
             task["Note"].text()}
        );
    }
    return table(rows, "-");
}

Result<Value> read_task_usage(Api& api, const std::string& job) {
    const Query query = job.empty() ? Query() : Query{{"job", job}};
    NL_TRY_OR(const Value report, api.get({"usage", "tasks"}, query), "Error reading the usage");
    return report;
}

Result<int> run_job_usage(Context& context) {
    NL_TRY(Api* const api, context.api());
    const std::string typed = context.argument(0);
    // The history outlives its jobs, so a full ID is tried before any job is looked up.
    NL_TRY(Value report, read_task_usage(*api, typed));
    if (!typed.empty() && Doc(report)["Tasks"].list().empty()) {
        NL_TRY(const FoundJob found, find_job(context, *api, typed));
        NL_TRY(report, read_task_usage(*api, found.id));
    }
    if (context.wants_object()) {
        return context.print_object(report);
    }
    for (const Doc gap : Doc(report)["Gaps"].list()) {
        const std::string name = gap["NodeName"].text();
        context.ui().warn(fmt::format(
            "{} {}.",
            name.empty() ? "A node" : "Node " + one_line(name, kUsageNameWidth),
            gap["Reason"].text()
        ));
    }
    Value::List tasks = Doc(report)["Tasks"].list();
    if (tasks.empty()) {
        const std::string& ns = api->settings().namespace_;
        const bool is_one_namespace = typed.empty() && ns != "*";
        context.line(
            "No usage was recorded in the last 14 days{}",
            is_one_namespace ? " in this namespace. To see all of them, add -namespace '*'." : ""
        );
        return 0;
    }
    if (!typed.empty()) {
        std::vector<std::string> parts;
        parts.reserve(tasks.size());
        for (const Doc task : tasks) {
            parts.push_back(task_usage_details(context, task));
        }
        context.ui().line(join(parts, "\n\n"));
        return 0;
    }
    const bool is_cut = !context.on("all") && tasks.size() > kUsageRowsShown;
    tasks.resize(is_cut ? kUsageRowsShown : tasks.size());
    context.ui().line(task_usage_table(*api, tasks));
    if (is_cut || Doc(report)["IsTruncated"].flag()) {
        context.ui().warn(fmt::format(
            "These {} tasks have reserved the most memory over time. To see others, name a job{}.",
            tasks.size(),
            is_cut ? " or add -all" : ""
        ));
    }
    return 0;
}

}  // namespace

void add_job_usage_commands(Registry& registry) {
    registry.add("job usage", "Compare what jobs reserve with what they use", run_job_usage)
        .usage("[options] [<job>]")
        .arguments(0, 1, "one argument at most: <job>")
        .help(
            "Shows what one instance of each task reserves and what it has used in the last 14 "
            "days, and suggests values with headroom. It changes nothing.\n\n"
            "The peak of CPU usage is the mean of the busiest hour. Less is suggested only after a "
            "successful run, or after a service has run for an hour. Less memory is never "
            "suggested after a memory kill."
        )
        .example("job usage")
        .example("job usage web")
        .bool_flag("all", "List up to 1,000 tasks instead of 30.")
        .flags(object_flags());
}

}  // namespace nl::cli
