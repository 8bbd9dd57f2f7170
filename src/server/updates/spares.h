#pragma once
// Requests spare instances for the groups with `disconnect.spare` on a node that has fallen silent.
// Each is a planned replacement, which server/updates/replacements.h resolves. Acts only through
// commands. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "server/updates/disruptions.h"
#include "state/command.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::server {

class Spares {
public:
    void rebuild(const state::Snapshot& snapshot);
    void applied(const state::Effects& effects, const state::Snapshot& snapshot);

    /// Returns the nodes that run such groups, if they may have changed since the last call.
    std::optional<std::set<Uuid>> take_nodes(const state::Snapshot& snapshot, Instant now);
    Instant next_deadline() const { return has_changed_ ? listing_due_ : Instant::max(); }

private:
    std::set<Disruptions::JobKey> jobs_;
    bool has_changed_{false};
    Instant listing_due_;
};

/// Returns the RPC address of a server that runs on the node's machine.
std::optional<std::string> server_on_machine(
    const model::Node& node, const std::vector<state::ServerRow>& servers
);

/// Returns the command that requests the spare instances, unless the nodes run nothing that wants
/// one.
std::optional<state::Command> request_spares(
    const state::Snapshot& snapshot, const std::vector<Uuid>& silent_nodes, WallTime wall, Rng& rng
);

}  // namespace nl::server
