#include "api/cluster/internal_record.h"

#include "api/access/keyring.h"
#include "api/handling/writing.h"
#include "api/jobs/job_handlers.h"
#include "policy/variable_items.h"
#include "state/commands/settings.h"

namespace nl::api {
namespace {

constexpr const char* kInternalNamespace = "default";
constexpr const char* kInternalItem = "json";

Outcome try_record_write(const InternalRecordWrite& write, const Context& context, int attempts) {
    const policy::RootKey* key = active_key(context);
    if (key == nullptr) {
        return await_key(context, [write, attempts](const Context& c) {
            return try_record_write(write, c, attempts);
        });
    }
    NL_TRY(const std::string json, write.make(context));
    const state::VariableRow* old = context.state.variable(kInternalNamespace, write.path);
    const BytesView entropy(context.secret_entropy.data(), context.secret_entropy.size());
    commands::VariableApply command;
    command.op = commands::VariableOp::CheckAndSet;
    command.check_index = old == nullptr ? Index(0) : old->meta.modify_index;
    command.variable.meta.namespace_ = kInternalNamespace;
    command.variable.meta.path = write.path;
    command.variable.key_id = key->id;
    command.variable.data.bytes =
        policy::seal_items(*key, kInternalNamespace, write.path, {{kInternalItem, json}}, entropy);
    return propose(
        command,
        context,
        [then = write.then](const Context& c, const Applied&) { return then(c); },
        retry_on_conflict(
            [write](const Context& c, int left) { return try_record_write(write, c, left); },
            attempts
        )
    );
}

}  // namespace

bool has_internal_record(const state::Snapshot& state, const std::string& path) {
    return state && state.variable(kInternalNamespace, path) != nullptr;
}

Result<std::string> read_internal_record(const Context& context, const std::string& path) {
    const auto* row = context.state ? context.state.variable(kInternalNamespace, path) : nullptr;
    if (row == nullptr) {
        return "{}";
    }
    NL_TRY(
        StringMap items,
        policy::open_items(
            context.keyring.get(), row->key_id, kInternalNamespace, path, row->data.bytes
        )
    );
    return std::move(items[kInternalItem]);
}

Outcome write_internal_record(const InternalRecordWrite& write, const Context& context) {
    return try_record_write(write, context, kConflictAttemptsMax);
}

}  // namespace nl::api
