#include "cli/slurm/cluster_view.h"

#include "base/strings.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "model/answers/queue_responses.h"
#include "model/answers/submission_responses.h"
#include "model/job/resources.h"
#include "model/runs/item_sequence.h"
#include "model/runs/submitter.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <set>

namespace nl::cli {
namespace {

/// With more, the request's target would get too long, so the servers send all jobs.
constexpr std::size_t kNumbersInQueryMax = 300;
constexpr const char* kQueueRowsMax = "10000";

std::int64_t whole_seconds(std::int64_t nanoseconds) {
    return nanoseconds / seconds(1).ns;
}

std::int64_t whole_cores(std::int64_t millicores) {
    return (millicores + model::kMillicoresPerCore - 1) / model::kMillicoresPerCore;
}

std::string uid_of_user(const std::string& name) {
    const passwd* account = ::getpwnam(name.c_str());  // NOLINT(concurrency-mt-unsafe)
    return account != nullptr ? std::to_string(account->pw_uid) : name;
}

slurm::State slurm_state(const model::JobItem& item) {
    using slurm::State;
    static const Map<State> kStates{
        {"waiting", State::Pending},
        {"running", State::Running},
        {"succeeded", State::Completed},
        {"timed out", State::Timeout},
        {"out of memory", State::OutOfMemory},
        {"lost", State::NodeFail},
        {"stopped", State::Cancelled},
        {"cancelled", State::Cancelled},
    };
    const auto found = kStates.find(item.outcome);
    const State state = found == kStates.end() ? State::Failed : found->second;
    return state == State::Running && item.stopping ? State::Completing : state;
}

/// Only the inputs of sbatch are indexes. The items of other arrays are numbered from 0.
slurm::Item waiting_item(const slurm::Job& job, std::int64_t place, const std::string& input) {
    const auto index = job.labels.has("sbatch") ? slurm::parse_number(input) : std::nullopt;
    return {.number = job.number + place, .position = place, .index = index.value_or(place)};
}

slurm::Item listed_item(
    const slurm::Job& job, const model::ListedSubmission& row, const model::JobItem& item
) {
    slurm::Item out = waiting_item(job, item.index, item.input);
    out.state = slurm_state(item);
    out.start = whole_seconds(item.start_time);
    out.signal = item.signal;
    out.exit_code = out.signal == 0 ? item.exit_code.value_or(0) : 0;
    out.restarts = std::max<std::int64_t>(item.attempts - 1, 0);
    out.peak_memory_bytes = item.peak_memory_bytes;
    out.cpu_time_ms = item.cpu_time.ms();
    // Its node has refused to start it again, so it has no exit code.
    if (out.state == slurm::State::Failed && !item.exit_code && item.start_time > 0 &&
        job.labels.has("no-requeue")) {
        out.state = slurm::State::NodeFail;
    }
    out.node = item.node_name;
    out.allocation = item.alloc_id.str();
    if (slurm::has_ended(out.state)) {
        // An item that never started has no end of its own.
        const std::int64_t end = whole_seconds(item.end_time);
        out.end = end > 0 ? end : std::max(whole_seconds(row.end_time), job.submit_time);
    }
    return out;
}

std::string slurm_reason(const model::ListedSubmission& row, const slurm::Job& job) {
    if (row.end_time > 0) {
        const bool was_dropped = job.labels.has("dependency") && !row.reason.empty();
        return was_dropped ? "DependencyNeverSatisfied" : "";
    }
    if (row.held || row.waits_for_dependency) {
        return row.held ? "JobHeldUser" : "Dependency";
    }
    const auto running = std::ranges::count(job.items, slurm::State::Running, &slurm::Item::state);
    return job.array_limit > 0 && running >= job.array_limit ? "JobArrayTaskLimit" : "Resources";
}

slurm::Job readable_job(const model::ListedSubmission& row, const std::string& caller) {
    slurm::Job out{
        .id = row.id,
        .namespace_ = row.namespace_,
        .number = row.number,
        // Without a team, all jobs run as the agent's user, who alone can submit them.
        .user = row.owner.empty() ? caller : row.owner,
        .partition = row.node_pool,
        .directory = row.directory,
        .submit_time = whole_seconds(row.submit_time),
        .cpus = std::max<std::int64_t>(row.cores, 1),
        .memory_mb = row.memory_mb,
        .gpus = row.gpus,
        .time_limit = whole_seconds(row.time_limit.ns),
        .is_array = row.is_array,
        .array_limit = row.max_parallel,
    };
    for (const auto& [name, value] : row.labels) {
        out.labels.values[name] = value;
    }
    out.partition = out.labels.text("partition", row.node_pool);
    for (const model::JobItem& item : row.items) {
        out.items.push_back(listed_item(out, row, item));
    }
    out.items.reserve(out.items.size() + row.waiting.size());
    for (std::size_t i = 0; i < row.waiting.size(); ++i) {
        const std::string input = i < row.waiting_inputs.size() ? row.waiting_inputs[i] : "";
        out.items.push_back(waiting_item(out, row.waiting[i], input));
    }
    std::size_t in_ranges = 0;
    for (const model::WaitingRange& range : row.waiting_ranges) {
        in_ranges += static_cast<std::size_t>(range.count);
    }
    out.items.reserve(out.items.size() + in_ranges);
    const bool has_indexes = out.labels.has("sbatch");
    for (const model::WaitingRange& range : row.waiting_ranges) {
        for (std::int64_t i = 0; i < range.count; ++i) {
            const std::int64_t place = range.first + i;
            out.items.push_back(
                {.number = out.number + place,
                 .position = place,
                 .index = has_indexes ? range.first_input + (i * range.step) : place}
            );
        }
    }
    out.reason = slurm_reason(row, out);
    return out;
}

/// A row of the waiting or of the running jobs. Only the former has the first two fields, and only
/// the latter the last two.
struct ForeignRow {
    std::string node_pool{};
    std::int64_t submit_time{};
    std::string job_id{};
    std::string namespace_{};
    std::int64_t number{};
    std::int64_t memory_mb{};
    std::int64_t start_time{};
    Map<model::RunningOnNode> nodes{};

