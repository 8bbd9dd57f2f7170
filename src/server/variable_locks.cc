#include "server/variable_locks.h"

#include "base/error_reason.h"
#include "base/saturate.h"
#include "model/consul_kv.h"
#include "state/commands/settings.h"

namespace nl::server {
namespace {

namespace kv = model::consul_kv;
using state::commands::VariableOp;

/// A release that was proposed is proposed again if it was not applied by then.
constexpr Duration kReleaseRetry = seconds(5);
/// Consul's SessionTTLMultiplier. Clients rely on it: Patroni requests half of the time for which
/// it acts as the primary.
constexpr std::int64_t kSessionTtlMultiplier = 2;

state::Command lock_command(
    VariableOp op, std::string ns, std::string path, model::VariableLock lock, WallTime wall
) {
    state::commands::VariableApply command;
    command.op = op;
    command.variable.meta.namespace_ = std::move(ns);
    command.variable.meta.path = std::move(path);
    command.variable.meta.lock = std::move(lock);
    return state::make_command(command, wall);
}

}  // namespace

void VariableLocks::lead(const state::Snapshot& snapshot, Instant now) {
    retire();
    for (const state::VariableRow& row : snapshot.variables()) {
        put({row.meta.namespace_, row.meta.path}, snapshot, now);
    }
}

void VariableLocks::retire() {
    held_.clear();
    due_.clear();
}

void VariableLocks::schedule(const Name& name, Held& held, Instant due) {
    due_.erase({held.due, name});
    held.due = due;
    due_.emplace(due, name);
}

void VariableLocks::drop(const Name& name) {
    if (const auto found = held_.find(name); found != held_.end()) {
        due_.erase({found->second.due, name});
        held_.erase(found);
    }
}

void VariableLocks::expire_keys_of(std::string_view session, Instant now) {
    for (auto& [name, held] : held_) {
        if (!held.expired && !session.empty() && held.key_session == session) {
            held.expired = true;
            schedule(name, held, now);
        }
    }
}

void VariableLocks::put(const Name& name, const state::Snapshot& snapshot, Instant now) {
    const auto& [ns, path] = name;
    const bool in_consul = ns == kv::kNamespace && path.starts_with("consul/");
    const state::VariableRow* row = snapshot.variable(ns, path);
    if (row == nullptr || !row->meta.lock) {
        drop(name);
        if (in_consul && path.starts_with(kv::kSessionPrefix)) {
            expire_keys_of(std::string_view(path).substr(kv::kSessionPrefix.size()), now);
        }
        return;
    }
    const model::VariableLock& lock = *row->meta.lock;
    const auto found = held_.find(name);
    if (found != held_.end() && found->second.id == lock.id) {
        return;
    }
    drop(name);
    const std::string_view session = in_consul ? kv::session_of(lock.id) : "";
    const bool is_delay = !session.empty() && path.starts_with(kv::kDelayPrefix);
    Held& held = held_[name];
    held.id = lock.id;
    held.ttl = session.empty() || is_delay ? lock.ttl : lock.ttl * kSessionTtlMultiplier;
    held.delay = clamp_duration(lock.lock_delay);
    if (!session.empty() && path.starts_with(kv::kPathPrefix)) {
        held.key_session = session;
        // The previous leader may have removed the session and not yet its keys.
        held.expired = snapshot.variable(ns, kv::session_path(session)) == nullptr;
    }
    schedule(name, held, held.expired ? now : now + held.ttl);
    if (is_delay) {
        // The key's release was waiting for this.
        const auto key =
            held_.find({ns, std::string(kv::kPathPrefix) + path.substr(kv::kDelayPrefix.size())});
        if (key != held_.end() && key->second.expired) {
            schedule(key->first, key->second, now);
        }
    }
}

void VariableLocks::applied(
    const std::vector<state::Effects>& batch, const state::Snapshot& snapshot, Instant now
) {
    for (const state::Effects& effects : batch) {
        for (const state::Change& change : effects.changes) {
            if (change.table == state::TableId::Variables) {
                put({change.namespace_, change.key}, snapshot, now);
            }
        }
    }
}

Result<void> VariableLocks::renew(
    const std::string& ns, const std::string& path, const std::string& id, Instant now
) {
    const Name name{ns, path};
    const auto found = held_.find(name);
    if (found == held_.end() || found->second.id != id || found->second.expired) {
        return fail(
            ErrorReason::VariableLocked, ErrorCode::Conflict, "{}", state::commands::kVariableLocked
        );
    }
    schedule(name, found->second, now + found->second.ttl);
    return {};
}

std::vector<state::Command> VariableLocks::tick(Instant now, WallTime wall) {
    std::vector<state::Command> out;
    while (!due_.empty() && due_.begin()->first <= now) {
        const Name name = due_.begin()->second;
        Held& held = held_.at(name);
        const bool has_delay = held.delay > Duration{};
        const bool is_key = !held.key_session.empty();
        if (!std::exchange(held.expired, true) && has_delay && !is_key) {
            schedule(name, held, now + held.delay);
            continue;
        }
        const auto& [ns, path] = name;
        if (is_key && has_delay && !held_.contains({ns, kv::delay_path(path)})) {
            // The delay is committed first, so that the key is never free without it.
            out.push_back(lock_command(
                VariableOp::LockAcquire,
                ns,
                kv::delay_path(path),
                {kv::lock_id_of(held.key_session, true), held.delay, {}},
                wall
            ));
        } else {
            const bool deletes = path.starts_with("consul/") && kv::ends_with_lock(held.id);
            const VariableOp op = deletes ? VariableOp::Delete : VariableOp::LockRelease;
            out.push_back(lock_command(op, ns, path, {held.id, {}, {}}, wall));
        }
        schedule(name, held, now + kReleaseRetry);
    }
    return out;
}

Instant VariableLocks::next_deadline() const {
    return due_.empty() ? Instant::max() : due_.begin()->first;
}

}  // namespace nl::server
