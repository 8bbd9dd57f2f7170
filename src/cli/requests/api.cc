#include "cli/requests/api.h"

#include "base/backoff.h"
#include "base/bytes.h"
#include "cli/flags.h"
#include "cli/requests/older_servers.h"
#include "cli/requests/quorum.h"
#include "request/remote_errors.h"
#include "telemetry/traces/tracer.h"

#include <algorithm>
#include <array>
#include <functional>

namespace nl::cli {

namespace {

constexpr Duration kFirstRetryPause = milliseconds(100);
constexpr Duration kRetryPauseMax = seconds(1);

ErrorReason reason_of_reply(const HttpReply& reply) {
    return request::received_reason(reply.header(request::kReasonHeader), reply.body);
}

Error error_of_reply(ErrorCode code, const HttpReply& reply, std::string_view text) {
    return {
        .code = code,
        .message = fmt::format("Unexpected response code: {} ({})", reply.status, text),
        .reason = reason_of_reply(reply),
        .http_status = static_cast<unsigned short>(reply.status)
    };
}

bool is_server_failure(const HttpReply& reply) {
    // As in Nomad, these errors of the request itself also have status 500.
    constexpr std::array kPermanent{
        ErrorReason::MalformedId, ErrorReason::UnknownRegion, ErrorReason::NoSuchFile
    };
    // The health report of an unhealthy cluster has status 429 too, but it is an answer.
    const bool is_rate_limited = reply.status == 429 && !reply.body.starts_with('{');
    return (is_rate_limited || (reply.status >= 500 && reply.status != 501)) &&
           std::ranges::count(kPermanent, reason_of_reply(reply)) == 0;
}

Error status_error(const HttpReply& reply) {
    std::string text = reply.body;
    while (!text.empty() && (text.back() == '\n' || text.back() == ' ')) {
        text.pop_back();
    }
    ErrorCode code = ErrorCode::Internal;
    if (reply.status == 404) {
        code = ErrorCode::NotFound;
    } else if (reply.status == 403) {
        code = ErrorCode::PermissionDenied;
    } else if (reply.status == 409) {
        code = ErrorCode::Conflict;
    } else if (reply.status == 400) {
        code = ErrorCode::InvalidArgument;
    } else if (reply.status == 501) {
        code = ErrorCode::Unimplemented;
    } else if (is_server_failure(reply)) {
        code = ErrorCode::Aborted;
    }
    return error_of_reply(code, reply, text);
}

}  // namespace

std::string api_path(std::initializer_list<std::string_view> segments) {
    std::string out = "/v1";
    for (const std::string_view segment : segments) {
        out += '/';
        out += percent_encode(segment);
    }
    return out;
}

Result<HttpReply> expect_ok(Result<HttpReply> reply) {
    if (reply && reply->status != 200) {
        return std::unexpected(error_of_reply(ErrorCode::Internal, *reply, reply->body));
    }
    return reply;
}

std::string response_text(const Error& error) {
    const std::size_t begin = error.message.find('(') + 1;
    return error.message.substr(begin, error.message.rfind(')') - begin);
}

std::string HttpReply::header(std::string_view lower_case_name) const {
    for (const auto& [name, value] : headers) {
        if (name == lower_case_name) {
            return value;
        }
    }
    return {};
}

bool is_temporary(const Error& error) {
    return error.code == ErrorCode::Aborted || error.code == ErrorCode::Unavailable ||
           error.code == ErrorCode::Timeout;
}

Api::Api(std::unique_ptr<Http> http, ApiSettings settings, ReadRetries retries)
    : http_(std::move(http)), settings_(std::move(settings)), retries_(std::move(retries)) {}

std::string call_target(const ApiSettings& settings, const std::string& path, Query query) {
    const auto has = [&](std::string_view name) {
        return std::ranges::any_of(query, [&](const auto& item) { return item.first == name; });
    };
    if (!settings.region.empty() && !has("region")) {
        query.emplace_back("region", settings.region);
    }
    if (!settings.namespace_.empty() && !has("namespace")) {
        query.emplace_back("namespace", settings.namespace_);
    }
    std::string out = path;
    char separator = path.find('?') == std::string::npos ? '?' : '&';
    for (const auto& [name, value] : query) {
        out += separator;
        out += percent_encode(name);
        out += '=';
        out += percent_encode(value);
        separator = '&';
    }
    return out;
}

Headers call_headers(const ApiSettings& settings) {
    Headers out;
    if (!settings.token.empty()) {
        out.emplace_back("X-Nomad-Token", settings.token);
    }
    if (!settings.basic_auth.empty()) {
        out.emplace_back("Authorization", "Basic " + base64_encode(settings.basic_auth));
    }
    return out;
}

Headers Api::headers() const {
    Headers out = call_headers(settings_);
    if (const auto trace = telemetry::current_trace()) {
        out.emplace_back(telemetry::kTraceHeader, trace.str());
    }
    return out;
}

namespace {

std::string no_scheme(std::string_view address) {
    return fmt::format(
        "unsupported protocol scheme in address \"{}\": it must start with http:// or https://",
        address
    );
}

/// A word that is neither a URL nor host:port nor an address: more likely a slip than a server's
/// name.
bool is_bare_word(std::string_view address) {
    return !address.empty() && address.find_first_of(":./") == std::string_view::npos &&
           address != "localhost";
}

}  // namespace

/// Which flag or variable mends a connection that failed so; "" where none does.
std::string Api::cure(const Error& error) const {
    if (settings_.address.find("://") == std::string::npos && !settings_.address.empty()) {
        return "; " + no_scheme(settings_.address);
    }
    using Cure = std::pair<ErrorReason, const char*>;
    constexpr std::array<Cure, 4> kCures{{
        {ErrorReason::CannotConnect,
         " (is an agent running? Set its address with -address or NOMAD_ADDR)"},
        {ErrorReason::UntrustedAuthority, " (set the CA certificate with -ca-cert or NOMAD_CACERT)"
        },
        {ErrorReason::WrongServerName,
         " (set the expected name with -tls-server-name or NOMAD_TLS_SERVER_NAME)"},
        {ErrorReason::ClientCertificateRequired,
         " (set -client-cert and -client-key, or NOMAD_CLIENT_CERT and NOMAD_CLIENT_KEY)"},
    }};
    const auto* const cure = std::ranges::find(kCures, error.reason, &Cure::first);
    return cure == kCures.end() ? "" : cure->second;
}

Error Api::refusal(const HttpReply& reply) {
    Error error = status_error(reply);
    if (reply.status == 403) {
        error.message += why_denied();
    }
    if (reply.status == 500 && error.reason == ErrorReason::NoLeader) {
        const std::string explanation = explain_lost_quorum(*this);
        error.message += explanation.empty() ? "" : "\n" + explanation;
    }
    if (const std::string older = explain_older_servers(*this, reply); !older.empty()) {
        error.message += "\n" + older;
    }
    return error;
}

// The servers say "Permission denied" and no more to whoever may not know more; who holds the token
// may, and asks for it by its own name.
std::string Api::why_denied() {
    if (settings_.token.empty()) {
        return "; no token was given (-token or NOMAD_TOKEN)";
    }
    // A workload's identity is no token that the servers keep.
    if (settings_.token.find('.') != std::string::npos) {
        return "";
    }
    const auto reply = http_->send(
        {.method = "GET",
         .target = call_target(settings_, api_path({"acl", "token", "self"}), {}),
         .headers = headers(),
         .body = {}}
    );
    if (!reply || reply->status >= 500) {
        return "";
    }
    const auto token = reply->status == 200 ? parse_json(reply->body) : Result<Value>(Value());
    if (!token || token->is_null()) {
        return "; the token is unknown to the servers or has expired";
    }
    std::string policies;
    for (const Value& name : Doc(*token)["Policies"].list()) {
        policies += (policies.empty() ? "" : ", ") + Doc(name).text();
    }
    return fmt::format(
        "; the token is valid, but its policies ({}) do not allow this",
        policies.empty() ? "those of its roles" : policies
    );
}

Result<HttpReply> Api::exchange(
    const std::string& method, const ApiPath& path, Query query, std::string body, Headers extra
) {
    HttpRequest request{
        .method = method,
        .target = call_target(settings_, path.text, std::move(query)),
        .headers = headers(),
        .body = std::move(body),
        .is_bulk_transfer = allows_long_calls_
    };
    for (auto& header : extra) {
        request.headers.push_back(std::move(header));
    }
    if (is_bare_word(settings_.address)) {
        // No name server is asked for it.
        return fail(ErrorCode::InvalidArgument, "{}", no_scheme(settings_.address));
    }
    Result<HttpReply> answer = http_->send(request);
    if (!answer) {
        answer.error().message += cure(answer.error());
    }
    NL_TRY(HttpReply reply, std::move(answer));
    has_responded_ = true;
    next_token_ = reply.header("x-nomad-nexttoken");
    last_index_ =
        static_cast<std::uint64_t>(parse_integer(reply.header("x-nomad-index")).value_or(0));
    return reply;
}

Result<HttpReply> Api::read(
    const std::string& method, const ApiPath& path, const Query& query, const std::string& body
) {
    const Environment* env = retries_.env;
    if (env == nullptr) {
        return exchange(method, path, query, body);
    }
    // Servers hold a request during an election, and that time counts.
    const WallTime started = env->now();
    bool has_reported = false;
    for (Duration pause = kFirstRetryPause;;
         pause = Backoff{kFirstRetryPause, kRetryPauseMax}.after(pause)) {
        Result<HttpReply> reply = exchange(method, path, query, body);
        const bool may_pass =
            reply ? is_server_failure(*reply) : has_responded_ && is_temporary(reply.error());
        const Duration elapsed = env->now() - started;
        if (!may_pass || elapsed + pause > retries_.limit) {
            return reply;
        }
        if (retries_.on_outage && elapsed > kReadRetriedFor && !std::exchange(has_reported, true)) {
            retries_.on_outage(reply ? status_error(*reply) : reply.error());
        }
        env->sleep(pause);
    }
}

Result<Value> Api::call(
    const std::string& method, const ApiPath& path, Query query, std::string body
) {
    return decode(method, path, exchange(method, path, std::move(query), std::move(body)));
}

Result<Value> Api::decode(const std::string& method, const ApiPath& path, Result<HttpReply> sent) {
    NL_TRY(const HttpReply reply, std::move(sent));
    if (reply.status != 200) {
        return std::unexpected(refusal(reply));
    }
    if (reply.body.find_first_not_of(" \n\r\t") == std::string::npos) {
        return Value();
    }
    auto parsed = parse_json(reply.body);
    if (!parsed) {
        return fail(
            ErrorCode::Internal,
            "cannot parse the response to {} {}: {}",
            method,
            path.text,
            parsed.error().message
        );
    }
    return parsed;
}

Result<Value> Api::get(const ApiPath& path, Query query) {
    return decode("GET", path, read("GET", path, query, {}));
}

Result<Value> Api::find(const ApiPath& path, Query query) {
    Result<Value> found = get(path, std::move(query));
    return found || found.error().code != ErrorCode::NotFound ? std::move(found) : Value();
}

Result<Value> Api::find_if_allowed(const ApiPath& path, Query query) {
    return or_empty_if_rejected(get(path, std::move(query)));
}

Value Api::get_for_display(const ApiPath& path, Query query) {
    return for_display(probe(path, std::move(query)));
}

Result<Value> Api::read_with_body(const ApiPath& path, const Value& body) {
    return decode("PUT", path, read("PUT", path, {}, write_json(body, JsonStyle::Compact)));
}

Result<Value> Api::probe(const ApiPath& path, Query query) {
    return call("GET", path, std::move(query), {});
}

Result<Value> Api::get_newest_first(const ApiPath& path, Query query) {
    NL_TRY(Value answer, get(path, std::move(query)));
    sort_newest_first(answer);
    return answer;
}

void sort_newest_first(Value& answer) {
    if (Value::List* list = answer.as_list()) {
        std::ranges::stable_sort(*list, std::greater<>{}, [](const Value& item) {
            return Doc(item)["CreateIndex"].integer();
        });
    }
}

Result<Value> Api::put(const ApiPath& path, Query query, const Value& body) {
    return call(
        "PUT",
        path,
        std::move(query),
        body.is_null() ? std::string() : write_json(body, JsonStyle::Compact)
    );
}

Result<Value> Api::post(const ApiPath& path, Query query, const Value& body) {
    return call(
        "POST",
        path,
        std::move(query),
        body.is_null() ? std::string() : write_json(body, JsonStyle::Compact)
    );
}

Result<Value> Api::remove(const ApiPath& path, Query query, const Value& body) {
    return call(
        "DELETE",
        path,
        std::move(query),
        body.is_null() ? std::string() : write_json(body, JsonStyle::Compact)
    );
}

Result<std::string> Api::get_text(const ApiPath& path, Query query) {
    NL_TRY(HttpReply reply, read("GET", path, query, {}));
    if (reply.status != 200) {
        return std::unexpected(refusal(reply));
    }
    return std::move(reply.body);
}

Result<HttpReply> Api::transfer(
    const ApiPath& path, Query query, HttpRequest request, const OnBytes& on_bytes
) {
    request.target = call_target(settings_, path.text, std::move(query));
    for (auto& header : headers()) {
        request.headers.push_back(std::move(header));
    }
    if (is_bare_word(settings_.address)) {
        return fail(ErrorCode::InvalidArgument, "{}", no_scheme(settings_.address));
    }
    Result<HttpReply> answer = http_->stream(request, on_bytes);
    if (!answer) {
        answer.error().message += cure(answer.error());
    }
    return answer;
}

Result<void> Api::stream(const ApiPath& path, Query query, const OnBytes& on_bytes) {
    const HttpRequest request{.method = "GET", .target = {}, .headers = {}, .body = {}};
    NL_TRY(const HttpReply reply, transfer(path, std::move(query), request, on_bytes));
    if (reply.status != 200) {
        return std::unexpected(refusal(reply));
    }
    return {};
}

}  // namespace nl::cli
