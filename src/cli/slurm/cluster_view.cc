#include "cli/slurm/cluster_view.h"

#include "model/job/resources.h"
#include "model/runs/submitter.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// With more, the request's target would get too long, so the servers send all jobs.
constexpr std::size_t kNumbersInQueryMax = 300;
constexpr const char* kQueueRowsMax = "10000";

std::int64_t whole_seconds(Doc nanoseconds) {
    return nanoseconds.integer() / seconds(1).ns;
}

std::int64_t whole_cores(Doc millicores) {
    return (millicores.integer() + model::kMillicoresPerCore - 1) / model::kMillicoresPerCore;
}

std::string uid_of_user(const std::string& name) {
    const passwd* account = ::getpwnam(name.c_str());  // NOLINT(concurrency-mt-unsafe)
    return account != nullptr ? std::to_string(account->pw_uid) : name;
}

slurm::State slurm_state(Doc item) {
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
    const auto found = kStates.find(item["Outcome"].text());
    const State state = found == kStates.end() ? State::Failed : found->second;
    return state == State::Running && item["Stopping"].flag() ? State::Completing : state;
}

/// Only the inputs of sbatch are indexes. The items of other arrays are numbered from 0.
slurm::Item waiting_item(const slurm::Job& job, Doc position, Doc input) {
    const std::int64_t place = position.integer();
    const auto index = job.labels.has("sbatch") ? slurm::parse_number(input.text()) : std::nullopt;
    return {.number = job.number + place, .position = place, .index = index.value_or(place)};
}

slurm::Item listed_item(const slurm::Job& job, Doc row, Doc item) {
    slurm::Item out = waiting_item(job, item["Index"], item["Input"]);
    out.state = slurm_state(item);
    out.start = whole_seconds(item["StartTime"]);
    out.signal = item["Signal"].integer();
    out.exit_code = out.signal == 0 ? item["ExitCode"].integer() : 0;
    out.restarts = std::max<std::int64_t>(item["Attempts"].integer() - 1, 0);
    out.peak_memory_bytes = item["PeakMemoryBytes"].integer();
    out.node = item["NodeName"].text();
    out.allocation = item["AllocID"].text();
    if (slurm::has_ended(out.state)) {
        // An item that never started has no end of its own.
        const std::int64_t end = whole_seconds(item["EndTime"]);
        out.end = end > 0 ? end : std::max(whole_seconds(row["EndTime"]), job.submit_time);
    }
    return out;
}

std::string slurm_reason(Doc row, const slurm::Job& job) {
    if (row["EndTime"].integer() > 0) {
        const bool was_dropped = job.labels.has("dependency") && !row["Reason"].text().empty();
        return was_dropped ? "DependencyNeverSatisfied" : "";
    }
    if (row["Held"].flag() || row["WaitsForDependency"].flag()) {
        return row["Held"].flag() ? "JobHeldUser" : "Dependency";
    }
    const auto running = std::ranges::count(job.items, slurm::State::Running, &slurm::Item::state);
    return job.array_limit > 0 && running >= job.array_limit ? "JobArrayTaskLimit" : "Resources";
}

slurm::Job readable_job(Doc row, const std::string& caller) {
    slurm::Job out{
        .id = row["ID"].text(),
        .namespace_ = row["Namespace"].text(),
        .number = row["Number"].integer(),
        // Without a team, all jobs run as the agent's user, who alone can submit them.
        .user = row["Owner"].text_or(caller),
        .partition = row["NodePool"].text(),
        .directory = row["Directory"].text(),
        .submit_time = whole_seconds(row["SubmitTime"]),
        .cpus = std::max<std::int64_t>(row["Cores"].integer(), 1),
        .memory_mb = row["MemoryMB"].integer(),
        .gpus = row["GPUs"].integer(),
        .time_limit = whole_seconds(row["TimeLimit"]),
        .is_array = row["IsArray"].flag(),
        .array_limit = row["MaxParallel"].integer(),
    };
    for (const auto& [name, value] : row["Labels"].map()) {
        out.labels.values[name] = Doc(value).text();
    }
    for (const Doc item : row["Items"].list()) {
        out.items.push_back(listed_item(out, row, item));
    }
    const Doc waiting = row["Waiting"];
    const Doc inputs = row["WaitingInputs"];
    out.items.reserve(out.items.size() + waiting.list().size());
    for (std::size_t i = 0; i < waiting.list().size(); ++i) {
        out.items.push_back(waiting_item(out, waiting.at(i), inputs.at(i)));
    }
    out.reason = slurm_reason(row, out);
    return out;
}

