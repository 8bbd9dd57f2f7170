#include "state/apply/applying.h"

#include "state/apply/disk_records.h"
#include "state/apply/item_records.h"
#include "state/apply/stop_proofs.h"
#include "state/containers/row_of.h"
#include "state/service_watch.h"

#include <fmt/format.h>

namespace nl::state {
namespace {

/// Registering a job changes so many rows or fewer.
constexpr std::size_t kChangesUsual = 8;

}  // namespace

Uuid Applying::id_seed() const {
    Uuid seed;
    for (unsigned i = 0; i < 8; ++i) {
        seed.bytes[i] = static_cast<std::uint8_t>(seed_ >> (8 * i));
        seed.bytes[8 + i] = static_cast<std::uint8_t>(index().value >> (8 * i));
    }
    return seed;
}

void Applying::touch(TableId table) {
    tables_.changed[static_cast<std::size_t>(table)] = index();
}

Change& Applying::note(TableId table, Change::Kind kind) {
    touch(table);
    if (effects_.changes.empty()) {
        effects_.changes.reserve(kChangesUsual);
    }
    Change& change = effects_.changes.emplace_back();
    change.table = table;
    change.kind = kind;
    return change;
}

// ---- nodes

std::uint32_t Applying::word(std::string_view text) {
    const Slot known = tables_.words.slot_of<ByText<WordRow, &WordRow::text>>({text, {}, {}});
    return known != kNoSlot ? known
                            : tables_.words.insert(heap_, row_of(WordRow{std::string(text)}));
}

void Applying::put_node(model::Node node) {
    const Slot known = tables_.nodes.slot_of<NodeById>({node.id});
    const model::Node* old = known == kNoSlot ? nullptr : tables_.nodes.at(known);
    stamp(node, old);

    NodeChange change{.id = node.id};
    change.created = old == nullptr;
    change.before = old != nullptr ? old->status : model::NodeStatus::Initializing;
    change.after = node.status;
    change.drain_changed =
        old != nullptr ? old->drain_strategy != node.drain_strategy : bool(node.drain_strategy);
    change.eligibility_changed =
        old == nullptr || old->scheduling_eligibility != node.scheduling_eligibility;
    change.capacity_changed = old == nullptr || old->computed_class != node.computed_class ||
                              old->planned_drain != node.planned_drain ||
                              old->node_resources != node.node_resources ||
                              old->reserved_resources != node.reserved_resources;
    effects_.nodes.push_back(change);
    note(TableId::Nodes, old == nullptr ? Change::Kind::Create : Change::Kind::Update).id = node.id;

    const Columns::Words words{
        word(node.computed_class),
        word(node.node_class),
        word(node.datacenter),
        word(node.node_pool)
    };
    const Uuid id = node.id;
    if (known != kNoSlot) {
        tables_.columns.set_node(heap_, known, node, words);
        tables_.nodes.replace(heap_, known, row_of(std::move(node)));
        return;
    }
    auto row = row_of(std::move(node));
    const model::Node& stored = *row;
    const Slot slot = tables_.nodes.insert(heap_, std::move(row));
    tables_.columns.set_node(heap_, slot, stored, words);
    // A node that comes back finds the allocations it had.
    const auto owns = [&](const AllocRow& alloc) { return alloc.node->id == id; };
    for (const AllocView alloc : tables_.allocs.owned<AllocByNode>(
             OwnedKey::of(id, Uuid{}), OwnedKey::of(id, kLastUuid), owns
         )) {
        if (alloc.holds_resources()) {
            tables_.columns.use(heap_, slot, alloc.takes(), 1);
        }
    }
}

void Applying::remove_node(const Uuid& id) {
    const Slot slot = tables_.nodes.slot_of<NodeById>({id});
    if (slot == kNoSlot) {
        return;
    }
    prove_failed_allocs_of(*this, id);
    NodeChange change{.id = id};
    change.deleted = true;
    change.before = tables_.nodes.at(slot)->status;
    change.after = model::NodeStatus::Down;
    effects_.nodes.push_back(change);
    note(TableId::Nodes, Change::Kind::Delete).id = id;
    tables_.nodes.erase(heap_, slot);
    tables_.columns.remove_node(heap_, slot);
}

void Applying::ensure_node_pool(std::string_view name) {
    using ByName = ByText<model::NodePool, &model::NodePool::name>;
    if (name.empty() || tables_.node_pools.find<ByName>({name, {}, {}}) != nullptr) {
        return;
    }
    model::NodePool pool;
    pool.name = name;
    stamp(pool, static_cast<const model::NodePool*>(nullptr));
    note(TableId::NodePools, Change::Kind::Create).key = name;
    tables_.node_pools.insert(heap_, row_of(std::move(pool)));
}

// ---- evaluations

void Applying::put_eval(model::Evaluation eval) {
    const Slot known = tables_.evals.slot_of<EvalById>({eval.id});
    const model::Evaluation* old = known == kNoSlot ? nullptr : tables_.evals.at(known);
    if (old != nullptr && old->restart && model::is_terminal(old->status)) {
        // The leader's next step was under way when a user canceled the restart.
        return;
    }
    stamp(eval, old);
    if (old != nullptr) {
        eval.create_time = old->create_time;
    } else if (eval.create_time == 0) {
        eval.create_time = time().unix_ns;
    }
    eval.modify_time = time().unix_ns;

    if (!eval.queued_allocations.empty()) {
        if (model::JobSummary* sums = summary(eval.namespace_, eval.job_id)) {
            for (const auto& [group, queued] : eval.queued_allocations) {
                const auto sum = sums->summary.find(group);
                if (sum != sums->summary.end()) {
                    sum->second.queued = queued;
                }
            }
        }
    }
    Change& change =
        note(TableId::Evals, old == nullptr ? Change::Kind::Create : Change::Kind::Update);
    change.id = eval.id;
    change.namespace_ = eval.namespace_;
    change.job_id = eval.job_id;
    change.deployment_id = eval.deployment_id;
    mark_job(eval.namespace_, eval.job_id);

    const model::Evaluation& stored = tables_.evals.put(heap_, known, std::move(eval));
    if (tells_evals_) {
        effects_.evals.push_back(std::make_shared<const model::Evaluation>(stored));
    }
    if (stored.status == model::EvalStatus::Complete && stored.failed_tg_allocs.empty()) {
        cancel_blocked(stored);
    }
}

void Applying::cancel_blocked(const model::Evaluation& successful) {
    const auto owns = [&](const model::Evaluation& eval) {
        return eval.job_id == successful.job_id && eval.namespace_ == successful.namespace_;
    };
    std::vector<model::Evaluation> cancelled;
    for (const model::Evaluation& eval : tables_.evals.owned<UnfinishedEvalByJob>(
             JobOwnedKey::of(successful.namespace_, successful.job_id, Uuid{}),
             JobOwnedKey::of(successful.namespace_, successful.job_id, kLastUuid),
             owns
         )) {
        if (eval.status == model::EvalStatus::Blocked && eval.id != successful.id) {
            cancelled.push_back(eval);
        }
    }
    for (model::Evaluation& eval : cancelled) {
        eval.status = model::EvalStatus::Canceled;
        eval.status_description = fmt::format("evaluation \"{}\" successful", successful.id);
        put_eval(std::move(eval));
    }
}

void Applying::remove_eval(const Uuid& id) {
    const Slot slot = tables_.evals.slot_of<EvalById>({id});
    if (slot == kNoSlot) {
        return;
    }
    const model::Evaluation& eval = *tables_.evals.at(slot);
    Change& change = note(TableId::Evals, Change::Kind::Delete);
    change.id = id;
    change.namespace_ = eval.namespace_;
    change.job_id = eval.job_id;
    mark_job(eval.namespace_, eval.job_id).eval_deleted = true;
    tables_.evals.erase(heap_, slot);
}

// ---- deployments

model::Deployment* Applying::deployment(const Uuid& id) {
    const auto working = deployments_.find(id);
    if (working != deployments_.end()) {
        return &working->second;
    }
    const model::Deployment* stored = tables_.deployments.find<DeploymentById>({id});
    return stored == nullptr ? nullptr : &deployments_.emplace(id, *stored).first->second;
}

void Applying::put_deployment(model::Deployment deployment) {
    const Uuid id = deployment.id;
    deployments_.insert_or_assign(id, std::move(deployment));
}

void Applying::remove_deployment(const Uuid& id) {
    deployments_.erase(id);
    const Slot slot = tables_.deployments.slot_of<DeploymentById>({id});
    if (slot == kNoSlot) {
        return;
    }
    const model::Deployment& row = *tables_.deployments.at(slot);
    Change& change = note(TableId::Deployments, Change::Kind::Delete);
    change.id = id;
    change.namespace_ = row.namespace_;
    change.job_id = row.job_id;
    tables_.deployments.erase(heap_, slot);
}

void Applying::mark_stable(const model::Deployment& deployment) {
    const JobKey key{deployment.namespace_, deployment.job_id, deployment.job_version};
    const JobVersionRow* row = tables_.job_versions.find<VersionById>(key);
    if (row == nullptr || row->job->stable) {
        return;
    }
    const JobRow* newest = tables_.jobs.find<JobByName>({deployment.namespace_, deployment.job_id});
    const bool is_newest = newest != nullptr && newest->job->version == deployment.job_version;
    model::Job job = is_newest ? *newest->job : *row->job;
    job.stable = true;
    job.modify_index = index();
    put_job_version(
        is_newest ? put_job(std::move(job)) : std::make_shared<const model::Job>(std::move(job))
    );
}

// ---- services

namespace {

void note_service_removed(Change& change, const model::ServiceRegistration& row) {
    change.namespace_ = row.namespace_;
    change.key = row.id;
    change.job_id = row.job_id;
    change.node_id = row.node_id;
    note_service_name(change, row.service_name);
}

}  // namespace

void Applying::remove_services_of_alloc(const Uuid& alloc) {
    for (const Slot slot :
         tables_.services.range<ServiceByAlloc>({alloc, {}}, {alloc, kLastText}).slots()) {
        note_service_removed(
            note(TableId::Services, Change::Kind::Delete), *tables_.services.at(slot)
        );
        tables_.services.erase(heap_, slot);
    }
}

void Applying::remove_services_of_node(const Uuid& node) {
    // Not by their allocations: those that were registered at an agent have none.
    for (const Slot slot :
         tables_.services.range<ServiceByNode>({node, {}}, {node, kLastText}).slots()) {
        note_service_removed(
            note(TableId::Services, Change::Kind::Delete), *tables_.services.at(slot)
        );
        tables_.services.erase(heap_, slot);
    }
}

// ---- the end

void Applying::finish() {
    expire_item_records(*this);
    for (const Uuid& alloc : sticky_allocs_) {
        record_surviving_disk(*this, alloc);
    }
    for (auto& [id, deployment] : deployments_) {
        const Slot slot = tables_.deployments.slot_of<DeploymentById>({id});
        const model::Deployment* old = slot == kNoSlot ? nullptr : tables_.deployments.at(slot);
        if (old != nullptr && *old == deployment) {
            continue;
        }
        stamp(deployment, old);
        if (deployment.create_time == 0) {
            deployment.create_time = time().unix_ns;
        }
        deployment.modify_time = time().unix_ns;
        Change& change = note(
            TableId::Deployments, old == nullptr ? Change::Kind::Create : Change::Kind::Update
        );
        change.id = id;
        change.namespace_ = deployment.namespace_;
        change.job_id = deployment.job_id;
        effects_.deployments.push_back(id);
        if (old == nullptr || old->status != deployment.status) {
            // A job whose deployment goes on is running.
            mark_job(deployment.namespace_, deployment.job_id);
        }
        tables_.deployments.put(heap_, slot, std::move(deployment));
    }
    // Before the summaries: they move the counts of parents.
    for (const auto& [name, mark] : jobs_) {
        set_status(name, mark);
    }
    for (auto& [name, sums] : summaries_) {
        const Slot slot = tables_.job_summaries.slot_of<SummaryById>({name.first, name.second});
        if (slot != kNoSlot && *tables_.job_summaries.at(slot) == sums) {
            continue;
        }
        sums.modify_index = index();
        Change& change = note(
            TableId::JobSummaries, slot == kNoSlot ? Change::Kind::Create : Change::Kind::Update
        );
        change.namespace_ = name.first;
        change.key = name.second;
        change.job_id = name.second;
        tables_.job_summaries.put(heap_, slot, std::move(sums));
    }
    uses_.flush();
}

}  // namespace nl::state
