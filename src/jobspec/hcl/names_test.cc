#include "jobspec/hcl/names.h"

#include "wire/value_json.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace nl::jobspec {
namespace {

TEST(Names, AreThoseOfTheTablesThatReadJobFiles) {
    const auto names = wire::parse_json(names_json());
    ASSERT_TRUE(names);
    const auto at = [](const Value& map, const std::string& key) -> const Value& {
        return map.as_map()->at(key);
    };
    const auto has = [](const Value& list, const std::string& name) {
        return std::ranges::count(*list.as_list(), Value(name)) == 1;
    };
    const Value::List& tables = *at(*names, "tables").as_list();
    const auto inside = [&](const Value& table, const std::string& block) -> const Value& {
        return tables.at(static_cast<std::size_t>(*at(at(table, "blocks"), block).as_int()));
    };
    const Value& group = inside(tables.at(0), "group");
    EXPECT_TRUE(has(at(group, "arguments"), "count"));
    EXPECT_FALSE(has(at(group, "arguments"), "meta"));
    const Value& task = inside(group, "task");
    EXPECT_TRUE(has(at(task, "arguments"), "run"));
    EXPECT_TRUE(at(at(task, "blocks"), "config").is_null());
    EXPECT_EQ(&inside(task, "service"), &inside(group, "service"));
    EXPECT_TRUE(has(at(at(*names, "drivers"), "raw_exec"), "command"));
}

}  // namespace
}  // namespace nl::jobspec
