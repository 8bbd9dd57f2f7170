#include "io/http/client.h"

#include "base/check.h"
#include "base/error_reason.h"
#include "base/failure.h"
#include "base/letters.h"
#include "io/http/internal/byte_stream.h"
#include "io/http/internal/stream_relay.h"
#include "io/http/url.h"
#include "io/http/websocket_frames.h"

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <sys/un.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <utility>

namespace nl::io::http {

namespace asio = boost::asio;
namespace beast_http = boost::beast::http;
using internal::ByteStream;
using internal::ErrorCodeAsio;
using Clock = std::chrono::steady_clock;
using Parser = beast_http::response_parser<beast_http::string_body>;

namespace {

constexpr std::size_t kReadBytes = 64 << 10;
constexpr std::uint32_t kHeaderBytesMax = 256 << 10;
/// A connection kept longer than this may have been closed by the server just now; only requests
/// that may be sent twice use it.
constexpr std::chrono::seconds kTrustIdle{5};

bool may_repeat(const std::string& method) {
    return method == "GET" || method == "HEAD";
}

std::uint32_t random_mask() {
    std::uint32_t mask = 0;
    // A mask needs no secrecy from us, only variety; on failure a fixed one is still correct.
    static_cast<void>(RAND_bytes(reinterpret_cast<unsigned char*>(&mask), sizeof mask));
    return mask;
}

/// When a step must have ended.
struct Deadline {
    std::optional<Clock::time_point> at;

    static Deadline after(Duration span) {
        if (span.ns <= 0) {
            return {};
        }
        return {Clock::now() + std::chrono::nanoseconds(span.ns)};
    }
};

}  // namespace

struct HttpClient::Core {
    ClientOptions options;
    Address address;
    std::shared_ptr<asio::ssl::context> tls;
    asio::io_context io;
    std::unique_ptr<ByteStream> stream;
    std::string in;
    std::string read_buffer;
    Clock::time_point used_at;
    /// The socket below `stream`.
    int fd = -1;
    /// The response ends with its header, unless it is an error.
    bool hijacks = false;
    /// A copy of `cancel_fd`, which is watched until it fires.
    asio::posix::stream_descriptor cancel{io};
    bool is_cancelled = false;

    std::string shown() const {
        return address.scheme == Scheme::Unix ? "unix://" + address.path : address.authority();
    }

    void drop() {
        if (stream) {
            stream->close();
            // Cancelled operations still hold their buffers; they must end before those go.
            io.restart();
            io.poll();
        }
        stream.reset();
        in.clear();
    }

    /// Runs the loop until `ended` or the deadline.
    bool run_until(const bool& ended, const Deadline& deadline) {
        io.restart();
        while (!ended) {
            // What a closed socket has left behind completes at once.
            if (is_cancelled) {
                io.poll();
                return ended;
            }
            const std::size_t ran = deadline.at ? io.run_one_until(*deadline.at) : io.run_one();
            if (ran == 0 && !ended) {
                return false;
            }
        }
        return true;
    }

