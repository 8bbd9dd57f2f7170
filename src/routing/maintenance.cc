#include "routing/maintenance.h"

#include <algorithm>

namespace nl::routing {

void close_sites(const ClosedJob& closed, std::vector<Entry>& entries) {
    std::vector<Route> routes;
    for (const std::string& tag : closed.tags) {
        if (auto route = read_tag(tag).value_or(std::nullopt);
            route && route->protocol == Protocol::Http) {
            route->options = 0;
            routes.push_back(std::move(*route));
        }
    }
    const auto is_same_site = [](const Route& a, const Route& b) {
        return a.protocol == b.protocol && a.host == b.host && a.path == b.path;
    };
    for (const Route& route : routes) {
        if (std::ranges::none_of(entries, [&](const Entry& one) {
                return is_same_site(one.route, route);
            })) {
            entries.push_back(
                {.route = route, .owner = {closed.namespace_, closed.job}, .targets = {}}
            );
        }
    }
    for (Entry& entry : entries) {
        if (entry.owner.namespace_ != closed.namespace_ || entry.route.protocol != Protocol::Http) {
            continue;
        }
        // An entry does not know its job if only a tag defines it. One without instances may be
        // left over from another job.
        const bool is_unclaimed = entry.job.empty() || entry.targets.empty();
        const bool is_listed = std::ranges::any_of(routes, [&](const Route& one) {
            return is_same_site(one, entry.route);
        });
        if (entry.job == closed.job || (is_unclaimed && is_listed)) {
            Options options = entry.options ? *entry.options : Options{};
            options.maintenance = closed.page;
            entry.options = std::make_shared<const Options>(std::move(options));
        }
    }
}

}  // namespace nl::routing
