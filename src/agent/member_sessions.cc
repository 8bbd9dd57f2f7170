#include "agent/member_sessions.h"

#include "crypto/hash.h"
#include "io/entropy.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::size_t kMemberSecretBytes = 24;

std::string new_member_secret() {
    return hex_encode(io::random_bytes(kMemberSecretBytes));
}

}  // namespace

void MemberSessions::insert(
    std::vector<Entry>& entries, Entry entry, std::size_t most, Instant now
) {
    std::erase_if(entries, [now](const Entry& one) { return !one.session->is_valid(now); });
    const auto is_own = [uid = entry.session->owner.member.uid](const Entry& one) {
        return one.session->owner.member.uid == uid;
    };
    if (std::cmp_greater_equal(std::ranges::count_if(entries, is_own), most)) {
        const auto oldest = std::ranges::find_if(entries, is_own);
        oldest->session->has_ended = true;
        entries.erase(oldest);
    }
    entries.push_back(std::move(entry));
}

std::string MemberSessions::add_link(SignedInMember owner, Instant now) {
    std::string code = new_member_secret();
    auto link = std::make_shared<MemberSession>();
    link->owner = std::move(owner);
    link->deadline = now + kMemberLinkLife;
    const std::lock_guard lock(mutex_);
    insert(links_, {crypto::sha256(code), std::move(link)}, kLinksPerMember, now);
    return code;
}

std::optional<std::string> MemberSessions::redeem(
    std::string_view code, Instant now, WallTime wall
) {
    const Bytes digest = crypto::sha256(code);
    const std::lock_guard lock(mutex_);
    const auto link = std::ranges::find(links_, digest, &Entry::digest);
    if (link == links_.end() || !link->session->is_valid(now)) {
        return std::nullopt;
    }
    auto session = std::make_shared<MemberSession>();
    session->owner = link->session->owner;
    session->deadline = now + kMemberSessionLife;
    session->expires = wall + kMemberSessionLife;
    links_.erase(link);
    std::string token = std::string(kMemberSessionPrefix) + new_member_secret();
    insert(sessions_, {crypto::sha256(token), std::move(session)}, kSessionsPerMember, now);
    return token;
}

std::shared_ptr<MemberSession> MemberSessions::find(std::string_view token, Instant now) const {
    const Bytes digest = crypto::sha256(token);
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find(sessions_, digest, &Entry::digest);
    return found != sessions_.end() && found->session->is_valid(now) ? found->session : nullptr;
}

std::vector<std::shared_ptr<MemberSession>> MemberSessions::in_use(Instant now) const {
    std::vector<std::shared_ptr<MemberSession>> out;
    const std::lock_guard lock(mutex_);
    for (const Entry& entry : sessions_) {
        if (entry.session.use_count() > 1 && entry.session->is_valid(now)) {
            out.push_back(entry.session);
        }
    }
    return out;
}

}  // namespace nl::agent