    Error broken(std::string_view what, const ErrorCodeAsio& ec) const {
        if (ec.category() == asio::error::get_ssl_category()) {
            return tls_error(what, ec);
        }
        return {ErrorCode::Unavailable, fmt::format("{} {}: {}", what, shown(), ec.message())};
    }
    /// OpenSSL's reason in words that say which side is to be changed.
    Error tls_error(std::string_view what, const ErrorCodeAsio& ec) const {
        const Error wants_certificate{
            .code = ErrorCode::Unavailable,
            .message = fmt::format("{} requires a client certificate", shown()),
            .reason = ErrorReason::ClientCertificateRequired
        };
        std::string text;
        switch (ERR_GET_REASON(static_cast<unsigned long>(ec.value()))) {
            case SSL_R_WRONG_VERSION_NUMBER:
            case SSL_R_PACKET_LENGTH_TOO_LONG:
                text =
                    fmt::format("{} does not use TLS; use an http:// address", shown());
                break;
            case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
                return wants_certificate;
            case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
            case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
            case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
            case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
            case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
                if (options.tls.cert_file.empty()) {
                    return wants_certificate;
                }
                text = fmt::format(
                    "{} rejected the client certificate {}: {}",
                    shown(),
                    options.tls.cert_file,
                    ec.message()
                );
                break;
            default:
                text = fmt::format("{} {}: {}", what, shown(), ec.message());
        }
        return {ErrorCode::Unavailable, std::move(text)};
    }
    /// What a server that says nothing at all most likely is.
    Error silent() const {
        Error error{
            ErrorCode::Unavailable,
            fmt::format("{} closed the connection without a response", shown())
        };
        if (address.scheme == Scheme::Http) {
            error.message += "; if it uses TLS, use an https:// address";
        } else if (address.scheme == Scheme::Https && options.tls.cert_file.empty()) {
            error.message += "; it has just stopped, or it requires a client certificate";
            error.reason = ErrorReason::ClientCertificateRequired;
        }
        return error;
    }
    static std::unexpected<Error> not_connected(Error error) {
        error.reason = ErrorReason::CannotConnect;
        return std::unexpected(std::move(error));
    }
    Error timed_out(std::string_view what) const {
        return {ErrorCode::Timeout, fmt::format("{} {}: timed out", what, shown())};
    }

    Result<void> connect() {
        drop();
        const Deadline deadline = Deadline::after(options.connect_timeout);
        bool ended = false;
        ErrorCodeAsio failed;
        const auto done = [&](ErrorCodeAsio ec) {
            failed = ec;
            ended = true;
        };
        const auto await_connection = [&](auto& socket) -> Result<void> {
            if (!run_until(ended, deadline)) {
                ErrorCodeAsio ignored;
                socket.close(ignored);
                run_until(ended, {});
                return not_connected(timed_out("cannot connect to"));
            }
            fd = socket.native_handle();
            return failed ? not_connected(broken("cannot connect to", failed)) : Result<void>();
        };
        if (address.scheme == Scheme::Unix) {
            internal::Local::socket socket(io);
            socket.async_connect(internal::Local::endpoint(address.path), done);
            NL_TRY_VOID(await_connection(socket));
            stream = internal::local_stream(std::move(socket));
            return {};
        }
        internal::Tcp::resolver resolver(io);
        const auto found = resolver.resolve(address.host, address.port, failed);
        if (failed) {
            return std::unexpected(broken("cannot resolve", failed));
        }
        internal::Tcp::socket socket(io);
        asio::async_connect(socket, found, [&](ErrorCodeAsio ec, const internal::Tcp::endpoint&) {
            done(ec);
        });
        NL_TRY_VOID(await_connection(socket));
        ErrorCodeAsio ignored;
        socket.set_option(asio::ip::tcp::no_delay(true), ignored);
        if (address.scheme == Scheme::Http) {
            stream = internal::plain_stream(std::move(socket));
            return {};
        }
        const std::string& name =
            options.tls.server_name.empty() ? address.host : options.tls.server_name;
        NL_TRY(stream, internal::tls_client_stream(std::move(socket), tls, name));
        ended = false;
        stream->handshake(done);
        if (!run_until(ended, deadline)) {
            drop();
            return std::unexpected(timed_out("TLS handshake with"));
        }
        if (failed) {
            const std::optional<Error> refusal = stream->refusal();
            const Error error =
                refusal ? failure_of(*refusal, "cannot verify the identity of " + shown()).error()
                        : broken("TLS handshake failed with", failed);
            drop();
            return std::unexpected(error);
        }
        return {};
    }

    Result<void> write(BytesView data, const Deadline& deadline) {
        bool ended = false;
        ErrorCodeAsio failed;
        stream->write_all({asio::buffer(data)}, [&](ErrorCodeAsio ec, std::size_t) {
            failed = ec;
            ended = true;
        });
        if (!run_until(ended, deadline)) {
            stream->close();
            run_until(ended, {});
            drop();
            return std::unexpected(timed_out("sending to"));
        }
        if (failed) {
            const Error error = broken("sending to", failed);
            drop();
            return std::unexpected(error);
        }
        return {};
    }

