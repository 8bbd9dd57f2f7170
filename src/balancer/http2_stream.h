#pragma once
// Translates one HTTP/2 stream to and from HTTP/1.1, so that a single implementation (session.h)
// validates, routes and retries the requests of both protocols. Source: RFC 9113 section 8.

#include "balancer/http2_window.h"
#include "balancer/message.h"
#include "io/peer/stream.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

struct nghttp2_session;

namespace nl::balancer {

enum class Http2Role : unsigned char { Server, Client };

/// One HTTP/2 stream, read and written in HTTP/1.1 syntax. Created by an Http2Framer, and closed at
/// the latest when the framer is destroyed.
class Http2Stream {
public:
    /// write() accepts nothing while this many bytes wait for the peer's flow control window.
    static constexpr std::size_t kUnsentBytesMax = std::size_t{16} << 10;

    /// `window_growth` is the connection's budget; see Http2Window.
    Http2Stream(
        nghttp2_session* session,
        Http2Role role,
        std::int32_t id,
        std::size_t head_bytes_max,
        std::shared_ptr<std::size_t> window_growth
    );

    std::int32_t id() const { return id_; }
    /// Reads the peer's message in HTTP/1.1 syntax.
    io::peer::Stream::Moved read(std::span<const iovec> into);
    /// Sends a message that is given in HTTP/1.1 syntax.
    io::peer::Stream::Moved write(std::span<const iovec> from);
    bool has_unsent() const {
        return !is_closed() && !has_sent_all_ &&
               (is_output_complete_ || body_offset_ < body_.size());
    }
    bool is_closed() const { return session_ == nullptr; }
    /// Returns true if the peer has sent its entire message.
    bool has_received_all() const { return has_received_all_; }
    /// Resets the stream unless it is closed.
    void abandon();

private:
    friend class Http2Framer;

    // Input, called by the framer.
    void on_header(std::string_view name, std::string_view value);
    /// Handles the end of a received header block. Returns false if the block exceeded the limit.
    bool on_headers_end(bool ends_stream);
    void on_data(std::string_view data);
    void on_end();
    void write_start_line();
    /// Gives the peer new credit for the data that has been read.
    void acknowledge_input();

    // Output.
    bool translate(std::string_view& bytes);
    bool submit_head(const Head& head);
    /// Returns the size of the next DATA frame and sets its flags, or returns an nghttp2 error.
    ssize_t next_data(std::size_t limit, std::uint32_t& flags);
    void take_data(std::size_t count, std::string& out);

    nghttp2_session* session_;
    Http2Role role_;
    std::int32_t id_;
    std::size_t head_bytes_max_;

    // The header block that is being received.
    std::string method_;
    std::string path_;
    std::string authority_;
    std::string status_;
    std::string fields_;
    std::string cookies_;
    std::size_t header_bytes_{0};
    bool has_length_{false};

    std::string input_;
    std::size_t input_offset_{0};
    Http2Window window_;
    /// DATA bytes in `input_`, for which the peer has not been given new credit.
    std::size_t unacknowledged_{0};
    bool has_received_head_{false};
    bool has_received_all_{false};

    MessageReader output_;
    std::string unparsed_;
    std::string body_;
    std::size_t body_offset_{0};
    std::uint64_t body_left_{0};
    bool is_output_complete_{false};
    bool has_sent_all_{false};
};

}  // namespace nl::balancer
