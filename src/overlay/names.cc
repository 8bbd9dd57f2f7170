#include "overlay/names.h"

#include "overlay/selector.h"

namespace nl::overlay {

std::string_view namespace_at(const View& view, Address address) {
    if (const Member* member = view.member_at(address)) {
        return member->namespace_;
    }
    const Peer* peer = view.peer_at(address);
    return peer != nullptr ? std::string_view(peer->namespace_) : "default";
}

std::optional<Resolution> resolve(
    const View& view,
    std::string_view name,
    const std::vector<std::string>& domains,
    Address caller,
    bool all_namespaces
) {
    constexpr std::string_view kLabel = ".virtual.";
    // Some programs, such as nginx, ignore the search domains and send the bare name.
    if (!name.contains('.') && view.member_at(caller) != nullptr) {
        auto found = resolve(view, fmt::format("{}.virtual.nomad", name), {}, caller, false);
        return found && found->exists ? found : std::nullopt;
    }
    const std::size_t label = name.rfind(kLabel);
    if (label == std::string_view::npos || view.config() == nullptr) {
        return std::nullopt;
    }
    std::string_view service = name.substr(0, label);
    std::string_view domain = name.substr(label + kLabel.size());
    std::string_view ns = namespace_at(view, caller);
    const Member* member = view.member_at(caller);
    if (const std::size_t end = domain.find(".ns.");
        end != std::string_view::npos && end == domain.find('.')) {
        ns = domain.substr(0, end);
        domain.remove_prefix(end + 4);
        member = nullptr;
    }
    if (domain != "nomad" && domain != "consul" && std::ranges::count(domains, domain) == 0) {
        return std::nullopt;
    }
    const bool lists_instances = service.starts_with("all.");
    service.remove_prefix(lists_instances ? 4 : 0);
    std::string key = service_key(ns, service);
    if (member != nullptr) {
        // Service names cannot contain the underscores and dots of job IDs and Compose names.
        std::string own = fmt::format("{}-{}", member->job, service);
        std::ranges::replace_if(own, [](char c) { return c == '_' || c == '.'; }, '-');
        own = service_key(ns, own);
        key = view.services().contains(own) ? own : key;
    }
    const Service* found = lookup(view.services(), key);
    if (found == nullptr ||
        (lists_instances && !all_namespaces && ns != namespace_at(view, caller))) {
        return Resolution{};
    }
    if (!lists_instances) {
        return Resolution{true, {found->address}};
    }
    // Unhealthy instances are included, because members of a cluster need each other to get
    // healthy.
    std::set<Address> addresses;
    for (const Instance* instance : view.instances_of(key)) {
        addresses.insert(instance->address);
    }
    return Resolution{true, {addresses.begin(), addresses.end()}};
}

}  // namespace nl::overlay
