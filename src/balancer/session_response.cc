#include "balancer/session.h"
#include "io/clock.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace nl::balancer {

void Session::forward_response() {
    Link& from = up_->link();
    // An HTTP/2 stream has its own buffer, so filling the link's too would only add a copy.
    const auto can_send = [&] {
        return caller_.is_http2 ? client_.is_flushed() : client_.has_buffer_space();
    };
    while (can_send() && bytes_since_yield_ < kBytesBeforeYield) {
        // The middle of a large body needs no parsing, so it is not copied to up_in_.
        if (const std::span<char> buffer = worker_.scratch();
            up_in_.empty() && response_.has_head() && response_.head().body == BodyKind::Length &&
            response_bytes_left_ > buffer.size()) {
            if (const std::size_t count = from.read(buffer); count > 0) {
                send_body({buffer.data(), count}, false);
                response_bytes_left_ -= count;
                bytes_since_yield_ += count;
                continue;
            }
        }
        if (up_in_.empty() || up_needs_more_) {
            if (!fill(from, up_in_)) {
                if (from.has_ended()) {
                    on_response_eof();
                    return;
                }
                break;
            }
            up_needs_more_ = false;
        }
        if (!(response_.has_head() ? forward_response_body() : read_response_head())) {
            return;
        }
    }
    // Flush the head without waiting for the body.
    to_client({});
    if (has_started_response_) {
        // An instance may be idle for a long time, as in an event stream, but the client must keep
        // reading.
        const ProxyLimits& limits = worker_.limits();
        deadline_ =
            io::now() + (client_.is_flushed() ? limits.session_timeout : limits.body_timeout);
    }
}

void Session::to_client(std::string_view bytes) {
    client_.write(head_out_, bytes);
    head_out_.clear();
}

/// Returns false if the exchange is finished.
bool Session::read_response_head() {
    const std::size_t limit = worker_.limits().head_bytes_max;
    if (response_.head().status == 0 && !normalize_response_head(up_in_, limit)) {
        up_needs_more_ = true;
        return true;
    }
    const auto used = response_.read_head(up_in_);
    if (!used && used.error().code == ErrorCode::TooLarge) {
        reject(
            502,
            fmt::format(
                "the response headers from upstream {} exceed {} bytes: raise "
                "client.publish.max_header_size",
                to_.host,
                limit
            )
        );
        return false;
    }
    if (!used) {
        reject(502, fmt::format("invalid HTTP response from upstream {}", to_.host));
        return false;
    }
    up_in_.erase(0, *used);
    if (!response_.has_head()) {
        up_needs_more_ = true;
        return true;
    }
    const Head& head = response_.head();
    const bool is_http10 = request_.head().version < 11;
    if (head.status == 101) {
        return begin_tunnel(head);
    }
    if (head.status < 200) {
        if (!is_http10) {
            write_response(head, {.body = BodyKind::None, .keep_alive = true}, head_out_);
            to_client({});
        }
        response_.begin(is_head_);
        return true;
    }
    routing::note_success(up_->backend()->load);
    identify_server(head);
    if (replace_missing_asset(head)) {
        return false;
    }
    start_response(head);
    if (head.body == BodyKind::None) {
        finish_response();
        return false;
    }
    return true;
}

void Session::start_response(const Head& head) {
    std::optional<Head> edited;
    if (options() != nullptr) {
        edited = edit_response(head, *options());
    }
    if (const std::string location = restored_location(edited ? *edited : head);
        !location.empty()) {
        if (!edited) {
            edited = head;
        }
        edited->set("Location", location);
    }
    const bool is_http10 = request_.head().version < 11;
    response_framing_ = head.body;
    if (gzip_ || head.body == BodyKind::Chunked || head.body == BodyKind::UntilClose) {
        response_framing_ = is_http10 ? BodyKind::UntilClose : BodyKind::Chunked;
        keep_ = keep_ && !is_http10;
    }
    // A client that is still sending its body may never finish.
    keep_ = keep_ && has_body_done_ && !worker_.shared().is_draining;
    write_response(
        edited ? *edited : head,
        {.body = response_framing_, .keep_alive = keep_, .is_http10 = is_http10},
        head_out_
    );
    has_started_response_ = true;
    response_bytes_left_ = head.length;
}

void Session::send_body(std::string_view chunk, bool is_last) {
    if (recording_) {
        record_asset(chunk, is_last);
    }
    std::string compressed;
    if (gzip_) {
        compressed = gzip_->compress(chunk, is_last);
        chunk = compressed;
    }
    response_bytes_ += chunk.size();
    if (response_framing_ != BodyKind::Chunked) {
        to_client(chunk);
        return;
    }
    if (!chunk.empty()) {
        append_chunk(head_out_, chunk);
    }
    if (is_last) {
        append_last_chunk(head_out_, response_.trailers());
    }
    to_client({});
}

