#pragma once
// Finds out that this machine was removed from its cluster or is a copy of another, and stores that
// fact. Only a server with a certificate of the cluster's CA is believed, and silence means
// nothing.

#include "agent/config/features/managed_settings.h"
#include "io/loop.h"

#include <atomic>
#include <functional>
#include <string>
#include <vector>

namespace nl::agent {

/// Returns why the servers have rejected this machine for good, or "" if they have not.
std::string stored_rejection(const Config& config);

class RejectionWatch {
public:
    /// The agent's present connections.
    struct Standing {
        /// False if anything is amiss that a removal would cause.
        bool is_connected{};
        /// The error that ended the node's last session.
        Error session_error;
        /// The API addresses of the other servers in this server's membership.
        std::vector<std::string> peers;
    };
    struct Parts {
        ClusterFiles files;
        std::string region;
        /// Either ID is empty if the machine does not have that role.
        std::string node_id;
        std::string server_id;
        /// These are called on this object's thread.
        std::function<Standing()> standing;
        std::function<void()> on_rejected;
    };

    explicit RejectionWatch(Parts parts);
    ~RejectionWatch();
    RejectionWatch(const RejectionWatch&) = delete;
    RejectionWatch& operator=(const RejectionWatch&) = delete;

    /// Thread-safe.
    bool is_rejected() const { return is_rejected_; }

private:
    void tick();
    /// Returns the reason for the rejection, or "".
    std::string find_rejection();

    Parts parts_;
    Instant ask_at_;
    bool has_asked_{false};
    std::atomic<bool> is_rejected_{false};
    std::atomic<bool> is_stopping_{false};
    io::EventLoop loop_{{.name = "rejection"}};
};

}  // namespace nl::agent
