#include "server/runs/empty_lists.h"

#include <gtest/gtest.h>

namespace nl::server {
namespace {

TEST(EmptyLists, AreWhatTheGroupAsksFor) {
    model::TaskGroup group;
    group.each = "${from.fetch.file}";
    group.when = "from.fetch-all.size is empty";
    model::Task& task = group.tasks.emplace_back();
    task.env["N"] = "${from.fetch.count} of ${from.list.names}";
    task.config["args"] = Value::List{"-ec", "wc -w <<< \"$NOMAD_FROM_fetch_all_names\""};
    ValueMap values{{"list", ValueMap{{"names", Value::List{}}}}};
    add_empty_lists(values, {"fetch", "fetch-all", "other"}, group);
    const Value none = Value::List{};
    EXPECT_EQ(
        values,
        (ValueMap{
            {"fetch", ValueMap{{"file", none}, {"count", none}, {"all_names", none}}},
            {"fetch-all", ValueMap{{"size", none}, {"names", none}}},
            {"list", ValueMap{{"names", none}}}
        })
    );
}

TEST(EmptyLists, ComeFromStepsWhoseValuesAreLists) {
    model::TaskGroup copies;
    copies.each = Value::List{};
    model::TaskGroup single;
    single.count = 1;
    EXPECT_TRUE(has_no_copies(copies, model::StepState::Succeeded, 0));
    EXPECT_TRUE(has_no_copies(copies, model::StepState::Skipped, 1));
    EXPECT_FALSE(has_no_copies(copies, model::StepState::Succeeded, 2));
    EXPECT_FALSE(has_no_copies(copies, model::StepState::Waiting, 0));
    EXPECT_FALSE(has_no_copies(single, model::StepState::Skipped, 1));
    EXPECT_FALSE(has_no_copies(single, model::StepState::Failed, 1));
}

}  // namespace
}  // namespace nl::server
