#pragma once
// One connection of the server: reads requests one after another, hands each to the handler with a
// Responder, writes the answer, and closes slow or broken clients. All but the functions marked
// "any thread" run on the connection's strand. Internal to io/http.

#include "io/http/internal/core.h"
#include "io/http/websocket_frames.h"

#include <boost/asio/strand.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include <array>
#include <atomic>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace nl::io::http::internal {

using Strand = asio::strand<asio::io_context::executor_type>;

/// As a string, without taking room for whatever length a client announces.
struct RequestBody : boost::beast::http::string_body {
    using Base = boost::beast::http::string_body::reader;
    struct reader : Base {  // NOLINT(readability-identifier-naming): Beast's name
        template <class Header>
        reader(Header& header, value_type& body) : Base(header, body) {}
        void init(const boost::optional<std::uint64_t>& length, ErrorCodeAsio& ec) {
            constexpr std::uint64_t kReserveMax = 64 << 20;
            Base::init(length && *length > kReserveMax ? boost::none : length, ec);
        }
    };
};

class Connection final : public std::enable_shared_from_this<Connection> {
public:
    Connection(
        std::shared_ptr<HttpServer::Core> core,
        std::unique_ptr<ByteStream> stream,
        Strand strand,
        std::string client,
        std::string peer
    );
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;
    ~Connection();

    /// Before anything else.
    void set_stranger(bool is_stranger) { is_stranger_ = is_stranger; }
    void admit_as(HttpServer::Core::Admission admission) { admission_ = admission; }
    void start();
    /// Any thread: closes if the deadline of what it is doing has passed.
    void sweep(std::int64_t now_ns);
    /// Any thread: closes at once (`Now`) or as soon as no request is in progress.
    enum class Closing : unsigned char { Now, WhenIdle };
    void close_soon(Closing how);
    /// Any thread: sends the whole answer from here if the connection waits for nothing else; false
    /// if the strand has to.
    bool answer_from_here(std::uint64_t exchange, request::Response& response);

private:
    friend class Exchange;
    enum class State : unsigned char { Handshake, Reading, Busy, Streaming, WebSocket, Lingering };
    using Parser = boost::beast::http::request_parser<RequestBody>;

    // Reading.
    void read_more();
    void on_read(ErrorCodeAsio ec, std::size_t count);
    void parse();
    void on_header();
    /// Moves what was parsed so far into a request. Rejects an invalid one and returns nothing.
    std::optional<request::Request> take_request();
    void hand_over_part();
    void dispatch();
    void next_request();
    /// `body_left` bytes that the client will still send are thrown away before the end.
    void reject(std::int64_t status, std::string text, std::uint64_t body_left = 0);
    void on_frames(BytesView bytes);

    // Writing.
    /// Bytes to be written: this connection's own, or those of many.
    struct Piece {
        Bytes own;
        std::shared_ptr<const Bytes> shared;
        /// What of it counts in buffered_.
        std::size_t counted = 0;

        const Bytes& data() const { return shared ? *shared : own; }
    };
    void enqueue(Bytes data, std::size_t counted = 0);
    void write_more();
    void on_written(ErrorCodeAsio ec, std::size_t bytes);
    void linger();
    void discard(std::size_t count);
    void shut();
    void forget();
    void client_left();

    // The exchange's side, called on the strand with the exchange's number; a late call is ignored.
    void send_response(std::uint64_t exchange, request::Response response);
    void send_head(
        std::uint64_t exchange, std::int64_t status, std::vector<request::NameValue> fields
    );
    void send_chunk(std::uint64_t exchange, Bytes chunk);
    void finish(std::uint64_t exchange);
    void send_upgrade(std::uint64_t exchange, std::string accept, WebSocketHandlers handlers);
    void send_message(std::uint64_t exchange, Bytes message);
    void send_close(std::uint64_t exchange, std::uint16_t code, std::string reason);
    void hold_input(std::uint64_t exchange, bool held);
    void cut(std::uint64_t exchange);
    void set_on_close(std::uint64_t exchange, std::function<void()> callback);
    void set_on_writable(std::uint64_t exchange, std::function<void()> callback);

    /// While nothing but the answer and the client's next bytes are awaited, whoever has the answer
    /// may send it (answer_from_here): no other thread need be woken for it.
    void offer_answering();
    /// Before anything else that the strand does with the connection; takes note of such an answer.
    void end_offer();

    bool current(std::uint64_t exchange) const { return exchange == exchange_ && in_exchange_; }
    /// The answer's head and, if that is short, its body.
    Bytes answer_text(request::Response& response) const;
    static bool is_joined(const request::Response& response);
    Bytes head_text(
        std::int64_t status, const std::vector<request::NameValue>& fields, std::string_view extra
    ) const;
    void deadline_in(Duration span);
    void no_deadline() { deadline_ns_.store(INT64_MAX, std::memory_order_relaxed); }
    const Limits& limits() const { return core_->options.limits; }

    std::shared_ptr<HttpServer::Core> core_;
    std::unique_ptr<ByteStream> stream_;
    Strand strand_;
    std::string client_;
    std::string peer_;
    bool is_stranger_{};
    HttpServer::Core::Admission admission_ = HttpServer::Core::Admission::Full;
    bool forgotten_ = false;
    std::string common_name_;

    State state_ = State::Handshake;
    /// Bytes read and not yet parsed, and where the pending read puts its bytes: apart, because a
    /// read is pending while a request is in progress, to see the client leave.
    std::string in_;
    std::string read_buffer_;
    bool reading_ = false;
    bool read_closed_ = false;
    /// Of a WebSocket: its receiver takes no more for the moment.
    bool input_held_ = false;
    std::unique_ptr<Parser> parser_;
    bool header_seen_ = false;
    BodySink body_sink_;
    std::unique_ptr<BodyParts> body_parts_;
    /// Body bytes since the deadline was last moved.
    std::size_t progress_ = 0;

    /// What is to be written; the front from slice_at_ on. A list: an empty one holds no memory,
    /// and most connections only wait.
    std::list<Piece> out_;
    std::size_t slice_at_ = 0;
    bool write_active_ = false;

    std::uint64_t exchange_ = 0;
    bool in_exchange_ = false;
    bool finished_ = false;
    bool keep_alive_ = true;
    bool http10_ = false;
    bool head_only_ = false;
    bool chunked_ = false;
    bool close_when_idle_ = false;
    std::size_t lingered_ = 0;
    /// What is still to come of a body that was refused.
    std::uint64_t refused_left_ = 0;
    std::size_t body_bytes_max_ = 0;
    std::function<void()> on_close_;
    std::function<void()> on_writable_;
    WebSocketHandlers websocket_;
    std::unique_ptr<FrameReader> frames_;
    bool close_sent_ = false;

    struct Offer {
        std::mutex mutex;
        /// 0: none.
        std::uint64_t exchange = 0;
        bool answered = false;
    };
    Offer offer_;

    // Any thread.
    std::atomic<std::int64_t> deadline_ns_{INT64_MAX};
    std::atomic<std::size_t> buffered_{0};
    std::atomic<bool> write_refused_{false};
    /// The client has left or said that it sends no more: streams stop.
    std::atomic<bool> gone_{false};
    /// The socket is closed: nothing can be sent.
    std::atomic<bool> dead_{false};
};

}  // namespace nl::io::http::internal
