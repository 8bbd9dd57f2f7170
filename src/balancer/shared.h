#pragma once
// State shared by a proxy's threads: options, certificates and connection limits. Internal to
// balancer.

#include "balancer/asset_cache.h"
#include "balancer/passwords.h"
#include "balancer/proxy.h"
#include "routing/rate_limiter.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <set>
#include <string>
#include <unordered_map>

namespace nl::balancer {

/// Limits the number of connections or streams, in total and per client. Thread-safe.
class Admission {
public:
    explicit Admission(const ProxyLimits& limits) : limits_(limits) {}

    /// Admits one connection or stream of `client`, or returns false at a limit. Pair each success
    /// with leave().
    bool enter(const std::string& client, bool is_proxy) {
        const std::lock_guard lock(mutex_);
        ++stats_.connections_accepted;
        // A trusted proxy carries the connections of many clients.
        if (stats_.connections_open >= limits_.connections_max ||
            (per_client_[client] >= limits_.connections_per_client_max && !is_proxy)) {
            ++stats_.connections_refused;
            return false;
        }
        ++per_client_[client];
        ++stats_.connections_open;
        return true;
    }
    void leave(const std::string& client) {
        const std::lock_guard lock(mutex_);
        --stats_.connections_open;
        if (const auto found = per_client_.find(client); --found->second == 0) {
            per_client_.erase(found);
        }
    }
    ProxyStats stats() const {
        const std::lock_guard lock(mutex_);
        return stats_;
    }

private:
    ProxyLimits limits_;
    mutable std::mutex mutex_;
    std::unordered_map<std::string, std::size_t> per_client_;
    ProxyStats stats_;
};

struct Shared {
    explicit Shared(ProxyOptions given) : options(std::move(given)) {}

    /// Applies the route's rate limit. Returns zero, or how long the client has to wait.
    Duration throttle(const routing::Entry& entry, const std::string& client, Instant now) {
        const routing::Options& rules = *entry.options;
        if (rules.rate_count <= 0) {
            return {};
        }
        const std::string scope = fmt::format(
            "{} {} {} {} ",
            entry.owner.namespace_,
            entry.owner.service,
            entry.route.path,
            rules.rate_count
        );
        const std::lock_guard lock(rates_mutex);
        return rates.admit(scope, client, rules.rate_count, rules.rate_period, now);
    }

    bool is_trusted(const std::string& client) const {
        return std::ranges::any_of(options.trusted, [&](const Network& network) {
            return network.contains(client);
        });
    }

    /// Records that the service's server is of a kind that cannot read chunked requests.
    void note_needs_length(const routing::Owner& service) {
        const std::lock_guard lock(lengths_mutex);
        if (needing_length.size() < routing::Routes::kRememberedMax) {
            needing_length.insert(service);
        }
    }
    bool needs_length(const routing::Owner& service) {
        const std::lock_guard lock(lengths_mutex);
        return needing_length.contains(service);
    }

    ProxyOptions options;
    Certificates certificates;
    /// The port suffix for HTTPS redirects, or "" for the default port.
    std::string https_port;
    std::atomic<bool> is_draining{false};
    /// True once the first routing table has arrived.
    std::atomic<bool> has_table{false};
    std::atomic<std::uint64_t> unpublished{0};

    Admission connections{options.limits};
    /// Limits the number of HTTP/2 streams, because a stream needs as much memory as a connection.
    Admission streams{options.limits};
    std::mutex rates_mutex;
    routing::RateLimiter rates;
    std::mutex lengths_mutex;
    std::set<routing::Owner> needing_length;
    /// See BodySpool.
    std::atomic<std::uint64_t> spooled_bytes{0};
    AssetCache assets;
    PasswordChecker passwords;
};

}  // namespace nl::balancer
