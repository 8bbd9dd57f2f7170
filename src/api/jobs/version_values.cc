#include "api/jobs/version_values.h"

#include "api/access/keyring.h"
#include "api/handling/access.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "model/deploy_marks.h"
#include "model/version_values.h"
#include "policy/variable_items.h"
#include "release/version_values.h"
#include "server/version_values.h"
#include "state/commands/job.h"
#include "wire/value_json.h"

#include <algorithm>
#include <charconv>
#include <set>

namespace nl::api {
namespace {

/// The limit of a variable, to which `var set` writes the set's items back.
constexpr std::size_t kValueSetBytesMax = 64U << 10;
/// Selects an ID that the registration's evaluation does not have.
constexpr std::uint64_t kValueSetIdNumber = 7;

server::OpenItems item_opener(const Context& context) {
    return [&context](const state::VariableRow& row) {
        return policy::open_items(
            context.keyring.get(), row.key_id, row.meta.namespace_, row.meta.path, row.data.bytes
        );
    };
}

void copy_value_set(const model::Job* from, model::Job& to, const Context& context) {
    to.meta.erase(model::kValueSetMeta);
    if (from != nullptr && server::value_set_of(context.state, *from) != nullptr) {
        to.meta[model::kValueSetMeta] = from->meta.at(model::kValueSetMeta);
    }
}

std::set<std::string> value_marks(const model::Job& job) {
    std::set<std::string> out;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Task& task : group.tasks) {
            if (const auto mark = task.meta.find(model::kValuesMeta); mark != task.meta.end()) {
                out.insert(mark->second);
            }
        }
    }
    return out;
}

/// Returns the job's variable as `version` reads it; empty if there is none.
Result<StringMap> items_of_version(const model::Job& version, const Context& context) {
    const state::VariableRow* row = context.state.variable(
        version.namespace_, server::job_variable_path(server::values_owner(version))
    );
    if (row == nullptr) {
        return StringMap();
    }
    const server::OpenItems open = item_opener(context);
    NL_TRY(StringMap items, open(*row));
    return server::items_through_set(
        *row, std::move(items), server::value_set_for_reader(context.state, *row, &version), open
    );
}

Result<state::VariableRow> seal_value_set(
    model::Job& job, const StringMap& values, const Context& context
) {
    const policy::RootKey* key = active_key(context);
    if (key == nullptr) {
        return fail(ErrorCode::Unavailable, "there is no active root key yet; try again");
    }
    const std::string set = new_id(context, kValueSetIdNumber).str();
    job.meta[model::kValueSetMeta] = set;
    state::VariableRow row;
    row.meta.namespace_ = job.namespace_;
    row.meta.path = model::value_set_path(server::values_owner(job), set);
    row.key_id = key->id;
    row.data.bytes = policy::seal_items(
        *key,
        job.namespace_,
        row.meta.path,
        values,
        {context.secret_entropy.data(), context.secret_entropy.size()}
    );
    return row;
}

}  // namespace

void inherit_value_set(model::Job& job, const model::Job* old, const Context& context) {
    if (job.multiregion) {
        return;
    }
    if (server::value_set_of(context.state, job) != nullptr) {
        // A saved copy of an earlier version must not bring back its secrets.
        if (old != nullptr) {
            copy_value_set(old, job, context);
        }
        return;
    }
    // The `deploy` of earlier releases writes its values to the variable, and marks their readers.
    const bool has_own_import = old != nullptr && old->meta.contains(model::kValueSetMeta) &&
                                !std::ranges::includes(value_marks(*old), value_marks(job));
    copy_value_set(has_own_import ? nullptr : old, job, context);
}

Result<Box<state::VariableRow>> attach_value_set(
    model::Job& job, const model::Job* old, const StringMap& values, const Context& context
) {
    Box<state::VariableRow> out;
    if (values.empty() || job.multiregion) {
        return out;
    }
    std::size_t bytes = 0;
    for (const auto& [name, value] : values) {
        bytes += name.size() + value.size();
    }
    if (bytes > kValueSetBytesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "the job's values have {} bytes, but the limit is {}: move large ones to files",
            bytes,
            kValueSetBytesMax
        );
    }
    const std::string path = server::job_variable_path(server::values_owner(job));
    const auto check = [&](policy::VariableCapability capability) -> Result<void> {
        if (!may_variable(context, job.namespace_, path, capability)) {
            return fail(
                ErrorCode::PermissionDenied,
                "Permission denied: a job's values need access to the variable {}",
                path
            );
        }
        return {};
    };
    NL_TRY_VOID(check(policy::VariableCapability::Read));
    NL_TRY(const StringMap current, items_of_version(old != nullptr ? *old : job, context));
    if (!release::differing_items(current, values).empty()) {
        NL_TRY_VOID(check(policy::VariableCapability::Write));
    } else if (old != nullptr) {
        // A deployment that changes nothing makes no version, also right after an upgrade.
        copy_value_set(old, job, context);
        if (job.meta.contains(model::kValueSetMeta) || !state::commands::spec_changed(*old, job)) {
            return out;
        }
    }
    NL_TRY(out, seal_value_set(job, values, context));
    return out;
}

void choose_reverted_values(
    model::Job& job, const model::Job& current, bool restores_values, const Context& context
) {
    if (!job.multiregion &&
        (!restores_values || server::value_set_of(context.state, job) == nullptr)) {
        copy_value_set(&current, job, context);
    }
}

Result<Box<state::VariableRow>> keep_current_secrets(
    model::Job& job, const model::Job& current, const Context& context
) {
    Box<state::VariableRow> out;
    if (job.multiregion || server::value_set_of(context.state, job) == nullptr) {
        return out;
    }
    NL_TRY(const StringMap now, items_of_version(current, context));
    NL_TRY(const StringMap then, items_of_version(job, context));
    if (const auto secrets = release::changed_secrets(now, then, job); !secrets.empty()) {
        NL_TRY(out, seal_value_set(job, release::with_current_items(then, now, secrets), context));
    }
    return out;
}

Outcome value_changes(const Request& request, const PathValues& path, const Context& context) {
    const std::string ns = namespace_of(request);
    const auto current = context.state.job(ns, path[0]);
    if (current == nullptr) {
        return text_response(404, "job not found");
    }
    std::uint64_t number = current->version;
    if (const std::string text = text_param(request, "version"); !text.empty()) {
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
        if (error != std::errc() || end != text.data() + text.size()) {
            return text_response(400, fmt::format("version must be a number, not \"{}\"", text));
        }
    }
    const auto version = context.state.job_version(ns, path[0], number);
    if (version == nullptr) {
        return text_response(404, "job version not found");
    }
    const bool has_values = server::value_set_of(context.state, *version) != nullptr;
    std::vector<std::string> names;
    std::vector<std::string> secrets;
    if (has_values) {
        NL_TRY(const StringMap now, items_of_version(*current, context));
        NL_TRY(const StringMap then, items_of_version(*version, context));
        // An item that only later versions have is not read by this one.
        names = release::differing_items(now, then);
        std::erase_if(names, [&](const std::string& name) { return !then.contains(name); });
        secrets = release::changed_secrets(now, then, *version);
    }
    return json_response(wire::write_json(Value::Map{
        {"Supported", !current->multiregion},
        {"HasValues", has_values},
        {"Changed", Value::List(names.begin(), names.end())},
        {"Secrets", Value::List(secrets.begin(), secrets.end())}
    }));
}

}  // namespace nl::api
