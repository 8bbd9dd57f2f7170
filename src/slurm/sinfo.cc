// The view of partitions and nodes: sinfo and `scontrol show node`.

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "slurm/columns.h"
#include "slurm/reports.h"

#include <algorithm>
#include <set>

namespace nl::slurm {
namespace {

/// Nodes that agree in all fields other than counts and lists.
struct NodeGroup {
    std::vector<Node> nodes{};
    std::string default_partition{};
    const LocalClock* clock{};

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

/// Lists each of the node's models with its number in `counts`.
std::string gpu_list(const Node& node, const Map<std::int64_t>& counts) {
    std::vector<std::string> models;
    for (const auto& entry : node.gpus) {
        const std::string name(strings::split(entry.first, "/").back());
        models.push_back(fmt::format(
            "gpu:{}:{}",
            strings::replace_all(lower_case(name), " ", "_"),
            counts.contains(entry.first) ? counts.at(entry.first) : 0
        ));
    }
    return models.empty() ? "(null)" : fmt::format("{}", fmt::join(models, ","));
}

std::string feature_list(const Node& node) {
    return node.features.empty() ? "(null)" : fmt::format("{}", fmt::join(node.features, ","));
}

bool is_unavailable(const Node& node) {
    return !node.is_up || node.is_draining;
}

std::string reason_of_node(const Node& node) {
    if (!node.is_up) {
        return "Not responding";
    }
    return node.reason.empty() ? "none" : node.reason;
}

std::string user_of_reason(Group group) {
    return group.first().reason_user.empty() ? "Unknown" : group.first().reason_user;
}

std::string time_limit_of_node(Group group) {
    return group.first().time_limit == 0 ? "infinite" : short_duration(group.first().time_limit);
}

std::string allocated_and_idle(Group group) {
    const std::string counts = usage_counts(group, false);
    return counts.substr(0, counts.find('/', counts.find('/') + 1));
}

struct NodeField {
    FieldName name;
    /// Null if the name has a constant.
    std::string (*value)(Group){};
    /// True if nodes with different values share a line.
    bool is_total{};
};

constexpr NodeField kNodeFields[] = {
    {{'a', "available", "AVAIL"}, [](Group) { return std::string("up"); }},
    {{'A', "nodeai", "NODES(A/I)"}, allocated_and_idle, true},
    {{'c', "cpus", "CPUS"}, [](Group g) { return std::to_string(g.first().cpus); }},
    {{'C', "cpusstate", "CPUS(A/I/O/T)"}, [](Group g) { return usage_counts(g, true); }, true},
    {{'D', "nodes", "NODES"}, [](Group g) { return std::to_string(g.nodes.size()); }, true},
    {{'E', "reason", "REASON"}, [](Group g) { return reason_of_node(g.first()); }},
    {{'F', "nodeaiot", "NODES(A/I/O/T)"}, [](Group g) { return usage_counts(g, false); }, true},
    {{'G', "gres", "GRES"}, [](Group g) { return gpu_list(g.first(), g.first().gpus); }},
    {{'H', "timestamp", "TIMESTAMP"}, [](Group g) { return g.clock->format(g.first().reason_time); }
    },
    {{'l', "time", "TIMELIMIT"}, time_limit_of_node},
    {{'L', "defaulttime", "DEFAULTTIME"}, time_limit_of_node},
    {{'m', "memory", "MEMORY"}, [](Group g) { return std::to_string(g.first().memory_mb); }},
    {{'n', "nodehost", "HOSTNAMES"}, [](Group g) { return g.first().name; }},
    {{'N', "nodelist", "NODELIST"}, node_names, true},
    {{'P', "partition", "PARTITION"}, marked_partition},
    {{'R', "partitionname", "PARTITION"}, [](Group g) { return g.first().partition; }},
    {{'t', "statecompact", "STATE"}, [](Group g) { return node_state(g.first()).second; }},
    {{'T', "statelong", "STATE"}, [](Group g) { return node_state(g.first()).first; }},
    {{'u', "user", "USER"}, user_of_reason},
    {{'U', "userlong", "USER"}, user_of_reason},
    {{0, "allocmem", "ALLOCMEM"}, [](Group g) { return std::to_string(g.first().used_memory_mb); }},
    {{0, "gresused", "GRES_USED"}, [](Group g) { return gpu_list(g.first(), g.first().used_gpus); }
    },
    {{'b', "features_act", "ACTIVE_FEATURES"}, [](Group g) { return feature_list(g.first()); }},
    {{'d', "disk", "TMP_DISK", "N/A"}},
    {{'e', "freemem", "FREE_MEM", "N/A"}},
    {{'f', "features", "AVAIL_FEATURES"}, [](Group g) { return feature_list(g.first()); }},
    {{'g', "groups", "GROUPS", "all"}},
    {{'h', "oversubscribe", "OVERSUBSCRIBE", "NO"}},
    {{'O', "cpusload", "CPU_LOAD", "N/A"}},
    {{'r', "root", "ROOT", "no"}},
    {{'s', "size", "JOB_SIZE", "1"}},
    {{'w', "weight", "WEIGHT", "1"}},
    {{'X', "sockets", "SOCKETS", "N/A"}},
    {{'Y', "cores", "CORES", "N/A"}},
    {{'z', "socketcorethread", "S:C:T", "N/A"}},
    {{'Z', "threads", "THREADS", "N/A"}},
};

constexpr std::string_view kRefusedNodeFields =
    "%B %I %M %S %V %all %o %p %v all allocnodes cluster comment extra maxcpuspernode nodeaddr "
    "port "
    "preemptmode priority priorityjobfactor prioritytier statecomplete version";

std::vector<FieldName> node_field_names() {
    std::vector<FieldName> out;
    std::ranges::transform(kNodeFields, std::back_inserter(out), &NodeField::name);
    return out;
}

/// Removes the nodes that --states, --dead, --responding and --list-reasons leave out.
Result<void> select_node_states(const Options& options, std::vector<Node>& nodes) {
    const std::vector<std::string> wanted = split_list(lower_case(options.text("states")));
    const auto known = strings::split(
        "all alloc allocated comp completing down drain drained draining drng fail idle maint mix "
        "mixed resv reserved unk unknown",
        " "
    );
    for (const std::string& word : wanted) {
        if (std::ranges::count(known, std::string_view(word)) == 0) {
            return failure("--states: \"{}\" is not a state such as idle, mix or drain", word);
        }
    }
    std::erase_if(nodes, [&](const Node& node) {
        const auto state = node_state(node);
        const bool has_state = std::ranges::any_of(wanted, [&](const std::string& word) {
            return word == "all" || word == state.first || word == state.second ||
                   (word == "drain" && node.is_draining);
        });
        return (!wanted.empty() && !has_state) || options.has(node.is_up ? "dead" : "responding") ||
               (options.has("list-reasons") && !is_unavailable(node) && node.reason.empty());
    });
    return {};
}

/// A node appears once more for each partition that is mapped to it. The jobs of a partition that
/// is only declared run in the default one, so asking for it shows those nodes.
void add_declared_partitions(const std::vector<std::string>& wanted, Cluster& cluster) {
    const std::vector<Node> nodes = cluster.nodes;
    const std::string usual = default_partition(nodes);
    for (const Node& node : nodes) {
        for (const std::string& name : node.mapped_partitions) {
            if (std::ranges::count(nodes, name, &Node::partition) == 0) {
                cluster.nodes.emplace_back(node).partition = name;
            }
        }
    }
    for (const std::string& name : cluster.partitions) {
        if (std::ranges::count(wanted, name) == 0 ||
            std::ranges::count(cluster.nodes, name, &Node::partition) > 0) {
            continue;
        }
        for (const Node& node : nodes) {
            if (node.partition == usual) {
                cluster.nodes.emplace_back(node).partition = name;
            }
        }
    }
}

std::string resources_of_node(std::int64_t cpus, std::int64_t memory_mb, std::int64_t gpus) {
    const std::string cards = gpus > 0 ? fmt::format(",gres/gpu={}", gpus) : "";
    return fmt::format("cpu={},mem={}{}", cpus, format_memory(memory_mb), cards);
}

const char* default_node_format(const Options& options) {
    if (options.has("list-reasons")) {
        return options.has("long") ? "%20E %12U %19H %6t %N" : "%20E %9u %19H %N";
    }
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
        if (field.value == nullptr) {
            out.emplace_back(field.name.constant);
        } else {
            out.push_back(has_totals || !field.is_total ? field.value(group) : "");
        }
    }
    return out;
}

}  // namespace

Result<std::string> print_sinfo(const Options& options, Cluster cluster, const LocalClock& clock) {
    if (!options.arguments.empty()) {
        return failure("\"{}\" is not an option: select nodes with --nodes", options.arguments[0]);
    }
    const std::vector<FieldName> fields = node_field_names();
    NL_TRY(const Layout layout, read_layout(options, default_node_format(options), fields));
    NL_TRY_OR(const auto names, expand_host_list(options.text("nodes")), "--nodes");
    const std::vector<std::string> partitions = split_list(options.text("partition"));
    std::vector<Node>& nodes = cluster.nodes;
    const std::string marked = default_partition(nodes);
    add_declared_partitions(partitions, cluster);
    NL_TRY_VOID(select_node_states(options, nodes));
    std::ranges::sort(nodes, {}, [](const Node& node) {
        return std::tie(node.partition, node.name);
    });
    std::vector<NodeGroup> groups;
    std::map<std::vector<std::string>, std::size_t> group_by_values;
    std::set<std::string> counted;
    for (const Node& node : nodes) {
        if ((!names.empty() && std::ranges::count(names, node.name) == 0) ||
            (!partitions.empty() && std::ranges::count(partitions, node.partition) == 0)) {
            continue;
        }
        std::vector<std::string> key = values_of({{node}, marked, &clock}, layout, false);
        key.push_back(options.has("Node") ? node.name : "");
        // Without a column for the partition, a node in several of them counts once.
        if (!counted.insert(fmt::format("{} {}", node.name, fmt::join(key, "\n"))).second &&
            !node.mapped_partitions.empty()) {
            continue;
        }
        const auto [place, is_new] = group_by_values.emplace(std::move(key), groups.size());
        if (is_new) {
            groups.push_back({{}, marked, &clock});
        }
        groups[place->second].nodes.push_back(node);
    }
    std::vector<std::vector<std::string>> rows;
    for (Group group : groups) {
        rows.push_back(values_of(group, layout, true));
    }
    return layout.print(std::move(rows), !options.has("noheader"));
}

std::vector<FieldSupport> sinfo_fields() {
    return classify_fields(node_field_names(), kRefusedNodeFields);
}

std::string show_node(const Node& node, const LocalClock& clock, bool is_one_line) {
    Node undrained = node;
    undrained.is_draining = false;
    const std::int64_t used_gpus = count_cards(node.used_gpus);
    const bool is_used = node.used_cpus > 0 || used_gpus > 0;
    std::vector<std::string> lines{
        "NodeName=" + node.name,
        fmt::format("CPUAlloc={0} CPUEfctv={1} CPUTot={1}", node.used_cpus, node.cpus),
        "AvailableFeatures=" + feature_list(node),
        "Gres=" + gpu_list(node, node.gpus),
        "GresUsed=" + gpu_list(node, node.used_gpus),
        "NodeHostName=" + node.name,
        fmt::format("RealMemory={} AllocMem={}", node.memory_mb, node.used_memory_mb),
        "State=" + upper_case(node_state(undrained).first) + (node.is_draining ? "+DRAIN" : ""),
        fmt::format(
            "Partitions={}{}{}",
            node.partition,
            node.mapped_partitions.empty() ? "" : ",",
            fmt::join(node.mapped_partitions, ",")
        ),
        "CfgTRES=" + resources_of_node(node.cpus, node.memory_mb, count_cards(node.gpus)),
        "AllocTRES=" +
            (is_used ? resources_of_node(node.used_cpus, node.used_memory_mb, used_gpus) : ""),
    };
    if (is_unavailable(node)) {
        const std::string origin =
            fmt::format(" [{}@{}]", node.reason_user, clock.format(node.reason_time));
        lines.push_back(
            "Reason=" + reason_of_node(node) + (node.reason_user.empty() ? "" : origin)
        );
    }
    return fmt::format(
        "{}\n{}", fmt::join(lines, is_one_line ? " " : "\n   "), is_one_line ? "" : "\n"
    );
}

}  // namespace nl::slurm
