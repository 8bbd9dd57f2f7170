#include "drivers/connection/http.h"

#include "base/value_access.h"
#include "io/http/response_reader.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>

namespace nl::drivers {
namespace {

using Clock = std::chrono::steady_clock;
constexpr std::size_t kMaxEngineErrorBytes = 65536;
constexpr std::size_t kFilePieceBytes = std::size_t{1} << 20;
constexpr const char* kVersionTarget = "/version";
constexpr Duration kVersionTimeout = seconds(5);
constexpr int kNoApiVersion = -1;
constexpr Duration kHandshakeTimeout = seconds(10);

/// One connection with a deadline and a way to be ended.
class Wire {
public:
    Wire(const EngineCancel* cancel, const EngineTls& tls) : cancel_(cancel), tls_(tls) {}
    Wire(const Wire&) = delete;
    Wire& operator=(const Wire&) = delete;
    ~Wire() {
        if (fd_ >= 0) {
            ::close(fd_);
        }
    }
    /// From now on; 0 is for ever.
    void set_deadline(Duration span) {
        has_deadline_ = span.ns > 0;
        deadline_ = Clock::now() + std::chrono::nanoseconds(span.ns);
    }

    Result<void> connect(const std::string& address) {
        if (address.starts_with("unix://")) {
            const std::string path = address.substr(7);
            sockaddr_un name{};
            name.sun_family = AF_UNIX;
            if (path.size() >= sizeof name.sun_path) {
                return fail(ErrorCode::InvalidArgument, "the socket path {} is too long", path);
            }
            std::memcpy(name.sun_path, path.c_str(), path.size());
            fd_ = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
            if (fd_ < 0 ||
                ::connect(fd_, reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0) {
                return fail(
                    ErrorCode::Unavailable, "cannot connect to {}: {}", path, std::strerror(errno)
                );
            }
            return {};
        }
        return connect_tcp(address);
    }

    Result<void> write_all(std::string_view bytes) {
        while (!bytes.empty()) {
            const ssize_t n = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
            if (n > 0) {
                bytes.remove_prefix(static_cast<std::size_t>(n));
            } else if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
                NL_TRY_VOID(wait(POLLOUT));
            } else {
                return fail(
                    ErrorCode::Unavailable, "lost the connection to the container engine: {}", std::strerror(errno)
                );
            }
        }
        return {};
    }

    /// More bytes at the end of `buffer`; false at the end of the stream.
    Result<bool> read_more(std::string& buffer) {
        char bytes[32768];
        while (true) {
            const ssize_t n = ::recv(fd_, bytes, sizeof bytes, 0);
            if (n > 0) {
                buffer.append(bytes, static_cast<std::size_t>(n));
                return true;
            }
            if (n == 0) {
                return false;
            }
            if (errno != EAGAIN && errno != EINTR) {
                return fail(
                    ErrorCode::Unavailable, "lost the connection to the container engine: {}", std::strerror(errno)
                );
            }
            NL_TRY_VOID(wait(POLLIN));
        }
    }

    int release() { return std::exchange(fd_, -1); }
    std::shared_ptr<TlsRelay> relay() const { return relay_; }

private:
    Result<void> connect_tcp(const std::string& address) {
        const std::size_t slashes = address.find("://");
        const std::string rest =
            slashes == std::string::npos ? address : address.substr(slashes + 3);
        const std::size_t colon = rest.rfind(':');
        if (colon == std::string::npos) {
            return fail(ErrorCode::InvalidArgument, "invalid container engine address {}", address);
        }
        addrinfo hints{};
        hints.ai_socktype = SOCK_STREAM;
        addrinfo* found = nullptr;
        if (::getaddrinfo(
                rest.substr(0, colon).c_str(), rest.substr(colon + 1).c_str(), &hints, &found
            ) != 0 ||
            found == nullptr) {
            return fail(ErrorCode::Unavailable, "cannot resolve the container engine address {}", address);
        }
        fd_ = ::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        const int done = ::connect(fd_, found->ai_addr, found->ai_addrlen);
        ::freeaddrinfo(found);
        if (done != 0 && errno != EINPROGRESS) {
            return fail(
                ErrorCode::Unavailable, "cannot connect to {}: {}", address, std::strerror(errno)
            );
        }
        NL_TRY_VOID(wait(POLLOUT));
        int error = 0;
        socklen_t size = sizeof error;
        ::getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &size);
        if (error != 0) {
            return fail(
                ErrorCode::Unavailable, "cannot connect to {}: {}", address, std::strerror(error)
            );
        }
        if (tls_.wanted()) {
            NL_TRY(
                relay_,
                TlsRelay::open(
                    std::exchange(fd_, -1), rest.substr(0, colon), tls_, kHandshakeTimeout
                )
            );
            fd_ = relay_->release_plain_socket();
        }
        return {};
    }

