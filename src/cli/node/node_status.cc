#include "cli/context.h"
#include "cli/output/page_link.h"
#include "cli/output/product_version.h"
#include "cli/output/tables.h"
#include "cli/output/verdict_view.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <cmath>
#include "cli/output/problem_view.h"

namespace nl::cli {

namespace {

constexpr std::uint64_t kMiB = 1024 * 1024;

std::string mib(std::int64_t count) {
    return binary_size(static_cast<std::uint64_t>(std::max<std::int64_t>(count, 0)) * kMiB);
}

std::string bytes_text(double bytes) {
    return binary_size(bytes < 0 ? 0 : static_cast<std::uint64_t>(bytes));
}

std::string keys(const Value::Map& map) {
    std::vector<std::string> names;
    for (const auto& [name, value] : map) {
        names.push_back(name);
    }
    return join(names, ",");
}

std::string healthy_drivers(Doc node) {
    std::vector<std::string> names;
    for (const auto& [name, info] : node["Drivers"].map()) {
        if (Doc(info)["Detected"].flag()) {
            names.push_back(Doc(info)["Healthy"].flag() ? name : name + " (unhealthy)");
        }
    }
    return join(names, ",");
}

/// Drivers that run here, as their attributes say.
std::string usable_drivers(Doc node) {
    std::vector<std::string> names;
    for (const auto& [key, value] : node["Attributes"].map()) {
        constexpr std::string_view kPrefix = "driver.";
        if (key.starts_with(kPrefix) && key.find('.', kPrefix.size()) == std::string::npos &&
            Doc(value).text() == "1") {
            names.push_back(key.substr(kPrefix.size()));
        }
    }
    return join(names, ",");
}

std::string drain_words(const Context& context, Doc node) {
    const Doc strategy = node["DrainStrategy"];
    if (strategy.is_null() && !node["PlannedDrain"].is_null()) {
        return "false; planned for " + context.time(node["PlannedDrain"]["StartedAt"]);
    }
    if (strategy.is_null()) {
        return node["Drain"].flag_text();
    }
    const WallTime forced = read_time(strategy["ForceDeadline"]);
    std::string out = "true; ";
    if (strategy["Deadline"].integer() < 0) {
        out += "force drain";
    } else {
        out += forced.unix_ns <= 0 ? "no deadline" : context.time(forced) + " deadline";
    }
    return out + (strategy["IgnoreSystemJobs"].flag() ? "; ignoring system jobs" : "");
}

/// The names of the CSI volumes that groups of these allocations ask for.
std::string csi_volumes(const Value::List& running) {
    std::vector<std::string> names;
    for (const Value& item : running) {
        const Doc group = job_group(Doc(item)["Job"], Doc(item)["TaskGroup"].text());
        for (const auto& [name, volume] : group["Volumes"].map()) {
            if (Doc(volume)["Type"].text() == "csi") {
                names.push_back(Doc(volume)["Name"].text());
            }
        }
    }
    std::ranges::sort(names);
    return join(names, ",");
}

class NodeStatus {
public:
    NodeStatus(Context& context, Api& api, Doc node)
        : context_(context), api_(api), node_(node), verbose_(context.on("verbose")) {}

    Result<int> show() {
        const std::string id = node_["ID"].text();
        NL_TRY_OR(
            const Value allocations,
            api_.get({"node", id, "allocations"}),
            "Error querying node allocations"
        );
        for (const Value& alloc : Doc(allocations).list()) {
            if (Doc(alloc)["ClientStatus"].text() == "running") {
                running_.push_back(alloc);
            }
        }
        if (context_.on("short")) {
            Pairs short_pairs = pairs();
            add_volumes(short_pairs);
            short_pairs.emplace_back("Drivers", usable_drivers(node_));
            context_.ui().line(key_values(short_pairs));
            show_verdict(context_, api_, "node", id);
        } else {
            show_details(id);
        }
        const Value team = has_faulty_mounts(node_) ? api_.get_for_display({"submitter", "settings"}) : Value();
        if (const auto problems = problems_of_node(node_, allocations, team); !problems.empty()) {
            context_.ui().section("Problems");
            print_problems(context_.ui(), problems);
        }
        context_.ui().section("Allocations");
        context_.ui().line(
            allocation_table(context_, Doc(allocations).list(), {}, VerboseColumns::WithoutNodeName)
        );
        if (verbose_) {
            show_map("Attributes", node_["Attributes"]);
            show_map("Meta", node_["Meta"]);
        }
        show_page_link(context_, api_, "/clients/" + id, "View client details and metrics");
        return 0;
    }

private:
    void show_details(const std::string& id) {
        Value stats;
        if (auto answer = api_.probe({"client", "stats"}, {{"node_id", id}})) {
            stats = std::move(*answer);
        } else {
            context_.line("");
            context_.error("error fetching node stats: {}", answer.error().message);
        }
        Pairs basic = pairs();
        if (!stats.is_null()) {
            basic.emplace_back("Uptime", to_string(seconds(Doc(stats)["Uptime"].integer())));
        }
        if (!verbose_) {
            add_volumes(basic);
            basic.emplace_back("Driver Status", healthy_drivers(node_));
        }
        context_.ui().line(key_values(basic));
        show_verdict(context_, api_, "node", id);
        if (verbose_) {
            show_volumes();
            show_drivers();
        }
        show_events();
        show_allocated();
        show_use(stats);
        if (context_.on("stats") && !stats.is_null()) {
            show_stats(stats);
        }
    }

