#include "drivers/diagnosis/firewall_checks.h"

#include "base/letters.h"
#include "base/strings.h"
#include "drivers/overlay/host_survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

namespace nl::drivers {
namespace {

enum class FirewallKind : unsigned char { Ufw, Iptables, Firewalld, Nftables };

/// A firewall that blocks incoming connections by default.
struct InputFirewall {
    FirewallKind kind{};
    /// The rules that accept connections.
    std::vector<std::string_view> accepts{};
    /// For nftables, the family, table and chain.
    std::string chain{};
};

/// Understands "--dport 1:2", "--dports 1,2", "dport 1-2" and "dport { 1, 2-3 }".
bool lists_ports(std::string_view rule, const RequiredPorts& ports) {
    std::string_view list = strings::trim_left(rule.substr(rule.find("dport")), "dports");
    if (list.starts_with(" @") || list.starts_with(" vmap")) {
        return true;  // Named sets are not listed, and a map's verdicts are not followed.
    }
    list = list.substr(0, list.find_first_not_of("0123456789,:-{ "));
    const bool is_comparison_or_tuple = strings::trim(list, "{ ").empty() || rule.contains(" . ");
    if (is_comparison_or_tuple && ports.needs_certainty) {
        return true;
    }
    return std::ranges::any_of(strings::split(list, ","), [&](std::string_view item) {
        item = strings::trim(item, "{ -");
        const char* const end = item.data() + item.size();
        std::int64_t first = 0;
        const char* const separator = std::from_chars(item.data(), end, first).ptr;
        std::int64_t last = first;
        if (separator != end) {
            std::from_chars(separator + 1, end, last);
        }
        return first <= ports.first && ports.last <= last;
    });
}

/// A rule for such an interface or subnet admits no other machine. 10.88 is podman's default.
bool is_local_source(std::string_view word) {
    return word == "lo" || word == kHostInterface || word == "docker0" ||
           word.starts_with("podman") || word.starts_with("virbr") || word.starts_with("127.") ||
           word.starts_with("10.88.");
}

/// Returns true if a rule with this word accepts no new connection of the protocol.
bool excludes_new_connections(std::string_view word, std::string_view protocol) {
    constexpr std::array kWords{
        "policy",
        "dnat",
        "sport",
        "--sport",
        "--sports",
        "pkttype",
        "--pkt-type",
        "igmp",
        "esp",
        "ah"
    };
    const std::string state = lower_case(word);
    const bool is_reply =
        (state.contains("established") || state.contains("related")) && !state.contains("new");
    const bool is_other_protocol = (word == "tcp" || word == "udp") && word != protocol;
    return is_reply || is_other_protocol || std::ranges::count(kWords, word) > 0;
}

bool is_operators_rule(std::string_view rule) {
    return rule.starts_with("-A INPUT ") || rule.starts_with("-A ufw-user-input ");
}

bool opens_ports(
    std::string_view rule, FirewallKind kind, const RequiredPorts& ports, const std::string& bridge
) {
    if (rule.contains("dport")) {
        return rule.contains(ports.protocol) && lists_ports(rule, ports);
    }
    // Beside ufw, another chain is usually a VPN's, through which the cluster may or may not talk.
    if (kind == FirewallKind::Ufw && !is_operators_rule(rule) && !ports.needs_certainty) {
        return false;
    }
    // Otherwise, it must accept everything from a network or from an external interface. Rules that
    // are written by hand have too many ways to say so, and count unless they clearly do not.
    bool selects_source = false;
    bool may_admit = kind == FirewallKind::Iptables || kind == FirewallKind::Nftables;
    for (std::string_view word : strings::split(strings::trim(rule), " ")) {
        word = strings::trim(word, "\"");
        if (is_local_source(word) || word == bridge || word.contains("icmp")) {
            return false;
        }
        selects_source |=
            word == "-s" || word == "-i" || word == "saddr" || word.starts_with("iif");
        may_admit &= !excludes_new_connections(word, ports.protocol);
    }
    return selects_source || may_admit;
}

/// Returns true for a rule of a chain to which INPUT jumps.
bool is_in_input_subchain(std::string_view rule, std::string_view saved) {
    const auto words = strings::split(rule, " ", 3);
    return words.size() == 3 && words[0] == "-A" &&
           std::ranges::any_of(strings::split(saved, "\n"), [&](std::string_view line) {
               return line.starts_with("-A INPUT ") && line.ends_with(fmt::format(" {}", words[1]));
           });
}

std::optional<InputFirewall> iptables_firewall(std::string_view saved) {
    if (!saved.contains(":INPUT DROP") && !saved.contains("-A INPUT -j DROP") &&
        !saved.contains("-A INPUT -j REJECT")) {
        return std::nullopt;
    }
    const bool is_ufw = saved.contains("-j ufw-user-input");
    InputFirewall out{is_ufw ? FirewallKind::Ufw : FirewallKind::Iptables};
    for (const std::string_view line : strings::split(saved, "\n")) {
        const bool accepts = line.ends_with("-j ACCEPT") || line.ends_with("-limit-accept");
        const bool is_input = is_operators_rule(line) || (accepts && !line.starts_with("-A ufw") &&
                                                          is_in_input_subchain(line, saved));
        if (accepts && (is_input || (line.contains("dport") && !line.starts_with("-A DOCKER")))) {
            out.accepts.push_back(line);
        }
    }
    return out;
}

struct NftChain {
    /// Such as "inet filter".
    std::string_view table;
    std::string_view name;
    std::string_view body;

