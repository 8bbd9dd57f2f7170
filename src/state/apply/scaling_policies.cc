#include "state/apply/scaling_policies.h"

#include "base/bytes.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace nl::state {
namespace {

using model::ScalingPolicy;

/// Returns the policies that the job declares, without IDs and indexes.
std::vector<ScalingPolicy> declared_policies(const model::Job& job) {
    std::vector<ScalingPolicy> out;
    const auto add =
        [&](const ScalingPolicy& given, const std::string& group, const std::string& task) {
            ScalingPolicy& policy = out.emplace_back(given);
            policy.namespace_ = job.namespace_;
            policy.type = policy.type.empty() ? "horizontal" : policy.type;
            policy.target = {{"Namespace", job.namespace_}, {"Job", job.id}, {"Group", group}};
            if (!task.empty()) {
                policy.target.emplace("Task", task);
            }
        };
    for (const model::TaskGroup& group : job.task_groups) {
        if (group.scaling) {
            add(*group.scaling, group.name, {});
        }
        for (const model::Task& task : group.tasks) {
            for (const ScalingPolicy& policy : task.scaling_policies) {
                add(policy, group.name, task.name);
            }
        }
    }
    return out;
}

std::string policy_target_key(const ScalingPolicy& policy) {
    std::string key = policy.type;
    for (const auto& [name, value] : policy.target) {
        key += '\0' + name + '\0' + value;
    }
    return key;
}

/// Returns the slots of the job's stored policies by their target.
std::map<std::string, Slot> stored_policies(
    const ScalingPolicyTable& table, const model::Job& job
) {
    std::map<std::string, Slot> out;
    const auto range =
        table.range<PolicyByJob>({job.namespace_, job.id, {}}, {job.namespace_, job.id, kLastText});
    for (auto it = range.begin(); it != range.end(); ++it) {
        out.emplace(policy_target_key(*it), it.slot());
    }
    return out;
}

/// Changes the policy's ID if another policy has it. Each round tries a new ID, so the size of the
/// table bounds the loop.
void make_id_unique(const ScalingPolicyTable& table, ScalingPolicy& policy) {
    while (table.slot_of_row(policy) != kNoSlot) {
        const std::string_view job = PolicyByJob::key(policy).second;
        // Two hashes make it unlikely that the result depends on the other jobs of the command.
        const std::uint64_t hash =
            std::uint64_t{pair_hash(policy.namespace_, job)} << 32 | crc32c(job);
        policy.id = Uuid::derived(Uuid::parse(policy.id).value_or(Uuid{}), hash).str();
    }
}

/// Adds the declared policies that have no row. Their original IDs and creation indexes are lost.
void add_missing_policies(Heap& heap, Tables& tables) {
    auto& table = tables.scaling_policies;
    for (const JobRow& row : tables.jobs.ordered()) {
        const auto stored = stored_policies(table, *row.job);
        for (ScalingPolicy& policy : declared_policies(*row.job)) {
            const std::string target = policy_target_key(policy);
            if (!stored.contains(target)) {
                policy.id = Uuid::derived(Uuid{}, crc32c(target)).str();
                policy.create_index = policy.modify_index = row.job->job_modify_index;
                make_id_unique(table, policy);
                table.put(heap, kNoSlot, std::move(policy));
            }
        }
    }
}

}  // namespace

void put_scaling_policies(Applying& a, const model::Job& job) {
    auto& table = a.tables().scaling_policies;
    const auto note = [&](Change::Kind kind, const std::string& id) {
        Change& change = a.note(TableId::ScalingPolicies, kind);
        change.namespace_ = job.namespace_;
        change.job_id = job.id;
        change.key = id;
    };
    std::map<std::string, Slot> old = stored_policies(table, job);
    std::uint64_t number = 0;
    for (ScalingPolicy& policy : declared_policies(job)) {
        const auto known = old.extract(policy_target_key(policy));
        const Slot slot = known.empty() ? kNoSlot : known.mapped();
        const ScalingPolicy* before = known.empty() ? nullptr : table.at(slot);
        if (before != nullptr) {
            policy.id = before->id;
        } else {
            policy.id = Uuid::derived(a.id_seed(), number).str();
            make_id_unique(table, policy);
        }
        ++number;
        a.stamp(policy, before);
        note(before == nullptr ? Change::Kind::Create : Change::Kind::Update, policy.id);
        table.put(a.heap(), slot, std::move(policy));
    }
    for (const auto& [target, slot] : old) {
        note(Change::Kind::Delete, table.at(slot)->id);
        table.erase(a.heap(), slot);
    }
}

void load_scaling_policies(Heap& heap, Tables& tables, std::vector<ScalingPolicy> saved) {
    auto& table = tables.scaling_policies;
    // Among rows with one ID, the index put each new row before the older ones.
    std::ranges::reverse(saved);
    bool has_lost_rows = false;
    for (ScalingPolicy& policy : saved) {
        // Removing one of several rows with the same ID could drop the index entry of another. The
        // snapshot then lacks that row, and lists the row that reused the freed slot twice.
        if (table.slot_of<PolicyByJob>(PolicyByJob::key(policy)) != kNoSlot) {
            has_lost_rows = true;
            continue;
        }
        make_id_unique(table, policy);
        table.put(heap, kNoSlot, std::move(policy));
    }
    if (has_lost_rows) {
        add_missing_policies(heap, tables);
    }
}

}  // namespace nl::state
