#include "balancer/message.h"

#include "base/check.h"
#include "base/letters.h"

#include <boost/beast/http/basic_parser.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <optional>
#include <utility>

namespace nl::balancer {
namespace {

namespace http = boost::beast::http;
using BeastError = boost::beast::error_code;
using BeastView = boost::beast::string_view;

/// The last chunk in the form that ends a body.
constexpr std::string_view kLastChunk = "0\r\n\r\n";
/// One allocation for a typical head is cheaper than growing its buffers field by field.
constexpr std::size_t kTypicalHeadBytes = 500;
constexpr std::size_t kTypicalHeadFields = 16;

std::string_view view(BeastView text) {
    return {text.data(), text.size()};
}

bool is_same_name(std::string_view one, std::string_view other) {
    return std::ranges::equal(one, other, [](char a, char b) {
        return lower_case(a) == lower_case(b);
    });
}

bool is_chunked(std::string_view coding) {
    return lower_case(coding) == "chunked";
}

/// Programs behind CGI-like interfaces cannot tell "X_Forwarded_For" from "X-Forwarded-For".
FieldKind kind_by_name(std::string_view name) {
    if (name.empty() || !std::string_view("xXfFpP").contains(name.front())) {
        return FieldKind::Other;
    }
    std::string plain = lower_case(name);
    std::ranges::replace(plain, '_', '-');
    constexpr std::string_view kFamily = "x-forwarded-";
    if (plain.starts_with(kFamily) && !name.contains('_')) {
        const std::string_view what = std::string_view(plain).substr(kFamily.size());
        return what == "for"      ? FieldKind::ForwardedFor
               : what == "host"   ? FieldKind::ForwardedHost
               : what == "proto"  ? FieldKind::ForwardedProto
               : what == "prefix" ? FieldKind::ForwardedPrefix
                                  : FieldKind::ForwardedOther;
    }
    // "Proxy" would become HTTP_PROXY in the environment of CGI programs.
    return plain.starts_with(kFamily) || plain == "forwarded" || plain == "x-real-ip" ||
                   plain == "proxy"
               ? FieldKind::Forwarded
               : FieldKind::Other;
}

FieldKind kind_of(http::field known, std::string_view name) {
    if (known == http::field::host) {
        return FieldKind::Host;
    }
    if (known == http::field::content_length) {
        return FieldKind::ContentLength;
    }
    if (known == http::field::connection) {
        return FieldKind::Connection;
    }
    if (known == http::field::transfer_encoding) {
        return FieldKind::TransferEncoding;
    }
    if (known == http::field::upgrade) {
        return FieldKind::Upgrade;
    }
    if (known == http::field::keep_alive || known == http::field::proxy_connection ||
        known == http::field::te || known == http::field::http2_settings) {
        return FieldKind::HopByHop;
    }
    return kind_by_name(name);
}

}  // namespace

void append_chunk(std::string& out, std::string_view data) {
    if (data.empty()) {
        out += kLastChunk;
        return;
    }
    fmt::format_to(std::back_inserter(out), "{:x}\r\n", data.size());
    out += data;
    out += "\r\n";
}

void append_field(std::string& out, std::string_view name, std::string_view value) {
    out.reserve(kTypicalHeadBytes);
    out += name;
    out += ": ";
    out += value;
    out += "\r\n";
}

void append_last_chunk(std::string& out, const Head& trailers) {
    out += "0\r\n";
    for (const Head::Field& field : trailers.fields) {
        append_field(out, trailers[field.name], trailers[field.value]);
    }
    out += "\r\n";
}

bool normalize_response_head(std::string& bytes, std::size_t head_bytes_max) {
    constexpr std::string_view kProtocol = "HTTP/";
    constexpr std::size_t kStatusEnd = std::string_view("HTTP/1.1 200").size();
    if (!bytes.starts_with(kProtocol)) {
        return !kProtocol.starts_with(bytes);
    }
    if (bytes.size() > kStatusEnd && (bytes[kStatusEnd] == '\r' || bytes[kStatusEnd] == '\n')) {
        bytes.insert(kStatusEnd, 1, ' ');
    }
    for (std::size_t end = bytes.find('\n'); end < head_bytes_max;
         end = bytes.find('\n', end + 1)) {
        if (bytes[end - 1] != '\r') {
            bytes.insert(end++, 1, '\r');
        }
        if (bytes[end - 2] == '\n') {
            return true;
        }
    }
    // The parser reports a head that is too large.
    return bytes.size() > head_bytes_max;
}

std::string_view Head::value(std::string_view name) const {
    const auto found = std::ranges::find_if(fields, [&](const Field& field) {
        return is_same_name((*this)[field.name], name);
    });
    return found == fields.end() ? std::string_view() : (*this)[found->value];
}

std::string Head::joined(std::string_view name) const {
    std::string out;
    for (const Field& field : fields) {
        if (is_same_name((*this)[field.name], name)) {
            out.append(out.empty() ? "" : ",").append((*this)[field.value]);
        }
    }
    return out;
}

void Head::add(std::string_view name, std::string_view content) {
    const Span first{
        static_cast<std::uint32_t>(text.size()), static_cast<std::uint32_t>(name.size())
    };
    fields.push_back(
        {FieldKind::Other,
         first,
         {first.at + first.size, static_cast<std::uint32_t>(content.size())}}
    );
    text.append(name).append(content);
}

void Head::set(std::string_view name, std::string_view content) {
    std::erase_if(fields, [&](const Field& field) {
        return is_same_name((*this)[field.name], name);
    });
    if (!content.empty()) {
        add(name, content);
    }
}

std::string_view Head::value(FieldKind kind) const {
    const auto found = std::ranges::find(fields, kind, &Field::kind);
    return found == fields.end() ? std::string_view() : (*this)[found->value];
}

/// The common interface of the request and response parsers.
class MessageReader::Parser {
public:
    virtual ~Parser() = default;
    virtual void begin(bool without_body) = 0;
    virtual std::size_t put(std::string_view bytes, BeastError& error) = 0;
    virtual bool is_head_done() const = 0;
    virtual bool is_done() const = 0;
    virtual void finish(Head& head) const = 0;

