#include "server/evals/job_queue.h"

#include "base/check.h"
#include "sched/feasible/candidates.h"
#include "state/queries/quotas.h"

#include <algorithm>
#include <ranges>

namespace nl::server {
namespace {

/// The trigger of the evaluation that sched::give_up leaves.
constexpr std::string_view kConflictTrigger = "max-plan-attempts";
/// The most evaluations that are scheduled at once. The number starts at one, and grows with each
/// success.
constexpr std::size_t kWindowMax = 64;
/// An evaluation that takes longer, for example because its plan has to wait, holds up no others.
constexpr Duration kAttemptTimeout = seconds(1);
/// Bounds the evaluations that are out, including those.
constexpr std::size_t kAttemptsMax = 1024;
/// After so many failures, a sweep runs to its end before it looks at new changes, and is followed
/// by a pause.
constexpr std::size_t kFailuresPerSweep = 256;
constexpr Duration kPausePerFailure = microseconds(100);
/// The first job of a line pauses after losing so many conflicts in a row.
constexpr int kConflictsMax = 3;
/// A new evaluation is compared with the lines of at most so many of its job's groups.
constexpr std::size_t kGroupsComparedMax = 16;
/// How often a job is tried while it avoids a faulty node, or a failed service keeps its room.
constexpr Duration kPassingReasonInterval = seconds(2);
/// With at most so many lines, the invariants are checked after every change.
constexpr std::size_t kLinesAlwaysChecked = 8;

/// Returns true if the stored evaluation still tells users what the new one would.
bool has_same_reasons(const model::Evaluation& stored, const model::Evaluation& fresh) {
    const auto is_alike = [](const auto& a, const auto& b) {
        return a.first == b.first && a.second.coalesced_failures == b.second.coalesced_failures &&
               (a.second.nodes_exhausted > 0) == (b.second.nodes_exhausted > 0) &&
               std::ranges::equal(
                   std::views::keys(a.second.constraint_filtered),
                   std::views::keys(b.second.constraint_filtered)
               );
    };
    const auto is_placeholder = [](const auto& entry) {
        return entry.second.dimension_exhausted.contains(sched::kContendedDimension);
    };
    return stored.quota_limit_reached == fresh.quota_limit_reached &&
           std::ranges::none_of(stored.failed_tg_allocs, is_placeholder) &&
           std::ranges::equal(stored.failed_tg_allocs, fresh.failed_tg_allocs, is_alike);
}

/// Returns false if the plan would have failed without reservations too.
bool may_have_met_reservation(const model::Plan& plan) {
    const auto is_in_doubt = [](const auto& entry) {
        const model::AllocMetric& reason = entry.second;
        return !reason.quota_exhausted.empty() ||
               reason.dimension_exhausted.contains(sched::kReservedDimension);
    };
    return plan.all_at_once || !plan.eval ||
           std::ranges::any_of(plan.eval->failed_tg_allocs, is_in_doubt);
}

/// Returns true if the wait may end with time alone, or with a change that frees no capacity.
bool has_passing_reason(const model::AllocMetric& reason) {
    return reason.constraint_filtered.contains(sched::kFaultyNodeConstraint) ||
           std::ranges::any_of(reason.dimension_exhausted, [](const auto& entry) {
               return entry.first.starts_with(sched::kKeptRoomDimension);
           });
}

/// Passes that run at once choose the same device or core, and a later job could win the retry.
bool takes_named_resources(GroupList groups) {
    return std::ranges::any_of(groups, [](const model::TaskGroup* group) {
        return std::ranges::any_of(group->tasks, [](const model::Task& task) {
            return task.resources &&
                   (!task.resources->devices.empty() || task.resources->cores > 0);
        });
    });
}

std::array<std::int64_t, 3> dimensions_of(const NodeRoom& room) {
    return {room.cpu, room.memory_mb, room.disk_mb};
}

BatchUsage::Amounts as_amounts(const NodeRoom& room) {
    return {.allocs = 1, .cpu = room.cpu, .memory_mb = room.memory_mb};
}

}  // namespace

const QueueRank& JobQueue::Line::first() const {
    return out.empty() || (!waiting.empty() && *waiting.begin() < *out.begin()) ? *waiting.begin()
                                                                                : *out.begin();
}

bool JobQueue::Line::lacks_resources() const {
    return !quota.empty() || std::ranges::any_of(reasons, [](const model::AllocMetric& reason) {
        return reason.nodes_exhausted > 0;
    });
}

JobQueue::JobQueue(const state::Snapshot& snapshot, NodeReachability& reach)
    : snapshot_(snapshot), reach_(reach), usage_(snapshot), gates_(snapshot) {
    for (const state::JobRow& row : snapshot_.jobs()) {
        const model::Job& job = *row.job;
        follow_pause({job.namespace_, job.id}, Instant{});
    }
}

// ---- lines

JobQueue::Line& JobQueue::line_for(
    const std::shared_ptr<const model::Job>& job, const model::Evaluation& eval
) {
    std::vector<const model::TaskGroup*> groups = waiting_groups(*job, eval);
    const bool is_shared = !needs_own_line(snapshot_, *job, groups);
    std::string key = shape_key(*job, eval.priority, groups);
    if (!is_shared) {
        key += fmt::format("#{} {}", job->job_modify_index, job->id);
    }
    const auto [at, is_new] = lines_.try_emplace(std::move(key));
    Line& line = at->second;
    const bool is_fresh = job->type == "batch" && !has_live_allocs(snapshot_, *job);
    if (!is_new) {
        set_fresh(line, is_fresh);
        return line;
    }
    line.key = &at->first;
    line.tenant = &tenants_[job->namespace_];
    line.job = job;
    line.groups = std::move(groups);
    line.least = least_request(line.groups);
    line.node_set = node_set_key(*job, line.groups);
    line.is_shared = is_shared;
    line.is_paused = is_paused(*job);
    set_fresh(line, is_fresh);
    note_reasons(line, *job, eval);
    for (std::size_t i = 0; i < requests_.size(); ++i) {
        requests_.at(i).insert(dimensions_of(line.least).at(i));
    }
    return line;
}

void JobQueue::set_fresh(Line& line, bool is_fresh) {
    fresh_lines_ -= line.is_fresh ? 1 : 0;
    fresh_lines_ += is_fresh ? 1 : 0;
    line.is_fresh = is_fresh;
}

void JobQueue::note_reasons(Line& line, const model::Job& job, const model::Evaluation& eval) {
    line.reasons.clear();
    for (const model::TaskGroup& group : job.task_groups) {
        if (const auto at = eval.failed_tg_allocs.find(group.name);
            at != eval.failed_tg_allocs.end()) {
            line.reasons.push_back(at->second);
        }
    }
    if (line.reasons.size() != line.groups.size()) {
        line.reasons.clear();
    }
    line.eligibility = eval.escaped_computed_class ? Map<bool>() : eval.class_eligibility;
    line.quota = eval.quota_limit_reached;
}

void JobQueue::set_waiting(Line& line, const QueueRank& rank, bool is_waiting) {
    Tenant& tenant = *line.tenant;
    if (!line.waiting.empty()) {
        tenant.heads.erase(*line.waiting.begin());
    }
    if (is_waiting) {
        line.waiting.insert(rank);
    } else {
        line.waiting.erase(rank);
    }
    if (!line.waiting.empty()) {
        tenant.heads.emplace(*line.waiting.begin(), &line);
    }
    // The line may be open, so the search must not skip its new place.
    if (!line.waiting.empty() && rank <= *line.waiting.begin()) {
        tenant.cursor = std::min(tenant.cursor.value_or(rank), rank);
        needs_scan_ = true;
        needs_holders_ = true;
    }
}

void JobQueue::block(const model::Evaluation& eval, Instant now) {
    if (waits_at_gate(eval)) {
        return;
    }
    const auto job = snapshot_.job(eval.namespace_, eval.job_id);
    const bool has_lost = eval.triggered_by == kConflictTrigger && eval.failed_tg_allocs.empty();
    if (job == nullptr || job->stop) {
        // Its pass will complete it.
        forget(eval.id);
        ready_.push_back(std::make_shared<const model::Evaluation>(eval));
        return;
    }
    const JobKey key{eval.namespace_, eval.job_id};
    std::optional<Attempt> attempt;
    Line* before = nullptr;
    if (const auto known = by_job_.find(key); known != by_job_.end()) {
        const Uuid other = known->second;
        const Waiter& waiter = waiters_.at(other);
        if (other != eval.id && waiter.eval_index > eval.create_index) {
            cancel(eval.id);
            return;
        }
        before = waiter.line;
        attempt = take_back(waiter);
        if (attempt && attempt->has_placed) {
            note_placed(*before, key);
        }
        if (other != eval.id) {
            attempt.reset();
            cancel(other);
        }
        remove(other);
    }
    Line& line = line_for(job, eval);
    Waiter waiter{
        .line = &line,
        .rank = queue_rank(snapshot_, *job, eval),
        .job = &by_job_.emplace(key, eval.id).first->first,
        .eval_index = eval.create_index,
        .job_index = job->job_modify_index
    };
    for (const auto& [group, reason] : eval.failed_tg_allocs) {
        waiter.allocs += 1 + reason.coalesced_failures;
    }
    waiters_.emplace(eval.id, waiter);
    ++line.tenant->jobs;
    line.tenant->allocs += waiter.allocs;
    needs_sample_ = true;
    retry_round_at_ = std::min(retry_round_at_, now + kQueueRetryInterval);
    set_waiting(line, waiter.rank, true);
    if (attempt) {
        note_reasons(line, *job, eval);
        close(line, *attempt);
    } else if (has_lost) {
        hold_back(line, now);
    } else if (*line.waiting.begin() == waiter.rank) {
        // Only the queue's own attempts close a line, because they know which changes they saw.
        force_open(line);
    }
    if (before != nullptr) {
        erase_if_empty(*before);
    }
}

void JobQueue::cancel(const Uuid& eval_id) {
    const model::Evaluation* stored = snapshot_.eval(eval_id);
    if (stored != nullptr && stored->status == model::EvalStatus::Blocked) {
        duplicates_.push_back(std::make_shared<const model::Evaluation>(*stored));
    }
}

void JobQueue::remove(const Uuid& eval_id) {
    const auto known = waiters_.extract(eval_id);
    const Waiter& waiter = known.mapped();
    set_waiting(*waiter.line, waiter.rank, false);
    --waiter.line->tenant->jobs;
    waiter.line->tenant->allocs -= waiter.allocs;
    by_job_.erase(by_job_.find(*waiter.job));
    needs_sample_ = true;
}

void JobQueue::erase_if_empty(Line& line) {
    if (!line.waiting.empty() || !line.out.empty()) {
        return;
    }
    for (std::size_t i = 0; i < requests_.size(); ++i) {
        requests_.at(i).erase(requests_.at(i).find(dimensions_of(line.least).at(i)));
    }
    held_lines_ -= line.is_held ? 1 : 0;
    set_fresh(line, false);
    if (line.tenant->jobs == 0) {
        tenants_.erase(line.job->namespace_);
    }
    lines_.erase(lines_.find(*line.key));
}

void JobQueue::forget(const Uuid& eval_id) {
    const auto known = waiters_.find(eval_id);
    if (known == waiters_.end()) {
        return;
    }
    const Waiter& waiter = known->second;
    Line& line = *waiter.line;
    if (const auto attempt = take_back(waiter); attempt && attempt->has_placed) {
        note_placed(line, *waiter.job);
    }
    drop_holder(*waiter.job);
    remove(eval_id);
    erase_if_empty(line);
}

void JobQueue::forget_job(const JobKey& job) {
    if (const auto known = by_job_.find(job); known != by_job_.end()) {
        forget(Uuid(known->second));
    }
}

void JobQueue::close(Line& line, const Attempt& attempt) {
    const bool is_polled = std::ranges::any_of(line.reasons, has_passing_reason);
    if (is_polled) {
        retry_held_at_ = std::min(retry_held_at_, attempt.since + kPassingReasonInterval);
    }
    held_lines_ -= line.is_held ? 1 : 0;
    line.is_held = attempt.is_held || is_polled;
    held_lines_ += line.is_held ? 1 : 0;
    line.is_forced = false;
    line.seen = attempt.stamp;
    line.conflicts = 0;
    line.closed_at = attempt.since;
    line.retried_at.reset();
    ++failures_;
    if (std::exchange(line.has_placed, false)) {
        successes_ = 0;
    }
    // A change may have come during the pass.
    has_other_causes_ = has_other_causes_ || line.seen < holds_changed_;
}

void JobQueue::force_open(Line& line) {
    line.is_forced = true;
    has_other_causes_ = true;
    needs_scan_ = true;
    if (!line.waiting.empty()) {
        const QueueRank& head = *line.waiting.begin();
        line.tenant->cursor = std::min(line.tenant->cursor.value_or(head), head);
    }
}

void JobQueue::hold_back(Line& line, Instant now) {
    close(line, {.since = now, .stamp = stamp_, .is_held = true});
    retry_held_at_ = std::min(retry_held_at_, now + kConflictRetryWait);
}

void JobQueue::note_placed(Line& line, const JobKey& job) {
    ++successes_;
    line.has_placed = true;
    line.conflicts = 0;
    line.retry_wait = kQueueRetryInterval;
    line.first_reserved_at.reset();
    drop_holder(job);
}

// ---- changes

JobQueue::Stamp JobQueue::note_change(bool is_of_node) {
    has_other_causes_ = has_other_causes_ || !is_of_node;
    needs_scan_ = true;
    needs_sweep_ = true;
    return ++stamp_;
}

void JobQueue::holds_changed() {
    // An attempt that is out may turn out to be held.
    holds_changed_ = held_lines_ > 0 ? note_change(false) : ++stamp_;
}

void JobQueue::capacity_changed(const Uuid& node) {
    if (!lines_.empty()) {
        nodes_changed_ = note_change(false);
        freed_nodes_[node] = nodes_changed_;
    }
}

void JobQueue::quota_changed(std::string_view quota) {
    if (!lines_.empty()) {
        freed_quotas_[std::string(quota)] = note_change(false);
    }
}

void JobQueue::requeue(const JobKey& job, Instant now) {
    const auto known = by_job_.find(job);
    if (known == by_job_.end()) {
        return;
    }
    const Uuid id = known->second;
    forget(id);
    const model::Evaluation* eval = snapshot_.eval(id);
    if (eval != nullptr && eval->status == model::EvalStatus::Blocked) {
        block(*eval, now);
    }
}

bool JobQueue::is_paused(const model::Job& job) const {
    return !paused_.empty() && (paused_.contains({job.namespace_, job.parent_id}) ||
                                paused_.contains({job.namespace_, job.id}));
}

void JobQueue::follow_pause(const JobKey& key, Instant now) {
    const model::JobSummary* summary = snapshot_.job_summary(key.first, key.second);
    const bool has_pause = summary != nullptr && summary->paused;
    if (has_pause ? !paused_.insert(key).second : paused_.erase(key) == 0) {
        return;
    }
    gates_.job_changed(key);
    // A paused job has a line of its own.
    requeue(key, now);
    for (auto& [shape, line] : lines_) {
        if (line.job->parent_id == key.second && line.job->namespace_ == key.first) {
            line.is_paused = is_paused(*line.job);
            line.cannot_reserve_until = {};
        }
    }
    settings_changed_ = note_change(false);
    std::erase_if(holders_, [&](const Holder& holder) {
        return waiter_of(holder).line->is_paused;
    });
    needs_holders_ = true;
    holds_changed();
}

void JobQueue::job_changed(const state::Change& change, Instant now) {
    const JobKey key{change.namespace_, change.key};
    gates_.job_changed(key);
    needs_sample_ = needs_sample_ || !gates_.gates().empty();
    if (change.kind == state::Change::Kind::Delete) {
        usage_.job_removed(key);
    }
    if (paused_.contains(key)) {
        follow_pause(key, now);
    }
    const auto known = by_job_.find(key);
    if (known == by_job_.end()) {
        return;
    }
    const auto job = snapshot_.job(key.first, key.second);
    if (job == nullptr || job->stop) {
        forget_job(key);
    } else if (waiters_.at(known->second).job_index != job->job_modify_index) {
        requeue(key, now);
    }
}

void JobQueue::applied(const state::Effects& effects, Instant now, WallTime wall) {
    usage_.set_time(wall);
    for (const auto& eval : effects.evals) {
        gates_.eval_changed(*eval);
    }
    for (const state::NodeChange& change : effects.nodes) {
        if (change.deleted || change.capacity_changed || change.before != change.after) {
            usage_.nodes_changed();
        }
        usage_changed_ = ++stamp_;
    }
    for (const state::AllocChange& change : effects.allocs) {
        needs_sample_ = usage_.alloc_changed(change, wall) || needs_sample_;
        if (change.created || change.freed) {
            usage_changed_ = ++stamp_;
        }
        const bool has_exited =
            change.before == model::AllocClientStatus::Running && change.after != change.before;
        if (const auto ended =
                has_exited && !gates_.gates().empty() ? snapshot_.alloc(change.id) : std::nullopt) {
            gates_.job_changed({ended->namespace_(), ended->job_id()});
        }
        if (!change.freed) {
            continue;
        }
        if (!lines_.empty()) {
            freed_nodes_[change.node_id] = note_change(true);
        }
        note_progress(change.id, now);
        holds_changed();
        const auto alloc = snapshot_.alloc(change.id);
        if (const auto own =
                alloc ? by_job_.find({alloc->namespace_(), alloc->job_id()}) : by_job_.end();
            own != by_job_.end()) {
            // Under distinct_property, the allocation has kept its job from other nodes too.
            Line& line = *waiters_.at(own->second).line;
            if (has_distinct_rules(*line.job, line.groups)) {
                force_open(line);
            }
        }
        const std::string_view quota =
            alloc ? state::quota_of_namespace(snapshot_, alloc->namespace_()) : "";
        if (!quota.empty()) {
            quota_changed(quota);
        }
    }
    for (const state::Change& change : effects.changes) {
        if (change.table == state::TableId::Jobs) {
            job_changed(change, now);
        } else if (change.table == state::TableId::JobSummaries &&
                   effects.command == state::CommandType::ChildrenControl) {
            follow_pause({change.namespace_, change.key}, now);
        } else if (change.table == state::TableId::Evals &&
                   change.kind == state::Change::Kind::Delete) {
            forget(change.id);
        } else if (change.table == state::TableId::Namespaces) {
            // A quota has another limit, or a namespace another quota.
            for (const model::QuotaSpec& quota : state::quotas(snapshot_)) {
                quota_changed(quota.name);
            }
            settings_changed_ = note_change(false);
        } else if (change.table == state::TableId::SchedulerConfig) {
            settings_changed_ = note_change(false);
        }
    }
}

// ---- choosing the next job

JobQueue::FairRank JobQueue::fair_rank(const std::string& ns, const QueueRank& rank) const {
    const auto tenant = tenants_.find(ns);
    const BatchUsage::Amounts promised =
        tenant == tenants_.end() ? BatchUsage::Amounts{} : tenant->second.promised;
    const double share = rank.is_batch ? usage_.fair_share(ns, promised) : 0.0;
    return {rank.urgency, rank.is_batch, share, rank};
}

bool JobQueue::may_evict(const model::Job& job) const {
    const auto& config = snapshot_.scheduler_config().preemption_config;
    return config && job.type == "batch" && config->batch_scheduler_enabled;
}

JobQueue::Scan JobQueue::begin_scan() {
    const auto& evicts = snapshot_.scheduler_config().preemption_config;
    const bool needs_room =
        fresh_lines_ == lines_.size() && (!evicts || !evicts->batch_scheduler_enabled);
    const NodeRoom least{*requests_[0].begin(), *requests_[1].begin(), *requests_[2].begin()};
    Scan scan;
    std::erase_if(freed_nodes_, [&](const auto& entry) {
        const state::Slot slot = snapshot_.node_slot(entry.first);
        if (slot == state::kNoSlot || reach_.is_missing(entry.first)) {
            return true;
        }
        const state::NodeChunk& chunk = snapshot_.columns().chunk_of(slot);
        const std::uint32_t i = state::Columns::place_of(slot);
        const NodeRoom room{
            chunk.cpu.at(i) - chunk.cpu_used.at(i),
            chunk.memory.at(i) - chunk.memory_used.at(i),
            chunk.disk.at(i) - chunk.disk_used.at(i)
        };
        const bool is_full =
            !room.holds(least) ||
            (chunk.max_allocs.at(i) > 0 && chunk.live_allocs.at(i) >= chunk.max_allocs.at(i));
        if (!chunk.schedulable(i) || (needs_room && is_full)) {
            return true;
        }
        scan.nodes.push_back({snapshot_.node_at(slot), room, entry.second});
        return false;
    });
    return scan;
}

bool JobQueue::may_use(const Line& line, const FreedNode& freed) const {
    const model::Job& job = *line.job;
    // Other work may replace an allocation, or place an older version of another size.
    const bool lacks_room = line.is_fresh && !freed.room.holds(line.least) && !may_evict(job);
    if (freed.stamp <= line.seen || lacks_room) {
        return false;
    }
    if (const auto known = line.eligibility.find(freed.node->computed_class);
        known != line.eligibility.end()) {
        return known->second;
    }
    // An older version can also name other nodes.
    return (!line.is_fresh && job.version > 0) ||
           (sched::in_pool(job, freed.node->node_pool) &&
            sched::in_datacenters(job, freed.node->datacenter));
}

bool JobQueue::is_open(const Line& line, Scan& scan) const {
    if (line.is_paused) {
        return false;
    }
    if (line.is_forced || line.seen < settings_changed_ ||
        (line.is_held && line.seen < holds_changed_)) {
        return true;
    }
    // Even if the new node is full, the line must learn that it could use it, or it never reserves.
    if (line.seen < nodes_changed_ && !line.lacks_resources()) {
        return true;
    }
    const auto quota = freed_quotas_.find(line.quota);
    const bool has_change = (quota != freed_quotas_.end() && quota->second > line.seen) ||
                            std::ranges::any_of(scan.nodes, [&](const FreedNode& freed) {
                                return may_use(line, freed);
                            });
    if (!has_change || line.quota.empty() || !line.is_shared || may_evict(*line.job)) {
        return has_change;
    }
    const model::Job& job = *line.job;
    sched::QuotaUse& use =
        scan.quotas.try_emplace(job.namespace_, snapshot_, job.namespace_, job.region)
            .first->second;
    const state::HeldResources least{
        .sum = {.cpu = line.least.cpu, .memory_mb = line.least.memory_mb}
    };
    return !use || !use.exceeded(use.amounts(least, 0, nullptr));
}

JobQueue::Line* JobQueue::best_open_line(Scan& scan) {
    Line* best = nullptr;
    for (auto& [name, tenant] : tenants_) {
        auto at = tenant.cursor && (has_other_causes_ || !scan.nodes.empty())
                      ? tenant.heads.lower_bound(*tenant.cursor)
                      : tenant.heads.end();
        for (; at != tenant.heads.end() && !is_open(*at->second, scan); ++at) {
            at->second->seen = stamp_;
        }
        if (at == tenant.heads.end()) {
            tenant.cursor.reset();
            continue;
        }
        tenant.cursor = at->first;
        if (best == nullptr ||
            fair_rank(name, at->first) < fair_rank(best->job->namespace_, *best->waiting.begin())) {
            best = at->second;
        }
    }
    return best;
}

void JobQueue::end_sweep(Instant now) {
    if (failures_ >= kFailuresPerSweep) {
        scan_at_ = now + kPausePerFailure * static_cast<std::int64_t>(failures_);
    }
    failures_ = 0;
    successes_ = 0;
    needs_scan_ = needs_sweep_;
    if (!needs_sweep_) {
        freed_nodes_.clear();
        freed_quotas_.clear();
        has_other_causes_ = false;
    }
}

void JobQueue::hand_out(Line& line, Instant now) {
    const QueueRank rank = *line.waiting.begin();
    const model::Evaluation* eval = snapshot_.eval(rank.eval);
    if (eval == nullptr || eval->status != model::EvalStatus::Blocked) {
        forget(rank.eval);
        return;
    }
    set_waiting(line, rank, false);
    line.out.insert(rank);
    line.tenant->promised.add(as_amounts(line.least), 1);
    attempts_[rank.eval] = {.since = now, .stamp = stamp_};
    ready_.push_back(std::make_shared<const model::Evaluation>(*eval));
}

std::optional<JobQueue::Attempt> JobQueue::take_back(const Waiter& waiter) {
    const auto attempt = attempts_.extract(waiter.rank.eval);
    if (attempt.empty()) {
        return std::nullopt;
    }
    Line& line = *waiter.line;
    line.out.erase(waiter.rank);
    line.tenant->promised.add(as_amounts(line.least), -1);
    set_waiting(line, waiter.rank, true);
    needs_scan_ = true;
    scan_at_ = {};
    return attempt.mapped();
}

std::vector<JobQueue::EvalPtr> JobQueue::take_ready(Instant now) {
    if (retry_held_at_ <= now) {
        retry_held_at_ = Instant::max();
        holds_changed();
    }
    if (retry_round_at_ <= now) {
        retry_closed_lines(now);
    } else if (needs_scan_ && lines_.size() <= kLinesAlwaysChecked) {
        check_invariants();
    }
    if (lines_.empty() || snapshot_.scheduler_config().pause_eval_broker) {
        // Resuming the broker is a change of the settings.
        needs_scan_ = false;
    }
    if (!needs_scan_ || scan_at_ > now) {
        return std::exchange(ready_, {});
    }
    std::size_t active = 0;
    Instant next_timeout = now + kAttemptTimeout;
    for (const auto& [id, attempt] : attempts_) {
        if (attempt.since + kAttemptTimeout > now) {
            ++active;
            next_timeout = std::min(next_timeout, attempt.since + kAttemptTimeout);
        }
    }
    std::optional<Scan> scan;
    const std::size_t window = std::clamp<std::size_t>(successes_, 1, kWindowMax);
    while (active < window && attempts_.size() < kAttemptsMax && !lines_.empty()) {
        if (needs_sweep_ && failures_ < kFailuresPerSweep) {
            needs_sweep_ = false;
            for (auto& [name, tenant] : tenants_) {
                tenant.cursor = QueueRank{.urgency = INT64_MIN};
            }
        }
        if (!scan) {
            scan = begin_scan();
        }
        Line* line = best_open_line(*scan);
        if (line == nullptr) {
            // An attempt that comes back continues the sweep.
            needs_scan_ = needs_sweep_;
            if (attempts_.empty()) {
                end_sweep(now);
            } else if (active == 0) {
                failures_ = 0;
            } else {
                scan_at_ = needs_sweep_ ? next_timeout : Instant{};
            }
            return std::exchange(ready_, {});
        }
        if (active > 0 && !line->out.empty() && takes_named_resources(line->groups)) {
            break;
        }
        const std::size_t before = attempts_.size();
        hand_out(*line, now);
        if (attempts_.size() == before) {
            // The line is gone, and the scan may refer to its job.
            scan.reset();
        }
        active += attempts_.size() - before;
    }
    scan_at_ = next_timeout;
    return std::exchange(ready_, {});
}

// ---- passes

void JobQueue::note_lines_ahead(
    const model::Job& job, const model::Evaluation& eval, sched::Turn& turn
) const {
    const auto wait_in = [&turn](const Line& line, GroupList groups) {
        for (std::size_t i = 0; i < std::min(line.reasons.size(), groups.size()); ++i) {
            turn.behind.try_emplace(groups[i]->name, line.reasons[i]);
            turn.quota = line.quota;
        }
    };
    // An array's own pass must not hand the capacity of a finished item to the next one.
    if (const auto own = by_job_.find({job.namespace_, job.id}); own != by_job_.end()) {
        const Line& line = *waiters_.at(own->second).line;
        if (eval.triggered_by == "run-step" && !line.is_shared && lines_.size() > 1) {
            wait_in(line, line.groups);
        }
    }
    if (job.task_groups.size() > kGroupsComparedMax) {
        return;
    }
    const QueueRank rank = queue_rank(snapshot_, job, eval);
    const auto compare = [&](GroupList groups) {
        const auto at = lines_.find(shape_key(job, eval.priority, groups));
        if (at != lines_.end() && !at->second.waiting.empty() &&
            *at->second.waiting.begin() < rank &&
            waiters_.at(at->second.waiting.begin()->eval).job->second != job.id &&
            !needs_own_line(snapshot_, job, groups)) {
            wait_in(at->second, groups);
        }
    };
    const std::vector<const model::TaskGroup*> all = waiting_groups(job, {});
    compare(all);
    for (std::size_t i = 0; all.size() > 1 && !job.gang && i < all.size(); ++i) {
        compare(GroupList(all).subspan(i, 1));
    }
}

std::shared_ptr<const sched::Turn> JobQueue::begin_pass(
    const model::Evaluation& eval, Instant now, WallTime wall
) {
    const auto attempt = attempts_.find(eval.id);
    if (attempt != attempts_.end()) {
        attempt->second.stamp = stamp_;
        attempt->second.is_held = false;
    }
    if (eval.type != "batch" || (lines_.empty() && paused_.empty())) {
        return nullptr;
    }
    const auto job = snapshot_.job(eval.namespace_, eval.job_id);
    if (job == nullptr || job->stop) {
        return nullptr;
    }
    std::optional<JobKey> held_by;
    auto turn = turn_for(*job, eval, held_by, now, wall);
    if (attempt != attempts_.end()) {
        // Choosing the reservations may itself have changed them.
        attempt->second.stamp = stamp_;
        attempt->second.is_held = held_by.has_value();
        waiters_.at(eval.id).line->held_by = std::move(held_by);
    }
    return turn;
}

std::shared_ptr<const sched::Turn> JobQueue::turn_for(
    const model::Job& job,
    const model::Evaluation& eval,
    std::optional<JobKey>& held_by,
    Instant now,
    WallTime wall
) {
    sched::Turn turn;
    if (is_paused(job)) {
        const std::string_view constraint = paused_.contains({job.namespace_, job.id})
                                                ? kOwnPauseConstraint
                                                : sched::kPausedConstraint;
        model::AllocMetric& reason = turn.behind[""];
        reason.nodes_evaluated = std::max<std::int64_t>(snapshot_.columns().slot_end(), 1);
        reason.nodes_filtered = reason.nodes_evaluated;
        reason.constraint_filtered[std::string(constraint)] = reason.nodes_filtered;
        return std::make_shared<const sched::Turn>(std::move(turn));
    }
    if (eval.status != model::EvalStatus::Blocked) {
        note_lines_ahead(job, eval, turn);
    }
    if (turn.behind.size() < job.task_groups.size()) {
        held_by = add_reservations(job, eval, turn, now, wall);
    }
    if (turn.behind.empty() && turn.reservations.empty()) {
        return nullptr;
    }
    return std::make_shared<const sched::Turn>(std::move(turn));
}

bool JobQueue::end_pass(const model::Evaluation& eval, const model::Plan& plan) {
    const auto attempt = attempts_.find(eval.id);
    if (attempt == attempts_.end()) {
        return false;
    }
    if (!plan.placements.empty()) {
        attempt->second.has_placed = true;
        count_retried_placement(*waiters_.at(eval.id).line, eval);
    }
    attempt->second.is_held = attempt->second.is_held && may_have_met_reservation(plan);
    const model::Evaluation* stored = snapshot_.eval(eval.id);
    if (attempt->second.has_placed || !plan.is_no_op() || !plan.follow_ups.empty() ||
        stored == nullptr || !plan.eval || plan.eval->status != model::EvalStatus::Blocked ||
        plan.job == nullptr || !has_same_reasons(*stored, *plan.eval)) {
        return false;
    }
    const Waiter& waiter = waiters_.at(eval.id);
    note_reasons(*waiter.line, *plan.job, *plan.eval);
    if (const auto ended = take_back(waiter)) {
        close(*waiter.line, *ended);
    }
    return true;
}

bool JobQueue::lost_conflict(const Uuid& eval_id, Instant now) {
    if (!attempts_.contains(eval_id)) {
        return false;
    }
    const Waiter& waiter = waiters_.at(eval_id);
    Line& line = *waiter.line;
    const bool is_first = line.first() == waiter.rank;
    take_back(waiter);
    successes_ /= 2;
    if (is_first && ++line.conflicts >= kConflictsMax) {
        hold_back(line, now);
    } else if (is_first) {
        // The line may have been closed meanwhile, although other capacity is left for this job.
        force_open(line);
    }
    return true;
}

std::vector<state::Command> JobQueue::tick(Instant now, WallTime wall, Rng& rng) {
    usage_.set_time(wall);
    record_samples(now, wall);
    return gates_.tick(now, wall, rng);
}

Instant JobQueue::next_deadline() const {
    return std::min(
        {needs_scan_ ? scan_at_ : Instant::max(),
         needs_sample_ ? sample_at_ : Instant::max(),
         retry_held_at_,
         retry_round_at_,
         gates_.next_deadline()}
    );
}

}  // namespace nl::server
