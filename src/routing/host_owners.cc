#include "routing/host_owners.h"

#include <algorithm>
#include <string_view>

namespace nl::routing {

bool is_foreign_host(
    const HostsByNamespace& published, const std::string& ns, const std::string& host
) {
    if (const auto own = published.find(ns); own != published.end() && own->second.contains(host)) {
        return false;
    }
    const auto covers = [](std::string_view pattern, std::string_view name) {
        return pattern.starts_with("*.") && name.ends_with(pattern.substr(1));
    };
    return std::ranges::any_of(published, [&](const auto& entry) {
        return entry.first != ns &&
               std::ranges::any_of(entry.second, [&](const std::string& other) {
                   return other == host || covers(other, host) || covers(host, other);
               });
    });
}

}  // namespace nl::routing
