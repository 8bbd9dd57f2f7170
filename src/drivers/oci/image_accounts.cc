#include "drivers/oci/image_accounts.h"

#include <charconv>
#include <optional>
#include <sstream>

namespace nl::drivers {
namespace {

std::optional<std::uint32_t> id_number(const std::string& text) {
    std::uint32_t out = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
    return !text.empty() && error == std::errc{} && end == text.data() + text.size()
               ? std::optional(out)
               : std::nullopt;
}

std::vector<std::vector<std::string>> rows_of(const std::string& text) {
    std::vector<std::vector<std::string>> out;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
        std::vector<std::string> row;
        std::istringstream fields(line);
        for (std::string field; std::getline(fields, field, ':');) {
            row.push_back(std::move(field));
        }
        out.push_back(std::move(row));
    }
    return out;
}

}  // namespace

Result<TaskUser> resolve_image_user(
    const std::string& text, const std::string& passwd, const std::string& groups
) {
    const std::size_t colon = text.find(':');
    const std::string user = text.empty() || colon == 0 ? "0" : text.substr(0, colon);
    const std::string group = colon == std::string::npos ? "" : text.substr(colon + 1);
    TaskUser out{.name = user, .groups = {}};
    const auto uid = id_number(user);
    bool found = false;
    for (const auto& row : rows_of(passwd)) {
        if (row.size() < 6 || !(uid ? id_number(row[2]) == uid : row[0] == user)) {
            continue;
        }
        out.name = row[0];
        out.uid = id_number(row[2]).value_or(0);
        out.gid = id_number(row[3]).value_or(0);
        out.home = row[5];
        found = id_number(row[2]).has_value();
        break;
    }
    if (!found && !uid && user != "root") {
        return fail(ErrorCode::NotFound, "user \"{}\" does not exist in the image", user);
    }
    out.uid = uid.value_or(out.uid);
    const auto gid = id_number(group);
    bool group_found = group.empty() || gid.has_value();
    for (const auto& row : rows_of(groups)) {
        const auto number = row.size() >= 3 ? id_number(row[2]) : std::nullopt;
        if (!number) {
            continue;
        }
        if (!group.empty()) {
            if (!gid && row[0] == group) {
                out.gid = *number;
                group_found = true;
            }
            continue;
        }
        std::istringstream members(row.size() > 3 ? row[3] : "");
        for (std::string one; std::getline(members, one, ',');) {
            if (one == out.name && *number != out.gid) {
                out.groups.push_back(*number);
            }
        }
    }
    if (!group_found) {
        return fail(ErrorCode::NotFound, "group \"{}\" does not exist in the image", group);
    }
    out.gid = gid.value_or(out.gid);
    // As a supplementary group too, a program cannot drop it to bypass a denial.
    out.groups.insert(out.groups.begin(), out.gid);
    return out;
}

}  // namespace nl::drivers
