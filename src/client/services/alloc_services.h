#pragma once
// Manages an allocation's service registrations and checks. In-place updates and promotions
// re-register the services, and unchanged checks keep their results. AllocRunner owns this state
// machine and decides which tasks are serving.

#include "client/checks/check_runner.h"
#include "client/checks/service_instances.h"
#include "client/runner_context.h"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace nl::client {

class AllocServices {
public:
    /// The services of one owner: a task, or "" for the group.
    struct Owner {
        std::string name;
        const std::vector<model::Service>& services;
        /// True if the services should be registered now.
        bool wanted{};
        /// The owner's current attempt. A new attempt registers its services again.
        std::uint64_t attempt{};
        /// The services keep their addresses, but get no traffic and are not checked.
        bool is_suspended{};
    };
    using MakeInstances = std::function<ServiceInstances()>;

    /// Marks the registrations as outdated because the allocation changed.
    void changed() { ++revision_; }
    /// Registers or deregisters an owner's services. Returns registration errors, each only once.
    std::vector<std::string> sync(
        RunnerContext& c, const Uuid& alloc, const Owner& owner, const MakeInstances& make
    );
    /// Reports health changes and starts due probes. Call after syncing all owners.
    void follow_checks(RunnerContext& c, const Uuid& alloc);
    void deregister_all(RunnerContext& c, const Uuid& alloc);

    /// Returns true while load balancers may still have requests in flight to the published
    /// services that were deregistered, and probes for their connections.
    bool drain(RunnerContext& c, const Uuid& alloc);
    /// Handles the result of a connection probe started by drain(). Returns false if `done` is not
    /// the result of such a probe.
    bool on_drain_probe(const CheckDone& done, Instant now);
    /// Returns when drain() must be called again.
    Instant drain_deadline() const;

    bool offers(const std::string& owner) const { return offered_.contains(owner); }
    /// Returns the reason that a service could not be registered, or "".
    std::string problem() const;
    CheckRunner& checks() { return checks_; }
    const CheckRunner& checks() const { return checks_; }

private:
    struct Offer {
        std::uint64_t attempt{};
        std::uint64_t revision{};
        ServiceInstances made;
        bool is_suspended{};
    };
    bool update_health(Offer& offer) const;

    struct Drain {
        CheckSpec probe;
        Instant until;
        Instant next_probe;
    };
    void start_drain(const Offer& offer, Instant now);

    /// The deregistered services that are draining, by registration ID.
    std::map<std::string, Drain> drains_;
    CheckRunner checks_;
    std::map<std::string, Offer> offered_;
    std::uint64_t revision_ = 0;
};

}  // namespace nl::client
