// Tests resuming log reads while files are written, rotated, moved and deleted, and the retention
// of logs from removed allocations.

#include "base/rng.h"
#include "drivers/logs/logs_catalog.h"
#include "drivers/logs/logs_cursor.h"
#include "drivers/logs/logs_positions.h"
#include "supervisor/log_hold.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::ElementsAreArray;
using ::testing::IsEmpty;

constexpr WallTime kLogsNow{1'800'000'000'000'000'000};
const Uuid kOldest = *Uuid::parse("11111111-1111-4111-8111-111111111111");
const Uuid kMiddle = *Uuid::parse("22222222-2222-4222-8222-222222222222");
const Uuid kNewest = *Uuid::parse("33333333-3333-4333-8333-333333333333");

class LogsTest : public ::testing::Test {
protected:
    LogsTest() {
        char name[] = "/tmp/nl-logs-XXXXXX";
        root_ = ::mkdtemp(name);
    }
    ~LogsTest() override { fs::remove_all(root_); }

    std::string alloc_dir(const Uuid& id) { return (root_ / id.str()).string(); }
    void make_alloc(const Uuid& id) {
        fs::create_directories(alloc_dir(id) + "/alloc/logs");
        fs::create_directories(alloc_dir(id) + "/" + supervisor::kUnsentDir);
    }
    void write(const Uuid& id, const std::string& file, const std::string& text) {
        std::ofstream(alloc_dir(id) + "/alloc/logs/" + file, std::ios::app) << text;
    }
    static protocol::KeptLogs about(const Uuid& id, std::string job = "web") {
        protocol::KeptLogs out;
        out.alloc_id = id;
        out.namespace_ = "default";
        out.job_id = std::move(job);
        out.tasks = {"t"};
        return out;
    }

    fs::path root_;
};

std::vector<std::string> texts(const std::vector<LogLine>& lines) {
    std::vector<std::string> out;
    for (const LogLine& line : lines) {
        out.push_back(line.text);
    }
    return out;
}

/// Writes like the supervisor, which rotates files between lines.
class RotatingWriter {
public:
    RotatingWriter(std::string dir, std::int64_t max_files, std::size_t max_bytes)
        : prefix_(std::move(dir) + "/alloc/logs/t.stdout"),
          max_files_(max_files),
          max_bytes_(max_bytes) {}

    void write(std::string_view bytes) {
        while (!bytes.empty()) {
            std::size_t room = max_bytes_ - size_;
            if (bytes.size() > room) {
                const std::size_t end = bytes.substr(0, room).rfind('\n');
                room = end != std::string_view::npos ? end + 1 : size_ > 0 ? 0 : room;
            }
            if (room == 0) {
                ++number_;
                size_ = 0;
                const std::ofstream empty(prefix_ + "." + std::to_string(number_));
                if (number_ >= max_files_) {
                    supervisor::retire_log_file(
                        prefix_, number_ - max_files_, static_cast<std::int64_t>(max_bytes_)
                    );
                }
                continue;
            }
            const std::string_view part = bytes.substr(0, room);
            std::ofstream(prefix_ + "." + std::to_string(number_), std::ios::app) << part;
            size_ += part.size();
            bytes.remove_prefix(part.size());
        }
    }
    std::int64_t number() const { return number_; }

private:
    std::string prefix_;
    std::int64_t max_files_;
    std::size_t max_bytes_;
    std::int64_t number_{0};
    std::size_t size_{0};
};

