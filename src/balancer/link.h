#pragma once
// One side of a proxied connection, with a bounded send buffer. The proxy reads from one side only
// while the other has buffer space, which provides backpressure. Not thread-safe.

#include "io/peer/stream.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace nl::balancer {

class Link {
public:
    /// The buffer counts as full at this size. It may exceed it by one chunk.
    static constexpr std::size_t kWaitingMax = std::size_t{64} << 10;

    explicit Link(std::unique_ptr<io::peer::Stream> stream) : stream_(std::move(stream)) {}

    int fd() const { return stream_->fd(); }
    /// Handles epoll events.
    void on_events(std::uint32_t events);

    /// Advances the TLS handshake, if any. Errors: Unauthenticated, Unavailable.
    Result<io::peer::Stream::State> handshake() { return stream_->handshake(); }

    /// Returns the number of bytes read, or 0 if the read would block or has_ended() is true.
    std::size_t read(std::span<char> into);
    /// Returns true once a read has reached EOF.
    bool has_ended() const { return has_ended_; }
    /// Returns true if the peer has closed its side. Unread data may remain.
    bool is_hung_up() const { return is_hung_up_; }

    /// Writes both strings, and buffers what the socket does not accept.
    void write(std::string_view first, std::string_view second = {});
    /// Writes buffered data.
    void flush();
    bool has_buffer_space() const { return out_.size() - sent_ < kWaitingMax; }
    bool is_flushed() const { return out_.empty() && !stream_->has_unsent(); }
    /// Nothing can be sent any more.
    bool is_broken() const { return is_broken_; }
    void finish_sending();
    /// Returns true if the kernel's send queue has changed since the last call. That queue is so
    /// large that a slow reader makes progress long before the socket is writable again.
    bool has_delivered_more();

private:
    std::unique_ptr<io::peer::Stream> stream_;
    std::string out_;
    std::size_t sent_{0};
    int queued_in_kernel_{0};
    bool may_read_{false};
    bool is_hung_up_{false};
    bool has_ended_{false};
    bool is_broken_{false};
    bool has_finished_{false};
};

}  // namespace nl::balancer
