#include "cli/alloc/task_stream.h"

#include "base/strings.h"
#include "cli/requests/http_options.h"
#include "io/clock.h"

#include <poll.h>
#include <sys/socket.h>

namespace nl::cli {
namespace {

using LocalSocket = io::http::HttpClient::LocalSocket;

constexpr std::size_t kStreamChunkBytes = 32U << 10;
constexpr std::size_t kStreamErrorBytesMax = 4096;
/// The agent sends a heartbeat every 30 seconds.
constexpr Duration kStreamSilenceMax = seconds(100);
constexpr Duration kStreamPoll = seconds(1);
constexpr std::uint16_t kStreamLost = 1006;
constexpr std::uint16_t kStreamTryAgain = 1013;

class TaskStream {
public:
    explicit TaskStream(int socket) : socket_(socket), has_input_ended_(socket < 0) {}

    bool take(std::string_view text) {
        last_activity_ = io::now();
        const auto value = parse_json(text);
        const Doc message = value ? Doc(*value) : Doc();
        const auto data = base64_decode(message["stdout"]["data"].text());
        if (!value || !data) {
            failure_ = "the agent sent an invalid message";
            return false;
        }
        is_connected_ = is_connected_ || message["connected"].flag();
        output_ += *data;
        has_output_ended_ = has_output_ended_ || message["stdout"]["close"].flag();
        if (errors_.size() < kStreamErrorBytesMax) {
            errors_ += base64_decode(message["stderr"]["data"].text()).value_or("");
        }
        if (message["exited"].flag()) {
            exit_code_ = message["result"]["exit_code"].integer();
        }
        return true;
    }

    bool next(Bytes& message) {
        if (!wants_input()) {
            return false;
        }
        Bytes data(kStreamChunkBytes, '\0');
        const ssize_t count = ::recv(socket_, data.data(), data.size(), MSG_DONTWAIT);
        if (count < 0) {
            note_socket_error();
            return false;
        }
        data.resize(static_cast<std::size_t>(count));
        has_input_ended_ = count == 0;
        message = has_input_ended_ ? R"({"stdin":{"close":true}})"
                                   : R"({"stdin":{"data":")" + base64_encode(data) + "\"}}";
        last_activity_ = io::now();
        return true;
    }

    LocalSocket::State update() {
        write_output();
        if (!output_.empty()) {
            last_activity_ = io::now();
        } else if (io::now() - last_activity_ > kStreamSilenceMax) {
            failure_ = "the agent has stopped responding";
        }
        return {wants_input(), !output_.empty(), !failure_.empty()};
    }

    StreamEnd finish(const Result<io::http::HttpClient::SessionEnd>& end) {
        // The reader decides how long this takes, as for any other output.
        for (write_output(); !output_.empty() && failure_.empty(); write_output()) {
            pollfd writable{socket_, POLLOUT, 0};
            ::poll(&writable, 1, -1);
        }
        if (!failure_.empty() || exit_code_ == 0) {
            return {failure_};
        }
        if (exit_code_) {
            return {
                errors_.empty() ? "the task has reset the connection"
                                : std::string(strings::trim(errors_))
            };
        }
        if (!end) {
            return {end.error().message, end.error().code == ErrorCode::Unavailable};
        }
        if (const std::int64_t status = end->refused.status; status != 0) {
            return {
                fmt::format("Unexpected response code: {} ({})", status, end->refused.body),
                status >= 500 && status != 501
            };
        }
        return {
            end->reason.empty() ? "the agent has closed the connection" : end->reason,
            !is_connected_ && (end->code == kStreamTryAgain || end->code == kStreamLost)
        };
    }

private:
    /// Until the node has connected, the input must stay in the socket for another attempt.
    bool wants_input() const { return is_connected_ && !has_input_ended_ && !exit_code_; }

    void note_socket_error() {
        if (errno != EAGAIN && errno != EINTR) {
            failure_ = "the local program has closed the connection";
        }
    }

    void write_output() {
        if (!output_.empty()) {
            const ssize_t count =
                ::send(socket_, output_.data(), output_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
            if (count < 0) {
                note_socket_error();
                return;
            }
            output_.erase(0, static_cast<std::size_t>(count));
        }
        if (output_.empty() && std::exchange(has_output_ended_, false)) {
            ::shutdown(socket_, SHUT_WR);
        }
    }

    int socket_;
    bool is_connected_{};
    bool has_input_ended_;
    /// The socket has yet to be told.
    bool has_output_ended_{};
    Bytes output_;
    std::string errors_;
    std::string failure_;
    std::optional<std::int64_t> exit_code_;
    Instant last_activity_{io::now()};
};

}  // namespace

Connection stream_connection(const Context& context, const Api& api) {
    return {connection_of(context).http, api.settings()};
}

StreamEnd run_task_stream(
    const Connection& connection,
    const std::string& allocation,
    std::string_view route,
    Query query,
    int socket
) {
    const auto client = io::http::HttpClient::open(client_options(connection.http));
    if (!client) {
        return {client.error().message};
    }
    io::http::ClientRequest request;
    request.target = call_target(
        connection.api, api_path({"client", "allocation", allocation, route}), std::move(query)
    );
    for (const auto& [name, value] : call_headers(connection.api)) {
        request.headers.push_back({.name = name, .value = value});
    }
    TaskStream stream(socket);
    const LocalSocket local{socket, [&] { return stream.update(); }};
    return stream.finish((*client)->websocket(
        request,
        [&](BytesView text) { return stream.take(text); },
        [&](Bytes& message) { return stream.next(message); },
        kStreamPoll,
        socket < 0 ? nullptr : &local
    ));
}

}  // namespace nl::cli
