#pragma once
// Tracks a quota's limits and usage, with one number per limit. A limit covers all nodes or one
// pool, and devices by name or constraints. Shared by schedulers, the plan applier, `explain` and
// the API. Storage quotas are in state/queries/quotas.h.

#include "sched/feasible/regex_adapter.h"
#include "state/queries/quotas.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::sched {

struct QuotaLine {
    enum class What : unsigned char { Cpu, Cores, Memory, MemoryMax, Secrets, Device };
    What what;
    /// The limit, which is never negative. Devices are counted in hundredths.
    std::int64_t most;
    /// The node pool that the limit applies to, or "" for all pools.
    std::string pool;
    /// The quota's device entry, or null for other resources.
    const model::RequestedDevice* device{nullptr};
};

/// Returns the memory reserved for the secrets of the group's tasks, in MiB.
std::int64_t secrets_of(const model::TaskGroup& group);

/// One amount per QuotaLine.
using QuotaAmounts = std::vector<std::int64_t>;

class QuotaUse {
public:
    /// Loads the namespace's quota and its usage. `snapshot` must outlive this object.
    QuotaUse(const state::Snapshot& snapshot, std::string_view ns, std::string_view region);
    /// Loads the usage of the given quota.
    QuotaUse(
        const state::Snapshot& snapshot, const model::QuotaSpec& quota, std::string_view region
    );

    /// Whether there is a quota.
    explicit operator bool() const { return quota_ != nullptr; }
    const std::string& name() const { return name_; }
    const std::vector<QuotaLine>& lines() const { return lines_; }
    const QuotaAmounts& used() const { return used_; }
    /// Returns true if any limit depends on the node.
    bool looks_at_nodes() const { return looks_at_nodes_; }
    bool covers(std::string_view ns) const;

    /// Returns an allocation's usage. If `node` is null, node-dependent amounts are 0.
    QuotaAmounts amounts(
        const state::HeldResources& held, std::int64_t secrets_mb, const model::Node* node
    );
    QuotaAmounts amounts(const state::AllocView& alloc);

    /// Returns the limit that adding `more` would exceed, formatted for AllocMetric, or nullopt.
    std::optional<std::string> exceeded(const QuotaAmounts& more) const;
    void add(const QuotaAmounts& more, std::int64_t sign);

private:
    void read_lines(std::string_view region);
    template <class Amounts>
    void add_lines(const Amounts& amounts, const std::string& pool);
    void count_held();
    std::int64_t amount(
        const QuotaLine& line,
        const state::HeldResources& held,
        std::int64_t secrets_mb,
        const model::Node* node
    );
    std::int64_t devices(
        const model::RequestedDevice& wanted,
        const state::HeldResources& held,
        const model::Node* node
    );

    const state::Snapshot& snapshot_;
    /// As state::quota_of_namespace() returns it.
    std::string name_;
    const model::QuotaSpec* quota_{nullptr};
    std::vector<QuotaLine> lines_;
    QuotaAmounts used_;
    bool looks_at_nodes_{false};
    bool limits_secrets_{false};
    RegexCache regexes_;
};

}  // namespace nl::sched
