#include "install/first_config.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/config_file.h"
#include "agent/config/features/managed_settings.h"
#include "agent/managed_tls/advertised_address.h"
#include "io/files.h"
#include "wire/value_json.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>

namespace nl::install {
namespace {

/// Identifies a file that `install` wrote.
constexpr std::string_view kFirstConfigMark = "# Written by `nomad-lite install`.";

/// Returns the local address that routes to `server` ("host:port"); empty if unknown. Sends no
/// packets.
std::string local_address_towards(const std::string& server) {
    addrinfo wanted{};
    wanted.ai_socktype = SOCK_DGRAM;
    addrinfo* found = nullptr;
    const std::string port = std::to_string(agent::port_in(server));
    if (server.empty() ||
        ::getaddrinfo(agent::host_of(server).c_str(), port.c_str(), &wanted, &found) != 0) {
        return "";
    }
    const int probe = ::socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    sockaddr_storage own{};
    auto* address = reinterpret_cast<sockaddr*>(&own);
    socklen_t size = sizeof(own);
    std::array<char, NI_MAXHOST> text{};
    if (::connect(probe, found->ai_addr, found->ai_addrlen) == 0 &&
        ::getsockname(probe, address, &size) == 0) {
        ::getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
    }
    ::close(probe);
    ::freeaddrinfo(found);
    return text.data();
}

std::string config_string(const std::string& text) {
    return wire::write_json(Value(text));
}

std::string server_block(const Machine& machine, const FirstConfig& wanted) {
    if (!wanted.server) {
        return "";
    }
    if (!wanted.invited_by.empty()) {
        return "\nserver {\n  enabled = true\n}\n";
    }
    // An installation below a test root must not change the machine's interfaces.
    return fmt::format(
        "\nserver {{\n  enabled          = true\n"
        "  bootstrap_expect = 1 # bootstraps the cluster; other servers join by invitation\n\n"
        "  bootstrap_private_network = {}\n}}\n",
        machine.is_real()
    );
}

/// Returns the megabytes that tasks must leave to the system and the agent: a tenth of the memory,
/// within limits.
std::int64_t memory_to_reserve() {
    constexpr std::int64_t kReservedMin = 256;
    constexpr std::int64_t kReservedMax = 1024;
    const std::int64_t total = ::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE) >> 20;
    return std::min(std::clamp(total / 10, kReservedMin, kReservedMax), total / 4);
}

std::string client_block(
    const FirstConfig& wanted, const std::string& interface, const agent::Config& others
) {
    if (!wanted.node) {
        return "\n# To run tasks here too, add client { enabled = true } and run `nomad-lite "
               "install` "
               "again.\n";
    }
    const bool is_memory_set =
        others.client && (others.client->memory_total_mb ||
                          (others.client->reserved && others.client->reserved->memory));
    return fmt::format(
        "\nclient {{\n  enabled = true\n{}{}}}\n",
        interface.empty() ? "" : "\n  network_interface = " + config_string(interface) + "\n",
        is_memory_set ? ""
                      : fmt::format(
                            "\n  # Tasks leave this many MB to the system and the agent.\n"
                            "  reserved {{\n    memory = {}\n  }}\n",
                            memory_to_reserve()
                        )
    );
}

std::string managed_block(const Machine& machine, const FirstConfig& wanted) {
    const Duration ttl = wanted.certificate_ttl.value_or(agent::kCertificateTtl);
    return fmt::format(
        "\n"
        "acl {{\n"
        "  enabled = true\n"
        "}}\n\n"
        "# All traffic uses TLS, with certificates that the servers issue and renew. The directory "
        "also\n"
        "# lists the servers, and commands on this machine use it to find the agent.\n"
        "managed_tls {{\n"
        "  directory = {}\n"
        "{}}}\n",
        config_string(machine.at(kInstalledClusterFiles)),
        wanted.server && ttl != agent::kCertificateTtl
            ? fmt::format("\n  certificate_ttl = \"{}\"\n", to_string(ttl))
            : ""
    );
}

}  // namespace

bool is_server(const agent::Config& config) {
    return config.server && config.server->enabled.value_or(false);
}

bool is_node(const agent::Config& config) {
    return config.client && config.client->enabled.value_or(false);
}

bool has_generated_config(const Machine& machine) {
    return io::read_file(machine.at(kFirstConfig)).value_or("").starts_with(kFirstConfigMark);
}

Result<FoundConfig> find_config(const Machine& machine) {
    FoundConfig out;
    if (!machine.has(kConfigDirectory)) {
        return out;
    }
    const std::string directory = machine.at(kConfigDirectory);
    NL_TRY(out.merged, agent::load_config({directory}));
    out.has_generated_file = has_generated_config(machine);
    NL_TRY(const auto names, io::list_directory(directory));
    std::vector<std::string> others;
    for (const std::string& name : names) {
        if ((name.ends_with(".hcl") || name.ends_with(".json")) && !name.starts_with(".#") &&
            !(out.has_generated_file && name == "nomad.hcl")) {
            others.push_back(directory + "/" + name);
        }
    }
    NL_TRY(out.others, agent::load_config(others));
    out.has_files = out.has_generated_file || !others.empty();
    out.is_user_managed = (!out.has_generated_file && machine.has(kFirstConfig)) ||
                          is_server(out.others) || is_node(out.others) || out.others.data_dir;
    return out;
}

Result<std::string> first_config_text(
    const Machine& machine, const FirstConfig& wanted, const agent::Config& others
) {
    std::string text = fmt::format(
        "{} You can edit this file or add others; upgrades do not change them.\n"
        "# See docs/reference/configuration.md for all settings. Check them with `nomad-lite "
        "config validate "
        "{}`.\n\n"
        "data_dir  = {}\n",
        kFirstConfigMark,
        machine.at(kConfigDirectory),
        config_string(machine.at(kInstalledData))
    );
    text += others.bind_addr ? "" : "bind_addr = \"0.0.0.0\"\n";
    text += wanted.region == "global" ? "" : "region    = " + config_string(wanted.region) + "\n";
    const agent::HostInterfaces host = agent::read_interfaces();
    std::string interface;
    std::string advertise = wanted.advertise;
    if (advertise.empty() && !others.bind_addr && !others.advertise && !others.addresses) {
        interface = agent::interface_to_advertise(host, local_address_towards(wanted.invited_by));
        advertise =
            interface.empty() ? "" : "{{ GetInterfaceIP " + config_string(interface) + " }}";
    }
    if (!advertise.empty()) {
        text += fmt::format(
            "\n# Where other machines reach this one.\n"
            "advertise {{\n  http = {0}\n  rpc  = {0}\n  serf = {0}\n}}\n",
            config_string(advertise)
        );
    }
    const bool is_chosen =
        interface == host.default_interface || (others.client && others.client->network_interface);
    text += server_block(machine, wanted) +
            client_block(wanted, is_chosen ? "" : interface, others) +
            managed_block(machine, wanted);
    NL_TRY(const agent::Config own, agent::parse_config(text, "nomad.hcl"));
    const agent::Config merged = agent::merge(own, others);
    NL_TRY_VOID(agent::check_config(merged));
    NL_TRY_VOID(agent::resolve_addresses(merged, host));
    return text;
}

}  // namespace nl::install
