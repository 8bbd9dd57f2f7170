#include "release/version_values.h"

#include "compose/env_secrets.h"
#include "release/import_record.h"

#include <fmt/format.h>

#include <set>

namespace nl::release {
namespace {

/// The record's entry "ITEM!" says that `var set` stored the item's value: it has the value's hash,
/// a period and an index. If an import then adopts that value, the entry keeps the versions from
/// before the adoption from replacing it. Earlier releases keep the entry, too.
constexpr char kSetByUser = '!';

std::string entry_or_empty(const StringMap& map, const std::string& key) {
    const auto found = map.find(key);
    return found == map.end() ? "" : found->second;
}

/// Replaces the entries about the values from which `item` was built.
void copy_sources(const StringMap& from, const std::string& item, StringMap& to) {
    const std::string prefix = item + kBuiltFrom;
    for (auto at = to.lower_bound(prefix); at != to.end() && at->first.starts_with(prefix);) {
        at = to.erase(at);
    }
    for (auto at = from.lower_bound(prefix); at != from.end() && at->first.starts_with(prefix);
         ++at) {
        to.insert(*at);
    }
}

}  // namespace

StringMap items_for_version(const IndexedItems& stored, const IndexedItems& set) {
    // The user has replaced the whole variable.
    if (!has_import_record(stored.items)) {
        return stored.items;
    }
    StringMap out = stored.items;
    StringMap record = read_import_record(stored.items);
    const StringMap set_record = read_import_record(set.items);
    for (const auto& [name, value] : set.items) {
        if (entry_or_empty(set_record, name).empty()) {
            continue;
        }
        const std::string imported = entry_or_empty(record, name);
        const std::string mark_key = name + kSetByUser;
        if (const auto current = out.find(name); current != out.end()) {
            const std::string hash = hash_of_value(current->second);
            const std::string mark = entry_or_empty(record, mark_key);
            const bool is_marked = mark.starts_with(hash);
            if (hash != imported && !is_marked) {
                record[mark_key] = fmt::format("{}.{}", hash, stored.index);
            }
            if (hash != imported || (is_marked && mark != entry_or_empty(set_record, mark_key))) {
                continue;
            }
        } else if (!imported.empty() && set.index < stored.index) {
            // `var unset` has removed the item since.
            continue;
        }
        out[name] = value;
        record[name] = hash_of_value(value);
        if (!entry_or_empty(record, mark_key).starts_with(record[name])) {
            record.erase(mark_key);
        }
        copy_sources(set_record, name, record);
    }
    out[compose::kImportedItems] = write_import_record(record);
    return out;
}

std::vector<std::string> differing_items(const StringMap& one, const StringMap& other) {
    std::set<std::string> names;
    for (const auto& [from, to] : {std::pair(&one, &other), std::pair(&other, &one)}) {
        for (const auto& [name, value] : *from) {
            if (const auto same = to->find(name); same == to->end() || same->second != value) {
                names.insert(name);
            }
        }
    }
    names.erase(compose::kImportedItems);
    return {names.begin(), names.end()};
}

bool has_import_record(const StringMap& stored) {
    return !read_import_record(stored).empty();
}

StringMap items_before_release(const ValuePlan& plan) {
    StringMap out = plan.before;
    StringMap record = read_import_record(plan.after);
    const StringMap earlier = read_import_record(plan.before);
    for (const std::string& name : plan.stored) {
        record.erase(name);
        if (earlier.contains(name)) {
            record[name] = earlier.at(name);
        }
        copy_sources(earlier, name, record);
    }
    out[compose::kImportedItems] = write_import_record(record);
    return out;
}

}  // namespace nl::release
