#pragma once
// Fetches artifacts as jobs write them (go-getter's forms): http and https, git, s3-style, and
// files of the node where the agent allows it; archives are unpacked, checksums are compared, and
// every connection is checked against the egress policy after its name was resolved, redirects
// included. One thread a download, a bounded number at once.

#include "drivers/artifacts/options.h"
#include "env/task_files.h"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace nl::drivers {

class ArtifactFetcher {
public:
    static constexpr std::size_t kMaxParallel = 8;

    explicit ArtifactFetcher(ArtifactOptions options);
    /// Ends every download and waits for it.
    ~ArtifactFetcher();
    ArtifactFetcher(const ArtifactFetcher&) = delete;
    ArtifactFetcher& operator=(const ArtifactFetcher&) = delete;

    /// `task_directory` is where it may write. `done` is called once, on a thread of the fetcher.
    void fetch(
        const env::FetchArtifact& work,
        const std::string& task_directory,
        std::function<void(Result<void>)> done
    );
    /// Ends the downloads of an allocation and waits until they write no more.
    void cancel(const Uuid& alloc);

private:
    struct Job;
    void run();

    ArtifactOptions options_;
    std::mutex mutex_;
    std::condition_variable wake_;
    std::condition_variable ended_;
    std::deque<std::shared_ptr<Job>> queue_;
    std::vector<std::shared_ptr<Job>> active_;
    bool stopping_ = false;
    std::vector<std::thread> threads_;
    std::size_t idle_ = 0;
};

}  // namespace nl::drivers
