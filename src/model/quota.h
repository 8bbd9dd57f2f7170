#pragma once
// Quotas: what the allocations of the namespaces that name one may take together, region by region.
// Field names follow Nomad's JSON (docs: Nomad API, quotas). A limit that is absent or 0 is none; a
// negative one forbids. Plain values, no behaviour.

#include "base/codec.h"
#include "model/job/resources.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::model {

/// In MiB, all variables and all dynamic host volumes together.
struct QuotaStorageResources {
    std::int64_t variables_mb{};
    std::int64_t host_volumes_mb{};

    NL_FIELDS(QuotaStorageResources, (1, variables_mb), (2, host_volumes_mb))
};

/// What may be taken on the nodes of one pool, within the limits for all of them.
struct NodePoolLimit {
    std::string node_pool{};
    std::optional<std::int64_t> cpu{};
    std::optional<std::int64_t> cores{};
    std::optional<std::int64_t> memory_mb{};
    std::optional<std::int64_t> memory_max_mb{};
    std::vector<RequestedDevice> devices{};
    std::optional<std::int64_t> secrets_mb{};
    Box<QuotaStorageResources> storage{};
    Box<NUMA> numa{};

    NL_FIELDS(
        NodePoolLimit,
        (1, node_pool),
        (2, cpu),
        (3, cores),
        (4, memory_mb),
        (5, memory_max_mb),
        (6, devices),
        (7, secrets_mb),
        (8, storage),
        (9, numa)
    )
};

struct QuotaResources {
    /// MHz.
    std::optional<std::int64_t> cpu{};
    std::optional<std::int64_t> cores{};
    std::optional<std::int64_t> memory_mb{};
    std::optional<std::int64_t> memory_max_mb{};
    /// By device name ("gpu", "nvidia/gpu", "nvidia/gpu/t4") and constraints: how many instances.
    std::vector<RequestedDevice> devices{};
    std::optional<std::int64_t> secrets_mb{};
    Box<QuotaStorageResources> storage{};
    std::vector<NodePoolLimit> node_pools{};
    Box<NUMA> numa{};

    NL_FIELDS(
        QuotaResources,
        (1, cpu),
        (2, cores),
        (3, memory_mb),
        (4, memory_max_mb),
        (5, devices),
        (6, secrets_mb),
        (7, storage),
        (8, node_pools),
        (9, numa)
    )
};

struct QuotaLimit {
    std::string region{};
    Box<QuotaResources> region_limit{};
    std::optional<std::int64_t> variables_limit{};
    /// Names the limit in a QuotaUsage.
    Blob hash{};

    NL_FIELDS(QuotaLimit, (1, region), (2, region_limit), (3, variables_limit), (4, hash))
};

struct QuotaSpec {
    std::string name{};
    std::string description{};
    std::vector<QuotaLimit> limits{};
    Index create_index{};
    Index modify_index{};

    NL_FIELDS(
        QuotaSpec, (1, name), (2, description), (3, limits), (4, create_index), (5, modify_index)
    )
};

struct QuotaUsage {
    std::string name{};
    /// By the limit's hash in base64.
    Map<QuotaLimit> used{};
    Index create_index{};
    Index modify_index{};

    NL_FIELDS(QuotaUsage, (1, name), (2, used), (3, create_index), (4, modify_index))
};

}  // namespace nl::model

namespace nl::codec {
extern template const StructType& struct_type<model::QuotaSpec>();
}  // namespace nl::codec
