#pragma once
// Keeps the layers of uploaded directories on a node, so that the items of an array download them
// once. A layer is deleted when no allocation that used it has run for a while, and all are deleted
// when the agent starts. Thread-safe.

#include "base/error.h"
#include "base/time.h"
#include "base/uuid.h"

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>

namespace nl::agent {

class LayerCache {
public:
    struct Options {
        std::string directory;
        /// Returns the allocations that have a running task. It is called on the cache's thread.
        std::function<std::set<Uuid>()> running_allocs;
        /// How long an unused layer stays. It outlasts the longest download of an artifact.
        Duration retention{hours(1)};
    };
    using Download = std::function<Result<void>(const std::string& file)>;

    explicit LayerCache(Options options);
    /// No call of get() may be in progress.
    ~LayerCache();
    LayerCache(const LayerCache&) = delete;
    LayerCache& operator=(const LayerCache&) = delete;

    /// Returns the path of the layer `key`, which must be a file name. If it is missing, one caller
    /// downloads it, and the others wait until that ends or their `stop` returns an error.
    Result<std::string> get(
        const std::string& key,
        const Uuid& alloc,
        const std::function<std::optional<Error>()>& stop,
        const Download& download
    );

private:
    struct Layer {
        bool is_complete{};
        Instant used;
        /// The allocations that have used it and may still run.
        std::set<Uuid> users;
    };

    void expire_until_stopped();

    Options options_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::map<std::string, Layer> layers_;
    bool stopping_{};
    /// Started by the first download.
    std::thread expirer_;
};

}  // namespace nl::agent
