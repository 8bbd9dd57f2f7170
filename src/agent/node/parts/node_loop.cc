#include "agent/node/parts/node_loop.h"

#include "io/clock.h"
#include "io/entropy.h"
#include "io/log.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// How often a wait checks for cancellation.
constexpr std::chrono::milliseconds kCancelWaitPollInterval{100};

client::Now both_clocks() {
    return {.instant = io::now(), .wall = io::wall_now()};
}

}  // namespace

void NodeLoop::open(client::NodeOptions options, client::RestoredState restored) {
    node_ = std::make_unique<client::Node>(
        std::move(options), Rng(io::random_seed()), std::move(restored)
    );
}

void NodeLoop::start(Handlers handlers) {
    handlers_ = std::move(handlers);
    loop_.start();
}

void NodeLoop::start_node() {
    handlers_.on_effects(node_->start(both_clocks()));
}

void NodeLoop::feed(client::Event event) {
    loop_.must_post([this, e = std::move(event)]() mutable { handle(std::move(e)); });
}

void NodeLoop::handle(client::Event event) {
    loop_.assert_owner();
    handlers_.on_event(event);
    handlers_.on_effects(node_->on(std::move(event), both_clocks()));
    arm();
    if (awaited_ && awaited_->reached(*node_)) {
        std::exchange(awaited_, nullptr)->promise.set_value();
    }
}

void NodeLoop::arm() {
    const Instant due = node_->next_deadline();
    const Instant at = io::now();
    if (due == Instant::max() || (armed_ > at && armed_ <= due)) {
        return;
    }
    if (timer_ != 0) {
        loop_.cancel(timer_);
    }
    armed_ = due;
    // An overdue timer would run before the queued events, again and again while work is postponed.
    timer_ = loop_.run_at(std::max(due, at), [this] {
        armed_ = Instant{};
        handle(client::Tick{});
    });
}

bool NodeLoop::wait_until(
    Condition reached, Duration timeout, const std::function<bool()>& hurried
) {
    const auto awaited = std::make_shared<Awaited>();
    awaited->reached = std::move(reached);
    std::future<void> done = awaited->promise.get_future();
    loop_.must_post([this, awaited] {
        if (awaited->reached(*node_)) {
            awaited->promise.set_value();
        } else {
            awaited_ = awaited;
        }
    });
    const Instant end = io::now() + timeout;
    while (done.wait_for(kCancelWaitPollInterval) != std::future_status::ready) {
        if (io::now() >= end || (hurried && hurried())) {
            io::log_warn("client", "no longer waiting for the remaining tasks to exit");
            return false;
        }
    }
    return true;
}

}  // namespace nl::agent