    Pairs pairs() const {
        return {
            {"ID", node_["ID"].text()},
            {"Name", node_["Name"].text()},
            {"Node Pool", node_["NodePool"].text()},
            {"Class", node_["NodeClass"].text()},
            {"DC", node_["Datacenter"].text()},
            {"Drain", drain_words(context_, node_)},
            {"Eligibility", node_["SchedulingEligibility"].text()},
            {"Status", node_["Status"].text()},
            {"CSI Controllers", keys(node_["CSIControllerPlugins"].map())},
            {"CSI Drivers", keys(node_["CSINodePlugins"].map())},
        };
    }

    void add_volumes(Pairs& out) const {
        out.emplace_back("Host Volumes", keys(node_["HostVolumes"].map()));
        out.emplace_back("Host Networks", keys(node_["HostNetworks"].map()));
        out.emplace_back("CSI Volumes", csi_volumes(running_));
    }

    /// Volumes and networks of the host with what is behind their names.
    void show_volumes() const {
        std::vector<Row> volumes{{"Name", "ReadOnly", "Source"}};
        for (const auto& [name, value] : node_["HostVolumes"].map()) {
            volumes.push_back({name, Doc(value)["ReadOnly"].flag_text(), Doc(value)["Path"].text()}
            );
        }
        std::vector<Row> networks{{"Name", "CIDR", "Interface", "ReservedPorts"}};
        for (const auto& [name, value] : node_["HostNetworks"].map()) {
            const Doc one(value);
            networks.push_back(
                {name, one["CIDR"].text(), one["Interface"].text(), one["ReservedPorts"].text()}
            );
        }
        for (const auto& [title, rows] :
             {std::pair("Host Volumes", &volumes), std::pair("Host Networks", &networks)}) {
            if (rows->size() > 1) {
                context_.ui().section(title);
                context_.ui().line(table(*rows));
            }
        }
        if (!csi_volumes(running_).empty()) {
            show_csi_volumes();
        }
    }

    void show_csi_volumes() const {
        const Query query{{"type", "csi"}, {"node_id", node_["ID"].text()}, {"namespace", "*"}};
        const Value volumes = api_.get_for_display({"volumes"}, query);
        if (Doc(volumes).list().empty()) {
            return;
        }
        context_.ui().section("CSI Volumes");
        context_.ui().line(table_of(
            Doc(volumes).list(),
            {{"ID", "ID"},
             {"Name", "Name"},
             {"Namespace", "Namespace"},
             {"Plugin ID", "PluginID"},
             {"Schedulable", "Schedulable", &Doc::flag_text},
             {"Provider", "Provider"},
             {"Access Mode", "AccessMode"}}
        ));
    }

    void show_drivers() const {
        std::vector<Row> rows{{"Driver", "Detected", "Healthy", "Message", "Time"}};
        for (const auto& [name, value] : node_["Drivers"].map()) {
            const Doc info(value);
            rows.push_back(
                {name,
                 info["Detected"].flag_text(),
                 info["Healthy"].flag_text(),
                 info["HealthDescription"].text(),
                 context_.time(info["UpdateTime"])}
            );
        }
        context_.ui().section("Drivers");
        context_.ui().line(table(rows));
    }

    void show_events() const {
        Row title{"Time", "Subsystem", "Message"};
        if (verbose_) {
            title.emplace_back("Details");
        }
        std::vector<Row> rows{std::move(title)};
        const Value::List& events = node_["Events"].list();
        for (auto item = events.rbegin(); item != events.rend(); ++item) {
            const Doc event(*item);
            const std::string driver = event["Details"]["driver"].text();
            Row row{
                context_.time(event["Timestamp"]),
                driver.empty() ? event["Subsystem"].text() : "Driver: " + driver,
                event["Message"].text()
            };
            if (verbose_) {
                std::vector<std::string> details;
                for (const auto& [key, value] : event["Details"].map()) {
                    details.push_back(fmt::format("{}: {}", key, Doc(value).text()));
                }
                row.push_back(join(details, ", "));
            }
            rows.push_back(std::move(row));
        }
        context_.ui().section("Node Events");
        context_.ui().line(table(rows));
    }

