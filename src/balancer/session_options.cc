// Applies the options of a service's `publish` block to a request and its response.
#include "balancer/session.h"
#include "base/letters.h"
#include "base/strings.h"
#include "io/clock.h"

#include <algorithm>
#include <iterator>

namespace nl::balancer {
namespace {

constexpr std::size_t kLoggedFieldBytesMax = 512;

/// Escapes everything that could forge a log line or control a terminal.
std::string loggable(std::string_view text) {
    std::string out;
    for (const char c : text.substr(0, kLoggedFieldBytesMax)) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte < ' ' || byte > '~' || c == '"' || c == '\\') {
            fmt::format_to(std::back_inserter(out), "\\x{:02x}", byte);
        } else {
            out += c;
        }
    }
    return out;
}

/// Services that share a host name need different cookies.
std::string sticky_cookie(const routing::Owner& owner, const Backend& backend) {
    return fmt::format("nl_{:08x}={}", crc32c(owner.service), backend.sticky_id);
}

bool is_compressible_response(const Head& response) {
    return response.body != BodyKind::None && response.status != 206 &&
           (response.body != BodyKind::Length || response.length >= kCompressedBytesMin) &&
           response.value("content-encoding").empty() &&
           is_compressible_type(response.value("content-type")) &&
           !response.joined("cache-control").contains("no-transform");
}

/// A 304 response must have the Vary and the ETag of the response that it confirms (RFC 9110
/// 15.4.5). It has no content type, but the client's validator shows which copy it has.
void match_compressed_copy(const Head& request, Head& response) {
    if (!lower_case(response.joined("vary")).contains("accept-encoding")) {
        response.add("Vary", "Accept-Encoding");
    }
    const std::string weak = fmt::format("W/{}", response.value("etag"));
    if (weak.starts_with("W/\"") && request.joined("if-none-match").contains(weak)) {
        response.set("ETag", weak);
    }
}

}  // namespace

/// Each proxy appends its peer, so only the entries after the last untrusted one are reliable.
std::string Session::client_address() const {
    std::string address = caller_.address;
    const std::string chain = caller_.is_trusted ? request_.head().joined("x-forwarded-for") : "";
    if (!chain.empty()) {
        auto hops = strings::split(chain, ",");
        for (; !hops.empty() && worker_.shared().is_trusted(address); hops.pop_back()) {
            address = routing::forwarded_address(hops.back());
        }
    }
    return address;
}

bool Session::is_allowed(const std::string& client) const {
    return options() == nullptr || options()->allow_ips.empty() ||
           std::ranges::any_of(view_->allowed, [&](const Network& one) {
               return one.contains(client);
           });
}

void Session::admit_request(const routing::Options& rules) {
    const Head& head = request_.head();
    const std::string client = client_address();
    if (!is_allowed(client)) {
        reject(403, fmt::format("{} does not accept requests from {}", to_.host, client));
    } else if (const Duration wait = worker_.shared().throttle(view_->entry, client, began_);
               wait > Duration{}) {
        reject(
            429, "too many requests", fmt::format("Retry-After: {}\r\n", (wait.ms() / 1000) + 1)
        );
    } else if (!rules.redirect_to.empty()) {
        const std::size_t port = std::min(to_.authority.rfind(':'), to_.authority.size());
        redirect(
            is_over_tls(head, caller_) ? "https" : "http",
            rules.redirect_to,
            to_.authority.substr(port)
        );
    } else if (!rules.maintenance.empty()) {
        keep_ = keep_ && has_body_done_;
        respond_with(
            503, proxy_response(503, rules.maintenance, "Retry-After: 60\r\n", keep_, "text/html")
        );
    } else if (!check_body_size(head.length)) {
        return;
    } else if (rules.users.empty() || (rules.allow_preflight && is_preflight(head))) {
        forward_request();
    } else {
        authenticate(rules, client);
    }
}

bool Session::check_body_size(std::uint64_t size) {
    const std::uint64_t limit = options() != nullptr ? options()->max_body_bytes : 0;
    if (limit == 0 || size <= limit) {
        return true;
    }
    if (has_started_response_) {
        close();
    } else {
        reject(413, fmt::format("the request body exceeds the limit of {} bytes", limit));
    }
    return false;
}

void Session::authenticate(const routing::Options& rules, const std::string& client) {
    const auto done = [weak = weak_from_this(), reactor = &worker_.reactor()](bool accepted) {
        reactor->post([weak, accepted] {
            if (const auto self = weak.lock(); self && self->stage_ == Stage::Authenticating) {
                self->finish_authentication(accepted);
                self->advance();
            }
        });
    };
    using Outcome = PasswordChecker::Outcome;
    const Outcome outcome = worker_.shared().passwords.check(
        rules.users, request_.head().value("authorization"), client, done
    );
    if (outcome == Outcome::Pending) {
        stage_ = Stage::Authenticating;
        deadline_ = io::now() + worker_.limits().answer_timeout;
    } else if (outcome == Outcome::Overloaded) {
        reject(429, "too many login attempts", "Retry-After: 1\r\n");
    } else {
        finish_authentication(outcome == Outcome::Accepted);
    }
}

