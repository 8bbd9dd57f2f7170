#include "cli/top/gpu_table.h"

#include <gtest/gtest.h>

namespace nl::cli {
namespace {

TEST(GpuTable, NamesTheHolderTheLimitAndAnIdleCard) {
    const auto cards = parse_json(R"([
        {"ID": "GPU-11111111-aaaa", "NodeName": "a", "IsAvailable": true, "LoadPercent": 0,
         "MemoryBytes": 1048576, "MemoryTotalBytes": 8589934592, "IdleSince": 2800000000000,
         "Holders": [{"JobID": "fit", "SubmitterName": "one", "Deadline": 10600000000000}]},
        {"ID": "1", "NodeName": "a", "IsAvailable": true, "LoadPercent": -1, "MemoryBytes": -1},
        {"ID": "2", "NodeName": "a", "OtherHolders": 1, "LoadPercent": 97, "MemoryBytes": -1}])");
    ASSERT_TRUE(cards.has_value());
    const std::vector<std::string> lines = gpu_table(*cards, WallTime{} + seconds(10'000));
    ASSERT_EQ(lines.size(), 4U);
    for (const char* part : {"GPU-11111111 ", "fit (one)", "in 10m", "idle for 2h", "1/8192"}) {
        EXPECT_TRUE(lines.at(1).contains(part)) << lines.at(1);
    }
    EXPECT_TRUE(lines.at(2).contains("free")) << lines.at(2);
    EXPECT_TRUE(lines.at(3).contains("1 other job") && lines.at(3).contains("97%")) << lines.at(3);
    EXPECT_TRUE(gpu_table(Doc(), WallTime{}).empty());
}

}  // namespace
}  // namespace nl::cli
