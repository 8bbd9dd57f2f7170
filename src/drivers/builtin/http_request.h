#pragma once
// What the http driver asks its small program (programs/http_main.cc) to do, and what that answers.
// The request lies in the task's secrets/ and is removed once it was read; the result lies where no
// task may write. Both sides are of one build, so the form may change with them. Standard library
// only: the program includes it, too.

#include "supervisor/protocol.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// Below the task's directory.
inline constexpr const char* kHttpRequestFile = "secrets/http.request";
inline constexpr const char* kHttpResponseFile = "local/response";

struct HttpRequest {
    std::string url;
    std::string method;
    /// "Name: value"
    std::vector<std::string> headers;
    std::string body;
    /// A file of the task that is sent instead, relative to its directory; "" for none.
    std::string body_file;
    /// "200", "2xx"
    std::vector<std::string> expect;
    std::int64_t timeout_ms{};
    std::int64_t redirects{};
    std::int64_t retries{};
    /// Whether the server may get it twice.
    bool repeatable{};
    std::int64_t response_max{};
    /// As in ArtifactOptions.
    std::vector<std::string> egress_allow;
    std::vector<std::string> egress_deny_ports;
    /// Where `status=200` is added, relative to the task's directory; "" for nowhere.
    std::string values_file;
    /// Where the HttpResult goes: a file of the agent's, by its whole path.
    std::string result_file;
    /// Who sends it; -1 stays as it is.
    std::int64_t uid{-1};
    std::int64_t gid{-1};

    std::string encode() const {
        supervisor::FieldWriter w;
        w.text(1, url);
        w.text(2, method);
        w.list(3, headers);
        w.text(4, body);
        w.text(5, body_file);
        w.list(6, expect);
        w.number(7, timeout_ms);
        w.number(8, redirects);
        w.number(9, retries);
        w.number(10, repeatable ? 1 : 0);
        w.number(11, response_max);
        w.list(12, egress_allow);
        w.list(13, egress_deny_ports);
        w.text(14, values_file);
        w.number(15, uid + 1);
        w.number(16, gid + 1);
        w.text(17, result_file);
        return w.out();
    }
    static std::optional<HttpRequest> decode(std::string_view text) {
        HttpRequest out;
        supervisor::FieldReader r(text);
        while (r.next()) {
            switch (r.tag()) {
                case 1:
                    out.url = r.text();
                    break;
                case 2:
                    out.method = r.text();
                    break;
                case 3:
                    out.headers.push_back(r.text());
                    break;
                case 4:
                    out.body = r.text();
                    break;
                case 5:
                    out.body_file = r.text();
                    break;
                case 6:
                    out.expect.push_back(r.text());
                    break;
                case 7:
                    out.timeout_ms = r.number();
                    break;
                case 8:
                    out.redirects = r.number();
                    break;
                case 9:
                    out.retries = r.number();
                    break;
                case 10:
                    out.repeatable = r.number() != 0;
                    break;
                case 11:
                    out.response_max = r.number();
                    break;
                case 12:
                    out.egress_allow.push_back(r.text());
                    break;
                case 13:
                    out.egress_deny_ports.push_back(r.text());
                    break;
                case 14:
                    out.values_file = r.text();
                    break;
                case 15:
                    out.uid = r.number() - 1;
                    break;
                case 16:
                    out.gid = r.number() - 1;
                    break;
                case 17:
                    out.result_file = r.text();
                    break;
                default:
                    break;
            }
        }
        if (r.damaged() || out.url.empty()) {
            return std::nullopt;
        }
        return out;
    }
};

/// What became of it, for the task's events.
struct HttpResult {
    /// Of the last answer; 0 if there was none.
    std::int64_t status{};
    std::int64_t requests{};
    /// Why it failed; "" if it succeeded.
    std::string error;

    std::string encode() const {
        supervisor::FieldWriter w;
        w.number(1, status);
        w.number(2, requests);
        w.text(3, error);
        return w.out();
    }
    static HttpResult decode(std::string_view text) {
        HttpResult out;
        supervisor::FieldReader r(text);
        while (r.next()) {
            switch (r.tag()) {
                case 1:
                    out.status = r.number();
                    break;
                case 2:
                    out.requests = r.number();
                    break;
                case 3:
                    out.error = r.text();
                    break;
                default:
                    break;
            }
        }
        return out;
    }
};

}  // namespace nl::drivers
