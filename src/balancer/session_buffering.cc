// Collects a request body that has no length, and forwards it with one. Many applications read a
// chunked body as empty, and report success. A stream has no end to wait for, so a body that may be
// one is forwarded in chunks as soon as it behaves like one.
#include "balancer/session.h"
#include "base/letters.h"
#include "io/clock.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::balancer {
namespace {

/// A body may be a stream if it pauses for this long, or is not complete after the second time.
constexpr Duration kStreamPause = seconds(1);
constexpr Duration kStreamDuration = seconds(5);

/// Returns true for the types of bodies that are of no use until they are complete.
bool is_document_type(std::string_view content_type) {
    constexpr std::array<std::string_view, 5> kDocuments{
        "application/json",
        "application/x-www-form-urlencoded",
        "application/xml",
        "multipart/form-data",
        "text/xml"
    };
    const std::string type = lower_case(content_type.substr(0, content_type.find_first_of("; ")));
    return std::ranges::find(kDocuments, type) != kDocuments.end();
}

/// HTTP/1.0 has no chunks, and WSGI tells applications to read as many bytes as the length says.
bool needs_body_length(const Head& response) {
    const std::string server = lower_case(response.value("server"));
    return response.version < 11 || server.contains("wsgi") || server.contains("gunicorn") ||
           (server.contains("python") && !server.contains("aiohttp"));
}

}  // namespace

void Session::identify_server(const Head& response) {
    if (!std::exchange(up_->backend()->is_identified, true) && needs_body_length(response)) {
        worker_.shared().note_needs_length(view_->entry.owner);
    }
}

bool Session::should_buffer_body() const {
    return request_.head().body == BodyKind::Chunked && !is_grpc_ &&
           (options() == nullptr || options()->buffer_requests.value_or(true));
}

void Session::begin_buffering() {
    const Head& head = request_.head();
    Shared& shared = worker_.shared();
    spool_ = std::make_unique<BodySpool>(shared.options.spool_directory, shared.spooled_bytes);
    needs_length_ = (options() != nullptr && options()->buffer_requests.value_or(false)) ||
                    shared.needs_length(view_->entry.owner);
    const bool may_be_stream = !needs_length_ && !is_document_type(head.value("content-type"));
    const Instant reached = io::now();
    stream_after_ = may_be_stream ? reached + kStreamDuration : Instant::max();
    extend_buffering(reached);
    if (lower_case(head.value("expect")) == "100-continue") {
        client_.write("HTTP/1.1 100 Continue\r\n\r\n");
    }
    stage_ = Stage::Buffering;
    again_ = true;
}

void Session::extend_buffering(Instant reached) {
    deadline_ = stream_after_ == Instant::max() ? reached + worker_.limits().body_timeout
                                                : std::min(stream_after_, reached + kStreamPause);
}

void Session::buffer_body() {
    while (bytes_since_yield_ < kBytesBeforeYield && has_input()) {
        chunks_.clear();
        const auto used = request_.read_chunks(in_, MessageReader::Framing::Plain, chunks_);
        if (!used) {
            reject(400, "invalid request body: " + used.error().message);
            return;
        }
        if (!check_body_size(request_.chunk_bytes())) {
            return;
        }
        in_.erase(0, *used);
        needs_more_ = !request_.has_all_chunks();
        const bool has_room = spool_->append(chunks_);
        if (!has_room && needs_more_ && needs_length_) {
            reject(
                413,
                "the load balancer has no room for a body of this size without a length: send "
                "Content-Length"
            );
            return;
        }
        if (!has_room || !needs_more_) {
            forward_buffered();
            return;
        }
        extend_buffering(io::now());
    }
}

void Session::end_buffering() {
    if (stream_after_ == Instant::max()) {
        reject(408, "timed out waiting for the complete request");
    } else {
        forward_buffered();
    }
}

void Session::forward_buffered() {
    Head head = request_.head();
    head.set("Expect", "");
    // Only chunks can carry trailers.
    is_spool_chunked_ =
        !request_.has_all_chunks() || (!needs_length_ && !request_.trailers().fields.empty());
    if (!is_spool_chunked_) {
        head.body = BodyKind::Length;
        head.length = spool_->size();
        head.set("Trailer", "");
    }
    sent_.clear();
    write_request(head, to_, caller_, view_->entry.route.strip, sent_);
    is_kept_ = true;
    times_sent_ = 0;
    give_up_ = io::now() + worker_.limits().instance_wait;
    // The instances may have changed during a long upload.
    refresh_view();
    choose_instance();
}

bool Session::forward_spooled_chunk() {
    const auto bytes = spool_->read(worker_.scratch());
    if (!bytes) {
        close();
        return false;
    }
    bytes_since_yield_ += bytes->size();
    chunks_.clear();
    if (!is_spool_chunked_) {
        chunks_ = *bytes;
    } else if (!bytes->empty()) {
        append_chunk(chunks_, *bytes);
    }
    if (spool_->is_read()) {
        spool_.reset();
        has_body_done_ = request_.has_all_chunks();
        if (has_body_done_ && is_spool_chunked_) {
            append_last_chunk(chunks_, request_.trailers());
        }
    }
    send_request_bytes(chunks_);
    return true;
}

}  // namespace nl::balancer
