#include "release/values.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "compose/env_secrets.h"
#include "crypto/hash.h"

#include <fmt/format.h>

#include <utility>

namespace nl::release {
namespace {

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
        if (last == record[name] || (exists && current->second == value)) {
            continue;
        }
        if (exists && last.empty()) {
            out.kept.push_back(name);
            continue;
        }
        if (exists && hash_of_value(current->second) != last) {
            conflicts.push_back(name);
        }
        if (!last.empty()) {
            out.replaced.insert(name);
        }
        out.after[name] = value;
        out.stored.push_back(name);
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
    std::string text;
    for (const auto& [name, hash] : record) {
        text += fmt::format(" {}={}", name, hash);
    }
    out.after[compose::kImportedItems] = text;
    return out;
}

}  // namespace nl::release
