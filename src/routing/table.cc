#include "routing/table.h"

#include "routing/selection.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::routing {
namespace {

/// Whether a host or a pattern of hosts is within what `pattern` allows.
bool is_within(std::string_view host, std::string_view pattern) {
    return pattern.empty() || host == pattern ||
           (pattern.starts_with("*.") && host.ends_with(pattern.substr(1)));
}

Route route_key(const Route& route) {
    return {.protocol = route.protocol, .host = route.host, .path = route.path, .port = route.port};
}

}  // namespace

Table::Table(std::vector<Entry> entries, const std::vector<Route>& wanted)
    : entries_(std::move(entries)) {
    if (!wanted.empty()) {
        std::vector<Entry> sites;
        for (const Route& route : wanted) {
            sites.push_back({route, {}, {}});
        }
        wanted_ = std::make_shared<const Table>(std::move(sites));
    }
    for (int i = 0; std::cmp_less(i, entries_.size()); ++i) {
        const Route& route = entries_[static_cast<std::size_t>(i)].route;
        if (route.protocol == Protocol::Tcp) {
            ports_.emplace(route.port, i);
        } else {
            hosts_[route.host].push_back(i);
        }
    }
    for (auto& [host, found] : hosts_) {
        std::ranges::stable_sort(found, std::greater{}, [this](int i) {
            return entries_[static_cast<std::size_t>(i)].route.path.size();
        });
    }
}

int Table::find_path(std::string_view host, std::string_view path) const {
    const auto found = hosts_.find(host);
    if (found == hosts_.end()) {
        return -1;
    }
    const auto fits = std::ranges::find_if(found->second, [&](int i) {
        return has_path(entries_[static_cast<std::size_t>(i)].route, path);
    });
    return fits == found->second.end() ? -1 : *fits;
}

int Table::find(std::string_view host, std::string_view path) const {
    if (const int exact = find_path(host, path); exact >= 0) {
        return exact;
    }
    for (std::size_t dot = host.find('.'); dot != std::string_view::npos;
         dot = host.find('.', dot + 1)) {
        const std::string pattern = fmt::format("*{}", host.substr(dot));
        if (const int wild = find_path(pattern, path); wild >= 0) {
            return wild;
        }
    }
    return host.empty() ? -1 : find_path("", path);
}

bool Table::is_wanted(std::string_view host, std::string_view path) const {
    return wanted_ != nullptr && wanted_->find(host, path) >= 0;
}

bool Table::has_host(std::string_view host) const {
    for (std::size_t dot = host.find('.'); dot != std::string_view::npos;
         dot = host.find('.', dot + 1)) {
        if (hosts_.contains(fmt::format("*{}", host.substr(dot)))) {
            return true;
        }
    }
    return !host.empty() && hosts_.contains(host);
}

int Table::find_port(std::int64_t port) const {
    const auto found = ports_.find(port);
    return found == ports_.end() ? -1 : found->second;
}

bool Routes::may_publish(const Allowed& allowed, std::string_view ns, std::string_view host) {
    if (allowed.empty()) {
        return true;
    }
    const auto found = allowed.find(ns);
    return found != allowed.end() &&
           std::ranges::any_of(found->second, [&](const std::string& pattern) {
               return is_within(host, pattern);
           });
}

void Routes::problem(std::string text) {
    if (!last_problems_.contains(text) && !problems_.contains(text)) {
        new_problems_.push_back(text);
    }
    problems_.insert(std::move(text));
}

void Routes::claim(const Instance& instance, Claims& claims) {
    const Owner owner{instance.namespace_, instance.service};
    for (const std::string& tag : instance.tags) {
        auto route = read_tag(tag);
        if (route && *route && (*route)->options > instance.info->options.size()) {
            route = fail(ErrorCode::InvalidArgument, "options= is reserved for publish blocks");
        }
        if (!route) {
            problem(fmt::format(
                "cannot publish service \"{}\" in namespace \"{}\": invalid tag \"{}\": {}",
                owner.service,
                owner.namespace_,
                tag,
                route.error().message
            ));
            continue;
        }
        if (!*route) {
            continue;
        }
        if (!may_publish(allowed_, owner.namespace_, (*route)->host)) {
            problem(fmt::format(
                "cannot publish service \"{}\" as {}: client.publish.allow does not permit it for "
                "namespace \"{}\"",
                owner.service,
                to_text(**route),
                owner.namespace_
            ));
            continue;
        }
        Claim& mine = claims[route_key(**route)][owner];
        if (instance.is_healthy) {
            mine.oldest = std::min(mine.oldest, instance.created);
        }
        if (mine.instances.empty() || mine.instances.back() != &instance) {
            mine.instances.push_back(&instance);
            mine.routes.push_back(std::move(**route));
        } else if (mine.routes.back().options == 0) {
            // A duplicate without options must not remove the access rules.
            mine.routes.back() = std::move(**route);
        }
    }
}

