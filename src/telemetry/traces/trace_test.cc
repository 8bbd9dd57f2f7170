#include "state/commands/eval.h"
#include "telemetry/traces/alloc_trace.h"
#include "telemetry/traces/command_trace.h"
#include "telemetry/traces/otlp_response.h"
#include "telemetry/traces/span.h"
#include "telemetry/traces/trace_context.h"
#include "telemetry/traces/trace_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::telemetry {
namespace {

using ::testing::HasSubstr;

constexpr const char* kCaller = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

TEST(TraceContext, IsWhatTheRecommendationWrites) {
    const TraceContext context = TraceContext::parse(kCaller);
    ASSERT_TRUE(context);
    EXPECT_TRUE(context.sampled);
    EXPECT_EQ(context.str(), kCaller);
    EXPECT_FALSE(
        TraceContext::parse("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00").sampled
    );
    // A later version may add fields.
    EXPECT_TRUE(TraceContext::parse("01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-x"));
    for (const char* wrong :
         {"",
          "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7",
          "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
          "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
          "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01",
          "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
          "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-x"}) {
        EXPECT_FALSE(TraceContext::parse(wrong)) << wrong;
    }
}

TEST(CommandTrace, AMarkChangesNothingOfTheCommand) {
    const state::Command command =
        state::make_command(state::commands::EvalUpsert{}, WallTime{5}, 7);
    Bytes bytes = encode(command);
    EXPECT_FALSE(trace_of_command(bytes));
    mark_command(bytes, TraceContext::parse(kCaller));
    EXPECT_EQ(trace_of_command(bytes).str(), kCaller);
    const auto read = decode<state::Command>(bytes);
    ASSERT_TRUE(read.has_value());
    EXPECT_EQ(*read, command);
}

TEST(AllocTrace, AFrameSaysWhichTraceItsAllocationsBelongTo) {
    const Uuid eval = Uuid::derived({}, 1);
    protocol::ServerToNode frame;
    for (const std::uint64_t id : {2U, 3U}) {
        protocol::PushedAlloc& pushed = frame.allocs.ensure().changed.emplace_back();
        pushed.alloc.id = Uuid::derived({}, id);
        pushed.alloc.eval_id = id == 2 ? eval : Uuid();
    }
    const Bytes plain = encode(frame);
    Bytes marked = plain;
    mark_allocs(marked, *frame.allocs);
    EXPECT_EQ(marked, plain) << "nobody wants traces";
    Tracer::start({});
    Tracer::active()->evaluations().put(eval, {.context = TraceContext::parse(kCaller)});
    mark_allocs(marked, *frame.allocs);
    Tracer::stop();
    TraceTable table;
    learn_traces(marked, table);
    EXPECT_EQ(table.find(Uuid::derived({}, 2)).context.str(), kCaller);
    EXPECT_FALSE(table.find(Uuid::derived({}, 3)).context);
    // A node without tracing still decodes the frame.
    const auto read = decode<protocol::ServerToNode>(marked);
    ASSERT_TRUE(read.has_value());
    EXPECT_EQ(encode(*read), plain);
    learn_traces("damaged", table);
}

TEST(TraceTable, TheOldestMakeRoom) {
    TraceTable table;
    const TraceContext trace = TraceContext::parse(kCaller);
    for (std::uint64_t i = 0; i <= TraceTable::kKnownMax; ++i) {
        table.put(Uuid::derived({}, i), {.context = trace});
    }
    EXPECT_FALSE(table.find(Uuid::derived({}, 0)).context);
    EXPECT_TRUE(table.find(Uuid::derived({}, 1)).context);
}

TEST(Span, IsEncodedAsTheProtocolAsks) {
    const Span span{
        .context = TraceContext::parse(kCaller),
        .parent = 1,
        .name = "n",
        .begun = WallTime{2},
        .ended = WallTime{3},
        .attributes = {{"k", "v"}}
    };
    const Bytes bytes = encode_spans({}, {&span, 1});
    using namespace std::string_literals;
    EXPECT_THAT(
        bytes, HasSubstr("\x0a\x10\x4b\xf9\x2f\x35\x77\xb3\x4d\xa6\xa3\xce\x92\x9d\x0e\x0e\x47\x36")
    );
    EXPECT_THAT(
        bytes,
        HasSubstr("\x22\x08\0\0\0\0\0\0\0\x01\x2a\x01n\x30\x01\x39\x02\0\0\0\0\0\0\0\x41\x03"s)
    );
    EXPECT_THAT(bytes, HasSubstr("\x4a\x08\x0a\x01k\x12\x03\x0a\x01v"));
}

TEST(OtlpAnswer, APartMayBeRefusedForGood) {
    EXPECT_EQ(rejected_items(""), 0U);
    // partial_success { rejected_spans: 300, error_message: "no" }
    EXPECT_EQ(rejected_items("\x0a\x07\x08\xac\x02\x12\x02no"), 300U);
    EXPECT_EQ(rejected_items("\x0a\x04\x12\x02no"), 0U) << "a warning";
    EXPECT_EQ(rejected_items("\x0a\x7f\x08"), 0U) << "damaged";
}

TEST(OtlpAnswer, FourStatusesMayBeTriedAgain) {
    using request::ResponseClass;
    for (int status = 100; status < 600; ++status) {
        const ResponseClass wanted =
            status >= 200 && status < 300                     ? ResponseClass::Done
            : status == 429                                   ? ResponseClass::RateLimited
            : status == 408                                   ? ResponseClass::Away
            : status == 502 || status == 503 || status == 504 ? ResponseClass::Away
            : status == 401 || status == 403 || status == 407 ? ResponseClass::Refused
                                                              : ResponseClass::BadRequest;
        EXPECT_EQ(classify_otlp_http(status), wanted) << status;
    }
    // Of gRPC: OK, UNKNOWN, INVALID_ARGUMENT, RESOURCE_EXHAUSTED, INTERNAL, UNAVAILABLE,
    // UNAUTHENTICATED.
    const std::pair<int, ResponseClass> cases[] = {
        {0, ResponseClass::Done},
        {2, ResponseClass::BadRequest},
        {3, ResponseClass::BadRequest},
        {8, ResponseClass::RateLimited},
        {13, ResponseClass::BadRequest},
        {14, ResponseClass::Away},
        {16, ResponseClass::Refused},
    };
    for (const auto& [status, wanted] : cases) {
        EXPECT_EQ(classify_otlp_grpc(status), wanted) << status;
    }
}

TEST(TraceSettings, ComeFromTheBlockAndFromVariables) {
    const auto read = [](const ValueMap& block, const StringMap& environment) {
        auto out = trace_settings(block, environment);
        EXPECT_TRUE(out.has_value()) << out.error().message;
        return out.value_or(std::nullopt);
    };
    EXPECT_FALSE(read({}, {}));
    EXPECT_FALSE(
        read({}, {{"OTEL_EXPORTER_OTLP_ENDPOINT", "http://c:1"}, {"OTEL_SDK_DISABLED", "true"}})
    );
    EXPECT_FALSE(
        read({}, {{"OTEL_EXPORTER_OTLP_ENDPOINT", "http://c:1"}, {"OTEL_TRACES_EXPORTER", "none"}})
    );
    EXPECT_EQ(read({}, {{"OTEL_TRACES_EXPORTER", "otlp"}})->address, "http://localhost:4318");

    const auto grpc =
        read({{"protocol", "grpc"}}, {{"OTEL_EXPORTER_OTLP_ENDPOINT", "http://c:4317/ignored"}});
    ASSERT_TRUE(grpc);
    EXPECT_TRUE(grpc->grpc);
    EXPECT_EQ(grpc->address, "http://c:4317");
    EXPECT_EQ(read({{"protocol", "grpc"}}, {})->address, "http://localhost:4317");

    const auto variables = read(
        {},
        {{"OTEL_EXPORTER_OTLP_ENDPOINT", "https://c/base/"},
         {"OTEL_EXPORTER_OTLP_HEADERS", "a=b%20c, d = e"},
         {"OTEL_TRACES_SAMPLER", "traceidratio"},
         {"OTEL_TRACES_SAMPLER_ARG", "0.25"},
         {"OTEL_SERVICE_NAME", "mine"}}
    );
    ASSERT_TRUE(variables);
    EXPECT_EQ(variables->address, "https://c:443");
    EXPECT_EQ(variables->path, "/base/v1/traces");
    EXPECT_EQ(variables->headers, (StringMap{{"a", "b c"}, {"d", "e"}}));
    EXPECT_EQ(variables->ratio, 0.25);
    EXPECT_FALSE(variables->follow_caller);
    EXPECT_EQ(variables->resource.at("service.name"), "mine");
    EXPECT_EQ(read({}, {{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "http://[::1]:5/x"}})->path, "/x");

    const auto block = read(
        {{"endpoint", "http://[::1]"}, {"queue_max", 5}},
        {{"OTEL_EXPORTER_OTLP_ENDPOINT", "http://other:1"}}
    );
    ASSERT_TRUE(block);
    EXPECT_EQ(block->address, "http://[::1]:80");
    EXPECT_EQ(block->path, "/v1/traces");
    EXPECT_EQ(block->queue_max, 5U);
    EXPECT_EQ(block->batch_max, 5U);
}

TEST(TraceSettings, MistakesAreNamed) {
    const auto mistake = [](const ValueMap& block, const StringMap& environment) {
        const auto out = trace_settings(block, environment);
        return out ? std::string("none") : out.error().message;
    };
    const StringMap on{{"OTEL_EXPORTER_OTLP_ENDPOINT", "http://c:1"}};
    const auto with = [&on](const char* name, const char* value) {
        StringMap all = on;
        all[name] = value;
        return all;
    };
    EXPECT_THAT(mistake({{"endpiont", "x"}}, {}), HasSubstr("telemetry.traces.endpiont"));
    EXPECT_THAT(mistake({{"endpoint", "c:4318"}}, {}), HasSubstr("must begin with http://"));
    EXPECT_THAT(mistake({{"endpoint", "http://a:b@c"}}, {}), HasSubstr("credentials in headers"));
    EXPECT_THAT(mistake({{"ratio", "2"}}, {}), HasSubstr("must be a number from 0 to 1"));
    EXPECT_THAT(
        mistake({}, with("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json")), HasSubstr("http/protobuf")
    );
    EXPECT_THAT(mistake({}, with("OTEL_TRACES_SAMPLER", "sometimes")), HasSubstr("always_on"));
    const std::string secret = mistake({}, with("OTEL_EXPORTER_OTLP_HEADERS", "s3cret"));
    EXPECT_THAT(secret, HasSubstr("OTEL_EXPORTER_OTLP_HEADERS"));
    EXPECT_THAT(secret, ::testing::Not(HasSubstr("s3cret")));
}

}  // namespace
}  // namespace nl::telemetry
