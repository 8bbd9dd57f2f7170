#include "client/services/alloc_services.h"

#include "routing/route.h"

#include <algorithm>
#include <set>
#include <utility>

namespace nl::client {
namespace {

/// Consul's template functions omit unhealthy instances, and on Nomad an instance without checks is
/// never unhealthy. So it is marked only if a load balancer or the private network must avoid it.
bool stays_healthy(
    const model::ServiceRegistration& row,
    const AllocServices::Owner& owner,
    const ServiceInstances& made
) {
    const bool is_routed =
        !row.private_address.empty() || std::ranges::any_of(row.tags, [](const std::string& tag) {
            return tag.starts_with(routing::kRouteTag);
        });
    const bool has_checks = std::ranges::count(made.checks, row.id, &CheckSpec::service_id) > 0;
    // All services of a group have the same provider.
    return owner.services.front().provider != "nomad" && !is_routed && !has_checks;
}

}  // namespace

/// Updates the instances' health, and returns true if any changed.
bool AllocServices::update_health(Offer& offer) const {
    if (offer.is_suspended) {
        return false;
    }
    bool changed = false;
    for (model::ServiceRegistration& row : offer.made.registrations) {
        const bool unhealthy = !checks_.passes(row.id);
        changed = std::exchange(row.unhealthy, unhealthy) != unhealthy || changed;
    }
    return changed;
}

std::vector<std::string> AllocServices::sync(
    RunnerContext& c, const Uuid& alloc, const Owner& owner, const MakeInstances& make
) {
    const auto at = offered_.find(owner.name);
    if (!owner.wanted || owner.services.empty()) {
        if (at != offered_.end()) {
            start_drain(at->second, c.now.instant);
            offered_.erase(at);
            checks_.clear(owner.name);
            c.services.set(alloc, owner.name, {});
        }
        return {};
    }
    if (at != offered_.end() && at->second.attempt == owner.attempt &&
        at->second.revision == revision_ && at->second.is_suspended == owner.is_suspended) {
        return {};
    }
    Offer& offer = offered_[owner.name];
    offer.attempt = owner.attempt;
    offer.revision = revision_;
    if (!std::exchange(offer.is_suspended, owner.is_suspended) && owner.is_suspended) {
        start_drain(offer, c.now.instant);
    }
    const std::vector<std::string> known = std::move(offer.made.problems);
    std::set<std::string> before;
    for (const model::ServiceRegistration& row : offer.made.registrations) {
        before.insert(row.id);
    }
    offer.made = make();
    for (const model::ServiceRegistration& row : offer.made.registrations) {
        if (!before.contains(row.id)) {
            c.out.log.push_back(fmt::format(
                "allocation {}: service \"{}\" registered at {}:{}",
                alloc,
                row.service_name,
                row.address,
                row.port
            ));
        }
    }
    if (owner.is_suspended) {
        checks_.clear(owner.name);
        for (model::ServiceRegistration& row : offer.made.registrations) {
            row.unhealthy = !stays_healthy(row, owner, offer.made);
        }
    } else {
        checks_.set(owner.name, offer.made.checks, c.now.instant);
        update_health(offer);
    }
    c.services.set(alloc, owner.name, offer.made.registrations);
    std::vector<std::string> fresh;
    std::ranges::copy_if(offer.made.problems, std::back_inserter(fresh), [&](const auto& problem) {
        return std::ranges::find(known, problem) == known.end();
    });
    return fresh;
}

void AllocServices::follow_checks(RunnerContext& c, const Uuid& alloc) {
    for (auto& [owner, offer] : offered_) {
        if (update_health(offer)) {
            c.services.set(alloc, owner, offer.made.registrations);
        }
    }
    for (CheckWork& work : checks_.take_due(alloc, c.now.instant)) {
        c.out.checks.push_back(std::move(work));
    }
}

void AllocServices::deregister_all(RunnerContext& c, const Uuid& alloc) {
    checks_.clear_all();
    for (const auto& [owner, offer] : offered_) {
        start_drain(offer, c.now.instant);
    }
    offered_.clear();
    c.services.remove_all(alloc);
}

std::string AllocServices::problem() const {
    for (const auto& [owner, offer] : offered_) {
        if (!offer.made.problems.empty()) {
            return offer.made.problems.front();
        }
    }
    return "";
}

}  // namespace nl::client
