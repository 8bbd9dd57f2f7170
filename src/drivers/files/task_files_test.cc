// Directories of allocations that come while those of forgotten ones are taken away.

#include "drivers/files/task_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <string>
#include <utility>
#include <vector>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

constexpr auto kPatience = std::chrono::seconds(20);

const Uuid kForgotten = *Uuid::parse("11111111-1111-4111-8111-111111111111");
const Uuid kKept = *Uuid::parse("22222222-2222-4222-8222-222222222222");
const Uuid kNew = *Uuid::parse("33333333-3333-4333-8333-333333333333");

TEST(TaskFiles, AnAllocationThatComesDuringTheSweepKeepsItsDirectory) {
    char name[] = "/tmp/nl-task-files-XXXXXX";
    const fs::path root = ::mkdtemp(name);
    fs::create_directories(root / kForgotten.str());
    fs::create_directories(root / kKept.str());

    // The first removal's answer holds up the thread that removes until a new directory is there.
    std::promise<void> made;
    std::promise<void> removed;
    std::shared_future<void> new_is_there = made.get_future().share();
    auto files = DiskTaskFiles::open({.root = root.string()}, [&](env::FileDone done) {
        if (done.ticket == Ticket{1}) {
            new_is_there.wait_for(kPatience);
        } else if (done.ticket == Ticket{2}) {
            made.set_value();
        } else {
            removed.set_value();
        }
    });
    ASSERT_TRUE(files);
    const Uuid other = *Uuid::parse("44444444-4444-4444-8444-444444444444");
    (*files)->perform({Ticket{1}, env::RemoveAllocDir{other}});
    (*files)->remove_all_but({kKept});
    (*files)->perform({Ticket{2}, env::MakeAllocDir{.alloc = kNew}});
    ASSERT_EQ(new_is_there.wait_for(kPatience), std::future_status::ready);
    (*files)->perform({Ticket{3}, env::RemoveAllocDir{other}});
    ASSERT_EQ(removed.get_future().wait_for(kPatience), std::future_status::ready);

    EXPECT_TRUE(fs::exists(root / kNew.str() / "alloc/data"));
    EXPECT_TRUE(fs::exists(root / kKept.str()));
    EXPECT_FALSE(fs::exists(root / kForgotten.str()));
    files->reset();
    fs::remove_all(root);
}

TEST(TaskFiles, ADirectoryIsNotRemovedWhileItsMountsAreTakenAway) {
    char name[] = "/tmp/nl-task-files-XXXXXX";
    const fs::path root = ::mkdtemp(name);
    fs::create_directories(root / kForgotten.str());
    constexpr Ticket kRelease{1};
    constexpr Ticket kRemove{2};
    constexpr Ticket kMeasure{3};

    // The release holds up its thread until the one that removes has done what it was given.
    std::promise<void> measured;
    std::promise<void> removed;
    bool there_until_released = false;
    auto files = DiskTaskFiles::open({.root = root.string()}, [&](env::FileDone done) {
        if (done.ticket == kRelease) {
            measured.get_future().wait_for(kPatience);
            there_until_released = fs::exists(root / kForgotten.str());
        } else {
            (done.ticket == kMeasure ? measured : removed).set_value();
        }
    });
    ASSERT_TRUE(files);
    (*files)->perform({kRelease, env::ReleaseAllocDir{kForgotten}});
    (*files)->perform({kRemove, env::RemoveAllocDir{kForgotten}});
    (*files)->perform({kMeasure, env::MeasureAlloc{kKept}});
    ASSERT_EQ(removed.get_future().wait_for(kPatience), std::future_status::ready);
    files->reset();

    EXPECT_TRUE(there_until_released);
    EXPECT_FALSE(fs::exists(root / kForgotten.str()));
    fs::remove_all(root);
}

