#include "cli/deploy/imported_values.h"

#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "cli/var/var.h"
#include "compose/env_secrets.h"
#include "io/files.h"
#include "model/deploy_marks.h"
#include "model/version_values.h"
#include "release/job_outline.h"
#include "release/version_values.h"

#include <algorithm>
#include <filesystem>
#include <ranges>

namespace nl::cli {
namespace {

using model::kValuesMeta;

void print_import_report(
    const Context& context, const std::string& job, const ValueImport& report
) {
    if (!report.stored.empty()) {
        print_progress(
            context,
            fmt::format(
                "Stored {} in the variable nomad/jobs/{}.", fmt::join(report.stored, ", "), job
            )
        );
    }
    if (!report.inherited.empty()) {
        context.warn_last(fmt::format(
            "This new job gets {0} from var set, perhaps from an earlier job of its name, and not "
            "from the project. To review the values: nomad-lite var get nomad/jobs/{1}",
            fmt::join(report.inherited, ", "),
            job
        ));
    }
    for (const std::string& name : report.kept) {
        context.warn_last(fmt::format(
            "{0} keeps its stored value, which differs from the local one and may come from var "
            "set. Later local changes apply. To change it now: nomad-lite var set nomad/jobs/{1} "
            "{0}=...",
            name,
            job
        ));
    }
    for (const std::string& warning : release::outdated_item_warnings(job, report.after)) {
        context.warn_last(warning);
    }
}

/// Returns the names in the marks of the versions after `target`, which has no value set.
std::set<std::string> values_marked_since(const Value::List& versions, Doc target) {
    const auto marks_of = [](Doc one) {
        StringMap out;
        for (const Doc task : tasks_of_job(one)) {
            out[task["Name"].text()] = task["Meta"][kValuesMeta].text();
        }
        return out;
    };
    StringMap old_marks = marks_of(target);
    std::set<std::string> names;
    for (const Doc newer : versions) {
        if (newer["Version"].integer() <= target["Version"].integer()) {
            break;
        }
        for (const auto& [task, mark] : marks_of(newer)) {
            if (!mark.empty() && mark != old_marks[task]) {
                const auto words = strings::split(mark, " ");
                for (const std::string_view name : words | std::views::drop(1)) {
                    names.emplace(name);
                }
            }
        }
    }
    return names;
}

/// Returns null if `version` has no values of its own, or the token may not compare them.
Result<Value> value_changes_of(Api& api, Doc version) {
    return has_value_set(version) ? api.find_if_allowed(
                                        {"job", version["ID"].text(), "value-changes"},
                                        {{"version", version["Version"].integer_text()}}
                                    )
                                  : Value();
}

std::set<std::string> restored_names(Doc changes, RevertedValues values) {
    std::set<std::string> out;
    for (const Value& name : changes["Changed"].list()) {
        const bool is_secret = std::ranges::contains(changes["Secrets"].list(), name);
        if (values == RevertedValues::Restored || (values != RevertedValues::Kept && !is_secret)) {
            out.insert(Doc(name).text());
        }
    }
    return out;
}

}  // namespace

Result<StringMap> read_local_values(
    const std::string& directory,
    const std::vector<compose::Secret>& secrets,
    const std::set<std::string>& read_items
) {
    StringMap out;
    for (const compose::Secret& secret : secrets) {
        const std::string file = (std::filesystem::path(directory) / secret.file).string();
        if (!read_items.contains(secret.item)) {
            continue;
        }
        if (secret.value) {
            out[secret.item] = secret.value.value_or("");
        } else if (!secret.file.empty() && io::exists(file)) {
            NL_TRY_OR(
                out[secret.item], io::read_file(file), "cannot read the secret {}", secret.file
            );
        }
    }
    return out;
}

Result<ValueImport> import_values(
    const Context& context,
    Api& api,
    const std::string& job,
    const LocalValues& local,
    Doc registered
) {
    NL_TRY(
        const Value support,
        registered.is_null() ? Value() : api.find_if_allowed({"job", job, "value-changes"})
    );
    Result<release::ValuePlan> plan;
    bool is_staged = false;
    const auto index = update_variable(api, "nomad/jobs/" + job, [&](const StringMap& items) {
        plan = release::plan_values(job, items, local, registered.is_null());
        is_staged = Doc(support)["Supported"].flag() && release::has_import_record(items);
        return !plan ? items : is_staged ? release::items_before_release(*plan) : plan->after;
    });
    NL_TRY_VOID(plan);
    const ValueImport out{
        std::move(*plan),
        std::max(index.value_or(0), registered["JobModifyIndex"].integer()),
        is_staged
    };
    // A token that may only read the variable can deploy as long as no value changes.
    if (!index && (out.after.empty() || !out.stored.empty())) {
        return std::unexpected(index.error());
    }
    print_import_report(context, job, out);
    return out;
}

void mark_changed_values(Value& job, const ValueImport& values, Doc registered) {
    const std::vector<Doc> earlier = tasks_of_job(registered);
    for (Value* task : mutable_tasks(job)) {
        const auto same = std::ranges::find(earlier, Doc(*task)["Name"].text(), [](Doc one) {
            return one["Name"].text();
        });
        std::string mark = same == earlier.end() ? "" : (*same)["Meta"][kValuesMeta].text();
        const release::VariableUse use = release::variable_use_of_task(*task);
        const bool reads_all = use.reads_optional_variable && !use.quotes_values;
        if ((reads_all && !values.replaced.empty()) ||
            std::ranges::find_first_of(use.items, values.replaced) != use.items.end()) {
            mark = fmt::format("{} {}", values.index, fmt::join(values.replaced, " "));
        }
        if (!mark.empty()) {
            member_object(*task, "Meta")[kValuesMeta] = mark;
        }
    }
}

void undo_value_import(
    const Context& context, Api& api, const std::string& job, const ValueImport& values
) {
    if (values.replaced.empty()) {
        return;
    }
    if (values.is_staged) {
        print_progress(
            context,
            fmt::format(
                "The previous version keeps its value of {}.", fmt::join(values.replaced, ", ")
            )
        );
        return;
    }
    const auto restore = [&](StringMap items) {
        std::set<std::string> names = values.replaced;
        names.insert(compose::kImportedItems);
        for (const std::string& name : names) {
            if (!items.contains(name) || items[name] != values.after.at(name)) {
                continue;
            }
            items.erase(name);
            if (values.before.contains(name)) {
                items[name] = values.before.at(name);
            }
        }
        // The next deployment must import the items that this one has added, too.
        std::erase_if(items, [&](const auto& item) {
            return !values.before.contains(item.first) && values.after.contains(item.first);
        });
        return items;
    };
    const auto restored = update_variable(api, "nomad/jobs/" + job, restore);
    const std::string names = fmt::format("{}", fmt::join(values.replaced, ", "));
    print_progress(
        context,
        restored
            ? fmt::format("Restored the previous value of {}.", names)
            : fmt::format(
                  "Cannot restore the previous value of {}: {}", names, restored.error().message
              )
    );
}

bool has_value_set(Doc version) {
    return !version["Meta"][model::kValueSetMeta].is_null();
}

void settle_values(Api& api, const std::string& job) {
    const std::string path = "nomad/jobs/" + job;
    const Value current = api.get_for_display({"job", job});
    const Value shown = has_value_set(current) ? api.get_for_display(variable_path(path)) : Value();
    if (shown.is_null() ||
        Doc(shown)["ModifyIndex"].integer() > Doc(current)["JobModifyIndex"].integer()) {
        return;
    }
    // A concurrent writer has read the same values, and so stores them too.
    static_cast<void>(api.put(
        variable_path(path),
        {{"cas", Doc(shown)["ModifyIndex"].integer_text()}},
        Value::Map{{"Path", path}, {"Items", Doc(shown)["Items"].value()}}
    ));
}

Result<std::string> announce_value_changes(
    const Context& context, Api& api, Doc history, std::int64_t version, RevertedValues values
) {
    const Value::List& versions = history["Versions"].list();
    const auto target =
        std::ranges::find(versions, version, [](Doc one) { return one["Version"].integer(); });
    if (target == versions.end()) {
        return "";
    }
    const std::string job = Doc(*target)["ID"].text();
    NL_TRY(const Value changes, value_changes_of(api, *target));
    const bool has_values = Doc(changes)["HasValues"].flag();
    std::set<std::string> names =
        has_values ? std::set<std::string>() : values_marked_since(versions, *target);
    for (const Doc name : Doc(changes)["Changed"].list()) {
        names.insert(name.text());
    }
    const std::set<std::string> restored = restored_names(changes, values);
    std::erase_if(names, [&](const std::string& name) { return restored.contains(name); });
    if (!restored.empty()) {
        context.ui().warn(fmt::format(
            "The values of {} return to those of version {}.", fmt::join(restored, ", "), version
        ));
    }
    if (names.empty()) {
        return "";
    }
    const std::string secret = fmt::format(
        ", because they look secret or belong to a secret. To restore them too: nomad-lite job "
        "rollback -restore-secrets {} {}\n",
        job,
        version
    );
    return fmt::format(
        "The values of {} that were deployed after version {} stay{}To change one: nomad-lite "
        "var set nomad/jobs/{} NAME=VALUE",
        fmt::join(names, ", "),
        version,
        has_values && values != RevertedValues::Kept ? secret : ". ",
        job
    );
}

Result<bool> may_change_values(Api& api, Doc version, RevertedValues values) {
    NL_TRY(const Value changes, value_changes_of(api, version));
    return (changes.is_null() && has_value_set(version)) ||
           !restored_names(changes, values).empty();
}

}  // namespace nl::cli
