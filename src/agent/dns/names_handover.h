#pragma once
// Passes a DNS process's sockets and knowledge to a successor that runs another program. The
// sockets stay open throughout, so a query waits in the kernel until the successor reads it.

#include "agent/dns/names_protocol.h"

#include <sys/types.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::agent {

/// The descriptors of one listener, which the successor inherits under the same numbers.
struct InheritedListener {
    std::string key;
    std::int64_t udp{};
    std::int64_t tcp{};
    NL_FIELDS(InheritedListener, (1, key), (2, udp), (3, tcp))
};

struct NamesHandover {
    NamesSetup setup;
    /// The descriptor that holds the directory's lock.
    std::int64_t lock{};
    std::vector<InheritedListener> listeners;
    /// The agent's messages that still apply, encoded as ToNames.
    std::vector<std::string> messages;
    bool follows{};
    NL_FIELDS(NamesHandover, (1, setup), (2, lock), (3, listeners), (4, messages), (5, follows))
};

/// Remembers the latest of what the agent has sent.
class NamesJournal {
public:
    void record(const ToNames& message);
    std::vector<std::string> messages() const;

private:
    using ServiceKey = std::pair<std::string, std::string>;

    std::map<ServiceKey, NamesService> services_;
    /// The services that the current agent has not sent yet.
    std::set<ServiceKey> unconfirmed_;
    bool is_complete_{false};
    std::map<std::string, NamesAlloc> allocs_;
    std::string router_address_;
    std::map<std::string, overlay::Entry> entries_;
};

/// Starts the program of the process `agent` as the successor. Errors: Unavailable.
Result<void> start_names_successor(
    pid_t agent, const std::string& directory, const NamesHandover& handover
);
/// Returns what the predecessor has passed, if this process has one.
std::optional<NamesHandover> inherited_names();

}  // namespace nl::agent
