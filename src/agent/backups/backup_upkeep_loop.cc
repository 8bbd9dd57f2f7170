#include "agent/backups/backup_upkeep_loop.h"

#include "agent/backups/store_mark.h"
#include "agent/http/buffered_response.h"
#include "api/backups/backup_scrubs.h"
#include "api/backups/backup_upkeep.h"
#include "api/backups/store_identity.h"
#include "api/cluster/orphaned_outputs.h"
#include "api/handling/writing.h"
#include "io/clock.h"
#include "io/log.h"

#include <thread>

namespace nl::agent {
namespace {

constexpr Duration kUpkeepInterval = seconds(1);
/// Looking for a due scrub decrypts the records of all volumes.
constexpr Duration kScrubCheckInterval = seconds(5);
constexpr Duration kStoreWatchInterval = seconds(5);
/// Each round lists all stored outputs.
constexpr Duration kOutputExpiryInterval = hours(1);

}  // namespace

BackupUpkeepLoop::BackupUpkeepLoop(ApiPump& pump, StringMap host_volumes, std::string data_dir)
    : pump_(pump), host_volumes_(std::move(host_volumes)), data_dir_(std::move(data_dir)) {
    loop_.start();
    loop_.must_post([this] { tick(); });
}

BackupUpkeepLoop::~BackupUpkeepLoop() {
    loop_.stop();
}

void BackupUpkeepLoop::tick() {
    if (pump_.backend().leader().self && *writes_ == 0) {
        look_after_volumes();
        start_due_scrub();
        expire_outputs();
        for (api::Outcome& write : survey_.poll([this] { return pump_.backend().context(); })) {
            carry_out("the store", std::move(write));
        }
    }
    watch_store();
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
            carry_out(volume.name, std::move(*write));
        }
    }
}

void BackupUpkeepLoop::start_due_scrub() {
    const api::Context context = pump_.backend().context();
    if (!context.state) {
        return;
    }
    const Index index = api::backup_records_index(context.state);
    if (std::exchange(scrub_check_index_, index) == index && io::now() < next_scrub_check_) {
        return;
    }
    next_scrub_check_ = io::now() + kScrubCheckInterval;
    if (auto write = api::next_scrub(context)) {
        carry_out("the store", std::move(*write));
    }
}

void BackupUpkeepLoop::expire_outputs() {
    const api::Context context = pump_.backend().context();
    const Index index = context.state ? api::output_expiry_index(context.state) : Index{};
    if (index == Index{} ||
        (std::exchange(expiry_index_, index) == index && io::now() < next_expiry_)) {
        return;
    }
    next_expiry_ = io::now() + kOutputExpiryInterval;
    // It can take long, so it does not count among the writes that backups wait for.
    const auto finish = [](const api::Response& reply) {
        if (reply.status != 200) {
            io::log_warn("server", "cannot delete expired outputs: {}", reply.body);
        }
    };
    pump_.carry_out(
        api::expire_orphaned_outputs(context), {.sink = std::make_shared<BufferedResponse>(finish)}
    );
}

void BackupUpkeepLoop::carry_out(const std::string& subject, api::Outcome write) {
    ++*writes_;
    const auto finish = [writes = writes_, subject](const api::Response& reply) {
        if (reply.status != 200) {
            io::log_warn("server", "cannot maintain the backups of {}: {}", subject, reply.body);
        }
        --*writes;
    };
    pump_.carry_out(std::move(write), {.sink = std::make_shared<BufferedResponse>(finish)});
}

void BackupUpkeepLoop::watch_store() {
    ApiBackend& backend = pump_.backend();
    const api::Context context = backend.context();
    const bool is_leader = backend.leader().self && context.state;
    const auto record = [&](const api::StoreObservation& seen) {
        const auto done = [](const api::Context& c) -> api::Outcome {
            return api::write_empty(c.state.index());
        };
        if (is_leader) {
            carry_out(
                "the store",
                api::record_store_observation(api::kLeaderObserver, seen, context, done)
            );
        }
    };
    if (observation_.valid()) {
        if (observation_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
            record(observation_.get());
        }
        return;
    }
    if (!is_leader || io::now() < next_observation_) {
        return;
    }
    next_observation_ = io::now() + kStoreWatchInterval;
    const auto store = api::output_store(context);
    const auto identity = api::store_identity(context);
    if (!store || !identity || identity->new_mark.empty()) {
        return;
    }
    const auto directory = host_volumes_.find(store->volume);
    if (directory == host_volumes_.end()) {
        // This clears what an earlier leader has found.
        record({.configuration = identity->new_mark});
        return;
    }
    std::packaged_task<api::StoreObservation()> observe(
        [path = directory->second, data_dir = data_dir_, wanted = *identity] {
            return observe_store(path, data_dir, wanted, StoreUse::Watch);
        }
    );
    observation_ = observe.get_future();
    // A share whose server is down can block forever, which must not keep the agent from stopping.
    std::thread(std::move(observe)).detach();
}

}  // namespace nl::agent
