#pragma once
// HTTP/1.1 to a container engine on a unix socket or over tcp: one connection a request,
// so that each can be cancelled from another thread, followed for hours, or turned into a plain
// stream (exec). Blocking. Thread-safe: a client holds its address and the API version that was
// agreed on.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "io/http/client.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace nl::drivers {

/// An answer that is collected may not be larger.
inline constexpr std::size_t kMaxEngineAnswer = std::size_t{64} << 20;

/// Ends what it was given to, from any thread, for good.
class EngineCancel {
public:
    EngineCancel();
    EngineCancel(const EngineCancel&) = delete;
    EngineCancel& operator=(const EngineCancel&) = delete;
    ~EngineCancel();
    void cancel();
    bool cancelled() const { return cancelled_; }
    int fd() const { return fd_; }

private:
    int fd_;
    std::atomic<bool> cancelled_{false};
};

struct EngineRequest {
    std::string method{"GET"};
    std::string target;
    std::string body;
    /// A file that is sent instead of `body`, however large.
    std::string body_file;
    std::string content_type{"application/json"};
    std::map<std::string, std::string> headers;
};

struct EngineResponse {
    int status{};
    std::string body;
};

using EngineStream = io::http::HijackedConnection;

/// The newest version of Docker's Engine API that is spoken here: 1.<this>.
inline constexpr int kNewestEngineApi = 47;
/// From 1.<this> on a container's hardware address belongs to its network, not to itself.
inline constexpr int kEngineApiMacOfEndpoint = 44;

class EngineClient {
public:
    /// Whether requests name a version of the Engine API. Without one an engine answers as its
    /// newest does, which has lost what older ones had.
    enum class Versions : unsigned char { None, Negotiated };

    /// "unix:///path" or "tcp://host:port".
    explicit EngineClient(
        std::string address, Versions versions = Versions::None, io::http::TlsOptions tls = {}
    );

    /// The whole answer of any status. Errors: Unavailable (nobody listens, broken off), Timeout,
    /// TooLarge, Cancelled.
    Result<EngineResponse> send(
        const EngineRequest& request, Duration timeout, const EngineCancel* cancel = nullptr
    ) const;
    /// The answer as JSON; a status of 400 or more is an error with the engine's message: NotFound
    /// (404), Conflict (409), InvalidArgument (400), PermissionDenied (401, 403), else Unavailable.
    Result<Value> call(
        const std::string& method,
        const std::string& target,
        const Value& body,
        Duration timeout,
        const EngineCancel* cancel = nullptr
    ) const;
    /// The body of a good answer piece by piece; false ends it early. `idle`: at most so long
    /// without a byte, 0 for ever.
    Result<void> stream(
        const EngineRequest& request,
        Duration idle,
        const std::function<bool(std::string_view)>& on_data,
        const EngineCancel* cancel = nullptr
    ) const;
    /// Sends a request that turns the connection into a stream of bytes.
    Result<EngineStream> hijack(const EngineRequest& request, Duration timeout) const;

    const std::string& address() const { return address_; }

    /// The version that both sides speak, 1.<this>; 0 until the engine was asked.
    int api_minor() const { return api_minor_ ? std::max(api_minor_->load(), 0) : 0; }
    /// Takes the version from an answer to GET /version: the engine may be another by now.
    void learn_version(const Value& answer) const;

private:
    std::string versioned(const std::string& target, const EngineCancel* cancel) const;

    /// Calls `use` with a new client and the request in its form.
    template <class Use>
    auto exchange(
        const EngineRequest& request, Duration timeout, const EngineCancel* cancel, const Use& use
    ) const;

    std::string address_;
    io::http::TlsOptions tls_;
    /// Shared by copies; null without versions.
    std::shared_ptr<std::atomic<int>> api_minor_;
};

/// The error an engine's answer stands for.
Error engine_error(int status, std::string_view body);

}  // namespace nl::drivers