TEST_F(LogsTest, EveryByteIsReadOnceWhateverIsRotatedRefusedOrKilled) {
    constexpr std::size_t kLineMax = 60;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        SCOPED_TRACE(seed);
        fs::remove_all(root_ / kOldest.str());
        fs::remove(root_ / "positions");
        make_alloc(kOldest);
        Rng rng(seed);
        RotatingWriter writer(alloc_dir(kOldest), rng.between(1, 3), 200);
        auto positions = std::move(LogPositions::open((root_ / "positions").string()).value());
        // With and without a file that stays open.
        OpenLogFiles open(seed % 2);
        const auto cursor_again = [&] {
            return LogCursor("t.stdout", positions->find("t").value_or(LogPosition{}), 200, &open);
        };
        LogCursor cursor = cursor_again();
        std::string written;
        std::string received;
        std::size_t short_lines = 0;
        std::size_t seen_short = 0;
        std::int64_t files_seen = -1;
        const auto take = [&](bool ended) {
            // In production, the kernel reports new files.
            if (std::exchange(files_seen, writer.number()) == writer.number()) {
                cursor.refresh_newest(alloc_dir(kOldest), kLogsNow);
            } else {
                cursor.look(alloc_dir(kOldest), kLogsNow);
            }
            const std::vector<LogLine> lines = cursor.read(
                alloc_dir(kOldest), static_cast<std::size_t>(rng.between(1, 500)), kLineMax, ended
            );
            // A receiver may accept a few lines and then disconnect.
            const std::size_t count = rng.chance(1, 3) ? rng.below(lines.size() + 1) : lines.size();
            for (std::size_t i = 0; i < count; ++i) {
                EXPECT_LE(lines[i].text.size(), kLineMax);
                EXPECT_EQ(lines[i].text.find('\n'), std::string::npos);
                received += lines[i].text;
                seen_short += lines[i].text.starts_with("line ") ? 1U : 0U;
            }
            if (count > 0) {
                cursor.advance(lines[count - 1].next);
                ASSERT_TRUE(positions->put({{"t", lines[count - 1].next}}));
            }
        };
        for (int step = 0; step < 200; ++step) {
            const std::uint64_t choice = rng.below(10);
            if (choice < 5) {
                std::string text =
                    rng.chance(1, 10)
                        ? std::string(static_cast<std::size_t>(rng.between(1, 700)), 'x')
                        : "line " + std::to_string(short_lines) + " \xff\xc3\xa4";
                short_lines += text.starts_with("line ") ? 1U : 0U;
                text += '\n';
                // What a task writes may come in two parts.
                const std::size_t cut = rng.chance(1, 4) ? rng.below(text.size()) : text.size();
                writer.write(std::string_view(text).substr(0, cut));
                if (rng.chance(1, 2)) {
                    take(false);
                }
                writer.write(std::string_view(text).substr(cut));
                text.pop_back();
                written += text;
            } else if (choice < 9) {
                take(false);
            } else {
                // The agent is killed.
                positions.reset();
                positions = std::move(LogPositions::open((root_ / "positions").string()).value());
                cursor = cursor_again();
                EXPECT_EQ(open.count(), 0U);
            }
        }
        for (int rest = 0; rest < 1000 && (rest == 0 || cursor.has_more()); ++rest) {
            take(true);
        }
        EXPECT_FALSE(cursor.has_more());
        EXPECT_EQ(received, written);
        EXPECT_EQ(cursor.take_lost(), 0);
        EXPECT_LE(seen_short, short_lines);
    }
}

TEST_F(LogsTest, AFileThatTookThePlaceOfAnOpenOneIsRead) {
    make_alloc(kOldest);
    write(kOldest, "t.stdout.0", "one\n");
    OpenLogFiles open(1);
    LogCursor cursor("t.stdout", {}, 1000, &open);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    cursor.advance(cursor.read(alloc_dir(kOldest), 1000, 100, false).back().next);
    EXPECT_EQ(open.count(), 1U);
    // Create the new file first, so that it gets a different inode.
    write(kOldest, "new", "one\ntwo\n");
    fs::rename(
        alloc_dir(kOldest) + "/alloc/logs/new", alloc_dir(kOldest) + "/alloc/logs/t.stdout.0"
    );
    cursor.look(alloc_dir(kOldest), kLogsNow);
    EXPECT_THAT(texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)), ElementsAre("two"));
}

TEST_F(LogsTest, AnOpenFileIsReadWithoutItsDirectory) {
    make_alloc(kOldest);
    write(kOldest, "t.stdout.0", "one\n");
    OpenLogFiles open(1);
    LogCursor cursor("t.stdout", {}, 1000, &open);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    EXPECT_FALSE(cursor.is_open());
    cursor.advance(cursor.read(alloc_dir(kOldest), 1000, 100, false).back().next);
    EXPECT_TRUE(cursor.is_open());
    write(kOldest, "t.stdout.0", "two\n");
    cursor.refresh_newest("", kLogsNow);
    EXPECT_THAT(texts(cursor.read("", 1000, 100, false)), ElementsAre("two"));
    // What comes later is in another file.
    write(kOldest, "t.stdout.1", "three\n");
    cursor.look(alloc_dir(kOldest), kLogsNow);
    EXPECT_FALSE(cursor.is_open());
    EXPECT_THAT(
        texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)), ElementsAre("two", "three")
    );
}

