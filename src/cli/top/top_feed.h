#pragma once
// Asks the servers for what `top` shows, again and again on a thread of its own: a node or a server
// that is slow to answer must not keep keys waiting.

#include "cli/requests/api.h"
#include "cli/top/top_screen.h"

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

namespace nl::cli {

/// Once. Errors: those of the overview; what else a token may not see is left out.
Result<TopAnswers> ask_for_top(Api& api);

class TopFeed {
public:
    TopFeed(std::unique_ptr<Api> api, Duration every);
    TopFeed(const TopFeed&) = delete;
    TopFeed& operator=(const TopFeed&) = delete;
    /// Waits for a request that is under way.
    ~TopFeed();

    /// What has come since the last call.
    std::optional<Result<TopAnswers>> take();

private:
    void run();

    std::unique_ptr<Api> api_;
    Duration every_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::optional<Result<TopAnswers>> latest_;
    bool stopping_ = false;
    std::thread thread_;
};

}  // namespace nl::cli
