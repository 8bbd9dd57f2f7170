#pragma once
// Reads one HTTP/1 response with Beast's parser, for callers that manage their own connection.

#include "base/error.h"

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace nl::io::http {

/// Reads one HTTP/1 response from a byte source. Errors: Unavailable for a malformed or truncated
/// response, TooLarge, and those of the source.
class ResponseReader {
public:
    /// Limits the response header, and also a chunk header or trailer that is still incomplete.
    static constexpr std::size_t kMaxHeadSize = 65536;
    /// Waits for more bytes and appends them. Returns false at the end of the stream.
    using Source = std::function<Result<bool>(std::string& buffer)>;

    explicit ResponseReader(Source source);
    ~ResponseReader();

    /// Reads the header and returns the status. Skips interim responses other than 101.
    Result<int> read_head();
    /// Passes the decoded body to `on_data` as it arrives, until the body ends or `on_data` returns
    /// false. Chunks that arrive together are joined. Call it only after read_head has succeeded.
    Result<void> read_body(const std::function<bool(std::string_view)>& on_data);
    /// Returns the bytes that were received but not parsed, such as those after an upgrade.
    std::string take_unparsed() { return std::exchange(buffer_, {}); }

private:
    struct StreamParser;
    Result<void> advance();

    Source source_;
    std::string buffer_;
    std::unique_ptr<StreamParser> parser_;
};

}  // namespace nl::io::http
