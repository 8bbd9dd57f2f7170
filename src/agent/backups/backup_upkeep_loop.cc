#include "agent/backups/backup_upkeep_loop.h"

#include "agent/http/buffered_response.h"
#include "api/backups/backup_upkeep.h"
#include "io/clock.h"
#include "io/log.h"

namespace nl::agent {
namespace {

constexpr Duration kUpkeepInterval = seconds(1);

}  // namespace

BackupUpkeepLoop::BackupUpkeepLoop(ApiPump& pump) : pump_(pump) {
    loop_.start();
    loop_.must_post([this] { tick(); });
}

BackupUpkeepLoop::~BackupUpkeepLoop() {
    loop_.stop();
}

void BackupUpkeepLoop::tick() {
    if (pump_.backend().leader().self && *writes_ == 0) {
        look_after_volumes();
    }
    static_cast<void>(loop_.run_at(io::now() + kUpkeepInterval, [this] { tick(); }));
}

void BackupUpkeepLoop::look_after_volumes() {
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
    }
}

}  // namespace nl::agent