    /// Appends to `in`; false at the end of the stream.
    Result<bool> read(const Deadline& deadline) {
        bool ended = false;
        ErrorCodeAsio failed;
        std::size_t size = 0;
        read_buffer.resize(kReadBytes);
        stream->read_some(asio::buffer(read_buffer), [&](ErrorCodeAsio ec, std::size_t count) {
            failed = ec;
            size = count;
            ended = true;
        });
        if (!run_until(ended, deadline)) {
            stream->close();
            run_until(ended, {});
            drop();
            return std::unexpected(timed_out("waiting for"));
        }
        if (failed == asio::error::eof || failed == asio::ssl::error::stream_truncated) {
            return false;
        }
        if (failed) {
            // A server that wants a certificate may reset the connection before its alert is read.
            const Error error = failed == asio::error::connection_reset && stream->is_tls()
                                    ? silent()
                                    : broken("reading from", failed);
            drop();
            return std::unexpected(error);
        }
        in.append(read_buffer, 0, size);
        return true;
    }

    /// The stream has ended. Errors: Unavailable, unless the answer may end there.
    Result<void> end_answer(Parser& parser) {
        ErrorCodeAsio ec;
        parser.put_eof(ec);
        if (ec) {
            drop();
            return fail(
                ErrorCode::Unavailable,
                "{} closed the connection before its response was complete",
                shown()
            );
        }
        return {};
    }

    Bytes request_text(const ClientRequest& request) const {
        Bytes out = fmt::format(
            "{} {}{} HTTP/1.1\r\n",
            request.method,
            address.scheme == Scheme::Unix ? "" : address.path,
            request.target
        );
        if (!std::ranges::contains(request.headers, "Host", &request::NameValue::name)) {
            out += fmt::format("Host: {}\r\n", address.authority());
        }
        for (const auto& [name, value] : request.headers) {
            NL_ASSERT(value.find_first_of("\r\n") == std::string::npos);
            out += fmt::format("{}: {}\r\n", name, value);
        }
        if (!request.body.empty() || (request.method != "GET" && request.method != "HEAD")) {
            out += fmt::format(
                "Content-Length: {}\r\n",
                request.body_source ? request.body_source_size : request.body.size()
            );
        }
        out += "\r\n";
        out += request.body;
        return out;
    }

    Result<void> write_body_source(const ClientRequest& request, const Deadline& deadline) {
        for (std::uint64_t left = request.body_source_size; left > 0;) {
            const auto chunk = request.body_source(std::min<std::uint64_t>(left, kReadBytes));
            if (!chunk || chunk->empty()) {
                drop();
                return std::unexpected(
                    chunk ? Error{ErrorCode::InvalidArgument, "the request body is shorter than its declared length"}
                          : chunk.error()
                );
            }
            NL_TRY_VOID(write(*chunk, deadline));
            left -= chunk->size();
        }
        return {};
    }

    /// Some of the response to the current request has arrived.
    bool has_received = false;