slurm::Job foreign_job(Doc row, bool is_running) {
    slurm::Job out{
        .id = row["JobID"].text(),
        .namespace_ = row["Namespace"].text(),
        .number = row["Number"].integer(),
        .user = model::namespace_owner(row["Namespace"].text()),
        .partition = row["NodePool"].text(),
        .submit_time = whole_seconds(row["SubmitTime"]),
        .memory_mb = row["MemoryMB"].integer(),
        .reason = "Resources",
        .is_foreign = true,
    };
    slurm::Item item{.number = out.number};
    std::vector<std::string> nodes;
    for (const auto& [id, value] : row["Nodes"].map()) {
        const Doc node(value);
        nodes.push_back(node["NodeName"].text());
        out.cpus += whole_cores(node["Millicores"]);
        out.gpus += std::ssize(node["GPUs"].list());
    }
    if (is_running) {
        item.state = slurm::State::Running;
        item.start = whole_seconds(row["StartTime"]);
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
    NL_TRY(const std::vector<slurm::Node> nodes, read_slurm_nodes(api));
    for (const slurm::Node& node : nodes) {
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
    if (filter.states && std::ranges::none_of(*filter.states, slurm::has_ended)) {
        query.emplace_back("active", "true");
    } else if (filter.since > 0) {
        query.emplace_back("since", to_rfc3339(WallTime{seconds(filter.since).ns}));
    }
    NL_TRY(const Value rows, api.find({"submissions"}, query));
    if (rows.is_null()) {
        return failure("the servers are too old for Slurm's commands: upgrade them");
    }
    const std::string caller = own_user_name();
    std::vector<slurm::Job> out;
    for (const Doc row : Doc(rows).list()) {
        if (row["Number"].integer() > 0) {
            out.push_back(readable_job(row, caller));
        }
    }
    add_uids(out);
    return out;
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
        NL_TRY(const Value rows, read_queue_rows(api, is_running ? "running" : "jobs"));
        for (const Doc row : Doc(rows).list()) {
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

Result<std::vector<slurm::Node>> read_slurm_nodes(Api& api) {
    Result<Value> response = api.get({"submitter"});
    // An administrator cannot submit, but may see the same nodes.
    if (!response && response.error().code == ErrorCode::PermissionDenied) {
        NL_TRY(Value nodes, api.find_if_allowed({"submitter", "trust"}));
        if (!nodes.is_null()) {
            response = Value(Value::Map{{"Nodes", std::move(nodes)}});
        }
    }
    NL_TRY(const Value found, std::move(response));
    std::vector<slurm::Node> out;
    for (const Doc node : Doc(found)["Nodes"].list()) {
        const bool runs_members = node["Trusted"].flag() && !node["Group"].text().empty();
        if (!runs_members && node["AgentUID"].text().empty()) {
            continue;
        }
        out.push_back({
            .id = node["ID"].text(),
            .name = node["Name"].text(),
            .partition = node["NodePool"].text(),
            .is_local = node["Local"].flag(),
            .is_up = node["Ready"].flag(),
            .is_draining = node["Ineligible"].flag(),
            .cpus = node["FreeCores"].integer(),
            .memory_mb = node["FreeMemoryMB"].integer(),
        });
        for (const auto& [model, count] : node["GPUModels"].map()) {
            out.back().gpus[model] = Doc(count).integer();
        }
    }
    return out;
}

Result<void> add_node_usage(Api& api, std::vector<slurm::Node>& nodes) {
    NL_TRY(const Value rows, read_queue_rows(api, "running"));
    NL_TRY(const Value limits, api.find_if_allowed({"submitter", "limits"}));
    for (slurm::Node& node : nodes) {
        node.time_limit = whole_seconds(Doc(limits)["MaxRunTime"]);
        for (const Doc row : Doc(rows).list()) {
            node.used_cpus += whole_cores(row["Nodes"][node.id]["Millicores"]);
        }
    }
    return {};
}

}  // namespace nl::cli
