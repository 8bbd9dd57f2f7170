// The views of the queue: squeue and `scontrol show job`.

#include "base/failure.h"
#include "base/strings.h"
#include "slurm/columns.h"
#include "slurm/reports.h"

#include <algorithm>

namespace nl::slurm {
namespace {

constexpr const char* kQueueFormat = "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R";
constexpr const char* kLongQueueFormat = "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R";

using Row = const JobRow&;

std::string label_or_null(Row row, std::string_view name) {
    return row.job->labels.text(name, "(null)");
}

std::string limit_text(Row row, std::int64_t used) {
    if (row.job->is_foreign) {
        return "N/A";
    }
    const std::int64_t limit = row.job->time_limit;
    return limit == 0 ? "UNLIMITED" : short_duration(std::max<std::int64_t>(limit - used, 0));
}

std::string nodes_or_reason(Row row) {
    const std::string reason = row.reason();
    return row.item->state == State::Pending || reason != "None" ? "(" + reason + ")"
                                                                 : row.item->node;
}

std::string own_number(Row row) {
    return std::to_string(row.folded.empty() ? row.item->number : row.job->number);
}

std::string gpus_text(Row row) {
    return row.job->gpus > 0 ? fmt::format("gres:gpu:{}", row.job->gpus) : "N/A";
}

struct QueueField {
    FieldName name;
    std::string (*value)(Row);
};

constexpr QueueField kQueueFields[] = {
    {{'a', "account", "ACCOUNT"}, [](Row r) { return label_or_null(r, "account"); }},
    {{'A', "jobid", "JOBID"}, own_number},
    {{'b', "tres-per-node", "TRES_PER_NODE"}, gpus_text},
    {{'B', "batchhost", "EXEC_HOST"}, [](Row r) { return r.item->node; }},
    {{'c', "mincpus", "MIN_CPUS"}, [](Row r) { return r.job->labels.text("cpus-per-task", "1"); }},
    {{'C', "numcpus", "CPUS"},
     [](Row r) { return r.job->cpus > 0 ? std::to_string(r.job->cpus) : "N/A"; }},
    {{'D', "numnodes", "NODES"}, [](Row) { return std::string("1"); }},
    {{'e', "endtime", "END_TIME"}, [](Row r) { return r.clock->format(r.expected_end(), "N/A"); }},
    {{'E', "dependency", "DEPENDENCY"}, [](Row r) { return label_or_null(r, "dependency"); }},
    {{'F', "arrayjobid", "ARRAY_JOB_ID"}, [](Row r) { return std::to_string(r.job->number); }},
    {{'i', "jobarrayid", "JOBID"}, [](Row r) { return r.id(); }},
    {{'j', "name", "NAME"}, [](Row r) { return r.job->name(); }},
    {{'k', "comment", "COMMENT"}, [](Row r) { return label_or_null(r, "comment"); }},
    {{'K', "arraytaskid", "ARRAY_TASK_ID"}, [](Row r) { return r.array_index(); }},
    {{'l', "timelimit", "TIME_LIMIT"}, [](Row r) { return limit_text(r, 0); }},
    {{'L', "timeleft", "TIME_LEFT"}, [](Row r) { return limit_text(r, r.elapsed()); }},
    {{'m', "minmemory", "MIN_MEMORY"}, [](Row r) { return format_memory(r.job->memory_mb); }},
    {{'M', "timeused", "TIME"}, [](Row r) { return short_duration(r.elapsed()); }},
    {{'N', "nodelist", "NODELIST"}, [](Row r) { return r.item->node; }},
    {{'o', "command", "COMMAND"}, [](Row r) { return label_or_null(r, "command"); }},
    {{'P', "partition", "PARTITION"}, [](Row r) { return r.job->partition; }},
    {{'q', "qos", "QOS"}, [](Row r) { return label_or_null(r, "qos"); }},
    {{'r', "reason", "REASON"}, [](Row r) { return r.reason(); }},
    {{'R', "reasonlist", "NODELIST(REASON)"}, nodes_or_reason},
    {{'S', "starttime", "START_TIME"}, [](Row r) { return r.clock->format(r.item->start, "N/A"); }},
    {{'t', "statecompact", "ST"}, [](Row r) { return state_code(r.item->state); }},
    {{'T', "state", "STATE"}, [](Row r) { return state_name(r.item->state); }},
    {{'u', "username", "USER"}, [](Row r) { return r.job->user; }},
    {{'U', "userid", "UID"}, [](Row r) { return r.job->uid; }},
    {{'V', "submittime", "SUBMIT_TIME"}, [](Row r) { return r.clock->format(r.job->submit_time); }},
    {{'w', "wckey", "WCKEY"}, [](Row r) { return label_or_null(r, "wckey"); }},
    {{'Z', "workdir", "WORK_DIR"}, [](Row r) { return r.job->directory; }},
    {{0, "restartcnt", "RESTART_COUNT"}, [](Row r) { return std::to_string(r.item->restarts); }},
    {{0, "stderr", "STDERR"}, [](Row r) { return r.file("error"); }},
    {{0, "stdout", "STDOUT"}, [](Row r) { return r.file("output"); }},
    {{0, "tres-alloc", "TRES_ALLOC"}, [](Row r) { return r.resources(); }},
};

std::string job_heading(Row row) {
    const std::string array =
        row.job->is_array
            ? fmt::format(" ArrayJobId={} ArrayTaskId={}", row.job->number, row.array_index())
            : "";
    return fmt::format("JobId={}{} JobName={}", own_number(row), array, row.job->name());
}

}  // namespace

Result<JobFilter> squeue_filter(
    const Options& options, const std::string& user, const LocalClock& clock
) {
    if (!options.arguments.empty()) {
        return failure("\"{}\" is not an option: select jobs with --jobs", options.arguments[0]);
    }
    NL_TRY(JobFilter out, read_filter(options, user));
    if (!out.states) {
        out.states = unfinished_states();
    }
    out.since = clock.now - kMinJobAge;
    return out;
}

Result<std::string> print_squeue(
    const Options& options,
    const JobFilter& filter,
    const std::vector<Job>& jobs,
    const LocalClock& clock
) {
    std::vector<FieldName> names;
    std::ranges::transform(kQueueFields, std::back_inserter(names), &QueueField::name);
    NL_TRY(
        const Layout layout,
        read_layout(options, options.has("long") ? kLongQueueFormat : kQueueFormat, names)
    );
    std::vector<JobRow> rows = select_rows(jobs, filter, clock, !options.has("array"));
    std::ranges::stable_sort(rows, {}, [](Row row) {
        return std::tie(row.job->partition, row.item->state, row.job->number);
    });
    std::vector<std::vector<std::string>> values;
    for (Row row : rows) {
        values.emplace_back();
        for (const Column& column : layout.columns) {
            values.back().push_back(kQueueFields[column.field].value(row));
        }
    }
    return layout.print(std::move(values), !options.has("noheader"));
}

std::string show_job(Row row, bool is_one_line) {
    const Job& job = *row.job;
    const Item& item = *row.item;
    const std::vector<std::string> lines{
        job_heading(row),
        fmt::format("UserId={}({})", job.user, job.uid),
        fmt::format("Account={} QOS={}", label_or_null(row, "account"), label_or_null(row, "qos")),
        fmt::format(
            "JobState={} Reason={} Dependency={}",
            state_name(item.state),
            row.reason(),
            label_or_null(row, "dependency")
        ),
        fmt::format(
            "Requeue={:d} Restarts={} BatchFlag={:d} ExitCode={}:{}",
            !job.labels.has("no-requeue"),
            item.restarts,
            !job.labels.has("srun"),
            item.exit_code,
            item.signal
        ),
        fmt::format(
            "RunTime={} TimeLimit={}",
            long_duration(row.elapsed()),
            job.time_limit == 0 ? "UNLIMITED" : long_duration(job.time_limit)
        ),
        "SubmitTime=" + row.clock->format(job.submit_time),
        fmt::format(
            "StartTime={} EndTime={}",
            row.clock->format(item.start),
            row.clock->format(row.expected_end())
        ),
        "Partition=" + job.partition,
        "NodeList=" + item.node,
        fmt::format(
            "NumNodes=1 NumCPUs={} NumTasks={} CPUs/Task={}",
            job.cpus,
            job.labels.text("ntasks", "1"),
            job.labels.text("cpus-per-task", "1")
        ),
        "TRES=" + row.resources(),
        "MinMemoryNode=" + format_memory(job.memory_mb),
        "Command=" + label_or_null(row, "command"),
        "WorkDir=" + job.directory,
        "Comment=" + label_or_null(row, "comment"),
        "StdErr=" + row.file("error"),
        "StdOut=" + row.file("output"),
    };
    return fmt::format(
        "{}\n{}", fmt::join(lines, is_one_line ? " " : "\n   "), is_one_line ? "" : "\n"
    );
}

std::string show_config() {
    // Clients take MaxArraySize for the number of items, which is lower than the highest index.
    return fmt::format(
        "ClusterName             = {}\nMaxArraySize            = {}\nMinJobAge               = {} "
        "sec\n",
        kClusterName,
        kArrayItemsMax,
        kMinJobAge
    );
}

}  // namespace nl::slurm
