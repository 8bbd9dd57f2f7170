#include "client/status_batcher.h"

#include <gtest/gtest.h>

namespace nl::client {
namespace {

model::AllocStatus status(model::AllocClientStatus state, std::int64_t time) {
    model::AllocStatus out;
    out.alloc_id.bytes[0] = 1;
    out.client_status = state;
    out.modify_time = time;
    return out;
}

TEST(StatusBatcher, WhatIsOnItsWayIsNotSentAgain) {
    StatusBatcher batcher;
    batcher.add(status(model::AllocClientStatus::Pending, 1));
    const auto first = batcher.take();
    ASSERT_TRUE(first);
    batcher.add(status(model::AllocClientStatus::Pending, 2));
    batcher.acknowledged(first->sequence);
    EXPECT_FALSE(batcher.take());
    EXPECT_EQ(batcher.waiting(), 0U);
}

TEST(StatusBatcher, WhatWasOnItsWayIsSentAgainOnTheNextSession) {
    StatusBatcher batcher;
    batcher.add(status(model::AllocClientStatus::Pending, 1));
    ASSERT_TRUE(batcher.take());
    batcher.add(status(model::AllocClientStatus::Pending, 2));
    batcher.session_lost();
    const auto again = batcher.take();
    ASSERT_TRUE(again);
    EXPECT_EQ(again->statuses.size(), 1U);
}

TEST(StatusBatcher, ADeferredStatusIsReplacedOrSentAtItsTime) {
    const Instant due = Instant{} + seconds(1);
    StatusBatcher batcher;
    batcher.add(status(model::AllocClientStatus::Pending, 1), due);
    batcher.add(status(model::AllocClientStatus::Running, 2), due + seconds(1));
    EXPECT_FALSE(batcher.take());
    EXPECT_EQ(batcher.deadline(), due);
    const auto running = batcher.take(due);
    ASSERT_TRUE(running);
    batcher.acknowledged(running->sequence);
    batcher.add(status(model::AllocClientStatus::Running, 3), due + seconds(1));
    batcher.add(status(model::AllocClientStatus::Complete, 4));
    const auto complete = batcher.take(due);
    ASSERT_TRUE(complete);
    EXPECT_EQ(complete->statuses.at(0).client_status, model::AllocClientStatus::Complete);
    EXPECT_EQ(batcher.deadline(), Instant::max());
}

TEST(StatusBatcher, GoingBackToAnEarlierStateIsTold) {
    StatusBatcher batcher;
    batcher.add(status(model::AllocClientStatus::Pending, 1));
    const auto first = batcher.take();
    ASSERT_TRUE(first);
    batcher.add(status(model::AllocClientStatus::Running, 2));
    batcher.add(status(model::AllocClientStatus::Pending, 3));
    batcher.acknowledged(first->sequence);
    const auto second = batcher.take();
    ASSERT_TRUE(second);
    EXPECT_EQ(second->statuses.front().modify_time, 3);
}

}  // namespace
}  // namespace nl::client