void Routes::assign(const Route& route, const std::map<Owner, Claim>& owners, Instant now) {
    auto known = known_.find(route);
    auto winner = known == known_.end() ? owners.end() : owners.find(known->second.entry.owner);
    if (winner == owners.end()) {
        winner =
            std::ranges::min_element(owners, {}, [](const auto& one) { return one.second.oldest; });
        if (winner->second.oldest == UINT64_MAX) {
            // A service that is still starting must not take requests from a less specific route.
            return;
        }
        known = known_.insert_or_assign(route, Known{{route, winner->first, {}}, now}).first;
    }
    for (const auto& [owner, other] : owners) {
        if (owner != winner->first) {
            problem(fmt::format(
                "cannot publish service \"{}\" in namespace \"{}\" as {}: service \"{}\" in "
                "namespace \"{}\" already has this route",
                owner.service,
                owner.namespace_,
                to_text(route),
                winner->first.service,
                winner->first.namespace_
            ));
        }
    }
    const Claim& won = winner->second;
    Entry& entry = known->second.entry;
    const Instances selected = select_instances(won.instances, entry.targets);
    const Instance& newest = newest_instance(selected.empty() ? won.instances : selected);
    entry.route =
        *(won.routes.begin() + (std::ranges::find(won.instances, &newest) - won.instances.begin()));
    entry.options.reset();
    if (const std::size_t number = std::exchange(entry.route.options, 0); number > 0) {
        entry.options = {newest.info, &newest.info->options[number - 1]};
    }
    entry.job = newest.info->job;
    entry.version = newest.info->version;
    std::set<Target> targets;
    for (const Instance* one : selected) {
        targets.insert(one->target);
        entry.version = std::min(entry.version, one->info->version);
    }
    entry.targets.assign(targets.begin(), targets.end());
    known->second.seen = now;
    track_versions(known->second, won, entry.version != newest.info->version, now);
}

void Routes::track_versions(Known& known, const Claim& claim, bool is_mixed, Instant now) {
    for (auto& [version, sample] : known.versions) {
        sample.expires = std::min(sample.expires, now + kOtherVersionTime);
    }
    for (const Instance* one : claim.instances) {
        if (one->is_healthy) {
            known.versions[one->info->version] = {one->target, Instant::max()};
        }
    }
    std::erase_if(known.versions, [&](const auto& one) { return now >= one.second.expires; });
    std::vector<Target>& others = known.entry.other_versions;
    others.clear();
    for (const auto& [version, sample] : known.versions) {
        next_update_ = std::min(next_update_, sample.expires);
        if ((is_mixed || version != known.entry.version) && others.size() < kOtherVersionsMax) {
            others.push_back(sample.target);
        }
    }
}

void Routes::restore(const Table& table, Instant now) {
    for (const Entry& entry : table.entries()) {
        known_.insert_or_assign(route_key(entry.route), Known{entry, now});
    }
}

std::shared_ptr<const Table> Routes::update(const std::vector<Instance>& instances, Instant now) {
    Claims claims;
    for (const Instance& instance : instances) {
        claim(instance, claims);
    }
    next_update_ = Instant::max();
    for (const auto& [route, owners] : claims) {
        assign(route, owners, now);
    }
    std::set<Owner> present;
    for (const Instance& instance : instances) {
        present.insert({instance.namespace_, instance.service});
    }
    std::vector<Entry> entries;
    for (auto known = known_.begin(); known != known_.end();) {
        const auto claimed = claims.find(known->first);
        if (claimed == claims.end() || !claimed->second.contains(known->second.entry.owner)) {
            known->second.versions.clear();
            known->second.entry.other_versions.clear();
            known->second.entry.targets.clear();
            // A service that is still registered but no longer claims the route has released it.
            if (present.contains(known->second.entry.owner) ||
                now - known->second.seen >= kRemembered || known_.size() > kRememberedMax) {
                known = known_.erase(known);
                continue;
            }
        }
        entries.push_back(known->second.entry);
        ++known;
    }
    last_problems_ = std::exchange(problems_, {});
    return std::make_shared<const Table>(std::move(entries));
}

}  // namespace nl::routing
