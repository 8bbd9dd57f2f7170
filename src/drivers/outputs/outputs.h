#pragma once
// What a node does with the outputs of steps (model/runs/output.h): takes them to the cluster's
// store when a step has ended, removes those of older runs, fetches them for later steps, and reads
// them for whoever asks the API. What was taken already stands in a file beside the allocation's
// directories, so that neither a new try nor a restart of the agent begins anew.

#include "drivers/artifacts/download.h"
#include "drivers/outputs/output_store.h"
#include "drivers/workers.h"
#include "env/task_files.h"
#include "model/runs/output.h"

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <set>
#include <string>

namespace nl::drivers {

/// Files of one attempt at most.
inline constexpr std::size_t kOutputFilesMax = 10'000;

class Outputs {
public:
    static constexpr std::size_t kParallel = 4;

    struct Options {
        AskOutputAccess ask;
        std::function<std::string(const std::string& volume)> volume_path;
        std::function<WallTime()> wall;
        /// For the agent's log.
        std::function<void(std::string line)> log;
        /// For outputs that nodes keep themselves (node_outputs.h).
        std::function<Result<void>(const protocol::OutputAccess& access, const std::string& file)>
            read{};
        std::string own_folder{};
        Uuid node{};
    };

    explicit Outputs(Options options);
    /// Stops; what was under way goes on with the next agent.
    ~Outputs();
    /// Ends what is under way, and waits for that; nothing begins any more.
    void stop();
    Outputs(const Outputs&) = delete;
    Outputs& operator=(const Outputs&) = delete;

    /// `directory` is the allocation's. `done` comes once, on a thread of its own.
    void keep(
        const env::KeepOutputs& work,
        const std::string& directory,
        std::function<void(Result<std::string>)> done
    );

    // These block; any thread.

    /// The same once more, of what `keep` could not take. Errors: NotFound (there is nothing).
    Result<std::string> keep_again(const Uuid& alloc, const std::string& directory);
    /// Artifacts "from::STEP/PATTERN" and "from::job.NAME/STEP/PATTERN" into the folder `tree`.
    Result<void> fetch(const env::FetchArtifact& work, const std::string& tree, const Stop& stop);
    /// `send` gives false when nobody wants more.
    Result<void> serve(
        const protocol::CallRequest& request, const std::function<bool(Bytes)>& send
    );

private:
    /// One allocation's files are taken by one at a time: its step, or whoever asks for them again.
    Result<std::string> take(
        const Uuid& alloc, const model::OutputOrder& order, const std::string& directory
    );
    Result<void> begin_turn(const Uuid& alloc);
    void end_turn(const Uuid& alloc);
    Result<std::string> take_files(
        const Uuid& alloc, const model::OutputOrder& order, const std::string& directory
    );
    Result<void> remove_old(OutputStore& store, const model::OutputOrder& order);
    OutputStoreOptions store_options() const;

    Options options_;
    std::atomic<bool> stopping_{false};
    std::mutex mutex_;
    std::condition_variable turns_;
    /// Allocations whose files are being taken.
    std::set<Uuid> busy_;
    Workers workers_{"outputs", kParallel};
};

/// All that lies below NAMESPACE/JOB/ ("ns/job/"), or below one of its runs.
Result<std::vector<model::OutputEntry>> list_outputs(
    OutputStore& store, const std::string& job, const std::string& run
);

}  // namespace nl::drivers
