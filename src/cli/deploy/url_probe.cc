#include "cli/deploy/url_probe.h"

#include "acme/publishers.h"
#include "cli/deploy/deploy_output.h"
#include "cli/requests/wait.h"
#include "io/curl_handle.h"
#include "request/remote_errors.h"

#include <set>

namespace nl::cli {
namespace {

constexpr Duration kUrlRoutedTimeout = seconds(20);
constexpr std::size_t kUrlProbeNodesMax = 50;
constexpr std::size_t kUrlProbeAddressesMax = 4;
constexpr std::size_t kUrlProbeBodyBytesMax = 4096;

Result<std::set<std::string>> publishing_node_addresses(Api& api) {
    NL_TRY(
        const Value nodes,
        api.find_if_allowed({"nodes"}, {{"per_page", std::to_string(kUrlProbeNodesMax)}})
    );
    std::set<std::string> out;
    for (const Doc stub : Doc(nodes).list()) {
        if (stub["Status"].text() != "ready" || out.size() == kUrlProbeAddressesMax) {
            continue;
        }
        NL_TRY(const Value node, api.find_if_allowed({"node", stub["ID"].text()}));
        StringMap attributes;
        for (const auto& [name, value] : Doc(node)["Attributes"].map()) {
            attributes[name] = Doc(value).text();
        }
        if (const auto publisher = acme::read_publisher(attributes);
            publisher && !publisher->facts.addresses.empty()) {
            out.insert(*publisher->facts.addresses.begin());
        }
    }
    return out;
}

struct UrlProbe {
    bool is_reachable{};
    /// Empty if the application responded.
    std::string problem{};
    std::string redirect{};
};

UrlProbe probe_published_url(const std::string& url, const std::string& address) {
    io::CurlHandle curl(io::CurlProtocols::HttpOrHttps, io::CurlProxy::none());
    std::string body;
    curl.set(CURLOPT_URL, url.c_str());
    curl.append(
        CURLOPT_CONNECT_TO, address.contains(':') ? "::[" + address + "]:" : "::" + address + ":"
    );
    curl.set(CURLOPT_CONNECTTIMEOUT, 2L);
    curl.set(CURLOPT_TIMEOUT, 10L);
    // The request has no credentials, and this machine may not trust a private CA.
    curl.skip_tls_verification();
    curl.collect_body(body, kUrlProbeBodyBytesMax);
    const CURLcode result = curl.perform();
    const long status = curl.status();
    if (result == CURLE_SSL_CONNECT_ERROR) {
        return {true, curl.error_text(result)};
    }
    const bool is_unpublished =
        status == 404 && request::received_reason("", body) == ErrorReason::SiteNotPublished;
    if (status == 502 || status == 503 || is_unpublished) {
        return {true, fmt::format("status {}: {}", status, last_lines(body, 1))};
    }
    const char* redirect = nullptr;
    curl_easy_getinfo(curl.get(), CURLINFO_REDIRECT_URL, &redirect);
    return {status != 0, "", redirect == nullptr ? "" : redirect};
}

}  // namespace

Result<bool> await_published_url(const Context& context, Api& api, const std::string& url) {
    NL_TRY(std::set<std::string> waiting, publishing_node_addresses(api));
    std::optional<UrlProbe> success;
    std::string problem;
    for (Wait wait(context.env(), nullptr, {.timeout = kUrlRoutedTimeout});
         !waiting.empty() && wait.next_round();) {
        std::erase_if(waiting, [&](const std::string& address) {
            const UrlProbe probe = probe_published_url(url, address);
            if (!probe.problem.empty()) {
                problem =
                    fmt::format("{} fails on the node at {} ({})", url, address, probe.problem);
            } else if (probe.is_reachable) {
                success = probe;
            }
            return probe.problem.empty();
        });
    }
    if (!waiting.empty() && !success) {
        return failure(
            "the job is deployed, but {}; check that node's log and publish settings", problem
        );
    }
    if (!waiting.empty()) {
        // Nodes may be configured to publish different names.
        context.ui().warn(problem);
    }
    if (success && url.starts_with("http:") && success->redirect.starts_with("https:")) {
        context.ui().warn(fmt::format(
            "{} redirects to {}, which works only once that name has a certificate.",
            url,
            success->redirect
        ));
    }
    return success.has_value();
}

}  // namespace nl::cli
