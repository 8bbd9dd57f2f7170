#include "cli/runs/item_order.h"

#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/submit/read_submission.h"
#include "model/allocation/alloc_list_stub.h"
#include "model/answers/item_responses.h"
#include "model/runs/item_sequence.h"
#include "model/runs/stored_inputs.h"

namespace nl::cli {

bool ItemOrder::is_replaced(const std::string& alloc) const {
    return replaced.contains(alloc) || (job_version > 0 && !positions.contains(alloc) &&
                                        model::sequence_place(Uuid::parse(alloc).value_or(Uuid{})));
}

Result<ItemOrder> read_item_order(Api& api, const std::string& id, bool only_failed) {
    ItemOrder out;
    NL_TRY(const Value job, api.find_if_allowed({"job", id}));
    const model::Submission submission = read_submission(job);
    if (Doc(job)["TaskGroups"].list().size() != 1 ||
        (!submission.is_submitted && !submission.is_array)) {
        return out;
    }
    NL_TRY(
        const auto allocs,
        decode_rows<model::AllocListStub>(api.find_if_allowed({"job", id, "allocations"}))
    );
    const auto name_of = [&](const model::JobItem& item, std::int64_t index) {
        return fmt::format("{}.{}[{}]", id, item.group, index);
    };
    std::set<std::string> alloc_names;
    for (const model::AllocListStub& alloc : allocs) {
        alloc_names.insert(alloc.name);
    }
    std::map<std::string, model::JobItem> by_name;
    // An input may have run under another index than it has now.
    std::map<std::pair<std::uint64_t, std::string>, model::JobItem> by_latest_run;
    const bool is_large =
        !model::stored_inputs_id(Doc(job)["TaskGroups"].at(0)["Each"].value()).empty();
    const Query query = only_failed && is_large ? Query{{"failed", "true"}} : Query();
    NL_TRY_VOID(visit_item_pages(api, id, query, [&](const model::JobItems& page) {
        out.job_version = page.job_version;
        for (const model::JobItem& item : page.items) {
            if (const std::string name = name_of(item, item.index); alloc_names.contains(name)) {
                by_name.emplace(name, item);
            }
            if (const std::string name = name_of(item, item.earlier_index.value_or(item.index));
                alloc_names.contains(name)) {
                by_latest_run[{item.job_version, name}] = item;
            }
            // The last attempt is known even after its allocation was garbage-collected.
            out.positions[item.alloc_id.str()] = {item.index, INT64_MAX};
        }
    }));
    for (const model::AllocListStub& alloc : allocs) {
        const auto latest = by_latest_run.find({alloc.job_version, alloc.name});
        const auto named = by_name.find(alloc.name);
        const model::JobItem* item = latest != by_latest_run.end() ? &latest->second
                                     : named != by_name.end()      ? &named->second
                                                                   : nullptr;
        if (item != nullptr) {
            out.positions.try_emplace(
                alloc.id.str(), item->index, static_cast<std::int64_t>(alloc.create_index.value)
            );
        }
        if (submission.is_submitted && latest == by_latest_run.end() &&
            alloc.job_version < out.job_version && (item == nullptr || item->start_time != 0)) {
            out.replaced.insert(alloc.id.str());
        }
    }
    if (!submission.is_array) {
        out.positions.clear();
    }
    return out;
}

}  // namespace nl::cli
