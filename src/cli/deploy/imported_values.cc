#include "cli/deploy/imported_values.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "compose/env_secrets.h"
#include "crypto/hash.h"
#include "expr/capture_adapter.h"
#include "io/files.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// The key of a task's `meta` that changes with the values that `deploy` imports for it.
constexpr const char* kValuesMeta = "deploy_values";
constexpr std::size_t kValueHashBytes = 8;

std::string hash_of_value(const std::string& value) {
    return hex_encode(crypto::sha256(value).substr(0, kValueHashBytes));
}

/// Returns the hash of each item's last imported value, which is empty if it is not known.
StringMap read_import_record(const StringMap& items) {
    StringMap out;
    if (const auto record = items.find(compose::kImportedItems); record != items.end()) {
        for (const std::string_view entry : strings::split(record->second, " ")) {
            if (const std::size_t sign = entry.rfind('='); sign != std::string_view::npos) {
                out[std::string(entry.substr(0, sign))] = entry.substr(sign + 1);
            }
        }
    }
    return out;
}

bool reads_item(std::string_view text, const std::string& item) {
    return expr::contains_match(text, R"(\{\{ (with )?\.)" + item + R"((\.Value| \}\}))");
}

/// The outcome of an import for the user.
struct ImportReport {
    std::vector<std::string> stored;
    std::vector<std::string> overridden;
    std::vector<std::string> kept;
};

ValueImport merge_values(
    const StringMap& stored, const LocalValues& local, bool is_new_job, ImportReport& report
) {
    ValueImport out{.before = stored, .after = stored};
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
        if (last == record[name] || (exists && current->second == value)) {
            continue;
        }
        if (exists && last.empty()) {
            report.kept.push_back(name);
            continue;
        }
        if (exists && hash_of_value(current->second) != last) {
            report.overridden.push_back(name);
        }
        if (!last.empty()) {
            out.replaced.insert(name);
        }
        out.after[name] = value;
        report.stored.push_back(name);
    }
    record[compose::kImportedItems] = "";
    std::string text;
    for (const auto& [name, hash] : record) {
        text += fmt::format(" {}={}", name, hash);
    }
    out.after[compose::kImportedItems] = text;
    return out;
}

void print_import_report(
    const Context& context, const std::string& job, const ImportReport& report
) {
    if (!report.stored.empty()) {
        print_progress(
            context,
            fmt::format(
                "Stored {} in the variable nomad/jobs/{}.", fmt::join(report.stored, ", "), job
            )
        );
    }
    for (const std::string& name : report.overridden) {
        context.ui().warn(
            fmt::format("The new local value of {} replaces the one from var set.", name)
        );
    }
    for (const std::string& name : report.kept) {
        context.ui().warn(fmt::format(
            "{0} keeps its stored value, which differs from the local one and may come from var "
            "set. Later local changes apply. To change it now: nomad-lite var set nomad/jobs/{1} "
            "{0}=...",
            name,
            job
        ));
    }
}

}  // namespace

Result<StringMap> read_local_values(
    const std::string& directory,
    const std::vector<compose::Secret>& secrets,
    const std::string& text
) {
    StringMap out;
    for (const compose::Secret& secret : secrets) {
        const std::string file = (std::filesystem::path(directory) / secret.file).string();
        if (!reads_item(text, secret.item)) {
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
    ValueImport out;
    ImportReport report;
    const auto index = update_variable(api, "nomad/jobs/" + job, [&](const StringMap& items) {
        report = {};
        out = merge_values(items, local, is_new_job, report);
        return out.after;
    });
    // A token that may only read the variable can deploy as long as no value changes.
    if (!index && (out.after.empty() || !report.stored.empty())) {
        return std::unexpected(index.error());
    }
    out.index = index.value_or(0);
    print_import_report(context, job, report);
    return out;
}

void mark_changed_values(Value& job, const ValueImport& values, Doc registered) {
    const std::vector<Doc> earlier = tasks_of_job(registered);
    for (Value* task : mutable_tasks(job)) {
        const auto same = std::ranges::find(earlier, Doc(*task)["Name"].text(), [](Doc one) {
            return one["Name"].text();
        });
        std::string mark = same == earlier.end() ? "" : (*same)["Meta"][kValuesMeta].text();
        for (const Doc file : Doc(*task)["Templates"].list()) {
            const std::string text = file["EmbeddedTmpl"].text();
            if (std::ranges::any_of(values.replaced, std::bind_front(reads_item, text))) {
                mark = std::to_string(values.index);
            }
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

}  // namespace nl::cli
