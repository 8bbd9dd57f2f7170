#include "release/values.h"

#include "compose/env_secrets.h"
#include "expr/capture_adapter.h"
#include "release/import_record.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace nl::release {
namespace {

/// Returns the names that a service has no value for, and that a stored item could fill.
std::set<std::string> unfilled_names(const OverrideFacts& facts, const StringMap& stored) {
    std::set<std::string> out = facts.service.variable_names;
    for (const auto& [name, value] : facts.next.literals) {
        if (value.empty()) {
            out.insert(name);
        }
    }
    if (facts.service.has_env_file) {
        out.merge(added_items(stored));
    }
    // A template cannot spell other items.
    std::erase_if(out, [](const std::string& name) {
        return !expr::contains_match(name, R"(\A[A-Za-z_]\w*\z)");
    });
    return out;
}

}  // namespace

Result<ValuePlan> plan_values(
    const std::string& job, const StringMap& stored, const LocalValues& local, bool is_new_job
) {
    std::vector<std::string> conflicts;
    ValuePlan out{.before = stored, .after = stored};
    StringMap record = read_import_record(stored);
    if (record.empty() && !is_new_job) {
        // Earlier releases did not record which values they imported, and which a user set. No task
        // has received the unused ones so far.
        for (const auto& [name, value] : stored) {
            record[name] = "";
        }
    }
    for (const std::string& name : local.declared) {
        record.try_emplace(name);
    }
    for (const auto& [name, value] : local.items) {
        const std::string last = std::exchange(record[name], hash_of_value(value));
        const auto current = stored.find(name);
        const bool exists = current != stored.end();
        const std::string latest_key = name + kLatestImport;
        const std::string latest = record.contains(latest_key) ? record.at(latest_key) : "";
        if (latest != record[name]) {
            record.erase(latest_key);
        }
        if (last == record[name] || (exists && current->second == value)) {
            continue;
        }
        if (exists && last.empty()) {
            out.kept.push_back(name);
            continue;
        }
        if (exists && hash_of_value(current->second) != last) {
            if (local.defaulted.contains(name)) {
                continue;
            }
            // A `var set` that only undid a rollback brought no new value.
            if (hash_of_value(current->second) != latest) {
                conflicts.push_back(name);
            }
        }
        if (!last.empty()) {
            out.replaced.insert(name);
            record[latest_key] = hash_of_value(value);
        }
        supersede_user_value(record, name);
        out.after[name] = value;
        out.stored.push_back(name);
    }
    std::erase_if(record, [&](const auto& entry) {
        const std::size_t mark = entry.first.find(kBuiltFrom);
        return mark != std::string::npos && local.items.contains(entry.first.substr(0, mark));
    });
    for (const auto& [item, sources] : local.sources) {
        for (const auto& [name, value] : sources) {
            if (name != item && local.items.contains(item)) {
                record[item + kBuiltFrom + name] = hash_of_value(value);
            }
        }
    }
    for (const auto& [name, value] : stored) {
        const bool is_users =
            !record.contains(name) ||
            (local.items.contains(name) && local.items.at(name) != out.after.at(name));
        if (is_new_job && is_users && name != compose::kImportedItems &&
            std::ranges::count(out.kept, name) == 0) {
            out.inherited.push_back(name);
        }
    }
    if (!conflicts.empty()) {
        return fail(
            ErrorCode::Conflict,
            "var set and this checkout have given {0} different new values. To keep the cluster's, "
            "undo the local change, or copy the value from: nomad-lite var get nomad/jobs/{1}\nTo "
            "use the local one, store it first: nomad-lite var set nomad/jobs/{1} {2}=VALUE",
            fmt::join(conflicts, ", "),
            job,
            conflicts.front()
        );
    }
    record[compose::kImportedItems] = "";
    out.after[compose::kImportedItems] = write_import_record(record);
    return out;
}

