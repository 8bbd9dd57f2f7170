#include "state/queries/quota_storage.h"

#include "state/apply/applied_level.h"
#include "state/tables.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::state {

HeldStorage held_storage(const Tables& tables, std::string_view quota) {
    HeldStorage held;
    for (const model::Namespace& ns : tables.namespaces.ordered()) {
        const NamespaceUse* use =
            ns.quota != quota
                ? nullptr
                : tables.namespace_uses.find<ByText<NamespaceUse, &NamespaceUse::name>>(
                      {ns.name, {}, {}}
                  );
        if (use != nullptr) {
            held.add(use->storage);
        }
    }
    return held;
}

Result<void> check_storage(
    const Tables& tables, std::string_view ns, std::string_view region, const HeldStorage& more
) {
    const model::Namespace* under =
        tables.namespaces.find<ByText<model::Namespace, &model::Namespace::name>>({ns, {}, {}});
    const model::QuotaSpec* row =
        under == nullptr || under->quota.empty()
            ? nullptr
            : tables.quotas.find<ByText<model::QuotaSpec, &model::QuotaSpec::name>>(
                  {under->quota, {}, {}}
              );
    if (row == nullptr) {
        return {};
    }
    const HeldStorage held = held_storage(tables, row->name);
    // Limits are in MiB. 0 is unlimited, and a negative limit allows nothing.
    const auto check =
        [&](std::string_view what, std::int64_t taken, std::int64_t requested, std::int64_t limit
        ) -> Result<void> {
        constexpr std::int64_t kMib = 1 << 20;
        const std::int64_t allowed = std::max<std::int64_t>(limit, 0);
        if (limit == 0 || requested <= 0 || taken + requested <= allowed * kMib) {
            return {};
        }
        return fail(
            ErrorCode::ResourceExhausted,
            "the quota \"{}\" allows {} MiB of {}: {:.3g} MiB are in use, and this request needs "
            "{:.3g} more",
            row->name,
            allowed,
            what,
            static_cast<double>(taken) / static_cast<double>(kMib),
            static_cast<double>(requested) / static_cast<double>(kMib)
        );
    };
    for (const model::QuotaLimit& limit : row->limits) {
        if (!limit.region.empty() && limit.region != region) {
            continue;
        }
        model::QuotaStorageResources storage;
        if (limit.region_limit && limit.region_limit->storage) {
            storage = *limit.region_limit->storage;
        }
        if (storage.variables_mb == 0) {
            // Fall back to the older field for the same limit.
            storage.variables_mb = limit.variables_limit.value_or(0);
        }
        NL_TRY_VOID(check("variables", held.variables, more.variables, storage.variables_mb));
        NL_TRY_VOID(check(
            "dynamic host volumes", held.host_volumes, more.host_volumes, storage.host_volumes_mb
        ));
    }
    return {};
}

Result<void> check_applied_storage(
    const Tables& tables, std::string_view ns, const HeldStorage& more
) {
    return feature_level(tables) < kStorageQuotaLevel
               ? Result<void>()
               : check_storage(
                     tables,
                     ns,
                     tables.cluster_meta.find<Only<ClusterMeta>>(TextKey{})->region,
                     more
                 );
}

}  // namespace nl::state
