// Runs the scenarios in testdata. Each is an input of run_transcript(), a line "----", the output,
// and a line "====". NL_REWRITE=1 updates the outputs; review the diff afterwards.

#include "base/testing/source_dir.h"
#include "slurm/support.h"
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

TEST(Slurm, AModelMatchesAllItsVariantsInTheWholeCluster) {
    Cluster cluster{
        .nodes =
            {
                {.name = "a", .cpus = 4, .gpus = {{"nvidia/gpu/RTX 4090", 4}}},
                {.name = "b", .cpus = 4, .gpus = {{"nvidia/gpu/A100-40GB", 2}}},
                {.name = "c", .cpus = 4, .gpus = {{"nvidia/gpu/A100-80GB", 4}}},
            }
    };
    const auto place_cards = [&](const std::string& gres) {
        Options options;
        options.set("gres", gres);
        return place(read_request(options).value(), "", cluster);
    };
    EXPECT_EQ(place_cards("gpu:a100:2").value().gpus.at(0).models.size(), 2U);
    const std::vector<std::string> larger{"nvidia/gpu/A100-80GB"};
    EXPECT_EQ(place_cards("gpu:a100:4").value().gpus.at(0).models, larger);
    cluster.nodes[1].is_usable = cluster.nodes[2].is_usable = false;
    EXPECT_FALSE(place_cards("gpu:a100:1"));
    EXPECT_TRUE(place_cards("gpu:h100:1").value().warning.contains("h100"));
}

TEST(Slurm, MappedPartitionsAndDeclaredFeaturesSelectNodes) {
    using Names = std::vector<std::string>;
    const Cluster cluster{
        .nodes =
            {{.name = "a",
              .partition = "default",
              .cpus = 4,
              .mapped_partitions = {"big"},
              .features = {"a100", "nvlink"}},
             {.name = "b",
              .partition = "default",
              .cpus = 4,
              .mapped_partitions = {"rtx"},
              .features = {"rtx"}},
             {.name = "c",
              .partition = "spare",
              .cpus = 4,
              .mapped_partitions = {"old"},
              .features = {"v100", "nvlink"}}},
        .partitions = {"short"}
    };
    const auto request = [](const std::string& partition, const std::string& constraint) {
        Options options;
        for (const auto& [name, value] :
             {std::pair("partition", partition), std::pair("constraint", constraint)}) {
            if (!value.empty()) {
                options.set(name, value);
            }
        }
        return read_request(options).value();
    };
    const auto placed = [&](const Request& one) {
        return place(one, choose_partition(one, cluster), cluster);
    };
    for (const auto& [partition, constraint, unselected] :
         std::vector<std::tuple<std::string, std::string, Names>>{
             {"big", "", {"b", "c"}},
             {"big,rtx", "", {"c"}},
             {"short", "skylake", {}},
             {"default,big", "", {}},
             {"", "a100|h100", {"b", "c"}},
             {"", "ib&nvlink", {"b"}},
             {"", "rtx|a100&nvlink", {"b", "c"}},
             {"", "rtx|(a100&nvlink)", {"c"}},
             {"", "[rtx*1|v100", {"a"}}
         }) {
        EXPECT_EQ(unselected_nodes(request(partition, constraint), cluster), unselected)
            << partition << constraint;
    }
    EXPECT_EQ(placed(request("old", "")).value().partition, "spare");
    EXPECT_EQ(placed(request("short,rtx", "")).value().partition_name, "rtx");
    EXPECT_EQ(placed(request("big", "nvlink")).value().warning, "");
    EXPECT_TRUE(placed(request("", "ib&nvlink")).value().warning.ends_with(": the feature ib"));
    EXPECT_TRUE(placed(request("", "skylake")).value().warning.ends_with(": --constraint=skylake"));
    EXPECT_FALSE(placed(request("rtx", "a100")));
}

TEST(Slurm, AnExclusiveJobFitsEachOfTheLargestNodesThatTakeJobs) {
    const Cluster cluster{
        .nodes =
            {
                {.name = "a", .cpus = 4, .exclusive_gpus = {{"A", 2}}},
                {.name = "b", .cpus = 4, .exclusive_gpus = {{"B", 2}}},
                {.name = "drained", .is_draining = true, .cpus = 8, .exclusive_gpus = {{"C", 4}}},
                {.name = "small", .cpus = 2, .exclusive_gpus = {{"D", 2}}},
            }
    };
    Options options;
    options.set("exclusive", "");
    const Placement placement = place(read_request(options).value(), "", cluster).value();
    EXPECT_EQ(placement.cpus, 4);
    EXPECT_EQ(placement.gpu_count(), 2);
    EXPECT_EQ(placement.gpus.at(0).models, (std::vector<std::string>{"A", "B"}));
}

TEST(Slurm, AStepWaitsForCoresOnlyIfItIsExclusive) {
    const auto waits = [](const std::vector<std::string>& words) {
        const Options options = parse_options("srun", words).value();
        return read_step(options, {{"SLURM_CPUS_ON_NODE", "4"}}).value().has_own_cores;
    };
    EXPECT_FALSE(waits({"-c4", "a"}));
    EXPECT_TRUE(waits({"-c4", "--exact", "a"}));
    EXPECT_FALSE(waits({"--exclusive", "--overlap", "a"}));
}

