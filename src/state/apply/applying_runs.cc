// Stores workflow runs, their steps and the steps' output values.
#include "model/runs/steps.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/queries/items.h"

#include <utility>
#include <vector>

namespace nl::state {

void Applying::begin_run(const model::Job& job, bool resumes) {
    const bool is_template =
        job.periodic.has_value() || (job.parameterized_job.has_value() && !job.dispatched);
    if (job.stop || is_template || !model::is_workflow(job) ||
        feature_level(tables_) < kLevelOfRuns) {
        return;
    }
    model::Run run;
    // One command may register many jobs.
    run.id = Uuid::derived(id_seed(), pair_hash(job.namespace_, job.id));
    // The hash has only 32 bits, and a command may register one job twice. Each round tries a new
    // ID, so the number of runs bounds the loop.
    while (tables_.runs.slot_of<RunById>({run.id}) != kNoSlot &&
           feature_level(tables_) >= kLevelOfDistinctRuns) {
        run.id = Uuid::derived(run.id, 0);
    }
    run.namespace_ = job.namespace_;
    run.job_id = job.id;
    run.job_version = job.version;
    run.job_create_index = job.create_index;
    run.began = time();
    run.resumes = resumes || job.type == "service";
    run.steps = static_cast<std::int64_t>(job.task_groups.size());
    std::uint32_t number = 0;
    for (const model::TaskGroup& group : job.task_groups) {
        model::RunStep step;
        step.run_id = run.id;
        step.name = group.name;
        step.number = number++;
        step.count = group.count;
        // An array that an amendment has made a workflow keeps its reused items.
        const auto reused = reused_items(tables_, job, group.name, nullptr);
        step.reused.assign(reused.begin(), reused.end());
        put_run_step(std::move(step));
    }
    put_run(std::move(run));
}

void Applying::put_run(model::Run run) {
    const Slot known = tables_.runs.slot_of<RunById>({run.id});
    stamp(run, known == kNoSlot ? nullptr : tables_.runs.at(known));
    Change& change =
        note(TableId::Runs, known == kNoSlot ? Change::Kind::Create : Change::Kind::Update);
    change.id = run.id;
    change.namespace_ = run.namespace_;
    change.job_id = run.job_id;
    // A job is running while its run is active.
    mark_job(run.namespace_, run.job_id);
    tables_.runs.put(heap_, known, std::move(run));
}

void Applying::put_run_step(model::RunStep step) {
    const Slot known = tables_.run_steps.slot_of<StepByName>({step.run_id, step.name});
    stamp(step, known == kNoSlot ? nullptr : tables_.run_steps.at(known));
    touch(TableId::RunSteps);
    tables_.run_steps.put(heap_, known, std::move(step));
}

void Applying::put_step_values(model::StepValues values) {
    const Slot known =
        tables_.step_values.slot_of<ValuesByCopy>({values.run_id, values.step, values.copy});
    stamp(values, known == kNoSlot ? nullptr : tables_.step_values.at(known));
    touch(TableId::StepValues);
    tables_.step_values.put(heap_, known, std::move(values));
}

void Applying::remove_run(const Uuid& id) {
    const Slot slot = tables_.runs.slot_of<RunById>({id});
    if (slot == kNoSlot) {
        return;
    }
    const model::Run& run = *tables_.runs.at(slot);
    Change& change = note(TableId::Runs, Change::Kind::Delete);
    change.id = id;
    change.namespace_ = run.namespace_;
    change.job_id = run.job_id;
    tables_.runs.erase(heap_, slot);
    for (const Slot step : tables_.run_steps.range<StepByName>({id, {}}, {id, kLastText}).slots()) {
        touch(TableId::RunSteps);
        tables_.run_steps.erase(heap_, step);
    }
    for (const Slot values :
         tables_.step_values.range<ValuesByCopy>({id, {}, 0}, {id, kLastText, 0}).slots()) {
        touch(TableId::StepValues);
        tables_.step_values.erase(heap_, values);
    }
}

bool Applying::has_open_run(const model::Job& job) const {
    if (!model::is_workflow(job)) {
        return false;
    }
    const auto owns = [&](const model::Run& run) {
        return run.job_id == job.id && run.namespace_ == job.namespace_;
    };
    for (const model::Run& run : tables_.runs.owned<RunByJob>(
             JobOwnedKey::of(job.namespace_, job.id, Uuid{}),
             JobOwnedKey::of(job.namespace_, job.id, kLastUuid),
             owns
         )) {
        if (run.state == model::RunState::Running && run.job_create_index == job.create_index) {
            return true;
        }
    }
    return false;
}

}  // namespace nl::state