    Result<void> wait(short events) {
        while (true) {
            if (cancel_ != nullptr && cancel_->cancelled()) {
                return fail(ErrorCode::Cancelled, "cancelled");
            }
            int left = -1;
            if (has_deadline_) {
                // Rounded up, so that a caller who compares the time sees that it has passed.
                left = static_cast<int>(
                    std::chrono::ceil<std::chrono::milliseconds>(deadline_ - Clock::now()).count()
                );
                if (left <= 0) {
                    return fail(ErrorCode::Timeout, "the request to the container engine timed out");
                }
            }
            pollfd items[2] = {
                {fd_, events, 0}, {cancel_ != nullptr ? cancel_->fd() : -1, POLLIN, 0}
            };
            const int n = ::poll(items, 2, left);
            if (n > 0 && items[0].revents != 0 && items[1].revents == 0) {
                return {};
            }
        }
    }

    const EngineCancel* cancel_;
    const EngineTls& tls_;
    /// Ends after the socket that it serves.
    std::shared_ptr<TlsRelay> relay_;
    int fd_ = -1;
    bool has_deadline_ = false;
    Clock::time_point deadline_;
};

Result<void> send_request(
    Wire& wire, const EngineRequest& request, const std::string& target, bool upgrade
) {
    std::string text =
        fmt::format("{} {} HTTP/1.1\r\nUser-Agent: nomad-lite\r\n", request.method, target);
    if (!request.headers.contains("Host")) {
        text += "Host: engine\r\n";
    }
    for (const auto& [name, value] : request.headers) {
        text += fmt::format("{}: {}\r\n", name, value);
    }
    if (upgrade) {
        text += "Connection: Upgrade\r\nUpgrade: tcp\r\n";
    } else {
        text += "Connection: close\r\n";
    }
    std::size_t length = request.body.size();
    std::ifstream file;
    if (!request.body_file.empty()) {
        std::error_code error;
        length = std::filesystem::file_size(request.body_file, error);
        file.open(request.body_file, std::ios::binary);
        if (error || !file) {
            return fail(ErrorCode::NotFound, "{} cannot be read", request.body_file);
        }
    }
    if (length > 0) {
        text += fmt::format("Content-Type: {}\r\n", request.content_type);
    }
    if (length > 0 || request.method != "GET") {
        text += fmt::format("Content-Length: {}\r\n", length);
    }
    text += "\r\n";
    NL_TRY_VOID(wire.write_all(text));
    NL_TRY_VOID(wire.write_all(request.body));
    std::string piece(file.is_open() ? kFilePieceBytes : 0, '\0');
    while (file.is_open() && length > 0) {
        file.read(piece.data(), static_cast<std::streamsize>(std::min(piece.size(), length)));
        if (file.gcount() <= 0) {
            return fail(ErrorCode::Unavailable, "{} was truncated while it was being uploaded", request.body_file);
        }
        const auto n = static_cast<std::size_t>(file.gcount());
        NL_TRY_VOID(wire.write_all(std::string_view(piece).substr(0, n)));
        length -= n;
    }
    return {};
}

Error read_engine_error(io::http::ResponseReader& reader, int status) {
    std::string body;
    // The status is enough to report the error if the body is incomplete.
    static_cast<void>(reader.read_body([&](std::string_view bytes) {
        body.append(bytes);
        return body.size() < kMaxEngineErrorBytes;
    }));
    return engine_error(status, body);
}

}  // namespace

EngineCancel::EngineCancel() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}
EngineCancel::~EngineCancel() {
    if (fd_ >= 0) {
        ::close(fd_);
    }
}
void EngineCancel::cancel() {
    cancelled_ = true;
    const std::uint64_t one = 1;
    const ssize_t ignored = ::write(fd_, &one, sizeof one);
    static_cast<void>(ignored);
}

EngineClient::EngineClient(std::string address, Versions versions, EngineTls tls)
    : address_(std::move(address)),
      tls_(std::move(tls)),
      api_minor_(
          versions == Versions::Negotiated ? std::make_shared<std::atomic<int>>(0) : nullptr
      ) {}

void EngineClient::learn_version(const Value& answer) const {
    const auto minor_at = [&](std::string_view key) {
        const std::string text = text_at(answer, {key});
        int minor = 0;
        if (text.starts_with("1.")) {
            std::from_chars(text.data() + 2, text.data() + text.size(), minor);
        }
        return minor;
    };
    if (api_minor_ && minor_at("ApiVersion") > 0) {
        // An engine that no longer speaks ours is asked in its oldest.
        *api_minor_ =
            std::max(std::min(minor_at("ApiVersion"), kNewestEngineApi), minor_at("MinAPIVersion"));
    }
}

