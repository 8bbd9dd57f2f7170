#include "io/peer/frames.h"

#include "base/check.h"
#include "request/remote_errors.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace nl::io::peer {

namespace {

/// Longer error messages are truncated.
constexpr std::size_t kErrorMessageBytesMax = 3 * 1024;

template <class T>
void put(std::string& out, T value) {
    for (std::size_t i = 0; i < sizeof value; ++i) {
        out.push_back(static_cast<char>(static_cast<std::uint64_t>(value) >> (8 * i)));
    }
}
template <class T>
T read_number(const char* at) {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < sizeof(T); ++i) {
        value |= std::uint64_t{static_cast<unsigned char>(at[i])} << (8 * i);
    }
    return static_cast<T>(value);
}
void put_text(std::string& out, std::string_view text) {
    put(out, static_cast<std::uint16_t>(text.size()));
    out.append(text);
}

/// Reads fields in order, ignoring trailing fields that later versions may add.
class HeadFields {
public:
    explicit HeadFields(BytesView head) : rest_(head) {}
    template <class T>
    T number() {
        const BytesView bytes = take(sizeof(T));
        return bytes.empty() ? T{} : read_number<T>(bytes.data());
    }
    std::string text() { return std::string(take(number<std::uint16_t>())); }
    /// Returns "" if the sender has left out this last field.
    std::string optional_text() { return rest_.empty() ? "" : text(); }
    template <class T>
    Result<T> done(T value) const {
        if (is_short_) {
            return fail(ErrorCode::Corruption, "received a truncated frame from the peer");
        }
        return value;
    }

private:
    BytesView take(std::size_t size) {
        if (size > rest_.size()) {
            is_short_ = true;
            return {};
        }
        const BytesView out = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return out;
    }

    BytesView rest_;
    bool is_short_{false};
};

}  // namespace

std::string preamble(Purpose purpose) {
    return std::string(kMagic) + static_cast<char>(purpose);
}

std::string encode_start(const PeerFrame& frame, std::size_t body_bytes, std::uint8_t flags) {
    NL_ASSERT(frame.head.size() <= kHeadBytesMax && body_bytes <= kBodyBytesMax);
    std::string out;
    out.reserve(kHeaderBytes + frame.head.size());
    put(out, static_cast<std::uint32_t>(body_bytes));
    put(out, static_cast<std::uint16_t>(frame.head.size()));
    put(out, static_cast<std::uint8_t>(frame.type));
    put(out, flags);
    put(out, frame.id);
    out += frame.head;
    return out;
}

Result<void> FrameReader::feed(BytesView bytes, std::vector<PeerFrame>& out) {
    while (!bytes.empty()) {
        if (header_have_ < kHeaderBytes) {
            const std::size_t part = std::min(kHeaderBytes - header_have_, bytes.size());
            std::memcpy(header_.data() + header_have_, bytes.data(), part);
            header_have_ += part;
            bytes.remove_prefix(part);
            if (header_have_ < kHeaderBytes) {
                return {};
            }
            NL_TRY_VOID(begin_frame());
        }
        const std::size_t head_part = std::min(head_want_ - frame_.head.size(), bytes.size());
        frame_.head.append(bytes.substr(0, head_part));
        bytes.remove_prefix(head_part);
        const std::size_t body_part = std::min(frame_.body.size() - body_have_, bytes.size());
        if (body_part > 0) {
            std::memcpy(frame_.body.data() + body_have_, bytes.data(), body_part);
            body_have_ += body_part;
            bytes.remove_prefix(body_part);
        }
        end_frame(out);
    }
    return {};
}

std::span<char> FrameReader::open_body() {
    if (header_have_ < kHeaderBytes || frame_.head.size() < head_want_) {
        return {};
    }
    return {frame_.body.data() + body_have_, frame_.body.size() - body_have_};
}

