// Feeds frames to both roles of the load balancer's HTTP/2 translation.

#include "balancer/http2_framer.h"
#include "base/check.h"
#include "tests/fuzz/target.h"

#include <array>

namespace nl::fuzz {
namespace {

constexpr std::size_t kHttp2HeadBytesMax = 4096;

void write_http1(balancer::Http2Stream& stream, std::string message) {
    stream.write(std::array{iovec{message.data(), message.size()}});
}

/// A stream must never translate to more than one request, or a client could smuggle another.
void check_single_request(std::string_view text) {
    using Reader = balancer::MessageReader;
    Reader reader(Reader::Side::Requests, 8 * kHttp2HeadBytesMax);
    const auto used = reader.read_head(text);
    if (!used || !reader.has_head()) {
        return;
    }
    text.remove_prefix(*used);
    if (reader.head().body != balancer::BodyKind::Chunked) {
        NL_ASSERT(text.size() <= reader.head().length);
    } else if (std::string body;
               const auto end = reader.read_chunks(text, Reader::Framing::Plain, body)) {
        NL_ASSERT(!reader.has_all_chunks() || *end == text.size());
    }
}

void exchange_frames(balancer::Http2Framer& framer, std::string_view input) {
    // Short reads make frames arrive in parts, and interleave them with responses.
    constexpr std::size_t kReadBytes = 23;
    std::vector<std::shared_ptr<balancer::Http2Stream>> streams;
    for (std::size_t at = 0; at < input.size(); at += kReadBytes) {
        std::string frames;
        framer.send(frames, kHttp2HeadBytesMax);
        framer.receive(input.substr(at, kReadBytes));
        for (const auto& stream : framer.take_events().opened) {
            streams.push_back(stream);
            write_http1(
                *stream,
                "HTTP/1.1 103 \r\n\r\nHTTP/1.1 200 \r\nTransfer-Encoding: "
                "chunked\r\n\r\n2\r\nok\r\n0\r\nA: b\r\n\r\n"
            );
            if (stream->id() % 7 == 0) {
                stream->abandon();
            }
        }
    }
    for (const auto& stream : streams) {
        std::string text(input.size() + (8 * kHttp2HeadBytesMax), '\0');
        text.resize(stream->read(std::array{iovec{text.data(), text.size()}}).bytes);
        check_single_request(text);
    }
}

}  // namespace

void http2_frames(std::string_view input) {
    balancer::Http2Framer server(balancer::Http2Role::Server, kHttp2HeadBytesMax);
    server.receive("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    exchange_frames(server, input);

    balancer::Http2Framer client(balancer::Http2Role::Client, kHttp2HeadBytesMax);
    write_http1(*client.open_stream(), "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi");
    exchange_frames(client, input);
}

}  // namespace nl::fuzz
