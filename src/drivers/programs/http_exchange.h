#pragma once
// One HTTP request and its answer, by libcurl: what the http driver's program tries again and
// again. Judges every address that is connected to, follows redirects itself, and lets the
// headers of a job go nowhere but to the server that the job named.

#include "drivers/builtin/http_request.h"

#include <cstdint>
#include <string>

namespace nl::drivers {

struct HttpAnswer {
    /// 0: none came.
    long status{};
    /// Why none came, or why it can't be taken; "" otherwise.
    std::string error;
    /// Whether anything of the request went out.
    bool sent{};
    /// Another try may help at all: the address was allowed, the certificate good, the answer not
    /// too long.
    bool may_change{true};
    /// Seconds that the server asks to be left alone; -1 if it says nothing.
    std::int64_t retry_after{-1};
};

/// Writes the body of the answer to `response_fd`, from its beginning; that of `body_fd` is sent
/// if it is no -1.
HttpAnswer exchange(const HttpRequest& request, int body_fd, int response_fd);

/// "https://host:port", which is all of an address that may be shown.
std::string shown_origin(const std::string& url);

/// Whether a status is one of "200", "2xx".
bool is_expected(const std::vector<std::string>& expect, long status);

}  // namespace nl::drivers
