#include "compose/services/ports.h"

#include "compose/words.h"

#include <algorithm>

namespace nl::compose {
namespace {

/// A scheduler keeps a list of every port: more are for a container on the node's own network.
constexpr std::int64_t kMostOfOne = 100;

struct WrittenPort {
    std::string address;
    /// "" for one that the node chooses.
    std::string host;
    std::string inside;
};

/// "[address:][host:]container[/protocol]"
WrittenPort port_of_text(std::string_view text) {
    WrittenPort out;
    text = text.substr(0, text.find('/'));
    const std::size_t last = text.rfind(':');
    out.inside = text.substr(last == std::string_view::npos ? 0 : last + 1);
    if (last == std::string_view::npos) {
        return out;
    }
    text = text.substr(0, last);
    // An address of the newer kind has colons of its own, in brackets.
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
    return {port.text_at("host_ip"), port.text_at("published"), port.text_at("target")};
}

bool is_loopback(std::string_view address) {
    return address.starts_with("127.") || address == "localhost" || address == "::1";
}

bool is_any(std::string_view address) {
    return address.empty() || address == "0.0.0.0" || address == "::";
}

/// Letters, digits, "-" and "_".
std::string label_of(std::string text) {
    std::ranges::replace(text, '.', '-');
    return text;
}

class Publisher {
public:
    Publisher(Draft& draft, const Node& service) : draft_(draft), service_(service) {}

    std::vector<std::string> publish() {
        const Node* ports = service_.find("ports");
        if (ports == nullptr) {
            return {};
        }
        for (const Node& port : ports->items) {
            add(port);
        }
        name_all();
        std::vector<std::string> labels;
        for (PublishedPort& port : own_) {
            labels.push_back(port.label);
            draft_.ports.push_back(std::move(port));
        }
        return labels;
    }

private:
    void add(const Node& node) {
        const WrittenPort written =
            node.kind == Node::Kind::Map ? port_of(node) : port_of_text(node.text);
        const auto inside = read_range(written.inside);
        const auto host = written.host.empty() ? inside : read_range(written.host);
        if (!inside || !host) {
            draft_.note(node, "{}: this port can't be read and is left out", service_.name);
            return;
        }
        if (!is_any(written.address) && !is_loopback(written.address)) {
            draft_.note(
                node,
                "{}: the port is on the node's main address, not on {}; for another give the port "
                "host_network, a name from the node's client {{ host_network }} blocks",
                service_.name,
                written.address
            );
        }
        if (host->count() > kMostOfOne) {
            draft_.note(
                node,
                "{}: {} ports are too many to publish one by one and are left out; "
                "network_mode = \"host\" in the task's config gives it all of the node's",
                service_.name,
                host->count()
            );
            return;
        }
        if (host->count() != inside->count() && inside->count() != 1) {
            draft_.note(node, "{}: the two ranges of ports have different lengths", service_.name);
            return;
        }
        // Of a range for one port any free one will do.
        const bool chosen = written.host.empty() || host->count() != inside->count();
        for (std::int64_t i = 0; i < inside->count(); ++i) {
            const PublishedPort port{
                .label = "",
                .host = chosen ? 0 : host->first + i,
                .inside = inside->first + i,
                .loopback = is_loopback(written.address),
                .service = service_.name
            };
            // One for TCP and one for UDP are one: both are let through.
            const bool known = std::ranges::any_of(own_, [&](const PublishedPort& other) {
                return other.host == port.host && other.inside == port.inside;
            });
            if (!known) {
                own_.push_back(port);
            }
        }
    }

    /// The service's name alone where one port is all it has.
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
        }
    }

    Draft& draft_;
    const Node& service_;
    std::vector<PublishedPort> own_;
};

}  // namespace

std::vector<std::string> publish_ports(Draft& draft, const Node& service) {
    return Publisher(draft, service).publish();
}

}  // namespace nl::compose