bool Session::begin_tunnel(const Head& response) {
    if (!requests_upgrade(request_.head())) {
        reject(502, fmt::format("invalid HTTP response from upstream {}", to_.host));
        return false;
    }
    write_response(response, {}, head_out_);
    to_client(up_in_);
    up_->link().write(in_);
    up_in_.clear();
    in_.clear();
    measure(101);
    enter_tunnel();
    return false;
}

/// Returns false if the exchange is finished.
bool Session::forward_response_body() {
    const BodyKind kind = response_.head().body;
    if (kind == BodyKind::Length) {
        const std::size_t count = std::min<std::uint64_t>(up_in_.size(), response_bytes_left_);
        send_body(std::string_view(up_in_).substr(0, count), count == response_bytes_left_);
        up_in_.erase(0, count);
        response_bytes_left_ -= count;
        if (response_bytes_left_ == 0) {
            finish_response();
        }
        return response_bytes_left_ > 0;
    }
    chunks_.clear();
    if (kind == BodyKind::UntilClose) {
        send_body(up_in_, false);
        up_in_.clear();
        return true;
    }
    const bool is_unchanged = response_framing_ == BodyKind::Chunked && !gzip_ && !recording_;
    const auto framing =
        is_unchanged ? MessageReader::Framing::Chunks : MessageReader::Framing::Plain;
    const auto used = response_.read_chunks(up_in_, framing, chunks_);
    if (!used) {
        // Close, so that the client does not mistake a partial response for a complete one.
        close();
        return false;
    }
    up_in_.erase(0, *used);
    if (is_unchanged) {
        to_client(chunks_);
        response_bytes_ = response_.chunk_bytes();
    } else {
        send_body(chunks_, response_.has_all_chunks());
    }
    if (response_.has_all_chunks()) {
        finish_response();
        return false;
    }
    up_needs_more_ = true;
    return true;
}

void Session::on_response_eof() {
    if (!has_started_response_) {
        instance_failed();
        return;
    }
    if (response_.head().body != BodyKind::UntilClose) {
        close();
        return;
    }
    send_body({}, true);
    finish_response();
}

void Session::finish_response() {
    to_client({});
    measure(response_.head().status);
    const bool reusable = response_.head().keep_alive && has_body_done_ && up_in_.empty() &&
                          up_->link().is_flushed() && !up_->link().is_hung_up();
    release_upstream(reusable);
    end_exchange();
}

void Session::release_upstream(bool reusable) {
    if (up_) {
        up_->release(reusable);
        up_.reset();
    }
    up_in_.clear();
    up_needs_more_ = false;
    head_out_.clear();
}

bool Session::may_send_again() const {
    const Head& head = request_.head();
    const bool said_nothing = up_in_.empty() && response_.head().text.empty();
    return !is_sent_ ||
           (is_kept_ && said_nothing && times_sent_ < kSentMax && is_repeatable(head[head.method]));
}

void Session::instance_failed(std::string_view what) {
    if (is_asking_other_version_) {
        ask_other_version();
        return;
    }
    const std::shared_ptr<Backend> backend = up_->backend();
    const bool was_sent = is_sent_;
    const bool was_reused = up_->is_reused();
    const bool may_repeat = may_send_again();
    release_upstream(false);
    if (was_reused) {
        // This pooled connection was stale, so the others may be too.
        backend->drop_idle();
    } else {
        routing::note_failure(backend->load, io::now());
        tried_.push_back(backend.get());
    }
    if (may_repeat) {
        // A long request may have outlived all instances that existed when it started.
        refresh_view();
        if (was_sent) {
            give_up_ = io::now() + worker_.limits().instance_wait;
        }
        choose_instance();
        return;
    }
    reject(502, fmt::format("upstream {} {}", to_.host, what));
}

/// Returns true if any data was relayed.
bool Session::pass(Link& from, Link& to) {
    bool out = false;
    while (to.has_buffer_space() && bytes_since_yield_ < kBytesBeforeYield) {
        const std::span<char> buffer = worker_.scratch();
        const std::size_t count = from.read(buffer);
        if (count == 0) {
            break;
        }
        to.write({buffer.data(), count});
        bytes_since_yield_ += count;
        out = true;
    }
    if (from.has_ended() && to.is_flushed()) {
        to.finish_sending();
    }
    return out;
}

void Session::enter_tunnel() {
    stage_ = Stage::Tunnel;
    deadline_ = io::now() + worker_.limits().session_timeout;
    again_ = true;
}

void Session::tunnel() {
    Link& instance = up_->link();
    instance.flush();
    const bool has_sent = pass(client_, instance);
    if (pass(instance, client_) || has_sent) {
        deadline_ = io::now() + worker_.limits().session_timeout;
    }
    const auto is_over = [](const Link& from, const Link& to) {
        return from.has_ended() && (to.is_flushed() || to.is_broken());
    };
    const bool client_over = is_over(client_, instance);
    const bool instance_over = is_over(instance, client_);
    // If one side is fully closed, only flush the remaining data to the other.
    if ((client_over && instance_over) || (client_over && client_.is_broken()) ||
        (instance_over && instance.is_broken())) {
        close();
    }
}

}  // namespace nl::balancer
