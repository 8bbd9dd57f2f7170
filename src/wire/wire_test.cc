#include "base/testing/contained_failures.h"
#include "expr/json/syntax_error.h"
#include "model/acl.h"
#include "model/allocation/allocation.h"
#include "model/answers/client_stats.h"
#include "model/job/job.h"
#include "model/node.h"
#include "wire/json.h"
#include "wire/names.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

namespace nl::wire {
namespace {

TEST(Names, FollowNomad) {
    EXPECT_EQ(json_name("Job", "kill_timeout"), "KillTimeout");
    EXPECT_EQ(json_name("Job", "id"), "ID");
    EXPECT_EQ(json_name("Resources", "memory_max_mb"), "MemoryMaxMB");
    EXPECT_EQ(json_name("Job", "namespace_"), "Namespace");
    EXPECT_EQ(json_name("JobUILink", "url"), "Url");
    EXPECT_EQ(json_name("ServiceCheck", "grpc_use_tls"), "GRPCUseTLS");
    EXPECT_EQ(json_name("Evaluation", "failed_tg_allocs"), "FailedTGAllocs");
    EXPECT_EQ(json_name("AllocNetworkStatus", "address_ipv6"), "AddressIPv6");
    EXPECT_EQ(json_name("Resources", "cpu"), "CPU");
    EXPECT_EQ(json_name("NodeResources", "cpu"), "Cpu");
}

TEST(Json, AGradeIsABooleanThere) {
    model::TopologyCore core;
    core.grade = 1;
    const std::string text = to_json(core);
    EXPECT_NE(text.find("\"Grade\":true"), std::string::npos) << text;
    EXPECT_EQ(from_json<model::TopologyCore>(text)->grade, 1);
    core.grade = 0;
    EXPECT_NE(to_json(core).find("\"Grade\":false"), std::string::npos);
    EXPECT_FALSE(from_json<model::TopologyCore>(R"({"Grade":1})").has_value());
}

TEST(Json, APartHasOnlyTheFieldsThatAreNamed) {
    model::Node node;
    node.name = "n1";
    node.drivers["exec"].healthy = true;
    const std::vector<std::string> names{"Name", "Drivers", "Nothing"};
    const Value part = to_value(node, {.only_fields = &names});
    ASSERT_EQ(part.as_map()->size(), 2U);
    // What a field holds is whole.
    EXPECT_TRUE(
        part.as_map()->at("Drivers").as_map()->at("exec").as_map()->contains("HealthDescription")
    );
    // And the next object is whole again.
    EXPECT_EQ(to_value(node).as_map()->at("Name"), Value("n1"));
    EXPECT_GT(to_value(node).as_map()->size(), 20U);
}

TEST(Json, AContainedFailureLeavesNoOptionBehind) {
    const ContainedFailures failures;
    const std::vector<std::string> names{"Name"};
    const std::string before = to_json(model::Node{});
    EXPECT_FALSE(contain("test", [&names] {
        const Value part = to_value(model::Node{}, {.only_fields = &names, .selector_names = true});
        EXPECT_EQ(part, Value(Value::Map{{"name", Value("")}}));
        return part.as_map()->at("Name");
    }));
    EXPECT_EQ(to_json(model::Node{}), before);
    EXPECT_EQ(to_value(model::Node{}), parse_json(before).value());
}

TEST(Json, UnsetScalarsAreNullAsWrittenAndZeroAsScheduled) {
    const std::string written = to_json(model::JobSpec{});
    EXPECT_NE(written.find("\"Priority\":null"), std::string::npos) << written;
    EXPECT_NE(written.find("\"Reschedule\":null"), std::string::npos) << written;
    // Nomad's clients have no field for a service's namespace.
    model::JobSpec with_service;
    with_service.task_groups.emplace_back().services.emplace_back().namespace_ = "n";
    EXPECT_EQ(to_json(with_service).find("\"Namespace\":\"n\""), std::string::npos);
    model::Job stored;
    stored.task_groups.emplace_back().services.emplace_back().namespace_ = "n";
    EXPECT_NE(to_json(stored).find("\"Namespace\":\"n\""), std::string::npos);
    const std::string scheduled = to_json(model::Job{});
    EXPECT_NE(scheduled.find("\"Priority\":0"), std::string::npos) << scheduled;
    EXPECT_EQ(scheduled.find("\"Reschedule\""), std::string::npos) << scheduled;
}

TEST(Json, OmittingTypesLeaveOutZeroFields) {
    EXPECT_EQ(to_json(model::AllocatedPortMapping{}), "{}");
}

TEST(Json, KeysMatchInAnyCaseAndUnknownOnesAreIgnored) {
    const auto job = from_json<model::JobSpec>(
        R"({"id":"web","TASKGROUPS":[{"Name":"g","Count":3,"Tasks":null}],"Whatever":[1],"Meta":{"a":"b"}})"
    );
    ASSERT_TRUE(job.has_value()) << job.error().message;
    EXPECT_EQ(job->id, "web");
    ASSERT_EQ(job->task_groups.size(), 1U);
    EXPECT_EQ(job->task_groups[0].count, 3);
    EXPECT_EQ(job->meta.at("a"), "b");
    const auto again = from_json<model::JobSpec>(to_json(*job));
    ASSERT_TRUE(again.has_value());
    EXPECT_TRUE(*again == *job);
}

TEST(Json, MismatchesNameTheField) {
    EXPECT_EQ(
        from_json<model::JobSpec>(R"({"Priority":"high"})").error().message,
        "json: cannot unmarshal string into Go struct field Job.Priority of type int"
    );
    EXPECT_FALSE(from_json<model::JobSpec>("{").has_value());
    EXPECT_FALSE(from_json<model::JobSpec>("[1]").has_value());
}

TEST(Json, DurationsAreIntegersExceptWhereNomadWritesText) {
    model::ACLToken token;
    token.expiration_ttl = minutes(30);
    EXPECT_NE(to_json(token).find("\"ExpirationTTL\":\"30m0s\""), std::string::npos);
    EXPECT_EQ(
        from_json<model::ACLToken>(R"({"ExpirationTTL":"30m"})")->expiration_ttl, minutes(30)
    );
    EXPECT_EQ(
        from_json<model::ACLToken>(R"({"ExpirationTTL":1000})")->expiration_ttl, Duration{1000}
    );
}

TEST(Json, TimesAndIds) {
    model::Allocation alloc;
    Rng rng(5);
    alloc.id = Uuid::random(rng);
    alloc.client_status = model::AllocClientStatus::Running;
    alloc.job = std::make_shared<const model::Job>(model::Job{.id = "j"});
    const std::string text = to_json(alloc);
    EXPECT_NE(text.find(alloc.id.str()), std::string::npos);
    const auto back = from_json<model::Allocation>(text);
    ASSERT_TRUE(back.has_value()) << back.error().message;
    EXPECT_EQ(back->id, alloc.id);
    EXPECT_EQ(back->client_status, model::AllocClientStatus::Running);
    EXPECT_EQ(back->job->id, "j");
}

TEST(Json, WhatNomadMakesEmptyIsNoNull) {
    EXPECT_NE(to_json(model::AllocMetric{}).find("\"NodesAvailable\":{}"), std::string::npos);
    EXPECT_NE(to_json(model::AllocMetric{}).find("\"ClassFiltered\":null"), std::string::npos);
    model::Node node;
    node.drivers["qemu"] = {};
    const std::string shown = to_json(node);
    EXPECT_NE(shown.find("\"qemu\":{\"Attributes\":{}"), std::string::npos) << shown;
    EXPECT_NE(shown.find("\"Meta\":{}"), std::string::npos) << shown;
    // Of an allocation there is a sum; its tasks say nothing of devices while they have none.
    model::AllocResourceUsage usage;
    usage.resource_usage.ensure();
    EXPECT_NE(to_json(usage).find("\"DeviceStats\":[]"), std::string::npos) << to_json(usage);
    model::TaskResourceUsage task;
    task.resource_usage.ensure();
    EXPECT_NE(to_json(task).find("\"DeviceStats\":null"), std::string::npos) << to_json(task);
}

TEST(Json, StringsAreEscapedAndRepaired) {
    std::string out;
    append_json_string(out, "a\"b\\\n\x01<\xff\xc3\xa9");
    EXPECT_EQ(out, "\"a\\\"b\\\\\\n\\u0001<\\ufffd\xc3\xa9\"");
    EXPECT_EQ(write_json(Value(0.5)), "0.5");
    EXPECT_EQ(write_json(Value(3.0)), "3");
    EXPECT_EQ(
        write_json(*parse_json(R"({"b":[1,2.5,null,true,{}],"a":"x"})")),
        R"({"a":"x","b":[1,2.5,null,true,{}]})"
    );
    EXPECT_EQ(
        write_json(*parse_json(R"({"a":[1],"b":[]})"), Layout::Pretty),
        "{\n    \"a\": [\n        1\n    ],\n    \"b\": []\n}"
    );
}

TEST(Json, ATimeThatIsNoneIsNull) {
    model::TaskState state;
    EXPECT_NE(to_json(state).find("\"StartedAt\":null"), std::string::npos) << to_json(state);
    EXPECT_EQ(from_json<model::TaskState>(to_json(state)).value(), state);
    EXPECT_EQ(
        from_json<model::TaskState>(R"({"StartedAt":"0001-01-01T00:00:00Z"})").value(), state
    );
}

// What Go's decoder says of each, tried with Go 1.26.
TEST(Json, MistakesAreToldInTheWordsOfGosDecoder) {
    const std::vector<std::pair<std::string_view, std::string_view>> cases{
        {"{nope", "invalid character 'n' looking for beginning of object key string"},
        {"[1 2]", "invalid character '2' after array element"},
        {R"({"a" 1})", "invalid character '1' after object key"},
        {R"({"a":1 "b":2})", "invalid character '\"' after object key:value pair"},
        {R"({"a":1,})", "invalid character '}' looking for beginning of object key string"},
        {"[1,]", "invalid character ']' looking for beginning of value"},
        {"nul", "unexpected EOF"},
        {"{\"a\":", "unexpected EOF"},
        {"trap", "invalid character 'a' in literal true (expecting 'u')"},
        {"\"a\nb\"", "invalid character '\\n' in string literal"},
        {R"("\x")", "invalid character 'x' in string escape code"},
        {R"("\u00g0")", "invalid character 'g' in \\u hexadecimal character escape"},
        {"-a", "invalid character 'a' in numeric literal"},
        {"[1.x]", "invalid character 'x' after decimal point in numeric literal"},
        {"[1e,2]", "invalid character ',' in exponent of numeric literal"},
        {"{} {}", "invalid character '{' after top-level value"},
        {"'a'", "invalid character '\\'' looking for beginning of value"},
    };
    for (const auto& [text, words] : cases) {
        const auto parsed = parse_json(text);
        ASSERT_FALSE(parsed.has_value()) << text;
        EXPECT_EQ(parsed.error().message, words) << text;
        EXPECT_EQ(expr::describe_syntax_error(text), words);
    }
    EXPECT_EQ(expr::describe_syntax_error(R"( {"a": [1, -0.5e+3, true, null, "\u00e9"], "b": {}} )"), "");
}

}  // namespace
}  // namespace nl::wire
