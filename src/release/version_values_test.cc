#include "release/version_values.h"

#include "base/rng.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <optional>

namespace nl::release {
namespace {

/// One job's variable and versions, with a simple account of what each version should read.
class VersionedJob {
public:
    explicit VersionedJob(const StringMap& local) {
        stored_ = {plan_values("shop", {}, {.items = local}, true)->after, ++index_};
        versions_.push_back({{stored_.items, ++index_}, local});
    }

    StringMap shown() const { return items_for_version(stored_, versions_.at(current_).set); }
    std::size_t version_count() const { return versions_.size(); }

    /// Returns false if the import has a conflict. An interrupted deployment registers nothing.
    bool deploy(const StringMap& local, bool is_registered) {
        const auto plan = plan_values("shop", shown(), {.items = local}, false);
        if (!plan) {
            return false;
        }
        if (const StringMap early = items_before_release(*plan); early != plan->before) {
            stored_ = {early, ++index_};
        }
        if (is_registered) {
            versions_.push_back({{plan->after, ++index_}, local});
            current_ = versions_.size() - 1;
        }
        return true;
    }
    void return_to(std::size_t version) { current_ = version; }
    void write_back() { stored_ = {shown(), ++index_}; }
    void var_set(const std::string& name, const std::optional<std::string>& value) {
        StringMap items = shown();
        items.erase(name);
        if (value) {
            items[name] = *value;
        }
        stored_ = {items, ++index_};
        by_user_[name] = value;
    }

    std::optional<std::string> read(std::size_t version, const std::string& name) const {
        const StringMap items = items_for_version(stored_, versions_.at(version).set);
        return items.contains(name) ? std::optional(items.at(name)) : std::nullopt;
    }

    void check_every_version() const {
        for (std::size_t version = 0; version < versions_.size(); ++version) {
            for (const auto& [name, value] : versions_[version].imported) {
                ASSERT_EQ(read(version, name), by_user_.contains(name) ? by_user_.at(name) : value)
                    << name << " of version " << version;
            }
        }
    }

private:
    struct Version {
        IndexedItems set;
        StringMap imported;
    };
    std::uint64_t index_{};
    IndexedItems stored_;
    std::vector<Version> versions_;
    std::size_t current_{};
    Map<std::optional<std::string>> by_user_;
};

TEST(VersionValues, EveryVersionKeepsItsValuesWhateverHappensToTheOthers) {
    for (std::uint64_t seed = 0; seed < 200 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        StringMap local{{"A", "0"}, {"B", "0"}, {"SET", "0"}, {"UNSET", "0"}};
        VersionedJob job(local);
        for (int step = 1; step < 25 && !HasFailure(); ++step) {
            const std::uint64_t choice = rng.below(8);
            if (choice < 4) {
                // Values return, and C is added at some point.
                local[std::string(1, "ABC"[rng.below(3)])] = std::to_string(rng.below(3));
                ASSERT_TRUE(job.deploy(local, choice != 0));
            } else if (choice == 4) {
                job.return_to(rng.below(job.version_count()));
            } else if (choice == 5) {
                job.write_back();
            } else if (choice == 6) {
                job.var_set("SET", fmt::format("user {}", step));
            } else {
                job.var_set("UNSET", std::nullopt);
            }
            job.check_every_version();
        }
    }
}

TEST(VersionValues, ARotatedPasswordSurvivesItsAdoptionAndThenFollowsTheProject) {
    VersionedJob job(StringMap{{"KEY", "old"}});
    for (int round = 0; round < 3; ++round) {
        const std::size_t before = job.version_count() - 1;
        job.var_set("KEY", "rotated");
        EXPECT_FALSE(job.deploy({{"KEY", "conflicting"}}, true));
        ASSERT_TRUE(job.deploy({{"KEY", "rotated"}}, false));
        EXPECT_EQ(job.read(before, "KEY"), "rotated");
        ASSERT_TRUE(job.deploy({{"KEY", "next"}}, true));
        EXPECT_EQ(job.read(before, "KEY"), "rotated");
        EXPECT_EQ(job.read(before + 1, "KEY"), "next");
    }
}

TEST(VersionValues, AVariableThatWasReplacedAsAWholeIsReadAsItIs) {
    const StringMap set = plan_values("shop", {}, {.items = {{"A", "1"}}}, true)->after;
    const StringMap replaced{{"B", "2"}};
    EXPECT_EQ(items_for_version({replaced, 1}, {set, 2}), replaced);
}

TEST(VersionValues, ANewJobNamesWhatItInherits) {
    StringMap stored = plan_values("shop", {}, {.items = {{"A", "1"}, {"B", "1"}}}, true)->after;
    stored["A"] = "set";
    stored["C"] = "added";
    const auto plan = plan_values("shop", stored, {.items = {{"A", "1"}, {"B", "2"}}}, true);
    EXPECT_EQ(plan->inherited, (std::vector<std::string>{"A", "C"}));
}

}  // namespace
}  // namespace nl::release
