#include "client/vault/vault_token.h"

#include "base/backoff.h"
#include "base/codec.h"
#include "base/percent_encoding.h"
#include "expr/template/template_functions.h"
#include "model/job/change_modes.h"
#include "request/vault_messages.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

constexpr std::string_view kDefaultCluster = "default";
constexpr std::string_view kTokenFile = "secrets/vault_token";
/// The number of failed identity requests before a task event reports the cause.
constexpr int kQuietTries = 3;
/// The jitter for renewals, if the lease is long enough.
constexpr Duration kRenewalSpread = seconds(20);
/// A renewal shorter than a tenth of the first lease means that the maximum TTL is near.
constexpr std::int64_t kLastRenewals = 10;

std::string cluster_of(const model::Vault& spec) {
    return spec.cluster.empty() ? std::string(kDefaultCluster) : spec.cluster;
}

}  // namespace

VaultToken::VaultToken(
    std::shared_ptr<const model::Allocation> alloc, const model::Task& task, VaultTokenRecord known
)
    : alloc_(std::move(alloc)),
      task_(task.name),
      spec_(*task.vault),
      record_(std::move(known)),
      first_lease_(record_.lease) {}

void VaultToken::find_namespace(const RunnerContext& c) {
    const auto cluster = c.settings.vault.clusters.find(cluster_of(spec_));
    namespace_ = !spec_.namespace_.empty() || cluster == c.settings.vault.clusters.end()
                     ? std::string(spec_.namespace_)
                     : cluster->second.namespace_;
}

void VaultToken::begin(RunnerContext& c) {
    find_namespace(c);
    error_.clear();
    if (has_ended(c)) {
        record_.token.clear();
    }
    if (record_.token.empty()) {
        if (step_ == Step::None || step_ == Step::Held) {
            log_in(c);
        }
        return;
    }
    if (!file_known_ && !writing_) {
        write(c);
    }
    if (step_ == Step::None) {
        schedule(c);
    }
}

void VaultToken::resume(RunnerContext& c) {
    find_namespace(c);
    file_known_ = true;
    if (!record_.token.empty()) {
        schedule(c);
    } else if (step_ == Step::None) {
        log_in(c);
    }
}

void VaultToken::log_in(RunnerContext& c) {
    due_ = Instant::max();
    const std::string cluster = cluster_of(spec_);
    if (!c.settings.vault.clusters.contains(cluster)) {
        fail_login(
            c, fmt::format("this node's configuration has no enabled vault block \"{}\"", cluster)
        );
        return;
    }
    step_ = Step::Identity;
    if (watch_ != 0) {
        return;
    }
    // Each login needs a new identity. The last may have expired, and Vault accepts one without an
    // expiry for only a few minutes.
    protocol::WatchRequest request;
    request.kind = protocol::WatchKind::Identity;
    request.namespace_ = alloc_->namespace_;
    request.name = "vault_" + cluster;
    request.alloc_id = alloc_->id;
    request.task = task_;
    watch_ = c.watches.open(std::move(request));
}

bool VaultToken::on_watch(RunnerContext& c, const protocol::WatchUpdate& update) {
    if (watch_ == 0 || update.watch != watch_) {
        return false;
    }
    // Close the watch, because resending it on the next session would sign another identity.
    c.watches.close(std::exchange(watch_, 0));
    if (update.error != 0) {
        const auto code = static_cast<ErrorCode>(update.error - 1);
        if (code == ErrorCode::NotFound) {
            fail_login(
                c,
                fmt::format(
                    "{}; give the servers' vault block a default_identity and submit the job "
                    "again, "
                    "or give the task an identity block \"vault_{}\"",
                    update.message,
                    cluster_of(spec_)
                )
            );
        } else {
            // A missing leader or a very new signing key is usually brief, so stay quiet at first.
            pause(
                c,
                Step::Identity,
                tries_ < kQuietTries
                    ? ""
                    : "cannot get a workload identity for the Vault login: " + update.message
            );
        }
        return true;
    }
    const auto response = decode<protocol::IdentityAnswer>(update.data);
    if (!response) {
        pause(c, Step::Identity, response.error().message);
        return true;
    }
    const std::string cluster = cluster_of(spec_);
    const VaultCluster& how = c.settings.vault.clusters.at(cluster);
    sent_ = response->token;
    step_ = Step::Login;
    call(
        c,
        fmt::format("auth/{}/login", percent_encode(how.login_path, "/")),
        expr::to_json(
            expr::make_map(
                {{"jwt", expr::Dyn(sent_)},
                 {"role", expr::Dyn(spec_.role.empty() ? how.role : spec_.role)}}
            ),
            false,
            false
        ),
        ""
    );
    return true;
}

