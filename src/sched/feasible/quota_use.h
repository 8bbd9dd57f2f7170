#pragma once
// What a quota allows and what is taken of it, as one number for each limit: of all nodes or those
// of a pool, of devices that pass constraints or all of a name. Schedulers, the plan applier,
// `explain` and the API ask the same question here. Sizes of variables and volumes are state's
// (state/queries/quotas.h).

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
    /// Devices in hundredths of one. Never negative.
    std::int64_t most;
    /// "" for all pools.
    std::string pool;
    /// Of the quota; null for what is no device.
    const model::RequestedDevice* device{nullptr};
};

/// Memory of its tasks' secrets, in MiB.
std::int64_t secrets_of(const model::TaskGroup& group);

/// One for each line.
using QuotaAmounts = std::vector<std::int64_t>;

class QuotaUse {
public:
    /// The quota over the namespace, and what is held under it. `snapshot` outlives this.
    QuotaUse(const state::Snapshot& snapshot, std::string_view ns, std::string_view region);
    /// The same for a quota by itself.
    QuotaUse(
        const state::Snapshot& snapshot, const model::QuotaSpec& quota, std::string_view region
    );

    /// Whether there is a quota.
    explicit operator bool() const { return quota_ != nullptr; }
    const std::string& name() const { return quota_->name; }
    const std::vector<QuotaLine>& lines() const { return lines_; }
    const QuotaAmounts& used() const { return used_; }
    /// Some lines depend on the node.
    bool looks_at_nodes() const { return looks_at_nodes_; }
    bool covers(std::string_view ns) const;

    /// What an allocation takes. `node`: null while it is not known; lines that depend on it are 0.
    QuotaAmounts amounts(
        const state::HeldResources& held, std::int64_t secrets_mb, const model::Node* node
    );
    QuotaAmounts amounts(const state::AllocView& alloc);

    /// Why so much more would be too much, as AllocMetric names it; nullopt if it would not.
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
    const model::QuotaSpec* quota_{nullptr};
    std::vector<QuotaLine> lines_;
    QuotaAmounts used_;
    bool looks_at_nodes_{false};
    bool looks_at_secrets_{false};
    RegexCache regexes_;
};

}  // namespace nl::sched
