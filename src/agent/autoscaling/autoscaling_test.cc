// Tests of the `autoscaler` block and of Prometheus requests and responses.

#include "agent/autoscaling/prometheus.h"
#include "agent/config/features/autoscaler_settings.h"
#include "wire/value_json.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Result<AutoscalerSettings> settings(const std::string& json) {
    return autoscaler_settings(*wire::parse_json(json)->as_map());
}

TEST(AutoscalerSettings, TakesTheBlocksOfNomadAutoscaler) {
    const auto read = settings(R"({
        "enabled": true,
        "apm": [{"nomad-apm": [{"driver": "nomad-apm"}]},
                {"metrics": [{"driver": "prometheus", "config": [{
                    "address": "http://127.0.0.1:9090/", "header_X-Scope": "a", "skip_verify": "true"}]}]}],
        "policy": [{"default_cooldown": "2m", "default_evaluation_interval": "15s"}]})");
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_TRUE(read->options.enabled);
    EXPECT_EQ(read->options.cooldown, minutes(2));
    EXPECT_EQ(read->options.interval, seconds(15));
    EXPECT_THAT(read->options.sources, ElementsAre("metrics"));
    ASSERT_EQ(read->sources.size(), 1U);
    EXPECT_EQ(read->sources[0].address, "http://127.0.0.1:9090");
    EXPECT_EQ(read->sources[0].headers.at("X-Scope"), "a");
    EXPECT_FALSE(read->sources[0].verifies);
    EXPECT_FALSE(settings("{}")->options.enabled);
}

TEST(AutoscalerSettings, SaysWhatIsWrong) {
    const struct {
        std::string json;
        std::string error;
    } cases[] = {
        {R"({"apm": {"prometheus": {}}})", "apm \"prometheus\": address must be set"},
        {R"({"apm": {"datadog": {"config": {}}}})", "driver \"datadog\" is not supported"},
        {R"({"policy": {"default_cooldown": "never"}})", "default_cooldown = \"never\""},
    };
    for (const auto& one : cases) {
        const auto read = settings(one.json);
        ASSERT_FALSE(read) << one.json;
        EXPECT_THAT(read.error().message, HasSubstr(one.error));
    }
}

TEST(Prometheus, IsAskedForARangeOrAMoment) {
    server::ScalingQuery query{
        .query = "sum(a{b=\"c\"})", .window = minutes(1), .offset = seconds(5)
    };
    const WallTime at{1'700'000'065'250'000'000};
    EXPECT_EQ(
        prometheus_request(query, at),
        "/api/v1/query_range?query=sum%28a%7Bb%3D%22c%22%7D%29&start=1700000000.250&end="
        "1700000060.250&step=1"
    );
    query.window = Duration{};
    EXPECT_EQ(
        prometheus_request(query, at),
        "/api/v1/query?query=sum%28a%7Bb%3D%22c%22%7D%29&time=1700000060.250"
    );
}

TEST(Prometheus, GivesOneSeries) {
    const auto read = [](const std::string& data) {
        return parse_prometheus_response(R"({"status":"success","data":)" + data + "}");
    };
    EXPECT_THAT(
        *read(R"({"resultType":"matrix","result":[{"metric":{},"values":[[1,"2"],[2,"3.5"]]}]})"),
        ElementsAre(2, 3.5)
    );
    EXPECT_THAT(
        *read(R"({"resultType":"vector","result":[{"metric":{},"value":[1.5,"7"]}]})"),
        ElementsAre(7)
    );
    EXPECT_THAT(*read(R"({"resultType":"scalar","result":[1.5,"8"]})"), ElementsAre(8));
    EXPECT_THAT(
        read(R"({"resultType":"vector","result":[]})").error().message,
        HasSubstr("returned 0 series")
    );
    EXPECT_FALSE(read(R"({"resultType":"scalar","result":[1.5,"NaN"]})"));
    EXPECT_THAT(
        parse_prometheus_response(R"({"status":"error","error":"parse error"})").error().message,
        HasSubstr("parse error")
    );
    EXPECT_FALSE(parse_prometheus_response("<html>"));
}

TEST(Prometheus, ARefusalIsSortedByWhoseItIs) {
    const std::string own = R"({"status":"error","errorType":"timeout","error":"query timed out"})";
    const struct {
        std::int64_t status;
        std::string body;
        ErrorCode code;
    } cases[] = {
        {400, own, ErrorCode::InvalidArgument},
        {422, own, ErrorCode::InvalidArgument},
        {503, own, ErrorCode::InvalidArgument},
        {400, "<html>", ErrorCode::InvalidArgument},
        {401, "", ErrorCode::InvalidArgument},
        {403, R"({"message":"no"})", ErrorCode::InvalidArgument},
        {404, "<html>", ErrorCode::InvalidArgument},
        {429, "", ErrorCode::Unavailable},
        {502, "<html>", ErrorCode::Unavailable},
        {503, "", ErrorCode::Unavailable},
    };
    for (const auto& one : cases) {
        const auto got = parse_prometheus_response(one.body, one.status);
        ASSERT_FALSE(got) << one.status;
        EXPECT_EQ(got.error().code, one.code) << one.status << one.body;
    }
    // Any 2xx status is a success.
    EXPECT_TRUE(parse_prometheus_response(
        R"({"status":"success","data":{"resultType":"scalar","result":[1,"8"]}})", 203
    ));
}

}  // namespace
}  // namespace nl::agent
