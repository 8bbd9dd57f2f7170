#include "cli/deploy/imported_values.h"

#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "compose/env_secrets.h"
#include "io/files.h"
#include "release/job_outline.h"

#include <algorithm>
#include <filesystem>
#include <ranges>

namespace nl::cli {
namespace {

/// The key of a task's `meta` that changes with the values that `deploy` imports for it. It has the
/// variable's index, and the names of the replaced items.
constexpr const char* kValuesMeta = "deploy_values";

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
    bool is_new_job
) {
    Result<release::ValuePlan> plan;
    const auto index = update_variable(api, "nomad/jobs/" + job, [&](const StringMap& items) {
        plan = release::plan_values(job, items, local, is_new_job);
        return plan ? plan->after : items;
    });
    NL_TRY_VOID(plan);
    const ValueImport out{std::move(*plan), index.value_or(0)};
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
        const std::set<std::string> items = release::variable_use_of_task(*task).items;
        if (std::ranges::find_first_of(items, values.replaced) != items.end()) {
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

void warn_of_newer_values(
    const Context& context, Api& api, const std::string& job, std::int64_t version
) {
    const Value history = api.get_for_display({"job", job, "versions"});
    const Value::List& versions = Doc(history)["Versions"].list();
    const auto marks_of = [](Doc one) {
        StringMap out;
        for (const Doc task : tasks_of_job(one)) {
            out[task["Name"].text()] = task["Meta"][kValuesMeta].text();
        }
        return out;
    };
    const auto target =
        std::ranges::find(versions, version, [](Doc one) { return one["Version"].integer(); });
    if (target == versions.end()) {
        return;
    }
    StringMap old_marks = marks_of(*target);
    std::set<std::string> names;
    for (auto newer = versions.begin(); newer != target; ++newer) {
        for (const auto& [task, mark] : marks_of(*newer)) {
            if (!mark.empty() && mark != old_marks[task]) {
                const auto words = strings::split(mark, " ");
                for (const std::string_view name : words | std::views::drop(1)) {
                    names.emplace(name);
                }
            }
        }
    }
    if (!names.empty()) {
        context.warn_last(fmt::format(
            "The values of {} that were deployed after version {} stay. To change one: nomad-lite "
            "var set nomad/jobs/{} NAME=VALUE",
            fmt::join(names, ", "),
            version,
            job
        ));
    }
}

}  // namespace nl::cli
