#include "drivers/checks.h"

#include "base/letters.h"
#include "client/checks/service_routes.h"
#include "drivers/network/open_connections.h"
#include "io/curl_handle.h"
#include "io/router_socket.h"
#include "io/unique_fd.h"
#include "io/url.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>

namespace nl::drivers {
namespace {

constexpr long kMaxCheckRedirects = 10;

struct Answer {
    bool success{};
    std::int64_t code{};
    std::string output;
};

std::size_t take_body(char* data, std::size_t size, std::size_t count, void* to) {
    auto& body = *static_cast<std::string*>(to);
    const std::size_t bytes = size * count;
    const std::size_t room =
        CheckProber::kMaxBodyBytes - std::min(body.size(), CheckProber::kMaxBodyBytes);
    body.append(data, std::min(bytes, room));
    return bytes;
}

std::string host_part(const std::string& address) {
    return address.find(':') != std::string::npos ? "[" + address + "]" : address;
}

/// Connects to the allocation from the router, whose calls are always allowed. A redirect to any
/// other address does not get that privilege.
curl_socket_t open_private_socket(void* own_address, curlsocktype, curl_sockaddr* to) {
    sockaddr_in target{};
    std::memcpy(&target, &to->addr, sizeof target);
    return to->family == AF_INET &&
                   target.sin_addr.s_addr == ::inet_addr(static_cast<const char*>(own_address))
               ? io::open_router_socket(to->family, to->socktype)
               : ::socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
}

void configure_probe(io::CurlHandle& curl, const client::CheckSpec& spec, const std::string& url) {
    curl.set(CURLOPT_URL, url.c_str());
    curl.set(CURLOPT_TIMEOUT_MS, static_cast<long>(spec.timeout.ms()));
    curl.set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(spec.timeout.ms()));
    curl.set(CURLOPT_FRESH_CONNECT, 1L);
    if (spec.is_private) {
        curl.set(CURLOPT_OPENSOCKETFUNCTION, open_private_socket);
        curl.set(CURLOPT_OPENSOCKETDATA, spec.address.c_str());
    }
    if (spec.tls && !spec.tls_server_name.empty() && url.starts_with("https://")) {
        // curl takes the name for SNI and verification from the URL.
        const std::string named = fmt::format("{}:{}", spec.tls_server_name, spec.port);
        const std::size_t path = std::min(url.find('/', url.find("//") + 2), url.size());
        curl.set(CURLOPT_URL, ("https://" + named + url.substr(path)).c_str());
        curl.append(
            CURLOPT_CONNECT_TO, fmt::format("{}:{}:{}", named, host_part(spec.address), spec.port)
        );
    }
    if (spec.tls_skip_verify) {
        curl.skip_tls_verification();
    }
}

Answer failure(CURLcode code) {
    return {false, 0, fmt::format("nomad: {}", curl_easy_strerror(code))};
}

/// Returns the Host header of a check that imitates a request from a load balancer; else empty.
std::string proxied_host(const client::CheckSpec& spec) {
    std::string host;
    bool is_proxied = false;
    for (const auto& [key, values] : spec.headers) {
        is_proxied = is_proxied || lower_case(key) == "x-forwarded-proto";
        host = lower_case(key) == "host" && !values.empty() ? values.front() : host;
    }
    return is_proxied ? host : "";
}

// NOLINTNEXTLINE(misc-no-recursion): bounded by kMaxCheckRedirects
Answer probe_http(const client::CheckSpec& spec, long redirects = 0) {
    const std::string path = spec.path.starts_with('/') ? spec.path : "/" + spec.path;
    const std::string url = fmt::format(
        "{}://{}:{}{}", spec.tls ? "https" : "http", host_part(spec.address), spec.port, path
    );
    io::CurlHandle curl(io::CurlProtocols::HttpOrHttps, io::CurlProxy::none());
    configure_probe(curl, spec, url);
    std::string body;
    for (const auto& [key, values] : spec.headers) {
        for (const std::string& value : values) {
            curl.add_header(fmt::format("{}: {}", key, value));
        }
    }
    // A redirect to the public name would check another instance, so it is followed on this one.
    const std::string host = proxied_host(spec);
    curl.set(CURLOPT_FOLLOWLOCATION, host.empty() ? 1L : 0L);
    curl.set(CURLOPT_MAXREDIRS, kMaxCheckRedirects);
    curl.set(CURLOPT_USERAGENT, "Nomad Check");
    if (!spec.body.empty()) {
        curl.set(CURLOPT_POSTFIELDSIZE, static_cast<long>(spec.body.size()));
        curl.set(CURLOPT_POSTFIELDS, spec.body.c_str());
    }
    if (spec.method == "HEAD") {
        curl.set(CURLOPT_NOBODY, 1L);
    } else {
        curl.set(CURLOPT_CUSTOMREQUEST, spec.method.c_str());
    }
    curl.set(CURLOPT_WRITEFUNCTION, take_body);
    curl.set(CURLOPT_WRITEDATA, &body);
    const CURLcode result = curl.perform();
    if (result != CURLE_OK) {
        return failure(result);
    }
    const long code = curl.status();
    const char* location = nullptr;
    curl_easy_getinfo(curl.get(), CURLINFO_REDIRECT_URL, &location);
    if (location != nullptr && !host.empty()) {
        const auto target = io::parse_url(location);
        if (!target || redirects == kMaxCheckRedirects) {
            return {false, code, fmt::format("it keeps redirecting to {}", location)};
        }
        if (target->host_name() != host && target->host_name() != spec.address) {
            return {true, code, "nomad: http ok"};
        }
        client::CheckSpec next = spec;
        next.path = target->path + (target->query.empty() ? "" : "?" + target->query);
        return probe_http(next, redirects + 1);
    }
    if (code >= 200 && code < 300) {
        return {true, code, "nomad: http ok"};
    }
    return {false, code, body.empty() ? fmt::format("nomad: http status {}", code) : body};
}

Answer probe_tcp(const client::CheckSpec& spec) {
    io::CurlHandle curl(io::CurlProtocols::HttpOrHttps, io::CurlProxy::none());
    configure_probe(curl, spec, fmt::format("http://{}:{}", host_part(spec.address), spec.port));
    curl.set(CURLOPT_CONNECT_ONLY, 1L);
    const CURLcode result = curl.perform();
    return result == CURLE_OK ? Answer{true, 0, "nomad: tcp ok"} : failure(result);
}

/// grpc.health.v1: a HealthCheckRequest is the service's name in field 1, the answer's field 1 is 1
/// for SERVING.
Answer probe_grpc(const client::CheckSpec& spec) {
    io::CurlHandle curl(io::CurlProtocols::HttpOrHttps, io::CurlProxy::none());
    configure_probe(curl, 
        spec,
        fmt::format(
            "{}://{}:{}/grpc.health.v1.Health/Check",
            spec.tls ? "https" : "http",
            host_part(spec.address),
            spec.port
        )
    );
    if (spec.grpc_service.size() > 127) {
        return {false, 0, "nomad: the gRPC service name must be at most 127 bytes"};
    }
    std::string message;
    if (!spec.grpc_service.empty()) {
        message.push_back('\x0a');
        message.push_back(static_cast<char>(spec.grpc_service.size()));
        message += spec.grpc_service;
    }
    std::string body("\0\0\0\0", 4);
    body.push_back(static_cast<char>(message.size()));
    body += message;
    std::string answer;
    curl.add_header("content-type: application/grpc");
    curl.add_header("te: trailers");
    curl.set(CURLOPT_HTTP_VERSION,
        spec.tls ? CURL_HTTP_VERSION_2TLS : CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE
    );
    curl.set(CURLOPT_POSTFIELDSIZE, static_cast<long>(body.size()));
    curl.set(CURLOPT_POSTFIELDS, body.data());
    curl.set(CURLOPT_WRITEFUNCTION, take_body);
    curl.set(CURLOPT_WRITEDATA, &answer);
    const CURLcode result = curl.perform();
    if (result != CURLE_OK) {
        return failure(result);
    }
    if (answer.size() >= 7 && answer[5] == 0x08 && answer[6] == 0x01) {
        return {true, 0, "nomad: grpc ok"};
    }
    return {false, 0, "nomad: grpc service is not serving"};
}

Answer probe_endpoint(const client::CheckSpec& spec) {
    if (spec.type == "http") {
        return probe_http(spec);
    }
    if (spec.type == "tcp") {
        return probe_tcp(spec);
    }
    if (spec.type == "grpc") {
        return probe_grpc(spec);
    }
    return {false, 0, fmt::format("nomad: unsupported check type \"{}\"", spec.type)};
}

bool is_foreign_ipv4_address(const std::string& text) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    if (::inet_pton(AF_INET, text.c_str(), &address.sin_addr) != 1) {
        return false;
    }
    const io::UniqueFd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    return ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
           errno == EADDRNOTAVAIL;
}

