#include "drivers/files/file_times.h"

#include "base/percent_encoding.h"
#include "base/strings.h"
#include "drivers/files/task_paths.h"
#include "io/unique_fd.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>

namespace nl::drivers {
namespace {

constexpr std::int64_t kFileTimeSecond = seconds(1).ns;
/// The second of January 1980. ZIP files cannot hold earlier times, in any time zone.
constexpr WallTime kEarliestFileTime{315'619'200 * kFileTimeSecond};

}  // namespace

WallTime modification_time(const struct stat& file) {
    const auto whole =
        std::clamp<std::int64_t>(file.st_mtim.tv_sec, 0, INT64_MAX / kFileTimeSecond - 1);
    return {whole * kFileTimeSecond + file.st_mtim.tv_nsec};
}

void set_modification_time(int directory, const std::string& path, WallTime time) {
    time = std::max(time, kEarliestFileTime);
    const std::array times{
        timespec{0, UTIME_OMIT},
        timespec{time.unix_ns / kFileTimeSecond, time.unix_ns % kFileTimeSecond}
    };
    ::utimensat(directory, path.c_str(), times.data(), AT_SYMLINK_NOFOLLOW);
}

std::string file_time_line(std::string_view path, WallTime time) {
    return fmt::format("{} {}\n", time.unix_ns, percent_encode(path));
}

void apply_file_times(
    std::string_view lines, const std::string& base, const std::string& directory
) {
    for (const std::string_view line : strings::split(lines, "\n")) {
        const auto fields = strings::split(line, " ", 2);
        WallTime time;
        if (fields.size() != 2 ||
            std::from_chars(fields[0].begin(), fields[0].end(), time.unix_ns).ec != std::errc()) {
            continue;
        }
        const std::string name = percent_decode_lenient(fields[1]);
        const std::filesystem::path path = std::filesystem::path(directory) / name;
        if (name.contains('\0') || path.filename() == "..") {
            continue;
        }
        const io::UniqueFd parent(
            open_beneath(base, path.parent_path(), O_RDONLY | O_DIRECTORY, 0).value_or(-1)
        );
        if (parent) {
            set_modification_time(parent.get(), path.filename(), time);
        }
    }
}

}  // namespace nl::drivers
