#include "drivers/outputs/outputs.h"

#include "drivers/outputs/output_files.h"
#include "io/files.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <future>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

/// A node with one allocation and a directory store.
struct OutputsRig {
    OutputsRig() {
        fs::remove_all(root);
        fs::create_directories(root + "/store");
        fs::create_directories(directory + "/alloc/logs");
        fs::create_directories(directory + "/t/local/model");
        fs::create_directories(directory + "/t/secrets");
        write("alloc/a.csv", "a");
        write("t/local/model/w", "weights");
        write("t/secrets/key", "secret");
        write("alloc/logs/t.stdout.0", "one ");
        write("alloc/logs/t.stdout.1", "two");
        write("alloc/logs/t.stderr.0", "oh");
    }
    ~OutputsRig() { fs::remove_all(root); }
    OutputsRig(const OutputsRig&) = delete;
    OutputsRig& operator=(const OutputsRig&) = delete;

    void write(const std::string& name, const std::string& text) const {
        ASSERT_TRUE(io::write_file_atomic(directory + "/" + name, text));
    }

    model::OutputOrder order(std::int64_t number) const {
        model::OutputOrder out;
        out.namespace_ = "default";
        out.job = "train";
        out.run = model::output_run({number}, "train", "", static_cast<std::uint64_t>(number));
        out.step = "fit";
        out.copy = model::kOutputOnlyCopy;
        out.attempt = model::output_attempt({number}, "id", true);
        out.succeeded = true;
        out.patterns = {"alloc/*.csv", "local/model", "stdout"};
        out.tasks = {"t"};
        out.summary = "{}";
        out.keep_runs = 2;
        return out;
    }

    Result<std::string> keep(const model::OutputOrder& order) {
        std::promise<Result<std::string>> done;
        outputs.keep({Uuid{}, encode(order)}, directory, [&](Result<std::string> result) {
            done.set_value(std::move(result));
        });
        return done.get_future().get();
    }

    std::vector<std::string> stored() const {
        std::vector<std::string> out;
        for (const auto& one : fs::recursive_directory_iterator(root + "/store/default/train")) {
            if (one.is_regular_file()) {
                out.push_back(one.path().filename().string());
            }
        }
        std::ranges::sort(out);
        return out;
    }

    std::string root = (fs::temp_directory_path() / fmt::format("outputs-{}", getpid())).string();
    std::string directory = root + "/alloc";
    bool is_mounted = true;
    std::vector<std::string> log;
    /// Called when the store is opened.
    std::function<void()> on_ask = [] {};
    Outputs outputs{Outputs::Options{
        .ask = [this](const auto&, const auto&) -> Result<protocol::OutputPermit> {
            on_ask();
            return protocol::OutputPermit{"volume", "shared", "", ""};
        },
        .volume_path = [this](const auto&) { return is_mounted ? root + "/store" : ""; },
        .wall = [] { return WallTime{1'000'000}; },
        .log = [this](const std::string& line) { log.push_back(line); }
    }};
};

TEST(Outputs, KeepsWhatThePatternsNameAndNoSecret) {
    OutputsRig rig;
    const auto kept = rig.keep(rig.order(1));
    ASSERT_TRUE(kept) << kept.error().message;
    EXPECT_EQ(*kept, "3 files stored, 15 bytes");
    EXPECT_EQ(rig.stored(), (std::vector<std::string>{"a.csv", "stdout", "summary.json", "w"}));
}

TEST(Outputs, KeepsTheTargetOfALinkOnlyIfItIsInTheSameDirectoryTree) {
    OutputsRig rig;
    fs::create_symlink("w", rig.directory + "/t/local/model/best");
    fs::create_symlink("../../secrets/key", rig.directory + "/t/local/model/stolen");
    fs::create_symlink("missing", rig.directory + "/t/local/model/dangling");
    const auto kept = rig.keep(rig.order(1));
    ASSERT_TRUE(kept) << kept.error().message;
    EXPECT_EQ(*kept, "4 files stored, 22 bytes");
    EXPECT_EQ(
        rig.stored(),
        (std::vector<std::string>{
            "a.csv", "best", "omitted-links.txt", "stdout", "summary.json", "w"
        })
    );
}

TEST(Outputs, AnOutputThatWasNotWrittenIsTheStepsOwnMistake) {
    OutputsRig rig;
    model::OutputOrder order = rig.order(1);
    order.patterns = {"local/none"};
    const auto kept = rig.keep(order);
    ASSERT_FALSE(kept);
    EXPECT_EQ(kept.error().code, ErrorCode::InvalidArgument);
    // A failed step is not required to write its outputs.
    order.succeeded = false;
    EXPECT_TRUE(rig.keep(order));
}

TEST(Outputs, AStoreThatIsAwayMayComeBack) {
    OutputsRig rig;
    rig.is_mounted = false;
    const auto kept = rig.keep(rig.order(1));
    ASSERT_FALSE(kept);
    EXPECT_EQ(kept.error().code, ErrorCode::Unavailable);
    rig.is_mounted = true;
    EXPECT_TRUE(rig.outputs.retry_upload(Uuid{}, rig.directory));
    EXPECT_EQ(rig.stored().size(), 4);
}

