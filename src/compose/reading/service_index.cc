#include "compose/reading/service_index.h"

#include <algorithm>
#include <span>

namespace nl::compose {
namespace {

std::span<const Node> items_at(const Node& service, std::string_view key) {
    const Node* member = service.find(key);
    return member == nullptr ? std::span<const Node>() : member->items;
}

template <class Map>
Map::mapped_type value_or_default(const Map& map, std::string_view key) {
    const auto found = map.find(key);
    return found == map.end() ? typename Map::mapped_type{} : found->second;
}

}  // namespace

ServiceIndex::ServiceIndex(const Node& services) {
    for (const Node& service : services.items) {
        by_name_.emplace(service.name, &service);
        by_container_name_.emplace(service.text_at("container_name"), &service);
        for (const Node& network : items_at(service, "networks")) {
            for (const char* key : {"ipv4_address", "ipv6_address"}) {
                if (std::string text = network.text_at(key); !text.empty()) {
                    by_address_.emplace(text, &service);
                    addresses_.push_back({&service, std::move(text)});
                }
            }
        }
    }
    for (const Node& service : services.items) {
        add_references(service);
    }
}

void ServiceIndex::add_references(const Node& service) {
    for (const Node& host : items_at(service, "extra_hosts")) {
        const std::size_t sign = host.text.find_first_of(":=");
        const Node* owner =
            sign == std::string::npos ? nullptr : owner_of(host.text.substr(sign + 1));
        if (owner != nullptr) {
            aliases_[owner->name].push_back(host.text.substr(0, sign));
        }
    }
    for (const Node& link : items_at(service, "links")) {
        if (const std::size_t colon = link.text.find(':'); colon != std::string::npos) {
            aliases_[link.text.substr(0, colon)].push_back(link.text.substr(colon + 1));
        }
    }
    ipc_shared_.insert(referred_by(service.text_at("ipc")));
}

const Node* ServiceIndex::find(std::string_view name) const {
    return value_or_default(by_name_, name);
}

std::string ServiceIndex::referred_by(std::string_view mode) const {
    const std::string_view name = mode.substr(mode.find(':') + 1);
    if (mode.starts_with("service:")) {
        return std::string(name);
    }
    const Node* service =
        mode.starts_with("container:") ? value_or_default(by_container_name_, name) : nullptr;
    return service == nullptr ? "" : service->name;
}

const Node* ServiceIndex::owner_of(std::string_view address) const {
    return value_or_default(by_address_, address);
}

std::vector<std::string> ServiceIndex::names_of(const Node& service) const {
    std::vector<std::string> out;
    const auto add = [&](const std::string& name) {
        if (!name.empty() && std::ranges::find(out, name) == out.end()) {
            out.push_back(name);
        }
    };
    add(service.name);
    add(service.text_at("container_name"));
    for (const Node& network : items_at(service, "networks")) {
        for (const Node& alias : items_at(network, "aliases")) {
            add(alias.text);
        }
    }
    // Aliases from other services' links ("db:database") and extra_hosts become visible to all
    // containers.
    std::ranges::for_each(value_or_default(aliases_, service.name), add);
    return out;
}

}  // namespace nl::compose
