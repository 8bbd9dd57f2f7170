#include "drivers/network/firewall.h"

#include "base/strings.h"
#include "drivers/processes/run_program.h"
#include "io/files.h"
#include "io/program_lookup.h"

#include <fmt/ranges.h>
#include <sys/utsname.h>

#include <mutex>

namespace nl::drivers {
namespace {

constexpr Duration kFirewallToolTimeout = seconds(30);
/// Another program can change the rules between reading and writing them.
constexpr int kIptablesAttempts = 3;

bool is_tool_installed(const std::string& name) {
    return !io::find_program(name).empty();
}

std::string iptables_program(const BridgeRules& rules, const char* suffix) {
    return std::string(rules.subnet.is_ipv6() ? "ip6tables" : "iptables") + suffix;
}

/// Reads the tables separately, so that a huge blocklist in one cannot truncate the other.
Result<std::string> saved_iptables_rules(const BridgeRules& rules) {
    const std::string program = iptables_program(rules, "-save");
    NL_TRY(const std::string nat, run_firewall_tool({program, "-t", "nat"}));
    NL_TRY(const std::string filter, run_firewall_tool({program, "-t", "filter"}));
    return nat + filter;
}

Result<void> install_with_nftables(const BridgeRules& rules) {
    NL_TRY_VOID(run_firewall_tool({"nft", "-f", "-"}, nftables_script(rules)));
    return {};
}

Result<void> install_with_iptables(const BridgeRules& rules) {
    NL_TRY(const std::string saved, saved_iptables_rules(rules));
    NL_TRY_VOID(run_firewall_tool(
        {iptables_program(rules, "-restore"), "--noflush", "--wait"}, iptables_script(rules, saved)
    ));
    if (!saved.contains(rules.owner)) {
        // iptables may have just been installed, for example with Docker. Remove the earlier table.
        static_cast<void>(install_with_nftables({rules.owner, rules.bridge, rules.subnet, false}));
    }
    return {};
}

/// Returns advice if the kernel neither has nor can load a module that the rules need, or "".
std::string missing_iptables_modules() {
    utsname kernel{};
    ::uname(&kernel);
    const std::string directory = fmt::format("/lib/modules/{}/", kernel.release);
    const std::string builtin = io::read_file(directory + "modules.builtin").value_or("");
    const bool has_modules = io::exists("/proc/modules");
    std::vector<std::string> missing;
    for (const char* name : {"xt_conntrack", "xt_addrtype", "xt_MASQUERADE", "xt_nat"}) {
        // RHEL lists them in modules.dep only while their package is installed.
        const std::string file = fmt::format("/{}.ko", name);
        if (has_modules && !io::exists(fmt::format("/sys/module/{}", name)) &&
            !builtin.contains(file) &&
            !io::read_file(directory + "modules.dep").value_or("").contains(file)) {
            missing.emplace_back(name);
        }
    }
    return missing.empty()
               ? ""
               : fmt::format(
                     "; the running kernel lacks the modules {}: reboot if it was upgraded, or "
                     "install them, which on RHEL is the package kernel-modules-extra",
                     fmt::join(missing, ", ")
                 );
}

}  // namespace

bool has_firewall_tool() {
    return is_tool_installed("iptables-restore") || is_tool_installed("nft");
}

Result<std::string> run_firewall_tool(std::vector<std::string> argv, const std::string& input) {
    const std::string name = argv.front();
    argv.front() = io::find_program(name);
    if (argv.front().empty()) {
        return fail(ErrorCode::NotFound, "{} is not installed", name);
    }
    NL_TRY(ProgramResult result, run_program(argv, kFirewallToolTimeout, input, {}, true));
    if (result.exit_code != 0) {
        return fail(ErrorCode::Unavailable, "{} failed: {}", name, strings::trim(result.errors));
    }
    return std::move(result.output);
}

Result<void> install_bridge_rules(const BridgeRules& rules) {
    if (!is_tool_installed(iptables_program(rules, "-restore"))) {
        return install_with_nftables(rules);
    }
    Result<void> result = install_with_iptables(rules);
    for (int attempt = 1; !result && attempt < kIptablesAttempts; ++attempt) {
        result = install_with_iptables(rules);
    }
    if (!result) {
        result.error().message += missing_iptables_modules();
    }
    return result;
}

bool has_bridge_rules(const BridgeRules& rules) {
    if (is_tool_installed(iptables_program(rules, "-restore"))) {
        return iptables_has_rules(rules, saved_iptables_rules(rules).value_or(""));
    }
    const auto table = run_firewall_tool({"nft", "list table " + nftables_table(rules)});
    return table && nftables_has_rules(rules, *table);
}

Result<void> admit_to_firewalld(const std::string& bridge) {
    if (!io::exists("/run/firewalld") || !is_tool_installed("firewall-cmd")) {
        return {};
    }
    // firewall-cmd takes a large part of a second, so prefer reading firewalld's table.
    const auto table = run_firewall_tool({"nft", "--terse", "list table inet firewalld"});
    const bool needs_zone = table ? !table->contains(fmt::format("iifname \"{}\"", bridge))
                                  : table.error().code == ErrorCode::NotFound &&
                                        run_firewall_tool({"firewall-cmd", "--state"}).has_value();
    if (needs_zone && !run_firewall_tool({"firewall-cmd", "--get-zone-of-interface=" + bridge})) {
        NL_TRY_VOID(
            run_firewall_tool({"firewall-cmd", "--zone=trusted", "--add-interface=" + bridge})
        );
    }
    return {};
}

Result<void> allow_forwarding_to(
    const std::string& bridge, const std::string& subnet, bool is_routed
) {
    const char* const program = subnet.contains(':') ? "ip6tables" : "iptables";
    const auto run = [&](const char* operation) {
        std::vector<std::string> argv{
            program, "-w", operation, kAdminChain, "-o", bridge, "-d", subnet
        };
        if (!is_routed) {
            argv.insert(argv.end(), {"-m", "conntrack", "--ctstate", kMappedStates});
        }
        argv.insert(argv.end(), {"-j", "ACCEPT"});
        return run_firewall_tool(std::move(argv));
    };
    // Allocations that are restored together would each append the rule.
    static std::mutex mutex;
    const std::scoped_lock lock(mutex);
    if (!run("-C")) {
        NL_TRY_VOID(run("-A"));
    }
    return {};
}

}  // namespace nl::drivers
