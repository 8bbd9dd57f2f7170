#include "api/testing/tenants.h"
#include "protocol/usage_calls.h"
#include "wire/json.h"

#include <gtest/gtest.h>

namespace nl::api {
namespace {

class UsageRoutes : public ::testing::Test {
protected:
    /// Requests the path. Every node gives `reply`, or fails with its error.
    Response get(
        const std::string& token,
        const std::string& target,
        const Result<protocol::UsageReply>& reply
    ) {
        Request request = testing::ClusterRig::request("GET", target);
        request.headers.push_back({"x-nomad-token", token});
        Outcome outcome = tenants.rig.handle(request);
        auto* stream = std::get_if<Stream>(&outcome);
        if (stream == nullptr) {
            return std::get<Response>(outcome);
        }
        StreamStep step = stream->machine->on(Opened{}, tenants.rig.context());
        const auto& calls = std::get<NodeSources>(stream->source).calls;
        for (std::size_t call = 0; call < calls.size(); ++call) {
            sent = decode<protocol::UsageQuery>(calls.at(call).request.path)
                       .value_or(protocol::UsageQuery{});
            SourceEnded ended{.call = call};
            if (reply) {
                stream->machine->on(Item{encode(*reply), call}, tenants.rig.context());
            } else {
                ended.result = std::unexpected(reply.error());
            }
            step = stream->machine->on(ended, tenants.rig.context());
        }
        return step.instead.value_or(Response{});
    }
    std::string reader_of_t1(const std::string& more = "") {
        return tenants.rig.add_token(
            more.empty() ? "jobs" : "jobs-and-more",
            "namespace \"t1\" {\n policy = \"read\"\n}\n" + more
        );
    }

    testing::Tenants tenants;
    protocol::UsageQuery sent;
};

TEST_F(UsageRoutes, ANodeIsToldToNameOnlyTheReadersJobs) {
    const std::string path = "/v1/usage/node/" + tenants.rig.add_node("usage").str() + "?range=14d";
    EXPECT_EQ(get(reader_of_t1(), path, protocol::UsageReply{}).status, 403);
    EXPECT_EQ(
        get(reader_of_t1("node {\n policy = \"read\"\n}"), path, protocol::UsageReply{}).status, 200
    );
    EXPECT_FALSE(sent.sees_all);
    EXPECT_EQ(sent.namespaces, (Map<std::uint64_t>{{"t1", 0}}));
    EXPECT_EQ(sent.steps * sent.step_ms, protocol::kUsageRetention.ms());
    EXPECT_EQ(get(tenants.manager, path + "x", protocol::UsageReply{}).status, 400);
}

TEST_F(UsageRoutes, AnUnreachableNodeIsAGapThatOnlyItsReadersSeeByName) {
    tenants.rig.add_node("faraway");
    const auto lost = fail(ErrorCode::NotFound, "No path to node");
    const std::string path = "/v1/usage/job/gone?namespace=t1";
    const auto chart = wire::from_json<model::UsageChart>(get(tenants.manager, path, lost).body);
    ASSERT_TRUE(chart.has_value());
    EXPECT_EQ(chart->total.millicores, model::UsageValues(60, model::kUnmeasured));
    EXPECT_EQ(
        std::ranges::count(
            chart->gaps, model::UsageGap{.node_name = "faraway", .reason = "is unreachable"}
        ),
        1
    );
    const std::string token = reader_of_t1();
    const std::string body = get(token, path, lost).body;
    EXPECT_TRUE(body.contains("is unreachable"));
    EXPECT_FALSE(body.contains("faraway"));
    EXPECT_EQ(get(token, "/v1/usage/job/gone?namespace=t2", lost).status, 403);
}

}  // namespace
}  // namespace nl::api
