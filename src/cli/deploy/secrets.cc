#include "cli/deploy/secrets.h"

#include "base/bytes.h"
#include "cli/deploy/deploy_output.h"
#include "cli/var/var.h"
#include "io/entropy.h"

namespace nl::cli {
namespace {

Result<Value> read_variable_or_null(Api& api, const std::string& path) {
    NL_TRY_OR(Value variable, api.find(variable_path(path)), "cannot read the variable {}", path);
    return variable;
}

StringMap job_variable_items(Doc variable) {
    StringMap out;
    for (const auto& [name, value] : variable["Items"].map()) {
        out[name] = Doc(value).text();
    }
    return out;
}

}  // namespace

Result<StringMap> read_job_secrets(Api& api, const std::string& job) {
    NL_TRY(const Value variable, read_variable_or_null(api, "nomad/jobs/" + job));
    return job_variable_items(variable);
}

Result<std::int64_t> update_variable(
    Api& api,
    const std::string& path,
    const std::function<StringMap(const StringMap& items)>& change
) {
    for (int attempt = 0; attempt < kMergeTries; ++attempt) {
        NL_TRY(const Value before, read_variable_or_null(api, path));
        const std::int64_t index = Doc(before)["ModifyIndex"].integer();
        const StringMap items = job_variable_items(before);
        const StringMap changed = change(items);
        if (changed == items) {
            return index;
        }
        const auto written = api.put(
            variable_path(path),
            {{"cas", std::to_string(index)}},
            Value::Map{{"Path", path}, {"Items", Value::Map(changed.begin(), changed.end())}}
        );
        if (written) {
            return Doc(*written)["ModifyIndex"].integer();
        }
        if (written.error().code != ErrorCode::Conflict) {
            return failure("cannot write the variable {}: {}", path, written.error().message);
        }
    }
    return failure(
        "the variable {} changed during each of {} attempts to update it; try again",
        path,
        kMergeTries
    );
}

Result<StringMap> add_job_secrets(
    const Context& context, Api& api, const std::string& job, const StringMap& items
) {
    const std::string path = "nomad/jobs/" + job;
    StringMap all;
    std::vector<std::string> added;
    NL_TRY_VOID(update_variable(api, path, [&](const StringMap& stored) {
        all = stored;
        added.clear();
        for (const auto& item : items) {
            if (all.insert(item).second) {
                added.push_back(item.first);
            }
        }
        return all;
    }));
    if (!added.empty()) {
        print_progress(
            context, fmt::format("Stored {} in the variable {}.", fmt::join(added, ", "), path)
        );
    }
    return all;
}

std::string generate_secret() {
    return hex_encode(io::random_bytes(16));
}

}  // namespace nl::cli
