#include "drivers/logs/logs_files.h"

#include "drivers/files/directory_entries.h"
#include "model/runs/sequence_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <tuple>
#include <utility>

namespace nl::drivers {
namespace {

/// Returns the stream part of a file name, or "" if it belongs to none of these tasks.
std::string_view stream_of(std::string_view name, const std::vector<std::string>& tasks) {
    for (const std::string& task : tasks) {
        if (name.starts_with(task)) {
            const std::string_view rest = name.substr(task.size());
            if (rest == ".stdout" || rest == ".stderr" ||
                rest == std::string(".") + model::kPassedLogType) {
                return name;
            }
        }
    }
    return {};
}

}  // namespace

std::vector<LogFile> log_files(int directory, const std::vector<std::string>& tasks) {
    std::vector<LogFile> out;
    for_each_entry(directory, [&](std::string_view name) {
        const std::size_t dot = name.rfind('.');
        LogFile file;
        const char* const end = name.data() + name.size();
        if (dot == std::string_view::npos || dot + 1 == name.size()) {
            return;
        }
        const auto [last, failed] = std::from_chars(name.data() + dot + 1, end, file.number);
        const std::string_view stream = stream_of(name.substr(0, dot), tasks);
        struct stat info{};
        if (failed != std::errc() || last != end || file.number < 0 || stream.empty() ||
            fstatat(directory, name.data(), &info, AT_SYMLINK_NOFOLLOW) != 0 ||
            !S_ISREG(info.st_mode)) {
            return;
        }
        file.stream = stream;
        file.size = info.st_size;
        file.changed = WallTime{info.st_mtim.tv_sec * 1'000'000'000 + info.st_mtim.tv_nsec};
        out.push_back(std::move(file));
    });
    std::ranges::sort(out, {}, [](const LogFile& one) { return std::tie(one.stream, one.number); });
    return out;
}

}  // namespace nl::drivers
