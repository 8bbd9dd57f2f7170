#pragma once
// Frames in both directions over one stream, once the two sides have said Hello. Whoever sends
// writes to the socket at once, on its own thread, and takes along what others send meanwhile; the
// reactor writes only what the socket did not take. What is read is handed on by the reactor's
// thread.

#include "io/peer/out_queue.h"
#include "io/peer/reactor.h"
#include "io/peer/stream.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::io::peer {

class Connection final : public Reactor::Watcher, public std::enable_shared_from_this<Connection> {
public:
    /// A side that hears nothing for so many seconds asks, and gives the other one as long to
    /// answer.
    static constexpr int kQuietSeconds = 2;
    /// What waits for the socket, all senders together; beyond it send() refuses.
    static constexpr std::size_t kQueuedBytesMax = 512 * 1024 * 1024;
    /// Read from one connection before others have their turn.
    static constexpr std::size_t kReadBytesMax = 4 * 1024 * 1024;

    /// Both are called on the reactor's thread, on_end once and last.
    struct Handlers {
        std::function<void(PeerFrame)> on_frame;
        std::function<void(const Error&)> on_end;
    };

    Connection(
        Reactor& reactor,
        std::unique_ptr<Stream> stream,
        Handlers handlers,
        int asks_after_seconds = kQuietSeconds
    );
    ~Connection() override;

    /// Before anything else.
    void start();

    // Any thread.
    /// False when it has ended, or too much waits.
    bool send(PeerFrame frame, Gauge gauge = {});
    /// on_end follows, at once if this is the reactor's thread.
    void close(Error reason);
    /// The other side has closed it or is gone, which the reactor may not have heard yet: whatever
    /// is sent from here on does not arrive, and on_end follows.
    bool is_lost() const;
    std::size_t queued_frames() const;
    std::size_t queued_bytes() const;
    Reactor& reactor() const { return reactor_; }

    void on_ready(std::uint32_t events) override;

private:
    friend class GatherSends;

    void write_out();
    void read_in(bool until_end);
    bool take(std::vector<PeerFrame>& frames);
    void end(const Error& reason);
    void watch_silence();

    Reactor& reactor_;
    std::unique_ptr<Stream> stream_;

    mutable std::mutex mutex_;
    OutQueue out_;
    /// Some thread is at the socket and looks at out_ again before it leaves.
    bool is_writing_{false};
    /// The socket was full; the reactor goes on when it is not.
    bool is_blocked_{false};
    /// The socket had room again while somebody found it full.
    bool has_room_again_{false};
    bool is_over_{false};

    // The reactor's own.
    /// Shared with the calls that are being made: a handler may end the connection.
    std::shared_ptr<const Handlers> handlers_;
    FrameReader reader_;
    Reactor::WatchId watch_{0};
    Reactor::TimerId timer_{0};
    bool has_ended_{false};
    int quiet_seconds_{0};
    const int asks_after_seconds_;

    /// The other side was heard, or took bytes, since the last look.
    std::atomic<bool> is_alive_{true};
};

}  // namespace nl::io::peer