std::string EngineClient::versioned(const std::string& target, const EngineCancel* cancel) const {
    const bool has_version =
        target.starts_with("/v") && target.size() > 2 && target[2] >= '0' && target[2] <= '9';
    if (!api_minor_ || has_version || target == kVersionTarget) {
        return target;
    }
    if (*api_minor_ == 0) {
        // Asked once: without an answer, requests name no version until somebody learns it.
        const auto answer = call("GET", kVersionTarget, {}, kVersionTimeout, cancel);
        *api_minor_ = kNoApiVersion;
        if (answer) {
            learn_version(*answer);
        }
    }
    return *api_minor_ <= 0 ? target : fmt::format("/v1.{}{}", api_minor_->load(), target);
}

Error engine_error(int status, std::string_view body) {
    std::string message(body.substr(0, 2000));
    if (const auto parsed = wire::parse_json(body); parsed && parsed->as_map() != nullptr) {
        for (const char* key : {"message", "cause"}) {
            const auto at = parsed->as_map()->find(key);
            if (at != parsed->as_map()->end() && at->second.as_string() != nullptr) {
                message = *at->second.as_string();
                break;
            }
        }
    }
    while (message.ends_with('\n')) {
        message.pop_back();
    }
    if (message.empty()) {
        message = fmt::format("the container engine returned HTTP status {}", status);
    }
    const ErrorCode code = status == 404                    ? ErrorCode::NotFound
                           : status == 409                  ? ErrorCode::Conflict
                           : status == 400                  ? ErrorCode::InvalidArgument
                           : status == 401 || status == 403 ? ErrorCode::PermissionDenied
                                                            : ErrorCode::Unavailable;
    return {code, std::move(message)};
}

Result<EngineResponse> EngineClient::send(
    const EngineRequest& request, Duration timeout, const EngineCancel* cancel
) const {
    const std::string target = versioned(request.target, cancel);
    Wire wire(cancel, tls_);
    wire.set_deadline(timeout);
    NL_TRY_VOID(wire.connect(address_));
    NL_TRY_VOID(send_request(wire, request, target, false));
    io::http::ResponseReader reader([&](std::string& buffer) { return wire.read_more(buffer); });
    NL_TRY(const int status, reader.read_head());
    EngineResponse out{status, ""};
    bool too_large = false;
    NL_TRY_VOID(reader.read_body([&](std::string_view bytes) {
        too_large = out.body.size() + bytes.size() > kMaxEngineAnswer;
        if (!too_large) {
            out.body.append(bytes);
        }
        return !too_large;
    }));
    if (too_large) {
        return fail(
            ErrorCode::TooLarge, "the container engine's response exceeds the limit of {} bytes", kMaxEngineAnswer
        );
    }
    return out;
}

Result<Value> EngineClient::call(
    const std::string& method,
    const std::string& target,
    const Value& body,
    Duration timeout,
    const EngineCancel* cancel
) const {
    EngineRequest request{.method = method, .target = target};
    if (!body.is_null()) {
        request.body = wire::write_json(body);
    }
    NL_TRY(const EngineResponse answer, send(request, timeout, cancel));
    if (answer.status >= 400) {
        return std::unexpected(engine_error(answer.status, answer.body));
    }
    if (answer.body.empty()) {
        return Value{};
    }
    auto parsed = wire::parse_json(answer.body);
    return parsed ? std::move(*parsed) : Value(answer.body);
}

Result<void> EngineClient::stream(
    const EngineRequest& request,
    Duration idle,
    const std::function<bool(std::string_view)>& on_data,
    const EngineCancel* cancel
) const {
    const std::string target = versioned(request.target, cancel);
    Wire wire(cancel, tls_);
    wire.set_deadline(idle.ns > 0 ? idle : minutes(5));
    NL_TRY_VOID(wire.connect(address_));
    NL_TRY_VOID(send_request(wire, request, target, false));
    io::http::ResponseReader reader([&](std::string& buffer) { return wire.read_more(buffer); });
    // A follower that has nothing to say may hold back its header.
    wire.set_deadline(idle);
    NL_TRY(const int status, reader.read_head());
    if (status >= 400) {
        wire.set_deadline(seconds(10));
        return std::unexpected(read_engine_error(reader, status));
    }
    wire.set_deadline(idle);
    return reader.read_body([&](std::string_view bytes) {
        const bool wants_more = on_data(bytes);
        wire.set_deadline(idle);
        return wants_more;
    });
}

Result<EngineStream> EngineClient::hijack(const EngineRequest& request, Duration timeout) const {
    const std::string target = versioned(request.target, nullptr);
    Wire wire(nullptr, tls_);
    wire.set_deadline(timeout);
    NL_TRY_VOID(wire.connect(address_));
    NL_TRY_VOID(send_request(wire, request, target, true));
    io::http::ResponseReader reader([&](std::string& buffer) { return wire.read_more(buffer); });
    NL_TRY(const int status, reader.read_head());
    if (status >= 400) {
        return std::unexpected(read_engine_error(reader, status));
    }
    const int fd = wire.release();
    return EngineStream{fd, reader.take_unparsed(), wire.relay()};
}

}  // namespace nl::drivers
