// What notifications need of a server: what was sent is kept in a variable that nobody but servers
// may write, so that it is replicated, encrypted and part of snapshots.
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "policy/variable_items.h"
#include "state/commands/settings.h"

#include <utility>

namespace nl::agent {
namespace {

constexpr std::string_view kRecordNamespace = "default";
constexpr std::string_view kRecordPath = "nomad/notifications";

}  // namespace

std::unique_ptr<NotificationHost> ServerHost::make_notifications() {
    if (options_.receivers.empty()) {
        return nullptr;
    }
    auto host = std::make_unique<NotificationHost>(
        options_.receivers,
        NotificationHost::Parts{
            .region = options_.region,
            .read_record =
                [this](const state::Snapshot& snapshot) {
                    return variable_items(
                        snapshot, std::string(kRecordNamespace), std::string(kRecordPath)
                    );
                },
            .keep_record = [this](
                               StringMap items, std::function<void(bool)> done
                           ) { keep_sent_record(std::move(items), std::move(done)); },
            .read_variable = [this](const std::string& name) -> Result<std::string> {
                const std::size_t hash = name.find('#');
                const std::size_t colon = name.find(':');
                const std::string path = name.substr(0, hash);
                const std::string ns = colon < hash ? path.substr(0, colon) : "default";
                NL_TRY(
                    const StringMap items,
                    variable_items(
                        applier_->snapshot(), ns, colon < hash ? path.substr(colon + 1) : path
                    )
                );
                const auto item = items.find(name.substr(hash + 1));
                if (item == items.end()) {
                    return fail(ErrorCode::NotFound, "there is no variable \"{}\"", name);
                }
                return item->second;
            }
        }
    );
    host->start(applier_->snapshot());
    return host;
}

Result<StringMap> ServerHost::variable_items(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& path
) const {
    const state::VariableRow* row = snapshot ? snapshot.variable(ns, path) : nullptr;
    if (row == nullptr) {
        return StringMap{};
    }
    NL_TRY(model::VariableDecrypted opened, options_.leader.open_variable(snapshot, *row));
    return std::move(opened.items);
}

void ServerHost::keep_sent_record(StringMap items, std::function<void(bool)> done) {
    const state::Snapshot snapshot = applier_->snapshot();
    const std::shared_ptr<const policy::Keyring> keys = keyring_->keyring(snapshot);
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
    propose_internal(
        state::make_command(command, io::wall_now()),
        [done = std::move(done)](const Result<Outcome>& outcome) {
            done(outcome && outcome->result);
        }
    );
}

}  // namespace nl::agent
