#pragma once
// An answer that is sent in pieces as they come from a source: a node's files and logs, events, the
// agent's own log. The source is held back while the client reads slowly.

#include "agent/requests/exchange.h"

#include <deque>

namespace nl::agent {

class StreamedAnswer final : public Exchange {
public:
    /// The event source cannot be held back, and each waiting event keeps a state snapshot and so
    /// everything written after it. The stream is cut when this many events wait, or when one has
    /// waited this long. The client can resume from its last index.
    static constexpr std::size_t kWaitingSnapshotsMax = 16'384;
    static constexpr Duration kEventWaitMax = minutes(1);

    static void begin(
        ApiPump& pump, Asker asker, api::Stream stream, std::optional<api::Request> request
    );

    StreamedAnswer(
        ApiPump& pump, Asker asker, api::Stream stream, std::optional<api::Request> request
    )
        : Exchange(pump, std::move(asker), std::move(request)), stream_(std::move(stream)) {}

private:
    void open();
    void take(api::StreamInput input);
    void step(const api::StreamInput& input);
    void flush();
    /// Sends the unsent bytes. Returns true if the stream can take another input.
    bool send();
    void cut();
    void release() override;

    api::Stream stream_;
    std::shared_ptr<Running> source_;
    /// What the client has not taken yet, and what came from the source meanwhile.
    Bytes unsent_;
    struct Waiting {
        api::StreamInput input;
        Instant since;
    };
    std::deque<Waiting> waiting_;
    /// How many of the waiting inputs hold a state snapshot.
    std::size_t waiting_snapshots_{0};
    /// Bytes that the source may send again.
    std::uint64_t taken_{0};
    bool head_sent_{false};
    bool ending_{false};
};

}  // namespace nl::agent
