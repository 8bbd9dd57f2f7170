#pragma once
// The Vault token of one task: got by logging in with the task's identity, written to its secrets,
// renewed while the task lives, replaced when it cannot be renewed any more, and revoked when the
// task has ended. A state machine on the node's events.
//
//   None -> Identity -> Login -> Held <-> Renewal        (any) -> Revoking -> Gone
//             ^--- after a pause ---'
//
// Every failure that can pass is tried again after a pause that doubles from kVaultPauseMin to
// kVaultPauseMax. A refusal fails the start of a task that has no token yet; one that runs keeps
// running. The token is kept in the local state, so that a restart of the agent goes on with it.
// Source: Nomad's documentation of the Vault integration.

#include "client/runner_context.h"
#include "client/task/token_change.h"
#include "client/vault/vault_answer.h"
#include "model/allocation/allocation.h"
#include "protocol/node_watches.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace nl::client {

inline constexpr Duration kVaultPauseMin = seconds(1);
inline constexpr Duration kVaultPauseMax = minutes(3);
/// How often a token's end is asked for; after that it ends by itself, with its lease.
inline constexpr int kRevokeTries = 8;

/// What the local state keeps of it.
struct VaultTokenRecord {
    std::string token;
    /// Zero: it does not end.
    WallTime ends;
    Duration lease;
    bool renewable{};
    NL_FIELDS(VaultTokenRecord, (1, token), (2, ends), (3, lease), (4, renewable))
};

class VaultToken {
public:
    VaultToken(
        std::shared_ptr<const model::Allocation> alloc,
        const model::Task& task,
        VaultTokenRecord known
    );

    /// Before a start: gets what the task lacks.
    void begin(RunnerContext& c);
    /// The task was found running.
    void resume(RunnerContext& c);
    /// Its file is gone, the task has ended: the next begin() writes it.
    void write_again() { file_known_ = false; }
    /// The task has ended for good.
    void end(RunnerContext& c);
    /// True if the watch was its own.
    bool on_watch(RunnerContext& c, const protocol::WatchUpdate& update);
    /// True if the call was its own.
    bool on_vault(RunnerContext& c, const VaultDone& done);
    bool on_files(const env::FileDone& done);
    void tick(RunnerContext& c);
    Instant deadline() const { return due_; }

    /// The token is there, its file too.
    bool ready() const { return !record_.token.empty() && !writing_ && file_known_; }
    /// "" unless the login is refused; begin() tries again.
    const std::string& error() const { return error_; }
    const std::string& token() const { return record_.token; }
    StringMap env() const;
    const VaultTokenRecord& record() const { return record_; }
    /// True once after each change of the record.
    bool take_changed() { return std::exchange(changed_, false); }
    /// A sentence for the task's events, once for each cause.
    std::optional<std::string> take_message() { return std::exchange(message_, std::nullopt); }
    /// What a running task is due for since its token was replaced.
    std::optional<TokenChange> take_change() {
        // Not before the file has the new one: a signal makes the task read it.
        return writing_ ? std::nullopt : std::exchange(change_, std::nullopt);
    }

private:
    enum class Step : unsigned char { None, Identity, Login, Held, Renewal, Revoking, Gone };

    void find_namespace(const RunnerContext& c);
    void log_in(RunnerContext& c);
    void take_login(RunnerContext& c, const VaultAnswer& answer);
    void take_renewal(RunnerContext& c, const VaultAnswer& answer);
    void take_revocation(RunnerContext& c, const VaultAnswer& answer);
    void call(RunnerContext& c, std::string path, std::string body, std::string token);
    void write(RunnerContext& c);
    void revoke(RunnerContext& c);
    void schedule(const RunnerContext& c);
    /// Whatever the step was: it is begun again after a pause.
    void pause(RunnerContext& c, Step again, std::string why);
    void refuse(RunnerContext& c, std::string why);
    bool has_ended(const RunnerContext& c) const {
        return !record_.ends.is_zero() && record_.ends <= c.now.wall;
    }

    std::shared_ptr<const model::Allocation> alloc_;
    std::string task_;
    model::Vault spec_;
    /// The job's, or that of the agent's configuration.
    std::string namespace_;
    VaultTokenRecord record_;
    /// The lease that the login gave: renewals of a token near its last day give less and less.
    Duration first_lease_;
    Step step_{Step::None};
    std::uint64_t watch_{};
    std::optional<Ticket> asked_;
    std::optional<Ticket> writing_;
    /// The file has the token, or is not wanted.
    bool file_known_{};
    Instant due_{Instant::max()};
    int tries_{};
    /// The identity that was sent, while its answer is awaited: it is kept out of messages.
    std::string sent_;
    std::string error_;
    std::string told_;
    std::optional<std::string> message_;
    std::optional<TokenChange> change_;
    bool ended_{};
    bool changed_{};
};

}  // namespace nl::client
