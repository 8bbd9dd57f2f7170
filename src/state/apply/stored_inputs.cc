#include "state/apply/stored_inputs.h"

#include <algorithm>

namespace nl::state {
namespace {

std::string_view inputs_id_of(const model::Job& job) {
    return job.task_groups.empty() ? "" : model::stored_inputs_id(job.task_groups.front().each);
}

}  // namespace

Result<void> store_inputs(Applying& a, const model::Job& job, Box<model::StoredInputs> given) {
    const std::string_view id = inputs_id_of(job);
    if (id.empty()) {
        return {};
    }
    InputsTable& table = a.tables().inputs;
    const InputsRow* known = table.find<InputsById>({job.namespace_, job.id, id});
    const model::StoredInputs* inputs = known != nullptr ? &known->inputs : given.get();
    if (inputs == nullptr || inputs->count != job.task_groups.front().count) {
        return fail(
            ErrorCode::InvalidArgument,
            "job \"{}\" names inputs that are not stored: submit it with `job submit -here`",
            job.id
        );
    }
    if (known == nullptr) {
        table.put(
            a.heap(), kNoSlot, InputsRow{job.namespace_, job.id, std::string(id), std::move(*given)}
        );
    }
    return {};
}

bool prune_inputs(Applying& a, std::string_view ns, std::string_view job_id) {
    Tables& tables = a.tables();
    const std::size_t before = tables.inputs.size();
    for (const Slot slot :
         tables.inputs.range<InputsById>({ns, job_id, {}}, {ns, job_id, kLastText}).slots()) {
        const auto names_them = [&](const JobVersionRow& version) {
            return inputs_id_of(*version.job) == tables.inputs.at(slot)->id;
        };
        if (std::ranges::none_of(
                tables.job_versions.range<VersionById>({ns, job_id, 0}, {ns, job_id, UINT64_MAX}),
                names_them
            )) {
            tables.inputs.erase(a.heap(), slot);
        }
    }
    return tables.inputs.size() < before;
}

}  // namespace nl::state