TEST_F(LogsTest, TheFirstLookFindsFilesWithAndWithoutTheOneToGoOnWith) {
    make_alloc(kOldest);
    for (const char* number : {"3", "4", "5"}) {
        write(kOldest, std::string("t.stdout.") + number, std::string(number) + "\n");
    }
    for (const std::int64_t at : {0, 3, 4}) {
        LogCursor cursor("t.stdout", {at, 0}, 2);
        cursor.look(alloc_dir(kOldest), kLogsNow);
        const std::vector<std::string> all{"3", "4", "5"};
        EXPECT_THAT(
            texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)),
            ElementsAreArray(all.begin() + std::max<std::int64_t>(at - 3, 0), all.end())
        );
    }
}

TEST_F(LogsTest, WhatASkippedStreamHadNotWrittenIsNotLost) {
    make_alloc(kOldest);
    LogCursor cursor("t.stdout", {}, 1000);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    cursor.skip_to_end();
    write(kOldest, "t.stdout.0", "one\n");
    cursor.look(alloc_dir(kOldest), kLogsNow);
    EXPECT_THAT(texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)), ElementsAre("one"));
    EXPECT_EQ(cursor.take_lost(), 0);
}

TEST_F(LogsTest, ALineWaitsForItsEndUntilItsTaskHasEnded) {
    make_alloc(kOldest);
    write(kOldest, "t.stdout.0", "one\ntw");
    LogCursor cursor("t.stdout", {}, 1000);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    const auto first = cursor.read(alloc_dir(kOldest), 1000, 100, false);
    EXPECT_THAT(texts(first), ElementsAre("one"));
    cursor.advance(first.back().next);
    EXPECT_TRUE(cursor.has_more());
    EXPECT_THAT(cursor.read(alloc_dir(kOldest), 1000, 100, false), IsEmpty());
    EXPECT_THAT(texts(cursor.read(alloc_dir(kOldest), 1000, 100, true)), ElementsAre("tw"));
    write(kOldest, "t.stdout.0", "o\n");
    cursor.look(alloc_dir(kOldest), kLogsNow);
    EXPECT_THAT(texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)), ElementsAre("two"));
}

TEST_F(LogsTest, ALongLineIsCutBetweenCharacters) {
    make_alloc(kOldest);
    write(kOldest, "t.stdout.0", "abc\xc3\xa4\xc3\xa4xyz\n");
    LogCursor cursor("t.stdout", {}, 1000);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    EXPECT_THAT(
        texts(cursor.read(alloc_dir(kOldest), 1000, 4, false)),
        ElementsAre("abc", "\xc3\xa4\xc3\xa4", "xyz")
    );
}

TEST_F(LogsTest, MoreFilesMayBeginBetweenTwoLooksThanStay) {
    make_alloc(kOldest);
    RotatingWriter writer(alloc_dir(kOldest), 1, 4);
    writer.write("one\n");
    LogCursor cursor("t.stdout", {}, 4);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    writer.write("two\n333\n444\n");
    EXPECT_TRUE(cursor.look(alloc_dir(kOldest), kLogsNow));
    EXPECT_THAT(
        texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)),
        ElementsAre("one", "two", "333", "444")
    );
}

TEST_F(LogsTest, AFileThatCannotBeOpenedForNowIsNotSkipped) {
    make_alloc(kOldest);
    write(kOldest, "t.stdout.0", "one\n");
    write(kOldest, "t.stdout.1", "two\n");
    LogCursor cursor("t.stdout", {}, 4);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    // A lease makes opens fail temporarily, like running out of descriptors.
    const std::string path = alloc_dir(kOldest) + "/alloc/logs/t.stdout.0";
    const int held = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
    auto* const handler = std::signal(SIGIO, SIG_IGN);
    if (::fcntl(held, F_SETLEASE, F_WRLCK) != 0) {
        ::close(held);
        GTEST_SKIP() << "no leases on this file system";
    }
    EXPECT_THAT(cursor.read(alloc_dir(kOldest), 1000, 100, false), IsEmpty());
    ::close(held);
    std::signal(SIGIO, handler);
    EXPECT_EQ(cursor.take_lost(), 0);
    EXPECT_THAT(
        texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)), ElementsAre("one", "two")
    );
}

