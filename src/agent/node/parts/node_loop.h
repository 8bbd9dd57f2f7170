#pragma once
// The node's core (client/node.h) on its thread: events go in, and what it answers goes to the
// handlers.
//
// Owns: the loop `node`, the core, and the timer for its next deadline.
// Needs: no other part. It outlives all of them; what they post after stop() is dropped.
// Threads: each function says its own.

#include "client/node.h"
#include "io/loop.h"

#include <functional>
#include <future>
#include <memory>

namespace nl::agent {

class NodeLoop {
public:
    /// Both are called on the loop.
    struct Handlers {
        /// Before the core gets the event.
        std::function<void(const client::Event&)> on_event;
        std::function<void(client::Effects)> on_effects;
    };
    using Condition = std::function<bool(const client::Node&)>;

    // The owner's thread.

    void open(client::NodeOptions options, client::RestoredState restored);
    /// What was posted before runs first.
    void start(Handlers handlers);
    /// Waits until `reached`, which is asked on the loop after each event. False: not within
    /// `patience`, or `hurried` (may be empty) says that nobody wants to wait any longer.
    bool wait_until(Condition reached, Duration patience, const std::function<bool()>& hurried);
    /// Runs what is queued and waits for that.
    void stop() { loop_.stop(); }

    // Any thread.

    void feed(client::Event event);
    void post(io::EventLoop::Task task) { loop_.must_post(std::move(task)); }
    io::EventLoop& event_loop() { return loop_; }

    // On the loop; node() also after stop().

    /// The core's first effects. Once.
    void start_node();
    void handle(client::Event event);
    client::Node& node() { return *node_; }

private:
    struct Awaited {
        Condition reached;
        std::promise<void> promise;
    };

    void arm();

    io::EventLoop loop_{{.name = "node"}};
    std::unique_ptr<client::Node> node_;
    Handlers handlers_;
    Instant armed_{Instant::max()};
    io::EventLoop::TimerId timer_{0};
    /// What the agent's end waits for.
    std::shared_ptr<Awaited> awaited_;
};

}  // namespace nl::agent
