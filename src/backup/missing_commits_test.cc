#include "backup/missing_commits.h"

#include "release/testing/scenario.h"

#include <array>

namespace nl::backup {
namespace {

struct CommitScenario {
    CommitFacts facts{};
    std::string said{};

    void add(const release::ScenarioLine& line) {
        const auto time = [&](const char* key) { return WallTime{std::stoll(line.text(key))}; };
        if (line.keyword == "restore") {
            facts.wants_latest = line.has("latest");
            facts.target = line.has("time") ? time("time") : WallTime{};
            facts.is_as_is = line.has("as-is");
            facts.is_forced = line.has("force");
        } else if (line.keyword == "store") {
            facts.end = time("end");
            facts.replays_wal = line.has("wal");
            facts.is_own = line.has("own");
            facts.is_archiving_failing = line.has("failing");
            facts.archived_until =
                line.has("reported") ? std::optional(time("reported")) : std::nullopt;
        } else {
            ASSERT_EQ(line.keyword, "files");
            facts.is_caught_up = line.has("caught-up");
            facts.later_wal = line.has("commits") ? LaterWal::Commits
                              : line.has("gap")   ? LaterWal::Gap
                                                  : LaterWal::Nothing;
        }
    }

    std::string run() const {
        constexpr std::array kNames{"restore", "warn", "refuse as possible", "refuse as certain"};
        return kNames.at(static_cast<std::size_t>(judge_missing_commits(facts)));
    }
};

TEST(MissingCommits, Scenarios) {
    release::run_scenarios<CommitScenario>("missing_commits.txt", "backup");
}

}  // namespace
}  // namespace nl::backup
