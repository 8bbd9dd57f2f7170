#include "agent/log_forwarding/log_forwarding.h"

#include "agent/log_forwarding/log_forwarding_worker.h"
#include "client/environment/task_env.h"
#include "drivers/usage/disk_level.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "model/runs/submitter.h"

#include <sys/resource.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <set>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::chrono::seconds kLogCleanupInterval{1};
constexpr std::int64_t kDefaultLogFileMb = 10;
constexpr const char* kPositionsDir = "/log_positions";

/// File descriptors reserved for other uses. Logs may use half of the rest.
constexpr rlim_t kOtherFiles = 1024;

std::size_t log_files_open_max() {
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    return files.rlim_cur > kOtherFiles ? (files.rlim_cur - kOtherFiles) / 2 : 0;
}

/// Such a log only lets `srun` continue after a broken connection, which it awaits for 5 minutes.
bool is_copy_of_session(const model::TaskGroup& group) {
    return std::ranges::any_of(group.tasks, [](const model::Task& task) {
        return task.driver == model::kUserDriver && task.config.contains("outlasts_session");
    });
}

/// Reads per-job log settings. They use metadata so that job files remain valid for Nomad.
void read_overrides(const model::Allocation& alloc, protocol::KeptLogs& about) {
    const model::TaskGroup* group = client::group_of(alloc);
    if (group != nullptr && is_copy_of_session(*group)) {
        about.keep_for = drivers::LogCatalog::kBriefRetention;
        about.keep_runs = 0;
        about.forward = "";
        return;
    }
    const auto value = [&](const char* key) -> const std::string* {
        for (const StringMap* meta :
             {group == nullptr ? nullptr : &group->meta, &alloc.job->meta}) {
            if (meta != nullptr && meta->contains(key)) {
                return &meta->find(key)->second;
            }
        }
        return nullptr;
    };
    const auto refuse = [&](const char* key, const std::string& given, const char* example) {
        io::log_warn(
            "logs",
            "job {}: invalid meta value {} = \"{}\" (expected a value such as \"{}\"); using the "
            "node's setting",
            about.job_id,
            key,
            given,
            example
        );
    };
    if (const std::string* text = value("log_keep_for")) {
        if (const auto given = parse_duration(*text); given && given->ns >= 0) {
            about.keep_for = *given;
        } else {
            refuse("log_keep_for", *text, "72h");
        }
    }
    if (const std::string* text = value("log_keep_runs")) {
        std::int64_t runs = 0;
        const char* const end = text->data() + text->size();
        const auto [last, failed] = std::from_chars(text->data(), end, runs);
        if (failed == std::errc() && last == end && runs >= 0) {
            about.keep_runs = runs;
        } else {
            refuse("log_keep_runs", *text, "50");
        }
    }
    if (model::is_member_namespace(alloc.namespace_)) {
        about.forward = "";
    } else if (const std::string* text = value("log_forward")) {
        about.forward = *text;
    }
}

}  // namespace

LogForwarding::LogForwarding(Options options, LogSettings settings)
    : options_(std::move(options)),
      catalog_(options_.alloc_root, settings.rules),
      settings_(std::move(settings)),
      open_files_(log_files_open_max()) {}

Result<std::unique_ptr<LogForwarding>> LogForwarding::open(Options options) {
    NL_TRY(LogSettings settings, log_settings(options.logs));
    std::unique_ptr<LogForwarding> out(new LogForwarding(std::move(options), std::move(settings)));
    NL_TRY_VOID(out->catalog_.open());
    // Set this now, because directories may be created before start().
    out->catalog_.set_forwards(!out->settings_.receivers.empty());
    return out;
}

LogForwarding::~LogForwarding() {
    stop();
}

void LogForwarding::start() {
    {
        const std::lock_guard lock(mutex_);
        started_ = true;
    }
    apply(settings_);
    cleanup_thread_ = std::thread([this] { tend(); });
}

void LogForwarding::stop() {
    Workers ended;
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_all();
    if (cleanup_thread_.joinable()) {
        cleanup_thread_.join();
    }
    {
        const std::lock_guard lock(mutex_);
        ended.swap(workers_);
    }
    for (const auto& worker : ended) {
        worker->stop();
    }
}

