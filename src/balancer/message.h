#pragma once
// Incrementally parses HTTP/1 heads and chunked bodies with Boost.Beast (RFC 9112). To prevent
// request smuggling, it also rejects ambiguous framing, such as two lengths or an encoding other
// than "chunked". Fixed-length bodies need no parser.

#include "base/error.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::balancer {

enum class FieldKind : unsigned char {
    Other,
    Host,
    ContentLength,
    /// Hop-by-hop headers, such as Keep-Alive, which are not forwarded.
    HopByHop,
    Connection,
    TransferEncoding,
    Upgrade,
    /// Other headers that describe the client, and alternative spellings of the ones below.
    Forwarded,
    ForwardedFor,
    ForwardedHost,
    ForwardedProto,
    ForwardedPrefix,
    /// Others that begin with "X-Forwarded-", such as X-Forwarded-Port.
    ForwardedOther,
};

enum class BodyKind : unsigned char { None, Length, Chunked, UntilClose };

/// A parsed message head. All spans refer to `text`.
struct Head {
    struct Span {
        std::uint32_t at{};
        std::uint32_t size{};
    };
    struct Field {
        FieldKind kind{};
        Span name;
        Span value;
    };

    std::string text;
    std::vector<Field> fields;
    /// 10 for HTTP/1.0, or 11 for HTTP/1.1.
    int version{};
    /// The HTTP method and request target. Set only for requests.
    Span method;
    Span target;
    /// The status code and reason phrase. Set only for responses.
    int status{};
    Span reason;

    BodyKind body{};
    std::uint64_t length{};
    /// True if the message permits reuse of the connection. False for a body delimited by close.
    bool keep_alive{};
    bool wants_upgrade{};

    std::string_view operator[](Span span) const {
        return std::string_view(text).substr(span.at, span.size);
    }
    /// Returns the value of the first header of this kind, or "".
    std::string_view value(FieldKind kind) const;
    std::string_view value(std::string_view name) const;
    /// Returns the values of all fields with this name, separated by commas.
    std::string joined(std::string_view name) const;
    /// Adds a header field. The arguments of add() and set() must not point into this head.
    void add(std::string_view name, std::string_view content);
    /// Replaces all fields with this name. An empty value removes them.
    void set(std::string_view name, std::string_view content);
};

class MessageReader {
public:
    enum class Side : unsigned char { Requests, Responses };

    /// Heads larger than `head_bytes_max` fail with TooLarge.
    MessageReader(Side side, std::size_t head_bytes_max);
    ~MessageReader();
    MessageReader(const MessageReader&) = delete;
    MessageReader& operator=(const MessageReader&) = delete;

    /// Resets the reader for a new message. Set `without_body` for a response to HEAD.
    void begin(bool without_body = false);
    /// Parses a prefix of `bytes` and returns its length. Pass the remainder again with more data.
    /// Errors: InvalidArgument, TooLarge.
    Result<std::size_t> read_head(std::string_view bytes);
    bool has_head() const { return has_head_; }
    const Head& head() const { return head_; }

    enum class Framing : unsigned char { Chunks, Plain };
    /// Like read_head, but for a chunked body. Appends the content to `out` with the given framing.
    Result<std::size_t> read_chunks(std::string_view bytes, Framing framing, std::string& out);
    bool has_all_chunks() const;
    /// Returns the decoded size of the chunks so far.
    std::uint64_t chunk_bytes() const;
    const Head& trailers() const;

private:
    class Parser;
    template <bool kRequests>
    class ParserOf;

    Result<void> finish_head();

    Side side_;
    std::size_t head_bytes_max_;
    Head head_;
    bool has_head_{false};
    std::unique_ptr<Parser> parser_;
};

/// Appends one chunk, or the terminating chunk if `data` is empty.
void append_chunk(std::string& out, std::string_view data);
void append_last_chunk(std::string& out, const Head& trailers);
void append_field(std::string& out, std::string_view name, std::string_view value);

/// Repairs bare line feeds, and a status line that ends after its code, in the response head at the
/// start of `bytes` (RFC 9112 2.2, 4). Returns false if more bytes are needed.
bool normalize_response_head(std::string& bytes, std::size_t head_bytes_max);

}  // namespace nl::balancer