void FrameReader::body_filled(std::size_t bytes, std::vector<PeerFrame>& out) {
    NL_ASSERT(bytes <= open_body().size());
    body_have_ += bytes;
    end_frame(out);
}

Result<void> FrameReader::begin_frame() {
    const auto body = read_number<std::uint32_t>(header_.data());
    const auto head = read_number<std::uint16_t>(header_.data() + 4);
    const auto type = read_number<std::uint8_t>(header_.data() + 6);
    if (body > kBodyBytesMax || head > kHeadBytesMax || type == 0) {
        return fail(ErrorCode::Corruption, "received an invalid frame header from the peer");
    }
    frame_.type = static_cast<FrameType>(type);
    frame_.flags = read_number<std::uint8_t>(header_.data() + 7);
    frame_.id = read_number<std::uint64_t>(header_.data() + 8);
    head_want_ = head;
    frame_.head.reserve(head);
    // The memory is untouched until data arrives, so a false length costs nothing. GCC 12 passes
    // the closure a larger size than requested.
    frame_.body.resize_and_overwrite(body, [body](char*, std::size_t) { return body; });
    body_have_ = 0;
    return {};
}

void FrameReader::end_frame(std::vector<PeerFrame>& out) {
    if (frame_.head.size() < head_want_ || body_have_ < frame_.body.size()) {
        return;
    }
    out.push_back(std::exchange(frame_, {}));
    header_have_ = 0;
    head_want_ = 0;
    body_have_ = 0;
}

std::string encode_head(const Hello& hello) {
    std::string out;
    put(out, hello.version);
    put(out, hello.from);
    put(out, hello.channel);
    return out;
}
std::string encode_head(const CallHead& call) {
    std::string out;
    put_text(out, call.method);
    put_text(out, call.proof);
    return out;
}
std::string encode_head(const ResponseFrameHead& response) {
    std::string out;
    out.reserve(sizeof response.id + sizeof(std::uint16_t) + response.kind.size());
    put(out, response.id);
    put_text(out, response.kind);
    return out;
}
std::string encode_head(const EndHead& ending) {
    std::string out;
    if (ending.result) {
        put(out, std::uint8_t{0});
        return out;
    }
    const Error& error = ending.result.error();
    put(out, static_cast<std::uint8_t>(static_cast<unsigned>(error.code) + 1));
    put_text(out, std::string_view(error.message).substr(0, kErrorMessageBytesMax));
    if (const std::string reason = request::reason_name(error.reason); !reason.empty()) {
        put_text(out, reason);
    }
    return out;
}

Result<Hello> decode_hello(BytesView head) {
    HeadFields fields(head);
    Hello out;
    out.version = fields.number<std::uint32_t>();
    out.from = fields.number<std::uint64_t>();
    out.channel = fields.number<std::uint8_t>();
    return fields.done(out);
}
Result<CallHead> decode_call(BytesView head) {
    HeadFields fields(head);
    CallHead out;
    out.method = fields.text();
    out.proof = fields.text();
    return fields.done(std::move(out));
}
Result<ResponseFrameHead> decode_response_head(BytesView head) {
    HeadFields fields(head);
    ResponseFrameHead out;
    out.id = fields.number<std::uint64_t>();
    out.kind = fields.text();
    return fields.done(std::move(out));
}
Result<EndHead> decode_end_head(BytesView head) {
    HeadFields fields(head);
    const auto code = fields.number<std::uint8_t>();
    if (code == 0) {
        return fields.done(EndHead{});
    }
    std::string message = fields.text();
    Error error =
        request::received_error(ErrorCode::Internal, std::move(message), fields.optional_text());
    // A code that only a later version has is an internal error here.
    if (code - 1U <= static_cast<unsigned>(ErrorCode::Internal)) {
        error.code = static_cast<ErrorCode>(code - 1);
    }
    return fields.done(EndHead{std::unexpected(std::move(error))});
}

}  // namespace nl::io::peer
