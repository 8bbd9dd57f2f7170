#pragma once
// The HTTP API as commands call it: paths built from segments (so that a job id may hold a slash),
// region, namespace and token added, answers decoded to Value, failures worded as Nomad's users
// know them. It remembers the last answer's index and next-page token.

#include "base/percent_encoding.h"
#include "base/value.h"
#include "cli/requests/http.h"
#include "cli/requests/json.h"

#include <cstdint>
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

/// How often a command that changes a part of an object begins again because somebody else changed
/// the object in between.
inline constexpr int kMergeTries = 10;

class Api {
public:
    Api(std::unique_ptr<Http> http, ApiSettings settings);

    /// An answer that is not 200 becomes an Error: `Unexpected response code: 404 (job not found)`;
    /// its code is NotFound, PermissionDenied or Conflict for 404, 403, 409, else Internal.
    Result<Value> get(const ApiPath& path, Query query = {});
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

private:
    /// The failure that a reply other than 200 is.
    Error refusal(const HttpReply& reply);
    std::string why_denied();
    std::string cure(const Error& error) const;

    Headers headers() const;
    Result<Value> call(
        const std::string& method, const ApiPath& path, Query query, std::string body
    );

    std::unique_ptr<Http> http_;
    ApiSettings settings_;
    std::string next_token_;
    std::uint64_t last_index_{0};
    bool allows_long_calls_{false};
};

}  // namespace nl::cli
