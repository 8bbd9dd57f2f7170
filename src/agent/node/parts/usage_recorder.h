#pragma once
// Records the node's history of usage, and answers queries about it
// (docs/adr/0300-usage-history.md). Measuring, storing and reading all happen on the `history`
// loop, so none of them can delay a task or the agent's start.
//
// The owner calls start() before the node's loop starts, and stop() after that loop has stopped and
// before the drivers do.

#include "agent/node/parts/gpu_sampler.h"
#include "agent/node/parts/node_drivers.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "client/effects.h"
#include "drivers/usage/usage_meter.h"
#include "drivers/usage/usage_store.h"
#include "io/loop.h"

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class UsageRecorder {
public:
    UsageRecorder(const NodeSetup& setup, NodeLoop& node, const NodeDrivers& drivers)
        : setup_(&setup), node_(&node), drivers_(&drivers) {}

    void start();
    /// Stores the record in progress.
    void stop();

    /// Call it on the node's loop, before the state machine handles the event.
    void observe(const client::Event& event);
    /// Call it on the node's loop, before the effects are executed.
    void observe(const client::Effects& effects);

    /// Answers protocol::kUsageCall. It blocks, and is thread-safe. Errors: FailedPrecondition if
    /// the history is turned off, InvalidArgument, Unavailable and Timeout.
    Result<Bytes> query(BytesView encoded);

private:
    /// A short task's exit can overtake the answer to its start, and a task that a driver has lost
    /// reports no exit. A task's life therefore lasts from the node's call to start or recover it
    /// until its exit or the call to destroy it.
    enum class Phase : unsigned char { Starting, Recovering, Metered };

    struct Watched {
        std::string driver{};
        Instant since{};
        Instant due{};
        client::CounterReader read{};
    };

    bool is_enabled() const {
        return !setup_->options.config.disable_usage_history.value_or(false);
    }
    void begin_task(const client::TaskId& id, const std::string& driver);
    void forget_unmetered(const client::TaskId& id);
    void end_task(const client::TaskId& id, const client::ExitResult& exit);

    // The following methods run on the `history` loop.

    void open();
    void watch(const client::TaskId& id, std::string driver, Instant since);
    /// Runs every ten seconds of the calendar, and stores a record when a minute has ended.
    void run_round();
    /// Reads the tasks that are too young to wait for the next round.
    void read_young_tasks();
    void read_task(const client::TaskId& id, Watched& task);
    void read_cards(bool ends_minute);
    void store_record();
    protocol::UsageReply answer(const protocol::UsageQuery& asked);

    const NodeSetup* setup_;
    NodeLoop* node_;
    const NodeDrivers* drivers_;
    std::atomic<bool> is_stopping_{false};
    /// Accessed only on the node's loop.
    std::map<client::TaskId, Phase> phases_;

    // Accessed only on the `history` loop. The meter is null if the history is turned off.
    std::unique_ptr<drivers::UsageStore> store_;
    std::unique_ptr<drivers::UsageMeter> meter_;
    std::map<client::TaskId, Watched> watched_;
    std::vector<std::string> cards_;
    /// The minute since the epoch in which the record in progress began.
    std::int64_t minute_{0};
    bool has_seen_task_{false};
    bool is_reading_young_{false};
    bool held_cards_{false};

    GpuSampler gpus_;
    io::EventLoop loop_{{.name = "history"}};
};

}  // namespace nl::agent
