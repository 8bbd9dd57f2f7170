#include "balancer/message.h"

#include "balancer/forwarding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::balancer {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr std::size_t kHeadMax = 4'096;

/// Feeds `text` in chunks of `step` bytes, and leaves the unconsumed part in `text`.
Result<void> read_head(MessageReader& reader, std::string& text, std::size_t step = 1'000'000) {
    std::string waiting;
    while (!reader.has_head()) {
        if (text.empty()) {
            return fail(ErrorCode::Unavailable, "it has no end");
        }
        waiting += text.substr(0, step);
        text.erase(0, step);
        NL_TRY(const std::size_t used, reader.read_head(waiting));
        waiting.erase(0, used);
    }
    text.insert(0, waiting);
    return {};
}

/// Returns the request as forwarded upstream, or "" if it is rejected.
std::string forwarded(
    std::string request, const Caller& from = {.address = "192.0.2.7"}, std::string_view strip = {}
) {
    MessageReader reader(MessageReader::Side::Requests, kHeadMax);
    if (!read_head(reader, request)) {
        return "";
    }
    const auto to = destination_of(reader.head());
    std::string out;
    if (to) {
        write_request(reader.head(), *to, from, strip, out);
    }
    return out;
}

TEST(ProxyMessage, ReadsHeadsCutAnywhere) {
    const std::string whole =
        "POST /a?b=c HTTP/1.1\r\nHost: Example.org:80\r\nContent-Length: 3\r\nX-Own: "
        "1\r\n\r\nabcGET";
    for (std::size_t step = 1; step < whole.size(); ++step) {
        MessageReader reader(MessageReader::Side::Requests, kHeadMax);
        std::string text = whole;
        ASSERT_TRUE(read_head(reader, text, step)) << step;
        const Head& head = reader.head();
        EXPECT_EQ(head[head.method], "POST");
        EXPECT_EQ(head[head.target], "/a?b=c");
        EXPECT_EQ(head.body, BodyKind::Length);
        EXPECT_EQ(head.length, 3U);
        EXPECT_TRUE(head.keep_alive);
        EXPECT_EQ(text, "abcGET") << step;
        const auto to = destination_of(head);
        ASSERT_TRUE(to);
        EXPECT_EQ(to->host, "example.org");
        EXPECT_EQ(to->path, "/a");
        EXPECT_EQ(to->query, "?b=c");
    }
}

TEST(ProxyMessage, RefusesWhatTheNextServerMayReadOtherwise) {
    for (const char* fields :
         {"Content-Length: 3\r\nContent-Length: 4\r\n",
          "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n",
          "Transfer-Encoding: chunked\r\nContent-Length: 3\r\n",
          "Transfer-Encoding: gzip, chunked\r\n",
          "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n",
          "Transfer-Encoding: xchunked\r\n",
          "Content-Length: +3\r\n",
          "Content-Length : 3\r\n",
          "Host: b\r\n",
          "No colon\r\n"}) {
        EXPECT_EQ(forwarded(std::string("POST / HTTP/1.1\r\nHost: a\r\n") + fields + "\r\n"), "")
            << fields;
    }
    EXPECT_EQ(forwarded("GET / HTTP/1.1\r\n\r\n"), "");
    EXPECT_EQ(forwarded("GET / HTTP/1.1\r\nHost: a b\r\n\r\n"), "");
    EXPECT_EQ(forwarded("GET /\r\n\r\n"), "");
    EXPECT_EQ(forwarded("CONNECT a:443 HTTP/1.1\r\nHost: a\r\n\r\n"), "");
}

