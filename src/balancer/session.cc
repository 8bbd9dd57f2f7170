#include "balancer/session.h"

#include "balancer/http2_connection.h"
#include "io/clock.h"

#include <algorithm>
#include <utility>

namespace nl::balancer {
namespace {

/// The maximum buffer capacity that an idle connection retains.
constexpr std::size_t kKeptBytesMax = 4'096;
/// nginx's status for a request that was aborted before its response.
constexpr int kStatusAborted = 499;

void empty(std::string& text) {
    text.clear();
    if (text.capacity() > kKeptBytesMax) {
        text.shrink_to_fit();
    }
}

/// gRPC-Web has other content types, and works over HTTP/1.1.
bool is_grpc_type(std::string_view type) {
    return type.substr(0, type.find_first_of("+;")) == "application/grpc";
}

}  // namespace

Session::Session(
    Worker& worker, std::unique_ptr<io::peer::Stream> stream, Entrypoint entrypoint, Caller caller
)
    : worker_(worker),
      client_(std::move(stream)),
      entrypoint_(entrypoint),
      caller_(std::move(caller)),
      request_(MessageReader::Side::Requests, worker.limits().head_bytes_max),
      response_(MessageReader::Side::Responses, worker.limits().head_bytes_max) {}

Session::~Session() = default;

void Session::start(const SSL* tls) {
    tls_ = tls;
    const Instant reached = io::now();
    deadline_ = reached + worker_.limits().head_timeout;
    if (caller_.is_http2) {
        stage_ = Stage::Head;
        began_ = reached;
        return;
    }
    watch_ = worker_.reactor().watch(client_.fd(), shared_from_this());
    if (watch_ == 0) {
        close();
        return;
    }
    if (entrypoint_.tcp_port == 0) {
        stage_ = entrypoint_.is_tls ? Stage::Handshake : Stage::Idle;
        return;
    }
    view_ = worker_.find_port(entrypoint_.tcp_port);
    if (!view_) {
        ++worker_.shared().unpublished;
        close();
        return;
    }
    if (!is_allowed(caller_.address)) {
        close();
        return;
    }
    began_ = reached;
    give_up_ = reached + worker_.limits().instance_wait;
    has_body_done_ = true;
    choose_instance();
}

void Session::on_ready(std::uint32_t events) {
    client_.on_events(events);
    advance();
}

void Session::advance() {
    if (std::exchange(is_advancing_, true)) {
        again_ = true;
        return;
    }
    const auto self = shared_from_this();
    bytes_since_yield_ = 0;
    do {
        again_ = false;
        step();
    } while (again_ && stage_ != Stage::Closed && bytes_since_yield_ < kBytesBeforeYield);
    is_advancing_ = false;
    if (bytes_since_yield_ >= kBytesBeforeYield && stage_ != Stage::Closed) {
        worker_.reactor().post([self] { self->advance(); });
    }
}

void Session::step() {
    if (stage_ == Stage::Closed) {
        return;
    }
    client_.flush();
    if (client_.is_broken() && stage_ != Stage::Tunnel) {
        close();
        return;
    }
    switch (stage_) {
        case Stage::Handshake:
            advance_handshake();
            break;
        case Stage::Idle:
        case Stage::Head:
            read_request();
            break;
        case Stage::Buffering:
            buffer_body();
            break;
        case Stage::Exchange:
            exchange();
            break;
        case Stage::Tunnel:
            tunnel();
            break;
        case Stage::Lingering:
            linger();
            break;
        case Stage::Replaying:
            replay_asset();
            break;
        case Stage::Http2:
            if (!http2_->advance()) {
                http2_.reset();
                end_exchange();
            }
            break;
        case Stage::Authenticating:
        case Stage::Waiting:
            if (client_.is_hung_up()) {
                close();
            }
            break;
        case Stage::Closed:
            break;
    }
}

void Session::advance_handshake() {
    const auto state = client_.handshake();
    if (!state) {
        close();
    } else if (*state == io::peer::Stream::State::Going) {
        stage_ = Stage::Idle;
        again_ = true;
        const unsigned char* protocol = nullptr;
        unsigned size = 0;
        SSL_get0_alpn_selected(tls_, &protocol, &size);
        if (std::string_view(reinterpret_cast<const char*>(protocol), size) == "h2") {
            start_http2();
        }
    }
}

bool Session::fill(Link& from, std::string& into) {
    const std::span<char> buffer = worker_.scratch();
    const std::size_t count = from.read(buffer);
    into.append(buffer.data(), count);
    bytes_since_yield_ += count;
    return count > 0;
}

bool Session::has_input() {
    if (!in_.empty() && !needs_more_) {
        return true;
    }
    if (!fill(client_, in_)) {
        if (client_.has_ended()) {
            close();
        }
        return false;
    }
    needs_more_ = false;
    return true;
}

void Session::read_request() {
    if (!has_input()) {
        return;
    }
    if (stage_ == Stage::Idle) {
        // Some clients send a line end after a body (RFC 9112 2.2).
        in_.erase(0, std::min(in_.find_first_not_of("\r\n"), in_.size()));
        again_ = true;
        if (in_.empty()) {
            return;
        }
        stage_ = Stage::Head;
        began_ = io::now();
        deadline_ = began_ + worker_.limits().head_timeout;
    }
    if (!caller_.is_http2 && !caller_.is_tls && in_.starts_with(kHttp2Preface) &&
        request_.head().text.empty()) {
        start_http2();
        return;
    }
    if (kHttp2Preface.starts_with(in_)) {
        needs_more_ = true;
        again_ = true;
        return;
    }
    const auto used = request_.read_head(in_);
    if (!used) {
        // Where the next request would begin is unknown.
        keep_ = false;
        has_body_done_ = false;
        is_head_ = false;
        reject(
            used.error().code == ErrorCode::TooLarge ? 431 : 400,
            "invalid HTTP request: " + used.error().message
        );
        return;
    }
    in_.erase(0, *used);
    again_ = true;
    if (request_.has_head()) {
        begin_request();
    } else {
        needs_more_ = true;
    }
}

void Session::start_http2() {
    http2_ = std::make_shared<Http2Connection>(worker_, *this, client_, caller_, in_);
    empty(in_);
    stage_ = Stage::Http2;
    keep_ = false;
    again_ = true;
    if (worker_.shared().is_draining) {
        http2_->drain();
    }
}

void Session::begin_request() {
    const Head& head = request_.head();
    is_head_ = head[head.method] == "HEAD";
    is_grpc_ = caller_.is_http2 && is_grpc_type(head.value("content-type"));
    keep_ = head.keep_alive && !caller_.is_http2 && !worker_.shared().is_draining;
    has_body_done_ = head.body == BodyKind::None;
    body_left_ = head.length;
    auto to = destination_of(head);
    if (!to) {
        reject(400, "invalid HTTP request: " + to.error().message);
        return;
    }
    to_ = std::move(*to);
    if (serve_challenge(to_) || redirect_to_https(to_)) {
        return;
    }
    view_ = worker_.find(to_.host, to_.path);
    if (!view_) {
        if (!worker_.shared().has_table) {
            reject(503, "the load balancer has not loaded its routes yet", "Retry-After: 5\r\n");
            return;
        }
        if (worker_.table().is_wanted(to_.host, to_.path)) {
            reject(503, to_.host + " has no available instances", "Retry-After: 5\r\n");
            return;
        }
        ++worker_.shared().unpublished;
        reject(404, fmt::format("no service is published at {}{}", to_.host, to_.path));
        return;
    }
    if (const auto rules = view_->entry.options) {
        admit_request(*rules);
    } else {
        forward_request();
    }
}

void Session::forward_request() {
    if (should_buffer_body()) {
        begin_buffering();
        return;
    }
    const Head& head = request_.head();
    sent_.clear();
    write_request(head, to_, caller_, view_->entry.route.strip, sent_);
    is_kept_ = true;
    if (head.body == BodyKind::Length && !in_.empty()) {
        // Send the body bytes already received together with the head.
        const std::size_t count = std::min(std::min(in_.size(), body_left_), kRepeatBytesMax);
        sent_.append(in_, 0, count);
        in_.erase(0, count);
        body_left_ -= count;
        has_body_done_ = body_left_ == 0;
    }
    times_sent_ = 0;
    give_up_ = began_ + worker_.limits().instance_wait;
    choose_instance();
}

bool Session::serve_challenge(const Destination& to) {
    const Head& head = request_.head();
    const std::string text =
        worker_.shared().certificates.challenges().http_challenge_response(to.host, to.path);
    if (text.empty() || (!is_head_ && head[head.method] != "GET")) {
        return false;
    }
    keep_ = keep_ && has_body_done_;
    respond_with(
        200,
        fmt::format(
            "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nX-Content-Type-Options: "
            "nosniff\r\nCache-Control: no-store\r\nContent-Length: {}\r\n{}\r\n{}",
            text.size(),
            keep_ ? "" : "Connection: close\r\n",
            text
        )
    );
    return true;
}

bool Session::redirect_to_https(const Destination& to) {
    Shared& shared = worker_.shared();
    if (is_over_tls(request_.head(), caller_) || entrypoint_.is_tls || !shared.options.redirect ||
        shared.options.https.empty() || !shared.certificates.has_name(to.host)) {
        return false;
    }
    redirect("https", to.host, shared.https_port);
    return true;
}

void Session::redirect(std::string_view scheme, std::string_view host, std::string_view port) {
    const Head& head = request_.head();
    const bool is_read = is_head_ || head[head.method] == "GET";
    const std::string url = fmt::format("{}://{}{}{}{}", scheme, host, port, to_.path, to_.query);
    // 308 keeps the method; old clients only know 301.
    reject(is_read ? 301 : 308, url, fmt::format("Location: {}\r\n", url));
}

void Session::refresh_view() {
    auto found = entrypoint_.tcp_port != 0 ? worker_.find_port(entrypoint_.tcp_port)
                                           : worker_.find(to_.host, to_.path);
    if (!found) {
        return;
    }
    // The request has passed only the access rules that applied when it arrived.
    const routing::Options* rules = found->entry.options.get();
    if (rules == nullptr || (rules->users.empty() && rules->allow_ips.empty()) ||
        (options() != nullptr && rules->users == options()->users &&
         rules->allow_ips == options()->allow_ips)) {
        view_ = std::move(found);
    }
}

void Session::choose_instance() {
    if (const auto backend = sticky_backend(); backend && connect(backend)) {
        return;
    }
    while (const auto backend = Worker::pick(*view_, tried_)) {
        if (connect(backend)) {
            return;
        }
        tried_.push_back(backend.get());
    }
    wait_for_instance();
}

bool Session::connect(const std::shared_ptr<Backend>& backend) {
    const Head& head = request_.head();
    const auto reuse = entrypoint_.tcp_port != 0          ? Upstream::Reuse::None
                       : is_repeatable(head[head.method]) ? Upstream::Reuse::Any
                                                          : Upstream::Reuse::Fresh;
    up_ = Upstream::open(worker_.reactor(), backend, reuse, is_grpc_);
    if (!up_) {
        return false;
    }
    stage_ = Stage::Exchange;
    is_sent_ = false;
    up_->serve(*this);
    deadline_ = io::now() + worker_.limits().connect_timeout;
    again_ = true;
    return true;
}

Duration Session::response_timeout() const {
    if (options() != nullptr && options()->response_timeout > Duration{}) {
        return options()->response_timeout;
    }
    // A gRPC stream may be silent in both directions, and its client sets its own deadline.
    return is_grpc_ ? worker_.limits().session_timeout : worker_.limits().answer_timeout;
}

void Session::wait_for_instance() {
    stage_ = Stage::Waiting;
    deadline_ = give_up_;
    worker_.await_instance(shared_from_this());
}

void Session::retry_selection() {
    if (stage_ != Stage::Waiting) {
        return;
    }
    refresh_view();
    tried_.clear();
    choose_instance();
    advance();
}

void Session::send_request() {
    is_sent_ = true;
    ++times_sent_;
    response_.begin(is_head_);
    up_->link().write(sent_);
    deadline_ = io::now() + response_timeout();
}

void Session::exchange() {
    if (up_->state() == Upstream::State::Failed) {
        instance_failed();
        return;
    }
    if (up_->state() == Upstream::State::Connecting) {
        return;
    }
    if (entrypoint_.tcp_port != 0) {
        routing::note_success(up_->backend()->load);
        measure(101);
        enter_tunnel();
        return;
    }
    if (!is_sent_) {
        send_request();
    }
    up_->link().flush();
    forward_request_body();
    if (stage_ != Stage::Exchange) {
        return;
    }
    if (has_body_done_ && client_.is_hung_up()) {
        // The client is no longer waiting for the response.
        close();
        return;
    }
    forward_response();
}

void Session::forward_request_body() {
    Link& to = up_->link();
    // If the instance responded early and closed, discard the body so that the client reads the
    // response.
    const auto takes = [&] {
        return to.is_broken() ? has_started_response_ : to.has_buffer_space();
    };
    while (!has_body_done_ && takes() && bytes_since_yield_ < kBytesBeforeYield) {
        if (!spool_ && !has_input()) {
            return;
        }
        deadline_ = io::now() + (is_grpc_ ? response_timeout() : worker_.limits().body_timeout);
        if (!(spool_ ? forward_spooled_chunk() : forward_request_chunk())) {
            return;
        }
    }
    if (has_body_done_ && !in_.empty() && in_.capacity() > kKeptBytesMax) {
        in_.shrink_to_fit();
    }
}

bool Session::forward_request_chunk() {
    std::string_view chunk;
    std::size_t used = 0;
    if (request_.head().body == BodyKind::Length) {
        used = std::min<std::uint64_t>(in_.size(), body_left_);
        chunk = std::string_view(in_).substr(0, used);
        body_left_ -= used;
        has_body_done_ = body_left_ == 0;
    } else {
        chunks_.clear();
        const auto read = request_.read_chunks(in_, MessageReader::Framing::Chunks, chunks_);
        if (!read) {
            // The instance has already received part of the body.
            keep_ = false;
            if (has_started_response_) {
                close();
            } else {
                reject(400, "invalid request body: " + read.error().message);
            }
            return false;
        }
        if (!check_body_size(request_.chunk_bytes())) {
            return false;
        }
        used = *read;
        chunk = chunks_;
        has_body_done_ = request_.has_all_chunks();
        needs_more_ = !has_body_done_;
    }
    send_request_bytes(chunk);
    in_.erase(0, used);
    return true;
}

void Session::send_request_bytes(std::string_view bytes) {
    up_->link().write(bytes);
    is_kept_ = is_kept_ && sent_.size() + bytes.size() <= kRepeatBytesMax;
    if (is_kept_) {
        sent_ += bytes;
    } else {
        empty(sent_);
    }
    if (has_body_done_) {
        deadline_ = io::now() + response_timeout();
    }
}

void Session::reject(int status, std::string_view text, std::string_view fields) {
    keep_ = keep_ && has_body_done_;
    std::string all_fields(fields);
    if (const std::string hsts = hsts_value(); !hsts.empty()) {
        append_field(all_fields, "Strict-Transport-Security", hsts);
    }
    respond_with(status, proxy_response(status, text, all_fields, keep_));
}

void Session::respond_with(int status, std::string response) {
    if (is_head_) {
        response.erase(response.find("\r\n\r\n") + 4);
    }
    client_.write(response);
    measure(status);
    release_upstream(false);
    end_exchange();
}

void Session::measure(int status) {
    log_access(status);
    if (view_ && view_->meter) {
        view_->meter->answered(status, io::now() - began_);
    }
}

void Session::end_exchange() {
    view_.reset();
    tried_.clear();
    empty(sent_);
    empty(chunks_);
    empty(head_out_);
    spool_.reset();
    gzip_.reset();
    recording_.reset();
    replay_.reset();
    response_bytes_ = 0;
    versions_asked_ = 0;
    is_asking_other_version_ = false;
    has_started_response_ = false;
    again_ = true;
    if (keep_ && has_body_done_) {
        request_.begin();
        needs_more_ = false;
        if (in_.empty()) {
            empty(in_);
        }
        stage_ = Stage::Idle;
        deadline_ = io::now() + (worker_.shared().is_draining ? kLastRequestWait
                                                              : worker_.limits().idle_timeout);
    } else {
        stage_ = Stage::Lingering;
        dropped_ = 0;
        deadline_ = io::now() + worker_.limits().body_timeout;
    }
}

void Session::linger() {
    while (dropped_ <= kDroppedBytesMax && bytes_since_yield_ < kBytesBeforeYield) {
        const std::size_t count = client_.read(worker_.scratch());
        if (count == 0) {
            break;
        }
        dropped_ += count;
        bytes_since_yield_ += count;
        deadline_ = io::now() + worker_.limits().body_timeout;
    }
    const bool is_told = client_.is_flushed();
    if (is_told) {
        client_.finish_sending();
        deadline_ = std::min(deadline_, io::now() + kLinger);
    }
    const bool is_over = client_.has_ended() || (has_body_done_ && worker_.shared().is_draining);
    if ((is_told && is_over) || dropped_ > kDroppedBytesMax) {
        close();
    }
}

void Session::note_delivery(Instant reached) {
    if (!client_.is_flushed()) {
        deadline_ = std::max(deadline_, reached + worker_.limits().body_timeout);
    }
}

void Session::sweep(Instant reached) {
    if (stage_ == Stage::Http2) {
        deadline_ = http2_->sweep(reached) ? Instant::max() : reached;
    } else if (!caller_.is_http2 && !client_.is_flushed() && client_.has_delivered_more()) {
        note_delivery(reached);
    }
    if (stage_ == Stage::Exchange || stage_ == Stage::Tunnel) {
        watch_instance(reached);
    }
    if (stage_ == Stage::Closed || reached < deadline_) {
        return;
    }
    switch (stage_) {
        case Stage::Head:
            keep_ = false;
            is_head_ = false;
            reject(408, "timed out waiting for the complete request");
            break;
        case Stage::Buffering:
            end_buffering();
            break;
        case Stage::Waiting:
            if (entrypoint_.tcp_port != 0) {
                measure(503);
                close();
                return;
            }
            reject(
                503, fmt::format("{} has no available instances", to_.host), "Retry-After: 5\r\n"
            );
            break;
        case Stage::Exchange:
            if (up_->state() == Upstream::State::Connecting) {
                instance_failed();
            } else if (!has_started_response_) {
                const bool waits_for_client = !has_body_done_ && up_->link().has_buffer_space();
                keep_ = false;
                reject(
                    waits_for_client ? 408 : 504,
                    waits_for_client ? "timed out waiting for the complete request"
                                     : fmt::format("upstream {} did not respond in time", to_.host)
                );
            } else {
                close();
                return;
            }
            break;
        case Stage::Handshake:
        case Stage::Idle:
        case Stage::Authenticating:
        case Stage::Replaying:
        case Stage::Http2:
        case Stage::Tunnel:
        case Stage::Lingering:
        case Stage::Closed:
            close();
            return;
    }
    advance();
}

void Session::drain() {
    if (stage_ == Stage::Http2) {
        http2_->drain();
    } else if (stage_ == Stage::Idle) {
        deadline_ = std::min(deadline_, io::now() + kLastRequestWait);
    } else if (stage_ == Stage::Lingering) {
        linger();
    }
}

void Session::close() {
    if (stage_ == Stage::Exchange || stage_ == Stage::Waiting || stage_ == Stage::Buffering) {
        log_access(has_started_response_ ? response_.head().status : kStatusAborted);
    }
    if (std::exchange(stage_, Stage::Closed) == Stage::Closed) {
        return;
    }
    const auto self = shared_from_this();
    release_upstream(false);
    view_.reset();
    if (watch_ != 0) {
        worker_.reactor().unwatch(client_.fd(), std::exchange(watch_, 0));
    }
    http2_.reset();
    (caller_.is_http2 ? worker_.shared().streams : worker_.shared().connections)
        .leave(caller_.address);
    worker_.forget(*this);
}

}  // namespace nl::balancer
