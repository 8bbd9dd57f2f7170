#include "drivers/submitter/team.h"

#include "drivers/config.h"
#include "io/clock.h"

#include <grp.h>
#include <pwd.h>
#include <shadow.h>

#include <algorithm>
#include <cerrno>
#include <optional>

namespace nl::drivers {
namespace {

struct TeamPlugin {
    std::string group;
    NL_FIELDS(TeamPlugin, (1, group))
};

/// The entry's strings point into `buffer`.
template <class Key, class Entry>
std::optional<Entry> look_up_account(
    int (*look_up)(Key, Entry*, char*, std::size_t, Entry**), Key key, std::vector<char>& buffer
) {
    constexpr std::size_t kEntryBytesMin = 4096;
    constexpr std::size_t kEntryBytesMax = 16U << 20;
    Entry entry{};
    Entry* found = nullptr;
    buffer.resize(kEntryBytesMin);
    while (look_up(key, &entry, buffer.data(), buffer.size(), &found) == ERANGE &&
           buffer.size() < kEntryBytesMax) {
        buffer.resize(buffer.size() * 4);
    }
    return found != nullptr ? std::optional(entry) : std::nullopt;
}

std::vector<std::uint32_t> groups_of_account(const std::string& name, gid_t primary) {
    constexpr int kUsualGroupsMax = 1024;
    int count = kUsualGroupsMax;
    std::vector<std::uint32_t> groups;
    // The first attempt reports how many there are.
    for (int attempt = 0; attempt < 2; ++attempt) {
        groups.resize(static_cast<std::size_t>(count));
        if (::getgrouplist(name.c_str(), primary, groups.data(), &count) >= 0) {
            groups.resize(static_cast<std::size_t>(count));
            std::erase(groups, primary);
            groups.insert(groups.begin(), primary);
            return groups;
        }
    }
    return {primary};
}

}  // namespace

Result<std::string> team_group(const ValueMap& plugin) {
    NL_TRY(TeamPlugin config, read_config<TeamPlugin>("plugin \"user\"", plugin));
    return std::move(config.group);
}

Result<std::uint32_t> find_group_id(const std::string& group) {
    std::vector<char> buffer;
    if (const auto entry = look_up_account(::getgrnam_r, group.c_str(), buffer)) {
        return entry->gr_gid;
    }
    return fail(ErrorCode::NotFound, "the group \"{}\" does not exist", group);
}

Result<std::string> find_user_name(std::uint32_t uid) {
    std::vector<char> buffer;
    if (const auto entry = look_up_account(::getpwuid_r, uid, buffer)) {
        return entry->pw_name;
    }
    return fail(ErrorCode::NotFound, "no user has UID {}", uid);
}

Result<std::vector<std::uint32_t>> check_member(
    const std::string& group, const std::string& name, const std::string& uid
) {
    const auto refuse = [&](const std::string& reason, ErrorCode code = ErrorCode::PermissionDenied
                        ) { return fail(code, "user {} {}", name, reason); };
    std::vector<char> buffer;
    const auto account = look_up_account(::getpwnam_r, name.c_str(), buffer);
    if (!account) {
        return refuse("does not exist", ErrorCode::NotFound);
    }
    if (std::to_string(account->pw_uid) != uid) {
        return refuse(fmt::format("has UID {} instead of {}", account->pw_uid, uid));
    }
    if (account->pw_uid == 0) {
        return refuse("cannot be a member of a team");
    }
    const auto shadow = look_up_account(::getspnam_r, name.c_str(), buffer);
    const std::int64_t today = io::wall_now().unix_ns / hours(24).ns;
    if (shadow && shadow->sp_expire >= 0 && today >= shadow->sp_expire) {
        return refuse("has an expired account");
    }
    std::vector<std::uint32_t> groups = groups_of_account(name, account->pw_gid);
    const auto team = find_group_id(group);
    if (!team) {
        return refuse("is not a member, because " + team.error().message, ErrorCode::NotFound);
    }
    if (std::ranges::count(groups, *team) == 0) {
        return refuse(fmt::format("is not in the group \"{}\"", group));
    }
    return groups;
}

}  // namespace nl::drivers
