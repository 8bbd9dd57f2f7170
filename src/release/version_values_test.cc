#include "release/version_values.h"

#include "base/rng.h"
#include "compose/env_secrets.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <optional>
#include <set>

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
    /// As the command does it, whereas var_set() writes like the web interface.
    void var_set_with_mark(const std::string& name, const std::string& value) {
        StringMap items = shown();
        items[name] = value;
        const auto job_index = static_cast<std::int64_t>(versions_.back().set.index);
        items[compose::kImportedItems] =
            record_with_user_values(items[compose::kImportedItems], {{name, value}}, job_index);
        stored_ = {items, ++index_};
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

TEST(VersionValues, ARollbackKeepsCredentialsWithTheirAccountsButNoSettings) {
    const auto values = [](int n) {
        return StringMap{
            {"SMTP_USER", fmt::format("user{}", n)},
            {"SMTP_PASSWORD", fmt::format("{}", n)},
            {"SECRET_KEY_BASE", fmt::format("base{}", n)},
            {"ROTATED_URL", fmt::format("redis://:word{}@cache", n)},
            {"SIGNED_URL", fmt::format("redis://a:word@cache?token={}", n)},
            {"MOVED_URL", fmt::format("postgres://app:word@db{0}/app?pool={0}", n)},
            {"PGPASSWORD", fmt::format("word{}", n)},
            {"PGPORT", fmt::format("{}", n)},
            {"TOKEN_TTL", fmt::format("{}", n)},
            {"KEYCLOAK_URL", fmt::format("https://login{}.test", n)},
            {"OTHER_USER", fmt::format("user{}", n)}
        };
    };
    const std::vector<std::string> kept{
        "PGPASSWORD",
        "PGPORT",
        "ROTATED_URL",
        "SECRET_KEY_BASE",
        "SIGNED_URL",
        "SMTP_PASSWORD",
        "SMTP_USER"
    };
    EXPECT_EQ(changed_secrets(values(2), values(1), {}), kept);
}

TEST(VersionValues, AValueThatVarSetHasReplacedNeverReturns) {
    VersionedJob job(StringMap{{"KEY", "revoked"}});
    job.var_set("KEY", "b");
    ASSERT_TRUE(job.deploy({{"KEY", "b"}}, false));
    for (const char* value : {"c", "d"}) {
        ASSERT_TRUE(job.deploy({{"KEY", value}}, true));
        job.write_back();
        EXPECT_EQ(job.read(0, "KEY"), value);
    }
    EXPECT_EQ(job.read(1, "KEY"), "c") << "later versions have their own values";
    job.var_set("KEY", "b");
    ASSERT_TRUE(job.deploy({{"KEY", "b"}}, false));
    EXPECT_EQ(job.read(1, "KEY"), "b");
}

TEST(VersionValues, VarSetOfTheCurrentValueAppliesToAllVersions) {
    VersionedJob job(StringMap{{"KEY", "a"}});
    ASSERT_TRUE(job.deploy({{"KEY", "b"}}, true));
    job.var_set_with_mark("KEY", "b");
    EXPECT_EQ(job.read(0, "KEY"), "b");
    const StringMap once = job.shown();
    job.var_set_with_mark("KEY", "b");
    EXPECT_EQ(job.shown(), once);
    ASSERT_TRUE(job.deploy({{"KEY", "c"}}, true));
    EXPECT_EQ(job.read(2, "KEY"), "c");
}

TEST(VersionValues, VarSetThatUndoesARollbackIsNoConflict) {
    VersionedJob job(StringMap{{"KEY", "a"}});
    ASSERT_TRUE(job.deploy({{"KEY", "b"}}, true));
    job.write_back();
    job.return_to(0);
    job.write_back();
    job.var_set_with_mark("KEY", "other");
    EXPECT_FALSE(job.deploy({{"KEY", "c"}}, true));
    job.var_set_with_mark("KEY", "b");
    ASSERT_TRUE(job.deploy({{"KEY", "c"}}, true));
    EXPECT_EQ(job.read(0, "KEY"), "b");
    EXPECT_EQ(job.read(2, "KEY"), "c");
}

/// Mixes every way to change one item, with few values so that they recur.
TEST(VersionValues, TheLastChangeWinsAndNoVersionReadsAValueFromBeforeVarSet) {
    for (std::uint64_t seed = 0; seed < 300 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        VersionedJob job(StringMap{{"KEY", "0"}});
        std::set<std::string> allowed{"0"};
        for (int step = 0; step < 20; ++step) {
            const std::string value = std::to_string(rng.below(4));
            const std::uint64_t choice = rng.below(6);
            if (choice < 3) {
                const auto plan =
                    plan_values("shop", job.shown(), {.items = {{"KEY", value}}}, false);
                if (job.deploy({{"KEY", value}}, choice != 0) && choice != 0) {
                    ASSERT_EQ(job.shown().at("KEY"), plan->after.at("KEY"));
                    allowed.insert(plan->after.at("KEY"));
                }
            } else if (choice == 3) {
                job.return_to(rng.below(job.version_count()));
            } else if (choice == 4) {
                job.write_back();
            } else {
                job.var_set_with_mark("KEY", value);
                allowed = {value};
            }
            for (std::size_t version = 0; version < job.version_count(); ++version) {
                ASSERT_TRUE(allowed.contains(job.read(version, "KEY").value_or("")));
            }
        }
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
