#include "drivers/network/bridge_rules.h"

#include "base/strings.h"

#include <algorithm>
#include <array>

namespace nl::drivers {
namespace {

/// Name prefixes of the bridges of container engines. Their containers are on this machine, so the
/// machine's firewall decides whether they reach allocations.
constexpr std::array<std::string_view, 4> kEngineBridges{"docker", "br-", "podman", "cni-podman"};

struct IptablesChain {
    std::string_view table;
    std::string name;
    /// Built-in chains that jump to it, with their conditions as iptables-save prints them.
    std::vector<std::string> callers;
    std::vector<std::string> rules;
};

std::string forward_target(const PortForward& forward) {
    return forward.address.contains(':') ? fmt::format("[{}]:{}", forward.address, forward.port)
                                         : fmt::format("{}:{}", forward.address, forward.port);
}

const char* loopback_range(const BridgeRules& rules) {
    return rules.subnet.is_ipv6() ? "::1/128" : "127.0.0.0/8";
}

const char* multicast_range(const BridgeRules& rules) {
    return rules.subnet.is_ipv6() ? "ff00::/8" : "224.0.0.0/4";
}

std::vector<std::string> iptables_forward_rules(const BridgeRules& rules) {
    const std::string subnet = rules.subnet.cidr();
    const std::string inbound = fmt::format("-d {} -o {}", subnet, rules.bridge);
    std::vector<std::string> out{
        fmt::format("-j {}", kAdminChain),
        fmt::format("-s {} -i {} -j ACCEPT", subnet, rules.bridge)
    };
    if (rules.is_routed) {
        out.push_back(inbound + " -j ACCEPT");
        return out;
    }
    out.push_back(fmt::format("{} -m conntrack --ctstate {} -j ACCEPT", inbound, kMappedStates));
    for (const std::string_view prefix : kEngineBridges) {
        out.push_back(fmt::format("-i {}+ -j RETURN", prefix));
    }
    out.push_back(fmt::format("{} ! -i {} -j DROP", inbound, rules.bridge));
    return out;
}

std::string nftables_forward_chain(const BridgeRules& rules) {
    if (rules.is_routed) {
        return "";
    }
    std::string out =
        "  chain forward {\n"
        "    type filter hook forward priority 0;\n"
        "    ct state established,related return\n"
        "    ct status dnat return\n";
    for (const std::string_view prefix : kEngineBridges) {
        out += fmt::format("    iifname \"{}*\" return\n", prefix);
    }
    return out + fmt::format(
                     "    {0} daddr {1} iifname != \"{2}\" oifname \"{2}\" drop\n  }}\n",
                     rules.subnet.is_ipv6() ? "ip6" : "ip",
                     rules.subnet.cidr(),
                     rules.bridge
                 );
}

std::vector<IptablesChain> iptables_chains(const BridgeRules& rules) {
    const std::string subnet = rules.subnet.cidr();
    const std::string& bridge = rules.bridge;
    const char* const loopback = loopback_range(rules);
    // Ports on the loopback address are only for the node itself.
    IptablesChain ports{
        "nat",
        "NOMAD-PORTS-" + rules.owner,
        {fmt::format("PREROUTING ! -d {} -m addrtype --dst-type LOCAL", loopback),
         "OUTPUT -m addrtype --dst-type LOCAL"},
        {}
    };
    // A connection from the bridge to a mapped port is masqueraded, so that replies pass the node.
    const IptablesChain masquerade{
        "nat",
        "NOMAD-MASQ-" + rules.owner,
        {"POSTROUTING"},
        {fmt::format("-s {} -o {} -j MASQUERADE", loopback, bridge),
         fmt::format("-s {} -m conntrack --ctstate DNAT -j MASQUERADE", subnet),
         // The node reaches its own address on the bridge through loopback.
         fmt::format("-d {} -j RETURN", subnet),
         fmt::format("-s {} ! -d {} ! -o {} -j MASQUERADE", subnet, multicast_range(rules), bridge)}
    };
    const IptablesChain forwarding{
        "filter", "NOMAD-FORWARD-" + rules.owner, {"FORWARD"}, iptables_forward_rules(rules)
    };
    // Without the first rule, route_localnet would expose the node's loopback services to tasks.
    IptablesChain input{
        "filter",
        "NOMAD-INPUT-" + rules.owner,
        {"INPUT"},
        {fmt::format(
            "-d {} -i {} -m conntrack ! --ctstate RELATED,ESTABLISHED -j DROP", loopback, bridge
        )}
    };
    for (const char* protocol : {"tcp", "udp"}) {
        input.rules.push_back(fmt::format(
            "-d {} -i {} -p {} --dport 53 -j ACCEPT", rules.subnet.gateway(), bridge, protocol
        ));
        for (const PortForward& one : rules.forwards) {
            ports.rules.push_back(fmt::format(
                "{}-p {} --dport {} -j DNAT --to-destination {}",
                one.host_ip.empty() ? "" : "-d " + one.host_ip + " ",
                protocol,
                one.host_port,
                forward_target(one)
            ));
        }
    }
    return {ports, masquerade, forwarding, input};
}

std::string iptables_commands(const IptablesChain& chain, bool in_use, std::string_view saved) {
    // Declaring a chain creates or empties it.
    std::string out = fmt::format(":{} - [0:0]\n", chain.name);
    if (!in_use) {
        for (const std::string_view line : strings::split(saved, "\n")) {
            if (line.starts_with("-A ") && line.ends_with("-j " + chain.name)) {
                out += fmt::format("-D{}\n", line.substr(2));
            }
        }
        return out + fmt::format("-X {}\n", chain.name);
    }
    for (const std::string& rule : chain.rules) {
        out += fmt::format("-A {} {}\n", chain.name, rule);
    }
    for (const std::string& caller : chain.callers) {
        const std::string jump = fmt::format("{} -j {}\n", caller, chain.name);
        if (!saved.contains("-A " + jump)) {
            // The administrator's own source NAT rules take precedence over masquerading.
            out += (caller == "POSTROUTING" ? "-A " : "-I ") + jump;
        }
    }
    return out;
}

/// Returns the words of a rule without what iptables-save adds to them, in no particular order.
std::vector<std::string_view> iptables_words(std::string_view rule) {
    std::vector<std::string_view> out;
    for (std::string_view word : strings::split(rule, " ")) {
        if (!out.empty() && out.back() == "-m" && (word == "tcp" || word == "udp")) {
            out.pop_back();
            continue;
        }
        if (word.ends_with("/32") || word.ends_with("/128")) {
            word = word.substr(0, word.rfind('/'));
        }
        if (!word.empty()) {
            out.push_back(word);
        }
    }
    std::ranges::sort(out);
    return out;
}

}  // namespace

std::string iptables_script(const BridgeRules& rules, std::string_view saved) {
    const std::vector<IptablesChain> chains = iptables_chains(rules);
    std::string out;
    for (const std::string_view table : {"filter", "nat"}) {
        out += fmt::format("*{}\n", table);
        if (table == "filter" && rules.in_use &&
            !saved.contains(fmt::format(":{} ", kAdminChain))) {
            out += fmt::format("-N {}\n", kAdminChain);
        }
        for (const IptablesChain& chain : chains) {
            out += chain.table == table ? iptables_commands(chain, rules.in_use, saved) : "";
        }
        out += "COMMIT\n";
    }
    return out;
}

bool iptables_has_rules(const BridgeRules& rules, std::string_view saved) {
    const std::vector<std::string_view> lines = strings::split(saved, "\n");
    return std::ranges::all_of(iptables_chains(rules), [&](const IptablesChain& chain) {
        const std::string member = fmt::format("-A {} ", chain.name);
        std::vector<std::string_view> actual;
        for (const std::string_view line : lines) {
            if (line.starts_with(member)) {
                actual.push_back(line.substr(member.size()));
            }
        }
        const auto jumps = [&](const std::string& caller) {
            return saved.contains(fmt::format("-A {} -j {}\n", caller, chain.name));
        };
        return std::ranges::equal(actual, chain.rules, {}, iptables_words, iptables_words) &&
               std::ranges::all_of(chain.callers, jumps);
    });
}

std::string nftables_table(const BridgeRules& rules) {
    return fmt::format("{} nomad_bridge_{}", rules.subnet.is_ipv6() ? "ip6" : "ip", rules.owner);
}

bool nftables_has_rules(const BridgeRules& rules, std::string_view table) {
    std::vector<std::string_view> actual = strings::split(table, "\n");
    std::erase_if(actual, [](std::string_view line) { return !line.contains(" dport "); });
    const auto is_rule_of = [](std::string_view line, const PortForward& one) {
        return line.ends_with(" " + forward_target(one)) &&
               line.contains(fmt::format(" dport {} ", one.host_port)) &&
               line.contains(one.host_ip.empty() ? "fib daddr" : " daddr " + one.host_ip + " ");
    };
    return table.contains("masquerade") && table.contains(rules.subnet.cidr()) &&
           table.contains("chain forward") != rules.is_routed &&
           std::ranges::equal(actual, rules.forwards, is_rule_of);
}

std::string nftables_script(const BridgeRules& rules) {
    std::string out = fmt::format("add table {0}\ndelete table {0}\n", nftables_table(rules));
    if (!rules.in_use) {
        return out;
    }
    const char* const ip = rules.subnet.is_ipv6() ? "ip6" : "ip";
    std::string ports;
    for (const PortForward& one : rules.forwards) {
        ports += fmt::format(
            "    {} meta l4proto {{ tcp, udp }} th dport {} dnat to {}\n",
            one.host_ip.empty() ? "fib daddr type local"
                                : fmt::format("{} daddr {}", ip, one.host_ip),
            one.host_port,
            forward_target(one)
        );
    }
    // There are no accept rules, because they cannot override a drop in another table.
    constexpr const char* kTable = R"(table {table} {{
  chain ports {{
{ports}  }}
  chain prerouting {{
    type nat hook prerouting priority -100;
    {ip} daddr != {loopback} jump ports
  }}
  chain output {{
    type nat hook output priority -100;
    jump ports
  }}
  chain postrouting {{
    type nat hook postrouting priority 101;
    {ip} saddr {loopback} oifname "{bridge}" masquerade
    {ip} saddr {subnet} ct status dnat masquerade
    {ip} daddr {subnet} return
    {ip} saddr {subnet} {ip} daddr != {multicast} oifname != "{bridge}" masquerade
  }}
  chain input {{
    type filter hook input priority 0;
    ct state established,related return
    iifname "{bridge}" {ip} daddr {loopback} drop
  }}
{forward}}}
)";
    return out + fmt::format(
                     fmt::runtime(kTable),
                     fmt::arg("table", nftables_table(rules)),
                     fmt::arg("ports", ports),
                     fmt::arg("forward", nftables_forward_chain(rules)),
                     fmt::arg("ip", ip),
                     fmt::arg("bridge", rules.bridge),
                     fmt::arg("subnet", rules.subnet.cidr()),
                     fmt::arg("loopback", loopback_range(rules)),
                     fmt::arg("multicast", multicast_range(rules))
                 );
}

}  // namespace nl::drivers
