#include "slurm/request.h"

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"

#include <algorithm>

namespace nl::slurm {
namespace {

/// A product of three counts cannot overflow.
constexpr std::int64_t kCountMax = 1 << 20;

/// Options that take only some values. An empty value is written as a hyphen.
constexpr std::pair<std::string_view, std::string_view> kChoices[] = {
    {"begin", "now"},
    {"cpu-bind", "none no q quiet"},
    {"exclusive", "-"},
    {"kill-on-bad-exit", "- 0 1"},
    {"kill-on-invalid-dep", "yes"},
    {"mpi", "none"},
    {"open-mode", "append truncate"},
    {"wait-all-nodes", "0 1"},
};

Result<void> check_choices(const Options& options) {
    for (const auto& [name, choices] : kChoices) {
        const std::string value = lower_case(options.text(name));
        const auto allowed = strings::split(choices, " ");
        if (options.has(name) && std::ranges::count(allowed, value.empty() ? "-" : value) == 0) {
            return failure("--{}={} is not supported", name, options.text(name));
        }
    }
    return {};
}

/// Returns 0 if the option is absent.
Result<std::int64_t> count_of(const Options& options, std::string_view name) {
    const std::int64_t count = parse_number(options.text(name)).value_or(0);
    if (options.has(name) && (count < 1 || count > kCountMax)) {
        return failure(
            "--{}: \"{}\" is not a number from 1 to {}", name, options.text(name), kCountMax
        );
    }
    return count;
}

std::unexpected<Error> several_nodes(std::string_view cause) {
    return failure(
        "{} asks for several nodes, but a job runs on one: for work on several, write a job file "
        "with a gang",
        cause
    );
}

Result<void> read_nodes(Request& request) {
    const Options& options = request.options;
    const std::string range = options.text("nodes", "1");
    const auto bounds = strings::split(range, "-", 2);
    const std::int64_t least = parse_number(bounds.front()).value_or(0);
    if (least < 1 || parse_number(bounds.back()).value_or(0) < least) {
        return failure("--nodes: \"{}\" is not a number of nodes", range);
    }
    if (least > 1) {
        return several_nodes("--nodes=" + range);
    }
    NL_TRY_OR(request.nodes, expand_host_list(options.text("nodelist")), "--nodelist");
    NL_TRY_OR(request.excluded_nodes, expand_host_list(options.text("exclude")), "--exclude");
    if (request.nodes.size() > 1 && options.text("nodes") != "1") {
        return several_nodes("--nodelist=" + options.text("nodelist"));
    }
    return {};
}

Result<void> read_tasks(Request& request) {
    NL_TRY(const std::int64_t tasks, count_of(request.options, "ntasks"));
    NL_TRY(const std::int64_t per_node, count_of(request.options, "ntasks-per-node"));
    if (per_node > 0 && tasks > per_node && request.options.text("nodes") != "1") {
        return several_nodes(fmt::format("--ntasks={} with --ntasks-per-node={}", tasks, per_node));
    }
    request.tasks = tasks > 0 ? tasks : std::max<std::int64_t>(per_node, 1);
    return {};
}

/// Reads [MODEL:]COUNT, or only a model.
Result<void> add_gpus(std::string_view text, std::int64_t factor, Request& request) {
    const auto parts = strings::split(text, ":", 2);
    const std::optional<std::int64_t> count = parse_number(parts.back());
    if (text.empty() || text.contains(',') || (parts.size() == 2 && !count) || count > kCountMax) {
        return failure("\"{}\" is not a number of GPUs such as 2 or a100:2", text);
    }
    request.gpus = std::max(request.gpus, std::min(count.value_or(1) * factor, kCountMax));
    if (parts.size() == 2 || !count) {
        request.gpu_model = parts[0];
    }
    return {};
}

Result<void> read_gpus(Request& request) {
    const Options& options = request.options;
    const std::vector<std::string> resources = split_list(options.text("gres"));
    for (const std::string& resource : resources) {
        const auto parts = strings::split(resource, ":", 2);
        if (lower_case(resource) == "none") {
            continue;
        }
        if (parts[0] != "gpu" || resources.size() > 1) {
            return failure(
                "--gres={} is not supported, only one kind of gpu", options.text("gres")
            );
        }
        NL_TRY_VOID_OR(add_gpus(parts.size() == 2 ? parts[1] : "1", 1, request), "--gres");
    }
    for (const std::string_view name : {"gpus", "gpus-per-node", "gpus-per-task"}) {
        if (options.has(name)) {
            const std::int64_t factor = name == "gpus-per-task" ? request.tasks : 1;
            NL_TRY_VOID_OR(add_gpus(options.text(name), factor, request), "--{}", name);
        }
    }
    for (const char* name : {"cpus-per-gpu", "mem-per-gpu"}) {
        if (options.has(name) && request.gpus == 0) {
            return failure("--{} needs GPUs: add --gpus", name);
        }
    }
    return {};
}

Result<void> read_cpus(Request& request) {
    NL_TRY(const std::int64_t per_task, count_of(request.options, "cpus-per-task"));
    NL_TRY(const std::int64_t per_gpu, count_of(request.options, "cpus-per-gpu"));
    NL_TRY(const std::int64_t least, count_of(request.options, "mincpus"));
    if (per_task > 0 && per_gpu > 0) {
        return failure("--cpus-per-task and --cpus-per-gpu exclude each other");
    }
    const std::int64_t tasks = request.options.has("overcommit") ? 1 : request.tasks;
    request.cpus = std::max({tasks, tasks * per_task, request.gpus * per_gpu, least});
    return {};
}

Result<void> read_memory(Request& request) {
    const std::pair<const char*, std::int64_t> factors[] = {
        {"mem", 1},
        {"mem-per-cpu", std::min(request.cpus, kCountMax)},
        {"mem-per-gpu", request.gpus}
    };
    for (const auto& [name, factor] : factors) {
        if (!request.options.has(name)) {
            continue;
        }
        if (request.memory_mb) {
            return failure("--mem, --mem-per-cpu and --mem-per-gpu exclude each other");
        }
        NL_TRY_OR(const std::int64_t size, parse_memory(request.options.text(name)), "--{}", name);
        request.memory_mb = size * factor;
    }
    return {};
}

Result<void> read_schedule(Request& request) {
    const Options& options = request.options;
    NL_TRY_OR(request.time_limit, parse_time_limit(options.text("time", "0")), "--time");
    // A job always gets its whole time, which satisfies any minimum.
    NL_TRY_VOID_OR(parse_time_limit(options.text("time-min", "0")), "--time-min");
    NL_TRY_OR(request.dependencies, parse_dependencies(options.text("dependency")), "--dependency");
    if (options.has("array")) {
        NL_TRY_OR(request.array, parse_array(options.text("array")), "--array");
    }
    if (options.has("signal")) {
        NL_TRY_OR(request.warning, parse_warning_signal(options.text("signal")), "--signal");
    }
    return {};
}

/// Returns the name in lower case, with a space before and after each word.
std::string words_of_model(std::string_view name) {
    std::string out = " " + lower_case(name) + " ";
    std::ranges::replace_if(out, [](char c) { return c == '-' || c == '_' || c == '/'; }, ' ');
    return out;
}

/// Finds "NVIDIA A100-SXM4-40GB" for a100, but not "RTX A1000".
std::string find_gpu_model(const std::string& wanted, const std::vector<Node>& nodes) {
    for (const Node& node : nodes) {
        for (const auto& [model, count] : node.gpus) {
            if (!wanted.empty() && words_of_model(model).contains(words_of_model(wanted))) {
                return model;
            }
        }
    }
    return "";
}

std::string foreign_options(const Request& request, const Placement& placement) {
    const Options& options = request.options;
    std::vector<std::string> names;
    const std::vector<std::string> partitions = split_list(options.text("partition"));
    if (!partitions.empty() && std::ranges::count(partitions, placement.partition) == 0) {
        names.push_back("--partition=" + options.text("partition"));
    }
    for (const char* name :
         {"account", "qos", "constraint", "prefer", "nice", "mail-type", "mail-user"}) {
        if (options.has(name)) {
            names.push_back(fmt::format("--{}={}", name, options.text(name)));
        }
    }
    if (!request.gpu_model.empty() && placement.gpu_model.empty()) {
        names.push_back("the GPU model " + request.gpu_model);
    }
    return names.empty()
               ? ""
               : fmt::format(
                     "ignoring what this cluster does not have: {}", fmt::join(names, ", ")
                 );
}

/// Removes the nodes that have less than `wanted`, and fails if none is left.
Result<void> keep_nodes_with(
    std::vector<Node>& nodes,
    std::int64_t wanted,
    const std::function<std::int64_t(const Node&)>& amount,
    std::string_view unit,
    std::string_view option
) {
    const std::int64_t most = amount(std::ranges::max(nodes, {}, amount));
    if (most < wanted) {
        return failure(
            "no node can hold the job: it asks for {} {}, but at most {} are available: lower {}",
            wanted,
            unit,
            most,
            option
        );
    }
    std::erase_if(nodes, [&](const Node& node) { return amount(node) < wanted; });
    return {};
}

void add_option_variables(const Options& options, StringMap& out) {
    for (const char* name :
         {"cpus-per-task",
          "cpus-per-gpu",
          "ntasks-per-node",
          "gpus",
          "gpus-per-node",
          "gpus-per-task"}) {
        if (options.has(name)) {
            out["SLURM_" + upper_case(strings::replace_all(name, "-", "_"))] = options.text(name);
        }
    }
    for (const char* name : {"account", "qos", "dependency"}) {
        if (options.has(name)) {
            out["SLURM_JOB_" + upper_case(name)] = options.text(name);
        }
    }
    for (const auto& [name, variable] :
         {std::pair("mem-per-cpu", "SLURM_MEM_PER_CPU"),
          std::pair("mem-per-gpu", "SLURM_MEM_PER_GPU")}) {
        if (const auto size = parse_memory(options.text(name))) {
            out[variable] = std::to_string(*size);
        }
    }
}

}  // namespace

Result<Request> read_request(Options options) {
    NL_TRY_VOID(check_choices(options));
    Request out{.options = std::move(options)};
    for (const auto read :
         {read_nodes, read_tasks, read_gpus, read_cpus, read_memory, read_schedule}) {
        NL_TRY_VOID(read(out));
    }
    return out;
}

std::int64_t Node::gpu_count(std::string_view model) const {
    std::int64_t out = 0;
    for (const auto& [own_model, count] : gpus) {
        out += model.empty() || own_model == model ? count : 0;
    }
    return out;
}

std::string default_partition(const std::vector<Node>& nodes) {
    const auto local = std::ranges::find_if(nodes, &Node::is_local);
    if (local != nodes.end()) {
        return local->partition;
    }
    return nodes.empty() ? "default" : nodes.front().partition;
}

std::string choose_partition(const Request& request, const std::vector<Node>& nodes) {
    for (const std::string& name : split_list(request.options.text("partition"))) {
        if (std::ranges::count(nodes, name, &Node::partition) > 0) {
            return name;
        }
    }
    const auto named = std::ranges::find_first_of(nodes, request.nodes, {}, &Node::name);
    return named == nodes.end() ? default_partition(nodes) : named->partition;
}

Result<Placement> place(
    const Request& request, const std::string& partition, const std::vector<Node>& nodes
) {
    std::vector<Node> left = nodes;
    std::erase_if(left, [&](const Node& node) {
        return node.partition != partition ||
               std::ranges::count(request.excluded_nodes, node.name) > 0 ||
               (!request.nodes.empty() && std::ranges::count(request.nodes, node.name) == 0);
    });
    if (left.empty()) {
        return failure(
            "no node in the partition {} satisfies --nodelist and --exclude: see sinfo", partition
        );
    }
    Placement out{
        partition, request.cpus, request.memory_mb, find_gpu_model(request.gpu_model, left)
    };
    const auto gpus = [&](const Node& node) { return node.gpu_count(out.gpu_model); };
    NL_TRY_VOID(keep_nodes_with(left, request.gpus, gpus, "GPUs", "--gres or --gpus"));
    // Where services leave no whole core, a job can still share one.
    const auto cpus = [](const Node& node) { return std::max<std::int64_t>(node.cpus, 1); };
    NL_TRY_VOID(keep_nodes_with(left, out.cpus, cpus, "cores", "--cpus-per-task or --ntasks"));
    const std::int64_t memory_mb = out.memory_mb.value_or(0);
    NL_TRY_VOID(keep_nodes_with(left, memory_mb, &Node::memory_mb, "MiB of memory", "--mem"));
    // Only the largest node is certain to be full with these.
    const Node& largest = *std::ranges::max_element(left, {}, cpus);
    out.cpus = request.options.has("exclusive") ? cpus(largest) : out.cpus;
    if (out.memory_mb == 0) {
        out.memory_mb = largest.memory_mb;
    }
    out.warning = foreign_options(request, out);
    return out;
}

StringMap exported_variables(const Options& options, const StringMap& own) {
    const std::vector<std::string> entries = split_list(options.text("export", "ALL"));
    const auto is_all = [](const std::string& entry) { return upper_case(entry) == "ALL"; };
    StringMap out = own;
    if (std::ranges::none_of(entries, is_all)) {
        // What a login sets stays, and so does what Slurm's commands need inside the job.
        std::erase_if(out, [](const auto& variable) {
            const std::string& name = variable.first;
            return name != "HOME" && name != "USER" && name != "LOGNAME" && name != "SHELL" &&
                   !name.starts_with("SLURM") && !name.starts_with("NOMAD_");
        });
        out["PATH"] = "/usr/local/bin:/usr/bin:/bin";
    }
    for (const std::string& entry : entries) {
        const auto parts = strings::split(entry, "=", 2);
        if (parts.size() == 2 && !parts[0].empty()) {
            out[std::string(parts[0])] = parts[1];
        } else if (own.contains(entry)) {
            out[entry] = own.at(entry);
        }
    }
    return out;
}

StringMap request_variables(const Request& request, const Placement& placement) {
    const Options& options = request.options;
    StringMap out{
        {"SLURM_CLUSTER_NAME", kClusterName},
        {"SLURM_JOB_NAME", options.text("job-name")},
        {"SLURM_JOB_PARTITION", placement.partition},
        {"SLURM_TASKS_PER_NODE", std::to_string(request.tasks)},
    };
    out["SLURM_JOB_NUM_NODES"] = out["SLURM_NNODES"] = "1";
    out["SLURM_NODEID"] = out["SLURM_PROCID"] = out["SLURM_LOCALID"] = out["SLURM_GTIDS"] = "0";
    out["SLURM_CPUS_ON_NODE"] = out["SLURM_JOB_CPUS_PER_NODE"] = std::to_string(placement.cpus);
    add_option_variables(options, out);
    if (options.has("ntasks") || options.has("ntasks-per-node")) {
        out["SLURM_NTASKS"] = out["SLURM_NPROCS"] = std::to_string(request.tasks);
    }
    if (lower_case(options.text("open-mode")) == "append") {
        out["SLURM_OPEN_MODE"] = "a";
    }
    if (options.has("mem")) {
        out["SLURM_MEM_PER_NODE"] = std::to_string(placement.memory_mb.value_or(0));
    }
    if (request.gpus > 0) {
        out["SLURM_GPUS_ON_NODE"] = std::to_string(request.gpus);
    }
    if (request.array) {
        out["SLURM_ARRAY_TASK_MIN"] = std::to_string(request.array->indexes.front());
        out["SLURM_ARRAY_TASK_MAX"] = std::to_string(request.array->indexes.back());
        out["SLURM_ARRAY_TASK_STEP"] = std::to_string(request.array->step());
        out["SLURM_ARRAY_TASK_COUNT"] = std::to_string(request.array->indexes.size());
    }
    return out;
}

Result<Step> read_step(Options options, const StringMap& own) {
    for (const char* name : {"dependency", "hold", "signal"}) {
        if (options.has(name)) {
            return failure("--{} is not supported inside a job", name);
        }
    }
    const auto number_in = [&](const char* name) {
        return own.contains(name) ? parse_number(own.at(name)).value_or(0) : 0;
    };
    // A terminal serves one task.
    if (options.has("pty")) {
        options.set("ntasks", "1");
    }
    if (number_in("SLURM_NTASKS") > 0 && !options.has("ntasks-per-node")) {
        options.values.try_emplace("ntasks", own.at("SLURM_NTASKS"));
    }
    Step out{
        .variables = exported_variables(options, own), .job_cpus = number_in("SLURM_CPUS_ON_NODE")
    };
    NL_TRY(out.request, read_request(std::move(options)));
    const Request& request = out.request;
    const std::tuple<std::int64_t, std::int64_t, const char*> amounts[] = {
        {request.cpus, out.job_cpus, "cores"},
        {request.gpus, number_in("SLURM_GPUS_ON_NODE"), "GPUs"},
        {request.memory_mb.value_or(0), number_in("SLURM_MEM_PER_NODE"), "MiB of memory"}
    };
    for (const auto& [wanted, available, unit] : amounts) {
        if (available > 0 && wanted > available) {
            return failure("the step asks for {} {}, but its job has {}", wanted, unit, available);
        }
    }
    for (const char* name :
         {"SLURM_NTASKS", "SLURM_NPROCS", "SLURM_STEP_NUM_TASKS", "SLURM_STEP_TASKS_PER_NODE"}) {
        out.variables[name] = std::to_string(request.tasks);
    }
    out.variables["SLURM_STEP_NUM_NODES"] = "1";
    out.variables["SLURM_STEP_NODELIST"] =
        own.contains("SLURMD_NODENAME") ? own.at("SLURMD_NODENAME") : "";
    if (request.options.has("cpus-per-task")) {
        out.variables["SLURM_CPUS_PER_TASK"] = request.options.text("cpus-per-task");
    }
    return out;
}

std::string wrapped_script(std::string_view command) {
    return fmt::format("#!/bin/sh\n{}\n", command);
}

}  // namespace nl::slurm