void VaultToken::call(RunnerContext& c, std::string path, std::string body, std::string token) {
    pending_call_ = c.tickets.issue(alloc_->id);
    c.out.vault.push_back(
        {.ticket = *pending_call_,
         .cluster = cluster_of(spec_),
         .method = "PUT",
         .path = std::move(path),
         .namespace_ = spec_.namespace_,
         .token = std::move(token),
         .body = std::move(body),
         .send_on_shutdown = step_ == Step::Revoking}
    );
}

bool VaultToken::on_vault(RunnerContext& c, const VaultDone& done) {
    if (!pending_call_ || *pending_call_ != done.ticket) {
        return false;
    }
    pending_call_.reset();
    const VaultResponse response =
        parse_vault_response(cluster_of(spec_), done, {sent_, record_.token});
    sent_.clear();
    switch (step_) {
        case Step::Login:
            handle_login(c, response);
            break;
        case Step::Renewal:
            handle_renewal(c, response);
            break;
        case Step::Revoking:
            handle_revocation(c, response);
            break;
        case Step::None:
        case Step::Identity:
        case Step::Held:
        case Step::Gone:
            break;
    }
    return true;
}

void VaultToken::handle_login(RunnerContext& c, const VaultResponse& response) {
    if (response.verdict == VaultOutcome::Away) {
        if (ended_) {
            step_ = Step::Gone;
        } else {
            pause(c, Step::Identity, response.why);
        }
        return;
    }
    VaultAuth auth = read_vault_auth(response.body);
    if (response.verdict != VaultOutcome::Good || auth.token.empty()) {
        const std::string why =
            response.why.empty() ? "Vault's login response does not contain a token" : response.why;
        const std::string_view advice = request::vault_login_advice(why);
        fail_login(c, fmt::format("{}{}{}", why, advice.empty() ? "" : "; ", advice));
        return;
    }
    const bool replaces = !record_.token.empty();
    // A non-renewable token is replaced at every expiry, which should not interrupt the task.
    const bool may_restart = record_.renewable;
    record_ = {
        std::move(auth.token),
        auth.lease.ns > 0 ? c.now.wall + auth.lease : WallTime{},
        auth.lease,
        auth.renewable
    };
    first_lease_ = auth.lease;
    changed_ = true;
    tries_ = 0;
    last_reported_.clear();
    if (ended_) {
        // The task exited while the login was in flight.
        revoke(c);
        return;
    }
    schedule(c);
    write(c);
    if (!replaces) {
        return;
    }
    if (spec_.change_mode == "restart" && may_restart) {
        change_ = TokenChange{.restart = true, .is_in_environment = spec_.env};
    } else if (spec_.change_mode == model::kRollout && may_restart) {
        change_ = TokenChange{.in_turn = true, .is_in_environment = spec_.env};
    } else if (spec_.change_mode == "signal") {
        change_ = TokenChange{.signal = spec_.change_signal};
    }
}

void VaultToken::write(RunnerContext& c) {
    file_known_ = spec_.disable_file;
    if (spec_.disable_file) {
        return;
    }
    writing_ = c.tickets.issue(alloc_->id);
    env::WriteTaskFile file;
    file.alloc = alloc_->id;
    file.task = task_;
    file.path = kTokenFile;
    file.content = record_.token;
    // Programs of any user in the task read it, as in Nomad; the directory around it is the task's.
    file.mode = 0644;
    file.replace = true;
    c.out.files.push_back({*writing_, std::move(file)});
}

bool VaultToken::on_files(const env::FileDone& done) {
    if (!writing_ || *writing_ != done.ticket) {
        return false;
    }
    writing_.reset();
    file_known_ = done.result.has_value();
    if (!done.result) {
        error_ = fmt::format("{}: {}", kTokenFile, done.result.error().message);
    }
    return true;
}

