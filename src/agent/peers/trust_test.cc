// Who may join and what a certificate allows.
#include "agent/config/peer_roles.h"
#include "agent/config/server_settings.h"
#include "agent/http/server_headers.h"
#include "agent/peers/founding.h"
#include "agent/peers/join_admission.h"
#include "agent/peers/join_guard.h"

#include <gmock/gmock.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace nl::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

const PeerPolicy kNomad{.tls = true, .verify_names = true, .region = "global"};
const PeerPolicy kChainOnly{.tls = true, .verify_names = false, .region = "global"};

TEST(PeerRoles, AClientsCertificateIsNeverAServers) {
    const std::vector<std::string> server{"server.global.nomad", "localhost", "127.0.0.1"};
    const std::vector<std::string> client{"client.global.nomad", "localhost"};
    const std::vector<std::string> command{"cli.global.nomad"};
    const std::vector<std::string> west{"server.west.nomad"};
    for (const PeerPolicy& policy : {kNomad, kChainOnly}) {
        EXPECT_TRUE(check_role(policy, PeerRole::Server, server));
        EXPECT_TRUE(check_role(policy, PeerRole::Node, server));
        EXPECT_TRUE(check_role(policy, PeerRole::Node, client));
        EXPECT_FALSE(check_role(policy, PeerRole::Server, client));
        EXPECT_FALSE(check_role(policy, PeerRole::AnyServer, client));
        EXPECT_FALSE(check_role(policy, PeerRole::Node, command));
        EXPECT_FALSE(check_role(policy, PeerRole::Node, {"client.west.nomad"}));
        EXPECT_FALSE(check_role(policy, PeerRole::Server, west));
        EXPECT_TRUE(check_role(policy, PeerRole::AnyServer, west));
    }
    EXPECT_EQ(
        check_role(kNomad, PeerRole::Server, client).error().message,
        "the peer's certificate is for client.global.nomad, localhost, but server.global.nomad is "
        "required"
    );
}

TEST(PeerRoles, OtherNamesAreTheOwnersUnlessNomadsAreAskedFor) {
    const std::vector<std::string> own{"db1.example.org"};
    EXPECT_TRUE(check_role(kChainOnly, PeerRole::Server, own));
    EXPECT_FALSE(check_role(kNomad, PeerRole::Server, own));
    EXPECT_FALSE(check_role(kNomad, PeerRole::Server, {}));
    EXPECT_TRUE(check_role({}, PeerRole::Server, {}));
}

TEST(PeerRoles, WhatAServerSaysCountsInItsOwnRegion) {
    const auto believed = [](const PeerPolicy& policy, const std::string& name) {
        api::Request request;
        request.headers = {
            {std::string(kRecordedHeader), "id"}, {std::string(api::kInternalRequestHeader), "1"}
        };
        strip_untrusted_headers(request, policy, {name});
        std::vector<std::string> out;
        for (const api::NameValue& header : request.headers) {
            out.push_back(header.name);
        }
        return out;
    };
    const std::string recorded(kRecordedHeader);
    const std::string own(api::kInternalRequestHeader);
    EXPECT_THAT(believed(kNomad, "server.global.nomad"), ElementsAre(recorded, own));
    EXPECT_THAT(believed(kNomad, "server.west.nomad"), ElementsAre(own));
    EXPECT_THAT(believed(kNomad, "client.global.nomad"), IsEmpty());
    EXPECT_THAT(believed({}, ""), ElementsAre(recorded, own));
}

struct Refusals final : io::Responder {
    bool write(io::Frame) override { return true; }
    void finish(Result<void> result) override { refused = !result; }
    std::size_t backlog() const override { return 0; }
    void on_cancel(std::function<void()>) override {}
    bool refused{false};
};

