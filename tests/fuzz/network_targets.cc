// Fuzz targets for the bytes that arrive on sockets.

#include "balancer/forwarding.h"
#include "balancer/message.h"
#include "base/check.h"
#include "dns/zone.h"
#include "io/http/byte_range.h"
#include "io/http/server.h"
#include "io/http/websocket_frames.h"
#include "io/peer/frames.h"
#include "io/session/session_frames.h"
#include "policy/external_jwt.h"
#include "policy/identity.h"
#include "tests/fuzz/target.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

namespace nl::fuzz {
namespace {

constexpr std::size_t kFuzzMessageBytesMax = 2048;

/// Sends `input` to a loopback port, and reads until the server closes the connection.
void send_and_drain(const std::string& address, std::string_view input) {
    const auto port = static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
    const sockaddr_in to{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
    NL_ASSERT(::connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0);
    ::send(fd, input.data(), input.size(), MSG_NOSIGNAL);
    ::shutdown(fd, SHUT_WR);
    std::array<char, 4096> discarded{};
    while (::recv(fd, discarded.data(), discarded.size(), 0) > 0) {
    }
    ::close(fd);
}

void echo_request(request::Request request, const std::shared_ptr<io::http::Responder>& responder) {
    for (const auto& [name, value] : request.headers) {
        const io::http::ByteRange range = io::http::byte_range(value, 100);
        NL_ASSERT(range.first >= 0 && range.first + range.count <= 100);
    }
    if (responder->wants_upgrade()) {
        responder->upgrade(
            {[responder](Bytes message) { responder->send_text(std::move(message)); },
             [](std::uint16_t, const std::string&) {}}
        );
        return;
    }
    request::Response response;
    response.body = std::move(request.body);
    responder->respond(std::move(response));
}

void http_server(std::string_view input) {
    // The server is never destroyed. Its thread would exit after OpenSSL's cleanup, and appear to
    // leak.
    static const auto* server =
        io::http::HttpServer::start({.addresses = {"127.0.0.1:0"}, .threads = 1}, echo_request)
            .value()
            .release();
    send_and_drain(server->addresses().front(), input);
}

void http_proxy(std::string_view input) {
    using Reader = balancer::MessageReader;
    const bool is_response = input.starts_with("HTTP/");
    const auto side = is_response ? Reader::Side::Responses : Reader::Side::Requests;
    Reader reader(side, kFuzzMessageBytesMax);
    reader.begin();
    std::string normalized(input);
    if (balancer::normalize_response_head(normalized, kFuzzMessageBytesMax)) {
        input = normalized;
    }
    const auto used = reader.read_head(input);
    if (!used || !reader.has_head()) {
        return;
    }
    const balancer::Head& head = reader.head();
    std::string forwarded;
    if (is_response) {
        balancer::write_response(head, {.body = head.body, .keep_alive = true}, forwarded);
    } else if (const auto destination = balancer::destination_of(head)) {
        balancer::write_request(head, *destination, {.address = "192.0.2.1"}, "", forwarded);
        // If the upstream found another end of the body, a client could smuggle a request.
        Reader upstream(side, 8 * kFuzzMessageBytesMax);
        upstream.begin();
        NL_ASSERT(upstream.read_head(forwarded) == forwarded.size());
        NL_ASSERT(upstream.head().body == head.body && upstream.head().length == head.length);
    }
    if (head.body != balancer::BodyKind::Chunked) {
        return;
    }
    // One byte at a time, so that the parser has to resume at every position.
    std::string pending;
    for (const char byte : input.substr(*used)) {
        pending += byte;
        const auto consumed = reader.read_chunks(pending, Reader::Framing::Chunks, forwarded);
        if (!consumed || reader.has_all_chunks()) {
            return;
        }
        pending.erase(0, *consumed);
    }
}

void websocket_frames(std::string_view input) {
    for (const auto side : {io::http::Side::Server, io::http::Side::Client}) {
        const auto frames = io::http::FrameReader(side, kFuzzMessageBytesMax).feed(input);
        if (!frames) {
            continue;
        }
        // The result must not depend on where the network splits the bytes.
        io::http::FrameReader reader(side, kFuzzMessageBytesMax);
        const auto first = reader.feed(input.substr(0, input.size() / 2));
        const auto second = reader.feed(input.substr(input.size() / 2));
        NL_ASSERT(first && second && first->size() + second->size() == frames->size());
        for (const auto& frame : *frames) {
            std::ignore = io::http::decode_close(frame.payload);
        }
    }
}

void dns_message(std::string_view input) {
    std::ignore = dns::read_records(input, dns::Type::A);
    std::ignore = dns::answers(input, dns::make_query("example.org", dns::Type::A));
    dns::Query query;
    if (dns::read_query(input, query) != dns::ReadOutcome::Question) {
        return;
    }
    dns::Zone zone({.domains = {"nomad", "consul"}});
    zone.set_state(dns::Zone::State::Current);
    for (const auto& [name, address] : {std::pair{"web", "192.0.2.1"}, {"db", "example.org"}}) {
        model::ServiceRegistration instance;
        instance.address = address;
        instance.tags = {"v1"};
        zone.set("default", name, 1, {instance});
    }
    Rng rng(1);
    BytesView reply;
    if (zone.answer(query, {}, query.udp_limit(), rng, reply) == dns::Zone::Outcome::Alias) {
        reply = zone.finish_alias(query, {}, query.udp_limit(), zone.alias(), input);
    }
    NL_ASSERT(reply.size() <= query.udp_limit());
    std::ignore = zone.reverse(query, {}, query.udp_limit());
}

void peer_frames(std::string_view input) {
    io::peer::FrameReader reader;
    std::vector<io::peer::PeerFrame> frames;
    if (reader.feed(input.substr(0, input.size() / 2), frames)) {
        std::ignore = reader.feed(input.substr(input.size() / 2), frames);
    }
    for (io::peer::PeerFrame& frame : frames) {
        std::ignore = io::peer::decode_hello(frame.head);
        std::ignore = io::peer::decode_call(frame.head);
        std::ignore = io::peer::decode_response_head(frame.head);
        std::ignore = io::peer::decode_end_head(frame.head);
        std::ignore = io::read_in_session(std::move(frame));
    }
}

void json_web_token(std::string_view input) {
    // The fuzzer cannot guess base64, so the input also serves as the decoded header and claims.
    const std::string encoded = fmt::format("{0}.{0}.{0}", base64url_encode(input));
    const auto keys = policy::read_key_set(input);
    for (const std::string_view text : {input, std::string_view(encoded)}) {
        NL_ASSERT(!policy::verify_identity(text, [](auto) { return std::nullopt; }, {}));
        if (const auto token = policy::parse_external_jwt(text)) {
            const std::vector<std::string> allowed{token->algorithm};
            NL_ASSERT(!keys || !policy::check_signature(*token, *keys, allowed));
            std::ignore = policy::check_times(*token, {hours(1), hours(1), hours(1)}, {});
            std::ignore = policy::check_audience(*token, allowed);
            std::ignore = policy::check_id_token(*token, {"i", "c", "n", "a", "c"});
        }
    }
}

}  // namespace

std::span<const Target> network_targets() {
    static constexpr Target kTargets[] = {
        {"http-server", http_server},
        {"http-proxy", http_proxy},
        {"http-2", http2_frames},
        {"websocket", websocket_frames},
        {"dns", dns_message},
        {"frames", peer_frames},
        {"jwt", json_web_token},
    };
    return kTargets;
}

}  // namespace nl::fuzz
