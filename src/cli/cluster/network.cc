// The `network` commands, which manage the private network.

#include "cli/context.h"
#include "io/entropy.h"
#include "io/wireguard_key.h"
#include "overlay/records.h"

namespace nl::cli {
namespace {

std::string link_counts_text(Doc counts) {
    std::vector<std::string> parts;
    for (const auto& [state, count] : counts.map()) {
        parts.push_back(Doc(count).integer_text() + " " + state);
    }
    return join(parts, ", ");
}

void print_network_overview(const Context& context, Doc network) {
    context.ui().line(key_values(
        {{"Range", network["Range"].text_or("<waiting for nodes>")},
         {"UDP Port", network["Port"].integer_text()},
         {"MTU", network["MTU"].integer_text()}}
    ));
    const auto section = [&](const char* name, const std::vector<Column>& columns) {
        if (!network[name].list().empty()) {
            context.ui().section(name);
            context.ui().line(table_of(network[name].list(), columns));
        }
    };
    section(
        "Nodes",
        {{"Name", "Name"},
         {"Status", "Status"},
         {"Subnet", "Subnets", [](Doc subnets) { return join(texts(subnets.list()), ","); }},
         {"Endpoint", "Endpoint"},
         {"Links", "LinkCounts", link_counts_text}}
    );
    if (std::ranges::any_of(network["Nodes"].list(), [](Doc node) {
            return node["LinkCounts"]["relayed"].integer() > 0;
        })) {
        context.line(
            "\nRelayed traffic is decrypted and encrypted again on node {}.",
            network["Relay"].text()
        );
    }
    section("Services", {{"Name", "Name"}, {"Namespace", "Namespace"}, {"Address", "Address"}});
    section(
        "Peers",
        {{"Name", "Name"},
         {"Namespace", "Namespace"},
         {"Address", "Address"},
         {"Node", "Node"},
         {"Expires", "ExpireTime", [&](Doc time) { return context.time(time); }}}
    );
}

Result<int> run_network_status(Context& context, Api& api) {
    const std::string wanted = context.argument(0);
    NL_TRY_OR(
        const Value response,
        api.get({"network"}, wanted.empty() ? Query() : Query{{"node", wanted}}),
        "Error querying the private network"
    );
    const Doc network(response);
    const Value::List& problems = network["Problems"].list();
    if (context.wants_object()) {
        return context.print_object(response);
    }
    if (!network["Enabled"].flag()) {
        context.line(
            "The private network is disabled. Enable it with `{} network enable`.",
            context.program()
        );
    } else if (wanted.empty()) {
        print_network_overview(context, network);
    } else {
        const Value::List& nodes = network["Nodes"].list();
        const auto node =
            std::ranges::find_if(nodes, [](Doc one) { return !one["Links"].is_null(); });
        if (node == nodes.end()) {
            return failure(
                "No node with the name or ID prefix \"{}\" is on the private network", wanted
            );
        }
        context.line("Links of node {}", Doc(*node)["Name"].text());
        context.ui().line(
            table_of(Doc(*node)["Links"].list(), {{"Node", "Node"}, {"State", "State"}})
        );
    }
    if (!problems.empty()) {
        context.ui().section("Problems");
        context.ui().line(join(texts(problems), "\n"));
    }
    return problems.empty() ? 0 : 1;
}

Result<int> run_network_enable(Context& context, Api& api) {
    Value::Map body;
    context.set_given(body, {{"range", "Range"}});
    for (const auto& [flag, field] : {std::pair("port", "Port"), std::pair("mtu", "MTU")}) {
        if (context.flags().given(flag)) {
            body[field] = context.flags().integer(flag);
        }
    }
    NL_TRY_VOID_OR(
        api.put({"network", "enable"}, {}, std::move(body)), "Error enabling the private network"
    );
    context.line(
        "The private network is enabled. Running allocations join it when they are replaced.\nRun "
        "`{} network status` to check the nodes.",
        context.program()
    );
    return 0;
}

Result<int> run_network_disable(Context& context, Api& api) {
    NL_TRY_VOID_OR(
        api.put({"network", "disable"}, context.query({{"force", "force"}})),
        "Error disabling the private network"
    );
    context.line("The private network is disabled.");
    return 0;
}

bool is_host_and_port(const std::string& text) {
    const std::size_t colon = text.rfind(':');
    return colon != std::string::npos && colon > 0 &&
           overlay::parse_port(text.substr(colon + 1)) != 0 &&
           std::ranges::all_of(text, [](unsigned char c) {
               return std::isalnum(c) != 0 ||
                      std::string_view(".-:[]").contains(static_cast<char>(c));
           });
}

Result<int> run_network_peer_add(Context& context, Api& api) {
    // Laptops move between networks, so they use the MTU that every IPv6 path supports.
    constexpr std::int64_t kPeerMtu = 1280;
    const std::string chosen = context.text("endpoint");
    if (context.flags().given("endpoint") && !is_host_and_port(chosen)) {
        return context.usage_error("-endpoint must be a host and a port, such as 203.0.113.5:4649");
    }
    const Bytes private_key = io::random_bytes(overlay::kKeyBytes);
    NL_TRY(const Bytes public_key, io::wireguard_public_key(private_key));
    const Value::Map body{
        {"PublicKey", base64_encode(public_key)},
        {"Namespace", api.settings().namespace_},
        {"TTL", context.flags().duration("ttl").ns}
    };
    NL_TRY_OR(
        const Value response,
        api.put({"network", "peer", context.argument(0)}, context.query({{"node", "node"}}), body),
        "Error adding the peer"
    );
    const Doc peer(response);
    // wg-quick runs commands from this file, so a node's text must not be able to add a line.
    std::string endpoint = peer["Endpoint"].text();
    endpoint.resize(
        std::min(endpoint.size(), endpoint.find_first_not_of("0123456789abcdefABCDEF.:[]"))
    );
    context.line(
        "[Interface]\nPrivateKey = {}\nAddress = {}/32\nDNS = {}, virtual.nomad\nMTU = {}\n",
        base64_encode(private_key),
        peer["Address"].text(),
        peer["DNS"].text(),
        std::min(kPeerMtu, peer["MTU"].integer())
    );
    context.line(
        "[Peer]\nPublicKey = {}\nEndpoint = {}\nAllowedIPs = {}\nPersistentKeepalive = {}",
        peer["NodePublicKey"].text(),
        chosen.empty() ? endpoint : chosen,
        peer["Range"].text(),
        overlay::kKeepaliveSeconds
    );
    return 0;
}

Result<int> run_network_peer_delete(Context& context, Api& api) {
    NL_TRY_VOID_OR(api.remove({"network", "peer", context.argument(0)}), "Error deleting the peer");
    context.line("Deleted peer \"{}\".", context.argument(0));
    return 0;
}

}  // namespace

void add_network_commands(Registry& registry) {
    registry.add("network status", "Show the private network and its problems", run_network_status)
        .usage("[options] [<node>]")
        .arguments(0, 1, "either no arguments or one: <node>")
        .help(
            "Shows the nodes, service addresses and peers, or the links of one node. Without -json "
            "or -t, it\nexits with 1 if there is a problem."
        )
        .example("network status")
        .flags(object_flags());
    registry.add("network enable", "Enable the private network", run_network_enable)
        .help(
            "Connects the nodes with WireGuard, and gives each service a name and a stable "
            "address. No task is\nrestarted. Run it again to change the port or the MTU."
        )
        .example("network enable")
        .text_flag("range", "The address range. Defaults to a /13 that no node has a route to.")
        .integer_flag("port", "The UDP port of every node. Defaults to 4649.")
        .integer_flag("mtu", "The MTU. The default, 0, derives it from the nodes' interfaces.");
    registry.add("network disable", "Disable the private network", run_network_disable)
        .help(
            "Removes the network from all nodes, and deletes its peers. It fails while jobs use "
            "the network."
        )
        .example("network disable")
        .bool_flag("force", "Disable it even though running containers use its DNS server.");
    registry
        .add("network peer add", "Connect a laptop to the private network", run_network_peer_add)
        .argument("name")
        .help(
            "Prints a WireGuard configuration file. Its private key is generated here and sent "
            "nowhere. The peer\ncan call the services of its namespace, except those whose allow "
            "list lacks \"peer:<name>\"."
        )
        .example("network peer add -ttl 720h laptop > cluster.conf")
        .text_flag(
            "endpoint", "The host and port at which the peer reaches its node, if not its own."
        )
        .duration_flag("ttl", "Delete the peer after this time. By default, it does not expire.")
        .text_flag("node", "The name of the node to connect through. Defaults to the relay.");
    registry
        .add(
            "network peer delete", "Remove a peer from the private network", run_network_peer_delete
        )
        .argument("name")
        .help("Revokes the peer's key, which ends its connections.")
        .example("network peer delete laptop");
}

}  // namespace nl::cli