    struct Totals {
        std::int64_t cpu{0};
        std::int64_t memory{0};
        std::int64_t disk{0};
    };

    /// What can be given out: all there is without what the node keeps for itself.
    Totals totals() const {
        const Doc all = node_["NodeResources"];
        const Doc kept = node_["ReservedResources"];
        return {
            .cpu = all["Cpu"]["CpuShares"].integer() - kept["Cpu"]["CpuShares"].integer(),
            .memory = all["Memory"]["MemoryMB"].integer() - kept["Memory"]["MemoryMB"].integer(),
            .disk = all["Disk"]["DiskMB"].integer() - kept["Disk"]["DiskMB"].integer()
        };
    }

    void show_allocated() const {
        Totals used;
        for (const Value& item : running_) {
            const Doc resources = Doc(item)["AllocatedResources"];
            used.disk += resources["Shared"]["DiskMB"].integer();
            for (const auto& [task, one] : resources["Tasks"].map()) {
                const Doc cpu = Doc(one)["Cpu"];
                used.cpu += cpu["CpuShares"].integer() + cpu["ItemCores"]["CPUShares"].integer();
                used.memory += Doc(one)["Memory"]["MemoryMB"].integer();
            }
        }
        const Totals all = totals();
        const std::int64_t most = node_["NodeMaxAllocs"].integer();
        context_.ui().section("Allocated Resources");
        context_.ui().line(table(
            {{"CPU", "Memory", "Disk", "Alloc Count"},
             {fmt::format("{}/{} MHz", used.cpu, all.cpu),
              fmt::format("{}/{}", mib(used.memory), mib(all.memory)),
              fmt::format("{}/{}", mib(used.disk), mib(all.disk)),
              fmt::format("{}{}", running_.size(), most == 0 ? "" : fmt::format("/{}", most))}}
        ));
    }

    void show_use(Doc stats) const {
        show_use_of_allocations();
        if (stats.is_null()) {
            context_.line("");
            context_.ui().error("error fetching node stats: actual resource usage not present");
            return;
        }
        const std::string device = node_["Attributes"]["unique.storage.volume"].text();
        std::string disk = fmt::format("({})", device);
        for (const Value& item : stats["DiskStats"].list()) {
            if (Doc(item)["Device"].text() == device) {
                disk = fmt::format(
                    "{}/{}",
                    bytes_text(Doc(item)["Used"].number()),
                    bytes_text(Doc(item)["Size"].number())
                );
            }
        }
        context_.ui().section("Host Resource Utilization");
        context_.ui().line(table(
            {{"CPU", "Memory", "Disk"},
             {fmt::format(
                  "{:.0f}/{} MHz",
                  std::floor(stats["CPUTicksConsumed"].number()),
                  node_["NodeResources"]["Cpu"]["CpuShares"].integer()
              ),
              fmt::format(
                  "{}/{}",
                  bytes_text(stats["Memory"]["Used"].number()),
                  bytes_text(stats["Memory"]["Total"].number())
              ),
              disk}}
        ));
    }

    void show_use_of_allocations() const {
        double cpu = 0;
        double memory = 0;
        for (const Value& item : running_) {
            const Value use = api_.get_for_display({"client", "allocation", Doc(item)["ID"].text(), "stats"});
            if (use.is_null()) {
                return;
            }
            const Doc resources = Doc(use)["ResourceUsage"];
            const double usage = resources["MemoryStats"]["Usage"].number();
            cpu += resources["CpuStats"]["TotalTicks"].number();
            memory += usage > 0 ? usage : resources["MemoryStats"]["RSS"].number();
        }
        const Totals all = totals();
        context_.ui().section("Allocation Resource Utilization");
        context_.ui().line(table(
            {{"CPU", "Memory"},
             {fmt::format("{:.0f}/{} MHz", std::floor(cpu), all.cpu),
              fmt::format("{}/{}", bytes_text(memory), mib(all.memory))}}
        ));
    }

