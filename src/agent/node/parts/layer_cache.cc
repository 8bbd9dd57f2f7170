#include "agent/node/parts/layer_cache.h"

#include "io/clock.h"
#include "io/files.h"

#include <chrono>
#include <filesystem>

namespace nl::agent {
namespace {

constexpr std::chrono::milliseconds kLayerCancelPollInterval{100};
constexpr std::int64_t kLayerChecksPerRetention = 60;

}  // namespace

LayerCache::LayerCache(Options options) : options_(std::move(options)) {
    std::error_code ignored;
    std::filesystem::remove_all(options_.directory, ignored);
}

LayerCache::~LayerCache() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_all();
    if (expirer_.joinable()) {
        expirer_.join();
    }
}

Result<std::string> LayerCache::get(
    const std::string& key,
    const Uuid& alloc,
    const std::function<std::optional<Error>()>& stop,
    const Download& download
) {
    const std::string file = options_.directory + "/" + key;
    std::unique_lock lock(mutex_);
    while (layers_.contains(key) && !layers_.at(key).is_complete) {
        if (const auto stopped = stop()) {
            return std::unexpected(*stopped);
        }
        changed_.wait_for(lock, kLayerCancelPollInterval);
    }
    // Only complete layers expire, so the reference stays valid during the download.
    Layer& layer = layers_[key];
    // An operator may have deleted the files to free space.
    if (!layer.is_complete || !io::exists(file)) {
        layer.is_complete = false;
        if (!expirer_.joinable()) {
            expirer_ = std::thread([this] { expire_until_stopped(); });
        }
        lock.unlock();
        Result<void> downloaded = io::make_directories(options_.directory, 0700);
        if (downloaded) {
            downloaded = download(file);
        }
        lock.lock();
        changed_.notify_all();
        if (!downloaded) {
            static_cast<void>(io::remove_file(file));
            layers_.erase(key);
            return std::unexpected(downloaded.error());
        }
        layer.is_complete = true;
    }
    layer.used = io::now();
    layer.users.insert(alloc);
    return file;
}

void LayerCache::expire_until_stopped() {
    const std::chrono::nanoseconds interval(options_.retention.ns / kLayerChecksPerRetention);
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, interval, [this] { return stopping_; })) {
        const std::set<Uuid> running = options_.running_allocs();
        const Instant now = io::now();
        for (auto at = layers_.begin(); at != layers_.end();) {
            Layer& layer = at->second;
            // An allocation that has only just fetched its files has not started yet.
            if (now - layer.used > Duration{interval.count()}) {
                std::erase_if(layer.users, [&](const Uuid& id) { return !running.contains(id); });
                layer.used = layer.users.empty() ? layer.used : now;
            }
            if (layer.is_complete && now - layer.used > options_.retention) {
                static_cast<void>(io::remove_file(options_.directory + "/" + at->first));
                at = layers_.erase(at);
            } else {
                ++at;
            }
        }
    }
}

}  // namespace nl::agent
