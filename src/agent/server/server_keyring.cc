// What a server does for the root keyring. On the leader's loop.
#include "agent/server/server_host.h"
#include "api/jobs/vault_use.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"
#include "server/nodes/identities.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::agent {
namespace {

/// A rotation waits this long for a round of the keyring's care to end before it looks again.
constexpr Duration kRotationRetry = milliseconds(20);

}  // namespace

KeyringHost::Members ServerHost::keyring_members() const {
    KeyringHost::Members out;
    for (const raft::Member& member : replica_->membership().members) {
        const auto told = decode<ServerInfo>(member.info);
        const Bytes key = member.id == self_ ? keyring_->public_key()
                          : told             ? told->public_key
                                             : Bytes();
        out.voters += member.voter ? 1 : 0;
        if (!key.empty()) {
            out.voters_known += member.voter ? 1 : 0;
            out.public_keys.push_back(key);
        }
    }
    return out;
}

Result<protocol::IdentityAnswer> ServerHost::sign_identity(
    const state::Snapshot& snapshot,
    const state::AllocView& alloc,
    const std::string& task,
    const model::WorkloadIdentity& identity
) {
    const std::shared_ptr<const policy::Keyring> keys = keyring_->keyring(snapshot);
    // Verifiers outside know a key by its RSA part. A new one has none for its first seconds: until
    // then the newest that has signs.
    const bool needs_rsa = !server::is_for_servers(identity);
    const policy::RootKey* key = nullptr;
    const policy::RootKey* former = nullptr;
    std::int64_t former_since = -1;
    for (const state::RootKeyRow& row : snapshot.root_keys()) {
        const policy::RootKey* one = keys ? keys->find(row.meta.key_id) : nullptr;
        if (one == nullptr) {
            continue;
        }
        if (row.meta.state == "active") {
            key = one;
        } else if (row.meta.state != "prepublished" && !one->rsa.empty() &&
                   row.meta.create_time > former_since) {
            former = one;
            former_since = row.meta.create_time;
        }
    }
    if (needs_rsa && key != nullptr && key->rsa.empty() && former != nullptr) {
        key = former;
    }
    if (key == nullptr) {
        return fail(ErrorCode::Unavailable, "there is no active root key yet");
    }
    server::IdentityRequest request;
    request.task = task;
    request.identity = identity;
    request.token_id = io::random_uuid().str();
    StringMap of_vault;
    {
        const std::lock_guard lock(mutex_);
        if (view_) {
            request.region = view_->region;
            request.issuer = view_->oidc_issuer;
            of_vault = api::vault_claims(*view_, identity.name);
        }
    }
    request.extra_claims = server::extra_claims(snapshot, alloc, task, identity, of_vault);
    const WallTime now = io::wall_now();
    protocol::IdentityAnswer out;
    NL_TRY(out.token, server::identity_token(alloc, request, *key, now));
    if (identity.ttl > Duration{}) {
        out.expires_at = now + identity.ttl;
    }
    return out;
}

void ServerHost::look_after_keyring() {
    if (!duties_->are_active() || keyring_pending_ > 0) {
        return;
    }
    const auto again = [this] { leader_loop_.must_post([this] { look_after_keyring(); }); };
    auto commands = keyring_->care(applier_->snapshot(), keyring_members(), io::wall_now(), again);
    keyring_pending_ = commands.size();
    for (const state::Command& command : commands) {
        propose_internal(command, [this](const Result<Outcome>& outcome) {
            leader_loop_.must_post([this, applied = outcome.has_value()] {
                // A round that was lost is tried again with the members' care, not at once.
                if (--keyring_pending_ == 0 && applied) {
                    look_after_keyring();
                }
            });
        });
    }
}

void ServerHost::rotate(
    const api::RotateRootKey& call, std::function<void(api::ServerAnswered)> done
) {
    if (!duties_->are_active()) {
        done({.result = std::unexpected(no_leader())});
        return;
    }
    if (keyring_pending_ > 0) {
        leader_loop_.run_at(io::now() + kRotationRetry, [this, call, done] { rotate(call, done); });
        return;
    }
    auto made = keyring_->rotation(call, applier_->snapshot(), keyring_members(), io::wall_now());
    if (!made) {
        done({.result = std::unexpected(made.error())});
        return;
    }
    ++keyring_pending_;
    propose_internal(made->first, [this, id = made->second, done](const Result<Outcome>& outcome) {
        api::ServerAnswered answer;
        answer.text = id;
        if (outcome) {
            answer.result = outcome->result;
            answer.index = outcome->index;
        } else {
            answer.result = std::unexpected(outcome.error());
        }
        done(std::move(answer));
        leader_loop_.must_post([this] {
            --keyring_pending_;
            look_after_keyring();
        });
    });
}

}  // namespace nl::agent
