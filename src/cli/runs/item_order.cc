#include "cli/runs/item_order.h"

#include "model/runs/submitted.h"

namespace nl::cli {

Result<ItemOrder> read_item_order(Api& api, const std::string& id) {
    ItemOrder out;
    NL_TRY(const Value spec, api.find_if_allowed({"job", id}));
    const Doc job(spec);
    const bool is_submitted = !job["Meta"][model::kSubmittedMeta].is_null();
    const bool is_array = !job["TaskGroups"].at(0)["Each"].is_null();
    if (job["TaskGroups"].list().size() != 1 || (!is_submitted && !is_array)) {
        return out;
    }
    NL_TRY(const Value items, api.find_if_allowed({"job", id, "items"}));
    NL_TRY(const Value allocs, api.find_if_allowed({"job", id, "allocations"}));
    std::map<std::string, Doc> by_name;
    for (const Doc item : Doc(items)["Items"].list()) {
        const std::int64_t index = item["Index"].integer();
        by_name.emplace(fmt::format("{}.{}[{}]", id, item["Group"].text(), index), item);
        // The last attempt is known even after its allocation was garbage-collected.
        out.positions[item["AllocID"].text()] = {index, INT64_MAX};
    }
    for (const Doc alloc : Doc(allocs).list()) {
        const auto found = by_name.find(alloc["Name"].text());
        if (found == by_name.end()) {
            continue;
        }
        const Doc item = found->second;
        out.positions.try_emplace(
            alloc["ID"].text(), item["Index"].integer(), alloc["CreateIndex"].integer()
        );
        if (is_submitted && item["StartTime"].integer() != 0 &&
            alloc["JobVersion"].integer() < item["JobVersion"].integer()) {
            out.replaced.insert(alloc["ID"].text());
        }
    }
    if (!is_array) {
        out.positions.clear();
    }
    return out;
}

}  // namespace nl::cli
