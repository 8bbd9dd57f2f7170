#include "drivers/docker/podman_sockets.h"

#include <algorithm>

namespace nl::drivers {
namespace {

constexpr std::string_view kAttributes = "driver.podman";

/// Sanitizes a socket name for use in an attribute name.
std::string plain_name(const std::string& name) {
    std::string out = name;
    std::ranges::replace_if(
        out,
        [](char c) {
            return !((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'));
        },
        '_'
    );
    return out;
}

}  // namespace

PodmanSockets::PodmanSockets(
    const std::vector<EnginePolicy>& policies,
    const std::string& directory,
    const std::string& node_id,
    double core_mhz,
    CorePool& cores,
    const EventSink& sink
)
    : DriverBase("podman", sink), sockets_(policies.size()) {
    for (std::size_t i = 0; i < policies.size(); ++i) {
        sockets_[i].name = policies[i].socket_name;
    }
    for (std::size_t i = 0; i < policies.size(); ++i) {
        sockets_[i].driver = std::make_unique<EngineDriver>(
            policies[i],
            i == 0 ? directory : directory + "/socket-" + plain_name(sockets_[i].name),
            node_id,
            core_mhz,
            cores,
            [this, i](client::DriverEvent event) {
                if (auto* found = std::get_if<client::Fingerprinted>(&event.what)) {
                    handle_fingerprint(i, event.ticket, std::move(found->info));
                } else {
                    tell(std::move(event));
                }
            }
        );
    }
}

PodmanSockets::~PodmanSockets() {
    // One driver may still report a fingerprint while another is being destroyed.
    for (Socket& socket : sockets_) {
        socket.driver.reset();
    }
}

void PodmanSockets::handle_fingerprint(std::size_t socket, Ticket ticket, model::DriverInfo info) {
    model::DriverInfo all;
    {
        const std::scoped_lock lock(mutex_);
        sockets_[socket].last_fingerprint = std::move(info);
        all = merged_fingerprint();
    }
    report_fingerprint(ticket, std::move(all));
}

model::DriverInfo PodmanSockets::merged_fingerprint() const {
    model::DriverInfo out = sockets_.front().last_fingerprint;
    std::string missing;
    for (const Socket& socket : sockets_) {
        if (!socket.last_fingerprint.healthy) {
            missing += (missing.empty() ? "" : ", ") + socket.name;
        }
        if (&socket == &sockets_.front()) {
            continue;
        }
        out.detected = out.detected || socket.last_fingerprint.detected;
        for (const auto& [key, value] : socket.last_fingerprint.attributes) {
            if (key.size() > kAttributes.size()) {
                out.attributes[fmt::format(
                    "{}.{}{}", kAttributes, plain_name(socket.name), key.substr(kAttributes.size())
                )] = value;
            }
        }
    }
    if (out.detected && !missing.empty()) {
        out.attributes[std::string(kAttributes)] = "true";
        out.healthy = false;
        out.health_description = "Cannot fingerprint certain podman sockets: " + missing;
    }
    return out;
}

EngineDriver& PodmanSockets::driver_named(const std::string& name) {
    const auto at = std::ranges::find(sockets_, name, &Socket::name);
    // An unknown name goes to the first driver, which rejects it.
    return at == sockets_.end() ? *sockets_.front().driver : *at->driver;
}

EngineDriver& PodmanSockets::owner(const client::TaskId& id) {
    const auto at = std::ranges::find_if(sockets_, [&](const Socket& socket) {
        return socket.driver->knows(id);
    });
    return at == sockets_.end() ? *sockets_.front().driver : *at->driver;
}

void PodmanSockets::fingerprint(Ticket ticket) {
    for (Socket& socket : sockets_) {
        // The caller expects exactly one response for the ticket.
        socket.driver->fingerprint(std::exchange(ticket, Ticket{}));
    }
}

void PodmanSockets::start(const client::TaskSpec& spec, Ticket ticket) {
    const auto wanted = spec.config.find("socket");
    const std::string* name = wanted == spec.config.end() ? nullptr : wanted->second.as_string();
    driver_named(name == nullptr ? "default" : *name).start(spec, ticket);
}

void PodmanSockets::recover(const client::TaskHandle& handle, Ticket ticket) {
    driver_named(EngineDriver::socket_of(handle)).recover(handle, ticket);
}

void PodmanSockets::stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) {
    owner(id).stop(id, signal, timeout, ticket);
}

void PodmanSockets::signal(const client::TaskId& id, int signal, Ticket ticket) {
    owner(id).signal(id, signal, ticket);
}

void PodmanSockets::stats(const client::TaskId& id, Ticket ticket) {
    owner(id).stats(id, ticket);
}

void PodmanSockets::destroy(const client::TaskId& id, Ticket ticket) {
    owner(id).destroy(id, ticket);
}

Result<std::int64_t> PodmanSockets::container_process(const client::TaskId& id) {
    return owner(id).container_process(id);
}

Result<client::CounterReader> PodmanSockets::counter_reader(const client::TaskId& id) {
    return owner(id).counter_reader(id);
}

Result<model::TaskResourceUsage> PodmanSockets::usage(const client::TaskId& id) {
    return owner(id).usage(id);
}

Result<std::unique_ptr<client::ExecProcess>> PodmanSockets::exec(
    const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
) {
    return owner(id).exec(id, spec, std::move(handlers));
}

}  // namespace nl::drivers