TEST(Outputs, OnlyOneTakesTheFilesOfAnAllocation) {
    OutputsRig rig;
    std::atomic<int> requested = 0;
    std::promise<void> second_asks;
    std::future<Result<std::string>> again;
    rig.on_ask = [&] {
        if (++requested == 2) {
            second_asks.set_value();
        } else if (requested == 1) {
            // A second request during the upload has time to start, but must wait.
            again = std::async(std::launch::async, [&] {
                return rig.outputs.retry_upload(Uuid{}, rig.directory);
            });
            constexpr std::chrono::milliseconds kTimeToBegin{100};
            EXPECT_EQ(second_asks.get_future().wait_for(kTimeToBegin), std::future_status::timeout);
        }
    };
    const auto kept = rig.keep(rig.order(1));
    ASSERT_TRUE(kept) << kept.error().message;
    const auto second = again.get();
    ASSERT_TRUE(second) << second.error().message;
    EXPECT_EQ(*second, *kept);
    EXPECT_EQ(requested, 1);
}

TEST(Outputs, OlderRunsGoAndABrokenRemovalIsTakenUpAgain) {
    OutputsRig rig;
    ASSERT_TRUE(rig.keep(rig.order(1)));
    ASSERT_TRUE(rig.keep(rig.order(2)));
    // Simulate a removal that was interrupted after its first step.
    const std::string job = rig.root + "/store/default/train/";
    const std::string mark = job + rig.order(1).run + "/" + std::string(model::kOutputRemoval);
    ASSERT_TRUE(io::write_file_atomic(mark, ""));
    ASSERT_TRUE(rig.keep(rig.order(3)));
    EXPECT_FALSE(fs::exists(job + rig.order(1).run));
    ASSERT_TRUE(rig.keep(rig.order(4)));
    EXPECT_FALSE(fs::exists(job + rig.order(2).run));
    EXPECT_TRUE(fs::exists(job + rig.order(3).run));
    EXPECT_TRUE(rig.log.empty());
}

TEST(Outputs, OlderRunsGoWhenAllTogetherAreTooLarge) {
    OutputsRig rig;
    model::OutputOrder order = rig.order(1);
    order.keep_runs = 0;
    // A run has 15 bytes of files, and its summary.
    order.keep_bytes = 2000;
    ASSERT_TRUE(rig.keep(order));
    const std::string job = rig.root + "/store/default/train/";
    // Simulate an agent that was killed during a write.
    const auto files = fs::recursive_directory_iterator(job + order.run);
    const auto whole = std::ranges::find_if(files, [](const fs::directory_entry& one) {
        return one.path().filename() == "a.csv";
    });
    ASSERT_NE(whole, fs::end(files));
    ASSERT_TRUE(io::write_file_atomic(whole->path().string() + ".unfinished", "b"));
    model::OutputOrder next = rig.order(2);
    next.keep_runs = 0;
    next.keep_bytes = 2000;
    ASSERT_TRUE(rig.keep(next));
    EXPECT_TRUE(fs::exists(job + order.run));
    next = rig.order(3);
    next.keep_runs = 0;
    next.keep_bytes = 1;
    ASSERT_TRUE(rig.keep(next));
    EXPECT_FALSE(fs::exists(job + order.run));
    EXPECT_FALSE(fs::exists(job + rig.order(2).run));
    // The newest stays, however large it is.
    EXPECT_TRUE(fs::exists(job + next.run));
}

TEST(Outputs, FilesOfAStepThatKeptItsResultAreThoseOfTheEarlierRun) {
    OutputsRig rig;
    ASSERT_TRUE(rig.keep(rig.order(1)));
    env::FetchArtifact work;
    work.source = "from::fit/model";
    work.options = {
        {"namespace", "default"}, {"job", "train"}, {"run", rig.order(2).run}, {"result", ""}
    };
    const std::string tree = rig.root + "/tree";
    const Stop never = [] { return std::optional<Error>(); };
    EXPECT_FALSE(rig.outputs.fetch(work, tree, never));
    work.options["result"] = "1";
    const auto fetched = rig.outputs.fetch(work, tree, never);
    ASSERT_TRUE(fetched) << fetched.error().message;
    EXPECT_TRUE(fs::exists(tree + "/model/w"));
}

// Jobs can also mount the store's directory.
TEST(Outputs, ALinkInTheStoreLeadsNobodyOutOfIt) {
    OutputsRig rig;
    fs::create_directories(rig.root + "/elsewhere/train");
    fs::create_directory_symlink(rig.root + "/elsewhere", rig.root + "/store/default");
    EXPECT_FALSE(rig.keep(rig.order(1)));
    EXPECT_TRUE(fs::is_empty(rig.root + "/elsewhere/train"));
}

TEST(Outputs, PatternsMeanFilesAndFolders) {
    EXPECT_TRUE(model::output_matches("alloc/*.csv", "alloc/a.csv"));
    EXPECT_FALSE(model::output_matches("alloc/*.csv", "alloc/b/a.csv"));
    EXPECT_TRUE(model::output_matches("alloc/**/*.csv", "alloc/b/c/a.csv"));
    EXPECT_TRUE(model::output_matches("**/b/**/*.csv", "b/a.csv"));
    EXPECT_FALSE(model::output_matches("a**/b", "ab"));
    EXPECT_TRUE(model::output_matches("local/model", "local/model/w/1"));
    EXPECT_FALSE(model::output_matches("local/mod", "local/model"));
    EXPECT_TRUE(model::output_matches("fit/**", "fit/0/local/model"));
}

}  // namespace
}  // namespace nl::drivers
