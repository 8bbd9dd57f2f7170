#pragma once
// One request by libcurl, on a connection of its own. Internal to io/acme.

#include "base/error.h"
#include "base/time.h"
#include "request/request.h"

#include <curl/curl.h>

#include <atomic>
#include <cstddef>
#include <string>

namespace nl::io {

class AcmeTransfer {
public:
    AcmeTransfer(const std::string& url, Duration timeout, const std::atomic<bool>& stopping);
    AcmeTransfer(const AcmeTransfer&) = delete;
    AcmeTransfer& operator=(const AcmeTransfer&) = delete;
    ~AcmeTransfer();

    template <class T>
    void set(CURLoption option, T value) {
        curl_easy_setopt(handle_, option, value);
    }
    void add_header(const std::string& line);
    /// Errors: Unavailable, also for a longer body.
    Result<request::Response> perform(std::size_t body_bytes_max);

private:
    CURL* handle_;
    curl_slist* headers_{nullptr};
};

}  // namespace nl::io
