#include "release/version_values.h"

#include "compose/env_secrets.h"
#include "expr/capture_adapter.h"
#include "release/import_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>

namespace nl::release {
namespace {

std::string entry_or_empty(const StringMap& map, const std::string& key) {
    const auto found = map.find(key);
    return found == map.end() ? "" : found->second;
}

/// Returns what identifies the last `var set` of `item`; empty if there was none.
std::string last_user_change(const StringMap& record, const std::string& item) {
    const std::string mark = entry_or_empty(record, item + kSetByUser);
    return mark.starts_with(kSuperseded) ? mark.substr(1) : mark;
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

/// A secret that a Compose file declares becomes a template with nothing but that item.
bool is_secret_file(const model::Job& job, const std::string& item) {
    const std::string end = "}}{{ ." + item + " }}{{ end }}";
    return std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
        return std::ranges::any_of(group.tasks, [&](const model::Task& task) {
            return std::ranges::any_of(task.templates, [&](const model::Template& one) {
                return one.dest_path.starts_with("secrets/") && one.embedded_tmpl.ends_with(end);
            });
        });
    });
}

/// Returns what the settings of one service share, such as SMTP_ or PG.
std::string service_prefix(const std::string& name) {
    return expr::first_capture(name, "^(PG|[^_]*_)");
}

/// Returns the part of a value that can be a credential. Numbers, switches and addresses have none,
/// unless the name's last word says so: TOKEN_TTL is a setting, but API_TOKEN is not.
std::string credential_in(const std::string& name, const std::string& value) {
    if (const std::string login = expr::first_capture(value, R"(^[^/]*://([^/?]*:.*)@)");
        !login.empty()) {
        const std::string query = expr::first_capture(value, R"((\?.*))");
        return compose::looks_secret(query, "") ? login + query : login;
    }
    const bool is_setting =
        !compose::looks_secret(name.substr(name.rfind('_') + 1), "") &&
        expr::contains_match(value, R"((?i)^(\d{1,6}[smhd]?|true|false|https?://[^?@]*)$)");
    return !is_setting && compose::looks_secret(name, value) ? value : "";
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
            // The web interface changes a value without a mark, and old records have none.
            const bool has_live_mark = !mark.empty() && !mark.starts_with(kSuperseded);
            if (!mark.starts_with(hash) && (hash != imported || has_live_mark)) {
                record[mark_key] = fmt::format("{}.{}", hash, stored.index);
            }
            const std::string change = last_user_change(record, name);
            if (hash != imported ||
                (!change.empty() && change != last_user_change(set_record, name))) {
                continue;
            }
        } else if (!imported.empty() && set.index < stored.index) {
            // `var unset` has removed the item since.
            continue;
        }
        out[name] = value;
        record[name] = hash_of_value(value);
        if (!entry_or_empty(record, mark_key).starts_with(record[name])) {
            supersede_user_value(record, name);
        }
        copy_sources(set_record, name, record);
    }
    out[compose::kImportedItems] = write_import_record(record);
    return out;
}

std::string record_with_user_values(
    const std::string& record, const StringMap& values, std::int64_t job_index
) {
    StringMap entries = read_import_record({{compose::kImportedItems, record}});
    bool is_changed = false;
    for (const auto& [name, value] : values) {
        const std::string imported = entry_or_empty(entries, name);
        const std::string hash = hash_of_value(value);
        const bool is_overriding =
            hash != imported && entry_or_empty(entries, name + kSetByUser).starts_with(hash);
        if (!imported.empty() && !is_overriding) {
            entries[name + kSetByUser] = fmt::format("{}.{}", hash, job_index);
            is_changed = true;
        }
    }
    return is_changed ? write_import_record(entries) : record;
}

bool has_user_value(const StringMap& stored, const std::string& name) {
    return stored.contains(name) && last_user_change(read_import_record(stored), name)
                                        .starts_with(hash_of_value(stored.at(name)));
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

std::vector<std::string> changed_secrets(
    const StringMap& current, const StringMap& earlier, const model::Job& job
) {
    std::vector<std::string> names = differing_items(current, earlier);
    std::erase_if(names, [&](const std::string& name) {
        return !current.contains(name) || !earlier.contains(name);
    });
    const auto is_rotated = [&](const std::string& name) {
        return is_secret_file(job, name) ||
               credential_in(name, current.at(name)) != credential_in(name, earlier.at(name));
    };
    std::set<std::string> logins;
    for (const std::string& name : names | std::views::filter(is_rotated)) {
        logins.insert(service_prefix(name));
    }
    // A password is of no use with another account.
    const auto stays = [&](const std::string& name) {
        return is_rotated(name) ||
               (logins.contains(service_prefix(name)) &&
                expr::contains_match(name, "(USER|USERNAME|LOGIN|ID|HOST|PORT)$"));
    };
    return {std::from_range, names | std::views::filter(stays)};
}

StringMap with_current_items(
    StringMap earlier, const StringMap& current, const std::vector<std::string>& names
) {
    StringMap record = read_import_record(earlier);
    const StringMap current_record = read_import_record(current);
    for (const std::string& name : names) {
        earlier[name] = current.at(name);
        for (const std::string& key : {name, name + kSetByUser}) {
            record.erase(key);
            if (current_record.contains(key)) {
                record[key] = current_record.at(key);
            }
        }
        copy_sources(current_record, name, record);
    }
    earlier[compose::kImportedItems] = write_import_record(record);
    return earlier;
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
            // The value counts as imported, or it would override the new version's.
            record[name] = out.contains(name) ? hash_of_value(out.at(name)) : earlier.at(name);
        }
        copy_sources(earlier, name, record);
    }
    out[compose::kImportedItems] = write_import_record(record);
    return out;
}

}  // namespace nl::release
