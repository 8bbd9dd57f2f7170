#include "io/peer/frames.h"

#include "base/rng.h"
#include "io/peer/out_queue.h"
#include "request/remote_errors.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>

namespace nl::io::peer {
namespace {

PeerFrame any_frame(Rng& rng, std::uint64_t calls) {
    constexpr std::array kTypes{
        FrameType::Message, FrameType::Request, FrameType::Response, FrameType::End, FrameType::Ping
    };
    // Mostly small, some larger than a slice.
    const std::size_t size =
        rng.below(8) == 0 ? rng.below(3 * OutQueue::kSliceBytes) : rng.below(64);
    PeerFrame out{
        .type = kTypes[rng.below(kTypes.size())],
        .flags = 0,
        .id = rng.below(calls),
        .head = std::string(rng.below(20), 'h'),
        .body = Bytes(size, static_cast<char>('a' + rng.below(26)))
    };
    return out;
}

/// Feeds `wire` in chunks of random size, sometimes directly into a body.
std::vector<PeerFrame> read_in_pieces(Rng& rng, BytesView wire) {
    FrameReader reader;
    std::vector<PeerFrame> out;
    while (!wire.empty()) {
        const std::size_t chunk = std::min<std::size_t>(wire.size(), 1 + rng.below(40'000));
        const auto body = reader.open_body();
        if (!body.empty() && rng.below(2) == 0) {
            const std::size_t part = std::min(chunk, body.size());
            std::copy_n(wire.data(), part, body.data());
            reader.body_filled(part, out);
            wire.remove_prefix(part);
        } else {
            EXPECT_TRUE(reader.feed(wire.substr(0, chunk), out));
            wire.remove_prefix(chunk);
        }
    }
    return out;
}

TEST(PeerFrames, AnyCutOfTheBytesGivesTheSameFrames) {
    Rng rng(7);
    for (int round = 0; round < 200; ++round) {
        std::vector<PeerFrame> sent;
        Bytes wire;
        for (std::size_t i = rng.below(20); i > 0; --i) {
            sent.push_back(any_frame(rng, 4));
            wire += encode_start(sent.back(), sent.back().body.size(), 0) + sent.back().body;
        }
        ASSERT_EQ(read_in_pieces(rng, wire), sent) << "round " << round;
    }
}

TEST(PeerFrames, WhatIsNoFrameIsRefused) {
    std::vector<PeerFrame> out;
    // The first bytes of an HTTP/2 server.
    EXPECT_FALSE(
        FrameReader().feed(BytesView("\0\0\x12\x04\0\0\0\0\0\0\3\x7f\xff\xff\xff\0", 16), out)
    );
    EXPECT_FALSE(FrameReader().feed(std::string(16, '\xff'), out));
    EXPECT_TRUE(out.empty());
}

TEST(PeerFrames, HeadsKeepTheirFields) {
    const Hello hello{.version = 3, .from = 1ULL << 60, .channel = 2};
    EXPECT_EQ(decode_hello(encode_head(hello)), hello);
    EXPECT_EQ(decode_hello(encode_head(hello) + "what a later version adds"), hello);
    EXPECT_FALSE(decode_hello(encode_head(hello).substr(0, 5)));
    const auto call =
        decode_call(encode_head(CallHead{.method = "m", .proof = std::string("\0p", 2)}));
    ASSERT_TRUE(call);
    EXPECT_EQ(call->method, "m");
    EXPECT_EQ(call->proof, std::string("\0p", 2));
    const auto response =
        decode_response_head(encode_head(ResponseFrameHead{.kind = "data", .id = 9}));
    ASSERT_TRUE(response);
    EXPECT_EQ(response->kind, "data");
    EXPECT_EQ(response->id, 9U);
    EXPECT_TRUE(decode_end_head(encode_head(EndHead{}))->result);
    const Error error = request::received_error(ErrorCode::NotLeader, "any words", "no-leader");
    EXPECT_EQ(decode_end_head(encode_head(EndHead{std::unexpected(error)}))->result.error(), error);
    const Error endless{ErrorCode::Internal, std::string(100'000, 'x')};
    EXPECT_LE(encode_head(EndHead{std::unexpected(endless)}).size(), kHeadBytesMax);
}

// Checks that frames of each call, and frames outside calls, arrive in order despite partial
// writes.
TEST(PeerOutQueue, FramesOfOneCallKeepTheirOrderAndNothingIsLost) {
    Rng rng(11);
    for (int round = 0; round < 100; ++round) {
        OutQueue queue;
        const Gauge gauge = std::make_shared<std::atomic<std::size_t>>(0);
        std::map<std::uint64_t, Bytes> sent;
        Bytes wire;
        const auto is_of_call = [](const PeerFrame& f) {
            return f.type == FrameType::Response || f.type == FrameType::End;
        };
        std::size_t left = rng.below(30);
        while (left > 0 || !queue.empty()) {
            if (left > 0 && rng.below(3) > 0) {
                PeerFrame frame = any_frame(rng, 3);
                sent[is_of_call(frame) ? frame.id : 99] += frame.body;
                queue.push(std::move(frame), gauge);
                --left;
                continue;
            }
            std::array<iovec, 5> parts{};
            const std::size_t count = queue.gather(parts);
            std::size_t budget = rng.below(400'000);
            std::size_t taken = 0;
            for (std::size_t i = 0; i < count && budget > 0; ++i) {
                const std::size_t part = std::min(budget, parts[i].iov_len);
                wire.append(static_cast<const char*>(parts[i].iov_base), part);
                budget -= part;
                taken += part;
            }
            queue.consume(taken);
        }
        EXPECT_EQ(gauge->load(), 0U);
        EXPECT_EQ(queue.bytes(), 0U);
        std::map<std::uint64_t, Bytes> heard;
        for (const PeerFrame& frame : read_in_pieces(rng, wire)) {
            heard[is_of_call(frame) ? frame.id : 99] += frame.body;
        }
        for (const auto& [id, bytes] : sent) {
            ASSERT_TRUE(heard[id] == bytes) << "round " << round << ", call " << id;
        }
    }
}

TEST(PeerOutQueue, ASmallAnswerLeavesBetweenTheSlicesOfALargeOne) {
    OutQueue queue;
    queue.push(
        {.type = FrameType::Response, .id = 1, .body = Bytes(10 * OutQueue::kSliceBytes, 'x')}
    );
    queue.push({.type = FrameType::Response, .flags = kLast, .id = 2, .body = "small"});
    std::array<iovec, 64> parts{};
    std::vector<PeerFrame> seen;
    FrameReader reader;
    while (std::ranges::none_of(seen, [](const PeerFrame& f) { return f.id == 2; })) {
        const std::size_t count = queue.gather(parts);
        ASSERT_GT(count, 0U);
        for (std::size_t i = 0; i < count; ++i) {
            ASSERT_TRUE(
                reader.feed({static_cast<const char*>(parts[i].iov_base), parts[i].iov_len}, seen)
            );
        }
        std::size_t size = 0;
        for (std::size_t i = 0; i < count; ++i) {
            size += parts[i].iov_len;
        }
        queue.consume(size);
    }
    EXPECT_LE(seen.size(), 3U);
    EXPECT_FALSE(queue.empty());
}

}  // namespace
}  // namespace nl::io::peer
