// Stores allocations and updates the derived counts in job summaries, deployments and node
// resources.
#include "model/allocation/instance_data.h"
#include "state/apply/applying.h"
#include "state/apply/disk_records.h"
#include "state/apply/item_records.h"

#include <algorithm>
#include <utility>

namespace nl::state {
namespace {

using model::AllocClientStatus;

bool has_health(const AllocRow* row) {
    return row != nullptr && row->deployment_status && row->deployment_status->healthy.has_value();
}

void lower(std::int64_t& count) {
    if (count > 0) {
        --count;
    }
}

}  // namespace

Applying::AllocJob& Applying::alloc_job(const model::Job& job) {
    if (alloc_job_.job != &job) {
        alloc_job_ = {&job, nullptr, nullptr};
    }
    if (alloc_job_.summary == nullptr) {
        alloc_job_.summary = summary(job.namespace_, job.id);
    }
    return alloc_job_;
}

void Applying::expect_allocs(std::size_t count) {
    effects_.changes.reserve(effects_.changes.size() + count);
    effects_.allocs.reserve(effects_.allocs.size() + count);
}

Ref<NodeTag> Applying::node_tag(const Uuid& id) {
    const auto owns = [&](const AllocRow& alloc) { return alloc.node->id == id; };
    const auto allocs = tables_.allocs.owned<AllocByNode>(
        OwnedKey::of(id, Uuid{}), OwnedKey::of(id, kLastUuid), owns
    );
    const model::Node* node = tables_.nodes.find<NodeById>({id});
    if (!allocs.empty()) {
        const Ref<NodeTag>& tag = (*allocs.begin()).row().node;
        if (node == nullptr || node->name == tag->name) {
            return tag;
        }
    }
    return node == nullptr ? Ref<NodeTag>() : Ref<NodeTag>::of(NodeTag{node->id, node->name});
}

void Applying::note_alloc(const AllocRow& row, Change::Kind kind) {
    Change& change = note(TableId::Allocs, kind);
    change.id = row.id;
    const Origin& origin = *row.origin;
    change.namespace_ = origin.share->job->namespace_;
    change.job_id = origin.share->job->id;
    change.node_id = row.node->id;
    change.deployment_id = origin.deployment_id;
    change.eval_id = origin.eval_id;
}

void Applying::put_alloc(AllocRow row, bool server_side) {
    const Slot known = tables_.allocs.slot_of<AllocById>({row.id});
    const AllocRow* old = known == kNoSlot ? nullptr : tables_.allocs.at(known);
    row.modify_index = index();
    if (server_side) {
        row.alloc_modify_index = index();
        row.modify_time = time().unix_ns;
    }
    note_alloc(row, old == nullptr ? Change::Kind::Create : Change::Kind::Update);

    const AllocView view(row);
    AllocChange change{
        .id = row.id, .node_id = row.node->id, .deployment_id = view.deployment_id()
    };
    change.unhealthy = !view.healthy().value_or(true);
    change.created = old == nullptr;
    change.for_node = server_side;
    change.before = old != nullptr ? old->client : AllocClientStatus::Pending;
    change.after = row.client;
    change.is_terminal = view.terminal();
    change.freed = old != nullptr && AllocView(*old).holds_resources() && !view.holds_resources();
    const auto& rollout = view.details().rollout;
    if (rollout) {
        const auto* before = old != nullptr ? AllocView(*old).details().rollout.get() : nullptr;
        change.waits_for_turn = !rollout->waiting.is_zero();
        change.rollout_failed = !rollout->taken.is_zero() && model::has_failed(*rollout) &&
                                (before == nullptr || !model::has_failed(*before));
    }
    effects_.allocs.push_back(change);

    count_in_summary(old, row);
    count_in_deployment(old, row);
    take_from_node(old, &row);
    if (old == nullptr || old->client != row.client) {
        AllocJob& job = alloc_job(view.job());
        if (job.mark == nullptr) {
            job.mark = &mark_job(view.namespace_(), view.job_id());
        }
        if (view.client_terminal()) {
            remove_services_of_alloc(row.id);
        }
    }
    if (model::has_sticky_disk(view.group())) {
        record_disk_of(*this, old, view);
        sticky_allocs_.push_back(row.id);
    }
    record_item(*this, old, view);
    tables_.allocs.put(heap_, known, std::move(row));
}

void Applying::remove_alloc(const Uuid& id) {
    const Slot slot = tables_.allocs.slot_of<AllocById>({id});
    if (slot == kNoSlot) {
        return;
    }
    const AllocRow& row = *tables_.allocs.at(slot);
    const AllocView view(row);
    note_alloc(row, Change::Kind::Delete);
    AllocChange change{.id = id, .node_id = row.node->id, .deployment_id = view.deployment_id()};
    change.deleted = true;
    change.for_node = true;
    change.before = row.client;
    change.after = row.client;
    change.is_terminal = true;
    change.freed = view.holds_resources();
    effects_.allocs.push_back(change);
    take_from_node(&row, nullptr);
    // Only a non-terminal allocation is removed from the counts.
    model::JobSummary* sums =
        view.client_terminal() ? nullptr : summary(view.namespace_(), view.job_id());
    if (sums != nullptr && sums->create_index == view.job().create_index) {
        const auto found = sums->summary.find(view.task_group());
        if (found != sums->summary.end()) {
            lower(
                row.client == AllocClientStatus::Pending   ? found->second.starting
                : row.client == AllocClientStatus::Running ? found->second.running
                                                           : found->second.unknown
            );
        }
    }
    mark_job(view.namespace_(), view.job_id()).eval_deleted = true;
    if (model::has_sticky_disk(view.group())) {
        record_collected_owner(*this, view);
    }
    tables_.allocs.erase(heap_, slot);
}

void Applying::take_from_node(const AllocRow* before, const AllocRow* after) {
    const bool did = before != nullptr && AllocView(*before).holds_resources();
    const bool does = after != nullptr && AllocView(*after).holds_resources();
    if (!did && !does) {
        return;
    }
    const ResourceSum took = did ? AllocView(*before).takes() : ResourceSum{};
    const ResourceSum takes = does ? AllocView(*after).takes() : ResourceSum{};
    if (did && does && took == takes) {
        return;
    }
    if (did) {
        uses_.alloc(AllocView(*before), -1);
    }
    if (does) {
        uses_.alloc(AllocView(*after), 1);
    }
    const Uuid& node = (after != nullptr ? after : before)->node->id;
    const Slot slot = tables_.nodes.slot_of<NodeById>({node});
    if (slot == kNoSlot) {
        return;
    }
    if (did) {
        tables_.columns.use(heap_, slot, took, -1);
    }
    if (does) {
        tables_.columns.use(heap_, slot, takes, 1);
    }
}

void Applying::count_in_summary(const AllocRow* before, const AllocRow& after) {
    if (before != nullptr && before->client == after.client) {
        return;
    }
    const model::Job& job = *after.origin->share->job;
    model::JobSummary* sums = alloc_job(job).summary;
    // Allocations of an earlier job of the same name do not count for this one.
    if (sums == nullptr || sums->create_index != job.create_index) {
        return;
    }
    model::TaskGroupSummary& sum = sums->summary[after.origin->share->task_group().name];
    if (before == nullptr) {
        lower(sum.queued);
    } else {
        switch (before->client) {
            case AllocClientStatus::Pending:
                lower(sum.starting);
                break;
            case AllocClientStatus::Running:
                lower(sum.running);
                break;
            case AllocClientStatus::Lost:
                lower(sum.lost);
                break;
            case AllocClientStatus::Unknown:
                lower(sum.unknown);
                break;
            case AllocClientStatus::Complete:
            case AllocClientStatus::Failed:
                break;
        }
    }
    switch (after.client) {
        case AllocClientStatus::Pending:
            ++sum.starting;
            break;
        case AllocClientStatus::Running:
            ++sum.running;
            break;
        case AllocClientStatus::Complete:
            ++sum.complete;
            break;
        case AllocClientStatus::Failed:
            ++sum.failed;
            break;
        case AllocClientStatus::Lost:
            ++sum.lost;
            break;
        case AllocClientStatus::Unknown:
            ++sum.unknown;
            break;
    }
}

void Applying::count_in_deployment(const AllocRow* before, const AllocRow& after) {
    const Uuid& id = after.origin->deployment_id;
    if (id.is_nil()) {
        return;
    }
    const bool joins = before == nullptr || before->origin->deployment_id != id;
    const bool had = !joins && has_health(before);
    const bool has = has_health(&after);
    const bool was = had && *before->deployment_status->healthy;
    const bool is = has && *after.deployment_status->healthy;
    if (!joins && had == has && was == is) {
        return;
    }
    model::Deployment* const known = deployment(id);
    if (known == nullptr) {
        return;
    }
    model::Deployment& owner = *known;
    const auto found = owner.task_groups.find(after.origin->share->task_group().name);
    if (found == owner.task_groups.end()) {
        return;
    }
    model::DeploymentState& state = found->second;
    if (joins) {
        ++state.placed_allocs;
        if (AllocView(after).canary() &&
            std::ranges::find(state.placed_canaries, after.id) == state.placed_canaries.end()) {
            state.placed_canaries.push_back(after.id);
        }
        if (state.progress_deadline.ns != 0 && state.require_progress_by.is_zero()) {
            state.require_progress_by = time() + state.progress_deadline;
        }
    }
    if (had) {
        lower(was ? state.healthy_allocs : state.unhealthy_allocs);
    }
    if (has) {
        ++(is ? state.healthy_allocs : state.unhealthy_allocs);
    }
    if (has && is && !was && state.progress_deadline.ns != 0) {
        const WallTime by = after.deployment_status->timestamp + state.progress_deadline;
        state.require_progress_by = std::max(state.require_progress_by, by);
    }
}

}  // namespace nl::state
