#include "drivers/containerd/image_user.h"

#include "drivers/files/confined_open.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <sstream>

namespace nl::drivers {
namespace {

constexpr std::size_t kMaxUserFileBytes = std::size_t{1} << 20;

/// A file of the image, links followed as the task would see them; "" if there is none.
std::string read_in_image(const std::vector<std::string>& folders, const char* path) {
    for (const std::string& folder : folders) {
        const int root = ::open(folder.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (root < 0) {
            continue;
        }
        const int fd = open_confined(root, path, O_RDONLY | O_NONBLOCK, 0, Confinement::AsRoot);
        ::close(root);
        if (fd < 0) {
            continue;
        }
        struct stat info{};
        std::string out;
        if (::fstat(fd, &info) == 0 && S_ISREG(info.st_mode)) {
            char bytes[16384];
            ssize_t n = 0;
            while (out.size() < kMaxUserFileBytes && (n = ::read(fd, bytes, sizeof bytes)) > 0) {
                out.append(bytes, static_cast<std::size_t>(n));
            }
        }
        ::close(fd);
        return out;
    }
    return "";
}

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

std::vector<std::string> snapshot_folders(
    const std::string& type, const std::string& source, const std::vector<std::string>& options
) {
    if (type != "overlay") {
        return {source};
    }
    std::vector<std::string> out;
    for (const std::string_view name : {"upperdir=", "lowerdir="}) {
        for (const std::string& option : options) {
            if (option.starts_with(name)) {
                std::istringstream folders(option.substr(name.size()));
                for (std::string one; std::getline(folders, one, ':');) {
                    out.push_back(std::move(one));
                }
            }
        }
    }
    return out;
}

Result<TaskUser> find_image_user(const std::vector<std::string>& folders, const std::string& text) {
    const std::size_t colon = text.find(':');
    const std::string user = text.empty() ? "0" : text.substr(0, colon);
    const std::string group = colon == std::string::npos ? "" : text.substr(colon + 1);
    TaskUser out{.name = user, .groups = {}};
    const auto uid = id_number(user);
    bool found = false;
    for (const auto& row : rows_of(read_in_image(folders, "etc/passwd"))) {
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
    for (const auto& row : rows_of(read_in_image(folders, "etc/group"))) {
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
    // Among the others too, so that no program can put it off to get past what is refused to it.
    out.groups.insert(out.groups.begin(), out.gid);
    return out;
}

}  // namespace nl::drivers