TEST(Slurm, AStepSharesItsCardsIfTheEnvironmentSaysSo) {
    const std::vector<std::string> words{"-G1", "a"};
    const Options options = parse_options("srun", words).value();
    StringMap job{{"SLURM_CPUS_ON_NODE", "4"}, {"SLURM_GPUS_ON_NODE", "1"}};
    EXPECT_TRUE(read_step(options, job).value().has_own_gpus);
    job["SLURM_OVERLAP"] = "1";
    EXPECT_FALSE(read_step(options, job).value().has_own_gpus);
}

TEST(Slurm, AnOverlappingStepKeepsTheCardThatItsScriptChose) {
    const std::vector<std::string> words{"--overlap", "-G1", "a"};
    const StringMap job{
        {"SLURM_CPUS_ON_NODE", "4"}, {"SLURM_GPUS_ON_NODE", "2"}, {"CUDA_VISIBLE_DEVICES", "1"}
    };
    const Step step = read_step(parse_options("srun", words).value(), job).value();
    EXPECT_EQ(task_gpu_variables(step, {0}, 0).at("CUDA_VISIBLE_DEVICES"), "1");
}

TEST(Slurm, AnExclusiveJobTakesNoCardsThatWouldKeepItOffAnEqualNode) {
    const auto cards = [](const std::vector<std::string>& words, std::int64_t other_cpus) {
        const Map<std::int64_t> two{{"nvidia/gpu/A100", 2}};
        Cluster cluster;
        cluster.nodes.push_back({.name = "a", .cpus = 8, .gpus = two, .exclusive_gpus = two});
        cluster.nodes.push_back({.name = "b", .cpus = other_cpus});
        const Request request = read_request(parse_options("sbatch", words).value()).value();
        return place(request, "", cluster).value().gpu_count();
    };
    EXPECT_EQ(cards({"--exclusive"}, 8), 0);
    EXPECT_EQ(cards({"--exclusive"}, 4), 2);
    EXPECT_EQ(cards({"--exclusive", "-G1"}, 8), 2);
}

TEST(Slurm, ADrainedNodeShowsItsReasonAndItsCards) {
    const Node node{
        .name = "a",
        .is_draining = true,
        .cpus = 4,
        .memory_mb = 4096,
        .gpus = {{"acme/gpu/X", 2}},
        .used_gpus = {{"acme/gpu/X", 1}},
        .used_cpus = 1,
        .used_memory_mb = 100,
        .reason = "new disk"
    };
    const std::string text = show_node(node, {}, true);
    for (const char* part :
         {"State=MIXED+DRAIN", "AllocTRES=cpu=1,mem=100M,gres/gpu=1", "Reason=new disk"}) {
        EXPECT_TRUE(text.contains(part)) << text;
    }
}

TEST(Slurm, OnlyRefusedOptionsAreRejectedAndEachByItsName) {
    for (const std::string_view command : kCommands) {
        for (const OptionSpec& spec : option_specs(command)) {
            const std::vector<std::string> words{
                fmt::format("--{}{}", spec.name, spec.needs_value() ? "=1" : "")
            };
            const Result<Options> parsed = parse_options(command, words);
            EXPECT_EQ(parsed.has_value(), spec.support != Support::Refused) << words[0];
            EXPECT_TRUE(
                parsed ? parsed->has(spec.name) : parsed.error().message.contains(spec.name)
            ) << command
              << " " << words[0];
        }
    }
}

TEST(Slurm, OnlyRefusedFormatFieldsAreRejected) {
    for (const char* command : {"squeue", "sacct", "sinfo"}) {
        for (const FieldSupport& field : format_fields(command)) {
            const bool is_named = field.name[0] != '%' && std::string_view(command) != "sacct";
            const std::string output = testing::run_transcript(
                fmt::format("{} -{} {}", command, is_named ? 'O' : 'o', field.name)
            );
            EXPECT_EQ(output.starts_with("error: "), field.support == Support::Refused)
                << command << " " << field.name;
        }
    }
}

TEST(Slurm, TheManualListsEveryOptionAndField) {
    const std::string path = source_dir() + "/docs/reference/slurm-options.md";
    std::ostringstream file;
    file << std::ifstream(path).rdbuf();
    const std::string page = file.str();
    const std::string wanted = page.substr(0, page.find("## sbatch\n")) + support_tables();
    if (std::getenv("NL_REWRITE") != nullptr) {  // NOLINT(concurrency-mt-unsafe)
        std::ofstream(path) << wanted;
    } else {
        EXPECT_EQ(page, wanted) << "run this test with NL_REWRITE=1";
    }
}

TEST(Slurm, APendingJobHasTheReasonOfTheQueue) {
    EXPECT_EQ(pending_reason("memory", ""), "Resources");
    EXPECT_EQ(pending_reason("its namespace's quota", ""), "AssociationResourceLimit");
    EXPECT_EQ(pending_reason("room that is kept for the service quota", ""), "ReservedForService");
    EXPECT_EQ(pending_reason("CPU", "directory"), "DirectoryNotShared");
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
