#include "agent/regions/region_paths.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

namespace nl::agent {

std::vector<std::string> RegionPaths::order(
    const state::Snapshot& state, const std::string& region, Instant now
) const {
    struct Candidate {
        bool failed;
        bool avoided;
        bool other;
        std::uint64_t place;
        std::string address;
        auto rank() const { return std::tie(avoided, failed, other, place, address); }
    };
    std::vector<Candidate> found;
    if (!state) {
        return {};
    }
    const std::lock_guard lock(mutex_);
    const auto best = preferred_.find(region);
    for (const state::ServerRow& row : state.servers()) {
        if (row.region != region || row.status == kServerLeft) {
            continue;
        }
        const auto avoided = avoided_.find(row.rpc_address);
        found.push_back(
            {.failed = row.status == kServerFailed,
             .avoided = avoided != avoided_.end() && avoided->second > now,
             .other = best == preferred_.end() || best->second != row.rpc_address,
             .place = std::hash<std::string>()(row.rpc_address) ^ seed_,
             .address = row.rpc_address}
        );
    }
    std::ranges::sort(found, {}, &Candidate::rank);
    const bool all_failed = std::ranges::all_of(found, &Candidate::failed);
    found.resize(std::min(found.size(), all_failed ? kFailedTriesMax : kTriesMax));
    std::vector<std::string> out;
    for (Candidate& one : found) {
        out.push_back(std::move(one.address));
    }
    return out;
}

void RegionPaths::note(const std::string& address, bool reached, Instant now) {
    const std::lock_guard lock(mutex_);
    if (reached) {
        if (!avoided_.empty()) {
            avoided_.erase(address);
        }
        return;
    }
    std::erase_if(avoided_, [&](const auto& one) { return one.second <= now; });
    avoided_[address] = now + kAvoidFor;
}

void RegionPaths::prefer(const std::string& region, const std::string& address) {
    const std::lock_guard lock(mutex_);
    preferred_[region] = address;
}

void RegionPaths::measured(const std::string& region, Duration delay) {
    const std::lock_guard lock(mutex_);
    delays_[region] = delay;
}

void RegionPaths::add_metrics(
    api::Metrics& metrics,
    const state::Snapshot& state,
    const std::string& own,
    const std::string& host
) const {
    if (!state) {
        return;
    }
    std::map<std::string, std::map<std::string, double>> counts;
    for (const state::ServerRow& row : state.servers()) {
        if (row.region != own && row.status != kServerLeft) {
            auto& of_region = counts[row.region];
            of_region.try_emplace(kServerAlive);
            of_region.try_emplace(kServerFailed);
            ++of_region[row.status];
        }
    }
    const std::lock_guard lock(mutex_);
    for (const auto& [region, by_status] : counts) {
        for (const auto& [status, count] : by_status) {
            metrics.gauges.push_back(
                {.name = "nomad.nomad.region.servers",
                 .labels = {{"host", host}, {"region", region}, {"status", status}},
                 .value = count}
            );
        }
        if (const auto delay = delays_.find(region); delay != delays_.end()) {
            constexpr double kMillisecond = 1e6;
            metrics.gauges.push_back(
                {.name = "nomad.nomad.region.round_trip",
                 .labels = {{"host", host}, {"region", region}},
                 .value = static_cast<double>(delay->second.ns) / kMillisecond}
            );
        }
    }
}

}  // namespace nl::agent
