#include "state/queries/quotas.h"

#include "model/runs/submitter.h"
#include "state/tables.h"

namespace nl::state {
namespace {

using QuotaByName = ByText<model::QuotaSpec, &model::QuotaSpec::name>;
using UseByName = ByText<NamespaceUse, &NamespaceUse::name>;

/// Whether a device of that full name ("nvidia/gpu/t4") is meant by a shorter one ("gpu",
/// "nvidia/gpu").
bool is_meant(std::string_view wanted, std::string_view full) {
    if (wanted == full) {
        return true;
    }
    const auto vendor_end = full.find('/');
    const auto type_end = full.find('/', vendor_end + 1);
    return wanted == full.substr(0, type_end) ||
           wanted == full.substr(vendor_end + 1, type_end - vendor_end - 1);
}

std::string_view effective_quota(const Snapshot& snapshot, const model::Namespace& ns) {
    const bool has_team_quota = ns.quota.empty() && model::is_member_namespace(ns.name) &&
                                !snapshot.cluster_meta().team_quota.empty();
    return has_team_quota ? ns.name : ns.quota;
}

}  // namespace

const model::QuotaSpec* quota(const Snapshot& snapshot, std::string_view name) {
    return snapshot.tables().quotas.find<QuotaByName>({name, {}, {}});
}

Range<model::QuotaSpec> quotas(const Snapshot& snapshot, std::string_view prefix) {
    const std::string last = std::string(prefix) + std::string(kLastText);
    return snapshot.tables().quotas.range<QuotaByName>({prefix, {}, {}}, {last, {}, {}});
}

std::string_view quota_of_namespace(const Snapshot& snapshot, std::string_view name) {
    const model::Namespace* ns = snapshot.namespace_(name);
    return ns == nullptr ? std::string_view() : effective_quota(snapshot, *ns);
}

const model::QuotaSpec* quota_limits(const Snapshot& snapshot, std::string_view name) {
    if (model::is_member_namespace(name)) {
        name = snapshot.cluster_meta().team_quota;
    }
    return name.empty() ? nullptr : quota(snapshot, name);
}

HeldResources held_under_quota(const Snapshot& snapshot, std::string_view quota) {
    HeldResources held;
    for (const model::Namespace& ns : snapshot.namespaces()) {
        if (effective_quota(snapshot, ns) != quota) {
            continue;
        }
        const NamespaceUse* use =
            snapshot.tables().namespace_uses.find<UseByName>({ns.name, {}, {}});
        if (use != nullptr) {
            held.add(use->held, 1);
        }
    }
    return held;
}

std::int64_t held_devices(const HeldResources& held, std::string_view name) {
    std::int64_t sum = 0;
    for (const auto& [full, percent] : held.devices) {
        sum += is_meant(name, full) ? percent : 0;
    }
    return sum;
}

std::int64_t pending_batch_jobs(const Snapshot& snapshot, std::string_view ns) {
    const NamespaceUse* use = snapshot.tables().namespace_uses.find<UseByName>({ns, {}, {}});
    return use == nullptr ? 0 : use->pending_jobs;
}

const DeviceUse* device_use(const Snapshot& snapshot, const Uuid& node) {
    return snapshot.tables().device_uses.find<ById<DeviceUse, &DeviceUse::node>>({node});
}

Range<DeviceDemand> device_demands(const Snapshot& snapshot) {
    return snapshot.tables().device_demands.ordered();
}

}  // namespace nl::state
