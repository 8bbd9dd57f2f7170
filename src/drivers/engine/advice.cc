#include "drivers/engine/advice.h"

#include "base/letters.h"

#include <algorithm>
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
     "the registry uses plain HTTP: add it to the engine's insecure registries, and also "
     "127.0.0.0/8, which deployed images need"},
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

ErrorReason reason_of_create_error(const Error& error) {
    // Podman returns HTTP 500 for a name conflict.
    if (error.code == ErrorCode::Conflict || error.message.contains("already in use")) {
        return ErrorReason::NameTaken;
    }
    return error.message.contains("uplicate mount point") ? ErrorReason::DuplicateMount
                                                          : ErrorReason::None;
}

ErrorReason reason_of_pull_error(const Error& error) {
    const std::string said = lower_case(error.message);
    const auto has_any = [&](std::initializer_list<std::string_view> phrases) {
        return std::ranges::any_of(phrases, [&](std::string_view one) {
            return said.contains(one);
        });
    };
    // The containerd image store says "failed to authorize" for any failure of a token service.
    const bool is_outage = has_any({": 500 ", ": 502 ", ": 503 ", ": 504 ", ": 429 ", "dial tcp"});
    const bool names_login = has_any(
        {"denied", "authoriz", "authenticat", "forbidden", "basic auth", "username", "401", "403"}
    );
    const bool is_refused = error.code == ErrorCode::PermissionDenied ||
                            (error.code != ErrorCode::Cancelled && names_login);
    if (is_refused && !is_outage) {
        return ErrorReason::LoginRefused;
    }
    return error.message.contains("authoriz") ? ErrorReason::TokenServiceFailed : ErrorReason::None;
}

}  // namespace nl::drivers
