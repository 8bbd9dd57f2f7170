#pragma once
// Sums over live allocations, jobs, variables and volumes for which one would otherwise have to go
// through everything: what each namespace holds (quotas), what of each node's devices is taken, and
// which requests for devices there are (packing). Made from the rows while commands are applied and
// while a state is loaded; never stored.

#include "base/uuid.h"
#include "model/allocation/device_share.h"
#include "state/alloc_row.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace nl::state {

/// What allocations hold of countable things. Adds up; may be a difference.
struct HeldResources {
    ResourceSum sum{};
    std::int64_t cores{};
    /// Those of model::ItemCores, in addition to `cores`.
    std::int64_t millicores{};
    /// By "vendor/type/name", in hundredths of a device. No zeros.
    std::map<std::string, std::int64_t, std::less<>> devices{};

    void add(const HeldResources& other, std::int64_t sign);
    std::int64_t all_millicores() const { return cores * model::kMillicoresPerCore + millicores; }
    std::int64_t cores_rounded_up() const {
        return (all_millicores() + model::kMillicoresPerCore - 1) / model::kMillicoresPerCore;
    }
    friend bool operator==(const HeldResources&, const HeldResources&) = default;
};
/// What the allocation holds while it lives.
HeldResources held_by(const AllocView& alloc);
/// The same for resources that are about to be given; cores and devices only where named.
HeldResources held_by(const model::AllocatedResources& resources);

/// What variables and dynamic host volumes take, in bytes. Adds up; may be a difference.
struct HeldStorage {
    std::int64_t variables{};
    std::int64_t host_volumes{};

    void add(const HeldStorage& other) {
        variables += other.variables;
        host_volumes += other.host_volumes;
    }
    friend bool operator==(const HeldStorage&, const HeldStorage&) = default;
};

struct NamespaceUse {
    std::string name{};
    HeldResources held{};
    HeldStorage storage{};
    /// Batch jobs with the status "pending".
    std::int64_t pending_jobs{};
};

/// The devices of one node, those that are free left out.
struct DeviceUse {
    struct Instance {
        /// device_hash of its names and id.
        std::uint64_t device;
        std::int64_t percent;
    };
    Uuid node{};
    /// In order of `device`.
    std::vector<Instance> taken{};

    std::int64_t of(std::uint64_t device) const;
};
/// Tells a node's instances apart; equal everywhere.
std::uint64_t device_hash(
    std::string_view vendor, std::string_view type, std::string_view name, std::string_view id
);

/// A kind of request for devices and how many allocations of living jobs ask for it.
struct DeviceDemand {
    /// Its numbers and name as text, by which equal ones are found.
    std::string shape{};
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    /// Its name without a share; `count` is that of all tasks.
    model::RequestedDevice device{};
    /// Of each device: less than 100 only with a count of 1.
    std::int64_t percent{};
    std::int64_t wanted{};
};
/// What the group adds to the demand; one without a shape asks for no device.
DeviceDemand demand_of(const model::TaskGroup& group);

}  // namespace nl::state
