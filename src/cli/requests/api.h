#pragma once
// The HTTP API as commands call it: paths built from segments (so that a job id may hold a slash),
// region, namespace and token added, answers decoded to Value, failures worded as Nomad's users
// know them. It remembers the last answer's index and next-page token.

#include "base/error_reason.h"
#include "base/percent_encoding.h"
#include "base/value.h"
#include "cli/environment.h"
#include "cli/requests/http.h"
#include "cli/requests/json.h"

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::cli {

using Query = std::vector<std::pair<std::string, std::string>>;

/// "/v1/" and the segments, each percent-encoded.
std::string api_path(std::initializer_list<std::string_view> segments);

/// A request's path: `{"job", id}` as `api_path` takes it, or a text that is encoded already.
struct ApiPath {
    ApiPath(std::initializer_list<std::string_view> segments) : text(api_path(segments)) {}
    ApiPath(std::string encoded)
        : text(std::move(encoded)) {}  // NOLINT(google-explicit-constructor)

    std::string text;
};

struct ApiSettings {
    std::string address;
    std::string region;
    std::string namespace_;
    std::string token;
    /// "user:password", or empty.
    std::string basic_auth;
};

/// The path and query of a call, with the settings' region and namespace where the query has none.
std::string call_target(const ApiSettings& settings, const std::string& path, Query query);
/// The token, or the user and password.
Headers call_headers(const ApiSettings& settings);

/// For a reply of `Api::exchange`. Errors: "Unexpected response code: …" unless it is 200.
Result<HttpReply> expect_ok(Result<HttpReply> reply);

/// Returns the body of the response that an error of `Api` was made from, for a command that words
/// the failure as the server does.
std::string response_text(const Error& error);

/// Sorts a list by CreateIndex.
void sort_newest_first(Value& answer);

/// How often a command that changes a part of an object begins again because somebody else changed
/// the object in between.
inline constexpr int kMergeTries = 10;

/// How long a read is repeated after a temporary failure.
inline constexpr Duration kReadRetriedFor = seconds(3);

/// Returns true if the error says nothing about the requested object: the connection or the server
/// has failed. A write with such an error may or may not have been applied.
bool is_temporary(const Error& error);

/// For something that a command can do without if the servers lack it or the token may not read it.
/// Replaces such a rejection with an empty value, and keeps a temporary error.
template <class T>
Result<T> or_empty_if_rejected(Result<T> result) {
    return result || is_temporary(result.error()) ? std::move(result) : Result<T>(T{});
}

/// For something that only decorates the output. Replaces any error with an empty value.
template <class T>
T for_display(Result<T> result) {
    return std::move(result).value_or(T{});
}

struct ReadRetries {
    /// Reads are not repeated if this is null.
    const Environment* env{};
    Duration limit{kReadRetriedFor};
    /// If set, it is called once for a read that has failed for longer than kReadRetriedFor.
    std::function<void(const Error&)> on_outage{};
};

class Api {
public:
    Api(std::unique_ptr<Http> http, ApiSettings settings, ReadRetries retries = {});

    /// An answer that is not 200 becomes an Error: `Unexpected response code: 404 (job not found)`;
    /// its code is NotFound, PermissionDenied or Conflict for 404, 403, 409, and Aborted for a
    /// server's own failure. Reads are repeated after a temporary failure, and writes never are.
    Result<Value> get(const ApiPath& path, Query query = {});
    /// As `get`, but returns null for an object that does not exist.
    Result<Value> find(const ApiPath& path, Query query = {});
    /// As `find`, but also returns null if the token may not read it, or the servers lack the route.
    Result<Value> find_if_allowed(const ApiPath& path, Query query = {});
    /// Tries once, and returns null after any failure. No decision may depend on the result.
    Value get_for_display(const ApiPath& path, Query query = {});
    /// Tries once, for a caller to which a failure is an answer, such as that a node is unreachable.
    Result<Value> probe(const ApiPath& path, Query query = {});
    /// As `get`, for a PUT request that changes nothing.
    Result<Value> read_with_body(const ApiPath& path, const Value& body);
    /// A list with what was made last first, as Nomad's own client hands it to its commands.
    Result<Value> get_newest_first(const ApiPath& path, Query query = {});
    Result<Value> put(const ApiPath& path, Query query = {}, const Value& body = {});
    Result<Value> post(const ApiPath& path, Query query = {}, const Value& body = {});
    Result<Value> remove(const ApiPath& path, Query query = {}, const Value& body = {});
    /// The body as it came.
    Result<std::string> get_text(const ApiPath& path, Query query = {});
    Result<void> stream(const ApiPath& path, Query query, const OnBytes& on_bytes);
    /// Whatever the server answers, with its status.
    Result<HttpReply> exchange(
        const std::string& method,
        const ApiPath& path,
        Query query,
        std::string body,
        Headers headers = {}
    );

    /// As `exchange`, for a request that is safe to repeat after a temporary failure.
    Result<HttpReply> read(
        const std::string& method, const ApiPath& path, const Query& query, const std::string& body
    );

    /// As `exchange`, but the body of a 200 response goes to `on_bytes`. `request` gives the
    /// method, further headers and the body.
    Result<HttpReply> transfer(
        const ApiPath& path, Query query, HttpRequest request, const OnBytes& on_bytes
    );

    /// X-Nomad-NextToken of the last answer.
    const std::string& next_token() const { return next_token_; }
    std::uint64_t last_index() const { return last_index_; }

    const ApiSettings& settings() const { return settings_; }
    /// From here on, calls go to this namespace (an object's own, found by a prefix lookup).
    void use_namespace(std::string name) { settings_.namespace_ = std::move(name); }
    /// The same for a region.
    void use_region(std::string name) { settings_.region = std::move(name); }
    /// From here on, a call may take hours. For calls whose server limits the wait itself.
    void allow_long_calls() { allows_long_calls_ = true; }
    /// Returns the previous setting.
    ReadRetries set_read_retries(ReadRetries retries) { return std::exchange(retries_, std::move(retries)); }

private:
    /// The failure that a reply other than 200 is.
    Error refusal(const HttpReply& reply);
    std::string why_denied();
    std::string cure(const Error& error) const;

    Headers headers() const;
    Result<Value> decode(const std::string& method, const ApiPath& path, Result<HttpReply> sent);
    Result<Value> call(
        const std::string& method, const ApiPath& path, Query query, std::string body
    );

    std::unique_ptr<Http> http_;
    ApiSettings settings_;
    ReadRetries retries_;
    /// Until then, a failed connection more likely means a wrong address than an outage.
    bool has_responded_{false};
    std::string next_token_;
    std::uint64_t last_index_{0};
    bool allows_long_calls_{false};
};

}  // namespace nl::cli
