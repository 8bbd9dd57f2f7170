#pragma once
// From the registered instances of services to a table that says which of them answer a request.
// Routes is the one that remembers: who had a host name first, and names whose last instance has
// just left. A Table never changes; every thread that passes requests on may hold one.

#include "base/time.h"
#include "routing/route.h"

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::routing {

/// Where one instance listens.
struct Target {
    std::string address;
    std::int64_t port{};
    /// On this machine, whose loopback addresses are its own.
    bool is_local{};

    friend auto operator<=>(const Target&, const Target&) = default;
};

/// A healthy instance of a service, as the catalogue has it.
struct Instance {
    std::string namespace_;
    std::string service;
    Target target;
    std::vector<std::string> tags;
    /// Greater for what was registered later.
    std::uint64_t created{};
};

struct Owner {
    std::string namespace_;
    std::string service;

    friend auto operator<=>(const Owner&, const Owner&) = default;
};

struct Entry {
    Route route;
    Owner owner;
    /// Sorted; empty while the service has no instance.
    std::vector<Target> targets;

    friend bool operator==(const Entry&, const Entry&) = default;
};

class Table {
public:
    Table() = default;
    explicit Table(std::vector<Entry> entries);

    const std::vector<Entry>& entries() const { return entries_; }
    /// Index of the entry for a host (lower case, no port) and a path without its query: the most
    /// exact host that has a fitting path, and of its paths the longest. -1 for none.
    int find(std::string_view host, std::string_view path) const;
    /// Whether an entry names the host, or a domain above it with a star.
    bool has_host(std::string_view host) const;
    /// -1 for none.
    int find_port(std::int64_t port) const;

private:
    int find_path(std::string_view host, std::string_view path) const;

    std::vector<Entry> entries_;
    /// By Route::host, the longest path first.
    std::map<std::string, std::vector<int>, std::less<>> hosts_;
    std::map<std::int64_t, int> ports_;
};

class Routes {
public:
    /// How long a name is answered with "no instance" after the service's last one has left.
    static constexpr Duration kRemembered = hours(1);
    static constexpr std::size_t kRememberedMax = 10'000;

    /// Which namespaces may publish, and the hosts of each as Route::host ("" is any name, and
    /// ports). An empty map: all may publish everything.
    using Allowed = std::map<std::string, std::vector<std::string>, std::less<>>;

    explicit Routes(Allowed allowed) : allowed_(std::move(allowed)) {}

    static bool may_publish(const Allowed& allowed, std::string_view ns, std::string_view host);

    /// `instances` are all there are. What one asks for twice, and what two services ask for, is
    /// there once: for the service that has it, else for the one with the oldest instance.
    std::shared_ptr<const Table> update(const std::vector<Instance>& instances, Instant now);
    /// Sentences about what is not published and why, each once while it lasts.
    std::vector<std::string> take_problems() { return std::exchange(new_problems_, {}); }

private:
    struct Claim {
        std::uint64_t oldest{UINT64_MAX};
        std::uint64_t newest{};
        std::string strip;
        bool in_segments{};
        std::set<Target> targets;
    };
    /// Without Route::strip and Route::in_segments.
    using Claims = std::map<Route, std::map<Owner, Claim>>;
    struct Known {
        Entry entry;
        Instant seen;
    };

    void claim(const Instance& instance, Claims& claims);
    void problem(std::string text);

    Allowed allowed_;
    std::map<Route, Known> known_;
    std::set<std::string> problems_;
    std::set<std::string> last_problems_;
    std::vector<std::string> new_problems_;
};

}  // namespace nl::routing
