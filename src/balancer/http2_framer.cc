#include "balancer/http2_framer.h"

#include "base/check.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>

namespace nl::balancer {
namespace {

constexpr std::size_t kFrameHeaderBytes = 9;
/// It is renewed when half is used, and must not slow down a stream with the largest window.
constexpr std::int32_t kConnectionWindowBytes = 2 * Http2Window::kConnectionGrowthMax;

std::string_view as_chars(const std::uint8_t* data, std::size_t size) {
    return {reinterpret_cast<const char*>(data), size};
}

bool carries_message(const nghttp2_frame& frame) {
    return frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA;
}

bool has_end_flag(const nghttp2_frame& frame) {
    return (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

}  // namespace

struct Http2Framer::Callbacks {
    static Http2Framer& framer(void* self) { return *static_cast<Http2Framer*>(self); }

    /// Stream IDs must increase (RFC 9113 5.1.1), but nghttp2 ignores a request with a lower one.
    static int begin_frame(nghttp2_session*, const nghttp2_frame_hd* frame, void* self) {
        Http2Framer& owner = framer(self);
        if (frame->type != NGHTTP2_HEADERS || owner.role_ != Http2Role::Server) {
            return 0;
        }
        if (frame->stream_id > owner.highest_id_) {
            owner.previous_id_ = std::exchange(owner.highest_id_, frame->stream_id);
        } else if (frame->stream_id > owner.previous_id_ && frame->stream_id < owner.highest_id_) {
            // Terminating the session here would leave nghttp2 in the middle of this frame.
            return NGHTTP2_ERR_CALLBACK_FAILURE;
        }
        return 0;
    }

    static int begin_headers(nghttp2_session*, const nghttp2_frame* frame, void* self) {
        if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
            framer(self).add_stream(frame->hd.stream_id);
        }
        return 0;
    }

    static int header(
        nghttp2_session*,
        const nghttp2_frame* frame,
        const std::uint8_t* name,
        std::size_t name_size,
        const std::uint8_t* value,
        std::size_t value_size,
        std::uint8_t,
        void* self
    ) {
        const auto stream = framer(self).find(frame->hd.stream_id);
        if (stream && frame->hd.type == NGHTTP2_HEADERS) {
            stream->on_header(as_chars(name, name_size), as_chars(value, value_size));
        }
        return 0;
    }

    static int data(
        nghttp2_session* session,
        std::uint8_t,
        std::int32_t id,
        const std::uint8_t* bytes,
        std::size_t size,
        void* self
    ) {
        // Only streams apply backpressure, so that a slow instance does not block other requests.
        nghttp2_session_consume_connection(session, size);
        if (const auto stream = framer(self).find(id)) {
            stream->on_data(as_chars(bytes, size));
            framer(self).notify(stream);
        }
        return 0;
    }

    static int frame_received(nghttp2_session*, const nghttp2_frame* frame, void* self) {
        if (carries_message(*frame)) {
            framer(self).on_frame(
                frame->hd.stream_id, frame->hd.type == NGHTTP2_HEADERS, has_end_flag(*frame)
            );
        }
        return 0;
    }

    static int frame_sent(nghttp2_session*, const nghttp2_frame* frame, void* self) {
        const auto stream = framer(self).find(frame->hd.stream_id);
        if (stream && carries_message(*frame)) {
            stream->has_sent_all_ = has_end_flag(*frame);
            framer(self).notify(stream);
        }
        return 0;
    }

    static int send_data(
        nghttp2_session*,
        nghttp2_frame*,
        const std::uint8_t* frame_header,
        std::size_t size,
        nghttp2_data_source* source,
        void* self
    ) {
        std::string& out = *framer(self).output_;
        out += as_chars(frame_header, kFrameHeaderBytes);
        static_cast<Http2Stream*>(source->ptr)->take_data(size, out);
        return out.size() < framer(self).output_limit_ ? 0 : int{NGHTTP2_ERR_PAUSE};
    }

    static int closed(nghttp2_session*, std::int32_t id, std::uint32_t, void* self) {
        framer(self).on_close(id);
        return 0;
    }

    static nghttp2_session* create_session(Http2Framer& self) {
        nghttp2_session_callbacks* callbacks = nullptr;
        nghttp2_option* option = nullptr;
        NL_ASSERT(
            nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0
        );
        nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, begin_frame);
        nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, begin_headers);
        nghttp2_session_callbacks_set_on_header_callback(callbacks, header);
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, data);
        nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, frame_received);
        nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, frame_sent);
        nghttp2_session_callbacks_set_send_data_callback(callbacks, send_data);
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, closed);
        nghttp2_option_set_no_auto_window_update(option, 1);
        // The HTTP/1 parser has already limited the size of outgoing heads.
        nghttp2_option_set_max_send_header_block_length(option, SIZE_MAX);
        nghttp2_session* session = nullptr;
        const auto create = self.role_ == Http2Role::Server ? nghttp2_session_server_new2
                                                            : nghttp2_session_client_new2;
        NL_ASSERT(create(&session, callbacks, &self, option) == 0);
        nghttp2_option_del(option);
        nghttp2_session_callbacks_del(callbacks);
        return session;
    }
};

