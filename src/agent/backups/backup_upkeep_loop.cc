#include "agent/backups/backup_upkeep_loop.h"

#include "agent/http/buffered_response.h"
#include "api/backups/backup_status.h"
#include "api/backups/backup_upkeep.h"
#include "io/clock.h"
#include "io/log.h"

namespace nl::agent {
namespace {

constexpr Duration kUpkeepInterval = seconds(1);
/// A problem is notified once it has lasted this long, and then again at the second interval.
constexpr Duration kArchiveNoticeDelay = seconds(30);
constexpr Duration kArchiveNoticeInterval = hours(6);

}  // namespace

BackupUpkeepLoop::BackupUpkeepLoop(ApiPump& pump, std::function<void(std::string)> on_failure)
    : pump_(pump), on_failure_(std::move(on_failure)) {
    loop_.start();
    loop_.must_post([this] { tick(); });
}

BackupUpkeepLoop::~BackupUpkeepLoop() {
    loop_.stop();
}

void BackupUpkeepLoop::tick() {
    if (!pump_.backend().leader().self) {
        notify_at_.clear();
    } else if (*writes_ == 0) {
        look_after_volumes();
    }
    static_cast<void>(loop_.run_at(io::now() + kUpkeepInterval, [this] { tick(); }));
}

void BackupUpkeepLoop::look_after_volumes() {
    std::map<std::string, Instant> notify_at;
    for (const server::BackupVolume& volume : api::volumes_with_upkeep(pump_.backend().context())) {
        // Each write needs entropy of its own.
        const api::Context context = pump_.backend().context();
        if (!context.state) {
            return;
        }
        if (auto write = api::next_backup_upkeep(volume, context)) {
            ++*writes_;
            const auto finish = [writes = writes_, name = volume.name](const api::Response& reply) {
                if (reply.status != 200) {
                    io::log_warn(
                        "server", "cannot maintain the backups of {}: {}", name, reply.body
                    );
                }
                --*writes;
            };
            pump_.carry_out(
                std::move(*write), {.sink = std::make_shared<BufferedResponse>(finish)}
            );
        }
        const std::string problem = api::archiving_problem(volume, context);
        if (problem.empty()) {
            continue;
        }
        const std::string key =
            fmt::format("{}/{}/{}", volume.namespace_, volume.name, volume.series);
        const auto known = notify_at_.find(key);
        Instant due = known != notify_at_.end() ? known->second : context.now + kArchiveNoticeDelay;
        if (context.now >= due) {
            const std::string text = fmt::format(
                "volume \"{}\" in namespace \"{}\": {}", volume.name, volume.namespace_, problem
            );
            io::log_error("server", "{}", text);
            on_failure_(text);
            due = context.now + kArchiveNoticeInterval;
        }
        notify_at[key] = due;
    }
    notify_at_ = std::move(notify_at);
}

}  // namespace nl::agent
