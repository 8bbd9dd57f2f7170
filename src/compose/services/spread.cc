#include "compose/services/spread.h"

#include <algorithm>

namespace nl::compose {

std::vector<std::string> private_names(const Draft& draft, const Node& service) {
    std::vector<std::string> names = draft.project.services.names_of(service);
    // Compose resolves the host name too, but Swarm does not.
    const std::string hostname = draft.is_swarm ? "" : service.text_at("hostname");
    if (!hostname.empty() && std::ranges::count(names, hostname) == 0) {
        names.push_back(hostname);
    }
    return names;
}

Result<Step> separate_step(Draft& draft, const Step& step) {
    const Node& service = *step.service;
    const auto unsupported = [&](std::string_view setting) {
        return draft.input_error(
            service,
            "{}: {} needs all services in one group; remove it, or pass -spread=false",
            service.name,
            setting
        );
    };
    for (const std::string_view key : {"network_mode", "pid", "ipc"}) {
        const std::string mode = service.text_at(key);
        if (mode.contains(':') || (key == "network_mode" && (mode == "host" || mode == "none"))) {
            return unsupported(fmt::format("{}: {}", key, mode));
        }
    }
    for (const char* key : {"dns", "dns_search", "dns_opt"}) {
        if (const Node* setting = service.find(key); setting != nullptr && draft.is_swarm) {
            draft.note(
                *setting,
                "{}: {} has no effect with -spread; set it in the group's network block",
                service.name,
                key
            );
        }
    }
    // These apply to a network namespace that the engine creates.
    for (const char* key : {"dns", "dns_search", "dns_opt", "mac_address", "sysctls"}) {
        if (service.find(key) != nullptr && !draft.is_swarm) {
            return unsupported(key);
        }
    }
    const Node* hosts = service.find("extra_hosts");
    if (hosts != nullptr && !draft.is_swarm &&
        std::ranges::any_of(hosts->items, [](const Node& one) {
            return one.text.ends_with("host-gateway");
        })) {
        return unsupported("host-gateway");
    }
    // Within a job, the private network resolves a name as the DNS label PROJECT-NAME.
    constexpr std::size_t kLabelBytesMax = 63;
    for (const std::string& name : private_names(draft, service)) {
        const bool fits_label =
            !name.contains('.') && draft.project.name.size() + 1 + name.size() <= kLabelBytesMax;
        if (!fits_label && !draft.is_swarm) {
            return unsupported("the name " + name);
        }
    }
    // Swarm restarts a service after any exit.
    const bool restarts = !step.ends && (draft.is_swarm || step.restarts);
    return Step{
        .service = step.service,
        .ends = step.ends,
        .restarts = restarts,
        .runs_once = step.runs_once
    };
}

Result<void> check_static_ports(Draft& draft, const Step& step) {
    const Node& service = *step.service;
    for (const PublishedPort& port : draft.ports) {
        if (port.host > 0 && step.replicas > 1 && port.is_first_of_range) {
            return draft.input_error(
                service,
                "{}: its replicas cannot take their ports from a range; write \"{}\" alone to give "
                "each a free port, or publish the service under a host name",
                service.name,
                port.inside
            );
        }
        if (port.host > 0 && step.replicas > 1) {
            draft.note(
                service,
                "{}: its replicas need {} nodes, because each uses port {}; a publish block would "
                "let them share one",
                service.name,
                step.replicas,
                port.host
            );
        }
    }
    return {};
}

}  // namespace nl::compose
