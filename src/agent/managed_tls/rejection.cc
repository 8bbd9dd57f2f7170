#include "agent/managed_tls/rejection.h"

#include "agent/managed_tls/cluster_calls.h"
#include "api/cluster/removed_machines.h"
#include "base/error_reason.h"
#include "base/strings.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <set>

namespace nl::agent {
namespace {

constexpr Duration kRejectionTick = milliseconds(500);
constexpr Duration kRemovalQueryInterval = seconds(3);

}  // namespace

std::string stored_rejection(const Config& config) {
    if (!config.managed_tls) {
        return "";
    }
    return std::string(strings::trim(io::read_file(cluster_files(config).rejected()).value_or("")));
}

RejectionWatch::RejectionWatch(Parts parts) : parts_(std::move(parts)) {
    loop_.start();
    loop_.must_post([this] { tick(); });
}

RejectionWatch::~RejectionWatch() {
    is_stopping_ = true;
    loop_.stop();
}

void RejectionWatch::tick() {
    if (const std::string reason = find_rejection(); !reason.empty()) {
        const auto stored = io::write_file_atomic(parts_.files.rejected(), reason + "\n", 0644);
        if (stored) {
            is_rejected_ = true;
            parts_.on_rejected();
            return;
        }
        io::log_error("agent", "failed to store this rejection: {}", stored.error().message);
    }
    static_cast<void>(loop_.run_at(io::now() + kRejectionTick, [this] { tick(); }));
}

std::string RejectionWatch::find_rejection() {
    const Standing standing = parts_.standing();
    if (standing.session_error.reason == ErrorReason::ClonedNode) {
        return fmt::format(
            "{}. To use it as a new machine, run `nomad-lite uninstall -purge` and join with an "
            "invitation. To use it instead of the other, switch that one off, delete {} and "
            "restart the agent",
            standing.session_error.message,
            parts_.files.rejected()
        );
    }
    // Removed servers can elect a leader among themselves, so a server also asks when it starts.
    if ((standing.is_connected && has_asked_) || io::now() < ask_at_) {
        return "";
    }
    std::set<std::string> servers(standing.peers.begin(), standing.peers.end());
    has_asked_ = parts_.server_id.empty() || !servers.empty();
    // Only a node keeps this file up to date.
    if (parts_.server_id.empty()) {
        for (const KnownServer& server : read_known_servers(parts_.files)) {
            servers.insert(server.http);
        }
    }
    for (const std::string& address : servers) {
        if (is_stopping_) {
            break;
        }
        const TrustedServer server{address, parts_.files.authority(), parts_.region};
        if (is_machine_removed(server, parts_.node_id, parts_.server_id).value_or(false)) {
            return std::string(api::kRemovedMachineError);
        }
        ask_at_ = io::now() + kRemovalQueryInterval;
    }
    return "";
}

}  // namespace nl::agent
