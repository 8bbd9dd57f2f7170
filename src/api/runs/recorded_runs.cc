#include "api/runs/recorded_runs.h"

#include "api/handling/access.h"
#include "api/runs/held_time.h"
#include "server/runs/job_items.h"

#include <algorithm>
#include <tuple>

namespace nl::api {

void add_recorded_usage(
    const Context& context, const state::VersionOfJob& version, model::JobRun& run
) {
    run.outcome = run.status;
    add_held_time(context, version, run);
    for (const model::ItemRecord& record :
         state::item_records(context.state.tables(), run.namespace_, run.id, version)) {
        run.cpu_time.ns += std::min(record.cpu_time.ns, INT64_MAX - run.cpu_time.ns);
        run.peak_memory_bytes = std::max(run.peak_memory_bytes, record.peak_memory_bytes);
        if (run.status == "failed" && record.alloc_id == run.alloc_id &&
            model::is_failure(record.outcome)) {
            run.outcome = state::outcome_name(record.outcome);
        }
    }
}

std::vector<const model::ItemRecord*> recorded_versions(
    const Context& context, const std::function<bool(const model::ItemGroup&)>& is_wanted
) {
    const auto key_of = [](const model::ItemGroup& group) {
        return std::tie(group.job_create_index, group.job_version, group.job_id, group.namespace_);
    };
    std::vector<const model::ItemRecord*> out;
    const model::ItemGroup* last = nullptr;
    for (const model::ItemRecord& record : state::item_records(context.state)) {
        const model::ItemGroup& group = *record.group;
        if ((last == nullptr || key_of(*last) != key_of(group)) && is_wanted(group) &&
            may_see_records(context, group.namespace_, group.job_create_index)) {
            out.push_back(&record);
        }
        last = &group;
    }
    std::ranges::stable_sort(out, std::greater{}, [](const model::ItemRecord* record) {
        return record->group->submitted;
    });
    return out;
}

model::JobRun recorded_run(const Context& context, const model::ItemGroup& group) {
    const state::VersionOfJob version = state::version_of_job(group);
    const server::JobItems items = server::recorded_items(
        context.state, group.namespace_, group.job_id, version, server::ListedItems::Failed
    );
    model::JobRun run;
    run.id = group.job_id;
    run.namespace_ = group.namespace_;
    run.parent_id = group.parent_id;
    run.job_version = group.job_version;
    run.status = items.status;
    run.submit_time = group.submitted.unix_ns;
    run.submitter = group.submitter;
    run.submitter_name = group.submitter_name;
    for (const model::ItemRecord& record :
         state::item_records(context.state.tables(), group.namespace_, group.job_id, version)) {
        ++run.allocs;
        run.failed_allocs += model::is_failure(record.outcome) ? 1 : 0;
        if (!record.started.is_zero() &&
            (run.start_time == 0 || record.started.unix_ns < run.start_time)) {
            run.start_time = record.started.unix_ns;
        }
        if (record.ended.unix_ns >= run.end_time) {
            run.end_time = record.ended.unix_ns;
            run.alloc_id = record.alloc_id;
            run.exit_code = record.exit_code;
        }
    }
    if (run.status == "failed" && !items.items.empty()) {
        run.alloc_id = items.items.back().alloc_id;
        run.exit_code = items.items.back().exit_code;
    }
    add_recorded_usage(context, version, run);
    return run;
}

bool may_see_records(const Context& context, std::string_view ns, Index job_create_index) {
    if (!caller_of(context).member) {
        return true;
    }
    const model::Namespace* own = context.state.namespace_(ns);
    return own != nullptr && own->create_index < job_create_index;
}

}  // namespace nl::api