void Session::finish_authentication(bool accepted) {
    if (accepted) {
        forward_request();
        return;
    }
    reject(
        401,
        "a valid user name and password are required",
        "WWW-Authenticate: Basic realm=\"Restricted\", charset=\"UTF-8\"\r\n"
    );
}

std::shared_ptr<Backend> Session::sticky_backend() const {
    if (options() == nullptr || !options()->sticky || !tried_.empty()) {
        return nullptr;
    }
    const std::string cookies = request_.head().joined("cookie");
    const auto found = std::ranges::find_if(view_->backends, [&](const auto& backend) {
        return cookies.contains(backend->sticky_id);
    });
    return found == view_->backends.end() ? nullptr : *found;
}

std::string Session::hsts_value() const {
    const bool applies = options() != nullptr && options()->hsts > Duration{} &&
                         is_over_tls(request_.head(), caller_);
    return applies ? fmt::format("max-age={}", options()->hsts.ms() / 1000) : "";
}

Head Session::edit_response(Head response, const routing::Options& rules) {
    const Head& request = request_.head();
    if (const std::string hsts = hsts_value(); !hsts.empty()) {
        response.set("Strict-Transport-Security", hsts);
    }
    for (const auto& [name, value] : rules.headers) {
        response.set(name, value);
    }
    if (rules.sticky && up_ && !is_asking_other_version_ && sticky_backend() != up_->backend()) {
        response.add(
            "Set-Cookie",
            fmt::format(
                "{}; Path=/; HttpOnly; SameSite=Lax{}",
                sticky_cookie(view_->entry.owner, *up_->backend()),
                is_over_tls(request, caller_) ? "; Secure" : ""
            )
        );
    }
    if (rules.compress && response.status == 304) {
        match_compressed_copy(request, response);
    } else if (rules.compress && is_compressible_response(response)) {
        response.add("Vary", "Accept-Encoding");
        if (accepts_encoding(request.value("accept-encoding"), "gzip")) {
            gzip_ = std::make_unique<GzipStream>();
            response.set("Content-Encoding", "gzip");
            // Byte ranges and strong validators refer to the uncompressed body.
            response.set("Accept-Ranges", "");
            if (const std::string tag(response.value("etag")); tag.starts_with('"')) {
                response.set("ETag", "W/" + tag);
            }
        }
    }
    return response;
}

std::string Session::restored_location(const Head& response) const {
    std::string_view prefix = view_->entry.route.strip;
    prefix = prefix.substr(0, prefix.find_last_not_of('/') + 1);
    if (prefix.empty() || !to_.path.starts_with(prefix)) {
        return {};
    }
    const std::string_view location = response.value("location");
    const std::size_t at = find_own_path(location, to_.authority);
    if (at == std::string_view::npos) {
        return {};
    }
    const std::string_view target = location.substr(at);
    const std::string_view path = target.substr(0, target.find_first_of("?#"));
    // The application may have added X-Forwarded-Prefix itself.
    if (path.starts_with(prefix) && (path.size() == prefix.size() || path[prefix.size()] == '/')) {
        return {};
    }
    // A redirect may be meant for another service of the host, or of a proxy in front.
    const bool adds_slash = fmt::format("{}{}", prefix, path) == to_.path + "/";
    const bool is_broken = !caller_.is_trusted && (adds_slash || !worker_.find(to_.host, path));
    const bool is_wanted =
        options() != nullptr ? options()->rewrite_redirects.value_or(is_broken) : is_broken;
    return is_wanted ? fmt::format("{}{}{}", location.substr(0, at), prefix, target) : "";
}

void Session::log_access(int status) const {
    const auto& log = worker_.shared().options.log_access;
    if (options() == nullptr || !options()->access_log || !log) {
        return;
    }
    const Head& head = request_.head();
    const WallTime time = io::wall_now();
    const std::string_view http1 = head.version < 11 ? "1.0" : "1.1";
    // The query is omitted, because it often contains tokens.
    log(view_->entry,
        fmt::format(
            "{} {} \"{} {}{} HTTP/{}\" {} {} {}ms \"{}\"\n",
            to_rfc3339(WallTime{time.unix_ns - (time.unix_ns % seconds(1).ns)}),
            loggable(client_address()),
            loggable(head[head.method]),
            loggable(to_.host),
            loggable(to_.path),
            caller_.is_http2 ? "2" : http1,
            status,
            response_bytes_,
            (io::now() - began_).ms(),
            loggable(head.value("user-agent"))
        ));
}

}  // namespace nl::balancer
