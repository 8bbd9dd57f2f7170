#include "agent/server/notification_store.h"

#include "agent/leader/workload_access.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "policy/variable_items.h"
#include "state/commands/settings.h"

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
        return fail(ErrorCode::NotFound, "there is no variable \"{}\"", name);
    }
    return item->second;
}

void keep_sent_record(
    Consensus& consensus, KeyringHost& keyring, StringMap items, std::function<void(bool)> done
) {
    const state::Snapshot snapshot = consensus.applier().snapshot();
    const std::shared_ptr<const policy::Keyring> keys = keyring.keyring(snapshot);
    const policy::RootKey* key = nullptr;
    for (const state::RootKeyRow& row : snapshot.root_keys()) {
        if (row.meta.state == "active" && keys) {
            key = keys->find(row.meta.key_id);
        }
    }
    if (key == nullptr) {
        done(false);
        return;
    }
    state::commands::VariableApply command;
    command.op = state::commands::VariableOp::Set;
    command.variable.meta.namespace_ = kRecordNamespace;
    command.variable.meta.path = kRecordPath;
    command.variable.key_id = key->id;
    command.variable.data.bytes = policy::seal_items(
        *key,
        kRecordNamespace,
        kRecordPath,
        std::move(items),
        io::random_bytes(policy::kEntropyBytes)
    );
    consensus.propose_internal(
        state::make_command(command, io::wall_now()),
        [done = std::move(done)](const Result<Outcome>& outcome) {
            done(outcome && outcome->result);
        }
    );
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
    parts.keep_record = [&consensus, &keyring](StringMap items, std::function<void(bool)> done) {
        keep_sent_record(consensus, keyring, std::move(items), std::move(done));
    };
    parts.read_variable = [&consensus, &keyring](const std::string& name) {
        return variable_item(keyring, consensus.applier().snapshot(), name);
    };
    return parts;
}

}  // namespace nl::agent