TEST_F(LogsTest, WhatWasGivenUpIsCountedAndTheRestIsRead) {
    make_alloc(kOldest);
    write(kOldest, "t.stdout.0", std::string(99, 'a') + "\n");
    write(kOldest, "t.stdout.3", "later\n");
    LogCursor cursor("t.stdout", {}, 100);
    cursor.look(alloc_dir(kOldest), kLogsNow);
    fs::remove(alloc_dir(kOldest) + "/alloc/logs/t.stdout.0");
    EXPECT_THAT(texts(cursor.read(alloc_dir(kOldest), 1000, 100, false)), ElementsAre("later"));
    EXPECT_EQ(cursor.take_lost(), 300);
}

TEST_F(LogsTest, ATornRecordOfPositionsIsCutOff) {
    const std::string path = (root_ / "positions").string();
    {
        auto positions = std::move(LogPositions::open(path).value());
        EXPECT_TRUE(positions->is_new());
        ASSERT_TRUE(positions->put({{"a", {1, 2}}, {"b", {3, 4}}}));
    }
    fs::resize_file(path, fs::file_size(path) - 1);
    {
        auto positions = std::move(LogPositions::open(path).value());
        EXPECT_FALSE(positions->is_new());
        EXPECT_EQ(positions->find("a"), (LogPosition{1, 2}));
        EXPECT_EQ(positions->find("b"), std::nullopt);
        ASSERT_TRUE(positions->put({{"b", {5, 6}}}));
    }
    EXPECT_EQ(LogPositions::open(path).value()->find("b"), (LogPosition{5, 6}));
}

TEST_F(LogsTest, LogsOfGoneAllocationsStayByRunAgeAndSize) {
    const LogCatalog::Sent nobody_waits{
        [](const Uuid&) { return true; },
        [](const Uuid&, const auto&, std::int64_t) { return true; }
    };
    const LogCatalog::Rules rules{.keep_for = hours(1), .keep_runs = 1};
    auto catalog = std::make_unique<LogCatalog>(root_.string(), rules);
    ASSERT_TRUE(catalog->open());
    WallTime now = kLogsNow;
    for (const Uuid& id : {kOldest, kMiddle, kNewest}) {
        make_alloc(id);
        write(id, "t.stdout.0", "hello\n");
        write(id, "other.txt", "not a log");
        catalog->begin(about(id));
        EXPECT_TRUE(catalog->keep(id, now));
        now = now + minutes(25);
    }
    const std::string kept = catalog->retained_dir(kOldest);
    EXPECT_TRUE(fs::exists(kept + "/alloc/logs/t.stdout.0"));
    EXPECT_FALSE(fs::exists(kept + "/alloc/logs/other.txt"));
    EXPECT_EQ(catalog->totals().kept_bytes, 18);

    // The retained logs survive an agent restart.
    catalog = std::make_unique<LogCatalog>(root_.string(), rules);
    ASSERT_TRUE(catalog->open());
    protocol::CallRequest requested;
    requested.path = "11111111";
    ASSERT_EQ(catalog->find(requested).size(), 1U);
    EXPECT_EQ(catalog->find(requested)[0].job_id, "web");
    requested.path = "";
    requested.set = {{"namespace", "default"}, {"job", "web"}};
    EXPECT_EQ(catalog->find(requested).size(), 3U);
    requested.set["namespace"] = "other";
    EXPECT_THAT(catalog->find(requested), IsEmpty());

    // The first is too old, the others are not; later only the newest run is left.
    EXPECT_THAT(catalog->prune(now, nobody_waits), ElementsAre(kOldest));
    EXPECT_FALSE(fs::exists(kept));
    EXPECT_THAT(catalog->prune(now + hours(9), nobody_waits), ElementsAre(kMiddle));
    catalog->set_rules({.keep_for = hours(1), .keep_runs = 1, .keep_bytes = 5});
    EXPECT_THAT(catalog->prune(now + hours(9), nobody_waits), ElementsAre(kNewest));
}

