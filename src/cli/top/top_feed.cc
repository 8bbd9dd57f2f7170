#include "cli/top/top_feed.h"

#include <chrono>
#include <utility>

namespace nl::cli {

Result<TopResponses> fetch_top_data(Api& api) {
    // Fetch only the worst verdicts. Any further jobs show their usage without a status.
    const std::string verdicts_max = "5000";
    TopResponses out;
    NL_TRY(out.overview, api.get({"overview"}, {{"hours", "0"}}));
    out.jobs = api.get_for_display({"verdicts"}, {{"kind", "job"}, {"per_page", verdicts_max}});
    if (!Doc(out.overview)["Nodes"].map().empty()) {
        out.nodes =
            api.get_for_display({"verdicts"}, {{"kind", "node"}, {"per_page", verdicts_max}});
    }
    out.usage = api.get_for_display({"usage"});
    out.gpus = api.get_for_display({"usage", "gpus"});
    return out;
}

TopFeed::TopFeed(std::unique_ptr<Api> api, Duration every)
    : api_(std::move(api)), every_(every), thread_([this] { run(); }) {}

TopFeed::~TopFeed() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

std::optional<Result<TopResponses>> TopFeed::take() {
    const std::lock_guard lock(mutex_);
    changed_.notify_all();
    return std::exchange(latest_, std::nullopt);
}

void TopFeed::run() {
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, std::chrono::nanoseconds(every_.ns), [this] {
        return stopping_;
    })) {
        // Pause polling while a shell or log has the screen.
        changed_.wait(lock, [this] { return stopping_ || !latest_; });
        if (stopping_) {
            return;
        }
        lock.unlock();
        Result<TopResponses> responses = fetch_top_data(*api_);
        lock.lock();
        latest_ = std::move(responses);
    }
}

}  // namespace nl::cli
