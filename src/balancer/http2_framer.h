#pragma once
// The protocol state of one HTTP/2 connection, implemented with nghttp2. It consumes and produces
// bytes, and does no I/O. Source: RFC 9113.

#include "balancer/http2_stream.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::balancer {

/// The first line of a client's connection preface.
inline constexpr std::string_view kHttp2Preface = "PRI * HTTP/2.0\r\n";

class Http2Framer {
public:
    static constexpr std::uint32_t kStreamsMax = 128;
    /// No new streams are accepted once reset streams outnumber completed ones by this many. A
    /// reset frees a stream's slot although the instance is still working on the request.
    static constexpr int kResetsMax = 500;

    struct Events {
        /// The streams whose request head has arrived.
        std::vector<std::shared_ptr<Http2Stream>> opened;
        /// The streams that became readable, writable or closed.
        std::vector<std::shared_ptr<Http2Stream>> changed;
    };

    Http2Framer(Http2Role role, std::size_t head_bytes_max);
    ~Http2Framer();
    Http2Framer(const Http2Framer&) = delete;
    Http2Framer& operator=(const Http2Framer&) = delete;

    void receive(std::string_view bytes);
    /// Appends pending frames to `out`, and stops once it holds `limit` bytes.
    void send(std::string& out, std::size_t limit);
    Events take_events() { return std::exchange(events_, {}); }
    /// Returns true if the connection should be closed.
    bool is_finished() const;
    /// Closes all streams after the transport has failed.
    void close_streams();

    // Returns true if another stream can be opened. For the client role.
    bool can_open_stream() const;
    /// Opens a stream for a request. Its request head must be written before another stream is
    /// opened.
    std::shared_ptr<Http2Stream> open_stream();

    // For the server role.
    /// Tells the client that the request was not processed, so that it can retry.
    void refuse(const Http2Stream& stream);
    /// Asks the client to open no more streams, but still accepts those that are in transit.
    void announce_shutdown();
    /// Accepts no more streams.
    void shut_down();

private:
    struct Callbacks;

    std::shared_ptr<Http2Stream> add_stream(std::int32_t id);
    std::shared_ptr<Http2Stream> find(std::int32_t id) const;
    void notify(const std::shared_ptr<Http2Stream>& stream);
    void on_frame(std::int32_t id, bool is_headers, bool ends_stream);
    void on_close(std::int32_t id);
    void reject_large_head(Http2Stream& stream);
    void go_away(std::uint32_t code);

    Http2Role role_;
    std::size_t head_bytes_max_;
    nghttp2_session* session_{nullptr};
    std::map<std::int32_t, std::shared_ptr<Http2Stream>> streams_;
    /// Only uploads cross slow networks, so it is null for the connections to instances.
    std::shared_ptr<std::size_t> window_growth_;
    Events events_;
    /// The output buffer and its size limit. Valid only during send().
    std::string* output_{nullptr};
    std::size_t output_limit_{0};
    /// The client's two highest stream IDs. It has skipped those between them.
    std::int32_t highest_id_{0};
    std::int32_t previous_id_{0};
    int resets_{0};
    bool is_going_away_{false};
    bool has_failed_{false};
};

}  // namespace nl::balancer
