#include "drivers/engine/options/privileges.h"

#include "base/strings.h"
#include "drivers/oci/capabilities.h"

#include <algorithm>

namespace nl::drivers {
namespace {

template <class... Args>
std::unexpected<Error> refused(fmt::format_string<Args...> format, Args&&... args) {
    return fail(ErrorCode::PermissionDenied, format, std::forward<Args>(args)...);
}

bool holds(const std::vector<std::string>& all, const std::string& one) {
    return std::ranges::find(all, one) != all.end();
}

/// Returns true for a namespace outside the allocation. "task:<name>" is inside it.
bool is_external_namespace(std::string_view mode) {
    return mode == "host" || mode.starts_with("container:") || mode.starts_with("ns:") ||
           mode.starts_with("pod:");
}

Result<void> check_modes(const EnginePolicy& policy, const ContainerConfig& c) {
    struct Mode {
        const char* option;
        const std::string& wanted;
        const char* kind;
        const std::vector<std::string>& allowed;
    };
    const AllowedModes& allowed = policy.allowed_modes;
    for (const Mode& mode :
         {Mode{"pid_mode", c.pid_mode, "pid", allowed.pid},
          Mode{"ipc_mode", c.ipc_mode, "ipc", allowed.ipc},
          Mode{"uts_mode", c.uts_mode, "uts", allowed.uts},
          Mode{"userns_mode", c.userns_mode, "userns", allowed.userns}}) {
        const auto same = [&](const std::string& one) {
            return strings::glob_matches(one, mode.wanted);
        };
        if (is_external_namespace(mode.wanted) && !std::ranges::any_of(mode.allowed, same)) {
            return refused(
                "cannot apply \"{0}\" configuration: {0} = \"{1}\" needs allowed_modes {{ {2} = "
                "[\"{1}\"] }} or allow_privileged in the node's plugin block",
                mode.option,
                mode.wanted,
                mode.kind
            );
        }
    }
    return {};
}

Result<void> check_network(const EnginePolicy& policy, const ContainerConfig& c) {
    if (c.network_mode == "host" && !policy.allow_host_network) {
        return refused(
            "network_mode = \"host\" is not allowed on this node (allow_host_network is disabled)"
        );
    }
    if (policy.strict && c.network_mode != "host" && is_external_namespace(c.network_mode)) {
        return refused(
            "network_mode = \"{}\" is not allowed on this node (hardening is strict and "
            "allow_privileged is disabled)",
            c.network_mode
        );
    }
    return {};
}

Result<void> check_security_options(const EnginePolicy& policy, const ContainerConfig& c) {
    for (const std::string& option : c.security_opt) {
        if (weakens_confinement(option) && !holds(policy.allow_security_opts, option)) {
            return refused(
                "security_opt \"{}\" is not in the node's allow_security_opts: to allow it, list "
                "it "
                "there, in the driver's plugin block",
                option
            );
        }
    }
    return {};
}

}  // namespace

bool weakens_confinement(std::string_view security_opt) {
    const std::size_t split = std::min(security_opt.find_first_of("=:"), security_opt.size());
    const std::string_view name = security_opt.substr(0, split);
    const std::string_view value = security_opt.substr(std::min(split + 1, security_opt.size()));
    return name != "no-new-privileges" && name != "mask" &&
           (name != "apparmor" || value != "docker-default");
}

Result<void> check_privileges(const EnginePolicy& policy, const ContainerConfig& c) {
    if (!c.runtime.empty() && !holds(policy.allow_runtimes, c.runtime)) {
        return refused(
            "requested runtime \"{}\" is not allowed (the node's allow_runtimes: {})",
            c.runtime,
            fmt::join(policy.allow_runtimes, ", ")
        );
    }
    if (policy.allow_privileged) {
        return {};
    }
    if (c.privileged) {
        return refused(
            "{}privileged mode is disabled on this Nomad agent (allow_privileged is off)",
            policy.engine == Engine::Docker ? "Docker " : ""
        );
    }
    NL_TRY_VOID(check_modes(policy, c));
    NL_TRY_VOID(check_network(policy, c));
    if (policy.strict && is_external_namespace(c.cgroupns)) {
        return refused("cgroupns = \"{}\" is not allowed on this node", c.cgroupns);
    }
    return check_security_options(policy, c);
}

std::vector<std::string> engine_default_capabilities(Engine engine) {
    std::vector<std::string> out = default_capabilities();
    if (engine == Engine::Docker) {
        out.emplace_back("net_raw");
    } else {
        std::erase(out, "audit_write");
        std::erase(out, "mknod");
    }
    return out;
}

Result<std::vector<std::string>> container_capabilities(
    const EnginePolicy& policy, const ContainerConfig& c
) {
    return resolve_capabilities(
        engine_default_capabilities(policy.engine), policy.allow_caps, c.cap_add, c.cap_drop
    );
}

}  // namespace nl::drivers