Http2Framer::Http2Framer(Http2Role role, std::size_t head_bytes_max)
    : role_(role),
      head_bytes_max_(head_bytes_max),
      session_(Callbacks::create_session(*this)),
      window_growth_(role == Http2Role::Server ? std::make_shared<std::size_t>() : nullptr) {
    const std::array<nghttp2_settings_entry, 2> settings{
        nghttp2_settings_entry{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, Http2Window::kInitialBytes},
        role == Http2Role::Server
            ? nghttp2_settings_entry{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kStreamsMax}
            : nghttp2_settings_entry{NGHTTP2_SETTINGS_ENABLE_PUSH, 0}
    };
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes);
}

Http2Framer::~Http2Framer() {
    close_streams();
    nghttp2_session_del(session_);
}

void Http2Framer::close_streams() {
    has_failed_ = true;
    for (const auto& [id, stream] : streams_) {
        stream->session_ = nullptr;
    }
}

void Http2Framer::receive(std::string_view bytes) {
    const auto* data = reinterpret_cast<const std::uint8_t*>(bytes.data());
    if (!has_failed_ && nghttp2_session_mem_recv(session_, data, bytes.size()) < 0) {
        close_streams();
    }
}

void Http2Framer::send(std::string& out, std::size_t limit) {
    output_ = &out;
    output_limit_ = limit;
    while (!has_failed_ && out.size() < limit) {
        const std::uint8_t* data = nullptr;
        const ssize_t size = nghttp2_session_mem_send(session_, &data);
        if (size < 0) {
            close_streams();
        }
        if (size <= 0) {
            break;
        }
        out += as_chars(data, static_cast<std::size_t>(size));
    }
    output_ = nullptr;
}

bool Http2Framer::is_finished() const {
    return has_failed_ ||
           (nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0);
}

std::shared_ptr<Http2Stream> Http2Framer::add_stream(std::int32_t id) {
    return streams_[id] =
               std::make_shared<Http2Stream>(session_, role_, id, head_bytes_max_, window_growth_);
}

std::shared_ptr<Http2Stream> Http2Framer::find(std::int32_t id) const {
    const auto found = streams_.find(id);
    return found == streams_.end() ? nullptr : found->second;
}

void Http2Framer::notify(const std::shared_ptr<Http2Stream>& stream) {
    if (role_ == Http2Role::Server &&
        (events_.changed.empty() || events_.changed.back() != stream)) {
        events_.changed.push_back(stream);
    }
}

void Http2Framer::on_frame(std::int32_t id, bool is_headers, bool ends_stream) {
    const auto stream = find(id);
    if (!stream) {
        return;
    }
    const bool is_request = role_ == Http2Role::Server && is_headers && !stream->has_received_head_;
    if (is_headers && !stream->on_headers_end(ends_stream)) {
        if (is_request) {
            reject_large_head(*stream);
        } else {
            stream->abandon();
        }
        return;
    }
    if (ends_stream) {
        stream->on_end();
    }
    if (!is_request) {
        notify(stream);
    } else if (is_going_away_) {
        refuse(*stream);
    } else {
        events_.opened.push_back(stream);
    }
}

void Http2Framer::reject_large_head(Http2Stream& stream) {
    std::string_view response = "HTTP/1.1 431 \r\nContent-Length: 0\r\n\r\n";
    stream.translate(response);
    // Nothing reads the request's body, so it must not be buffered.
    streams_.erase(stream.id());
}

void Http2Framer::on_close(std::int32_t id) {
    const auto stream = find(id);
    if (!stream) {
        return;
    }
    stream->session_ = nullptr;
    notify(stream);
    streams_.erase(id);
    resets_ = stream->has_sent_all_ ? std::max(resets_ - 1, 0) : resets_ + 1;
    if (resets_ >= kResetsMax) {
        go_away(NGHTTP2_ENHANCE_YOUR_CALM);
    }
}

bool Http2Framer::can_open_stream() const {
    return !has_failed_ && nghttp2_session_check_request_allowed(session_) != 0;
}

std::shared_ptr<Http2Stream> Http2Framer::open_stream() {
    return add_stream(static_cast<std::int32_t>(nghttp2_session_get_next_stream_id(session_)));
}

void Http2Framer::refuse(const Http2Stream& stream) {
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id(), NGHTTP2_REFUSED_STREAM);
}

void Http2Framer::announce_shutdown() {
    nghttp2_submit_shutdown_notice(session_);
}

void Http2Framer::shut_down() {
    go_away(NGHTTP2_NO_ERROR);
}

void Http2Framer::go_away(std::uint32_t code) {
    if (!std::exchange(is_going_away_, true)) {
        const std::int32_t last = nghttp2_session_get_last_proc_stream_id(session_);
        nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, last, code, nullptr, 0);
    }
}

}  // namespace nl::balancer
