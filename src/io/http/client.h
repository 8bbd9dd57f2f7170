#pragma once
// A blocking HTTP/1.1 client for the command line and container engines: one object, one connection
// kept alive between requests, not thread-safe. Addresses are http://, https:// or unix:// (a socket
// path). It follows no redirects and asks for no compression.
// Source: RFC 9110, RFC 9112.

#include "base/error.h"
#include "base/time.h"
#include "io/http/responder.h"
#include "io/http/tls.h"
#include "request/request.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::io::http {

struct ClientOptions {
    std::string address = "http://127.0.0.1:4646";
    TlsOptions tls;
    Duration connect_timeout = seconds(10);
    /// The largest answer that `send` collects.
    std::size_t body_bytes_max = std::size_t{1} << 30;
    /// Once this descriptor is readable, every wait ends as if it had timed out.
    int cancel_fd = -1;
};

struct ClientRequest {
    std::string method = "GET";
    /// Path and query, already encoded (see url.h).
    std::string target = "/";
    std::vector<request::NameValue> headers;
    Bytes body;
    /// Until the answer is complete (`send`) or its header is (`stream`); 0 is for ever.
    Duration timeout = seconds(60);
    /// `stream`: without any byte; 0 is for ever.
    Duration idle_timeout;
    /// If set, this replaces `body`: it returns the next bytes, at most as many as requested, until
    /// `body_source_size` are sent.
    std::function<Result<Bytes>(std::size_t max)> body_source{};
    std::uint64_t body_source_size{0};
};

/// A connection that is no longer HTTP.
struct HijackedConnection {
    /// A plain socket, which the caller closes. It is -1 if the status is 400 or more.
    int fd{-1};
    /// What has come after the header already, or the body of an error.
    std::string rest;
    /// With TLS, it serves the socket, so keep it as long as that. Otherwise it is null.
    std::shared_ptr<void> relay;
    int status{};
};

class HttpClient {
public:
    /// Errors: InvalidArgument (the address). Connects at the first request.
    static Result<std::unique_ptr<HttpClient>> open(ClientOptions options);

    HttpClient(const HttpClient&) = delete;
    HttpClient& operator=(const HttpClient&) = delete;
    ~HttpClient();

    /// Errors: Unavailable (cannot connect, the connection broke), Timeout, InvalidArgument (TLS
    /// files), TooLarge, Corruption (not HTTP). Header names of the answer are in lower case.
    Result<request::Response> send(const ClientRequest& request);

    /// As `send`, but the body of a status below 300 goes to `on_data` as it arrives; false ends
    /// the request early. Any other body is collected in the answer.
    Result<request::Response> stream(
        const ClientRequest& request, const std::function<bool(BytesView)>& on_data
    );

    /// A WebSocket session on a connection of its own. `on_message` gets each message and says
    /// whether to go on; `outgoing` is asked for the next text about every `poll` and whenever a
    /// message has come; it answers nothing when there is none. Returns the close code and reason,
    /// or for a refused handshake the server's answer as `refused`.
    struct SessionEnd {
        std::uint16_t code = 0;
        std::string reason;
        request::Response refused;
    };
    /// A descriptor whose bytes the session carries, and whose readiness ends the wait for `poll`.
    struct LocalSocket {
        struct State {
            /// `outgoing` would send what arrives on the descriptor.
            bool wants_input = false;
            /// No further message is read until the descriptor has taken the earlier ones.
            bool is_backed_up = false;
            /// Ends the session.
            bool is_finished = false;
        };
        int fd = -1;
        /// It is called before each wait.
        std::function<State()> update;
    };
    Result<SessionEnd> websocket(
        const ClientRequest& request,
        const std::function<bool(BytesView)>& on_message,
        const std::function<bool(Bytes&)>& outgoing,
        Duration poll = milliseconds(20),
        const LocalSocket* local = nullptr
    );

    /// Sends the request, and hands the connection over after the header of the response.
    static Result<HijackedConnection> hijack(
        std::unique_ptr<HttpClient> client, const ClientRequest& request
    );

    struct Core;

private:
    explicit HttpClient(std::unique_ptr<Core> core);
    std::unique_ptr<Core> core_;
};

}  // namespace nl::io::http