std::vector<std::string> outdated_item_warnings(const std::string& job, const StringMap& stored) {
    const StringMap record = read_import_record(stored);
    const auto is_as_imported = [&](const std::string& item) {
        return record.contains(item) && record.at(item) == hash_of_value(stored.at(item));
    };
    Map<std::vector<std::string>> outdated;
    for (const auto& [entry, used] : record) {
        const std::size_t mark = entry.find(kBuiltFrom);
        if (mark == std::string::npos) {
            continue;
        }
        const std::string item = entry.substr(0, mark);
        const std::string name = entry.substr(mark + 1);
        if (stored.contains(item) && is_as_imported(item) && stored.contains(name) &&
            !is_as_imported(name) && hash_of_value(stored.at(name)) != used) {
            outdated[name].push_back(item);
        }
    }
    std::vector<std::string> out;
    for (const auto& [name, items] : outdated) {
        out.push_back(fmt::format(
            "{0} {1} built from {2}, and still {3} its old value. Give {2} the new value in .env "
            "and deploy, or run: nomad-lite var set nomad/jobs/{4} {5}=VALUE",
            fmt::join(items, ", "),
            items.size() == 1 ? "was" : "were",
            name,
            items.size() == 1 ? "has" : "have",
            job,
            fmt::join(items, "=VALUE ")
        ));
    }
    return out;
}

StringMap rebuilt_items(const StringMap& stored, const StringMap& changes) {
    StringMap out;
    for (const auto& entry : read_import_record(stored)) {
        const std::size_t mark = entry.first.find(kBuiltFrom);
        const std::string item = entry.first.substr(0, mark);
        const std::string name = mark == std::string::npos ? "" : entry.first.substr(mark + 1);
        if (!changes.contains(name) || changes.contains(item) || !stored.contains(name) ||
            !stored.contains(item)) {
            continue;
        }
        const std::string& old = stored.at(name);
        std::string value = out.contains(item) ? out.at(item) : stored.at(item);
        if (const std::size_t at = value.find(old);
            at != std::string::npos && at == value.rfind(old) && old != changes.at(name)) {
            out[item] = value.replace(at, old.size(), changes.at(name));
        }
    }
    return out;
}

std::set<std::string> added_items(const StringMap& stored) {
    const StringMap record = read_import_record(stored);
    std::set<std::string> out;
    for (const auto& [name, value] : stored) {
        if (!record.contains(name)) {
            out.insert(name);
        }
    }
    return out;
}

std::string import_record_without(const std::string& record, const std::set<std::string>& names) {
    StringMap entries = read_import_record({{compose::kImportedItems, record}});
    const auto erased =
        std::erase_if(entries, [&](const auto& entry) { return names.contains(entry.first); });
    return erased > 0 ? write_import_record(entries) : record;
}

StringMap plan_overrides(
    const OverrideFacts& facts, const StringMap& stored, const std::set<std::string>& declared
) {
    const StringMap record = read_import_record(stored);
    const auto was_changed = [&](const std::string& item) {
        const auto imported = record.find(item);
        return stored.contains(item) && imported != record.end() && !imported->second.empty() &&
               imported->second != hash_of_value(stored.at(item));
    };
    // An entry stays after `var unset`, because removing it would only restart the service again.
    StringMap out = facts.running.overrides;
    for (const auto& [name, item] : facts.running.templated) {
        if (was_changed(item)) {
            out[name] = item;
        }
    }
    // Releases before the record imported values too, so an item may be a leftover of theirs.
    const bool knows_added_items = !record.empty() || facts.running.templated.empty();
    const bool passes_added_items = facts.next.gets_added_items && !record.empty();
    for (const std::string& name : unfilled_names(facts, stored)) {
        const bool was_added = knows_added_items && stored.contains(name) && !record.contains(name);
        // A declared item has the value of another service.
        if (!declared.contains(name) && (was_changed(name) || (was_added && !passes_added_items))) {
            out.try_emplace(name, name);
        }
    }
    const compose::ServiceSettings& service = facts.service;
    std::erase_if(out, [&](const auto& entry) {
        const std::string& name = entry.first;
        const bool accepts = service.variable_names.contains(name) ||
                             (service.has_env_file && !service.literal_names.contains(name));
        return !accepts || facts.next.templated.contains(name);
    });
    return out;
}

}  // namespace nl::release
