#include "state/queries/attempts.h"

#include <cstdint>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

namespace nl::state {

std::vector<AllocView> deciding_attempts(const Snapshot& snapshot, const model::Job& job) {
    const auto rank = [](const AllocView& alloc) {
        const bool has_succeeded =
            alloc.client_status() == model::AllocClientStatus::Complete && !alloc.server_terminal();
        return std::pair(has_succeeded, alloc.create_index());
    };
    const bool is_per_node = job.type == "sysbatch" || job.type == "system";
    std::map<std::tuple<std::string_view, std::uint32_t, Uuid>, AllocView> by_instance;
    for (const AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().version != job.version || alloc.job().create_index != job.create_index) {
            continue;
        }
        const auto [known, is_first] = by_instance.try_emplace(
            {alloc.group().name, alloc.name_index(), is_per_node ? alloc.node_id() : Uuid{}}, alloc
        );
        if (!is_first && rank(known->second) < rank(alloc)) {
            known->second = alloc;
        }
    }
    std::vector<AllocView> out;
    out.reserve(by_instance.size());
    for (const auto& [instance, alloc] : by_instance) {
        out.push_back(alloc);
    }
    return out;
}

}  // namespace nl::state
