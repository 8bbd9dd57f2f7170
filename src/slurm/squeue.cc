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
constexpr const char* kStartFormat = "%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R";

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
    /// Null if the name has a constant.
    std::string (*value)(Row){};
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
    {{'S', "starttime", "START_TIME"},
     [](Row r) { return r.clock->format(r.expected_start(), "N/A"); }},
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
    {{0, "cluster", "CLUSTER"}, [](Row) { return std::string(kClusterName); }},
    {{0, "cpus-per-task", "CPUS_PER_TASK"},
     [](Row r) { return r.job->labels.text("cpus-per-task", "1"); }},
    {{0, "exit_code", "EXIT_CODE"},
     [](Row r) { return fmt::format("{}:{}", r.item->exit_code, r.item->signal); }},
    {{0, "numtasks", "TASKS"}, [](Row r) { return r.job->labels.text("ntasks", "1"); }},
    {{'d', "mintmpdisk", "MIN_TMP_DISK", "0"}},
    {{'f', "feature", "FEATURES", "(null)"}},
    {{'H', "sockets", "SOCKETS_PER_NODE", "*"}},
    {{'I', "cores", "CORES_PER_SOCKET", "*"}},
    {{'J', "threads", "THREADS_PER_CORE", "*"}},
    {{'O', "contiguous", "CONTIGUOUS", "0"}},
    {{'p', "priority", "PRIORITY", "N/A"}},
    {{'Q', "prioritylong", "PRIORITY", "N/A"}},
    {{'v', "reservation", "RESERVATION", "(null)"}},
    {{'W', "licenses", "LICENSES", "(null)"}},
    {{'X', "corespec", "CORE_SPEC", "N/A"}},
    {{'y', "nice", "NICE", "0"}},
    {{'Y', "schednodes", "SCHEDNODES", "(null)"}},
    {{'z', "sct", "S:C:T", "*:*:*"}},
};

constexpr std::string_view kRefusedQueueFields =
    "%G %all %g %h %n %s %x accruetime admin_comment allocnodes allocsid associd batchflag "
    "boardspernode burstbuffer burstbufferstate clusterfeature container cpufreq cpus-per-tres "
    "deadline delayboot derivedec eligibletime groupid groupname hetjobid hetjobidset "
    "hetjoboffset lastschedeval maxcpus maxnodes mcslabel mem-per-tres mintime network nodes "
    "ntperboard ntpercore ntpernode ntpersocket origin originraw oversubscribe pendingtime "
    "preempttime prefer profile reboot reqnodes reqswitch requeue resizetime resvport "
    "selectjobinfo siblingsactive siblingsactiveraw siblingsviable siblingsviableraw sperboard "
    "stdin stepid stepname stepstate system_comment tres-bind tres-freq tres-per-job "
    "tres-per-socket tres-per-step tres-per-task wait4switch";

std::vector<FieldName> queue_field_names() {
    std::vector<FieldName> out;
    std::ranges::transform(kQueueFields, std::back_inserter(out), &QueueField::name);
    return out;
}

std::string queue_value(const QueueField& field, Row row) {
    return field.value != nullptr ? field.value(row) : std::string(field.name.constant);
}

/// Texts that begin with a digit are numbers or times, of which the longer one is the greater.
std::pair<std::size_t, std::string> sort_key(const QueueField& field, Row row) {
    const char letter = field.name.letter;
    const std::string text = letter == 'i'   ? own_number(row)
                             : letter == 'm' ? std::to_string(row.job->memory_mb)
                             : letter == 't' || letter == 'T'
                                 ? std::to_string(static_cast<int>(row.item->state))
                                 : queue_value(field, row);
    const bool is_number = !text.empty() && text[0] >= '0' && text[0] <= '9';
    return {is_number ? text.size() : SIZE_MAX, text};
}

Result<void> sort_queue(const std::string& order, std::vector<JobRow>& rows) {
    std::vector<std::string> entries = split_list(order);
    // Each sort is stable, so the last one decides first.
    std::ranges::reverse(entries);
    for (const std::string& entry : entries) {
        const std::string_view letter = strings::trim_left(entry, "+-");
        const auto* const field = std::ranges::find_if(kQueueFields, [&](const QueueField& one) {
            return letter.size() == 1 && one.name.letter == letter[0];
        });
        if (field == std::end(kQueueFields)) {
            return failure("--sort: \"{}\" is not the letter of a supported field", entry);
        }
        std::ranges::stable_sort(rows, [&](Row a, Row b) {
            return entry.starts_with('-') ? sort_key(*field, b) < sort_key(*field, a)
                                          : sort_key(*field, a) < sort_key(*field, b);
        });
    }
    return {};
}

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
        out.states = options.has("start") ? std::vector{State::Pending} : unfinished_states();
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
    const bool shows_start = options.has("start");
    const char* const format = shows_start           ? kStartFormat
                               : options.has("long") ? kLongQueueFormat
                                                     : kQueueFormat;
    NL_TRY(const Layout layout, read_layout(options, format, queue_field_names()));
    std::vector<JobRow> rows = select_rows(jobs, filter, clock, !options.has("array"));
    std::ranges::stable_sort(rows, {}, [](Row row) {
        return std::tie(row.job->partition, row.item->state, row.job->number);
    });
    NL_TRY_VOID(sort_queue(options.text("sort", shows_start ? "S" : ""), rows));
    std::vector<std::vector<std::string>> values;
    for (Row row : rows) {
        values.emplace_back();
        for (const Column& column : layout.columns) {
            values.back().push_back(queue_value(kQueueFields[column.field], row));
        }
    }
    return layout.print(std::move(values), !options.has("noheader"));
}

std::vector<FieldSupport> squeue_fields() {
    return classify_fields(queue_field_names(), kRefusedQueueFields);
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
            row.clock->format(row.expected_start()),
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
        "NomadJobId=" + job.id,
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
