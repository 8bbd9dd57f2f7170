#include "drivers/engine/advice.h"

#include "base/error.h"

#include <string_view>

namespace nl::drivers {
namespace {

struct Advice {
    std::string_view words;
    std::string_view meaning;
};

/// The first match wins.
constexpr Advice kAdvice[] = {
    {"HTTP response to HTTPS client",
     "the registry uses plain HTTP: add it to the engine's insecure registries"},
    {"certificate signed by unknown authority",
     "install the registry's CA certificate for the engine (docker: /etc/docker/certs.d)"},
    {"pull access denied",
     "the image does not exist or is private: add an auth block to the task, or auth { config } to "
     "the node's plugin block"},
    {"unauthorized",
     "the image is private: add an auth block to the task, or auth { config } to the node's plugin "
     "block"},
    {"no basic auth credentials",
     "the image is private: add an auth block to the task, or auth { config } to the node's plugin "
     "block"},
    {"manifest unknown", "the registry does not have this tag"},
    {"no such host", "this node cannot resolve the registry's host name"},
    {"toomanyrequests", "the registry limits pulls: log in, or use a mirror"},
    {"No chain/target/match by that name",
     "Docker's firewall rules are gone, as after a restart of the firewall: restart Docker"},
    {"port is already allocated",
     "another container on this node is using the port; use a dynamic port, or free this one"},
    {"address already in use",
     "another program on this node is using the port; use a dynamic port, or free this one"},
    {"non-overlapping IPv4 address pool",
     "the engine has run out of network addresses: extend default-address-pools in its "
     "daemon.json, or remove unused networks"},
    {"executable file not found", "the image does not have the command"},
    {"exec format error",
     "the image was built for another CPU architecture, or its script has no #! line"},
    {"cannot connect to",
     "check that the engine is running and that endpoint in the node's plugin block is correct"},
};

}  // namespace

std::string with_advice(const std::string& message) {
    for (const Advice& one : kAdvice) {
        if (message.find(one.words) != std::string::npos) {
            return fmt::format("{}: {}", message, one.meaning);
        }
    }
    return message;
}

}  // namespace nl::drivers