    NL_FIELDS(
        ForeignRow,
        (1, node_pool),
        (2, submit_time),
        (3, job_id),
        (4, namespace_),
        (5, number),
        (6, memory_mb),
        (7, start_time),
        (8, nodes)
    )
};

slurm::Job foreign_job(const ForeignRow& row, bool is_running) {
    slurm::Job out{
        .id = row.job_id,
        .namespace_ = row.namespace_,
        .number = row.number,
        .user = model::namespace_owner(row.namespace_),
        .partition = row.node_pool,
        .submit_time = whole_seconds(row.submit_time),
        .memory_mb = row.memory_mb,
        .reason = "Resources",
        .is_foreign = true,
    };
    slurm::Item item{.number = out.number};
    std::vector<std::string> nodes;
    for (const auto& [id, node] : row.nodes) {
        nodes.push_back(node.node_name);
        out.cpus += whole_cores(node.millicores);
        out.gpus += std::ssize(node.gpus);
    }
    if (is_running) {
        item.state = slurm::State::Running;
        item.start = whole_seconds(row.start_time);
        item.node = join(nodes, ",");
    }
    out.items.push_back(std::move(item));
    return out;
}

void add_uids(std::vector<slurm::Job>& jobs) {
    StringMap uids;
    for (slurm::Job& job : jobs) {
        const auto [place, is_new] = uids.try_emplace(job.user);
        job.uid = place->second = is_new ? uid_of_user(job.user) : place->second;
    }
}

/// The queue names only the nodes of running jobs.
Result<void> add_missing_partitions(Api& api, std::vector<slurm::Job>& jobs) {
    if (std::ranges::count(jobs, "", &slurm::Job::partition) == 0) {
        return {};
    }
    NL_TRY(const slurm::Cluster cluster, read_slurm_cluster(api));
    for (const slurm::Node& node : cluster.nodes) {
        for (slurm::Job& job : jobs) {
            if (job.is_foreign && (job.items[0].node + ",").starts_with(node.name + ",")) {
                job.partition = node.partition;
            }
        }
    }
    return {};
}

Result<Value> read_queue_rows(Api& api, const char* kind) {
    return api.get({"queue", kind}, {{"namespace", "*"}, {"per_page", kQueueRowsMax}});
}

}  // namespace

std::string own_user_name() {
    const passwd* account = ::getpwuid(::geteuid());  // NOLINT(concurrency-mt-unsafe)
    return account != nullptr ? account->pw_name : std::to_string(::geteuid());
}

slurm::LocalClock slurm_clock(const Context& context) {
    return {
        context.env().now().unix_ns / seconds(1).ns,
        [offset = context.env().utc_offset_seconds](std::int64_t time) {
            return offset(WallTime{seconds(time).ns});
        }
    };
}

Result<std::vector<slurm::Job>> read_slurm_jobs(Api& api, const slurm::JobFilter& filter) {
    Query query{{"namespace", "*"}};
    std::set<std::int64_t> numbers;
    for (const slurm::JobReference& reference : filter.jobs) {
        numbers.insert(reference.number);
    }
    if (!numbers.empty() && numbers.size() <= kNumbersInQueryMax) {
        query.emplace_back("number", fmt::format("{}", fmt::join(numbers, ",")));
    }
    const bool is_active_only =
        filter.states && std::ranges::none_of(*filter.states, slurm::has_ended);
    if (is_active_only) {
        query.emplace_back("active", "true");
    } else if (filter.since > 0) {
        query.emplace_back("since", to_rfc3339(WallTime{seconds(filter.since).ns}));
    }
    NL_TRY(const Value rows, api.get({"submissions"}, query));
    const std::string caller = own_user_name();
    std::vector<slurm::Job> out;
    NL_TRY(const auto submissions, decode_rows<model::ListedSubmission>(rows));
    for (const model::ListedSubmission& row : submissions) {
        if (row.number <= 0) {
            continue;
        }
        slurm::Job& job = out.emplace_back(readable_job(row, caller));
        if (row.is_paged && !is_active_only) {
            job.items.clear();
            NL_TRY_VOID(visit_item_pages(
                api,
                row.id,
                {{"namespace", row.namespace_}},
                [&](const model::JobItems& page) {
                    for (const model::JobItem& item : page.items) {
                        job.items.push_back(listed_item(job, row, item));
                    }
                }
            ));
        }
    }
    add_uids(out);
    return out;
}

void show_own_item_running(const Context& context, std::vector<slurm::Job>& jobs) {
    const auto variable = [&](const char* name) {
        return context.env().variable(name).value_or("");
    };
    const auto number = slurm::parse_number(variable("SLURM_JOB_ID"));
    if (!model::sequence_place(Uuid::parse(variable("NOMAD_ALLOC_ID")).value_or(Uuid{}))) {
        return;
    }
    for (slurm::Job& job : jobs) {
        for (slurm::Item& item : job.items) {
            if (item.number == number && item.state == slurm::State::Pending) {
                item.state = slurm::State::Running;
                item.start = slurm_clock(context).now;
                item.node = variable("SLURMD_NODENAME");
                item.allocation = variable("NOMAD_ALLOC_ID");
            }
        }
    }
}

bool has_slurm_job(const std::vector<slurm::Job>& jobs, std::int64_t number) {
    return std::ranges::any_of(jobs, [&](const slurm::Job& job) {
        return job.number == number ||
               std::ranges::count(job.items, number, &slurm::Item::number) > 0;
    });
}

Result<void> add_foreign_jobs(
    Api& api, const slurm::JobFilter& filter, std::vector<slurm::Job>& jobs
) {
    const std::string caller = own_user_name();
    const auto is_known = [&](const slurm::JobReference& one) {
        return has_slurm_job(jobs, one.number);
    };
    if (filter.users == std::vector{caller} ||
        (!filter.jobs.empty() && std::ranges::all_of(filter.jobs, is_known))) {
        return {};
    }
    std::set<std::int64_t> readable;
    for (const slurm::Job& job : jobs) {
        readable.insert(job.number);
    }
    for (const bool is_running : {true, false}) {
        NL_TRY(
            const auto rows,
            decode_rows<ForeignRow>(read_queue_rows(api, is_running ? "running" : "jobs"))
        );
        for (const ForeignRow& row : rows) {
            slurm::Job job = foreign_job(row, is_running);
            if (job.number > 0 && !job.user.empty() && job.user != caller &&
                !readable.contains(job.number)) {
                jobs.push_back(std::move(job));
            }
        }
    }
    add_uids(jobs);
    return add_missing_partitions(api, jobs);
}

Result<std::vector<std::string>> add_queue_reasons(Api& api, std::vector<slurm::Job>& jobs) {
    std::map<std::pair<std::string, std::string>, slurm::Job*> waiting;
    for (slurm::Job& job : jobs) {
        if (job.reason == "Resources" &&
            std::ranges::count(job.items, slurm::State::Pending, &slurm::Item::state) > 0) {
            waiting[{job.namespace_, job.id}] = &job;
        }
    }
    std::vector<std::string> hints;
    if (waiting.empty()) {
        return hints;
    }
    NL_TRY(const auto rows, decode_rows<model::QueuedJob>(read_queue_rows(api, "jobs")));
    for (const model::QueuedJob& row : rows) {
        const auto found = waiting.find({row.namespace_, row.job_id});
        if (found == waiting.end()) {
            continue;
        }
        slurm::Job& job = *found->second;
        job.reason = slurm::pending_reason(row.waits_for, row.pinned_by);
        job.expected_start = whole_seconds(row.expected_start);
        if (!job.is_foreign && !row.hint.empty() && std::ranges::count(hints, row.hint) == 0) {
            hints.push_back(row.hint);
        }
    }
    return hints;
}

Result<slurm::Cluster> read_slurm_cluster(Api& api) {
    Result<Value> response = api.get({"submitter"});
    // An administrator cannot submit, but may see the same nodes.
    if (!response && response.error().code == ErrorCode::PermissionDenied) {
        NL_TRY(Value nodes, api.find_if_allowed({"submitter", "trust"}));
        if (!nodes.is_null()) {
            NL_TRY(Value settings, api.find_if_allowed({"submitter", "settings"}));
            response =
                Value(Value::Map{{"Nodes", std::move(nodes)}, {"Settings", std::move(settings)}});
        }
    }
    NL_TRY(const model::SubmitterInfo found, decode_response<model::SubmitterInfo>(response));
    slurm::Cluster out{
        .partitions = found.settings.partitions, .accounts = found.settings.accounts
    };
    for (const model::SubmitterNode& node : found.nodes) {
        if (!node.runs_members() && node.agent_uid.empty()) {
            continue;
        }
        out.nodes.push_back({
            .id = node.id,
            .name = node.name,
            .partition = node.node_pool,
            .is_local = node.local,
            .is_up = node.ready,
            .is_draining = node.ineligible,
            .cpus = node.free_cores,
            .memory_mb = node.free_memory_mb,
            .gpus = node.gpu_models,
            .used_gpus = node.used_gpus,
            .exclusive_gpus = node.exclusive_gpus,
            .used_memory_mb = node.used_memory_mb,
            .reason = node.ineligible_reason,
            .reason_user = node.ineligible_by,
            .reason_time = whole_seconds(node.ineligible_time),
            .mapped_partitions = slurm::split_list(strings::replace_all(node.partitions, " ", ",")),
            .features = slurm::split_list(strings::replace_all(node.features, " ", ",")),
        });
    }
    return out;
}

Result<slurm::Cluster> read_slurm_cluster_in_use(Api& api) {
    NL_TRY(slurm::Cluster out, read_slurm_cluster(api));
    NL_TRY(const auto rows, decode_rows<model::RunningJob>(read_queue_rows(api, "running")));
    NL_TRY(const Value limits, api.find_if_allowed({"submitter", "limits"}));
    for (slurm::Node& node : out.nodes) {
        node.time_limit = whole_seconds(Doc(limits)["MaxRunTime"].integer());
        for (const model::RunningJob& row : rows) {
            if (const auto held = row.nodes.find(node.id); held != row.nodes.end()) {
                node.used_cpus += whole_cores(held->second.millicores);
            }
        }
    }
    return out;
}

}  // namespace nl::cli
