#pragma once
// Verifies HTTP basic authentication (RFC 7617). bcrypt is slow by design, so it runs on its own
// thread, and correct passwords are cached as digests. Thread-safe.

#include "base/value.h"
#include "io/peer/reactor.h"

#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::balancer {

class PasswordChecker {
public:
    static constexpr std::size_t kPendingMax = 256;
    /// The maximum number of queued password checks per client. Keeps one client that guesses
    /// passwords from filling the queue.
    static constexpr std::size_t kPendingPerClientMax = 32;
    /// The maximum number of requests with equal credentials that wait for one check.
    static constexpr std::size_t kWaitersMax = 1024;
    static constexpr std::size_t kCachedMax = 10'000;

    enum class Outcome : unsigned char { Accepted, Rejected, Overloaded, Pending };

    /// Checks an Authorization header against `users`, which must not be empty. After Pending,
    /// `done` is called on another thread.
    Outcome check(
        const StringMap& users,
        std::string_view header,
        const std::string& client,
        std::function<void(bool accepted)> done
    );
    /// Waits until no callback is running. None is called afterwards.
    void stop();

private:
    bool verify(const std::string& password, const std::string& hash);

    std::mutex mutex_;
    std::set<std::string> verified_;
    /// The client address of each queued check.
    std::multiset<std::string> pending_;
    /// The callbacks of each queued check, by a digest of its credentials.
    std::map<std::string, std::vector<std::function<void(bool)>>> waiters_;
    std::atomic<bool> is_stopped_{false};
    io::peer::Reactor thread_{"proxy-passwords", io::peer::Reactor::Turns::Usual};
};

}  // namespace nl::balancer
