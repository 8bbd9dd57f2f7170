#include "io/http/response_reader.h"

#include <gtest/gtest.h>

namespace nl::io::http {
namespace {

ResponseReader::Source source_in_steps(std::string text, std::size_t step) {
    return [text, step](std::string& buffer) mutable -> Result<bool> {
        const bool more = !text.empty();
        buffer += text.substr(0, step);
        text.erase(0, step);
        return more;
    };
}

std::string body_or_error(const std::string& text, std::size_t step) {
    ResponseReader reader(source_in_steps(text, step));
    std::string body;
    const auto collect = [&](std::string_view bytes) {
        body += bytes;
        return true;
    };
    return reader.read_head() && reader.read_body(collect) ? body : "error";
}

TEST(ResponseReader, DecodesBodiesAndRejectsBrokenOnes) {
    const std::string ok = "HTTP/1.1 200 OK\r\nServer: x\r\n";
    const std::string chunked = ok + "Transfer-Encoding: chunked\r\n\r\n";
    for (const std::size_t step : {1U, 7U, 4096U}) {
        EXPECT_EQ(body_or_error(chunked + "1\r\na\r\n2\r\nbc\r\n0\r\n\r\n", step), "abc");
        EXPECT_EQ(body_or_error(chunked + "0\r\n\r\n", step), "");
        EXPECT_EQ(body_or_error(ok + "Content-Length: 2\r\n\r\nabc", step), "ab");
        EXPECT_EQ(body_or_error("HTTP/1.1 100 Continue\r\n\r\n" + ok + "\r\nab", step), "ab");
        EXPECT_EQ(body_or_error(chunked + "zz\r\n\r\n", step), "error");
        EXPECT_EQ(body_or_error(chunked + "1\r\na\r\n", step), "error");
        EXPECT_EQ(body_or_error(ok + "Content-Length: 99999999999999\r\n\r\na", step), "error");
        EXPECT_EQ(body_or_error("", step), "error");
    }
}

TEST(ResponseReader, PassesOnEverythingThatHasArrivedInOneCall) {
    const std::string head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
    for (const char* rest : {"", "\r", "\r\n", "\r\n1", "\r\n1\r\n", "\r\nzz\r\n"}) {
        int reads = 0;
        ResponseReader reader([&](std::string& buffer) -> Result<bool> {
            if (++reads == 1) {
                buffer += head + "1\r\na\r\n2\r\nbc" + rest;
            }
            return reads == 1;
        });
        ASSERT_TRUE(reader.read_head());
        std::string first;
        EXPECT_TRUE(reader.read_body([&](std::string_view bytes) {
            first = bytes;
            return false;
        }));
        EXPECT_EQ(first, "abc");
        EXPECT_EQ(reads, 1);
    }
}

TEST(ResponseReader, KeepsTheBytesOfAHijackedConnection) {
    for (const std::string status : {"101 UPGRADED", "200 OK"}) {
        ResponseReader reader(source_in_steps("HTTP/1.1 " + status + "\r\nA: b\r\n\r\nraw", 4096));
        EXPECT_EQ(reader.read_head().value(), std::stoi(status));
        EXPECT_EQ(reader.take_unparsed(), "raw");
    }
}

}  // namespace
}  // namespace nl::io::http
