#pragma once
// env::TaskFiles on the disk: allocation directories below one root. Small work runs in order on
// one thread, long work (removals, measuring, moves) on another, downloads on those of the fetcher
// that is handed in. Task-written paths are never followed outside: files are opened below the
// task's directory with openat2 (RESOLVE_BENEATH), directories are changed through descriptors that
// follow no link, so that nothing a task planted leads the agent elsewhere.
//
// secrets/ lies in memory where the agent may mount: one tmpfs a node (<root>/.secrets) with a
// directory a task, in it a tmpfs of its own where the job gives it a size. The task's secrets/ is
// a link there, or has it mounted where the driver gives the task a root of its own. All of it goes
// when the allocation has ended.

#include "drivers/files/task_paths.h"
#include "env/task_files.h"
#include "io/loop.h"

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

namespace nl::drivers {

class DiskTaskFiles final : public env::TaskFiles {
public:
    using OnDone = std::function<void(env::FileDone)>;
    /// Downloads; calls `done` once, from any thread. `directory` is the task's.
    using Fetch = std::function<void(
        const env::FetchArtifact& work,
        const std::string& directory,
        std::function<void(Result<void>)> done
    )>;
    /// Ends the downloads of an allocation; returns when they write no more.
    using CancelFetches = std::function<void(const Uuid& alloc)>;

    struct Options {
        std::string root;
        /// The agent's data directory. Tasks of other users may pass through it to `root`, and see
        /// nothing there.
        std::string data_dir{};
        Fetch fetch;
        CancelFetches cancel_fetches;
        /// Downloads the archive of an allocation on another node to a file; calls `done` once,
        /// from any thread. What grows beyond `max_bytes` (0: no limit) is ended with TooLarge.
        std::function<void(
            const Uuid& from,
            const std::string& file,
            std::uint64_t max_bytes,
            std::function<void(Result<void>)> done
        )>
            fetch_alloc{};
        /// Asks a provider of secrets; calls `done` once, from any thread.
        std::function<
            void(const env::FetchSecret& work, std::function<void(Result<env::SecretItems>)> done)>
            fetch_secret{};
        /// Takes outputs to the cluster's store; calls `done` once, from any thread, with what was
        /// kept in words. `directory` is the allocation's.
        std::function<void(
            const env::KeepOutputs& work,
            const std::string& directory,
            std::function<void(Result<std::string>)> done
        )>
            keep_outputs{};
        /// Begins to serve the agent's API on a socket at this path; called once, from any thread.
        /// Each task finds the socket as secrets/api.sock.
        std::function<Result<void>(const std::string& path)> open_api{};
        /// Takes what is to stay of an allocation whose directory goes next. On the thread that
        /// removes it.
        std::function<void(const Uuid& alloc)> keep_logs{};
        /// Whether log files that rotation takes away are still to be sent somewhere. Any thread.
        std::function<bool()> forwards_logs{};
        /// The accounts that may enter the allocations of raw_exec tasks that start as root.
        std::vector<std::string> dropped_users{};
    };

    /// `root` is made if it is not there.
    static Result<std::unique_ptr<DiskTaskFiles>> open(Options options, OnDone on_done);
    ~DiskTaskFiles() override;

    void perform(env::FileCall call) override;
    /// Removes what lies below the root now and belongs to none of these.
    void remove_all_but(std::set<Uuid> keep);
    /// Closes the directories of restored allocations, including finished ones, to other accounts.
    void close_existing(std::vector<env::MakeAllocDir> allocs);

private:
    DiskTaskFiles(Options options, OnDone on_done);
    using Answer = Result<Bytes>;
    Answer run(const env::MakeAllocDir& work);
    Answer run(const env::MakeTaskDir& work);
    Answer run(const env::WriteTaskFile& work);
    Answer run(const env::ReadTaskFile& work);
    Answer run(const env::MountVolume& work);
    Answer run(const env::MoveAllocData& work);
    Answer run(const env::FetchArtifact& work);
    static Answer run(const env::FetchSecret& work);
    Answer run(const env::FetchAllocData& work);
    static Answer run(const env::KeepOutputs& work);
    void fetch_alloc(const Ticket& ticket, const env::FetchAllocData& work);
    Result<TaskPath> resolve(const Uuid& alloc, const std::string& task, std::string_view path)
        const;

    // task_secrets.cc
    /// The directory in memory, made; "" where the agent may not mount.
    Result<std::string> secrets_memory(const env::MakeTaskDir& work);
    Result<void> place_secrets(
        const env::MakeTaskDir& work, const std::string& memory, const std::string& path
    );
    Result<void> open_api();
    /// The API's socket under another name in a task's secrets/.
    Result<void> place_api(const std::string& secrets);
    /// In one that is a file system of its own.
    Result<void> mount_api(const std::string& secrets);
    void place_apis();

    // task_removal.cc
    Answer run(const env::MeasureAlloc& work);
    Answer run(const env::ReleaseAllocDir& work);
    Answer run(const env::RemoveAllocDir& work);
    void release(const Uuid& alloc);
    Answer remove_tree(const std::string& path);
    /// The slow loop's: directories whose allocation is forgotten.
    void remove_some();
    void remove_when_quiet();
    void expire_uploads();

    std::string secrets_of(const Uuid& alloc, const std::string& task) const {
        return secrets_memory_of(alloc_dir(alloc), task);
    }
    std::string alloc_dir(const Uuid& alloc) const { return options_.root + "/" + alloc.str(); }
    std::string secrets_root() const { return options_.root + "/.secrets"; }

    Options options_;
    OnDone on_done_;
    std::mutex mutex_;
    /// Allocations that have something mounted.
    std::set<Uuid> mounted_;
    /// Directories in memory, by allocation.
    std::map<Uuid, std::set<std::string>> secrets_;
    bool memory_ready_ = false;
    /// A directory that outlives the agent: tasks have it mounted, and find the next one's socket.
    std::string api_dir() const {
        return (memory_ready_ ? secrets_root() : options_.root) + "/.api";
    }
    std::string api_socket() const { return api_dir() + "/api.sock"; }
    bool api_open_ = false;
    int api_folder_ = -1;
    std::deque<std::string> removed_;
    /// The agent ends, and waits for no files to go.
    std::atomic<bool> ending_{false};
    /// Allocation directories made so far, and when it was last looked whether any are.
    std::atomic<std::uint64_t> made_{0};
    std::uint64_t made_seen_{0};
    /// For transfers that outlive this object.
    struct Living {
        std::mutex mutex;
        DiskTaskFiles* files{};
    };
    std::shared_ptr<Living> living_{std::make_shared<Living>()};
    io::EventLoop loop_;
    io::EventLoop slow_;
};

}  // namespace nl::drivers
