#include "drivers/users.h"

#include "io/clock.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <mutex>
#include <optional>
#include <sstream>

namespace nl::drivers {
namespace {

constexpr std::uint32_t kNobodyId = 65534;
constexpr std::size_t kSpaceBytes = 16384;
constexpr int kMaxGroups = 64;

std::optional<std::uint32_t> number(const std::string& text) {
    std::uint32_t out = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
    if (text.empty() || error != std::errc{} || end != text.data() + text.size()) {
        return std::nullopt;
    }
    return out;
}

Result<DeniedIds::Ranges> ranges_of(const char* option, const std::string& text) {
    DeniedIds::Ranges out;
    std::istringstream parts(text);
    for (std::string part; std::getline(parts, part, ',');) {
        std::erase(part, ' ');
        const std::size_t dash = part.find('-');
        const auto from = number(part.substr(0, dash));
        const auto to = dash == std::string::npos ? from : number(part.substr(dash + 1));
        if (!from || !to || *from > *to) {
            return fail(ErrorCode::InvalidArgument, "invalid {} value \"{}\"", option, text);
        }
        out.emplace_back(*from, *to);
    }
    return out;
}

/// Each lookup may start `getent`, and each item of an array needs the same ones.
Result<TaskUser> find_denied_user(const std::string& name) {
    constexpr Duration kCachedFor = seconds(1);
    static std::mutex mutex;
    static std::map<std::string, std::pair<Instant, Result<TaskUser>>> cache;
    const std::scoped_lock lock(mutex);
    auto& [expires, user] = cache[name];
    if (io::now() >= expires) {
        user = find_user(name);
        expires = io::now() + kCachedFor;
    }
    return user;
}

bool is_in(const DeniedIds::Ranges& ranges, std::uint32_t id) {
    return std::ranges::any_of(ranges, [&](const auto& range) {
        return range.first <= id && id <= range.second;
    });
}

}  // namespace

Result<DeniedIds> denied_ids(const std::string& uids, const std::string& gids) {
    DeniedIds out;
    NL_TRY(out.uids, ranges_of("denied_host_uids", uids));
    NL_TRY(out.gids, ranges_of("denied_host_gids", gids));
    return out;
}

Result<void> check_ids(const DeniedIds& denied, const TaskUser& user) {
    if (is_in(denied.uids, user.uid)) {
        return fail(ErrorCode::PermissionDenied, "running as uid {} is disallowed", user.uid);
    }
    std::vector<std::uint32_t> groups = user.groups;
    groups.push_back(user.gid);
    for (const std::uint32_t gid : groups) {
        if (is_in(denied.gids, gid)) {
            return fail(ErrorCode::PermissionDenied, "running as gid {} is disallowed", gid);
        }
    }
    return {};
}

Result<TaskUser> find_user(const std::string& text) {
    const std::size_t colon = text.find(':');
    const std::string user = text.substr(0, colon);
    const std::string group = colon == std::string::npos ? "" : text.substr(colon + 1);
    std::vector<char> space(kSpaceBytes);
    passwd entry{};
    passwd* found = nullptr;
    TaskUser out;
    const auto uid = number(user);
    if (uid) {
        ::getpwuid_r(*uid, &entry, space.data(), space.size(), &found);
        out.uid = *uid;
        out.gid = *uid;
        out.name = user;
    } else {
        ::getpwnam_r(user.c_str(), &entry, space.data(), space.size(), &found);
        // An empty container has no list of users, and these two are the same everywhere.
        if (found == nullptr && (user == "root" || user == "nobody")) {
            out.uid = out.gid = user == "root" ? 0 : kNobodyId;
            out.name = user;
        } else if (found == nullptr) {
            return fail(ErrorCode::NotFound, "user \"{}\" does not exist on this node", user);
        }
    }
    if (found != nullptr) {
        out.name = entry.pw_name;
        out.uid = entry.pw_uid;
        out.gid = entry.pw_gid;
        out.home = entry.pw_dir;
        // Nobody is to have nothing: no group of its own opens anything.
        if (out.name != "nobody") {
            gid_t groups[kMaxGroups];
            int count = kMaxGroups;
            if (::getgrouplist(entry.pw_name, entry.pw_gid, groups, &count) < 0) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "user \"{}\" is in more than {} groups",
                    user,
                    kMaxGroups
                );
            }
            for (int i = 0; i < count; ++i) {
                if (groups[i] != entry.pw_gid) {
                    out.groups.push_back(groups[i]);
                }
            }
        }
    }
    if (!group.empty()) {
        std::uint32_t asked = 0;
        if (const auto gid = number(group)) {
            asked = *gid;
        } else {
            ::group record{};
            ::group* known = nullptr;
            ::getgrnam_r(group.c_str(), &record, space.data(), space.size(), &known);
            if (known == nullptr) {
                return fail(ErrorCode::NotFound, "group \"{}\" does not exist on this node", group);
            }
            asked = record.gr_gid;
        }
        // What a group may read is for its members.
        if (out.uid != 0 && asked != out.gid &&
            std::ranges::find(out.groups, asked) == out.groups.end()) {
            return fail(
                ErrorCode::PermissionDenied,
                "user \"{}\" is not in group \"{}\" on this node",
                user,
                group
            );
        }
        out.gid = asked;
        out.groups.clear();
    }
    return out;
}

void add_login(const TaskUser& user, StringMap& env) {
    env.try_emplace("HOME", user.home.empty() ? "/" : user.home);
    env.try_emplace("USER", user.name);
    env.try_emplace("LOGNAME", user.name);
}

Result<void> check_user(
    const UserPolicy& policy, const std::string& driver, const std::string& text
) {
    if (std::ranges::find(policy.checked_drivers, driver) == policy.checked_drivers.end()) {
        return {};
    }
    const std::string name = text.substr(0, text.find(':'));
    const auto refused = [&] {
        return fail(ErrorCode::PermissionDenied, "running as \"{}\" is disallowed", text);
    };
    const auto uid = number(name);
    for (const std::string& denied : policy.denied) {
        if (name == denied) {
            return refused();
        }
        const auto known = find_denied_user(denied);
        if (!known) {
            continue;
        }
        // Another name for the same number is the same user.
        const auto asked = uid ? std::optional(*uid) : [&]() -> std::optional<std::uint32_t> {
            const auto entry = find_user(name);
            return entry ? std::optional(entry->uid) : std::nullopt;
        }();
        if (asked && *asked == known->uid) {
            return refused();
        }
    }
    return {};
}

}  // namespace nl::drivers
