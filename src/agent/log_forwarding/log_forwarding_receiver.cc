#include "agent/log_forwarding/log_forwarding_receiver.h"

#include "agent/log_forwarding/log_forwarding_socket.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/http/client.h"
#include "request/response_class.h"
#include "telemetry/traces/otlp_response.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

using Type = LogReceiverSettings::Type;

/// The longest pause that a receiver may ask for.
constexpr Duration kLogRetryAfterMax = minutes(5);

class SocketReceiver final : public LogReceiver {
public:
    SocketReceiver(const LogReceiverSettings& settings, LogOrigin origin)
        : settings_(settings), origin_(std::move(origin)), socket_(settings) {}

    LogDelivery send(std::span<const SourcedLine> lines) override {
        std::vector<Bytes> messages;
        messages.reserve(lines.size());
        for (const SourcedLine& line : lines) {
            messages.push_back(
                settings_.type == Type::Journald ? journal_entry(line, origin_)
                : settings_.transport == "unix"  ? local_syslog_message(line, settings_.facility)
                                                 : syslog_message(line, origin_, settings_.facility)
            );
        }
        return socket_.send(messages);
    }

private:
    LogReceiverSettings settings_;
    LogOrigin origin_;
    LogSocket socket_;
};

class HttpReceiver final : public LogReceiver {
public:
    HttpReceiver(const LogReceiverSettings& settings, LogOrigin origin)
        : settings_(settings), origin_(std::move(origin)) {}

    // NOLINTNEXTLINE(misc-no-recursion): it repeats itself once
    LogDelivery send(std::span<const SourcedLine> lines) override {
        const auto away = [](std::string why) {
            return LogDelivery{.outcome = LogDelivery::Outcome::Away, .why = std::move(why)};
        };
        if (!client_) {
            io::http::ClientOptions options;
            options.address = settings_.address;
            options.connect_timeout = settings_.timeout;
            options.body_bytes_max = std::size_t{1} << 20;
            options.tls.ca_file = settings_.ca_file;
            options.tls.cert_file = settings_.cert_file;
            options.tls.key_file = settings_.key_file;
            auto client = io::http::HttpClient::open(std::move(options));
            if (!client) {
                return away(client.error().message);
            }
            client_ = std::move(*client);
        }
        const bool loki = settings_.type == Type::Loki;
        io::http::ClientRequest request{
            .method = "POST",
            .target = settings_.path,
            .headers = {{"content-type", loki ? "application/json" : "application/x-protobuf"}},
            .body = loki ? loki_request(lines, origin_, takes_metadata_.value_or(true))
                         : otlp_request(lines, origin_),
            .timeout = settings_.timeout
        };
        for (const auto& [name, value] : settings_.headers) {
            request.headers.push_back({name, value});
        }
        if (const auto read = add_headers_of_file(request.headers); !read) {
            return away(read.error().message);
        }
        const auto response = client_->send(request);
        if (!response) {
            client_.reset();
            return away(response.error().message);
        }
        // Older receivers reject structured metadata, each in its own words.
        if (loki && !takes_metadata_ && response->status == 400) {
            takes_metadata_ = false;
            return send(lines);
        }
        if (!takes_metadata_ && response->status < 300) {
            takes_metadata_ = true;
        }
        return parse_log_response(settings_.type, *response, lines.size(), io::wall_now());
    }

private:
    /// Unknown until the first request that is accepted or rejected.
    std::optional<bool> takes_metadata_;

    Result<void> add_headers_of_file(std::vector<request::NameValue>& out) const {
        if (settings_.headers_file.empty()) {
            return {};
        }
        NL_TRY(const Bytes text, io::read_user_text(settings_.headers_file, 64 << 10));
        std::string_view rest = text;
        while (!rest.empty()) {
            const std::size_t end = std::min(rest.find('\n'), rest.size());
            const std::string_view line = rest.substr(0, end);
            rest.remove_prefix(std::min(end + 1, rest.size()));
            const std::size_t colon = line.find(':');
            const std::size_t value = line.find_first_not_of(" \t", colon + 1);
            if (colon == std::string_view::npos || colon == 0 || value == std::string_view::npos) {
                continue;
            }
            const std::size_t last = line.find_last_not_of(" \t\r");
            out.push_back(
                {std::string(line.substr(0, colon)),
                 std::string(line.substr(value, last + 1 - value))}
            );
        }
        return {};
    }

    LogReceiverSettings settings_;
    LogOrigin origin_;
    std::unique_ptr<io::http::HttpClient> client_;
};

}  // namespace

LogDelivery parse_log_response(
    LogReceiverSettings::Type type,
    const request::Response& response,
    std::size_t count,
    WallTime now
) {
    const bool otlp = type == Type::Otlp;
    const request::ResponseClass answered = otlp ? telemetry::classify_otlp_http(response.status)
                                                 : request::classify_http_status(response.status);
    if (answered == request::ResponseClass::Done) {
        LogDelivery out;
        out.dropped =
            otlp ? std::min<std::uint64_t>(telemetry::rejected_items(response.body), count) : 0;
        out.why = out.dropped > 0 ? "the receiver reported a partial success" : "";
        return out;
    }
    // Omit the body, which may contain task output.
    LogDelivery out{
        .outcome = answered == request::ResponseClass::BadRequest ? LogDelivery::Outcome::Refused
                                                                  : LogDelivery::Outcome::Away,
        .why = fmt::format("HTTP status {}", response.status)
    };
    for (const auto& header : response.headers) {
        if (header.name == "retry-after") {
            out.wait = std::min(request::retry_after(header.value, now), kLogRetryAfterMax);
        }
    }
    return out;
}

std::unique_ptr<LogReceiver> make_log_receiver(
    const LogReceiverSettings& settings, LogOrigin origin
) {
    if (settings.type == Type::Loki || settings.type == Type::Otlp) {
        return std::make_unique<HttpReceiver>(settings, std::move(origin));
    }
    return std::make_unique<SocketReceiver>(settings, std::move(origin));
}

}  // namespace nl::agent