    struct Answer {
        request::Response response;
        bool nothing_came = false;
    };
    Result<request::Response> exchange(
        const ClientRequest& request, const std::function<bool(BytesView)>* on_data
    );
    Result<Answer> exchange_once(
        const ClientRequest& request,
        const std::function<bool(BytesView)>* on_data,
        const Deadline& deadline
    );
    /// Opens a WebSocket. The server's answer if it refuses, else nothing.
    Result<std::optional<request::Response>> upgrade(const ClientRequest& request);
};

namespace {

request::Response head_of(const Parser& parser) {
    request::Response out;
    out.status = parser.get().result_int();
    for (const auto& field : parser.get()) {
        out.headers.push_back(
            {lower_case(std::string_view(field.name_string().data(), field.name_string().size())),
             std::string(field.value())}
        );
    }
    return out;
}

}  // namespace

Result<HttpClient::Core::Answer> HttpClient::Core::exchange_once(
    const ClientRequest& request,
    const std::function<bool(BytesView)>* on_data,
    const Deadline& deadline
) {
    has_received = false;
    NL_TRY_VOID(write(request_text(request), deadline));
    NL_TRY_VOID(write_body_source(request, deadline));
    auto parser = std::make_unique<Parser>();
    const auto fresh_parser = [&] {
        parser = std::make_unique<Parser>();
        parser->header_limit(kHeaderBytesMax);
        parser->body_limit(boost::none);
        parser->skip(request.method == "HEAD");
    };
    fresh_parser();
    Answer out;
    bool head_done = false;
    bool to_callback = false;
    const auto read_more = [&] {
        const bool streaming = to_callback && head_done;
        return read(streaming ? Deadline::after(request.idle_timeout) : deadline);
    };
    while (!parser->is_done()) {
        if (in.empty()) {
            NL_TRY(const bool more, read_more());
            if (!more) {
                if (!has_received) {
                    out.nothing_came = true;
                    drop();
                    return out;
                }
                NL_TRY_VOID(end_answer(*parser));
                break;
            }
        }
        has_received = true;
        ErrorCodeAsio ec;
        const std::size_t used = parser->put(asio::buffer(in), ec);
        in.erase(0, used);
        // The parser does not limit chunk headers and trailers.
        if (ec == beast_http::error::need_more && in.size() > kHeaderBytesMax) {
            ec = beast_http::error::header_limit;
        }
        if (ec && ec != beast_http::error::need_more) {
            drop();
            return fail(
                ErrorCode::Corruption, "invalid HTTP response from {}: {}", shown(), ec.message()
            );
        }
        if (!head_done && parser->is_header_done()) {
            if (parser->get().result_int() / 100 == 1 && parser->get().result_int() != 101) {
                fresh_parser();
                continue;
            }
            head_done = true;
            out.response = head_of(*parser);
            if (hijacks && out.response.status < 400) {
                return out;
            }
            // A reader of many small chunks, such as log lines, gets all that have arrived at once.
            parser->eager(true);
            to_callback = on_data != nullptr && out.response.status < 300;
        }
        Bytes& body = parser->get().body();
        if (to_callback && !body.empty()) {
            const bool go_on = (*on_data)(body);
            body.clear();
            if (!go_on) {
                drop();
                return out;
            }
        } else if (body.size() > options.body_bytes_max) {
            drop();
            return fail(
                ErrorCode::TooLarge,
                "the response from {} exceeds the limit of {} bytes",
                shown(),
                options.body_bytes_max
            );
        }
        if (ec == beast_http::error::need_more && !parser->is_done()) {
            NL_TRY(const bool more, read_more());
            if (!more) {
                NL_TRY_VOID(end_answer(*parser));
                break;
            }
        }
    }
    const bool keep = parser->keep_alive();
    out.response.body = std::move(parser->get().body());
    used_at = Clock::now();
    if (!keep) {
        drop();
    }
    return out;
}

Result<request::Response> HttpClient::Core::exchange(
    const ClientRequest& request, const std::function<bool(BytesView)>* on_data
) {
    const Deadline deadline = Deadline::after(request.timeout);
    bool reused = stream != nullptr;
    if (reused && !may_repeat(request.method) && Clock::now() - used_at > kTrustIdle) {
        drop();
        reused = false;
    }
    while (true) {
        if (!stream) {
            NL_TRY_VOID(connect());
        }
        auto answer = exchange_once(request, on_data, deadline);
        // A server may close a kept connection just as we use it; then nothing was answered.
        // Otherwise the caller would take a second response for the rest of the first.
        const bool lost =
            !has_received && (answer || answer.error().code == ErrorCode::Unavailable);
        if (lost && reused && may_repeat(request.method)) {
            reused = false;
            continue;
        }
        if (!answer) {
            return std::unexpected(answer.error());
        }
        if (answer->nothing_came) {
            return std::unexpected(silent());
        }
        return std::move(answer->response);
    }
}

Result<std::optional<request::Response>> HttpClient::Core::upgrade(const ClientRequest& request) {
    NL_TRY_VOID(connect());
    const Deadline deadline = Deadline::after(request.timeout);
    std::string nonce(16, '\0');
    static_cast<void>(RAND_bytes(reinterpret_cast<unsigned char*>(nonce.data()), 16));
    const std::string key = base64_encode(nonce);
    ClientRequest handshake = request;
    handshake.headers.push_back({"Connection", "Upgrade"});
    handshake.headers.push_back({"Upgrade", "websocket"});
    handshake.headers.push_back({"Sec-WebSocket-Version", "13"});
    handshake.headers.push_back({"Sec-WebSocket-Key", key});
    NL_TRY(auto answer, exchange_once(handshake, nullptr, deadline));
    if (answer.response.status != 101) {
        drop();
        return std::move(answer.response);
    }
    bool accepted = false;
    for (const auto& [name, value] : answer.response.headers) {
        accepted = accepted || (name == "sec-websocket-accept" && value == websocket_accept(key));
    }
    if (!accepted || !stream) {
        drop();
        return fail(ErrorCode::Corruption, "invalid WebSocket handshake response from {}", shown());
    }
    return std::nullopt;
}

HttpClient::HttpClient(std::unique_ptr<Core> core) : core_(std::move(core)) {}

HttpClient::~HttpClient() {
    core_->drop();
}

Result<std::unique_ptr<HttpClient>> HttpClient::open(ClientOptions options) {
    auto core = std::make_unique<Core>();
    NL_TRY(core->address, parse_address(options.address));
    if (core->address.scheme == Scheme::Https) {
        NL_TRY(core->tls, internal::client_context(options.tls));
    }
    if (core->address.scheme == Scheme::Unix &&
        core->address.path.size() >= sizeof(sockaddr_un::sun_path)) {
        return fail(ErrorCode::InvalidArgument, "the socket path {} is too long", core->address.path);
    }
    if (options.cancel_fd >= 0) {
        ErrorCodeAsio failed;
        core->cancel.assign(::fcntl(options.cancel_fd, F_DUPFD_CLOEXEC, 0), failed);
        if (failed) {
            return std::unexpected(core->broken("cannot connect to", failed));
        }
        core->cancel.async_wait(
            asio::posix::stream_descriptor::wait_read,
            [flag = &core->is_cancelled](ErrorCodeAsio) { *flag = true; }
        );
    }
    core->options = std::move(options);
    return std::unique_ptr<HttpClient>(new HttpClient(std::move(core)));
}

Result<request::Response> HttpClient::send(const ClientRequest& request) {
    return core_->exchange(request, nullptr);
}

Result<request::Response> HttpClient::stream(
    const ClientRequest& request, const std::function<bool(BytesView)>& on_data
) {
    return core_->exchange(request, &on_data);
}

Result<HijackedConnection> HttpClient::hijack(
    std::unique_ptr<HttpClient> client, const ClientRequest& request
) {
    Core& core = *client->core_;
    core.hijacks = true;
    NL_TRY(request::Response response, core.exchange(request, nullptr));
    HijackedConnection out{
        .rest = std::move(response.body), .status = static_cast<int>(response.status)
    };
    if (response.status >= 400) {
        return out;
    }
    out.rest = std::move(core.in);
    if (core.stream->is_tls()) {
        const auto relay = std::make_shared<internal::StreamRelay>(
            std::move(client), core.io, *core.stream, core.fd
        );
        out.fd = relay->start();
        out.relay = relay;
    } else {
        out.fd = ::fcntl(core.fd, F_DUPFD_CLOEXEC, 0);
    }
    return out.fd >= 0 ? Result<HijackedConnection>(std::move(out))
                       : fail(ErrorCode::Unavailable, "no descriptor is left for the connection");
}

Result<HttpClient::SessionEnd> HttpClient::websocket(
    const ClientRequest& request,
    const std::function<bool(BytesView)>& on_message,
    const std::function<bool(Bytes&)>& outgoing,
    Duration poll,
    const LocalSocket* local
) {
    Core& core = *core_;
    NL_TRY(auto refusal, core.upgrade(request));
    if (refusal) {
        return SessionEnd{0, "", std::move(*refusal)};
    }

    // One read is always pending, and one write at most: whoever waits for the other side to take
    // what he sends must take what he is sent. Between their completions the outgoing side is
    // polled.
    FrameReader reader(Side::Client, core.options.body_bytes_max);
    SessionEnd end{1006, "the connection was lost", {}};
    bool read_ended = true;
    bool write_ended = true;
    bool progress = false;
    bool finished = false;
    ErrorCodeAsio failed;
    std::size_t size = 0;
    std::string arrived = std::exchange(core.in, {});
    core.read_buffer.resize(kReadBytes);
    Bytes sending;
    std::deque<Bytes> replies;
    using Descriptor = asio::posix::stream_descriptor;
    Descriptor watched(core.io);
    if (local != nullptr) {
        watched.assign(::fcntl(local->fd, F_DUPFD_CLOEXEC, 0), failed);
    }
    if (failed) {
        core.drop();
        return std::unexpected(core.broken("cannot start a session with", failed));
    }
    bool awaits_readable = false;
    bool awaits_writable = false;
    const auto await_local = [&](Descriptor::wait_type what, bool& is_awaited) {
        if (!std::exchange(is_awaited, true)) {
            watched.async_wait(what, [&progress, flag = &is_awaited](ErrorCodeAsio) {
                *flag = false;
                progress = true;
            });
        }
    };
    // The other side is told of the end if nothing is on its way to it.
    const auto say_end = [&] {
        if (write_ended) {
            static_cast<void>(core.write(
                encode_close(kCloseNormal, "", random_mask()), Deadline::after(seconds(1))
            ));
        }
        finished = true;
    };
    while (!finished) {
        auto frames = reader.feed(std::exchange(arrived, {}));
        if (!frames) {
            end = {kCloseProtocolError, frames.error().message, {}};
            break;
        }
        for (const Frame& frame : *frames) {
            if (frame.opcode == Opcode::Close) {
                const auto reason = decode_close(frame.payload);
                end = reason ? SessionEnd{reason->code, reason->reason, {}}
                             : SessionEnd{kCloseProtocolError, reason.error().message, {}};
                say_end();
                break;
            }
            if (frame.opcode == Opcode::Ping) {
                replies.push_back(encode_frame(Opcode::Pong, frame.payload, random_mask()));
            } else if (frame.opcode != Opcode::Pong && !on_message(frame.payload)) {
                end = {kCloseNormal, "", {}};
                say_end();
                break;
            }
        }
        if (finished) {
            break;
        }
        if (write_ended) {
            Bytes message;
            sending.clear();
            if (!replies.empty()) {
                sending = std::move(replies.front());
                replies.pop_front();
            } else if (outgoing(message)) {
                sending = encode_frame(Opcode::Text, message, random_mask());
            }
            if (!sending.empty()) {
                write_ended = false;
                core.stream->write_all({asio::buffer(sending)}, [&](ErrorCodeAsio ec, std::size_t) {
                    failed = ec ? ec : failed;
                    write_ended = progress = true;
                });
            }
        }
        const auto state = local != nullptr ? local->update() : LocalSocket::State{};
        if (state.is_finished) {
            end = {kCloseNormal, "", {}};
            say_end();
            break;
        }
        if (state.wants_input && write_ended) {
            await_local(Descriptor::wait_read, awaits_readable);
        }
        if (state.is_backed_up) {
            await_local(Descriptor::wait_write, awaits_writable);
        } else if (read_ended) {
            read_ended = false;
            core.stream->read_some(
                asio::buffer(core.read_buffer),
                [&](ErrorCodeAsio ec, std::size_t count) {
                    failed = ec ? ec : failed;
                    size = count;
                    read_ended = progress = true;
                }
            );
        }
        progress = false;
        if (!core.run_until(progress, Deadline::after(poll))) {
            continue;
        }
        if (failed) {
            break;
        }
        if (read_ended) {
            arrived.assign(core.read_buffer, 0, std::exchange(size, 0));
        }
    }
    watched.close(failed);
    core.drop();
    return end;
}

}  // namespace nl::io::http
