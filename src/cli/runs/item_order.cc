#include "cli/runs/item_order.h"

#include "cli/requests/decode.h"
#include "cli/submit/read_submission.h"
#include "model/allocation/alloc_list_stub.h"
#include "model/answers/item_responses.h"

namespace nl::cli {

Result<ItemOrder> read_item_order(Api& api, const std::string& id) {
    ItemOrder out;
    NL_TRY(const Value job, api.find_if_allowed({"job", id}));
    const model::Submission submission = read_submission(job);
    if (Doc(job)["TaskGroups"].list().size() != 1 ||
        (!submission.is_submitted && !submission.is_array)) {
        return out;
    }
    NL_TRY(
        const model::JobItems items,
        decode_response<model::JobItems>(api.find_if_allowed({"job", id, "items"}))
    );
    NL_TRY(
        const auto allocs,
        decode_rows<model::AllocListStub>(api.find_if_allowed({"job", id, "allocations"}))
    );
    std::map<std::string, const model::JobItem*> by_name;
    for (const model::JobItem& item : items.items) {
        by_name.emplace(fmt::format("{}.{}[{}]", id, item.group, item.index), &item);
        // The last attempt is known even after its allocation was garbage-collected.
        out.positions[item.alloc_id.str()] = {item.index, INT64_MAX};
    }
    for (const model::AllocListStub& alloc : allocs) {
        const auto found = by_name.find(alloc.name);
        if (found == by_name.end()) {
            continue;
        }
        const model::JobItem& item = *found->second;
        out.positions.try_emplace(
            alloc.id.str(), item.index, static_cast<std::int64_t>(alloc.create_index.value)
        );
        if (submission.is_submitted && item.start_time != 0 &&
            alloc.job_version < item.job_version) {
            out.replaced.insert(alloc.id.str());
        }
    }
    if (!submission.is_array) {
        out.positions.clear();
    }
    return out;
}

}  // namespace nl::cli
