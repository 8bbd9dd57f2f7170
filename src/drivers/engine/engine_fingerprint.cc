#include "drivers/engine/engine_fingerprint.h"

#include "base/value_access.h"
#include "drivers/engine/advice.h"
#include "drivers/engine/named_volumes.h"
#include "protocol/engine_calls.h"

#include <unistd.h>

namespace nl::drivers {
namespace {

constexpr const char* kPodmanInfo = "/v4.0.0/libpod/info";

void add_runtimes(const Value& about, StringMap& out) {
    const Value* runtimes = value_at(about, {"Runtimes"});
    if (runtimes == nullptr || runtimes->as_map() == nullptr) {
        return;
    }
    std::string names;
    for (const auto& [runtime, detail] : *runtimes->as_map()) {
        names += (names.empty() ? "" : ",") + runtime;
    }
    out["driver.docker.runtimes"] = names;
}

bool has_security_option(const Value& about, std::string_view name) {
    const Value* options = value_at(about, {"SecurityOptions"});
    if (options == nullptr || options->as_list() == nullptr) {
        return false;
    }
    for (const Value& option : *options->as_list()) {
        if (option.as_string() != nullptr && option.as_string()->starts_with(name)) {
            return true;
        }
    }
    return false;
}

/// The gateway of docker's default network, where its containers reach the node.
std::string bridge_address(const EngineClient& engine, Duration timeout, const EngineCancel& stop) {
    const auto bridge = engine.call("GET", "/networks/bridge", {}, timeout, &stop);
    const Value* all = bridge ? value_at(*bridge, {"IPAM", "Config"}) : nullptr;
    return all == nullptr || all->as_list() == nullptr || all->as_list()->empty()
               ? ""
               : text_at(all->as_list()->front(), {"Gateway"});
}

/// The attributes of podman's own driver for Nomad.
void add_podman_attributes(const Value& info, const EnginePolicy& policy, StringMap& out) {
    const std::string prefix = "driver.podman.";
    out[prefix + "defaultPodman"] = "true";
    out[prefix + "health"] = "healthy";
    out[prefix + "socketName"] = policy.socket_name;
    const auto flag = [&](const char* name, ValuePath way) {
        out[prefix + name] = flag_at(info, way) ? "true" : "false";
    };
    flag("appArmor", {"host", "security", "apparmorEnabled"});
    flag("rootless", {"host", "security", "rootless"});
    flag("seccompEnabled", {"host", "security", "seccompEnabled"});
    flag("selinuxEnabled", {"host", "security", "selinuxEnabled"});
    const std::pair<const char*, std::string> words[] = {
        {"version", text_at(info, {"version", "Version"})},
        {"os_type", text_at(info, {"host", "os"})},
        {"runtimes", text_at(info, {"host", "ociRuntime", "name"})},
        {"capabilities", text_at(info, {"host", "security", "capabilities"})},
        {"cgroupVersion", text_at(info, {"host", "cgroupVersion"})},
        {"ociRuntime", text_at(info, {"host", "ociRuntime", "path"})},
        {"socket", text_at(info, {"host", "remoteSocket", "path"})}
    };
    for (const auto& [name, text] : words) {
        if (!text.empty()) {
            out[prefix + name] = text;
        }
    }
}

}  // namespace

model::DriverInfo fingerprint_engine(
    const EngineClient& engine,
    const EnginePolicy& policy,
    Duration timeout,
    bool was_detected,
    const EngineCancel& stop
) {
    model::DriverInfo out;
    const bool docker = policy.engine == Engine::Docker;
    const std::string own = docker ? "docker" : "podman";
    const std::string prefix = "driver." + own;
    // Podman scans the node's packages to report its version, so engine_details fetches it.
    const auto version = engine.call("GET", docker ? "/version" : "/_ping", {}, timeout, &stop);
    if (!version) {
        // Treat a slow engine (common after boot) as detected. Otherwise, tasks that the node
        // restarts would fail permanently.
        out.detected = was_detected || version.error().code == ErrorCode::Timeout;
        out.health_description = fmt::format(
            "Failed to connect to {} daemon: {}", own, with_advice(version.error().message)
        );
        return out;
    }
    out.detected = true;
    out.healthy = true;
    out.health_description = "Healthy";
    StringMap& attributes = out.attributes;
    attributes[prefix] = "true";
    if (docker) {
        engine.learn_version(*version);
        attributes[prefix + ".version"] = text_at(*version, {"Version"});
        attributes[prefix + ".os_type"] = text_at(*version, {"Os"});
        attributes[std::string(protocol::kServesEngineCalls)] = "true";
        add_docker_volume_attributes(engine, stop, attributes);
    }
    if (policy.allow_privileged) {
        attributes[prefix + ".privileged.enabled"] = "true";
    }
    if (policy.volumes_enabled) {
        attributes[prefix + ".volumes.enabled"] = "true";
    }
    if (policy.pids_limit > 0) {
        attributes[prefix + ".pids.limit"] = std::to_string(policy.pids_limit);
    }
    return out;
}

std::optional<EngineDetails> engine_details(
    const EngineClient& engine,
    const EnginePolicy& policy,
    Duration timeout,
    const EngineCancel& stop
) {
    EngineDetails out;
    if (policy.engine == Engine::Podman) {
        const auto info = engine.call("GET", kPodmanInfo, {}, timeout, &stop);
        if (!info) {
            return std::nullopt;
        }
        add_podman_attributes(*info, policy, out.attributes);
        out.rootless = flag_at(*info, {"host", "security", "rootless"});
        return out;
    }
    const auto about = engine.call("GET", "/info", {}, timeout, &stop);
    if (!about) {
        return std::nullopt;
    }
    add_runtimes(*about, out.attributes);
    out.rootless = has_security_option(*about, "name=rootless");
    if (has_security_option(*about, "name=selinux")) {
        out.attributes["driver.docker.selinuxEnabled"] = "true";
    }
    const std::string root = text_at(*about, {"DockerRootDir"});
    if (!root.empty()) {
        out.attributes["driver.docker.root_dir"] = root;
    }
    // With its own containerd, Docker keeps the images below its root.
    if (text_at(*about, {"Containerd", "Address"}) == "/run/containerd/containerd.sock" &&
        std::ranges::any_of(list_at(*about, {"DriverStatus"}), [](const Value& pair) {
            return pair == Value(Value::List{"driver-type", "io.containerd.snapshotter.v1"});
        })) {
        out.attributes["driver.docker.image_dir"] = "/var/lib/containerd";
    }
    const auto plain = text_list_at(*about, {"RegistryConfig", "InsecureRegistryCIDRs"});
    if (value_at(*about, {"RegistryConfig"}) != nullptr &&
        std::ranges::none_of(plain, [](const std::string& range) {
            return range.starts_with("127.0.0.") || range == "0.0.0.0/0";
        })) {
        out.attributes["driver.docker.refuses_loopback_http"] = "true";
    }
    if (root.starts_with("/var/snap/")) {
        out.attributes["driver.docker.snap"] = "true";
    }
    if (std::string ip = bridge_address(engine, timeout, stop); !ip.empty()) {
        out.attributes["driver.docker.bridge_ip"] = std::move(ip);
    }
    return out;
}

}  // namespace nl::drivers
