#pragma once
// What one task's templates or secret blocks want to know of Vault: each asked for once, kept fresh
// (a lease is renewed, the rest is read again when most of its time is over), and tried again when
// it cannot be had. A state machine on the node's events; the task's token comes from VaultToken.
// Before something was ever there it is asked for as often as the agent's `vault_retry` says, then
// error() says why; afterwards the last value stays and it is tried for as long as the task runs.

#include "client/runner_context.h"
#include "client/vault/vault_secret.h"
#include "model/allocation/allocation.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::client {

class VaultReads {
public:
    VaultReads(
        std::shared_ptr<const model::Allocation> alloc, std::string task, const model::Vault& spec
    );

    struct Item {
        bool known{};
        expr::Dyn value;
        /// Why it is not there, or could not be read again; "" if all is well.
        std::string error;
    };
    using Parameters = std::vector<std::string>;

    /// Its key among whatever else a template needs, and how it stands. Asks if nobody has.
    /// With parameters ("key=value") it is written, which many engines answer with something new.
    std::pair<std::string, const Item*> secret(
        RunnerContext& c, const std::string& path, const Parameters& parameters
    );
    /// Names below a path: a list, empty where nothing is.
    std::pair<std::string, const Item*> list(RunnerContext& c, const std::string& path);
    /// A certificate: the one in the file `kept`, if it is still good, else a new one.
    std::pair<std::string, const Item*> certificate(
        RunnerContext& c,
        const std::string& path,
        const Parameters& parameters,
        const std::string& kept
    );

    /// The first one begins; a later one reads all anew.
    void use_token(RunnerContext& c, const std::string& token);
    /// True if the call was its own.
    bool on_vault(RunnerContext& c, const VaultDone& done);
    bool on_files(RunnerContext& c, const env::FileDone& done);
    void tick(RunnerContext& c);
    Instant deadline() const;
    void end() { queries_.clear(); }

    /// Keys of what changed since the last call.
    std::vector<std::string> take_changed() { return std::exchange(changed_, {}); }
    /// "" unless something could not be had as often as it was asked for.
    const std::string& error() const { return error_; }

private:
    enum class Kind : unsigned char { Secret, List, Certificate };
    enum class Step : unsigned char { File, Mount, Data, Lease };
    struct Query {
        Kind kind{};
        std::string path;
        /// Of the request, without "?".
        std::string query;
        Parameters parameters;
        std::string kept;
        Item item;
        Step step{Step::Mount};
        std::optional<Ticket> asked;
        Instant due{Instant::max()};
        int tries{};
        VaultLease lease;
    };
    struct Mount {
        std::string path;
        bool kv2{};
    };

    std::pair<std::string, const Item*> want(RunnerContext& c, Query query);
    void ask(RunnerContext& c, Query& query);
    void ask_data(RunnerContext& c, Query& query);
    void call(
        RunnerContext& c, Query& query, std::string method, std::string path, std::string body
    );
    void take_mount(RunnerContext& c, Query& query, const VaultAnswer& answer);
    void take_data(
        RunnerContext& c, const std::string& key, Query& query, const VaultAnswer& answer
    );
    void take_lease(RunnerContext& c, Query& query, const VaultAnswer& answer);
    void failed(RunnerContext& c, Query& query, std::string why);
    void learned(RunnerContext& c, const std::string& key, Query& query, expr::Dyn value);
    const Mount* mount_of(const std::string& path) const;
    static std::string title(const Query& query);

    std::shared_ptr<const model::Allocation> alloc_;
    std::string task_;
    std::string cluster_;
    std::string namespace_;
    std::string token_;
    std::map<std::string, Query> queries_;
    std::vector<Mount> mounts_;
    std::vector<std::string> changed_;
    std::string error_;
};

}  // namespace nl::client