TEST_F(LogsTest, AFullDiskSparesTheLogsThatAJobAskedToKeep) {
    LogCatalog catalog(root_.string(), {});
    ASSERT_TRUE(catalog.open());
    for (const Uuid& id : {kOldest, kMiddle}) {
        make_alloc(id);
        write(id, "t.stdout.0", "hello\n");
        protocol::KeptLogs logs = about(id);
        logs.keep_for = id == kOldest ? std::optional(hours(720)) : std::nullopt;
        catalog.begin(logs);
        EXPECT_TRUE(catalog.keep(id, kLogsNow));
    }
    const LogCatalog::Sent everything{
        [](const Uuid&) { return true; },
        [](const Uuid&, const auto&, std::int64_t) { return true; }
    };
    EXPECT_THAT(catalog.prune(kLogsNow, everything, 7), IsEmpty());
    EXPECT_THAT(catalog.prune(kLogsNow, everything, 6), ElementsAre(kMiddle));
}

TEST_F(LogsTest, AFullDiskFirstTakesLogsThatWouldSoonBeDeleted) {
    LogCatalog catalog(root_.string(), {});
    ASSERT_TRUE(catalog.open());
    const Uuid result = Uuid::derived(kOldest, 1);
    make_alloc(result);
    write(result, "t.stdout.0", "42\n");
    catalog.begin(about(result));
    EXPECT_TRUE(catalog.keep(result, kLogsNow - seconds(1)));
    make_alloc(kOldest);
    write(kOldest, "t.stdout.0", "hello\n");
    protocol::KeptLogs logs = about(kOldest);
    logs.keep_for = LogCatalog::kBriefRetention;
    logs.keep_runs = 0;
    catalog.begin(logs);
    EXPECT_TRUE(catalog.keep(kOldest, kLogsNow));
    const LogCatalog::Sent everything{
        [](const Uuid&) { return true; },
        [](const Uuid&, const auto&, std::int64_t) { return true; }
    };
    EXPECT_THAT(catalog.prune(kLogsNow, everything), IsEmpty());
    EXPECT_THAT(catalog.prune(kLogsNow, everything, 3), ElementsAre(kOldest));
}

TEST_F(LogsTest, LogsThatWereNotSentWaitWithinTheirBound) {
    LogCatalog catalog(
        root_.string(), {.keep_for = {}, .keep_runs = 0, .keep_bytes = 100, .unsent_bytes = 8}
    );
    ASSERT_TRUE(catalog.open());
    catalog.set_forwards(true);
    WallTime now = kLogsNow;
    for (const Uuid& id : {kOldest, kMiddle}) {
        make_alloc(id);
        write(id, "t.stdout.0", "hello\n");
        catalog.begin(about(id));
        EXPECT_TRUE(catalog.keep(id, now));
        now = now + seconds(5);
    }
    const LogCatalog::Sent nothing{
        [](const Uuid&) { return false; },
        [](const Uuid&, const auto&, std::int64_t) { return false; }
    };
    EXPECT_THAT(catalog.prune(now, nothing), ElementsAre(kOldest));
    EXPECT_THAT(catalog.prune(now + seconds(60), nothing), IsEmpty());
    const LogCatalog::Sent everything{
        [](const Uuid&) { return true; },
        [](const Uuid&, const auto&, std::int64_t) { return true; }
    };
    EXPECT_THAT(catalog.prune(now + seconds(120), everything), ElementsAre(kMiddle));
}

TEST_F(LogsTest, TheDirectoryTellsWhoseLogsItHasAfterTheAgentWasKilled) {
    make_alloc(kOldest);
    write(kOldest, "t.stderr.0", "oops\n");
    {
        LogCatalog catalog(root_.string(), {});
        ASSERT_TRUE(catalog.open());
        catalog.begin(about(kOldest));
        catalog.leave(kOldest);
    }
    LogCatalog catalog(root_.string(), {});
    ASSERT_TRUE(catalog.open());
    EXPECT_TRUE(catalog.keep(kOldest, kLogsNow));
    EXPECT_TRUE(catalog.is_kept(kOldest));
    make_alloc(kMiddle);
    write(kMiddle, "t.stderr.0", "whose?\n");
    EXPECT_FALSE(catalog.keep(kMiddle, kLogsNow)) << "nobody knows whose it is";
}

}  // namespace
}  // namespace nl::drivers
