#include "slurm/jobs.h"

#include "base/failure.h"
#include "base/letters.h"
#include "slurm/file_pattern.h"

#include <algorithm>
#include <array>

namespace nl::slurm {
namespace {

/// The first are in the order of State. No job here is ever in the others.
constexpr std::array<std::pair<const char*, const char*>, 16> kStateNames{{
    {"PENDING", "PD"},
    {"RUNNING", "R"},
    {"COMPLETING", "CG"},
    {"COMPLETED", "CD"},
    {"FAILED", "F"},
    {"CANCELLED", "CA"},
    {"TIMEOUT", "TO"},
    {"OUT_OF_MEMORY", "OOM"},
    {"NODE_FAIL", "NF"},
    {"SUSPENDED", "S"},
    {"CONFIGURING", "CF"},
    {"PREEMPTED", "PR"},
    {"BOOT_FAIL", "BF"},
    {"DEADLINE", "DL"},
    {"REQUEUED", "RQ"},
    {"RESIZING", "RS"},
}};

Result<std::vector<State>> parse_states(std::string_view text) {
    std::vector<State> out;
    for (const std::string& word : split_list(upper_case(text))) {
        bool is_known = false;
        for (std::size_t i = 0; i < kStateNames.size(); ++i) {
            const auto& [name, code] = kStateNames.at(i);
            if (word == "ALL" || word == name || word == code) {
                is_known = true;
                out.push_back(static_cast<State>(i));
            }
        }
        if (!is_known) {
            return failure("\"{}\" is not a state such as PENDING, RUNNING or FAILED", word);
        }
    }
    return out;
}

bool allows(const std::vector<std::string>& list, const std::string& value) {
    return list.empty() || std::ranges::count(list, value) > 0;
}

bool matches_job(const JobFilter& filter, const Job& job) {
    return (allows(filter.users, job.user) || allows(filter.users, job.uid)) &&
           allows(filter.names, job.name()) && allows(filter.partitions, job.partition) &&
           allows(filter.accounts, job.labels.text("account")) &&
           allows(filter.qos, job.labels.text("qos")) &&
           (filter.until == 0 || job.submit_time <= filter.until);
}

bool matches_item(const JobFilter& filter, const Job& job, const Item& item) {
    const auto is_named = [&](const JobReference& reference) {
        if (reference.indexes.empty()) {
            return reference.number == job.number || reference.number == item.number;
        }
        return reference.number == job.number && job.is_array &&
               std::ranges::binary_search(reference.indexes, item.index);
    };
    return (filter.jobs.empty() || std::ranges::any_of(filter.jobs, is_named)) &&
           (!filter.states || std::ranges::count(*filter.states, item.state) > 0) &&
           allows(filter.nodes, item.node) && (!has_ended(item.state) || item.end >= filter.since);
}

}  // namespace

std::string state_name(State state) {
    return kStateNames.at(static_cast<std::size_t>(state)).first;
}

std::string state_code(State state) {
    return kStateNames.at(static_cast<std::size_t>(state)).second;
}

std::vector<State> unfinished_states() {
    return {State::Pending, State::Running, State::Completing};
}

std::string JobRow::id() const {
    if (!job->is_array) {
        return std::to_string(job->number);
    }
    return folded.empty() ? fmt::format("{}_{}", job->number, item->index)
                          : fmt::format("{}_[{}]", job->number, folded);
}

std::string JobRow::array_index() const {
    if (!job->is_array) {
        return "N/A";
    }
    return folded.empty() ? std::to_string(item->index) : folded;
}

std::string JobRow::reason() const {
    if (item->state == State::Failed) {
        return "NonZeroExitCode";
    }
    if (item->state == State::Timeout) {
        return "TimeLimit";
    }
    return item->start == 0 && item->state != State::Running && !job->reason.empty() ? job->reason
                                                                                     : "None";
}

std::int64_t JobRow::elapsed() const {
    const std::int64_t until = has_ended(item->state) ? item->end : clock->now;
    return item->start == 0 ? 0 : std::max<std::int64_t>(until - item->start, 0);
}

std::int64_t JobRow::expected_start() const {
    // The estimate is for the next item, and one in the past has turned out wrong.
    const bool is_next = item->state == State::Pending && (!job->is_array || !folded.empty());
    return is_next && job->expected_start > clock->now ? job->expected_start : item->start;
}

std::int64_t JobRow::expected_end() const {
    if (has_ended(item->state)) {
        return item->end;
    }
    return item->start > 0 && job->time_limit > 0 ? item->start + job->time_limit : 0;
}

std::string JobRow::file(std::string_view stream) const {
    const std::string pattern = job->labels.text(stream, job->labels.text("output"));
    PatternValues values{
        {'A', std::to_string(job->number)},
        {'u', job->user},
        {'x', job->name()},
        {'n', "0"},
        {'t', "0"},
        {'s', "batch"}
    };
    if (folded.empty()) {
        values['j'] = values['J'] = std::to_string(item->number);
        values['a'] = job->is_array ? std::to_string(item->index) : kNoArrayIndex;
    }
    if (!item->node.empty()) {
        values['N'] = item->node;
    }
    const std::string name = expand_file_pattern(pattern, values);
    return name.empty() || name.starts_with('/') ? name : job->directory + "/" + name;
}

std::string JobRow::resources() const {
    const std::string gpus = job->gpus > 0 ? fmt::format("gres/gpu={},", job->gpus) : "";
    return fmt::format("cpu={},{}mem={},node=1", job->cpus, gpus, format_memory(job->memory_mb));
}

Result<JobFilter> read_filter(const Options& options, const std::string& user) {
    JobFilter out{
        .users = options.has("me") ? std::vector{user} : split_list(options.text("user")),
        .names = split_list(options.text("name")),
        .partitions = split_list(options.text("partition")),
        .accounts = split_list(options.text("account", options.text("accounts"))),
        .qos = split_list(options.text("qos")),
    };
    NL_TRY_OR(out.nodes, expand_host_list(options.text("nodelist")), "--nodelist");
    // An unset variable in a script must not make scancel select everything.
    for (const char* name : {"user", "name", "partition", "account", "qos", "nodelist"}) {
        if (options.has(name) && split_list(options.text(name)).empty()) {
            return failure("the option --{} needs a value", name);
        }
    }
    if (options.has("jobs")) {
        NL_TRY(out.jobs, parse_job_references(options.text("jobs")));
    }
    if (options.has("state") || options.has("states")) {
        NL_TRY(out.states, parse_states(options.text("state", options.text("states"))));
    }
    return out;
}

std::vector<JobRow> select_rows(
    const std::vector<Job>& jobs, const JobFilter& filter, const LocalClock& clock, bool folds
) {
    std::vector<JobRow> out;
    for (const Job& job : jobs) {
        if (!matches_job(filter, job)) {
            continue;
        }
        ArrayRange pending{.limit = job.array_limit};
        const Item* first_pending = nullptr;
        for (const Item& item : job.items) {
            if (!matches_item(filter, job, item)) {
                continue;
            }
            if (folds && job.is_array && item.state == State::Pending) {
                pending.indexes.push_back(item.index);
                first_pending = first_pending == nullptr ? &item : first_pending;
            } else {
                out.push_back({&job, &item, &clock});
            }
        }
        if (first_pending != nullptr) {
            std::ranges::sort(pending.indexes);
            out.push_back({&job, first_pending, &clock, format_array(pending)});
        }
    }
    return out;
}

std::string pending_reason(std::string_view waits_for, std::string_view pinned_by) {
    if (!pinned_by.empty()) {
        return pinned_by == "program" ? "ProgramNotShared" : "DirectoryNotShared";
    }
    // The queue's phrases are a released interface, so they do not change.
    constexpr std::array<std::pair<std::string_view, std::string_view>, 8> kReasons{{
        {"the end of planned maintenance", "ReqNodeNotAvail, Reserved for maintenance"},
        {"room that is kept for the service", "ReservedForService"},
        {"its namespace's quota", "AssociationResourceLimit"},
        {"capacity that is reserved", "Priority"},
        {"its turn", "Priority"},
        {"a suitable node", "ReqNodeNotAvail"},
        {"a node that has its directory", "NodeLacksDirectoryOrAccount"},
        {"the end of its pause", "JobHeldUser"},
    }};
    for (const auto& [phrase, reason] : kReasons) {
        if (waits_for.starts_with(phrase)) {
            return std::string(reason);
        }
    }
    return "Resources";
}

int exit_code_of(const Job& job) {
    constexpr std::int64_t kExitCodeMax = 255;
    std::int64_t out = 0;
    for (const Item& item : job.items) {
        if (item.state != State::Completed) {
            const bool has_exited = item.state == State::Failed && item.signal == 0;
            out = std::max({out, has_exited ? item.exit_code : 0, std::int64_t{1}});
        }
    }
    return static_cast<int>(std::min(out, kExitCodeMax));
}

}  // namespace nl::slurm
