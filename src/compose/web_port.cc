#include "compose/web_port.h"

#include "base/error_reason.h"
#include "compose/services/ports.h"

#include <algorithm>
#include <array>

namespace nl::compose {
namespace {

constexpr std::int64_t kPlainHttpPort = 80;
constexpr std::array<std::int64_t, 9> kUsualWebPorts{
    80, 8080, 8000, 3000, 5000, 4000, 8081, 8888, 9000
};
constexpr std::size_t kPortsListedMax = 8;

// The weights of the evidence that a port serves the project's site.
constexpr int kBuiltServiceWeight = 1;
constexpr int kUsualPortWeight = 2;
constexpr int kHostPort80Weight = 4;
/// With less, a port of another service may as well be the right one.
constexpr int kConclusiveWeight = kBuiltServiceWeight + kUsualPortWeight;

using PortChoices = std::vector<PublishedPort*>;

int web_likelihood(const Draft& draft, const PublishedPort& port) {
    const bool is_built = std::ranges::count(*draft.builds, port.service, &Build::service) > 0;
    const bool is_usual = std::ranges::count(kUsualWebPorts, port.inside) > 0 ||
                          std::ranges::count(kUsualWebPorts, port.host) > 0;
    return (port.host == kPlainHttpPort ? kHostPort80Weight : 0) +
           (is_usual ? kUsualPortWeight : 0) + (is_built ? kBuiltServiceWeight : 0);
}

/// Returns the ports with the highest rank, unless that is 0.
template <class Rank>
PortChoices best_ports(const PortChoices& ports, Rank rank) {
    int highest = 1;
    for (const PublishedPort* port : ports) {
        highest = std::max(highest, rank(*port));
    }
    PortChoices out = ports;
    std::erase_if(out, [&](const PublishedPort* port) { return rank(*port) < highest; });
    return out;
}

/// Returns true if all mappings lead to one port of one service.
bool have_one_target(const PortChoices& ports) {
    return std::ranges::all_of(ports, [&](const PublishedPort* port) {
        return port->service == ports.front()->service && port->inside == ports.front()->inside;
    });
}

std::unexpected<Error> port_choice_needed(
    const Draft& draft, const PortChoices& ports, std::string_view advice
) {
    std::vector<std::string> names;
    for (const PublishedPort* port : ports) {
        if (names.size() == kPortsListedMax) {
            names.emplace_back("...");
            break;
        }
        names.push_back(fmt::format(
            "{} ({}{}{})",
            port->service,
            port->loopback          ? "127.0.0.1:"
            : port->address.empty() ? ""
                                    : port->address + ":",
            port->host > 0 ? fmt::format("{}:", port->host) : "",
            port->inside
        ));
    }
    return fail(
        ErrorReason::PortChoiceNeeded,
        ErrorCode::InvalidArgument,
        "{}: cannot determine which port to make public{}{}; {}",
        draft.project.sources.front().name,
        names.empty() ? "" : ": ",
        fmt::join(names, ", "),
        advice
    );
}

/// Only -port makes such a port public.
bool is_restricted(const PublishedPort& port) {
    return port.loopback || !port.address.empty();
}

constexpr std::string_view kAddPortsAdvice =
    "give the service that serves HTTP a ports entry, and pass its container port with -port";

Result<PublishedPort*> requested_port(
    const Draft& draft, const PortChoices& all, std::int64_t number
) {
    const PortChoices best = best_ports(all, [&](const PublishedPort& port) {
        return (port.inside == number ? 2 : 0) + (port.host == number ? 1 : 0);
    });
    if (best.empty()) {
        return port_choice_needed(draft, all, kAddPortsAdvice);
    }
    if (!have_one_target(best)) {
        return port_choice_needed(draft, best, "pass its host port with -port");
    }
    return best.front();
}

}  // namespace

Result<PublishedPort*> choose_web_port(Draft& draft, const Deployment& wanted) {
    PortChoices all;
    for (PublishedPort& port : draft.ports) {
        if (wanted.port || !is_database_port(port.inside)) {
            all.push_back(&port);
        }
    }
    if (wanted.port == 0) {
        return nullptr;
    }
    if (wanted.port) {
        return requested_port(draft, all, *wanted.port);
    }
    const auto likelihood = [&](const PublishedPort& port) { return web_likelihood(draft, port); };
    const PortChoices likely = best_ports(all, likelihood);
    if (wanted.hosts.empty() && (likely.empty() || wanted.domain.empty())) {
        return likely.empty() ? nullptr : likely.front();
    }
    if (all.empty()) {
        return port_choice_needed(draft, all, kAddPortsAdvice);
    }
    PortChoices open = all;
    std::erase_if(open, [](const PublishedPort* port) { return is_restricted(*port); });
    if (open.size() == all.size() && have_one_target(all)) {
        return all.front();
    }
    const PortChoices best = best_ports(open, likelihood);
    // The site may be the loopback port, behind a proxy on the machine.
    if (!best.empty() && have_one_target(best) &&
        (likelihood(*best.front()) >= kConclusiveWeight ||
         std::ranges::all_of(all, [&](const PublishedPort* port) {
             return port->service == best.front()->service ||
                    (is_restricted(*port) && likelihood(*port) == 0);
         }))) {
        return best.front();
    }
    return port_choice_needed(draft, all, "choose one with -port, or none with -port 0");
}

}  // namespace nl::compose