void LogForwarding::reload(const ValueMap& logs) {
    auto settings = log_settings(logs);
    if (!settings) {
        io::log_error("logs", "{}; keeping the previous settings", settings.error().message);
        return;
    }
    apply(std::move(*settings));
}

std::string LogForwarding::positions_of(const std::string& receiver) const {
    return options_.state_dir + kPositionsDir + "/" + receiver;
}

void LogForwarding::apply(LogSettings settings) {
    const std::string directory = options_.state_dir + kPositionsDir;
    Workers ended;
    {
        const std::lock_guard lock(mutex_);
        if (stopping_ || !started_) {
            return;
        }
        for (auto& worker : workers_) {
            if (std::ranges::find(settings.receivers, worker->settings()) ==
                settings.receivers.end()) {
                ended.push_back(std::move(worker));
            }
        }
        std::erase(workers_, nullptr);
    }
    // Stop them outside the lock, because they may be blocked in a request.
    for (const auto& worker : ended) {
        worker->stop();
    }
    const std::lock_guard lock(mutex_);
    settings_ = std::move(settings);
    catalog_.set_rules(settings_.rules);
    catalog_.set_forwards(!settings_.receivers.empty());
    std::set<std::string> names;
    for (const LogReceiverSettings& receiver : settings_.receivers) {
        names.insert(receiver.name);
        if (std::ranges::any_of(workers_, [&](const auto& one) {
                return one->settings() == receiver;
            })) {
            continue;
        }
        auto made = io::make_directories(directory, 0700);
        auto worker = made ? LogWorker::open(
                                 {.receiver = receiver,
                                  .origin =
                                      {.node = options_.node,
                                       .node_name = options_.node_name,
                                       .labels = receiver.labels},
                                  .positions = positions_of(receiver.name),
                                  .catalog = &catalog_,
                                  .open_files = &open_files_,
                                  .task_is_dead = options_.task_is_dead}
                             )
                           : Result<std::unique_ptr<LogWorker>>(std::unexpected(made.error()));
        if (!worker) {
            io::log_error(
                "logs", "cannot forward logs to {}: {}", receiver.name, worker.error().message
            );
            continue;
        }
        (*worker)->start(catalog_.all());
        workers_.emplace_back(std::move(*worker));
    }
    // A receiver that is added again later starts fresh.
    const auto known = io::list_directory(directory);
    for (const std::string& name : known ? *known : std::vector<std::string>{}) {
        if (!names.contains(name)) {
            static_cast<void>(io::remove_file(positions_of(name)));
        }
    }
}

void LogForwarding::begin(const model::Allocation* alloc) {
    if (alloc == nullptr || alloc->job == nullptr) {
        return;
    }
    protocol::KeptLogs about;
    about.alloc_id = alloc->id;
    about.namespace_ = alloc->namespace_;
    about.job_id = alloc->job_id;
    about.parent_id = alloc->job->parent_id;
    about.task_group = alloc->task_group;
    about.name = alloc->name;
    about.job_created = alloc->job->create_index;
    if (const model::TaskGroup* group = client::group_of(*alloc)) {
        for (const model::Task& task : group->tasks) {
            about.tasks.push_back(task.name);
            const std::int64_t mb = task.log_config ? task.log_config->max_file_size_mb : 0;
            about.file_bytes[task.name] = (mb > 0 ? mb : kDefaultLogFileMb) << 20;
        }
    }
    read_overrides(*alloc, about);
    // Update the catalog first, so a worker that starts concurrently finds the allocation.
    catalog_.begin(about);
    for (const auto& worker : workers()) {
        worker->begin(about);
    }
}

void LogForwarding::keep(const Uuid& alloc) {
    const Workers all = workers();
    // Notify before and after the move, so the logs count as unsent until each worker rescans.
    for (const auto& worker : all) {
        worker->moved(alloc);
    }
    const bool kept = catalog_.keep(alloc, io::wall_now());
    for (const auto& worker : all) {
        kept ? worker->moved(alloc) : worker->forget(alloc);
    }
}