/// A firewall reload removes port mappings for a few seconds, and after a change of address they are
/// on an address that may be another machine's. The private network still reaches the instance in
/// both cases, so it stays healthy.
Answer probe_once(client::CheckSpec spec) {
    if (spec.private_address.empty() || !is_foreign_ipv4_address(spec.address)) {
        Answer answer = probe_endpoint(spec);
        if (spec.private_address.empty() || answer.output != failure(CURLE_COULDNT_CONNECT).output) {
            return answer;
        }
    }
    spec.is_private = true;
    spec.address = spec.private_address;
    spec.port = spec.private_port;
    return probe_endpoint(spec);
}

}  // namespace

CheckProber::CheckProber(OnDone on_done) : on_done_(std::move(on_done)) {}

CheckProber::~CheckProber() {
    {
        const std::scoped_lock lock(mutex_);
        stopping_ = true;
        queue_.clear();
    }
    wake_.notify_all();
    for (std::thread& thread : threads_) {
        thread.join();
    }
}

void CheckProber::probe(client::CheckWork work) {
    {
        const std::scoped_lock lock(mutex_);
        if (stopping_) {
            return;
        }
        if (queue_.size() < kMaxQueue) {
            if (threads_.size() < kThreads) {
                threads_.emplace_back([this] { run(); });
            }
            queue_.push_back(std::move(work));
            wake_.notify_one();
            return;
        }
    }
    on_done_(
        {work.alloc,
         work.spec.id,
         work.probe,
         false,
         0,
         fmt::format("nomad: too many health checks are queued (limit {})", kMaxQueue)}
    );
}

void CheckProber::run() {
    while (true) {
        client::CheckWork work;
        {
            std::unique_lock lock(mutex_);
            wake_.wait(lock, [this] { return stopping_ || !queue_.empty(); });
            if (stopping_) {
                return;
            }
            work = std::move(queue_.front());
            queue_.pop_front();
        }
        if (work.spec.type == client::kDrainCheck) {
            const bool is_idle = !has_open_connections(work.alloc, work.spec.address, work.spec.port);
            on_done_({work.alloc, work.spec.id, work.probe, is_idle, 0, {}});
            continue;
        }
        Answer answer = probe_once(work.spec);
        on_done_(
            {work.alloc,
             work.spec.id,
             work.probe,
             answer.success,
             answer.code,
             std::move(answer.output)}
        );
    }
}

}  // namespace nl::drivers
