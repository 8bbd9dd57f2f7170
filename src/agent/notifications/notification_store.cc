#include "agent/notifications/notification_store.h"

#include "agent/state_access/internal_variables.h"
#include "agent/state_access/workload_access.h"

#include <utility>

namespace nl::agent {
namespace {

constexpr std::string_view kRecordNamespace = "default";
constexpr std::string_view kRecordPath = "nomad/notifications";

/// The items of a variable; none if there is no such variable. Errors: Unavailable.
Result<StringMap> variable_items(
    KeyringHost& keyring,
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& path
) {
    const state::VariableRow* row = snapshot ? snapshot.variable(ns, path) : nullptr;
    if (row == nullptr) {
        return StringMap{};
    }
    NL_TRY(model::VariableDecrypted opened, open_variable(keyring, snapshot, *row));
    return std::move(opened.items);
}

/// `name`: "[namespace:]path#item". Errors: NotFound, Unavailable.
Result<std::string> variable_item(
    KeyringHost& keyring, const state::Snapshot& snapshot, const std::string& name
) {
    const std::size_t hash = name.find('#');
    const std::size_t colon = name.find(':');
    const std::string path = name.substr(0, hash);
    const std::string ns = colon < hash ? path.substr(0, colon) : "default";
    NL_TRY(
        const StringMap items,
        variable_items(keyring, snapshot, ns, colon < hash ? path.substr(colon + 1) : path)
    );
    const auto item = items.find(name.substr(hash + 1));
    if (item == items.end()) {
        return fail(ErrorCode::NotFound, "variable item \"{}\" not found", name);
    }
    return item->second;
}

}  // namespace

NotificationHost::Parts notification_store(
    std::string region, Consensus& consensus, KeyringHost& keyring
) {
    NotificationHost::Parts parts;
    parts.region = std::move(region);
    parts.read_record = [&keyring](const state::Snapshot& snapshot) {
        return variable_items(
            keyring, snapshot, std::string(kRecordNamespace), std::string(kRecordPath)
        );
    };
    parts.store_sent_record = [&consensus,
                               &keyring](StringMap items, std::function<void(bool)> done) {
        write_internal_variable(
            consensus,
            keyring,
            {std::string(kRecordPath), std::move(items), std::nullopt},
            [done = std::move(done)](const Result<Outcome>& outcome) {
                done(outcome && outcome->result);
            }
        );
    };
    parts.read_variable = [&consensus, &keyring](const std::string& name) {
        return variable_item(keyring, consensus.applier().snapshot(), name);
    };
    return parts;
}

}  // namespace nl::agent
