#include "backup/cluster_probe.h"

#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

namespace nl::backup {
namespace {

TEST(ClusterProbe, OnlyTheNamedClusterAndVersionsWithoutNamesRespond) {
    const io::TempDir temp;
    const auto store = drivers::open_output_directory(temp.path(), {});
    const auto is_detected = [&](const std::string& wanted, const std::string& running) {
        const auto archiver = [&](Duration) { EXPECT_TRUE(answer_cluster_probe(*store, running)); };
        return probe_cluster(*store, wanted, archiver).value();
    };
    EXPECT_TRUE(is_detected("production", "production"));
    EXPECT_FALSE(is_detected("production", "staging"));
    EXPECT_TRUE(is_detected("production", ""));
    EXPECT_TRUE(is_detected("", "production"));
}

}  // namespace
}  // namespace nl::backup
