#include "slurm/request.h"

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"

#include <algorithm>
#include <utility>

namespace nl::slurm {
namespace {

/// A product of three counts cannot overflow.
constexpr std::int64_t kCountMax = 1 << 20;

/// Options that take only some values. An empty value is written as a hyphen.
constexpr std::pair<std::string_view, std::string_view> kChoices[] = {
    {"begin", "now now+0"},
    {"exclusive", "-"},
    {"kill-on-bad-exit", "- 0 1"},
    {"kill-on-invalid-dep", "yes"},
    {"open-mode", "append truncate"},
    {"propagate", "- all as core cpu data fsize memlock nofile nproc rss stack"},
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
    if (options.has("licenses") && !options.directives.contains("licenses")) {
        return failure("--licenses={}: this cluster has no licences", options.text("licenses"));
    }
    return check_cluster_option(options);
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
        "{} asks for several nodes, but a job runs on one: ask for more cores of one node with "
        "--nodes=1 --ntasks=N, or split the work with --array",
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
    // Only the cluster can tell which names in an #SBATCH line are another site's.
    return options.directives.contains("nodelist") ? Result<void>()
                                                   : check_named_nodes(options, request.nodes);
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

Result<void> read_generic_resources(Request& request) {
    const Options& options = request.options;
    bool has_gpus = false;
    for (const std::string& entry : split_list(options.text("gres"))) {
        const bool has_prefix = entry.starts_with("gres:") || entry.starts_with("gres/");
        const auto parts =
            strings::split(std::string_view(entry).substr(has_prefix ? 5 : 0), ":", 2);
        if (lower_case(entry) == "none") {
            continue;
        }
        // Without its share of a GPU, a job would compute on the CPU.
        const bool needs_gpu = parts[0] == "gpu" || parts[0] == "mps" || parts[0] == "shard";
        if (!needs_gpu && options.directives.contains("gres")) {
            request.foreign_resources.push_back(entry);
            continue;
        }
        if (parts[0] != "gpu" || std::exchange(has_gpus, true)) {
            return failure(
                "--gres={} is not supported, only one kind of gpu", options.text("gres")
            );
        }
        NL_TRY_VOID_OR(add_gpus(parts.size() == 2 ? parts[1] : "1", 1, request), "--gres");
    }
    return {};
}

/// With a number of GPUs, these options determine the number of tasks, and the reverse.
Result<void> divide_gpus_among_tasks(Request& request) {
    const Options& options = request.options;
    const bool has_tasks = options.has("ntasks") || options.has("ntasks-per-node");
    NL_TRY(const std::int64_t sharing, count_of(options, "ntasks-per-gpu"));
    if (sharing > 0) {
        if (options.has("gpus-per-task") || (!has_tasks && request.gpus == 0)) {
            return failure("--ntasks-per-gpu needs --ntasks or --gpus, and no --gpus-per-task");
        }
        request.tasks = has_tasks ? request.tasks : std::min(request.gpus * sharing, kCountMax);
        request.gpus = std::max(request.gpus, (request.tasks + sharing - 1) / sharing);
        request.binding.tasks_per_gpu = sharing;
    } else if (options.has("gpus-per-task")) {
        Request one;
        NL_TRY_VOID_OR(add_gpus(options.text("gpus-per-task"), 1, one), "--gpus-per-task");
        if (!has_tasks && options.has("gpus") && one.gpus > 0) {
            request.tasks = std::max<std::int64_t>(request.gpus / one.gpus, 1);
        }
        NL_TRY_VOID(add_gpus(options.text("gpus-per-task"), request.tasks, request));
        request.binding.per_task = one.gpus;
    }
    return {};
}

Result<void> read_gpu_binding(Request& request) {
    const std::string given = request.options.text("gpu-bind");
    const std::string text = strings::replace_all(given, "verbose,", "");
    // All of a job's cards count as equally close to its cores.
    if (text.empty() || text == "closest" || text == "verbose") {
        return {};
    }
    const auto parts = strings::split(text, ":", 2);
    const std::int64_t count = parse_number(parts.back()).value_or(0);
    const bool has_count = count > 0 && count <= kCountMax;
    GpuBinding out;
    bool is_valid = text == "none";
    if (parts[0] == "per_task" || parts[0] == "single") {
        (parts[0] == "single" ? out.tasks_per_gpu : out.per_task) = count;
        is_valid = has_count;
    } else if (parts[0] == "map_gpu") {
        for (const std::string& card : split_list(parts.back())) {
            out.map.push_back(parse_number(card).value_or(-1));
        }
        is_valid = !out.map.empty() && std::ranges::min(out.map) >= 0;
    }
    if (!is_valid) {
        return failure(
            "--gpu-bind={} is not supported: use none, single:N, per_task:N or map_gpu:LIST", given
        );
    }
    request.binding = std::move(out);
    return {};
}

Result<void> read_gpus(Request& request) {
    const Options& options = request.options;
    NL_TRY_VOID(read_generic_resources(request));
    for (const std::string_view name : {"gpus", "gpus-per-node"}) {
        if (options.has(name)) {
            NL_TRY_VOID_OR(add_gpus(options.text(name), 1, request), "--{}", name);
        }
    }
    NL_TRY_VOID(divide_gpus_among_tasks(request));
    NL_TRY_VOID(read_gpu_binding(request));
    for (const char* name : {"cpus-per-gpu", "mem-per-gpu"}) {
        if (options.has(name) && request.gpus == 0) {
            return failure("--{} needs GPUs: add --gpus", name);
        }
    }
    return {};
}

/// A single task has nobody to talk to, so it needs no PMI.
Result<void> check_mpi(Request& request) {
    const std::string kind = lower_case(request.options.text("mpi", "none"));
    if (kind != "none" && (request.tasks > 1 || !kind.starts_with("pmi"))) {
        return failure(
            "--mpi={} is not supported: start several MPI tasks with mpirun",
            request.options.text("mpi")
        );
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

}  // namespace

Result<Request> read_request(Options options) {
    NL_TRY_VOID(check_choices(options));
    Request out{.options = std::move(options)};
    for (const auto read :
         {read_nodes, read_tasks, read_gpus, check_mpi, read_cpus, read_memory, read_schedule}) {
        NL_TRY_VOID(read(out));
    }
    return out;
}

Result<void> check_named_nodes(const Options& options, const std::vector<std::string>& nodes) {
    if (nodes.size() > 1 && options.text("nodes") != "1") {
        return several_nodes("--nodelist=" + options.text("nodelist"));
    }
    return {};
}

bool names_other_cluster(const Options& options) {
    const std::vector<std::string> names = split_list(options.text("clusters", "all"));
    return std::ranges::none_of(names, [](const std::string& name) {
        return name == "all" || name == "-1" || name == kClusterName;
    });
}

Result<void> check_cluster_option(const Options& options) {
    if (names_other_cluster(options) && !options.directives.contains("clusters")) {
        return failure("--clusters: the only cluster is {}", kClusterName);
    }
    return {};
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

std::string wrapped_script(std::string_view command) {
    return fmt::format("#!/bin/sh\n{}\n", command);
}

}  // namespace nl::slurm
