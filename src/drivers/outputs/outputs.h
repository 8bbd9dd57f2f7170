#pragma once
// Manages step outputs on a node (model/runs/output.h): uploads them when a step finishes, removes
// old runs, downloads them for later steps, and serves API reads. Progress is saved in the
// allocation directory, so uploads resume after a retry or an agent restart.

#include "drivers/artifacts/download.h"
#include "drivers/outputs/output_store.h"
#include "drivers/workers.h"
#include "env/task_files.h"
#include "model/runs/output.h"

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>

namespace nl::drivers {

/// The maximum number of output files per attempt.
inline constexpr std::size_t kOutputFilesMax = 10'000;

class Outputs {
public:
    static constexpr std::size_t kParallel = 4;

    struct Options {
        RequestOutputAccess ask;
        std::function<std::string(const std::string& volume)> volume_path;
        std::function<WallTime()> wall;
        /// Writes a line to the agent's log.
        std::function<void(std::string line)> log;
        /// The remaining fields configure node-local storage (node_outputs.h).
        std::function<Result<void>(const protocol::OutputAccess& access, const std::string& file)>
            read{};
        std::string local_directory{};
        Uuid node{};
    };

    explicit Outputs(Options options);
    /// Calls stop(). Interrupted uploads resume when the agent restarts.
    ~Outputs();
    /// Cancels transfers in progress, waits for them, and rejects new ones.
    void stop();
    Outputs(const Outputs&) = delete;
    Outputs& operator=(const Outputs&) = delete;

    /// Uploads outputs from the allocation's `directory`. Calls `done` once, on a worker thread.
    void keep(
        const env::KeepOutputs& work,
        const std::string& directory,
        std::function<void(Result<std::string>)> done
    );

    // The following methods block and are thread-safe.

    /// Retries an upload that `keep` could not finish. Errors: NotFound if there is none.
    Result<std::string> retry_upload(const Uuid& alloc, const std::string& directory);
    /// Downloads a "from::STEP/PATTERN" or "from::job.NAME/STEP/PATTERN" artifact into the
    /// directory `tree`.
    Result<void> fetch(const env::FetchArtifact& work, const std::string& tree, const Stop& stop);
    /// Serves an output request from the API. `send` returns false to stop the response.
    Result<void> serve(
        const protocol::CallRequest& request, const std::function<bool(Bytes)>& send
    );

private:
    /// Uploads an allocation's files, waiting for any other upload of that allocation.
    Result<std::string> take(
        const Uuid& alloc, const model::OutputOrder& order, const std::string& directory
    );
    Result<void> lock_allocation(const Uuid& alloc);
    void unlock_allocation(const Uuid& alloc);
    Result<std::string> upload_files(
        const Uuid& alloc, const model::OutputOrder& order, const std::string& directory
    );
    /// Returns true if an upload of `bytes` for the step must enforce the limits on stored outputs.
    bool is_cleanup_due(const std::string& step, std::int64_t bytes);
    void record_cleanup(const std::string& step);
    Result<void> remove_old(OutputStore& store, const model::OutputOrder& order);
    OutputStoreOptions store_options() const;

    Options options_;
    std::atomic<bool> stopping_{false};
    std::mutex mutex_;
    std::condition_variable turns_;
    /// Allocations with an upload in progress.
    std::set<Uuid> busy_;
    struct Cleanup {
        WallTime time;
        std::int64_t bytes_since{};
    };
    /// The recent cleanups, by "NAMESPACE/JOB/RUN/STEP".
    std::map<std::string, Cleanup> cleanups_;
    Workers workers_{"outputs", kParallel};
};

/// Lists the outputs of a job ("NAMESPACE/JOB/"), or of one of its runs.
Result<std::vector<model::OutputEntry>> list_outputs(
    OutputStore& store, const std::string& job, const std::string& run
);

}  // namespace nl::drivers