TEST(TaskFiles, AllocationsOfNomadStay) {
    char name[] = "/tmp/nl-task-files-XXXXXX";
    const fs::path data = ::mkdtemp(name);
    const fs::path root = data / "alloc";
    fs::create_directories(data / "client/state.db");
    fs::create_directories(root / kForgotten.str() / "alloc");
    std::promise<void> removed;
    auto files =
        DiskTaskFiles::open({.root = root.string(), .data_dir = data.string()}, [&](env::FileDone) {
            removed.set_value();
        });
    ASSERT_TRUE(files);
    (*files)->remove_all_but({});
    (*files)->perform({Ticket{1}, env::RemoveAllocDir{kKept}});
    ASSERT_EQ(removed.get_future().wait_for(kPatience), std::future_status::ready);
    EXPECT_TRUE(fs::exists(root / kForgotten.str() / "alloc"));
    files->reset();
    fs::remove_all(data);
}

/// Carries out the calls one after another; what each answers.
std::vector<Bytes> perform(const fs::path& root, std::vector<decltype(env::FileCall::work)> all) {
    std::vector<Bytes> out;
    std::promise<void> done;
    auto files = DiskTaskFiles::open({.root = root.string()}, [&](env::FileDone one) {
        EXPECT_TRUE(one.result) << one.result.error().message;
        out.push_back(one.data);
        if (out.size() == all.size()) {
            done.set_value();
        }
    });
    EXPECT_TRUE(files);
    for (std::size_t i = 0; i < all.size(); ++i) {
        (*files)->perform({Ticket{i + 1}, all[i]});
    }
    EXPECT_EQ(done.get_future().wait_for(kPatience), std::future_status::ready);
    return out;
}

void unmount_all(const fs::path& root) {
    for (const std::string& point : mounts_below(root.string())) {
        ::umount2(point.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
    }
}

TEST(TaskFiles, SecretsThatWentWithTheMachineComeBackInMemoryAlone) {
    if (::geteuid() != 0) {
        GTEST_SKIP() << "needs the right to mount";
    }
    char name[] = "/tmp/nl-task-files-XXXXXX";
    const fs::path root = ::mkdtemp(name);
    const env::WriteTaskFile word{
        .alloc = kKept, .task = "own", .path = "secrets/word", .content = "w"
    };
    env::WriteTaskFile linked = word;
    linked.task = "linked";
    const env::MakeTaskDir own{.alloc = kKept, .task = "own"};
    const env::MakeTaskDir link{.alloc = kKept, .task = "linked", .link_secrets = true};
    const auto answers =
        perform(root, {env::MakeAllocDir{kKept}, own, link, word, linked, own, link});
    EXPECT_THAT(answers, ::testing::ElementsAre(env::kMadeAllocData, "task", "task", "", "", "", ""));
    unmount_all(root);
    // What an agent that trusted the directory would have left on the disk.
    std::ofstream(root / kKept.str() / "own/secrets/left") << "w";
    env::MakeTaskDir own_again = own;
    own_again.only_missing = true;
    env::MakeTaskDir link_again = link;
    link_again.only_missing = true;
    EXPECT_THAT(
        perform(root, {own_again, link_again, word, linked, own_again, link_again}),
        ::testing::ElementsAre("secrets", "secrets", "", "", "", "")
    );
    for (const char* task : {"own", "linked"}) {
        EXPECT_TRUE(fs::exists(root / kKept.str() / task / "secrets/word"));
    }
    unmount_all(root);
    EXPECT_TRUE(fs::is_empty(root / kKept.str() / "own/secrets"));
    fs::remove_all(root);
}

TEST(TaskFiles, ModesDoNotDependOnTheProcess) {
    char name[] = "/tmp/nl-task-files-XXXXXX";
    const fs::path root = ::mkdtemp(name);
    const mode_t before = ::umask(0077);
    perform(root, {env::MakeAllocDir{kKept}, env::MakeTaskDir{.alloc = kKept, .task = "main"}});
    ::umask(before);
    const auto mode = [&](const char* below) {
        return static_cast<unsigned>(fs::status(root / kKept.str() / below).permissions());
    };
    EXPECT_EQ(mode(""), 0700U);
    EXPECT_EQ(mode("alloc/tmp"), 01777U);
    EXPECT_EQ(mode("main"), 0755U);
    EXPECT_EQ(mode("main/local"), 0777U);
    EXPECT_EQ(mode("main/secrets"), 0700U);
    unmount_all(root);
    fs::remove_all(root);
}

}  // namespace
}  // namespace nl::drivers
