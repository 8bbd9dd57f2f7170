#include "drivers/connection/http.h"

#include "base/value_access.h"
#include "wire/value_json.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>

namespace nl::drivers {
namespace {

constexpr const char* kVersionTarget = "/version";
constexpr Duration kVersionTimeout = seconds(5);
constexpr int kNoApiVersion = -1;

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

EngineClient::EngineClient(std::string address, Versions versions, io::http::TlsOptions tls)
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

template <class Use>
auto EngineClient::exchange(
    const EngineRequest& request, Duration timeout, const EngineCancel* cancel, const Use& use
) const {
    io::http::ClientOptions options{
        .address = address_,
        .tls = tls_,
        .connect_timeout = timeout.ns > 0 ? timeout : minutes(5),
        .body_bytes_max = kMaxEngineAnswer,
        .cancel_fd = cancel != nullptr ? cancel->fd() : -1
    };
    if (address_.starts_with("tcp://")) {
        options.address.replace(0, 3, (tls_.ca_file + tls_.cert_file).empty() ? "http" : "https");
    }
    io::http::ClientRequest sent{
        .method = request.method,
        .target = versioned(request.target, cancel),
        .headers = {{"User-Agent", "nomad-lite"}},
        .body = request.body,
        .timeout = timeout,
        .idle_timeout = timeout
    };
    for (const auto& [name, value] : request.headers) {
        sent.headers.push_back({name, value});
    }
    if (!request.body.empty() || !request.body_file.empty()) {
        sent.headers.push_back({"Content-Type", request.content_type});
    }
    std::ifstream file;
    std::error_code unreadable;
    if (!request.body_file.empty()) {
        file.open(request.body_file, std::ios::binary);
        sent.body_source_size = std::filesystem::file_size(request.body_file, unreadable);
        sent.body_source = [&](std::size_t size) -> Result<Bytes> {
            Bytes piece(size, '\0');
            file.read(piece.data(), std::ssize(piece));
            piece.resize(static_cast<std::size_t>(file.gcount()));
            return piece;
        };
    }
    auto client = unreadable || !file
                      ? fail(ErrorCode::NotFound, "{} cannot be read", request.body_file)
                      : io::http::HttpClient::open(std::move(options));
    return std::move(client).and_then([&](auto opened) { return use(std::move(opened), sent); }
    ).transform_error([&](Error error) {
        // The client's reasons would make a command doubt its connection to the agent.
        return cancel != nullptr && cancel->cancelled()
                   ? Error{ErrorCode::Cancelled, "cancelled"}
                   : Error{error.code, std::move(error.message)};
    });
}

Result<EngineResponse> EngineClient::send(
    const EngineRequest& request, Duration timeout, const EngineCancel* cancel
) const {
    const auto use = [](auto client, const auto& sent) { return client->send(sent); };
    NL_TRY(auto response, exchange(request, timeout, cancel, use));
    return EngineResponse{static_cast<int>(response.status), std::move(response.body)};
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
    const auto use = [&](auto client, const auto& sent) { return client->stream(sent, on_data); };
    NL_TRY(const auto response, exchange(request, idle, cancel, use));
    if (response.status >= 400) {
        return std::unexpected(engine_error(static_cast<int>(response.status), response.body));
    }
    return {};
}

Result<EngineStream> EngineClient::hijack(const EngineRequest& request, Duration timeout) const {
    const auto use = [](auto client, auto sent) {
        sent.headers.insert(sent.headers.end(), {{"Connection", "Upgrade"}, {"Upgrade", "tcp"}});
        return io::http::HttpClient::hijack(std::move(client), sent);
    };
    NL_TRY(EngineStream out, exchange(request, timeout, nullptr, use));
    if (out.fd < 0) {
        return std::unexpected(engine_error(out.status, out.rest));
    }
    return out;
}

}  // namespace nl::drivers
