#include "drivers/diagnosis/docker_rules.h"

#include "base/strings.h"
#include "drivers/network/firewall.h"
#include "io/files.h"
#include "io/program_lookup.h"
#include "wire/value_json.h"

#include <net/if.h>

#include <algorithm>
#include <filesystem>

namespace nl::drivers {
namespace {

/// Returns true if a Docker runs in this network namespace, and has not been told to leave the
/// firewall alone.
bool is_docker_managing_rules() {
    const std::string process =
        fmt::format("/proc/{}", strings::trim(io::read_file("/var/run/docker.pid").value_or("")));
    const std::string command =
        strings::replace_all(io::read_file(process + "/cmdline").value_or(""), {"\0", 1}, "=");
    std::error_code error;
    if (::if_nametoindex("docker0") == 0 || !command.contains("dockerd") ||
        !std::filesystem::equivalent(process + "/ns/net", "/proc/self/ns/net", error)) {
        return false;
    }
    const std::vector<std::string_view> words = strings::split(command, "=");
    const auto value_of = [&](std::string_view flag) {
        const auto found = std::ranges::find(words, flag);
        return found == words.end() || found + 1 == words.end() ? "" : std::string(*(found + 1));
    };
    const std::string file =
        value_of("--config-file").empty() ? "/etc/docker/daemon.json" : value_of("--config-file");
    const Value config = wire::parse_json(io::read_user_text(file).value_or("")).value_or(Value());
    const Value::Map* settings = config.as_map();
    const bool is_off = settings != nullptr && settings->contains("iptables") &&
                        settings->at("iptables") == Value(false);
    const std::string flag = value_of("--iptables");
    return !is_off && flag.find_first_of("0fF") != 0;
}

}  // namespace

std::optional<model::NodeProblem> check_docker_rules(const FirewallListing& listing) {
    const auto has_chains = [](std::string_view saved) { return saved.contains("\n:DOCKER"); };
    if (has_chains(listing.iptables) || listing.nftables.contains("docker-bridges") ||
        listing.nftables.contains("chain DOCKER") || !is_docker_managing_rules()) {
        return std::nullopt;
    }
    // A tool that fails shows nothing, and Docker may use the other variant of iptables.
    if (!run_firewall_tool({"iptables-save", "-t", "filter"})) {
        return std::nullopt;
    }
    const bool has_legacy_tables =
        io::read_file("/proc/net/ip_tables_names").value_or("").contains("filter");
    if (has_legacy_tables &&
        has_chains(run_firewall_tool({"iptables-legacy-save", "-t", "filter"}).value_or("\n:DOCKER")
        )) {
        return std::nullopt;
    }
    return model::NodeProblem{
        kDockerRulesProblem,
        "Docker's firewall rules are gone, so its builds and the containers on its own networks "
        "cannot reach other machines. A restart of the firewall has probably flushed them. Restart "
        "Docker, which restarts its containers.",
        "sudo systemctl restart docker",
        true
    };
}

}  // namespace nl::drivers
