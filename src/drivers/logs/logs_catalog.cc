#include "drivers/logs/logs_catalog.h"

#include "base/codec.h"
#include "drivers/files/task_paths.h"
#include "drivers/logs/log_shares.h"
#include "drivers/logs/logs_files.h"
#include "io/files.h"
#include "io/log.h"
#include "io/unique_fd.h"
#include "supervisor/log_hold.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>

namespace nl::drivers {
namespace {

/// The metadata file, stored with retained logs and in allocations that are being removed.
constexpr const char* kLogMetadataFile = "/.logs-of";
/// Bounds on the interval between checks for expired logs.
constexpr Duration kPruneMin = seconds(1);
constexpr Duration kPruneMax = seconds(20);

void remove_directories(const std::vector<std::string>& paths) {
    for (const std::string& path : paths) {
        std::error_code error;
        std::filesystem::remove_all(path, error);
        if (error) {
            io::log_warn(
                "client", "cannot remove the retained logs in {}: {}", path, error.message()
            );
        }
    }
}

void move_logs(
    const std::string& from,
    const std::string& directory,
    const std::string& to,
    const std::vector<std::string>& tasks
) {
    const auto opened = open_beneath(from, directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0);
    const io::UniqueFd target(
        ::open((to + "/" + directory).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    );
    if (!opened) {
        return;
    }
    const io::UniqueFd source(*opened);
    for (const LogFile& file : log_files(source.get(), tasks)) {
        const std::string name = file.stream + "." + std::to_string(file.number);
        if (target && ::renameat(source.get(), name.c_str(), target.get(), name.c_str()) != 0) {
            io::log_warn(
                "client",
                "cannot retain log file {}/{}/{} because moving it failed",
                from,
                directory,
                name
            );
        }
    }
}

bool has_log_files(const std::string& root, const std::vector<std::string>& tasks) {
    const io::UniqueFd dir(
        ::open((root + "/alloc/logs").c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    );
    return !dir || !log_files(dir.get(), tasks).empty();
}

std::int64_t bytes_in(const std::string& kept, const std::vector<std::string>& tasks) {
    std::int64_t bytes = 0;
    for (const char* directory : {"/alloc/logs", "/.unsent"}) {
        const io::UniqueFd dir(
            ::open((kept + directory).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        );
        for (const LogFile& file : dir ? log_files(dir.get(), tasks) : std::vector<LogFile>{}) {
            bytes += file.size;
        }
    }
    return bytes;
}

bool has_brief_retention(const protocol::KeptLogs& about) {
    return about.keep_for && *about.keep_for <= LogCatalog::kBriefRetention && about.keep_runs == 0;
}

/// A full disk does not override what a job has asked for, as it does the node's defaults.
bool has_own_retention(const protocol::KeptLogs& about) {
    return (about.keep_for || about.keep_runs) && !has_brief_retention(about);
}

}  // namespace

LogCatalog::LogCatalog(std::string alloc_root, const Rules& rules)
    : root_(std::move(alloc_root)), rules_(rules) {}

Result<void> LogCatalog::open() {
    NL_TRY_VOID(io::make_directories(root_ + "/.logs", 0700));
    const auto names = io::list_directory(root_ + "/.logs");
    std::vector<std::string> damaged;
    const std::lock_guard lock(mutex_);
    for (const std::string& name : names ? *names : std::vector<std::string>{}) {
        const std::string path = root_ + "/.logs/" + name;
        const auto id = Uuid::parse(name);
        const auto text = io::read_file(path + kLogMetadataFile);
        auto about = text ? decode<protocol::KeptLogs>(*text)
                          : Result<protocol::KeptLogs>(std::unexpected(text.error()));
        if (!id || !about || about->alloc_id != *id) {
            damaged.push_back(path);
            continue;
        }
        if (about->bytes == 0) {
            // The agent was killed while moving these logs.
            about->bytes = bytes_in(path, about->tasks);
        }
        if (about->bytes == 0) {
            damaged.push_back(path);
            continue;
        }
        retained_bytes_ += about->bytes;
        order_.emplace(about->ended, *id);
        retained_.emplace(*id, std::move(*about));
    }
    remove_directories(damaged);
    return {};
}

void LogCatalog::set_rules(const Rules& rules) {
    const std::lock_guard lock(mutex_);
    rules_ = rules;
}

void LogCatalog::set_forwards(bool forwards) {
    const std::lock_guard lock(mutex_);
    forwards_ = forwards;
    std::vector<std::string> needless;
    for (const auto& [id, about] : live_) {
        std::string directory = live_path(id) + "/" + supervisor::kUnsentDir;
        if (forwards) {
            // This fails harmlessly if the allocation has no directory.
            static_cast<void>(::mkdir(directory.c_str(), 0700));
        } else if (io::exists(directory)) {
            needless.push_back(std::move(directory));
        }
    }
    remove_directories(needless);
}

void LogCatalog::begin(protocol::KeptLogs about) {
    const std::lock_guard lock(mutex_);
    const Uuid id = about.alloc_id;
    live_.insert_or_assign(id, std::move(about));
}

void LogCatalog::leave(const Uuid& alloc) const {
    const std::lock_guard lock(mutex_);
    const auto found = live_.find(alloc);
    // A directory that has no log file by now gets none, so nothing will need the metadata.
    if (found == live_.end() || !has_log_files(live_path(alloc), found->second.tasks)) {
        return;
    }
    // The file is not synced, because it needs to survive only an agent crash, not power loss.
    const std::string path = live_path(alloc) + kLogMetadataFile;
    const Bytes text = encode(found->second);
    const io::UniqueFd file(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600)
    );
    if (file &&
        ::write(file.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
        ::unlink(path.c_str());
    }
}

bool LogCatalog::keep(const Uuid& alloc, WallTime now) {
    const std::lock_guard lock(mutex_);
    const std::string from = live_path(alloc);
    const std::string to = retained_path(alloc);
    protocol::KeptLogs about;
    if (auto known = live_.extract(alloc); !known.empty()) {
        about = std::move(known.mapped());
    } else if (const auto text = io::read_file(from + kLogMetadataFile)) {
        auto left = decode<protocol::KeptLogs>(*text);
        about = left ? std::move(*left) : protocol::KeptLogs{};
    }
    const bool stays = about.keep_for.value_or(rules_.keep_for).ns > 0 ||
                       about.keep_runs.value_or(rules_.keep_runs) > 0;
    if (about.alloc_id != alloc || (!stays && !forwards_) || bytes_in(from, about.tasks) == 0) {
        // An agent that was killed may have moved all of them.
        return retained_.contains(alloc);
    }
    for (const std::string& directory :
         {to,
          to + "/alloc",
          to + "/alloc/logs",
          to + "/" + supervisor::kUnsentDir,
          to + "/" + supervisor::kLogTimesDir}) {
        if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) {
            io::log_warn(
                "client",
                "cannot retain the logs of allocation {}: failed to create {}",
                alloc,
                directory
            );
            return false;
        }
    }
    // Write the metadata first, so that moved logs always have a known owner.
    about.ended = now;
    const auto record = [&] {
        const std::string path = to + kLogMetadataFile;
        const Bytes text = encode(about);
        const io::UniqueFd file(
            ::open((path + ".new").c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)
        );
        return file &&
               ::write(file.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
               ::rename((path + ".new").c_str(), path.c_str()) == 0;
    };
    if (!record()) {
        remove_directories({to});
        return false;
    }
    move_logs(from, "alloc/logs", to, about.tasks);
    move_logs(from, supervisor::kUnsentDir, to, about.tasks);
    move_logs(from, supervisor::kLogTimesDir, to, about.tasks);
    about.bytes = bytes_in(to, about.tasks);
    if (about.bytes == 0 || !record()) {
        remove_directories({to});
        return false;
    }
    rotated_.erase(alloc);
    if (const auto before = retained_.find(alloc); before != retained_.end()) {
        // This completes a move that an agent crash interrupted.
        retained_bytes_ -= before->second.bytes;
        order_.erase({before->second.ended, alloc});
    }
    retained_bytes_ += about.bytes;
    order_.emplace(now, alloc);
    retained_.insert_or_assign(alloc, std::move(about));
    return true;
}

std::vector<Uuid> LogCatalog::unwanted(WallTime now, std::int64_t bytes_max) const {
    std::map<std::pair<std::string, std::string>, std::int64_t> runs;
    std::vector<RetainedLog> wanted;
    std::vector<std::pair<Uuid, bool>> all;
    const bool frees_disk = bytes_max < rules_.keep_bytes;
    const bool lacks_room = retained_bytes_ > bytes_max || retained_.size() > kKeptMax;
    // Newest first.
    for (auto at = order_.rbegin(); at != order_.rend(); ++at) {
        const protocol::KeptLogs& about = retained_.at(at->second);
        // Logs that would soon be deleted anyway must not displace any others.
        if (lacks_room && has_brief_retention(about)) {
            all.emplace_back(at->second, false);
            continue;
        }
        const std::string& job = about.parent_id.empty() ? about.job_id : about.parent_id;
        const std::int64_t run = ++runs[{about.namespace_, job}];
        const bool by_rule = run <= about.keep_runs.value_or(rules_.keep_runs) ||
                             now - about.ended < about.keep_for.value_or(rules_.keep_for);
        if (by_rule && frees_disk && has_own_retention(about)) {
            bytes_max = std::max<std::int64_t>(bytes_max - about.bytes, 0);
            continue;
        }
        all.emplace_back(at->second, by_rule);
        if (by_rule) {
            wanted.push_back({about.namespace_, about.bytes});
        }
    }
    const std::vector<bool> stays = logs_within_limits(wanted, bytes_max, std::int64_t{kKeptMax});
    std::vector<Uuid> out;
    for (std::size_t next = 0; const auto& [id, by_rule] : all) {
        if (!by_rule || !stays[next++]) {
            out.push_back(id);
        }
    }
    std::ranges::reverse(out);
    return out;
}

std::vector<Uuid> LogCatalog::prune(WallTime now, const Sent& sent, std::int64_t missing_bytes) {
    prune_rotated(sent);
    std::vector<Uuid> candidates;
    {
        const std::lock_guard lock(mutex_);
        std::int64_t expendable = 0;
        for (auto at = retained_.begin(); missing_bytes > 0 && at != retained_.end(); ++at) {
            expendable += has_own_retention(at->second) ? 0 : at->second.bytes;
        }
        const bool helps_disk = missing_bytes > 0 && missing_bytes <= expendable;
        const std::int64_t bytes_max = std::min(
            rules_.keep_bytes, helps_disk ? retained_bytes_ - missing_bytes : rules_.keep_bytes
        );
        if (now < next_prune_ && retained_bytes_ <= bytes_max && retained_.size() <= kKeptMax) {
            return {};
        }
        next_prune_ = now + std::clamp(rules_.keep_for / 10, kPruneMin, kPruneMax);
        candidates = unwanted(now, bytes_max);
    }
    // Call without the lock, because the callback's owner may be opening a file.
    std::set<Uuid> waiting;
    for (const Uuid& id : candidates) {
        if (!sent.all(id)) {
            waiting.insert(id);
        }
    }
    std::vector<std::string> paths;
    std::vector<Uuid> removed;
    {
        const std::lock_guard lock(mutex_);
        std::int64_t unsent = held_bytes_;
        for (const Uuid& id : waiting) {
            unsent += retained_.contains(id) ? retained_.at(id).bytes : 0;
        }
        for (const Uuid& id : candidates) {
            const auto found = retained_.find(id);
            if (found == retained_.end()) {
                continue;
            }
            if (waiting.contains(id)) {
                if (unsent <= rules_.unsent_bytes && retained_.size() <= 2 * kKeptMax) {
                    continue;
                }
                unsent -= found->second.bytes;
            }
            retained_bytes_ -= found->second.bytes;
            order_.erase({found->second.ended, id});
            retained_.erase(found);
            paths.push_back(retained_path(id));
            removed.push_back(id);
        }
    }
    remove_directories(paths);
    return removed;
}

void LogCatalog::note_rotation(const Uuid& alloc) {
    const std::lock_guard lock(mutex_);
    if (live_.contains(alloc)) {
        rotated_.insert(alloc);
    }
}

void LogCatalog::prune_rotated(const Sent& sent) {
    struct Held {
        std::string path;
        Uuid alloc;
        LogFile file;
    };
    std::vector<Held> held;
    std::vector<std::pair<Uuid, std::vector<std::string>>> rotated;
    {
        const std::lock_guard lock(mutex_);
        for (const Uuid& id : rotated_) {
            if (const auto found = live_.find(id); found != live_.end()) {
                rotated.emplace_back(id, found->second.tasks);
            }
        }
    }
    std::int64_t bytes = 0;
    for (const auto& [id, tasks] : rotated) {
        const std::string folder = live_path(id) + "/" + supervisor::kUnsentDir;
        const io::UniqueFd dir(
            ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        );
        if (!dir) {
            continue;
        }
        for (LogFile& file : log_files(dir.get(), tasks)) {
            std::string path = folder + "/" + file.stream + "." + std::to_string(file.number);
            if (sent.file(id, file.stream, file.number)) {
                ::unlink(path.c_str());
                continue;
            }
            bytes += file.size;
            held.push_back({std::move(path), id, std::move(file)});
        }
    }
    std::int64_t bound = 0;
    {
        const std::lock_guard lock(mutex_);
        bound = rules_.unsent_bytes;
    }
    if (bytes > bound) {
        std::ranges::sort(held, {}, [](const Held& one) { return one.file.changed; });
        for (const Held& one : held) {
            if (bytes <= bound) {
                break;
            }
            ::unlink(one.path.c_str());
            bytes -= one.file.size;
        }
    }
    const std::lock_guard lock(mutex_);
    held_bytes_ = bytes;
}

std::string LogCatalog::retained_dir(const Uuid& alloc) const {
    const std::lock_guard lock(mutex_);
    return retained_.contains(alloc) ? retained_path(alloc) : "";
}

std::vector<protocol::KeptLogs> LogCatalog::find(const protocol::CallRequest& requested) const {
    const auto value = [&](const char* key) {
        const auto found = requested.set.find(key);
        return found == requested.set.end() ? std::string() : found->second;
    };
    const std::string job = value("job");
    const std::string ns = value("namespace");
    const auto matches = [&](const protocol::KeptLogs& about) {
        return job.empty()
                   ? !requested.path.empty() && about.alloc_id.str().starts_with(requested.path)
                   : about.namespace_ == ns && (about.job_id == job || about.parent_id == job);
    };
    std::vector<protocol::KeptLogs> out;
    const std::lock_guard lock(mutex_);
    if (const auto id = Uuid::parse(requested.path); id && !id->is_nil()) {
        if (const auto at = retained_.find(*id); at != retained_.end() && matches(at->second)) {
            out.push_back(at->second);
        }
        return out;
    }
    for (auto at = order_.rbegin(); at != order_.rend(); ++at) {
        if (const protocol::KeptLogs& about = retained_.at(at->second); matches(about)) {
            out.push_back(about);
        }
    }
    return out;
}

std::vector<protocol::KeptLogs> LogCatalog::all() const {
    std::vector<protocol::KeptLogs> out;
    const std::lock_guard lock(mutex_);
    out.reserve(live_.size() + retained_.size());
    for (const auto* known : {&live_, &retained_}) {
        for (const auto& [id, about] : *known) {
            out.push_back(about);
        }
    }
    return out;
}

LogCatalog::Totals LogCatalog::totals() const {
    const std::lock_guard lock(mutex_);
    return {static_cast<std::int64_t>(retained_.size()), retained_bytes_, held_bytes_};
}

}  // namespace nl::drivers