    std::string path() const { return fmt::format("{} {}", table, name); }
    /// The chains of iptables are checked in its own listing.
    bool drops_at(std::string_view hook) const {
        return name != "INPUT" && name != "FORWARD" && body.contains(hook) &&
               body.contains("policy drop");
    }
};

std::vector<NftChain> parse_nft_chains(std::string_view ruleset) {
    std::vector<NftChain> out;
    std::string_view table;
    for (const std::string_view line : strings::split(ruleset, "\n")) {
        const auto title = strings::split(line.substr(0, line.find(" {")), " ", 2);
        if (title.front() == "table") {
            table = title.back();
        } else if (title.front() == "\tchain") {
            const auto rest =
                ruleset.substr(static_cast<std::size_t>(line.data() - ruleset.data()));
            out.push_back({table, title.back(), rest.substr(0, rest.find("\n\t}"))});
        }
    }
    return out;
}

std::optional<InputFirewall> nftables_firewall(const std::vector<NftChain>& chains) {
    const auto input = std::ranges::find_if(chains, [](const NftChain& chain) {
        return chain.table == "inet firewalld" || chain.drops_at("hook input");
    });
    if (input == chains.end()) {
        return std::nullopt;
    }
    const bool is_firewalld = input->table == "inet firewalld";
    InputFirewall out{
        is_firewalld ? FirewallKind::Firewalld : FirewallKind::Nftables, {}, input->path()
    };
    for (const NftChain& chain : chains) {
        if (chain.table != input->table || (is_firewalld && !chain.name.starts_with("filter_IN")) ||
            chain.body.contains("hook forward") || chain.body.contains("hook output")) {
            continue;
        }
        for (const std::string_view line : strings::split(chain.body, "\n")) {
            const bool is_trusted = line.ends_with(" filter_IN_trusted");
            if (is_trusted && std::ranges::count(line, ' ') == 1) {
                return std::nullopt;  // The default zone accepts everything.
            }
            // firewalld also has accept rules for the interfaces of zones such as Docker's.
            const bool accepts = line.contains(" accept") || line.ends_with("\taccept");
            if (is_trusted || (accepts && (!is_firewalld || !line.contains("iif")))) {
                out.accepts.push_back(line);
            }
        }
    }
    return out;
}

std::string format_port_range(const RequiredPorts& ports, char separator) {
    return ports.first == ports.last ? std::to_string(ports.first)
                                     : fmt::format("{}{}{}", ports.first, separator, ports.last);
}

std::string command_to_open(const InputFirewall& firewall, const RequiredPorts& ports) {
    const std::string colon = format_port_range(ports, ':');
    const std::string dash = format_port_range(ports, '-');
    switch (firewall.kind) {
        case FirewallKind::Ufw:
            return fmt::format("sudo ufw allow {}/{}", colon, ports.protocol);
        case FirewallKind::Iptables:
            return fmt::format(
                "sudo iptables -I INPUT -p {} --dport {} -j ACCEPT", ports.protocol, colon
            );
        case FirewallKind::Firewalld:
            return fmt::format(
                "sudo firewall-cmd --permanent --add-port={}/{}", dash, ports.protocol
            );
        case FirewallKind::Nftables:
            break;
    }
    return fmt::format(
        "sudo nft insert rule {} {} dport {} accept", firewall.chain, ports.protocol, dash
    );
}

std::string command_to_trust(const InputFirewall& firewall, const std::string& interface) {
    switch (firewall.kind) {
        case FirewallKind::Ufw:
            return "sudo ufw allow in on " + interface;
        case FirewallKind::Iptables:
            return fmt::format("sudo iptables -I INPUT -i {} -j ACCEPT", interface);
        case FirewallKind::Firewalld:
            return "sudo firewall-cmd --permanent --zone=trusted --add-interface=" + interface;
        case FirewallKind::Nftables:
            break;
    }
    return fmt::format("sudo nft insert rule {} iifname {} accept", firewall.chain, interface);
}

constexpr const char* kSaveRulesAdvice =
    " Also add the rules to the firewall's configuration, so that they survive a reboot.";

std::optional<model::NodeProblem> closed_ports(
    const InputFirewall& firewall,
    const std::vector<RequiredPorts>& required,
    const std::string& bridge
) {
    std::vector<std::string> closed;
    std::vector<std::string> commands;
    for (const RequiredPorts& ports : required) {
        const auto opens = [&](std::string_view rule) {
            return opens_ports(rule, firewall.kind, ports, bridge);
        };
        if (std::ranges::none_of(firewall.accepts, opens)) {
            closed.push_back(fmt::format(
                "{}/{} ({})", format_port_range(ports, '-'), ports.protocol, ports.purpose
            ));
            commands.push_back(command_to_open(firewall, ports));
            // Only the private network uses UDP. Its calls to tasks in the host network pass the
            // firewall again after they are decrypted.
            if (ports.protocol == std::string_view("udp")) {
                commands.push_back(command_to_trust(firewall, kHostInterface));
            }
        }
    }
    if (closed.empty()) {
        return std::nullopt;
    }
    if (firewall.kind == FirewallKind::Firewalld) {
        commands.emplace_back("sudo firewall-cmd --reload");
    }
    const bool persists =
        firewall.kind == FirewallKind::Ufw || firewall.kind == FirewallKind::Firewalld;
    return model::NodeProblem{
        "firewall-ports",
        fmt::format(
            "The firewall blocks {}. Open the ports that other machines need.{}",
            fmt::join(closed, ", "),
            persists ? "" : kSaveRulesAdvice
        ),
        fmt::format("{}", fmt::join(commands, "\n"))
    };
}

std::optional<model::NodeProblem> blocked_bridge(
    const std::vector<NftChain>& chains, const std::string& bridge
) {
    std::vector<std::string> commands;
    for (const NftChain& chain : chains) {
        if (bridge.empty() || chain.body.contains(fmt::format("\"{}\"", bridge))) {
            continue;
        }
        const auto accept = [&](const char* direction, const char* condition) {
            commands.push_back(fmt::format(
                "sudo nft insert rule {} {} {} {}accept", chain.path(), direction, bridge, condition
            ));
        };
        if (chain.drops_at("hook forward")) {
            accept("iifname", "");
            accept("oifname", "");
        } else if (chain.drops_at("hook input")) {
            accept("iifname", "udp dport 53 ");
            accept("iifname", "tcp dport 53 ");
        }
    }
    if (commands.empty()) {
        return std::nullopt;
    }
    return model::NodeProblem{
        "firewall-bridge",
        std::string(
            "An nftables policy drops the connections or DNS queries of groups in bridge mode."
        ) + kSaveRulesAdvice,
        fmt::format("{}", fmt::join(commands, "\n"))
    };
}

}  // namespace

std::vector<model::NodeProblem> firewall_problems(
    const FirewallListing& listing,
    const std::vector<RequiredPorts>& ports,
    const std::string& bridge
) {
    std::vector<model::NodeProblem> out;
    const std::vector<NftChain> chains = parse_nft_chains(listing.nftables);
    for (const auto& firewall : {iptables_firewall(listing.iptables), nftables_firewall(chains)}) {
        if (auto problem = firewall ? closed_ports(*firewall, ports, bridge) : std::nullopt) {
            out.push_back(std::move(*problem));
            break;
        }
    }
    if (auto problem = blocked_bridge(chains, bridge)) {
        out.push_back(std::move(*problem));
    }
    return out;
}

}  // namespace nl::drivers