std::int64_t LogForwarding::relieve_disk() {
    struct statvfs disk{};
    if (::statvfs(options_.alloc_root.c_str(), &disk) != 0) {
        return 0;
    }
    drivers::DiskSpace space = drivers::space_of(disk);
    // Deleting logs frees too few inodes to matter.
    space.total_inodes = 0;
    is_disk_full_ = drivers::disk_level(space, options_.min_free_bytes, is_disk_full_) ==
                    drivers::DiskLevel::Full;
    const std::uint64_t missing =
        drivers::missing_bytes(space, options_.min_free_bytes, is_disk_full_);
    if (missing > 0 && options_.collect_allocs) {
        options_.collect_allocs();
    }
    // A disk that something else fills slowly would take all logs, a few at a time, and be full
    // anyway. So little cannot be the cause.
    constexpr std::uint64_t kSparedLogsDivisor = 3;
    const std::uint64_t spared =
        drivers::full_disk_bytes(space, options_.min_free_bytes) / kSparedLogsDivisor;
    const auto retained = static_cast<std::uint64_t>(catalog_.totals().kept_bytes);
    return missing + spared <= retained ? static_cast<std::int64_t>(missing) : 0;
}

void LogForwarding::tend() {
    std::unique_lock lock(mutex_);
    while (!stopping_) {
        changed_.wait_for(lock, kLogCleanupInterval, [&] { return stopping_; });
        if (stopping_) {
            return;
        }
        const Workers all = workers_;
        lock.unlock();
        const auto all_workers = [&](const auto& is_sent) {
            return std::ranges::all_of(all, [&](const auto& one) { return is_sent(*one); });
        };
        const std::int64_t missing = relieve_disk();
        const std::vector<Uuid> gone = catalog_.prune(
            io::wall_now(),
            {.all =
                 [&](const Uuid& alloc) {
                     return all_workers([&](const LogWorker& one) { return one.is_sent(alloc); });
                 },
             .file =
                 [&](const Uuid& alloc, const std::string& stream, std::int64_t file) {
                     return all_workers([&](const LogWorker& one) {
                         return one.is_sent(alloc, stream, file);
                     });
                 }},
            missing
        );
        if (missing > 0 && !gone.empty()) {
            deleted_.add(gone, io::now());
            io::log_warn(
                "client",
                "the disk is nearly full, so the retained logs of {} allocations were deleted",
                gone.size()
            );
        }
        for (const Uuid& alloc : gone) {
            for (const auto& worker : all) {
                worker->forget(alloc);
            }
        }
        lock.lock();
    }
}

void LogForwarding::add_metrics(api::Metrics& metrics, const std::string& host) const {
    const auto gauge = [&](const char* name, StringMap labels, std::int64_t value) {
        labels["host"] = host;
        metrics.gauges.push_back({name, std::move(labels), static_cast<double>(value)});
    };
    const drivers::LogCatalog::Totals totals = catalog_.totals();
    gauge("nomad.client.logs.kept_allocs", {}, totals.kept_allocs);
    gauge("nomad.client.logs.kept_bytes", {}, totals.kept_bytes);
    for (const auto& worker : workers()) {
        const LogWorker::Figures figures = worker->figures();
        const StringMap labels{{"receiver", worker->settings().name}};
        gauge("nomad.client.logs.up", labels, figures.is_up ? 1 : 0);
        gauge(
            "nomad.client.logs.waiting_bytes",
            labels,
            static_cast<std::int64_t>(figures.waiting_bytes)
        );
        for (const auto& [name, sum] :
             {std::pair("nomad.client.logs.sent_lines", figures.sent_lines),
              std::pair("nomad.client.logs.sent_bytes", figures.sent_bytes),
              std::pair("nomad.client.logs.refused_lines", figures.rejected_lines),
              std::pair("nomad.client.logs.dropped_bytes", figures.dropped_bytes)}) {
            StringMap own = labels;
            own["host"] = host;
            metrics.counters.push_back({name, std::move(own), sum, static_cast<double>(sum)});
        }
    }
}

}  // namespace nl::agent