void VaultToken::schedule(const RunnerContext& c) {
    step_ = Step::Held;
    due_ = Instant::max();
    if (record_.ends.is_zero() || spec_.allow_token_expiration) {
        return;
    }
    const Duration left = record_.ends - c.now.wall;
    Duration wait = record_.renewable ? left / 2 : left / 3 * 2;
    if (wait > kRenewalSpread) {
        wait = wait - Duration{c.rng.between(0, kRenewalSpread.ns / 2)};
    }
    due_ = c.now.instant + std::max(wait, kVaultPauseMin);
}

void VaultToken::handle_renewal(RunnerContext& c, const VaultResponse& response) {
    if (response.verdict == VaultOutcome::Away) {
        pause(c, Step::Held, response.why);
        return;
    }
    const VaultAuth auth = read_vault_auth(response.body);
    if (response.verdict != VaultOutcome::Good || auth.lease < first_lease_ / kLastRenewals) {
        // Revoked, or near the end of what its role allows.
        log_in(c);
        return;
    }
    record_.ends = auth.lease.ns > 0 ? c.now.wall + auth.lease : WallTime{};
    changed_ = true;
    tries_ = 0;
    last_reported_.clear();
    schedule(c);
}

void VaultToken::pause(RunnerContext& c, Step again, std::string why) {
    step_ = again;
    Duration wait = Backoff{kVaultPauseMin, kVaultPauseMax}.at(tries_++);
    // Add jitter, so that tasks that failed together do not retry together.
    due_ = c.now.instant + wait + Duration{c.rng.between(0, wait.ns / 5)};
    if (!why.empty() && last_reported_ != why) {
        last_reported_ = why;
        message_ = std::move(why) + "; retrying until it succeeds";
    }
}

void VaultToken::fail_login(RunnerContext& c, std::string why) {
    if (ended_) {
        step_ = Step::Gone;
    } else if (record_.token.empty()) {
        step_ = Step::None;
        due_ = Instant::max();
        error_ = std::move(why);
    } else {
        pause(c, Step::Identity, std::move(why));
    }
}

void VaultToken::tick(RunnerContext& c) {
    if (due_ > c.now.instant) {
        return;
    }
    due_ = Instant::max();
    if (step_ == Step::Identity) {
        log_in(c);
    } else if (step_ == Step::Revoking) {
        revoke(c);
    } else if (step_ == Step::Held) {
        if (!record_.renewable || has_ended(c)) {
            log_in(c);
            return;
        }
        step_ = Step::Renewal;
        call(c, "auth/token/renew-self", "{\"increment\":0}", record_.token);
    }
}

void VaultToken::end(RunnerContext& c) {
    if (ended_) {
        return;
    }
    ended_ = true;
    due_ = Instant::max();
    if (watch_ != 0) {
        c.watches.close(std::exchange(watch_, 0));
    }
    // A pending login's token is revoked when it arrives, and the previous token is left to expire.
    if (step_ == Step::Login) {
        return;
    }
    tries_ = 0;
    if (record_.token.empty() || has_ended(c)) {
        step_ = Step::Gone;
        changed_ = changed_ || !record_.token.empty();
        record_ = {};
        return;
    }
    revoke(c);
}

void VaultToken::revoke(RunnerContext& c) {
    step_ = Step::Revoking;
    call(c, "auth/token/revoke-self", "", record_.token);
}

void VaultToken::handle_revocation(RunnerContext& c, const VaultResponse& response) {
    if (response.verdict == VaultOutcome::Away && tries_ < kRevokeTries && !has_ended(c)) {
        pause(c, Step::Revoking, "");
        return;
    }
    step_ = Step::Gone;
    record_ = {};
    changed_ = true;
}

StringMap VaultToken::env() const {
    StringMap out;
    if (!spec_.env || record_.token.empty()) {
        return out;
    }
    out["VAULT_TOKEN"] = record_.token;
    if (!namespace_.empty()) {
        out["VAULT_NAMESPACE"] = namespace_;
    }
    return out;
}

}  // namespace nl::client
