#include "agent/node/vault_http.h"

#include "base/check.h"

#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <utility>

namespace nl::agent {
namespace {

constexpr long kConnectMs = 5'000;
constexpr long kAnswerMs = 30'000;
constexpr std::size_t kMaxAnswerBytes = 32U << 20;
/// A standby sends its clients to the active node.
constexpr int kRedirectsMax = 3;

struct HeaderList {
    curl_slist* first{};
    HeaderList() = default;
    HeaderList(const HeaderList&) = delete;
    HeaderList& operator=(const HeaderList&) = delete;
    ~HeaderList() { curl_slist_free_all(first); }
    void add(const std::string& line) {
        // A line break would begin another header.
        if (line.find_first_of("\r\n") == std::string::npos) {
            first = curl_slist_append(first, line.c_str());
        }
    }
};

std::size_t collect_answer(char* data, std::size_t size, std::size_t count, void* to) {
    auto& body = *static_cast<std::string*>(to);
    if (body.size() + size * count > kMaxAnswerBytes) {
        return 0;
    }
    body.append(data, size * count);
    return size * count;
}

int look_up(void* from, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    return (*static_cast<const std::function<bool()>*>(from))() ? 1 : 0;
}

/// "https://host:port" of an address as libcurl's CONNECT_TO wants it, and the URL with the name
/// that the certificate has.
struct NamedTarget {
    std::string url;
    std::string connect_to;
};
NamedTarget with_name(const std::string& address, const std::string& name) {
    const std::size_t from = address.find("://") + 3;
    const std::size_t slash = std::min(address.find('/', from), address.size());
    const std::string host = address.substr(from, slash - from);
    const std::size_t colon = host.rfind(':');
    const bool has_port = colon != std::string::npos && host.find(']', colon) == std::string::npos;
    const std::string port = has_port ? host.substr(colon + 1) : "443";
    return {
        address.substr(0, from) + name + ":" + port + address.substr(slash),
        "::" + (has_port ? host.substr(0, colon) : host) + ":" + port
    };
}

}  // namespace

VaultConnection::VaultConnection(const VaultOptions& options, std::function<bool()> given_up)
    : options_(options), given_up_(std::move(given_up)), handle_(curl_easy_init()) {
    NL_ASSERT(handle_ != nullptr);
}

VaultConnection::~VaultConnection() {
    curl_easy_cleanup(handle_);
}

client::VaultDone VaultConnection::send(const client::VaultCall& call) {
    client::VaultDone out;
    out.ticket = call.ticket;
    CURL* c = handle_;
    // Options of the call before go, the connection stays.
    curl_easy_reset(c);
    std::array<char, CURL_ERROR_SIZE> error{};
    curl_easy_setopt(c, CURLOPT_ERRORBUFFER, error.data());
    curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS, kConnectMs);
    curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, kAnswerMs);
    curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(c, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(c, CURLOPT_XFERINFOFUNCTION, look_up);
    curl_easy_setopt(c, CURLOPT_XFERINFODATA, &given_up_);
    curl_easy_setopt(c, CURLOPT_USERAGENT, "nomad-lite");
    NamedTarget target{options_.address, ""};
    HeaderList connect_to;
    if (!options_.tls_server_name.empty() && options_.address.starts_with("https://")) {
        target = with_name(options_.address, options_.tls_server_name);
        connect_to.add(target.connect_to);
        curl_easy_setopt(c, CURLOPT_CONNECT_TO, connect_to.first);
    }
    curl_easy_setopt(c, CURLOPT_URL, (target.url + "/v1/" + call.path).c_str());
    const auto set_file = [c](CURLoption option, const std::string& path) {
        if (!path.empty()) {
            curl_easy_setopt(c, option, path.c_str());
        }
    };
    set_file(CURLOPT_CAINFO, options_.ca_file);
    set_file(CURLOPT_CAPATH, options_.ca_path);
    set_file(CURLOPT_SSLCERT, options_.cert_file);
    set_file(CURLOPT_SSLKEY, options_.key_file);
    if (options_.tls_skip_verify) {
        curl_easy_setopt(c, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(c, CURLOPT_SSL_VERIFYHOST, 0L);
    }
    HeaderList headers;
    headers.add("X-Vault-Request: true");
    if (!call.token.empty()) {
        headers.add("X-Vault-Token: " + call.token);
    }
    const std::string& ns = call.namespace_.empty() ? options_.namespace_ : call.namespace_;
    if (!ns.empty()) {
        headers.add("X-Vault-Namespace: " + ns);
    }
    if (call.method == "PUT") {
        headers.add("Content-Type: application/json");
        curl_easy_setopt(c, CURLOPT_POSTFIELDSIZE, static_cast<long>(call.body.size()));
        curl_easy_setopt(c, CURLOPT_POSTFIELDS, call.body.c_str());
    }
    curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, call.method.c_str());
    curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers.first);
    curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, collect_answer);
    curl_easy_setopt(c, CURLOPT_WRITEDATA, &out.body);
    for (int hops = 0;; ++hops) {
        out.body.clear();
        const CURLcode result = curl_easy_perform(c);
        if (result != CURLE_OK) {
            out.body.clear();
            out.error = error[0] != '\0' ? error.data() : curl_easy_strerror(result);
            return out;
        }
        long status = 0;
        curl_easy_getinfo(c, CURLINFO_RESPONSE_CODE, &status);
        const char* next = nullptr;
        curl_easy_getinfo(c, CURLINFO_REDIRECT_URL, &next);
        if (next == nullptr) {
            out.status = static_cast<int>(status);
            return out;
        }
        // libcurl would take the token along wherever it is sent: never from TLS to plain text.
        const std::string url = next;
        if (hops == kRedirectsMax ||
            (options_.address.starts_with("https://") && !url.starts_with("https://"))) {
            out.body.clear();
            out.error = "it redirects to " + url.substr(0, url.find('?')) +
                        (hops == kRedirectsMax ? " without end" : ", which is not encrypted");
            return out;
        }
        curl_easy_setopt(c, CURLOPT_URL, url.c_str());
    }
}

}  // namespace nl::agent
