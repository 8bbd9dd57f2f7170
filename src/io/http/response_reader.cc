#include "io/http/response_reader.h"

#include <boost/beast/http/basic_parser.hpp>

#include <cstdint>

namespace nl::io::http {

// Beast's message parser would reserve whatever Content-Length announces, and throw on a very long
// trailer. This one stores only the status and the latest part of the body.
struct ResponseReader::StreamParser final : boost::beast::http::basic_parser<false> {
    using Code = boost::beast::error_code;
    using Text = boost::beast::string_view;

    void on_response_impl(int code, Text, int, Code&) override { status = code; }
    std::size_t on_body_impl(Text bytes, Code&) override {
        body.append(bytes.data(), bytes.size());
        return bytes.size();
    }
    std::size_t on_chunk_body_impl(std::uint64_t, Text bytes, Code& code) override {
        return on_body_impl(bytes, code);
    }
    void on_chunk_header_impl(std::uint64_t, Text, Code&) override {}
    void on_header_impl(Code&) override {}
    void on_request_impl(boost::beast::http::verb, Text, Text, int, Code&) override {}
    void on_field_impl(boost::beast::http::field, Text, Text, Code&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>&, Code&) override {}
    void on_finish_impl(Code&) override {}

    int status{};
    std::string body;
};

ResponseReader::ResponseReader(Source source) : source_(std::move(source)) {}
ResponseReader::~ResponseReader() = default;

Result<void> ResponseReader::advance() {
    using ParseError = boost::beast::http::error;
    StreamParser::Code code = ParseError::need_more;
    if (!buffer_.empty()) {
        const boost::asio::const_buffer input(buffer_.data(), buffer_.size());
        buffer_.erase(0, parser_->put(input, code));
    }
    // The caller gets what has arrived before the source is asked for more, which may block.
    if (!code || (code == ParseError::need_more && !parser_->body.empty())) {
        return {};
    }
    if (code == ParseError::header_limit || buffer_.size() > kMaxHeadSize) {
        return fail(ErrorCode::TooLarge, "the HTTP response header exceeds {} bytes", kMaxHeadSize);
    }
    if (code != ParseError::need_more) {
        return fail(ErrorCode::Unavailable, "invalid HTTP response: {}", code.message());
    }
    NL_TRY(const bool more, source_(buffer_));
    if (more) {
        return {};
    }
    if (!parser_->is_header_done() || !parser_->need_eof()) {
        return fail(
            ErrorCode::Unavailable, "the connection closed before the HTTP response was complete"
        );
    }
    code = {};
    parser_->put_eof(code);
    return {};
}

Result<int> ResponseReader::read_head() {
    constexpr int kMaxInterimResponses = 16;
    for (int i = 0; i <= kMaxInterimResponses; ++i) {
        parser_ = std::make_unique<StreamParser>();
        parser_->header_limit(kMaxHeadSize);
        parser_->body_limit(boost::none);
        while (!parser_->is_header_done()) {
            NL_TRY_VOID(advance());
        }
        if (parser_->status / 100 != 1 || parser_->status == 101) {
            return parser_->status;
        }
    }
    return fail(
        ErrorCode::Unavailable, "received more than {} interim HTTP responses", kMaxInterimResponses
    );
}

Result<void> ResponseReader::read_body(const std::function<bool(std::string_view)>& on_data) {
    // Docker sends each line of a log as a chunk, and its reader saves a position after each call.
    parser_->eager(true);
    while (!parser_->is_done()) {
        parser_->body.clear();
        const Result<void> advanced = advance();
        if (!parser_->body.empty() && !on_data(parser_->body)) {
            break;
        }
        NL_TRY_VOID(advanced);
    }
    return {};
}

}  // namespace nl::io::http