    Framing framing{Framing::Chunks};
    std::string* out{nullptr};
    std::uint64_t chunk_bytes{0};
    Head trailers;
};

template <bool kRequests>
class MessageReader::ParserOf final : public Parser {
public:
    ParserOf(Head& head, std::size_t head_bytes_max) : head_(head), max_(head_bytes_max) {}

    void begin(bool without_body) override {
        parser_.emplace(*this);
        parser_->header_limit(static_cast<std::uint32_t>(max_));
        parser_->body_limit(boost::none);
        parser_->eager(false);
        parser_->skip(without_body);
    }
    std::size_t put(std::string_view bytes, BeastError& error) override {
        return parser_->put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
    }
    bool is_head_done() const override { return parser_->is_header_done(); }
    bool is_done() const override { return parser_->is_done(); }
    void finish(Head& head) const override {
        head.keep_alive = parser_->keep_alive();
        head.wants_upgrade = parser_->upgrade();
        head.length = parser_->content_length().value_or(0);
        head.body = parser_->is_done()    ? BodyKind::None
                    : parser_->chunked()  ? BodyKind::Chunked
                    : parser_->need_eof() ? BodyKind::UntilClose
                                          : BodyKind::Length;
    }

private:
    class Beast final : public http::basic_parser<kRequests> {
    public:
        explicit Beast(ParserOf& owner) : owner_(owner) {}

    private:
        void on_request_impl(
            http::verb /*verb*/,
            BeastView method,
            BeastView target,
            int version,
            BeastError& /*error*/
        ) override {
            owner_.head_.version = version;
            owner_.head_.method = owner_.keep(method);
            owner_.head_.target = owner_.keep(target);
        }
        void on_response_impl(
            int code, BeastView reason, int version, BeastError& /*error*/
        ) override {
            owner_.head_.version = version;
            owner_.head_.status = code;
            owner_.head_.reason = owner_.keep(reason);
        }
        void on_field_impl(http::field known, BeastView name, BeastView value, BeastError& error)
            override {
            if (owner_.out != nullptr) {
                // Trailers must not affect framing or routing (RFC 9110 6.5.1).
                if (kind_of(known, view(name)) == FieldKind::Other) {
                    owner_.trailers.add(view(name), view(value));
                }
                return;
            }
            if (owner_.head_.text.size() + name.size() + value.size() > owner_.max_) {
                error = http::error::header_limit;
                return;
            }
            const auto kept_name = owner_.keep(name);
            const auto kept_value = owner_.keep(value);
            owner_.head_.fields.push_back({kind_of(known, view(name)), kept_name, kept_value});
        }
        void on_header_impl(BeastError& /*error*/) override {}
        void on_body_init_impl(
            const boost::optional<std::uint64_t>& /*length*/, BeastError& /*error*/
        ) override {}
        std::size_t on_body_impl(BeastView body, BeastError& /*error*/) override {
            return body.size();
        }
        void on_chunk_header_impl(
            std::uint64_t /*size*/, BeastView /*extensions*/, BeastError& /*error*/
        ) override {}
        std::size_t on_chunk_body_impl(
            std::uint64_t /*left*/, BeastView body, BeastError& /*error*/
        ) override {
            owner_.chunk_bytes += body.size();
            if (!body.empty() && owner_.framing == Framing::Chunks) {
                append_chunk(*owner_.out, view(body));
            } else {
                owner_.out->append(body.data(), body.size());
            }
            return body.size();
        }
        void on_finish_impl(BeastError& /*error*/) override {}

