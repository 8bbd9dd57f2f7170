#include "backup/helper_check.h"

#include "backup/confined_directory.h"
#include "backup/postgres_settings.h"
#include "base/strings.h"
#include "drivers/files/task_paths.h"
#include "io/files.h"
#include "model/backup_directories.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <csignal>
#include <filesystem>
#include <future>
#include <thread>

namespace nl::backup {
namespace {

constexpr std::int64_t kCheckMemoryReserveBytes = 128 << 20;
/// A recovery uses up only a fraction of either reserve in this time.
constexpr std::chrono::milliseconds kCheckWatchInterval{20};
constexpr int kCheckKillRoundsMax = 250;
constexpr std::int64_t kFullDiskBytesMax = 1 << 30;
constexpr std::int64_t kFullDiskPercent = 5;

bool is_memory_low() {
    constexpr std::string_view kKey = "MemAvailable:";
    const std::string text = io::read_file("/proc/meminfo").value_or("");
    const std::size_t at = text.find(kKey);
    if (at == std::string::npos) {
        return false;
    }
    const std::string_view number =
        strings::trim_left(std::string_view(text).substr(at + kKey.size()));
    std::int64_t kibibytes = 0;
    std::from_chars(number.data(), number.data() + number.size(), kibibytes);
    return kibibytes < kCheckMemoryReserveBytes >> 10;
}

/// A mounted file must keep its inode, so it is written in place.
Result<void> write_helper_file(
    const model::BackupPermit& permit, const std::string& path, BytesView content
) {
    // The helper's user is known only inside its image.
    const mode_t mask = ::umask(0);
    const auto opened = drivers::open_beneath(
        "../" + permit.helper_task, path, O_WRONLY | O_CREAT | O_TRUNC | O_NONBLOCK, 0644
    );
    ::umask(mask);
    NL_TRY_VOID(opened);
    const io::UniqueFd file(*opened);
    if (::write(file.get(), content.data(), content.size()) != std::ssize(content)) {
        return failure("cannot write {} for the helper task", path);
    }
    return {};
}

std::string assignment_lines(const StringMap& pairs) {
    std::string out;
    for (const auto& [name, value] : pairs) {
        out +=
            name.contains('\n') || value.contains('\n') ? "" : fmt::format("{}={}\n", name, value);
    }
    return out;
}

/// Ending a command does not end its children with every driver. They all work in one of these
/// directories. Returns true if there was such a process.
bool kill_processes_in(const std::vector<ConfinedDirectory>& directories) {
    bool has_killed = false;
    for (const std::string& name :
         io::list_directory("/proc").value_or(std::vector<std::string>())) {
        pid_t pid = 0;
        std::from_chars(name.data(), name.data() + name.size(), pid);
        const auto is_working_directory = [&](const ConfinedDirectory& directory) {
            std::error_code exited;
            return std::filesystem::equivalent("/proc/" + name + "/cwd", directory.path(), exited);
        };
        if (pid > 0 && std::ranges::any_of(directories, is_working_directory)) {
            has_killed = ::kill(pid, SIGKILL) == 0 || has_killed;
        }
    }
    return has_killed;
}

CheckResult check_result_of(const CommandEnd& end) {
    using enum CheckResult::Outcome;
    if (end.kind == CommandEnd::Kind::Succeeded) {
        return {};
    }
    return {
        end.kind == CommandEnd::Kind::Failed ? Failed : NotRun,
        end.obstacle.empty() ? end.result.error().message : end.obstacle
    };
}

/// Returns the result of a check that has to end now, if the node is short of space or memory.
std::optional<CheckResult> resource_shortage(std::int64_t disk_reserve) {
    const bool is_disk_low = free_disk_bytes(".") < disk_reserve;
    if (!is_disk_low && !is_memory_low()) {
        return std::nullopt;
    }
    const std::int64_t reserve = is_disk_low ? disk_reserve : kCheckMemoryReserveBytes;
    return CheckResult{
        CheckResult::Outcome::NotRun,
        fmt::format(
            "it was ended, because the node had less than {} of {} left",
            binary_size(static_cast<std::uint64_t>(reserve)),
            is_disk_low ? "disk space" : "memory"
        ),
        is_disk_low
    };
}

}  // namespace

std::int64_t node_reserve_bytes(const std::string& path) {
    std::error_code error;
    const auto capacity = static_cast<std::int64_t>(std::filesystem::space(path, error).capacity);
    return std::clamp(capacity / 100 * kFullDiskPercent, kRestoreReserveBytes, kFullDiskBytesMax);
}

Result<void> check_node_resources(std::int64_t disk_reserve) {
    const auto shortage = resource_shortage(disk_reserve);
    return shortage ? fail(ErrorCode::ResourceExhausted, "{}", shortage->reason) : Result<void>();
}

Result<void> configure_helper(const model::BackupPermit& permit, std::string_view start_file) {
    StringMap settings = settings_for_copy(permit.check_arguments);
    if (settings.empty()) {
        settings = settings_for_copy(parse_start_file(start_file));
        // The settings of extensions and applications may have come from secrets.
        std::erase_if(settings, [&](const auto& setting) {
            return setting.first.contains('.') && !permit.order.plan.check.empty();
        });
    }
    StringMap files = permit.check_files;
    files[fmt::format("secrets/{}", model::kCheckVariablesFile)] =
        assignment_lines(permit.check_variables);
    files[fmt::format("secrets/{}", model::kCheckSettingsFile)] = assignment_lines(settings);
    for (const auto& [path, content] : files) {
        NL_TRY_VOID(write_helper_file(permit, path, content));
    }
    return {};
}

CheckResult run_check(
    BackupSession& session,
    const char* which,
    const std::string& scratch,
    const std::string& data,
    std::int64_t disk_reserve
) {
    // They are opened first, because the command could replace them with links.
    std::vector<ConfinedDirectory> directories;
    for (const std::string& relative : {std::string(), data}) {
        if (auto directory = ConfinedDirectory::open(scratch, relative)) {
            directories.push_back(std::move(*directory));
        }
    }
    std::atomic<bool> is_cancelled{false};
    auto command = std::async(std::launch::async, [&] {
        return session.run_to_end(
            which, session.permit.helper_task, true, {{"data", data}}, &is_cancelled
        );
    });
    std::optional<CheckResult> ended;
    // The servers limit how long the command runs.
    while (command.wait_for(kCheckWatchInterval) != std::future_status::ready) {
        ended = ended ? ended : resource_shortage(disk_reserve);
        if (ended) {
            is_cancelled = true;
            kill_processes_in(directories);
        }
    }
    const CommandEnd end = command.get();
    for (int round = 0;
         !end.result && round < kCheckKillRoundsMax && kill_processes_in(directories);
         ++round) {
        std::this_thread::sleep_for(kCheckWatchInterval);
    }
    return ended.value_or(check_result_of(end));
}

}  // namespace nl::backup