TEST(ProxyMessage, BoundsHeads) {
    const std::string begin = "GET / HTTP/1.1\r\nHost: a\r\n";
    const std::string field = "X-Long: " + std::string(1'000, 'a') + "\r\n";
    MessageReader at_once(MessageReader::Side::Requests, kHeadMax);
    std::string text = begin;
    for (int i = 0; i < 10; ++i) {
        text += field;
    }
    const auto read = read_head(at_once, text);
    ASSERT_FALSE(read);
    EXPECT_EQ(read.error().code, ErrorCode::TooLarge) << read.error().message;

    // Each field by itself, so that there is never much to be parsed.
    MessageReader slowly(MessageReader::Side::Requests, kHeadMax);
    std::string waiting = begin;
    Result<std::size_t> used = 0U;
    for (int i = 0; i < 10 && used; ++i) {
        used = slowly.read_head(waiting);
        waiting.erase(0, used.value_or(0));
        waiting += field;
    }
    ASSERT_FALSE(used);
    EXPECT_EQ(used.error().code, ErrorCode::TooLarge) << used.error().message;
}

TEST(ProxyMessage, ReadsChunksCutAnywhere) {
    const std::string head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
    const std::string body = "3;x=y\r\nabc\r\nA\r\n0123456789\r\n0\r\nX-After: 1\r\n\r\nrest";
    for (std::size_t step = 1; step < body.size(); ++step) {
        for (const auto framing : {MessageReader::Framing::Plain, MessageReader::Framing::Chunks}) {
            MessageReader reader(MessageReader::Side::Responses, kHeadMax);
            std::string text = head;
            ASSERT_TRUE(read_head(reader, text));
            std::string waiting;
            std::string out;
            std::size_t at = 0;
            while (!reader.has_all_chunks()) {
                ASSERT_LT(at, body.size());
                waiting += body.substr(at, step);
                at += step;
                const auto used = reader.read_chunks(waiting, framing, out);
                ASSERT_TRUE(used) << used.error().message;
                waiting.erase(0, *used);
            }
            if (framing == MessageReader::Framing::Plain) {
                EXPECT_EQ(out, "abc0123456789");
            } else {
                EXPECT_THAT(out, ::testing::EndsWith("\r\n0\r\nX-After: 1\r\n\r\n"));
            }
            EXPECT_EQ(waiting + (at < body.size() ? body.substr(at) : ""), "rest");
        }
    }
}

TEST(ProxyMessage, KnowsAnswersWithoutABody) {
    for (const char* text :
         {"HTTP/1.1 204 No Content\r\n\r\n",
          "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n"}) {
        MessageReader reader(MessageReader::Side::Responses, kHeadMax);
        std::string bytes = text;
        ASSERT_TRUE(read_head(reader, bytes));
        EXPECT_EQ(reader.head().body, BodyKind::None);
        EXPECT_TRUE(reader.head().keep_alive);
    }
    MessageReader reader(MessageReader::Side::Responses, kHeadMax);
    reader.begin(true);
    std::string to_head = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n";
    ASSERT_TRUE(read_head(reader, to_head));
    EXPECT_EQ(reader.head().body, BodyKind::None);
    std::string out;
    write_response(reader.head(), {.body = BodyKind::None, .keep_alive = true}, out);
    EXPECT_EQ(out, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n");

    MessageReader old(MessageReader::Side::Responses, kHeadMax);
    std::string until_close = "HTTP/1.0 200 OK\r\n\r\n";
    ASSERT_TRUE(read_head(old, until_close));
    EXPECT_EQ(old.head().body, BodyKind::UntilClose);
    EXPECT_FALSE(old.head().keep_alive);
}

TEST(ProxyForwarding, SaysWhoTheClientIs) {
    const std::string request =
        "GET /x HTTP/1.1\r\nHost: www.example.org\r\nX-Forwarded-For: 1.2.3.4\r\n"
        "x_forwarded_for: 1.2.3.4\r\nX-Real-IP: 1.2.3.4\r\nForwarded: for=1.2.3.4\r\n"
        "X-Forwarded-Proto: https\r\nProxy: evil\r\nX-Other: kept\r\n\r\n";
    EXPECT_EQ(
        forwarded(request),
        "GET /x HTTP/1.1\r\nHost: www.example.org\r\nX-Other: kept\r\n"
        "X-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Host: www.example.org\r\n"
        "X-Forwarded-Proto: http\r\n\r\n"
    );
    const std::string trusted =
        forwarded(request, {.address = "10.0.0.1", .is_tls = false, .is_trusted = true});
    EXPECT_THAT(trusted, HasSubstr("X-Forwarded-For: 1.2.3.4, 10.0.0.1\r\n"));
    EXPECT_THAT(trusted, HasSubstr("X-Forwarded-Proto: https\r\n"));
    EXPECT_THAT(trusted, Not(HasSubstr("x_forwarded_for")));
}

TEST(ProxyForwarding, PassesOnWhatATrustedProxySays) {
    const std::string request =
        "GET /shop/x HTTP/1.1\r\nHost: a\r\nX-Forwarded-Port: 8443\r\nX-Forwarded-Server: front\r\n"
        "X-Forwarded-Prefix: /outer/, /inner\r\nX-Forwarded-User: eve\r\nx_forwarded_port: "
        "1\r\n\r\n";
    const Caller trusted{.address = "10.0.0.1", .is_trusted = true};
    EXPECT_EQ(
        forwarded(request, trusted, "/shop"),
        "GET /x HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 10.0.0.1\r\nX-Forwarded-Host: a\r\n"
        "X-Forwarded-Proto: http\r\nX-Forwarded-Prefix: /outer/inner/shop\r\n"
        "X-Forwarded-Port: 8443\r\nX-Forwarded-Server: front\r\nX-Forwarded-User: eve\r\n\r\n"
    );
    EXPECT_THAT(forwarded(request, trusted), HasSubstr("X-Forwarded-Prefix: /outer/inner\r\n"));
    EXPECT_EQ(
        forwarded(request, {.address = "192.0.2.7"}, "/shop"),
        "GET /x HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Host: a\r\n"
        "X-Forwarded-Proto: http\r\nX-Forwarded-Prefix: /shop\r\n\r\n"
    );
}

TEST(ProxyForwarding, KnowsHowTheClientItselfCame) {
    const auto is_secure = [](const std::string& fields, Caller from) {
        MessageReader reader(MessageReader::Side::Requests, kHeadMax);
        std::string text = "GET / HTTP/1.1\r\nHost: a\r\n" + fields + "\r\n";
        EXPECT_TRUE(read_head(reader, text)) << fields;
        return is_over_tls(reader.head(), from);
    };
    const Caller trusted{.address = "10.0.0.1", .is_trusted = true};
    for (const char* fields :
         {"X-Forwarded-Proto: https\r\n",
          "x-forwarded-proto: HTTPS\r\n",
          "X-Forwarded-Proto: https, http\r\n",
          "X-Forwarded-Proto: https\r\nX-Forwarded-Proto: http\r\n",
          "X-Forwarded-Proto: wss\r\n",
          "Forwarded: for=192.0.2.7;proto=https;by=10.0.0.1\r\n",
          "Forwarded: for=192.0.2.7; Proto=\"https\", for=10.0.0.1;proto=http\r\n"}) {
        EXPECT_TRUE(is_secure(fields, trusted)) << fields;
        EXPECT_FALSE(is_secure(fields, {.address = "192.0.2.7"})) << fields;
    }
    for (const char* fields :
         {"",
          "X-Forwarded-Proto: http\r\n",
          "X-Forwarded-Proto: http, https\r\n",
          "X-Forwarded-Proto: http\r\nForwarded: proto=https\r\n",
          "Forwarded: for=192.0.2.7, for=10.0.0.1;proto=https\r\n",
          "X_Forwarded_Proto: https\r\n"}) {
        EXPECT_FALSE(is_secure(fields, trusted)) << fields;
    }
    EXPECT_TRUE(is_secure("", {.address = "192.0.2.7", .is_tls = true}));
}

TEST(ProxyForwarding, AsksForThePathThatWasLookedUp) {
    const auto first_line = [](const std::string& target, std::string_view strip = {}) {
        const std::string out =
            forwarded("GET " + target + " HTTP/1.1\r\nHost: a\r\n\r\n", {}, strip);
        return out.substr(0, out.find(" HTTP"));
    };
    EXPECT_EQ(first_line("/shop/%2e%2e/admin?x=/../y"), "GET /admin?x=/../y");
    EXPECT_EQ(first_line("http://a/shop/../admin"), "GET /admin");
    EXPECT_EQ(first_line("/shop/..%2fadmin"), "");
    EXPECT_EQ(first_line("/shopping", "/shop"), "GET /ping");
    EXPECT_EQ(first_line("/shop../x", "/shop"), "GET /x");
    const std::string whole = forwarded("OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT_THAT(whole, StartsWith("OPTIONS * HTTP/1.1\r\n"));
}

TEST(ProxyForwarding, LeavesOutWhatConcernsOneConnection) {
    const std::string out = forwarded(
        "POST / HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, X-Hop\r\nX-Hop: 1\r\nTE: "
        "trailers\r\n"
        "Keep-Alive: 5\r\nUpgrade: h2c\r\nHTTP2-Settings: AA\r\nTransfer-Encoding: chunked\r\n\r\n"
    );
    EXPECT_EQ(
        out,
        "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nX-Forwarded-For: 192.0.2.7\r\n"
        "X-Forwarded-Host: a\r\nX-Forwarded-Proto: http\r\n\r\n"
    );
    EXPECT_THAT(
        forwarded("GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"),
        HasSubstr("\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n")
    );
}

TEST(ProxyForwarding, TakesAPrefixOffThePath) {
    const auto first_line = [](std::string target, std::string_view strip) {
        const std::string out =
            forwarded("GET " + std::move(target) + " HTTP/1.1\r\nHost: a\r\n\r\n", {}, strip);
        return out.substr(0, out.find(" HTTP"));
    };
    EXPECT_EQ(first_line("/shop/cart?x=1", "/shop"), "GET /cart?x=1");
    EXPECT_EQ(first_line("/shop?x=1", "/shop"), "GET /?x=1");
    EXPECT_EQ(first_line("/shop", ""), "GET /shop");
    EXPECT_EQ(first_line("http://b/shop/cart", "/shop"), "GET /cart");
}

TEST(ProxyMessage, ReadsAnEmptyChunkedBodyOneByteAtATime) {
    MessageReader reader(MessageReader::Side::Requests, 1024);
    reader.begin();
    ASSERT_TRUE(reader.read_head("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n")
    );
    std::string pending;
    std::string body;
    for (const char byte : std::string_view("0\r\n\r\n")) {
        pending += byte;
        pending.erase(0, reader.read_chunks(pending, MessageReader::Framing::Plain, body).value());
    }
    EXPECT_TRUE(reader.has_all_chunks());
}

TEST(ProxyForwarding, KnowsNetworks) {
    EXPECT_TRUE(Network::parse("10.0.0.0/8")->contains("10.200.3.4"));
    EXPECT_FALSE(Network::parse("10.0.0.0/8")->contains("11.0.0.1"));
    EXPECT_TRUE(Network::parse("10.1.16.0/20")->contains("10.1.31.255"));
    EXPECT_FALSE(Network::parse("10.1.16.0/20")->contains("10.1.32.0"));
    EXPECT_TRUE(Network::parse("192.0.2.1")->contains("192.0.2.1"));
    EXPECT_FALSE(Network::parse("192.0.2.1")->contains("192.0.2.2"));
    EXPECT_TRUE(Network::parse("2001:db8::/32")->contains("2001:db8:1::1"));
    EXPECT_FALSE(Network::parse("2001:db8::/32")->contains("10.0.0.1"));
    EXPECT_TRUE(Network::parse("0.0.0.0/0")->contains("10.0.0.1"));
    for (const char* wrong : {"", "10.0.0.0/33", "10.0.0/8", "a", "10.0.0.0/", "::/129"}) {
        EXPECT_FALSE(Network::parse(wrong)) << wrong;
    }
}

}  // namespace
}  // namespace nl::balancer
