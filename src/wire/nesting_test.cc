// Tests that any accepted JSON can be stored and sent, and any stored value can be serialized.

#include "base/nesting.h"

#include "base/rng.h"
#include "model/allocation/allocation.h"
#include "model/job/job.h"
#include "wire/free_form.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

namespace nl::wire {
namespace {

/// Returns a map with exactly `depth` levels of lists and maps.
ValueMap random_map(Rng& rng, std::int64_t depth) {
    const Value leaves[] = {Value(), true, -7, 0.25, "text"};
    const auto leaf = [&] { return leaves[rng.below(std::size(leaves))]; };
    Value value = leaf();
    for (std::int64_t level = 1; level < depth; ++level) {
        if (rng.chance(1, 2)) {
            Value::List list{leaf(), leaf()};
            list[rng.below(2)] = std::move(value);
            value = std::move(list);
        } else {
            Value::Map map{{"b", leaf()}};
            map["a"] = std::move(value);
            value = std::move(map);
        }
    }
    return {{"key", std::move(value)}};
}

/// Returns a job that has the map in one of its free-form fields.
model::Job job_holding(Rng& rng, ValueMap map) {
    model::Job job;
    model::TaskGroup& group = job.task_groups.emplace_back();
    switch (rng.below(4)) {
        case 0:
            group.tasks.emplace_back().config = std::move(map);
            break;
        case 1:
            group.scaling.emplace().policy = std::move(map);
            break;
        case 2:
            group.tasks.emplace_back().secrets.emplace_back().config = std::move(map);
            break;
        default:
            group.each = std::move(map);
    }
    return job;
}

TEST(Nesting, WhatTheEncoderWritesTheDecoderReads) {
    // The deepest that any release has accepted from HCL, and what those releases decode.
    constexpr std::int64_t kDeepestEverAccepted = 600;
    constexpr int kReleasedDecoderDepth = 64;
    Rng rng(59);
    for (int round = 0; round < 600; ++round) {
        const std::int64_t depth = rng.between(1, round % 2 == 0 ? 60 : kDeepestEverAccepted);
        const model::Job job = job_holding(rng, random_map(rng, depth));
        const Bytes bytes = encode(job);
        const auto decoded = decode<model::Job>(bytes);
        ASSERT_TRUE(decoded) << depth;
        EXPECT_EQ(to_json(*decoded), to_json(job));

        EXPECT_TRUE(from_value<model::Job>(to_value(job))) << depth;

        const auto accepted = check_free_form(job);
        ASSERT_EQ(accepted.has_value(), depth <= kMaxNesting) << depth;
        if (accepted) {
            EXPECT_TRUE(decode<model::Job>(bytes, kReleasedDecoderDepth)) << depth;
        } else {
            EXPECT_TRUE(accepted.error().message.contains("is nested more than 48 levels"));
        }
    }
}

TEST(Nesting, TheValueOfAnObjectIsItsParsedText) {
    Rng rng(1);
    const model::Job job = job_holding(rng, random_map(rng, 5));
    model::JobSpec spec;
    spec.task_groups.emplace_back().tasks.emplace_back().kill_timeout = seconds(3);
    model::Allocation alloc;
    alloc.task_states["t"].events.emplace_back();
    const auto expect_same = [](const auto& object) {
        EXPECT_EQ(to_value(object), parse_json(to_json(object)).value()) << to_json(object);
    };
    expect_same(job);
    expect_same(spec);
    expect_same(alloc);
}

}  // namespace
}  // namespace nl::wire
