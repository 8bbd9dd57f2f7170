#include "cli/var/compose_items.h"

#include "compose/env_secrets.h"
#include "model/version_values.h"
#include "release/values.h"
#include "release/version_values.h"

#include <fmt/ranges.h>

namespace nl::cli {
namespace {

constexpr std::string_view kJobVariables = "nomad/jobs/";

StringMap item_texts(const Value::Map& items) {
    StringMap out;
    for (const auto& [name, value] : items) {
        out[name] = Doc(value).text();
    }
    return out;
}

}  // namespace

Value::Map with_rebuilt_items(Value::Map wanted, const Value::Map& items) {
    for (const auto& [name, value] :
         release::rebuilt_items(item_texts(items), item_texts(wanted))) {
        wanted[name] = value;
    }
    return wanted;
}

Result<std::string> adopt_unread_items(
    Api& api, const std::string& path, const Value::Map& wanted, Value::Map& items
) {
    const auto record = items.find(compose::kImportedItems);
    if (record == items.end() || !path.starts_with(kJobVariables)) {
        return "";
    }
    NL_TRY(const Value job, api.find_if_allowed({"job", path.substr(kJobVariables.size())}));
    if (job.is_null()) {
        return "";
    }
    std::set<std::string> unread;
    const std::set<std::string> read = release::variable_use_of_job(job).items;
    for (const auto& [name, value] : wanted) {
        if (!read.contains(name) && name != compose::kImportedItems) {
            unread.insert(name);
        }
    }
    record->second = release::import_record_without(Doc(record->second).text(), unread);
    if (!Doc(job)["Meta"][model::kValueSetMeta].is_null()) {
        record->second = release::record_with_user_values(
            Doc(record->second).text(), item_texts(wanted), Doc(job)["JobModifyIndex"].integer()
        );
    }
    bool is_passed_on = false;
    std::set<std::string> waiting;
    for (const Doc group : Doc(job)["TaskGroups"].list()) {
        for (const Value& task : group["Tasks"].list()) {
            const release::EnvironmentUse use = release::environment_of_task(task);
            is_passed_on = is_passed_on || use.gets_added_items;
            for (const std::string& name : unread) {
                if (!use.gets_added_items && use.literals.contains(name) &&
                    use.literals.at(name).empty()) {
                    waiting.insert(name);
                }
            }
        }
    }
    const std::set<std::string>& names = is_passed_on ? waiting : unread;
    return names.empty()
               ? ""
               : fmt::format(
                     "To pass {} to the services that expect it, deploy the project again.",
                     fmt::join(names, ", ")
                 );
}

bool has_same_values(const Value::Map& items, const Value::Map& before) {
    const StringMap now = item_texts(items);
    const StringMap then = item_texts(before);
    return release::differing_items(now, then).empty() &&
           release::added_items(now) == release::added_items(then);
}

void warn_of_outdated_items(
    const Context& context, const std::string& path, const Value::Map& items
) {
    if (!path.starts_with(kJobVariables)) {
        return;
    }
    for (const std::string& warning :
         release::outdated_item_warnings(path.substr(kJobVariables.size()), item_texts(items))) {
        context.warn_last(warning);
    }
}

}  // namespace nl::cli
