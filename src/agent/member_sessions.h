#pragma once
// The sign-in links and browser sessions of this machine's team. They exist only in memory, under
// the digests of their secrets. Thread-safe.

#include "api/handling/member_browser.h"
#include "api/handling/member_proof.h"
#include "base/bytes.h"
#include "base/time.h"

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

inline constexpr Duration kMemberLinkLife = minutes(10);
inline constexpr Duration kMemberSessionLife = hours(24);
/// A member's oldest link or session ends when they have more. Nobody can displace another's.
inline constexpr std::size_t kLinksPerMember = 8;
inline constexpr std::size_t kSessionsPerMember = 16;
inline constexpr std::string_view kMemberSessionPrefix = "browser:";

/// A member whom the kernel has identified and the servers have accepted.
struct SignedInMember {
    api::TeamMember member{};
    /// The team's Unix group.
    std::string group{};
    /// Replaces the session's token in its requests.
    std::string proof{};
    std::uint64_t trust_index{};
};

struct MemberSession {
    SignedInMember owner{};
    /// The node goes by the monotonic clock, and the servers by the calendar.
    Instant deadline{};
    WallTime expires{};
    std::atomic<bool> has_ended{false};

    bool is_valid(Instant now) const { return !has_ended && now < deadline; }
};

class MemberSessions {
public:
    /// Returns the link's code.
    std::string add_link(SignedInMember owner, Instant now);
    /// Uses up the link, and returns the token of a new session.
    std::optional<std::string> redeem(std::string_view code, Instant now, WallTime wall);
    /// Returns null unless the session is valid.
    std::shared_ptr<MemberSession> find(std::string_view token, Instant now) const;
    /// Returns the valid sessions that have a request in progress.
    std::vector<std::shared_ptr<MemberSession>> in_use(Instant now) const;

private:
    /// A link is stored like a session with a short life.
    struct Entry {
        Bytes digest;
        std::shared_ptr<MemberSession> session;
    };
    static void insert(std::vector<Entry>& entries, Entry entry, std::size_t most, Instant now);

    mutable std::mutex mutex_;
    /// Oldest first.
    std::vector<Entry> links_;
    std::vector<Entry> sessions_;
};

}  // namespace nl::agent
