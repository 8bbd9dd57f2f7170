// Tests framed node sessions, compatibility with gRPC-only releases, and reconnect pacing.

#include "io/grpc/grpc_server.h"
#include "io/grpc/node_client.h"
#include "io/open_files.h"
#include "io/session/reconnect_backoff.h"
#include "io/testing/certificates.h"
#include "io/testing/temp_dir.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <future>
#include <mutex>

namespace nl::io {
namespace {

TEST(ReconnectBackoff, ASmallClusterLooksForItsLeaderAtOnce) {
    ReconnectBackoff pace(1);
    pace.served(5);
    for (int tries = 0; tries < 6; ++tries) {
        pace.reached();
        EXPECT_LE(pace.next_wait(3), milliseconds(60));
    }
}

TEST(ReconnectBackoff, TheNodesOfALargeClusterComeBackAtAnEvenRate) {
    std::array<int, 8> by_second{};
    for (std::uint64_t node = 0; node < 20'000; ++node) {
        ReconnectBackoff pace(node);
        pace.served(20'000);
        const Duration wait = pace.next_wait(3) - ReconnectBackoff::kWaitMin;
        ASSERT_LT(wait, seconds(8));
        ++by_second[static_cast<std::size_t>(wait.ns / seconds(1).ns)];
        pace.reached();
        ASSERT_EQ(pace.next_wait(3), ReconnectBackoff::kWaitMin)
            << "a follower sends it on at once";
    }
    for (const int count : by_second) {
        EXPECT_NEAR(count, ReconnectBackoff::kNodesPerSecond, 300);
    }
}

TEST(ReconnectBackoff, TheFirstNodesOfANewLeaderStillKnowHowManyTheyAre) {
    ReconnectBackoff pace(1);
    Duration longest;
    for (int failover = 0; failover < 100; ++failover) {
        pace.served(UINT64_MAX);
        pace.reached();
        pace.served(1);
        longest = std::max(longest, pace.next_wait(3));
    }
    EXPECT_GT(longest, seconds(10));
    EXPECT_LE(longest, ReconnectBackoff::kSpreadMax);
}

TEST(ReconnectBackoff, ALargeClusterComesMoreSlowlyToServersThatDoNotKeepUp) {
    int late = 0;
    for (std::uint64_t node = 0; node < 1'000; ++node) {
        ReconnectBackoff pace(node);
        pace.served(20'000);
        for (int tries = 0; tries < 6; ++tries) {
            pace.next_wait(3);
        }
        late += pace.next_wait(3) > seconds(9) ? 1 : 0;
    }
    EXPECT_NEAR(late, 500, 100);
}

TEST(ReconnectBackoff, NodesAskMoreRarelyTheLongerNobodyLeads) {
    ReconnectBackoff pace(1);
    Duration waited;
    int tries = 0;
    for (; waited < minutes(10); ++tries) {
        pace.reached();
        waited = waited + pace.next_wait(3);
    }
    EXPECT_LT(tries, 3'500) << "12,000 at the least wait";
}

TEST(OpenFiles, NodesLeaveDescriptorsForServersAndTheseForFiles) {
    EXPECT_EQ(file_headroom(800, 1024), FileHeadroom::Enough);
    EXPECT_EQ(file_headroom(900, 1024), FileHeadroom::Scarce);
    EXPECT_EQ(file_headroom(970, 1024), FileHeadroom::None);
    EXPECT_EQ(file_headroom(40, 64), FileHeadroom::Enough);
    EXPECT_EQ(file_headroom(100'000, UINT64_MAX), FileHeadroom::Enough);
}

struct EchoedSession {
    Frame echo;
    Error end;
    std::vector<std::string> names;
};

/// The server sends the node's first frame back and ends the session.
EchoedSession echo_once(const std::optional<TlsOptions>& listener, NodeClient::Options options) {
    EchoedSession out;
    std::mutex mutex;
    GrpcHandlers handlers;
    handlers.on_session = [&](const std::shared_ptr<ServerSession>& session) {
        const std::lock_guard lock(mutex);
        out.names = session->names();
        return SessionHandlers{.on_frame = [session](Frame frame) {
            session->send(std::move(frame));
            session->close(fail(ErrorCode::NotLeader, "another server leads"));
        }};
    };
    const auto server = *GrpcServer::start({.listen = {"127.0.0.1:0"}, .tls = listener}, handlers);
    options.servers = {fmt::format("127.0.0.1:{}", server->ports()[0])};
    std::promise<void> up;
    std::promise<void> over;
    std::once_flag was_up;
    std::once_flag was_over;
    const auto node = *NodeClient::start(
        std::move(options),
        {.on_connect = [&](const std::string&) { std::call_once(was_up, [&] { up.set_value(); }); },
         .on_frame = [&](Frame frame) { out.echo = std::move(frame); },
         .on_disconnect =
             [&](const std::string&, const Error& error) {
                 if (error.code == ErrorCode::NotLeader) {
                     std::call_once(was_over, [&] {
                         out.end = error;
                         over.set_value();
                     });
                 }
             }}
    );
    up.get_future().wait();
    EXPECT_TRUE(node->send({"node", 7, Bytes(3'000'000, 'a')}));
    over.get_future().wait();
    const std::lock_guard lock(mutex);
    return out;
}

void expect_whole(const EchoedSession& session) {
    EXPECT_TRUE(session.echo == (Frame{"node", 7, Bytes(3'000'000, 'a')}));
    EXPECT_EQ(session.end.message, "another server leads");
}

TEST(NodeSession, WhatWasSentArrivesBeforeTheEndAndItsReason) {
    expect_whole(echo_once({}, {}));
}

TEST(NodeSession, TheNodesCertificateIsKnownInFramesAndWithAServerThatSpeaksOnlyGrpc) {
    const TempDir dir;
    const auto made = make_certificates(dir.path(), "cluster", "one");
    TlsOptions own{.ca_file = made.ca_file, .cert_file = made.cert_file, .key_file = made.key_file};
    own.live = true;
    for (const bool knows_frames : {true, false}) {
        TlsOptions listener = own;
        listener.require_client_certificate = true;
        listener.live = knows_frames;
        const EchoedSession session = echo_once(listener, {.tls = own});
        expect_whole(session);
        EXPECT_THAT(session.names, ::testing::Contains("one"));
    }
}

}  // namespace
}  // namespace nl::io