TEST(JoinAdmission, AnotherRegionTellsOfItselfAndOfItsJobs) {
    JoinAdmission::Options options;
    options.policy = kNomad;
    const auto admission = *JoinAdmission::create(std::move(options));
    const auto admits = [&](const char* method, const std::string& name) {
        const auto responder = std::make_shared<Refusals>();
        bool admitted = false;
        admission->check(
            {.method = method,
             .request = {},
             .peer = "10.0.0.2:1",
             .common_name = name,
             .names = {name}},
            responder,
            nullptr,
            [&](const io::InboundCall&) { admitted = true; }
        );
        EXPECT_NE(admitted, responder->refused) << method;
        return admitted;
    };
    for (const char* method :
         {Founding::kHelloMethod, Founding::kRegionsMethod, Founding::kRegionJobsMethod}) {
        EXPECT_TRUE(admits(method, "server.west.nomad")) << method;
        EXPECT_FALSE(admits(method, "client.global.nomad")) << method;
    }
    for (const char* method :
         {Founding::kJoinMethod, Founding::kLeaveMethod, Founding::kKeyMethod}) {
        EXPECT_FALSE(admits(method, "server.west.nomad")) << method;
        EXPECT_TRUE(admits(method, "server.global.nomad")) << method;
    }
}

raft::Membership members() {
    raft::Membership out;
    out.put({.id = ServerId(1), .voter = true, .name = "a", .address = "10.7.7.1:4647", .info = {}}
    );
    return out;
}

TEST(JoinGuard, ThisMachineMembersAndNamedServers) {
    JoinGuard guard;
    guard.name({"10.7.7.9:4648", "localhost:4647"});
    for (const char* known :
         {"127.0.0.1:9", "[::1]:9", "10.7.7.1:9", "10.7.7.9:9", "[::ffff:10.7.7.9]:9"}) {
        EXPECT_TRUE(guard.knows(known, members())) << known;
    }
    EXPECT_FALSE(guard.knows("10.7.7.8:9", members()));
    EXPECT_THAT(
        guard.check_address("10.7.7.8:9", members()).error().message,
        HasSubstr("`server join 10.7.7.8`")
    );
}

TEST(JoinGuard, AKeyIsShownByWhoHasIt) {
    const std::string key = "cg8StVXbQJ0gPvMd9o7yrg==";
    const std::string other = "q1w2e3r4t5y6u7i8o9p0aA==";
    io::InboundCall call{
        .method = "founding/join", .request = "me", .peer = "10.0.0.2:1", .common_name = {}
    };
    EXPECT_TRUE(JoinGuard::check_proof({}, call));
    EXPECT_THAT(
        JoinGuard::check_proof({key}, call).error().message, HasSubstr("has no gossip key")
    );
    call.proof = join_proof(key, call.method, call.request);
    EXPECT_TRUE(JoinGuard::check_proof({other, key}, call));
    EXPECT_THAT(
        JoinGuard::check_proof({other}, call).error().message, HasSubstr("a different gossip key")
    );
    call.request = "another request";
    EXPECT_FALSE(JoinGuard::check_proof({key}, call));
    EXPECT_FALSE(gossip_key("short"));
}

TEST(JoinGuard, WhoIsGreetedShowsTheKeyFirst) {
    const std::string key = "cg8StVXbQJ0gPvMd9o7yrg==";
    const std::string other = "q1w2e3r4t5y6u7i8o9p0aA==";
    const Bytes challenge(JoinGuard::kChallengeBytes, 'c');
    const auto check = [&](const Result<Bytes>& response) {
        const auto shown =
            JoinGuard::verify_challenge_response({key}, "10.0.0.9:4647", challenge, response);
        return shown ? "" : shown.error().message;
    };
    EXPECT_EQ(check(JoinGuard::respond_to_key_challenge({other, key}, challenge)), "");
    EXPECT_EQ(
        check(JoinGuard::respond_to_key_challenge({}, challenge)),
        "the server at 10.0.0.9:4647 has no gossip key: server.encrypt must be the same on all "
        "servers"
    );
    EXPECT_THAT(
        check(JoinGuard::respond_to_key_challenge({other}, challenge)),
        HasSubstr("a different gossip key")
    );
    const Bytes before(JoinGuard::kChallengeBytes, 'b');
    EXPECT_THAT(
        check(JoinGuard::respond_to_key_challenge({key}, before)),
        HasSubstr("a different gossip key")
    );
    EXPECT_FALSE(JoinGuard::respond_to_key_challenge({key}, "short"));

    EXPECT_THAT(check(fail(ErrorCode::NotLeader, "No cluster leader")), HasSubstr("no gossip key"));
    EXPECT_EQ(check(fail(ErrorCode::Unavailable, "nobody listens")), "nobody listens");
    EXPECT_EQ(check(fail(ErrorCode::PermissionDenied, "wrong certificate")), "wrong certificate");
}

}  // namespace
}  // namespace nl::agent
