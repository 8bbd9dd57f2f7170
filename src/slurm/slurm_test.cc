// Runs the scenarios in testdata. Each is an input of run_transcript(), a line "----", the output,
// and a line "====". NL_REWRITE=1 updates the outputs; review the diff afterwards.

#include "base/testing/source_dir.h"
#include "slurm/testing/transcript.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

namespace nl::slurm {
namespace {

void run_scenarios(const std::string& name) {
    const std::string path = source_dir() + "/src/slurm/testdata/" + name;
    std::ostringstream file;
    file << std::ifstream(path).rdbuf();
    const std::string text = file.str();
    const bool rewrites = std::getenv("NL_REWRITE") != nullptr;  // NOLINT(concurrency-mt-unsafe)
    std::string rewritten;
    for (const std::string_view scenario : strings::split(text, "====\n")) {
        const auto parts = strings::split(scenario, "\n----\n", 2);
        if (scenario.empty()) {
            continue;
        }
        ASSERT_EQ(parts.size(), 2U) << scenario;
        const std::string output = testing::run_transcript(parts[0]);
        EXPECT_TRUE(rewrites || output == parts[1]) << parts[0] << "\nprinted:\n" << output;
        rewritten += fmt::format("{}\n----\n{}====\n", parts[0], output);
    }
    EXPECT_FALSE(rewritten.empty());
    if (rewrites) {
        std::ofstream(path) << rewritten;
    }
}

TEST(Slurm, Submissions) {
    run_scenarios("submissions.txt");
}

TEST(Slurm, Reports) {
    run_scenarios("reports.txt");
}

TEST(Slurm, ScriptsThatCannotRunAreRefused) {
    using namespace std::string_view_literals;
    for (const auto script : {""sv, "true\n"sv, "#!/bin/sh\r\ntrue\r\n"sv, "#!/bin/sh\n\0"sv}) {
        EXPECT_FALSE(sbatch_options({}, {}, script)) << script;
    }
}

TEST(Slurm, WaitingReturnsTheHighestExitCode) {
    const auto code = [](std::vector<Item> items) {
        return exit_code_of({.items = std::move(items)});
    };
    EXPECT_EQ(code({{.state = State::Completed}}), 0);
    EXPECT_EQ(
        code({{.state = State::Failed, .exit_code = 7}, {.state = State::Failed, .exit_code = 3}}),
        7
    );
    EXPECT_EQ(code({{.state = State::Failed, .exit_code = 137, .signal = 9}}), 1);
    EXPECT_EQ(code({{.state = State::Completed}, {.state = State::Cancelled}}), 1);
}

TEST(Slurm, HostListsKeepTheirZeros) {
    EXPECT_EQ(
        *expand_host_list("a[08-10,3]x,b"),
        (std::vector<std::string>{"a08x", "a09x", "a10x", "a3x", "b"})
    );
    for (const char* list : {"a[1", "a]1[", "a[2-1]", "a[1-99999]", "a[1][2]"}) {
        EXPECT_FALSE(expand_host_list(list)) << list;
    }
}

}  // namespace
}  // namespace nl::slurm
