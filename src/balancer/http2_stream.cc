#include "balancer/http2_stream.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::balancer {
namespace {

/// Outgoing heads have already passed the configured limit, and have grown by our own headers.
constexpr std::size_t kOutgoingHeadBytesMax = std::size_t{4} << 20;
/// With its header, a frame of this size fills one TLS record.
constexpr std::size_t kDataFrameBytes = (std::size_t{16} << 10) - 9;

/// nghttp2 copies both strings, and converts the name to lower case.
nghttp2_nv name_value(std::string_view name, std::string_view value) {
    const auto bytes = [](std::string_view text) {
        return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data())
        );  // NOLINT: only read
    };
    return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

void append_end_to_end_fields(const Head& head, std::vector<nghttp2_nv>& out) {
    // HTTP/2 clients reject a length in a response that cannot have content (RFC 9110 8.6).
    const bool may_have_length = head.status != 204 && head.status / 100 != 1;
    for (const Head::Field& field : head.fields) {
        if (field.kind == FieldKind::Other ||
            (field.kind == FieldKind::ContentLength && may_have_length) ||
            field.kind >= FieldKind::Forwarded) {
            out.push_back(name_value(head[field.name], head[field.value]));
        }
    }
}

}  // namespace

Http2Stream::Http2Stream(
    nghttp2_session* session,
    Http2Role role,
    std::int32_t id,
    std::size_t head_bytes_max,
    std::shared_ptr<std::size_t> window_growth
)
    : session_(session),
      role_(role),
      id_(id),
      head_bytes_max_(head_bytes_max),
      window_(std::move(window_growth)),
      output_(
          role == Http2Role::Server ? MessageReader::Side::Responses
                                    : MessageReader::Side::Requests,
          kOutgoingHeadBytesMax
      ) {}

// nghttp2 has already rejected line breaks, connection headers and misplaced pseudo-headers.
void Http2Stream::on_header(std::string_view name, std::string_view value) {
    header_bytes_ += name.size() + value.size();
    if (header_bytes_ > head_bytes_max_) {
        return;
    }
    if (name == ":method") {
        method_ = value;
    } else if (name == ":path") {
        path_ = value;
    } else if (name == ":status") {
        status_ = value;
    } else if (name == ":authority" || name == "host") {
        if (authority_.empty()) {
            authority_ = value;
        }
    } else if (name == "cookie") {
        cookies_.append(cookies_.empty() ? "" : "; ").append(value);
    } else if (name == "content-length") {
        // Responses are always chunked, because gRPC needs their trailers.
        if (role_ == Http2Role::Server && !has_received_head_) {
            has_length_ = true;
            append_field(fields_, name, value);
        }
    } else if (!name.starts_with(':')) {
        append_field(fields_, name, value);
    }
}

void Http2Stream::write_start_line() {
    if (role_ == Http2Role::Client) {
        input_.append("HTTP/1.1 ").append(status_).append(" \r\n");
        return;
    }
    input_.append(method_).append(" ").append(path_).append(" HTTP/1.1\r\n");
    append_field(input_, "Host", authority_);
    output_.begin(method_ == "HEAD");
}

bool Http2Stream::on_headers_end(bool ends_stream) {
    if (header_bytes_ > head_bytes_max_) {
        return false;
    }
    if (has_received_head_) {
        // These are trailers, which on_end() writes.
        return true;
    }
    write_start_line();
    input_ += std::exchange(fields_, {});
    if (!cookies_.empty()) {
        append_field(input_, "Cookie", std::exchange(cookies_, {}));
    }
    has_received_head_ = !status_.starts_with('1');
    if (has_received_head_ && !has_length_) {
        has_length_ = ends_stream;
        if (!ends_stream) {
            append_field(input_, "Transfer-Encoding", "chunked");
        } else if (method_ != "GET" && method_ != "HEAD") {
            append_field(input_, "Content-Length", "0");
        }
    }
    input_ += "\r\n";
    return true;
}

void Http2Stream::on_data(std::string_view data) {
    unacknowledged_ += data.size();
    if (has_length_) {
        input_ += data;
    } else if (!data.empty()) {
        append_chunk(input_, data);
    }
}

void Http2Stream::on_end() {
    has_received_all_ = true;
    if (!has_length_) {
        input_.append("0\r\n").append(fields_).append("\r\n");
    }
}

io::peer::Stream::Moved Http2Stream::read(std::span<const iovec> into) {
    if (input_.empty()) {
        return {is_closed() ? io::peer::Stream::State::Over : io::peer::Stream::State::Waiting, 0};
    }
    std::size_t count = 0;
    for (const iovec& part : into) {
        count +=
            input_.copy(static_cast<char*>(part.iov_base), part.iov_len, input_offset_ + count);
    }
    input_offset_ += count;
    // Erasing after every read would move a large window's data again and again.
    if (input_offset_ >= input_.size() / 2) {
        input_.erase(0, std::exchange(input_offset_, 0));
    }
    acknowledge_input();
    return {io::peer::Stream::State::Going, count};
}

