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
    const auto name_of = [&](const model::JobItem& item, std::int64_t index) {
        return fmt::format("{}.{}[{}]", id, item.group, index);
    };
    std::map<std::string, const model::JobItem*> by_name;
    // An input may have run under another index than it has now.
    std::map<std::pair<std::uint64_t, std::string>, const model::JobItem*> by_latest_run;
    for (const model::JobItem& item : items.items) {
        by_name.emplace(name_of(item, item.index), &item);
        by_latest_run[{item.job_version, name_of(item, item.earlier_index.value_or(item.index))}] =
            &item;
        // The last attempt is known even after its allocation was garbage-collected.
        out.positions[item.alloc_id.str()] = {item.index, INT64_MAX};
    }
    for (const model::AllocListStub& alloc : allocs) {
        const auto latest = by_latest_run.find({alloc.job_version, alloc.name});
        const auto named = by_name.find(alloc.name);
        const model::JobItem* item = latest != by_latest_run.end() ? latest->second
                                     : named != by_name.end()      ? named->second
                                                                   : nullptr;
        if (item != nullptr) {
            out.positions.try_emplace(
                alloc.id.str(), item->index, static_cast<std::int64_t>(alloc.create_index.value)
            );
        }
        if (submission.is_submitted && latest == by_latest_run.end() &&
            alloc.job_version < items.job_version && (item == nullptr || item->start_time != 0)) {
            out.replaced.insert(alloc.id.str());
        }
    }
    if (!submission.is_array) {
        out.positions.clear();
    }
    return out;
}

}  // namespace nl::cli
