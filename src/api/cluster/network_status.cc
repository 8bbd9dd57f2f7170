#include "api/cluster/network_status.h"

#include "base/strings.h"
#include "overlay/links.h"
#include "server/network/derive.h"
#include "state/queries/network.h"

namespace nl::api {
namespace {

class NetworkSummary {
public:
    NetworkSummary(const state::Snapshot& snapshot, const overlay::Config& stored)
        : snapshot_(snapshot),
          leases_(snapshot),
          nodes_(server::derive_nodes(snapshot, leases_)),
          config_(overlay::effective_config(stored, nodes_)) {}

    Value::Map settings() const {
        bool ready = !nodes_.empty();
        for (const model::Node& node : snapshot_.nodes()) {
            const overlay::Node* record = find(node.id);
            ready = ready && (node.status != model::NodeStatus::Ready ||
                              (record != nullptr && record->is_usable()));
        }
        return {
            {"Enabled", true},
            {"Ready", ready},
            {"Range", config_.range.bits != 0 ? config_.range.str() : ""},
            {"Port", std::int64_t{config_.port}},
            {"MTU", std::int64_t{config_.mtu}}
        };
    }

    void add_nodes(Value::Map& out, std::string_view detailed) {
        std::multimap<std::string_view, const model::Node*> by_name;
        for (const model::Node& node : snapshot_.nodes()) {
            by_name.emplace(node.name, &node);
        }
        Value::List list;
        for (const auto& [name, node] : by_name) {
            list.emplace_back(describe(
                *node,
                !detailed.empty() && (name == detailed || node->id.str().starts_with(detailed))
            ));
        }
        out["Relay"] = name_of(config_.relay);
        out["Nodes"] = std::move(list);
        out["Problems"] = problems_;
    }

    Value::List peers() const {
        Value::List out;
        for (const auto& [name, peer] : state::network_records<overlay::Peer>(snapshot_)) {
            out.emplace_back(Value::Map{
                {"Name", name},
                {"Namespace", peer.namespace_},
                {"Address", overlay::format_address(peer.address)},
                {"Node", name_of(peer.node)},
                {"ExpireTime", peer.expires.unix_ns}
            });
        }
        return out;
    }

    Value::List services(const policy::Acl& acl) const {
        Value::List out;
        for (const auto& [address, lease] : leases_.all()) {
            const auto parts = strings::split(lease.owner, "/", 3);
            if (lease.owner.starts_with(overlay::Service::kPrefix) &&
                lease.unused_since == WallTime{} &&
                acl.allows(parts[1], policy::Capability::ReadJob)) {
                out.emplace_back(Value::Map{
                    {"Namespace", std::string(parts[1])},
                    {"Name", std::string(parts.back())},
                    {"Address", overlay::format_address(address)}
                });
            }
        }
        return out;
    }

private:
    const overlay::Node* find(const Uuid& id) const {
        return overlay::lookup(nodes_, overlay::key_of<overlay::Node>(id.str()));
    }
    std::string name_of(const Uuid& id) const { return find(id) != nullptr ? find(id)->name : ""; }

    Value::Map describe(const model::Node& node, bool lists_links) {
        const auto report = state::network_record<overlay::Report>(snapshot_, node.id.str());
        const overlay::Node* record = find(node.id);
        Value::Map out{{"ID", node.id.str()}, {"Name", node.name}};
        std::string status = report && report->ready ? "ready" : "starting";
        std::string problem;
        if (node.status != model::NodeStatus::Ready) {
            status = "down";
        } else if (!report) {
            problem =
                "it has not joined the private network; if this persists, read its agent's log";
        } else if (report->problem == overlay::kOptedOut) {
            status = "disabled";
        } else if (!report->problem.empty()) {
            status = "failed";
            problem = report->problem;
        } else if (record == nullptr && config_.range.bits != 0) {
            problem =
                "it has no subnet; if this persists, the range is full, so remove nodes that are "
                "down";
        } else if (report->firewalled) {
            problem =
                "its firewall blocks calls to tasks in the host network; run `ufw allow in on "
                "nomad-net` or `firewall-cmd --permanent --zone=trusted --add-interface=nomad-net "
                "&& firewall-cmd --reload` there";
        }
        if (!problem.empty()) {
            problems_.emplace_back(fmt::format("node {}: {}", node.name, problem));
        }
        Value::List subnets;
        for (const overlay::Address subnet :
             record != nullptr ? record->subnets : std::vector<overlay::Address>()) {
            subnets.emplace_back(overlay::Cidr{subnet, overlay::kSubnetBits}.str());
        }
        out["Status"] = status;
        out["Subnets"] = std::move(subnets);
        out["Endpoint"] = report && !report->endpoints.empty() ? report->endpoints.front() : "";
        if (record != nullptr && record->is_usable()) {
            add_links(*record, *report, lists_links, out);
        }
        return out;
    }

    void add_links(
        const overlay::Node& node, const overlay::Report& report, bool lists_links, Value::Map& out
    ) {
        constexpr std::size_t kNamesShown = 5;
        std::map<std::string_view, std::int64_t> counts;
        std::vector<std::string> missing;
        Value::List links;
        for (const auto& [key, other] : nodes_) {
            if (&other == &node || !other.is_usable()) {
                continue;
            }
            const overlay::Path path = overlay::path_between(node, other, nodes_, config_.relay);
            const char* state = path == overlay::Path::None                           ? "broken"
                                : path == overlay::Path::Relayed                      ? "relayed"
                                : std::ranges::count(report.connecting, other.id) > 0 ? "connecting"
                                                                                      : "direct";
            ++counts[state];
            if (path == overlay::Path::None && missing.size() <= kNamesShown) {
                missing.push_back(missing.size() < kNamesShown ? other.name : "others");
            }
            if (lists_links) {
                links.emplace_back(Value::Map{{"Node", other.name}, {"State", state}});
            }
        }
        Value::Map totals;
        for (const auto& [state, count] : counts) {
            totals.emplace(state, count);
        }
        out["LinkCounts"] = std::move(totals);
        if (lists_links) {
            out["Links"] = std::move(links);
        }
        if (!missing.empty()) {
            problems_.emplace_back(fmt::format(
                "node {}: it has no link to {}; allow UDP port {} between them",
                node.name,
                fmt::join(missing, ", "),
                config_.port
            ));
        }
    }

    const state::Snapshot& snapshot_;
    server::NetworkLeases leases_;
    overlay::Records<overlay::Node> nodes_;
    overlay::Config config_;
    Value::List problems_;
};

}  // namespace

Value network_status(
    const state::Snapshot& snapshot, const policy::Acl& acl, std::string_view detailed
) {
    const auto config = state::network_record<overlay::Config>(snapshot);
    if (!config) {
        return Value::Map{{"Enabled", false}, {"Ready", false}};
    }
    NetworkSummary summary(snapshot, *config);
    Value::Map out = summary.settings();
    out["Services"] = summary.services(acl);
    if (acl.allows_node(policy::Level::Read)) {
        summary.add_nodes(out, detailed);
    }
    if (acl.allows_operator(policy::Level::Read)) {
        out["Peers"] = summary.peers();
    }
    return out;
}

}  // namespace nl::api
