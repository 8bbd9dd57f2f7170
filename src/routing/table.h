#pragma once
// Builds routing tables from registered service instances. Routes keeps the history: which service
// claimed a route first, and which routes recently lost their last instance. A Table is immutable
// and can be shared between threads.

#include "base/time.h"
#include "routing/options.h"
#include "routing/route.h"

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::routing {

/// The address of one instance.
struct Target {
    std::string address;
    std::int64_t port{};
    /// True if the instance is on this machine, so that a loopback address is allowed.
    bool is_local{};
    /// True if the address is on the private network.
    bool is_private{};

    friend auto operator<=>(const Target&, const Target&) = default;
    NL_FIELDS(Target, (1, address), (2, port), (3, is_local), (4, is_private))
};

/// A service instance from the catalog.
struct Instance {
    std::string namespace_;
    std::string service;
    Target target;
    std::vector<std::string> tags;
    /// The registration order. Later registrations have larger values.
    std::uint64_t created{};
    bool is_healthy{true};
    std::shared_ptr<const InstanceInfo> info{std::make_shared<const InstanceInfo>()};
};

struct Owner {
    std::string namespace_;
    std::string service;

    friend auto operator<=>(const Owner&, const Owner&) = default;
};

struct Entry {
    Route route;
    Owner owner;
    /// The sorted addresses of the instances that receive the route's requests. Empty while the
    /// service has no instance.
    std::vector<Target> targets;
    /// One instance of each job version that may have assets which some of `targets` lack.
    std::vector<Target> other_versions{};
    /// The job, and the oldest version among `targets`. Empty for a route that only a tag defines.
    std::string job{};
    std::uint64_t version{};
    /// The route's `publish` options, or null if it has none.
    std::shared_ptr<const Options> options{};

    friend bool operator==(const Entry&, const Entry&) = default;
};

class Table {
public:
    Table() = default;
    /// `wanted` has the routes of all sites that should run, whether or not they have instances.
    explicit Table(std::vector<Entry> entries, const std::vector<Route>& wanted = {});

    const std::vector<Entry>& entries() const { return entries_; }
    /// Returns the index of the entry with the most specific matching host and then the longest
    /// path, or -1. `host` must be lowercase without a port, and `path` must have no query.
    int find(std::string_view host, std::string_view path) const;
    /// Returns true if a wanted route matches. Such routes have no influence on find().
    bool is_wanted(std::string_view host, std::string_view path) const;
    /// Returns true if an entry matches the host exactly or by wildcard.
    bool has_host(std::string_view host) const;
    /// Returns the index of the entry for a TCP port, or -1.
    int find_port(std::int64_t port) const;

private:
    int find_path(std::string_view host, std::string_view path) const;

    std::vector<Entry> entries_;
    /// Entry indexes, keyed by Route::host, with the longest path first.
    std::map<std::string, std::vector<int>, std::less<>> hosts_;
    std::map<std::int64_t, int> ports_;
    /// Null if no route is wanted.
    std::shared_ptr<const Table> wanted_;
};

class Routes {
public:
    /// How long a route remains, without targets, after its last instance is removed.
    static constexpr Duration kRemembered = hours(1);
    static constexpr std::size_t kRememberedMax = 10'000;
    /// How long a deregistered instance of another version is still asked for assets.
    static constexpr Duration kOtherVersionTime = seconds(10);
    static constexpr std::size_t kOtherVersionsMax = 3;

    /// Maps each namespace to the Route::host patterns that it may publish, where "" allows any
    /// host and any port. An empty map allows everything.
    using Allowed = std::map<std::string, std::vector<std::string>, std::less<>>;

    explicit Routes(Allowed allowed) : allowed_(std::move(allowed)) {}

    static bool may_publish(const Allowed& allowed, std::string_view ns, std::string_view host);

    /// Builds a table from the complete list of instances. If several services claim a route, its
    /// current owner keeps it. Otherwise, the service with the oldest instance wins.
    std::shared_ptr<const Table> update(const std::vector<Instance>& instances, Instant now);
    /// Returns when update() must be called even if no instance has changed.
    Instant next_update() const { return next_update_; }
    /// Adopts the table that was in use before the agent restarted.
    void restore(const Table& table, Instant now);
    /// Returns messages about routes that could not be published. An ongoing problem is reported
    /// once.
    std::vector<std::string> take_problems() { return std::exchange(new_problems_, {}); }

private:
    struct Claim {
        /// The registration order of the oldest healthy instance.
        std::uint64_t oldest{UINT64_MAX};
        std::vector<const Instance*> instances;
        /// The complete route of each instance.
        std::vector<Route> routes;
    };
    /// The claims on each route, by owner. The keys omit Route::strip, Route::in_segments and
    /// Route::options.
    using Claims = std::map<Route, std::map<Owner, Claim>>;
    struct VersionSample {
        Target target;
        Instant expires;
    };
    struct Known {
        Entry entry;
        Instant seen;
        std::map<std::uint64_t, VersionSample, std::greater<>> versions{};
    };

    void claim(const Instance& instance, Claims& claims);
    void assign(const Route& route, const std::map<Owner, Claim>& owners, Instant now);
    void track_versions(Known& known, const Claim& claim, bool is_mixed, Instant now);
    void problem(std::string text);

    Allowed allowed_;
    std::map<Route, Known> known_;
    Instant next_update_{Instant::max()};
    std::set<std::string> problems_;
    std::set<std::string> last_problems_;
    std::vector<std::string> new_problems_;
};

}  // namespace nl::routing
