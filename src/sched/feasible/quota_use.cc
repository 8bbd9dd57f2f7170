#include "sched/feasible/quota_use.h"

#include "sched/assign/devices.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::sched {
namespace {

std::string_view name_of(QuotaLine::What what) {
    switch (what) {
        case QuotaLine::What::Cpu:
            return "cpu";
        case QuotaLine::What::Cores:
            return "cores";
        case QuotaLine::What::Memory:
            return "memory";
        case QuotaLine::What::MemoryMax:
            return "memory max";
        case QuotaLine::What::Secrets:
            return "secrets";
        case QuotaLine::What::Device:
            return "device";
    }
    return "";
}

}  // namespace

std::int64_t secrets_of(const model::TaskGroup& group) {
    std::int64_t sum = 0;
    for (const model::Task& task : group.tasks) {
        sum += task.resources ? task.resources->secrets_mb : 0;
    }
    return sum;
}

QuotaUse::QuotaUse(const state::Snapshot& snapshot, std::string_view ns, std::string_view region)
    : snapshot_(snapshot),
      name_(state::quota_of_namespace(snapshot, ns)),
      quota_(state::quota_limits(snapshot, name_)) {
    read_lines(region);
}

QuotaUse::QuotaUse(
    const state::Snapshot& snapshot, const model::QuotaSpec& quota, std::string_view region
)
    : snapshot_(snapshot), name_(quota.name), quota_(&quota) {
    read_lines(region);
}

bool QuotaUse::covers(std::string_view ns) const {
    return state::quota_of_namespace(snapshot_, ns) == name_;
}

template <class Amounts>
void QuotaUse::add_lines(const Amounts& amounts, const std::string& pool) {
    const auto add = [&](QuotaLine::What what, const std::optional<std::int64_t>& limit) {
        // 0 is unlimited, and a negative limit allows nothing.
        if (limit && *limit != 0) {
            const std::int64_t unit =
                what == QuotaLine::What::Cores ? model::kMillicoresPerCore : 1;
            lines_.push_back(
                {what, std::clamp<std::int64_t>(*limit, 0, INT64_MAX / unit) * unit, pool}
            );
        }
    };
    add(QuotaLine::What::Cpu, amounts.cpu);
    add(QuotaLine::What::Cores, amounts.cores);
    add(QuotaLine::What::Memory, amounts.memory_mb);
    add(QuotaLine::What::MemoryMax, amounts.memory_max_mb);
    add(QuotaLine::What::Secrets, amounts.secrets_mb);
    for (const model::RequestedDevice& device : amounts.devices) {
        const std::int64_t most = std::max<std::int64_t>(device.count, 0);
        lines_.push_back({QuotaLine::What::Device, most * model::kWholeDevicePercent, pool, &device}
        );
        looks_at_nodes_ |= !device.constraints.empty();
    }
    looks_at_nodes_ |= !pool.empty();
    limits_secrets_ |= amounts.secrets_mb.value_or(0) != 0;
}

void QuotaUse::read_lines(std::string_view region) {
    if (quota_ == nullptr) {
        return;
    }
    for (const model::QuotaLimit& limit : quota_->limits) {
        if (!limit.region_limit || (!limit.region.empty() && limit.region != region)) {
            continue;
        }
        add_lines(*limit.region_limit, "");
        for (const model::NodePoolLimit& pool : limit.region_limit->node_pools) {
            add_lines(pool, pool.node_pool);
        }
    }
    count_held();
}

// Uses the state's per-namespace totals if they suffice, and otherwise scans the allocations.
void QuotaUse::count_held() {
    used_.assign(lines_.size(), 0);
    if (!looks_at_nodes_ && !limits_secrets_) {
        const state::HeldResources held = state::held_under_quota(snapshot_, name_);
        for (std::size_t i = 0; i < lines_.size(); ++i) {
            used_[i] = amount(lines_[i], held, 0, nullptr);
        }
        return;
    }
    for (const state::AllocView alloc : snapshot_.allocs()) {
        if (alloc.holds_resources() && covers(alloc.namespace_())) {
            add(amounts(alloc), 1);
        }
    }
}

std::int64_t QuotaUse::devices(
    const model::RequestedDevice& wanted, const state::HeldResources& held, const model::Node* node
) {
    if (wanted.constraints.empty()) {
        return state::held_devices(held, wanted.name);
    }
    if (node == nullptr || !node->node_resources) {
        return 0;
    }
    std::int64_t sum = 0;
    for (const auto& device : node->node_resources->devices) {
        const auto taken =
            held.devices.find(fmt::format("{}/{}/{}", device.vendor, device.type, device.name));
        if (taken != held.devices.end() && device_matches(device, wanted, regexes_)) {
            sum += taken->second;
        }
    }
    return sum;
}

std::int64_t QuotaUse::amount(
    const QuotaLine& line,
    const state::HeldResources& held,
    std::int64_t secrets_mb,
    const model::Node* node
) {
    if (!line.pool.empty() && (node == nullptr || node->node_pool != line.pool)) {
        return 0;
    }
    switch (line.what) {
        case QuotaLine::What::Cpu:
            return held.sum.cpu;
        case QuotaLine::What::Cores:
            return held.all_millicores();
        case QuotaLine::What::Memory:
            return held.sum.memory_mb;
        case QuotaLine::What::MemoryMax:
            return held.sum.memory_max_mb;
        case QuotaLine::What::Secrets:
            return secrets_mb;
        case QuotaLine::What::Device:
            return devices(*line.device, held, node);
    }
    return 0;
}

QuotaAmounts QuotaUse::amounts(
    const state::HeldResources& held, std::int64_t secrets_mb, const model::Node* node
) {
    QuotaAmounts out;
    out.reserve(lines_.size());
    for (const QuotaLine& line : lines_) {
        out.push_back(amount(line, held, secrets_mb, node));
    }
    return out;
}

QuotaAmounts QuotaUse::amounts(const state::AllocView& alloc) {
    return amounts(
        state::held_by(alloc),
        limits_secrets_ ? secrets_of(alloc.group()) : 0,
        looks_at_nodes_ ? snapshot_.node(alloc.node_id()) : nullptr
    );
}

std::optional<std::string> QuotaUse::exceeded(const QuotaAmounts& more) const {
    for (std::size_t i = 0; i < lines_.size(); ++i) {
        const QuotaLine& line = lines_[i];
        const std::int64_t needed = used_[i] + more[i];
        if (more[i] <= 0 || needed <= line.most) {
            continue;
        }
        std::string what(name_of(line.what));
        if (line.device != nullptr) {
            what += " " + line.device->name;
            for (const model::Constraint& c : line.device->constraints) {
                what += fmt::format(" with {} {} {}", c.l_target, c.operand, c.r_target);
            }
        }
        if (!line.pool.empty()) {
            what += fmt::format(" in node pool \"{}\"", line.pool);
        }
        if (line.device == nullptr && line.what != QuotaLine::What::Cores) {
            return fmt::format("{} exhausted ({} needed > {} limit)", what, needed, line.most);
        }
        const auto whole = static_cast<double>(
            line.device != nullptr ? model::kWholeDevicePercent : model::kMillicoresPerCore
        );
        return fmt::format(
            "{} exhausted ({:g} needed > {:g} limit)",
            what,
            static_cast<double>(needed) / whole,
            static_cast<double>(line.most) / whole
        );
    }
    return std::nullopt;
}

void QuotaUse::add(const QuotaAmounts& more, std::int64_t sign) {
    for (std::size_t i = 0; i < lines_.size(); ++i) {
        used_[i] += sign * more[i];
    }
}

}  // namespace nl::sched
