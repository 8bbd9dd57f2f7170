#include "compose/services/ports.h"

#include "compose/value_parsers.h"

#include <algorithm>
#include <array>

namespace nl::compose {
namespace {

/// The scheduler tracks each port individually, so larger ranges should use host networking.
constexpr std::int64_t kPortRangeMax = 100;
/// SQL Server, MySQL, PostgreSQL, Redis, Cassandra, Memcached, CockroachDB and MongoDB.
constexpr std::array kDatabasePorts{1433, 3306, 5432, 6379, 9042, 11211, 26257, 27017};

struct WrittenPort {
    std::string address;
    /// The host port or range; empty for a dynamic port.
    std::string host;
    std::string inside;
};

/// Parses "[address:][host:]container[/protocol]".
WrittenPort port_of_text(std::string_view text) {
    WrittenPort out;
    text = text.substr(0, text.find('/'));
    const std::size_t last = text.rfind(':');
    out.inside = text.substr(last == std::string_view::npos ? 0 : last + 1);
    if (last == std::string_view::npos) {
        return out;
    }
    text = text.substr(0, last);
    // An IPv6 address is bracketed and contains colons.
    const std::size_t bracket = text.rfind(']');
    const std::size_t colon = text.rfind(':');
    const bool has_address = bracket != std::string_view::npos || colon != std::string_view::npos;
    out.host = has_address ? text.substr(colon + 1) : text;
    if (has_address) {
        out.address = text.substr(0, colon);
        std::erase(out.address, '[');
        std::erase(out.address, ']');
    }
    return out;
}

WrittenPort port_of(const Node& port) {
    if (port.kind != Node::Kind::Map) {
        return port_of_text(port.text);
    }
    return {port.text_at("host_ip"), port.text_at("published"), port.text_at("target")};
}

bool is_usual_loopback(std::string_view address) {
    return address == "127.0.0.1" || address == "localhost";
}

bool is_loopback(std::string_view address) {
    return is_usual_loopback(address) || address.starts_with("127.") || address == "::1";
}

bool is_any(std::string_view address) {
    return address.empty() || address == "0.0.0.0" || address == "::";
}

/// Returns a port label, which may contain only letters, digits, "-" and "_".
std::string label_of(std::string text) {
    std::ranges::replace_if(text, [](char c) { return c == '.' || c == ':'; }, '-');
    return text;
}

class Publisher {
public:
    Publisher(Draft& draft, const Node& service) : draft_(draft), service_(service) {}

    Result<std::vector<std::string>> publish() {
        const Node* ports = service_.find("ports");
        if (ports == nullptr) {
            return std::vector<std::string>();
        }
        for (const Node& port : ports->items) {
            NL_TRY_VOID(add(port));
        }
        NL_TRY_VOID(check_loopback_addresses(*ports));
        name_all();
        std::vector<std::string> labels;
        for (PublishedPort& port : own_) {
            labels.push_back(port.label);
            if (!port.address.empty()) {
                draft_.port_addresses.insert(port.address);
            }
            draft_.ports.push_back(std::move(port));
        }
        return labels;
    }

private:
    Result<void> add(const Node& node) {
        const WrittenPort written = port_of(node);
        const auto inside = read_range(written.inside);
        const auto host = written.host.empty() ? inside : read_range(written.host);
        if (!inside || !host) {
            return draft_.input_error(
                node, "{}: invalid port mapping; write one such as \"8080:80\"", service_.name
            );
        }
        const std::string address =
            is_any(written.address) || is_loopback(written.address) ? "" : written.address;
        if (inside->count() > kPortRangeMax) {
            return draft_.input_error(
                node,
                "{}: a range may have {} ports, but this one has {}; use network_mode: host "
                "instead",
                service_.name,
                kPortRangeMax,
                inside->count()
            );
        }
        if (host->count() != inside->count() && inside->count() != 1) {
            return draft_.input_error(
                node, "{}: the host and container port ranges have different lengths", service_.name
            );
        }
        // Compose files publish these ports for a developer's tools, but a node is a server.
        const bool is_closed =
            written.address.empty() && inside->count() == 1 && is_database_port(inside->first);
        if (is_closed) {
            draft_.note(
                node,
                "{}: the database port {} is closed to the outside; to open it, write "
                "\"0.0.0.0:{}:{}\"",
                service_.name,
                inside->first,
                written.host,
                inside->first
            );
            if (draft_.is_swarm) {
                return {};
            }
        }
        const bool is_productions =
            !written.host.empty() && draft_.belongs_to_production(node, written.host);
        if (is_productions) {
            draft_.note(
                node,
                "{}: the node's port {} is left to production, so this environment gets a free "
                "one; to choose it, set ports in compose.{}.yaml",
                service_.name,
                written.host,
                draft_.world.environment
            );
        }
        const bool chosen = written.host.empty() || is_productions;
        for (std::int64_t i = 0; i < inside->count(); ++i) {
            const PublishedPort port{
                .label = "",
                .host = chosen ? 0 : host->first + i,
                .inside = inside->first + i,
                .loopback = is_closed || is_loopback(written.address),
                .service = service_.name,
                .address = address,
                .is_first_of_range = host->count() != inside->count()
            };
            // One mapping forwards both TCP and UDP, so duplicates are merged.
            const bool known = std::ranges::any_of(own_, [&](const PublishedPort& other) {
                return other.host == port.host && other.inside == port.inside &&
                       other.address == port.address;
            });
            if (!known) {
                own_.push_back(port);
            }
        }
        return {};
    }

    /// A loopback port is bound only to 127.0.0.1. Clients of "localhost" fall back to that
    /// address, so a file may also name ::1.
    Result<void> check_loopback_addresses(const Node& ports) const {
        for (const Node& node : ports.items) {
            const WrittenPort port = port_of(node);
            const auto is_counterpart = [&](const Node& other_node) {
                const WrittenPort other = port_of(other_node);
                return port.address == "::1" && is_usual_loopback(other.address) &&
                       other.host == port.host && other.inside == port.inside;
            };
            if (is_loopback(port.address) && !is_usual_loopback(port.address) &&
                std::ranges::none_of(ports.items, is_counterpart)) {
                return draft_.input_error(
                    node,
                    "{}: a port cannot be bound to {}; write 127.0.0.1 instead",
                    service_.name,
                    port.address
                );
            }
        }
        return {};
    }

    /// Labels the ports. A service's only port is labeled with the service's name.
    void name_all() {
        for (PublishedPort& port : own_) {
            const auto same = std::ranges::count(own_, port.inside, &PublishedPort::inside);
            port.label = label_of(service_.name);
            if (own_.size() > 1) {
                port.label += fmt::format("-{}", port.inside);
            }
            if (same > 1) {
                port.label += fmt::format("-{}", port.host);
            }
            if (same > 1 && !port.address.empty()) {
                port.label += "-" + label_of(port.address);
            }
        }
    }

    Draft& draft_;
    const Node& service_;
    std::vector<PublishedPort> own_;
};

}  // namespace

bool is_database_port(std::int64_t port) {
    return std::ranges::count(kDatabasePorts, port) > 0;
}

Result<std::vector<std::string>> publish_ports(Draft& draft, const Node& service) {
    return Publisher(draft, service).publish();
}

}  // namespace nl::compose
