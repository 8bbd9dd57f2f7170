#pragma once
// Relays bytes between a TLS connection and a plain socket, on a thread of its own.

#include "io/http/internal/byte_stream.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <sys/socket.h>

#include <array>
#include <memory>
#include <thread>

namespace nl::io::http::internal {

class StreamRelay {
public:
    /// `owner` keeps `io` and `remote` alive, and must not use them. `socket` is below `remote`.
    StreamRelay(std::shared_ptr<void> owner, asio::io_context& io, ByteStream& remote, int socket)
        : owner_(std::move(owner)), io_(io), remote_(remote), socket_(socket) {}
    StreamRelay(const StreamRelay&) = delete;
    StreamRelay& operator=(const StreamRelay&) = delete;
    ~StreamRelay() {
        if (thread_.joinable()) {
            asio::post(io_, [this] { close(); });
            thread_.join();
            // The thread may have ended before that.
            io_.restart();
            io_.poll();
        }
    }

    /// Returns the plain socket, which the caller closes, or -1.
    int start() {
        std::array<int, 2> ends{};
        if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) !=
            0) {
            return -1;
        }
        local_ = local_stream(Local::socket(io_, Local(), ends[1]));
        // The caller may finish sending while the other side still responds.
        copy(*local_, remote_, sent_, [this] {
            // TLS's own shutdown would discard the rest of the response.
            ::shutdown(socket_, SHUT_WR);
        });
        copy(remote_, *local_, received_, [this] { close(); });
        io_.restart();
        thread_ = std::thread([this] { io_.run(); });
        return ends[0];
    }

private:
    using Buffer = std::array<char, 32U << 10>;

    void copy(
        ByteStream& from, ByteStream& to, Buffer& buffer, const std::function<void()>& on_end
    ) {
        from.read_some(asio::buffer(buffer), [&, on_end](ErrorCodeAsio ec, std::size_t size) {
            if (ec) {
                on_end();
                return;
            }
            to.write_all(
                {asio::buffer(buffer, size)},
                [&, on_end](ErrorCodeAsio failed, std::size_t) {
                    failed ? close() : copy(from, to, buffer, on_end);
                }
            );
        });
    }

    void close() {
        socket_ = -1;
        local_->close();
        remote_.close();
    }

    std::shared_ptr<void> owner_;
    asio::io_context& io_;
    ByteStream& remote_;
    int socket_;
    std::unique_ptr<ByteStream> local_;
    Buffer sent_{};
    Buffer received_{};
    std::thread thread_;
};

}  // namespace nl::io::http::internal
