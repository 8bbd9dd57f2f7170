#include "server/evals/blocked_evals.h"

#include "base/check.h"
#include "state/alloc_row.h"

#include <algorithm>

namespace nl::server {
namespace {

/// What sched::give_up names as the cause.
constexpr std::string_view kConflictTrigger = "max-plan-attempts";

bool may_evict(const model::SchedulerConfiguration& config, std::string_view type) {
    if (!config.preemption_config) {
        return false;
    }
    return type == "service" ? config.preemption_config->service_scheduler_enabled
                             : config.preemption_config->batch_scheduler_enabled;
}

/// Allocations of each group that wait, as the last evaluation left them; empty if it is not known.
const Map<std::int64_t>& queued_by(const state::Snapshot& snapshot, const model::Evaluation& eval) {
    static const Map<std::int64_t> kUnknown;
    if (!eval.queued_allocations.empty()) {
        return eval.queued_allocations;
    }
    const model::Evaluation* before = snapshot.eval(eval.previous_eval);
    return before == nullptr ? kUnknown : before->queued_allocations;
}

/// How many of `one` the room holds, at most `count`; all of it if one takes nothing.
std::int64_t fitting(const NodeRoom& room, const NodeRoom& one, std::int64_t count) {
    std::int64_t n = count;
    for (const auto part : {&NodeRoom::cpu, &NodeRoom::memory_mb, &NodeRoom::disk_mb}) {
        if (one.*part > 0) {
            n = std::min(n, room.*part / one.*part);
        }
    }
    return std::max<std::int64_t>(n, 0);
}

void add_room(NodeRoom& room, const NodeRoom& other, std::int64_t times) {
    room.cpu += times * other.cpu;
    room.memory_mb += times * other.memory_mb;
    room.disk_mb += times * other.disk_mb;
}

}  // namespace

BlockedNeed need_of(const state::Snapshot& snapshot, const model::Evaluation& eval) {
    const auto job = snapshot.job(eval.namespace_, eval.job_id);
    if (job == nullptr || may_evict(snapshot.scheduler_config(), job->type)) {
        return {};
    }
    const Map<std::int64_t>& queued = queued_by(snapshot, eval);
    BlockedNeed need{.least = {}, .count = 0};
    bool first = true;
    for (const model::TaskGroup& group : job->task_groups) {
        const auto waits = queued.find(group.name);
        const std::int64_t count = waits == queued.end() ? group.count : waits->second;
        if (count <= 0) {
            continue;
        }
        need.count += count;
        const state::ResourceSum ask = state::sum_of(group);
        const NodeRoom one{ask.cpu, ask.memory_mb, ask.disk_mb};
        need.least = first ? one
                           : NodeRoom{
                                 std::min(need.least.cpu, one.cpu),
                                 std::min(need.least.memory_mb, one.memory_mb),
                                 std::min(need.least.disk_mb, one.disk_mb)
                             };
        first = false;
    }
    return first ? BlockedNeed{} : need;
}

std::optional<NodeRoom> room_of(const state::Snapshot& snapshot, const Uuid& node) {
    const state::Slot slot = snapshot.node_slot(node);
    if (slot == state::kNoSlot) {
        return std::nullopt;
    }
    const state::NodeChunk& chunk = snapshot.columns().chunk_of(slot);
    const std::uint32_t i = state::Columns::place_of(slot);
    if (!chunk.schedulable(i) ||
        (chunk.max_allocs[i] > 0 && chunk.live_allocs[i] >= chunk.max_allocs[i])) {
        return std::nullopt;
    }
    return NodeRoom{
        chunk.cpu[i] - chunk.cpu_used[i],
        chunk.memory[i] - chunk.memory_used[i],
        chunk.disk[i] - chunk.disk_used[i]
    };
}

bool BlockedEvals::may_help(const KindKey& key, const Kind& kind, std::string_view computed_class) {
    if (key.escaped) {
        return true;
    }
    // A class the scheduler did not see is worth a try.
    const auto at = kind.eligibility.find(computed_class);
    return at == kind.eligibility.end() || at->second;
}

bool BlockedEvals::was_missed(const model::Evaluation& eval) const {
    if (!eval.quota_limit_reached.empty()) {
        const auto at = quota_changed_.find(eval.quota_limit_reached);
        return at != quota_changed_.end() && at->second > eval.snapshot_index;
    }
    const auto at = nodes_.find(eval.node_id);
    return at != nodes_.end() && at->second.changed > eval.snapshot_index;
}

void BlockedEvals::block(EvalPtr eval, const BlockedNeed& need, Instant now) {
    NL_ASSERT(eval != nullptr);
    const Uuid id = eval->id;
    forget(id);
    const bool for_any_node = eval->quota_limit_reached.empty() && eval->node_id.is_nil();
    if (!for_any_node && was_missed(*eval)) {
        ready_.push_back(std::move(eval));
        return;
    }
    const std::pair key{JobKey{eval->namespace_, eval->job_id}, eval->node_id};
    if (const auto at = by_job_.find(key); at != by_job_.end()) {
        const auto other = by_id_.find(at->second);
        if (other->second.eval->create_index > eval->create_index) {
            duplicates_.push_back(std::move(eval));
            return;
        }
        duplicates_.push_back(other->second.eval);
        remove(other);
    }
    if (eval->triggered_by == kConflictTrigger) {
        conflicted_.emplace_back(now, id);
    }
    by_job_[key] = id;
    Waiting& waiting = by_id_[id];
    waiting.need = need;
    if (for_any_node) {
        KindKey kind{need.least, eval->escaped_computed_class, {}};
        if (!kind.escaped) {
            for (const auto& [name, answer] : eval->class_eligibility) {
                kind.classes.append(name).push_back(answer ? '+' : '-');
            }
        }
        const auto [at, fresh] = kinds_.try_emplace(std::move(kind));
        if (fresh) {
            at->second.eligibility = eval->class_eligibility;
        }
        at->second.waiting.insert(rank(*eval));
        waiting.kind = &at->first;
        for (auto change = changes_.lower_bound({eval->snapshot_index.next(), Uuid{}});
             change != changes_.end();
             ++change) {
            open_.insert(change->second);
        }
    } else if (!eval->node_id.is_nil()) {
        by_node_.insert({eval->node_id, id});
    }
    waiting.eval = std::move(eval);
}

void BlockedEvals::tick(Instant now) {
    while (!conflicted_.empty() && now - conflicted_.front().first >= kConflictRetryWait) {
        const Uuid id = conflicted_.front().second;
        conflicted_.pop_front();
        if (by_id_.contains(id)) {
            release(id);
        }
    }
}

Instant BlockedEvals::next_deadline() const {
    return conflicted_.empty() ? Instant::max() : conflicted_.front().first + kConflictRetryWait;
}

void BlockedEvals::remove(std::map<Uuid, Waiting>::iterator at) {
    const model::Evaluation& eval = *at->second.eval;
    by_job_.erase({JobKey{eval.namespace_, eval.job_id}, eval.node_id});
    by_node_.erase({eval.node_id, eval.id});
    if (at->second.kind != nullptr) {
        const auto kind = kinds_.find(*at->second.kind);
        kind->second.waiting.erase(rank(eval));
        if (kind->second.waiting.empty()) {
            kinds_.erase(kind);
        }
    }
    by_id_.erase(at);
}

/// What was kept for it is free again, or taken: the node is looked at once more.
void BlockedEvals::came_back(const Uuid& id) {
    const auto woken = woken_.find(id);
    if (woken == woken_.end()) {
        return;
    }
    if (const auto promised = promised_.find(woken->second.node); promised != promised_.end()) {
        add_room(promised->second, woken->second.room, -1);
        if (promised->second == NodeRoom{}) {
            promised_.erase(promised);
        }
    }
    open_.insert(woken->second.node);
    woken_.erase(woken);
}

void BlockedEvals::forget(const Uuid& eval_id) {
    came_back(eval_id);
    if (const auto at = by_id_.find(eval_id); at != by_id_.end()) {
        remove(at);
    }
}

void BlockedEvals::forget_job(const JobKey& job) {
    for (auto at = by_job_.lower_bound({job, Uuid{}});
         at != by_job_.end() && at->first.first == job;
         at = by_job_.lower_bound({job, Uuid{}})) {
        remove(by_id_.find(at->second));
    }
}

void BlockedEvals::release(const Uuid& id) {
    const auto at = by_id_.find(id);
    ready_.push_back(at->second.eval);
    remove(at);
}

void BlockedEvals::capacity_changed(
    std::string_view computed_class, const Uuid& node, Index index
) {
    NodeState& state = nodes_[node];
    changes_.erase({state.changed, node});
    state = {std::string(computed_class), index};
    changes_.insert({index, node});
    open_.insert(node);
    std::vector<Uuid> released;
    for (auto at = by_node_.lower_bound({node, Uuid{}}); at != by_node_.end() && at->first == node;
         ++at) {
        released.push_back(at->second);
    }
    for (const Uuid& id : released) {
        release(id);
    }
}

void BlockedEvals::node_gone(const Uuid& node) {
    if (const auto at = nodes_.find(node); at != nodes_.end()) {
        changes_.erase({at->second.changed, node});
        nodes_.erase(at);
    }
    open_.erase(node);
}

void BlockedEvals::quota_changed(std::string_view quota, Index index) {
    quota_changed_[std::string(quota)] = index;
    std::vector<Uuid> released;
    for (const auto& [id, waiting] : by_id_) {
        if (waiting.eval->quota_limit_reached == quota) {
            released.push_back(id);
        }
    }
    for (const Uuid& id : released) {
        release(id);
    }
}

void BlockedEvals::wake(const RoomOf& room_of) {
    for (const Uuid& node : std::exchange(open_, {})) {
        if (kinds_.empty() || !nodes_.contains(node)) {
            continue;
        }
        if (const auto room = room_of(node)) {
            wake_for(node, *room);
        }
    }
}

void BlockedEvals::wake_for(const Uuid& node, NodeRoom room) {
    const NodeState& state = nodes_.at(node);
    if (const auto promised = promised_.find(node); promised != promised_.end()) {
        add_room(room, promised->second, -1);
    }
    while (true) {
        // The first in rank of all kinds that fit and have not seen the change.
        std::optional<Rank> best;
        for (const auto& [key, kind] : kinds_) {
            if (!room.holds(key.least) || !may_help(key, kind, state.computed_class)) {
                continue;
            }
            for (const Rank& one : kind.waiting) {
                if (best && !(one < *best)) {
                    break;
                }
                if (by_id_.at(one.id).eval->snapshot_index < state.changed) {
                    best = one;
                    break;
                }
            }
        }
        if (!best) {
            return;
        }
        const BlockedNeed need = by_id_.at(best->id).need;
        NodeRoom takes;
        add_room(takes, need.least, fitting(room, need.least, need.count));
        add_room(room, takes, -1);
        add_room(promised_[node], takes, 1);
        woken_[best->id] = {node, takes};
        release(best->id);
    }
}

}  // namespace nl::server
