#include "balancer/http2_upstream.h"

#include <sys/epoll.h>

#include <array>

namespace nl::balancer {
namespace {

/// Flow control keeps a correct server far below this. It bounds the time spent on one event.
constexpr std::size_t kUnpromptedBytesMax = std::size_t{16} << 20;

}  // namespace

Http2Upstream::Http2Upstream(int socket, std::size_t head_bytes_max)
    : Stream(-1), socket_(Stream::plain(socket)), framer_(Http2Role::Client, head_bytes_max) {}

std::uint32_t Http2Upstream::on_events(std::uint32_t events) {
    socket_.on_events(events);
    std::array<char, std::size_t{32} << 10> buffer;  // NOLINT: filled by read()
    std::size_t total = 0;
    while (total < kUnpromptedBytesMax) {
        const std::size_t count = socket_.read(buffer);
        if (count == 0) {
            break;
        }
        framer_.receive({buffer.data(), count});
        total += count;
    }
    send_frames();
    if (socket_.has_ended() || framer_.is_finished() || total >= kUnpromptedBytesMax) {
        framer_.close_streams();
    }
    const bool was_reset = stream_->is_closed() && !stream_->has_received_all();
    return was_reset ? EPOLLHUP : EPOLLIN;
}

bool Http2Upstream::is_reusable() const {
    return stream_->is_closed() && framer_.can_open_stream();
}

io::peer::Stream::Moved Http2Upstream::read(std::span<const iovec> into) {
    const Moved moved = stream_->read(into);
    send_frames();
    return moved;
}

io::peer::Stream::Moved Http2Upstream::write(std::span<const iovec> from) {
    const Moved moved = stream_->write(from);
    send_frames();
    return moved;
}

void Http2Upstream::send_frames() {
    socket_.flush();
    while (socket_.has_buffer_space()) {
        std::string frames;
        framer_.send(frames, Link::kWaitingMax);
        if (frames.empty()) {
            return;
        }
        socket_.write(frames);
    }
}

}  // namespace nl::balancer
