#include "install/first_config.h"

#include "agent/config/config_file.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

namespace nl::install {
namespace {

struct InstallConfig : ::testing::Test {
    FoundConfig after_writing(const std::string& name, const std::string& text) const {
        EXPECT_TRUE(machine.create_directory(kConfigDirectory).has_value());
        EXPECT_TRUE(machine.put(std::string(kConfigDirectory) + "/" + name, text).has_value());
        return find_config(machine).value();
    }
    std::string generated(const FirstConfig& wanted) const {
        const auto others =
            agent::parse_config("bind_addr = \"127.0.0.1\"\nadvertise {\n}\n", "own.hcl");
        FirstConfig local = wanted;
        local.advertise = "127.0.0.1";
        const auto text = first_config_text(machine, local, others.value());
        EXPECT_TRUE(text.has_value()) << text.error().message;
        return text.value_or("");
    }

    io::TempDir root;
    Machine machine =
        Machine::open({.root = root.path(), .report = [](std::string_view) {}}).value();
};

TEST_F(InstallConfig, OnlyTheFirstServerBootstraps) {
    EXPECT_TRUE(generated({}).contains("bootstrap_expect = 1"));
    EXPECT_FALSE(generated({.invited_by = "127.0.0.1:4646"}).contains("bootstrap"));
    const auto node =
        after_writing("nomad.hcl", generated({.server = false, .invited_by = "127.0.0.1:4646"}));
    EXPECT_TRUE(is_node(node.merged));
    EXPECT_FALSE(is_server(node.merged));
}

TEST_F(InstallConfig, LeavesTheBindAddressToTheUser) {
    EXPECT_FALSE(generated({}).contains("bind_addr"));
}

TEST_F(InstallConfig, IsUserManagedOnceAnotherFileSetsARole) {
    EXPECT_FALSE(find_config(machine).value().has_files);
    EXPECT_TRUE(after_writing("nomad.hcl", generated({})).has_generated_file);
    EXPECT_FALSE(after_writing("own.hcl", "datacenter = \"east\"\n").is_user_managed);
    EXPECT_FALSE(after_writing("own.hcl.bak", "client { enabled = true }\n").is_user_managed);
    EXPECT_TRUE(after_writing("own.hcl", "client { enabled = true }\n").is_user_managed);
}

TEST_F(InstallConfig, DoesNotClaimAFileOfTheSameName) {
    const FoundConfig found = after_writing("nomad.hcl", "datacenter = \"east\"\n");
    EXPECT_TRUE(found.is_user_managed);
    EXPECT_FALSE(found.has_generated_file);
}

}  // namespace
}  // namespace nl::install
