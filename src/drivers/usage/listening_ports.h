#pragma once
// At which TCP ports something listens in a network namespace, as the kernel tells it.

#include "base/error.h"

#include <compare>
#include <cstdint>
#include <set>
#include <string_view>

namespace nl::drivers {

struct ListeningPort {
    std::int64_t port{};
    /// Nobody outside the namespace reaches it.
    bool loopback{};
    friend auto operator<=>(const ListeningPort&, const ListeningPort&) = default;
};

/// Of the text of /proc/PID/net/tcp or tcp6. Docker's own name server is left out.
std::set<ListeningPort> parse_listening_ports(std::string_view table);
/// In the namespace of that process. Errors: NotFound; FailedPrecondition (it is this process's
/// own, whose ports are not a task's business).
Result<std::set<ListeningPort>> listening_ports(std::int64_t process);

}  // namespace nl::drivers