    /// Each CPU, the memory and each disk by itself.
    void show_stats(Doc stats) const {
        const auto percent = [](Doc value) { return fmt::format("{:.2f}%", value.number()); };
        context_.ui().section("CPU Stats");
        bool first = true;
        for (const Value& item : stats["CPU"].list()) {
            const Doc cpu(item);
            context_.ui().line(
                (first ? "" : "\n") + key_values({
                                          {"CPU", cpu["CPU"].text()},
                                          {"User", percent(cpu["User"])},
                                          {"System", percent(cpu["System"])},
                                          {"Idle", percent(cpu["Idle"])},
                                      })
            );
            first = false;
        }
        const Doc memory = stats["Memory"];
        context_.ui().section("Memory Stats");
        context_.ui().line(key_values({
            {"Total", bytes_text(memory["Total"].number())},
            {"Available", bytes_text(memory["Available"].number())},
            {"Used", bytes_text(memory["Used"].number())},
            {"Free", bytes_text(memory["Free"].number())},
        }));
        context_.ui().section("Disk Stats");
        first = true;
        for (const Value& item : stats["DiskStats"].list()) {
            const Doc disk(item);
            context_.ui().line(
                (first ? "" : "\n") + key_values({
                                          {"Device", disk["Device"].text()},
                                          {"MountPoint", disk["Mountpoint"].text()},
                                          {"Size", bytes_text(disk["Size"].number())},
                                          {"Used", bytes_text(disk["Used"].number())},
                                          {"Available", bytes_text(disk["Available"].number())},
                                          {"Used Percent", percent(disk["UsedPercent"])},
                                          {"Inodes Percent", percent(disk["InodesUsedPercent"])},
                                      })
            );
            first = false;
        }
    }

    void show_map(const char* title, Doc map) const {
        context_.ui().section(title);
        context_.ui().line(key_values(pairs_of(map)));
    }

    Context& context_;
    Api& api_;
    Doc node_;
    bool verbose_;
    Value::List running_;
};

Result<int> list_nodes(Context& context, Api& api) {
    const Query query = context.query(
        {{"os", "os"}, {"filter", "filter"}, {"page-token", "next_token"}, {"per-page", "per_page"}}
    );
    NL_TRY_OR(
        const Value answer, api.get_newest_first({"nodes"}, query), "Error querying node status"
    );
    const std::string next = api.next_token();
    if (context.wants_object()) {
        return context.print_object(answer, "[]NodeListStub");
    }
    Value::List nodes = Doc(answer).list();
    if (nodes.empty()) {
        context.line("No nodes registered");
        return 0;
    }
    if (context.on("quiet")) {
        for (const Value& node : nodes) {
            context.ui().line(Doc(node)["ID"].text());
        }
        return 0;
    }
    if (context.on("verbose") && shows_product_version(context)) {
        const Value all = api.get_for_display({"nodes"}, {{"own_version", "true"}});
        add_product_versions(context, nodes, "ID", all, build_of_node);
    }
    NodeColumns columns;
    columns.os = context.on("os");
    if (context.on("allocs")) {
        for (const Value& item : nodes) {
            const std::string id = Doc(item)["ID"].text();
            NL_TRY_OR(
                const Value allocations,
                api.find_if_allowed({"node", id, "allocations"}),
                "Error querying node allocations"
            );
            const auto running = std::ranges::count_if(Doc(allocations).list(), [](Doc alloc) {
                return alloc["ClientStatus"].text() == "running";
            });
            columns.running.emplace(id, fmt::format("{}", running));
        }
    }
    show_with_verdicts(context, api, "node", nodes, [&](const Value::List& judged) {
        return node_table(context, judged, columns);
    });
    context.tell_next_page(next);
    show_page_link(context, api, "/clients", "View and manage Nomad clients");
    return 0;
}

Result<int> show_node_status(Context& context, Api& api) {
    std::string typed = context.argument(0);
    if (context.on("self")) {
        NL_TRY(typed, own_node_id(api));
    }
    if (typed.empty() && context.on("quiet") && (context.on("verbose") || context.on("json"))) {
        return failure("-quiet cannot be used with -verbose or -json");
    }
    if (typed.empty()) {
        return list_nodes(context, api);
    }
    NL_TRY(const Value node, find_node(context, api, typed));
    if (context.wants_object()) {
        return context.print_object(node, "Node");
    }
    return NodeStatus(context, api, node).show();
}

}  // namespace

void add_node_status_commands(Registry& registry) {
    registry.add("node status", "Show nodes, or one node in detail", show_node_status)
        .usage("[options] [<node>]")
        .arguments(0, 1, "either no arguments or one: <node>")
        .help(
            "Lists all nodes. Given a node ID or prefix, shows the node's status, its\n"
            "allocated and used resources, and its allocations."
        )
        .example("node status")
        .example("node status -self -verbose")
        .bool_flag("self", "Show the node of the queried agent.")
        .bool_flag("short", "Show only the node and its allocations.")
        .bool_flag("verbose", "Show full IDs, drivers and attributes.")
        .bool_flag("stats", "Show the usage of each CPU and disk.")
        .flag(verdict_flag())
        .bool_flag("os", "Show the operating systems.")
        .bool_flag("quiet", "Print only the full node IDs.")
        .bool_flag("allocs", "Count each node's running allocations.")
        .text_flag("filter", "Show only nodes that match this expression.")
        .integer_flag("per-page", "The number of results per page.")
        .text_flag("page-token", "The token of the page to show.")
        .flag(page_flag())
        .flags(object_flags())
        .alias("node-status");
}

}  // namespace nl::cli