void Http2Stream::acknowledge_input() {
    // The backlog includes chunk framing, so this never gives too much credit.
    const std::size_t backlog = input_.size() - input_offset_;
    if (unacknowledged_ <= backlog || is_closed()) {
        return;
    }
    const std::size_t count = std::exchange(unacknowledged_, backlog) - backlog;
    nghttp2_session_consume_stream(session_, id_, count);
    if (!has_received_all_ && window_.note_forwarded(count, backlog)) {
        nghttp2_session_set_local_window_size(
            session_, NGHTTP2_FLAG_NONE, id_, static_cast<std::int32_t>(window_.size())
        );
    }
}

io::peer::Stream::Moved Http2Stream::write(std::span<const iovec> from) {
    if (is_closed()) {
        return {io::peer::Stream::State::Over, 0};
    }
    if (body_.size() - body_offset_ >= kUnsentBytesMax) {
        return {io::peer::Stream::State::Waiting, 0};
    }
    body_.erase(0, std::exchange(body_offset_, 0));
    std::size_t count = 0;
    for (const iovec& part : from) {
        std::string_view bytes(static_cast<const char*>(part.iov_base), part.iov_len);
        count += bytes.size();
        if (!unparsed_.empty()) {
            bytes = unparsed_.append(bytes);
        }
        if (!translate(bytes)) {
            return {io::peer::Stream::State::Over, 0};
        }
        unparsed_ = std::string(bytes);
    }
    if (count > 0) {
        nghttp2_session_resume_data(session_, id_);
    }
    return {io::peer::Stream::State::Going, count};
}

/// Consumes as much of `bytes` as can be parsed. Returns false on an error.
bool Http2Stream::translate(std::string_view& bytes) {
    while (!bytes.empty() && !is_output_complete_) {
        Result<std::size_t> used = 0U;
        if (!output_.has_head()) {
            used = output_.read_head(bytes);
            if (used && output_.has_head() && !submit_head(output_.head())) {
                return false;
            }
        } else if (output_.head().body == BodyKind::Chunked) {
            used = output_.read_chunks(bytes, MessageReader::Framing::Plain, body_);
            is_output_complete_ = output_.has_all_chunks();
        } else {
            used = std::min<std::uint64_t>(bytes.size(), body_left_);
            body_ += bytes.substr(0, *used);
            body_left_ -= *used;
            is_output_complete_ = body_left_ == 0;
        }
        if (!used || *used == 0) {
            return used.has_value();
        }
        bytes.remove_prefix(*used);
    }
    return true;
}

bool Http2Stream::submit_head(const Head& head) {
    const std::string status = std::to_string(head.status);
    std::vector<nghttp2_nv> fields;
    fields.reserve(head.fields.size() + 1);
    if (role_ == Http2Role::Server) {
        fields.push_back(name_value(":status", status));
    } else {
        fields.push_back(name_value(":method", head[head.method]));
        fields.push_back(name_value(":scheme", "http"));
        fields.push_back(name_value(":authority", head.value(FieldKind::Host)));
        fields.push_back(name_value(":path", head[head.target]));
        fields.push_back(name_value("te", "trailers"));
    }
    append_end_to_end_fields(head, fields);
    if (role_ == Http2Role::Server && head.status < 200) {
        const int result = nghttp2_submit_headers(
            session_, NGHTTP2_FLAG_NONE, id_, nullptr, fields.data(), fields.size(), nullptr
        );
        output_.begin(method_ == "HEAD");
        return result == 0;
    }
    body_left_ = head.length;
    is_output_complete_ = head.body == BodyKind::None;
    nghttp2_data_provider provider{};
    provider.source.ptr = this;
    provider.read_callback = [](nghttp2_session*,
                                std::int32_t,
                                std::uint8_t*,
                                std::size_t limit,
                                std::uint32_t* flags,
                                nghttp2_data_source* source,
                                void*) {
        return static_cast<Http2Stream*>(source->ptr)->next_data(limit, *flags);
    };
    const nghttp2_data_provider* body = is_output_complete_ ? nullptr : &provider;
    if (role_ == Http2Role::Server) {
        return nghttp2_submit_response(session_, id_, fields.data(), fields.size(), body) == 0;
    }
    return nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), body, nullptr) ==
           id_;
}

ssize_t Http2Stream::next_data(std::size_t limit, std::uint32_t& flags) {
    const std::size_t available = body_.size() - body_offset_;
    if (available == 0 && !is_output_complete_) {
        return NGHTTP2_ERR_DEFERRED;
    }
    const std::size_t count = std::min({available, limit, kDataFrameBytes});
    flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (is_output_complete_ && count == available) {
        flags |= NGHTTP2_DATA_FLAG_EOF;
        std::vector<nghttp2_nv> trailers;
        append_end_to_end_fields(output_.trailers(), trailers);
        if (!trailers.empty() &&
            nghttp2_submit_trailer(session_, id_, trailers.data(), trailers.size()) == 0) {
            flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        }
    }
    return static_cast<ssize_t>(count);
}

void Http2Stream::take_data(std::size_t count, std::string& out) {
    out.append(body_, body_offset_, count);
    body_offset_ += count;
}

void Http2Stream::abandon() {
    if (!is_closed()) {
        const auto code = has_sent_all_ ? NGHTTP2_NO_ERROR : NGHTTP2_INTERNAL_ERROR;
        nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id_, code);
    }
}

}  // namespace nl::balancer
