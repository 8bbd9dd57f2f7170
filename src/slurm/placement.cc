#include "slurm/placement.h"

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "slurm/features.h"

#include <algorithm>
#include <numeric>
#include <tuple>

namespace nl::slurm {
namespace {

std::vector<std::string> words_of_model(std::string_view name) {
    std::string spaced = lower_case(name);
    std::ranges::replace_if(spaced, [](char c) { return c == '-' || c == '_' || c == '/'; }, ' ');
    return split_list(strings::replace_all(spaced, " ", ","));
}

/// Returns true if adjacent words spell `wanted`, as "RTX 2080 Ti" spells 2080ti.
bool has_joined_words(const std::vector<std::string>& words, const std::string& wanted) {
    for (std::size_t first = 0; first < words.size(); ++first) {
        std::string joined;
        for (std::size_t i = first; i < words.size() && joined.size() < wanted.size(); ++i) {
            joined += words[i];
        }
        if (joined == wanted) {
            return true;
        }
    }
    return false;
}

/// "NVIDIA A100-SXM4-40GB" is an a100, an a100_40gb and an a100-40g, but "RTX A1000" is none.
bool is_variant_of(std::string_view model, std::string_view wanted) {
    const std::vector<std::string> words = words_of_model(model);
    return std::ranges::all_of(words_of_model(wanted), [&](const std::string& word) {
        return has_joined_words(words, word) || has_joined_words(words, word + "b") ||
               has_joined_words(words, word + "gb");
    });
}

/// All cards are variants of "".
Map<std::int64_t> variants_among(Map<std::int64_t> cards, std::string_view wanted) {
    std::erase_if(cards, [&](const auto& one) { return !is_variant_of(one.first, wanted); });
    return cards;
}

bool has_gpu_model(const Node& node, const std::string& wanted) {
    return !wanted.empty() && !variants_among(node.gpus, wanted).empty();
}

/// Takes up to `count` of the cards, with one request for each model.
std::vector<GpuRequest> requests_by_model(const Map<std::int64_t>& cards, std::int64_t count) {
    std::vector<GpuRequest> out;
    for (const auto& [model, available] : cards) {
        if (const std::int64_t taken = std::min(available, count); taken > 0) {
            out.push_back({{model}, taken});
            count -= taken;
        }
    }
    return out;
}

/// Each of the nodes has enough variants of the model.
std::vector<GpuRequest> request_gpus(
    std::int64_t count, const std::string& model, const std::vector<Node>& nodes
) {
    std::set<std::string> sufficient;
    for (const Node& node : nodes) {
        for (const auto& [variant, available] : variants_among(node.gpus, model)) {
            if (available >= count) {
                sufficient.insert(variant);
            }
        }
    }
    // The scheduler serves a request from one model, so a mixture must be spelled out.
    if (sufficient.empty()) {
        return requests_by_model(variants_among(nodes.front().gpus, model), count);
    }
    GpuRequest out{.count = count};
    if (!model.empty()) {
        out.models.assign(sufficient.begin(), sufficient.end());
    }
    return {out};
}

/// Where services leave no whole core, a job can still share one.
std::int64_t usable_cores(const Node& node) {
    return std::max<std::int64_t>(node.cpus, 1);
}

/// A job for a whole node is sized for the greatest of these, because it could not fill a larger
/// node. A node that takes no jobs would keep it waiting.
std::tuple<bool, std::int64_t, std::int64_t> size_of_node(const Node& node) {
    return {node.is_up && !node.is_draining, usable_cores(node), count_cards(node.exclusive_gpus)};
}

/// Asks for all cards of `largest`, or for as many of a node of the same size.
std::vector<GpuRequest> request_all_gpus(
    const Node& largest, const std::string& model, const std::vector<Node>& nodes
) {
    std::vector<GpuRequest> out = requests_by_model(largest.exclusive_gpus, INT64_MAX);
    if (out.size() != 1) {
        return out;
    }
    std::set<std::string> models{out[0].models[0]};
    for (const Node& node : nodes) {
        for (const auto& [variant, count] : variants_among(node.exclusive_gpus, model)) {
            if (size_of_node(node) == size_of_node(largest) && count == out[0].count) {
                models.insert(variant);
            }
        }
    }
    out[0].models.assign(models.begin(), models.end());
    return out;
}

/// Returns true for `--gres=none` and for a count of 0.
bool declines_gpus(const Request& request) {
    const Options& options = request.options;
    const std::string gres = lower_case(options.text("gres"));
    return request.gpus == 0 && (gres == "none" || gres.contains("gpu") || options.has("gpus") ||
                                 options.has("gpus-per-node"));
}

/// Returns true if a node without free cards is otherwise as large as `largest`.
bool has_equal_without_gpus(const Node& largest, const std::vector<Node>& nodes) {
    auto size = size_of_node(largest);
    std::get<2>(size) = 0;
    return std::ranges::count(nodes, size, size_of_node) > 0;
}

bool is_in_mapped_partition(const Node& node, const std::string& name) {
    return std::ranges::count(node.mapped_partitions, name) > 0;
}

bool is_mapped_partition(const Cluster& cluster, const std::string& name) {
    return std::ranges::any_of(cluster.nodes, [&](const Node& node) {
        return is_in_mapped_partition(node, name);
    });
}

std::set<std::string> declared_features(const Cluster& cluster) {
    std::set<std::string> out;
    for (const Node& node : cluster.nodes) {
        out.insert(node.features.begin(), node.features.end());
    }
    return out;
}

/// Returns the first of the request's partitions that is a pool, mapped or declared, or "".
std::string known_partition(const Request& request, const Cluster& cluster) {
    for (const std::string& name : split_list(request.options.text("partition"))) {
        if (std::ranges::count(cluster.nodes, name, &Node::partition) > 0 ||
            std::ranges::count(cluster.partitions, name) > 0 ||
            is_mapped_partition(cluster, name)) {
            return name;
        }
    }
    return "";
}

std::string foreign_options(const Request& request, const Cluster& cluster, bool has_model) {
    const Options& options = request.options;
    const bool has_partition = !split_list(options.text("partition")).empty();
    const std::set<std::string> declared = declared_features(cluster);
    std::vector<std::string> foreign_features = features_in(options.text("constraint"));
    const bool has_feature = std::erase_if(foreign_features, [&](const std::string& name) {
                                 return declared.contains(name);
                             }) > 0;
    const std::pair<const char*, bool> candidates[] = {
        {"partition", has_partition && known_partition(request, cluster).empty()},
        {"account", std::ranges::count(cluster.accounts, options.text("account")) == 0},
        {"qos", true},
        {"constraint", !has_feature},
        {"prefer", true},
        {"nice", true},
        {"priority", true},
        {"mail-type", true},
        {"mail-user", true},
        {"licenses", true},
        {"tmp", true},
        {"clusters", names_other_cluster(options)},
        {"nodelist", !request.nodes.empty() && named_nodes(request, cluster).empty()},
    };
    std::vector<std::string> names;
    for (const auto& [name, is_foreign] : candidates) {
        if (is_foreign && options.has(name)) {
            names.push_back(fmt::format("--{}={}", name, options.text(name)));
        }
    }
    for (const std::string& name : has_feature ? foreign_features : std::vector<std::string>()) {
        names.push_back("the feature " + name);
    }
    for (const std::string& resource : request.foreign_resources) {
        names.push_back("--gres=" + resource);
    }
    if (!request.gpu_model.empty() && !has_model) {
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
          "ntasks-per-gpu",
          "gpu-bind",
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

std::int64_t count_cards(const Map<std::int64_t>& cards) {
    std::int64_t out = 0;
    for (const auto& entry : cards) {
        out += entry.second;
    }
    return out;
}

std::int64_t Placement::gpu_count() const {
    std::int64_t out = 0;
    for (const GpuRequest& one : gpus) {
        out += one.count;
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

std::vector<std::string> named_nodes(const Request& request, const Cluster& cluster) {
    std::vector<std::string> out = request.nodes;
    if (request.options.directives.contains("nodelist")) {
        std::erase_if(out, [&](const std::string& name) {
            return std::ranges::count(cluster.nodes, name, &Node::name) == 0;
        });
    }
    return out;
}

std::vector<std::string> unselected_nodes(const Request& request, const Cluster& cluster) {
    std::vector<std::string> mapped = split_list(request.options.text("partition"));
    const bool names_pool =
        std::ranges::find_first_of(cluster.nodes, mapped, {}, &Node::partition) !=
        cluster.nodes.end();
    std::erase_if(mapped, [&](const std::string& name) {
        return names_pool || !is_mapped_partition(cluster, name);
    });
    const std::set<std::string> declared = declared_features(cluster);
    std::vector<std::string> out;
    for (const Node& node : cluster.nodes) {
        const bool is_in_partition =
            mapped.empty() ||
            std::ranges::find_first_of(mapped, node.mapped_partitions) != mapped.end();
        if (!is_in_partition ||
            !satisfies_constraint(request.options.text("constraint"), node.features, declared)
                 .value_or(true)) {
            out.push_back(node.name);
        }
    }
    return out;
}

std::string choose_partition(const Request& request, const Cluster& cluster) {
    for (const std::string& name : split_list(request.options.text("partition"))) {
        if (std::ranges::count(cluster.nodes, name, &Node::partition) > 0) {
            return name;
        }
    }
    std::vector<Node> nodes = cluster.nodes;
    std::erase_if(nodes, [unselected = unselected_nodes(request, cluster)](const Node& node) {
        return std::ranges::count(unselected, node.name) > 0;
    });
    const auto named = std::ranges::find_first_of(nodes, request.nodes, {}, &Node::name);
    if (named != nodes.end()) {
        return named->partition;
    }
    std::string usual = default_partition(cluster.nodes);
    if (!nodes.empty() && std::ranges::count(nodes, usual, &Node::partition) == 0) {
        usual = nodes.front().partition;
    }
    std::string with_model;
    for (const Node& node : nodes) {
        if (has_gpu_model(node, request.gpu_model) && with_model != usual) {
            with_model = node.partition;
        }
    }
    return with_model.empty() ? usual : with_model;
}

Result<Placement> place(
    const Request& request, const std::string& partition, const Cluster& cluster
) {
    const std::vector<std::string> named = named_nodes(request, cluster);
    NL_TRY_VOID(check_named_nodes(request.options, named));
    std::vector<Node> left = cluster.nodes;
    std::erase_if(left, [&](const Node& node) {
        return !node.is_usable || node.partition != partition ||
               std::ranges::count(request.excluded_nodes, node.name) > 0 ||
               (!named.empty() && std::ranges::count(named, node.name) == 0);
    });
    if (left.empty()) {
        return failure(
            "no node in the partition {} satisfies --nodelist and --exclude: see sinfo", partition
        );
    }
    std::erase_if(left, [unselected = unselected_nodes(request, cluster)](const Node& node) {
        return std::ranges::count(unselected, node.name) > 0;
    });
    if (left.empty()) {
        return failure(
            "no node satisfies --partition and --constraint with the other options: see sinfo -N "
            "-o '%N %P %f'"
        );
    }
    const bool has_model = std::ranges::any_of(cluster.nodes, [&](const Node& node) {
        return has_gpu_model(node, request.gpu_model);
    });
    const std::string model = has_model ? request.gpu_model : "";
    const auto gpus = [&](const Node& node) {
        return count_cards(variants_among(node.gpus, model));
    };
    const std::string kind = has_model ? "GPUs of the model " + model : "GPUs";
    NL_TRY_VOID(keep_nodes_with(left, request.gpus, gpus, kind, "--gres or --gpus"));
    NL_TRY_VOID(
        keep_nodes_with(left, request.cpus, usable_cores, "cores", "--cpus-per-task or --ntasks")
    );
    const std::int64_t memory_mb = request.memory_mb.value_or(0);
    NL_TRY_VOID(keep_nodes_with(left, memory_mb, &Node::memory_mb, "MiB of memory", "--mem"));
    std::string asked = known_partition(request, cluster);
    for (const std::string& name : split_list(request.options.text("partition"))) {
        // A declared name that precedes a mapped one has selected nothing.
        asked = !is_mapped_partition(cluster, asked) && asked != partition &&
                        is_mapped_partition(cluster, name)
                    ? name
                    : asked;
    }
    const bool is_declared =
        !asked.empty() && std::ranges::count(cluster.nodes, asked, &Node::partition) == 0;
    Placement out{
        .partition = partition,
        .partition_name = is_declared ? asked : partition,
        .cpus = request.cpus,
        .memory_mb = request.memory_mb,
        .warning = foreign_options(request, cluster, has_model)
    };
    if (request.gpus > 0) {
        out.gpus = request_gpus(request.gpus, model, left);
    }
    const Node& largest = *std::ranges::max_element(left, {}, size_of_node);
    if (out.memory_mb == 0) {
        out.memory_mb = largest.memory_mb;
    }
    if (request.options.has("exclusive")) {
        out.cpus = usable_cores(largest);
        // Otherwise the job waits until the cards that it has asked for are free.
        const bool has_enough =
            count_cards(variants_among(largest.exclusive_gpus, model)) >= request.gpus;
        // Cards that the job has not asked for must not keep it off such a node.
        const bool fits_without = request.gpus == 0 && has_equal_without_gpus(largest, left);
        if (has_enough && !declines_gpus(request) && !fits_without) {
            out.gpus = request_all_gpus(largest, model, left);
        }
    }
    return out;
}

StringMap request_variables(const Request& request, const Placement& placement) {
    const Options& options = request.options;
    StringMap out{
        {"SLURM_CLUSTER_NAME", kClusterName},
        {"SLURM_JOB_NAME", options.text("job-name")},
        {"SLURM_JOB_PARTITION", placement.partition_name},
        {"SLURM_TASKS_PER_NODE", std::to_string(request.tasks)},
    };
    out["SLURM_JOB_NUM_NODES"] = out["SLURM_NNODES"] = "1";
    out["SLURM_NODEID"] = out["SLURM_PROCID"] = out["SLURM_LOCALID"] = out["SLURM_GTIDS"] = "0";
    out["SLURM_CPUS_ON_NODE"] = out["SLURM_JOB_CPUS_PER_NODE"] = std::to_string(placement.cpus);
    add_option_variables(options, out);
    if (options.has("ntasks") || options.has("ntasks-per-node") || request.tasks > 1) {
        out["SLURM_NTASKS"] = out["SLURM_NPROCS"] = std::to_string(request.tasks);
    }
    if (lower_case(options.text("open-mode")) == "append") {
        out["SLURM_OPEN_MODE"] = "a";
    }
    if (options.has("mem")) {
        out["SLURM_MEM_PER_NODE"] = std::to_string(placement.memory_mb.value_or(0));
    }
    if (options.has("overcommit")) {
        out["SLURM_OVERCOMMIT"] = "1";
    }
    if (const std::int64_t gpus = placement.gpu_count(); gpus > 0) {
        std::vector<std::int64_t> numbers(static_cast<std::size_t>(gpus));
        std::iota(numbers.begin(), numbers.end(), 0);
        out["SLURM_GPUS_ON_NODE"] = std::to_string(gpus);
        out["SLURM_JOB_GPUS"] = fmt::format("{}", fmt::join(numbers, ","));
        // As in Slurm, the steps of an exclusive job see only as many cards as it has asked for.
        if (request.gpus > 0 && request.gpus < gpus) {
            out["SLURM_REQUESTED_GPUS"] = std::to_string(request.gpus);
        }
    }
    if (request.array) {
        out["SLURM_ARRAY_TASK_MIN"] = std::to_string(request.array->indexes.front());
        out["SLURM_ARRAY_TASK_MAX"] = std::to_string(request.array->indexes.back());
        out["SLURM_ARRAY_TASK_STEP"] = std::to_string(request.array->step());
        out["SLURM_ARRAY_TASK_COUNT"] = std::to_string(request.array->indexes.size());
    }
    return out;
}

}  // namespace nl::slurm