        ParserOf& owner_;
    };

    Head::Span keep(BeastView text) {
        const Head::Span span{
            static_cast<std::uint32_t>(head_.text.size()), static_cast<std::uint32_t>(text.size())
        };
        head_.text.append(text.data(), text.size());
        return span;
    }

    Head& head_;
    std::size_t max_;
    std::optional<Beast> parser_;
};

MessageReader::MessageReader(Side side, std::size_t head_bytes_max)
    : side_(side), head_bytes_max_(head_bytes_max) {
    if (side == Side::Requests) {
        parser_ = std::make_unique<ParserOf<true>>(head_, head_bytes_max);
    } else {
        parser_ = std::make_unique<ParserOf<false>>(head_, head_bytes_max);
    }
    begin();
}

MessageReader::~MessageReader() = default;

void MessageReader::begin(bool without_body) {
    head_.text.clear();
    head_.fields.clear();
    head_.status = 0;
    has_head_ = false;
    parser_->out = nullptr;
    parser_->chunk_bytes = 0;
    parser_->trailers.text.clear();
    parser_->trailers.fields.clear();
    parser_->begin(without_body);
}

Result<std::size_t> MessageReader::read_head(std::string_view bytes) {
    NL_ASSERT(!has_head_);
    head_.text.reserve(kTypicalHeadBytes);
    head_.fields.reserve(kTypicalHeadFields);
    std::size_t used = 0;
    while (used < bytes.size() && !parser_->is_head_done()) {
        BeastError error;
        used += parser_->put(bytes.substr(used), error);
        if (error == http::error::need_more) {
            return used;
        }
        if (error == http::error::header_limit) {
            return fail(
                ErrorCode::TooLarge,
                "the HTTP headers exceed the limit of {} bytes",
                head_bytes_max_
            );
        }
        if (error) {
            return fail(ErrorCode::InvalidArgument, "{}", error.message());
        }
    }
    if (parser_->is_head_done()) {
        NL_TRY_VOID(finish_head());
    }
    return used;
}

Result<void> MessageReader::finish_head() {
    parser_->finish(head_);
    has_head_ = true;
    int hosts = 0;
    for (const Head::Field& field : head_.fields) {
        hosts += field.kind == FieldKind::Host ? 1 : 0;
        if (field.kind == FieldKind::TransferEncoding &&
            (head_.version < 11 || !is_chunked(head_[field.value]))) {
            return fail(
                ErrorCode::InvalidArgument, "only the transfer encoding \"chunked\" is supported"
            );
        }
    }
    if (side_ == Side::Requests && (hosts > 1 || (hosts == 0 && head_.version > 10))) {
        return fail(ErrorCode::InvalidArgument, "exactly one Host header is required");
    }
    return {};
}

Result<std::size_t> MessageReader::read_chunks(
    std::string_view bytes, Framing framing, std::string& out
) {
    NL_ASSERT(has_head_ && head_.body == BodyKind::Chunked);
    parser_->framing = framing;
    parser_->out = &out;
    std::size_t used = 0;
    while (used < bytes.size() && !parser_->is_done()) {
        BeastError error;
        used += parser_->put(bytes.substr(used), error);
        if (error == http::error::need_more) {
            break;
        }
        if (error) {
            return fail(ErrorCode::InvalidArgument, "{}", error.message());
        }
    }
    // Bound the length of chunk headers and trailers.
    if (bytes.size() - used > head_bytes_max_ && !parser_->is_done()) {
        return fail(
            ErrorCode::TooLarge,
            "a chunk header or trailer exceeds the limit of {} bytes",
            head_bytes_max_
        );
    }
    if (parser_->is_done() && framing == Framing::Chunks) {
        append_last_chunk(out, parser_->trailers);
    }
    return used;
}

std::uint64_t MessageReader::chunk_bytes() const {
    return parser_->chunk_bytes;
}

const Head& MessageReader::trailers() const {
    return parser_->trailers;
}

bool MessageReader::has_all_chunks() const {
    return parser_->is_done();
}

}  // namespace nl::balancer
