// The view of partitions and nodes: sinfo.

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "slurm/columns.h"
#include "slurm/reports.h"

#include <algorithm>

namespace nl::slurm {
namespace {

/// Nodes that agree in all fields other than counts and lists.
struct NodeGroup {
    std::vector<Node> nodes{};
    std::string default_partition{};

    const Node& first() const { return nodes.front(); }
};
using Group = const NodeGroup&;

/// Returns the state's name and its abbreviation.
std::pair<std::string, std::string> node_state(const Node& node) {
    if (!node.is_up) {
        return {"down", "down"};
    }
    if (node.is_draining) {
        return {node.used_cpus > 0 ? "draining" : "drained", node.used_cpus > 0 ? "drng" : "drain"};
    }
    if (node.used_cpus == 0) {
        return {"idle", "idle"};
    }
    const bool is_full = node.used_cpus >= node.cpus;
    return {is_full ? "allocated" : "mixed", is_full ? "alloc" : "mix"};
}

/// Returns allocated/idle/other/total.
std::string usage_counts(Group group, bool counts_cpus) {
    std::int64_t used = 0;
    std::int64_t other = 0;
    std::int64_t total = 0;
    for (const Node& node : group.nodes) {
        const std::int64_t size = counts_cpus ? node.cpus : 1;
        const std::int64_t busy = std::min(node.used_cpus, size);
        used += busy;
        other += !node.is_up || node.is_draining ? size - busy : 0;
        total += size;
    }
    return fmt::format("{}/{}/{}/{}", used, total - used - other, other, total);
}

std::string node_names(Group group) {
    std::vector<std::string> names;
    std::ranges::transform(group.nodes, std::back_inserter(names), &Node::name);
    return fmt::format("{}", fmt::join(names, ","));
}

std::string marked_partition(Group group) {
    return group.first().partition +
           (group.first().partition == group.default_partition ? "*" : "");
}

std::string gpus_of_node(Group group) {
    std::vector<std::string> models;
    for (const auto& [model, count] : group.first().gpus) {
        const std::string name(strings::split(model, "/").back());
        models.push_back(
            fmt::format("gpu:{}:{}", strings::replace_all(lower_case(name), " ", "_"), count)
        );
    }
    return models.empty() ? "(null)" : fmt::format("{}", fmt::join(models, ","));
}

struct NodeField {
    FieldName name;
    std::string (*value)(Group);
    /// True if nodes with different values share a line.
    bool is_total{};
};

constexpr NodeField kNodeFields[] = {
    {{'a', "available", "AVAIL"}, [](Group) { return std::string("up"); }},
    {{'c', "cpus", "CPUS"}, [](Group g) { return std::to_string(g.first().cpus); }},
    {{'C', "cpusstate", "CPUS(A/I/O/T)"}, [](Group g) { return usage_counts(g, true); }, true},
    {{'D', "nodes", "NODES"}, [](Group g) { return std::to_string(g.nodes.size()); }, true},
    {{'f', "features", "AVAIL_FEATURES"}, [](Group) { return std::string("(null)"); }},
    {{'F', "nodeaiot", "NODES(A/I/O/T)"}, [](Group g) { return usage_counts(g, false); }, true},
    {{'G', "gres", "GRES"}, gpus_of_node},
    {{'l', "time", "TIMELIMIT"},
     [](Group g) {
         return g.first().time_limit == 0 ? "infinite" : short_duration(g.first().time_limit);
     }},
    {{'m', "memory", "MEMORY"}, [](Group g) { return std::to_string(g.first().memory_mb); }},
    {{'n', "nodehost", "HOSTNAMES"}, [](Group g) { return g.first().name; }},
    {{'N', "nodelist", "NODELIST"}, node_names, true},
    {{'P', "partition", "PARTITION"}, marked_partition},
    {{'R', "partitionname", "PARTITION"}, [](Group g) { return g.first().partition; }},
    {{'t', "statecompact", "STATE"}, [](Group g) { return node_state(g.first()).second; }},
    {{'T', "statelong", "STATE"}, [](Group g) { return node_state(g.first()).first; }},
};

const char* default_node_format(const Options& options) {
    if (options.has("summarize")) {
        return "%#P %.5a %.10l %.16F %N";
    }
    if (options.has("Node")) {
        return options.has("long") ? "%#N %.6D %#P %.11T %.4c %.6m %G" : "%#N %.6D %#P %6t";
    }
    return options.has("long") ? "%#P %.5a %.10l %.6D %.11T %N" : "%#P %.5a %.10l %.6D %.6t %N";
}

std::vector<std::string> values_of(Group group, const Layout& layout, bool has_totals) {
    std::vector<std::string> out;
    for (const Column& column : layout.columns) {
        const NodeField& field = kNodeFields[column.field];
        out.push_back(has_totals || !field.is_total ? field.value(group) : "");
    }
    return out;
}

}  // namespace

Result<std::string> print_sinfo(const Options& options, std::vector<Node> nodes) {
    if (!options.arguments.empty()) {
        return failure("\"{}\" is not an option: select nodes with --nodes", options.arguments[0]);
    }
    std::vector<FieldName> fields;
    std::ranges::transform(kNodeFields, std::back_inserter(fields), &NodeField::name);
    NL_TRY(const Layout layout, read_layout(options, default_node_format(options), fields));
    NL_TRY_OR(const auto names, expand_host_list(options.text("nodes")), "--nodes");
    const std::vector<std::string> partitions = split_list(options.text("partition"));
    const std::string marked = default_partition(nodes);
    std::ranges::sort(nodes, {}, [](const Node& node) {
        return std::tie(node.partition, node.name);
    });
    std::vector<NodeGroup> groups;
    std::map<std::vector<std::string>, std::size_t> group_by_values;
    for (const Node& node : nodes) {
        if ((!names.empty() && std::ranges::count(names, node.name) == 0) ||
            (!partitions.empty() && std::ranges::count(partitions, node.partition) == 0)) {
            continue;
        }
        std::vector<std::string> key = values_of({{node}, marked}, layout, false);
        key.push_back(options.has("Node") ? node.name : "");
        const auto [place, is_new] = group_by_values.emplace(std::move(key), groups.size());
        if (is_new) {
            groups.push_back({{}, marked});
        }
        groups[place->second].nodes.push_back(node);
    }
    std::vector<std::vector<std::string>> rows;
    for (Group group : groups) {
        rows.push_back(values_of(group, layout, true));
    }
    return layout.print(std::move(rows), !options.has("noheader"));
}

}  // namespace nl::slurm
