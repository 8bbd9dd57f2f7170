#pragma once
// A cleartext HTTP/2 connection to a gRPC server that behaves like an HTTP/1.1 connection. It
// carries one call at a time, so that calls are balanced, pooled and drained like other requests.

#include "balancer/http2_framer.h"
#include "balancer/link.h"

#include <memory>

namespace nl::balancer {

class Http2Upstream final : public io::peer::Stream {
public:
    /// Takes ownership of `socket`.
    Http2Upstream(int socket, std::size_t head_bytes_max);

    /// Handles the socket's epoll events, and returns the events of the translated stream.
    std::uint32_t on_events(std::uint32_t events);
    void start_request() { stream_ = framer_.open_stream(); }
    /// Returns true if the last request has completed and the server accepts another one.
    bool is_reusable() const;

    Moved read(std::span<const iovec> into) override;
    Moved write(std::span<const iovec> from) override;

private:
    void send_frames();

    Link socket_;
    Http2Framer framer_;
    std::shared_ptr<Http2Stream> stream_;
};

}  // namespace nl::balancer
