#include "balancer/http2_connection.h"

#include "balancer/session.h"
#include "io/clock.h"

#include <sys/epoll.h>

#include <utility>

namespace nl::balancer {
namespace {

/// Other connections get a turn after this many rounds of reading and writing.
constexpr int kRoundsPerTurn = 16;

}  // namespace

/// Presents a stream to its Session as a connection.
class Http2Connection::StreamAdapter final : public io::peer::Stream {
public:
    StreamAdapter(std::weak_ptr<Http2Connection> connection, std::shared_ptr<Http2Stream> stream)
        : Stream(-1), connection_(std::move(connection)), stream_(std::move(stream)) {}
    StreamAdapter(const StreamAdapter&) = delete;
    StreamAdapter& operator=(const StreamAdapter&) = delete;
    ~StreamAdapter() override {
        if (const auto connection = connection_.lock()) {
            stream_->abandon();
            connection->requests_.erase(stream_->id());
            connection->schedule();
        }
    }

    Moved read(std::span<const iovec> into) override { return flushed(stream_->read(into)); }
    Moved write(std::span<const iovec> from) override { return flushed(stream_->write(from)); }
    bool has_unsent() const override { return stream_->has_unsent(); }
    /// The end of the response has already closed this direction.
    void finish_sending() override {}

private:
    Moved flushed(Moved moved) {
        if (const auto connection = moved.bytes > 0 ? connection_.lock() : nullptr) {
            connection->schedule();
        }
        return moved;
    }

    std::weak_ptr<Http2Connection> connection_;
    std::shared_ptr<Http2Stream> stream_;
};

Http2Connection::Http2Connection(
    Worker& worker, Session& owner, Link& socket, Caller caller, std::string_view received
)
    : worker_(worker),
      owner_(owner),
      socket_(socket),
      caller_(std::move(caller)),
      framer_(Http2Role::Server, worker.limits().head_bytes_max),
      last_active_(io::now()) {
    caller_.is_http2 = true;
    framer_.receive(received);
}

Http2Connection::~Http2Connection() {
    for (const auto& [id, request] : requests_) {
        if (const auto session = request.lock()) {
            session->close();
        }
    }
}

bool Http2Connection::advance() {
    is_advancing_ = true;
    bool has_progress = true;
    for (int round = 0; has_progress && round < kRoundsPerTurn; ++round) {
        const bool received = receive_frames();
        const bool dispatched = dispatch_events();
        has_progress = send_frames() || received || dispatched;
    }
    is_advancing_ = false;
    if (has_progress) {
        schedule();
    }
    return !framer_.is_finished() && !socket_.has_ended() && !socket_.is_broken();
}

bool Http2Connection::receive_frames() {
    // Frames cause replies, which would pile up for a client that does not read.
    if (!socket_.has_buffer_space()) {
        return false;
    }
    const std::span<char> buffer = worker_.scratch();
    const std::size_t count = socket_.read(buffer);
    if (count > 0) {
        framer_.receive({buffer.data(), count});
    }
    return count > 0;
}

bool Http2Connection::dispatch_events() {
    const Http2Framer::Events events = framer_.take_events();
    for (const auto& stream : events.changed) {
        const auto found = requests_.find(stream->id());
        if (const auto session = found == requests_.end() ? nullptr : found->second.lock()) {
            session->on_ready(stream->is_closed() ? EPOLLHUP : EPOLLIN);
        }
    }
    for (const auto& stream : events.opened) {
        if (!stream->is_closed()) {
            start_request(stream);
        }
    }
    return !events.opened.empty() || !events.changed.empty();
}

void Http2Connection::start_request(const std::shared_ptr<Http2Stream>& stream) {
    if (!worker_.shared().streams.enter(caller_.address, caller_.is_trusted)) {
        framer_.refuse(*stream);
        return;
    }
    const auto session =
        worker_.add_session(std::make_unique<StreamAdapter>(weak_from_this(), stream), caller_);
    requests_.emplace(stream->id(), session);
    last_active_ = io::now();
    session->start();
    session->on_ready(EPOLLIN);
}

bool Http2Connection::send_frames() {
    if (!socket_.has_buffer_space()) {
        return false;
    }
    std::string& frames = worker_.frame_buffer();
    frames.clear();
    framer_.send(frames, Link::kWaitingMax);
    socket_.write(frames);
    return !frames.empty();
}

void Http2Connection::schedule() {
    if (is_advancing_ || std::exchange(is_scheduled_, true)) {
        return;
    }
    worker_.reactor().post([weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->is_scheduled_ = false;
            self->owner_.advance();
        }
    });
}

bool Http2Connection::sweep(Instant reached) {
    if (!requests_.empty()) {
        last_active_ = reached;
        if (socket_.has_delivered_more()) {
            for (const auto& [id, request] : requests_) {
                if (const auto session = request.lock()) {
                    session->note_delivery(reached);
                }
            }
        }
    }
    const Instant idle_at = last_active_ + worker_.limits().idle_timeout;
    if (reached >= std::min(idle_at, shutdown_at_)) {
        framer_.shut_down();
        schedule();
    }
    return reached < idle_at + Session::kLinger;
}

void Http2Connection::drain() {
    framer_.announce_shutdown();
    shutdown_at_ = io::now() + Session::kLastRequestWait;
    schedule();
}

}  // namespace nl::balancer
