// Tests the root file system of exec tasks with various chroot_env maps.

#include "drivers/oci/oci_root.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

class OciRoot : public ::testing::Test {
protected:
    void SetUp() override {
        char name[] = "/tmp/nl-root-XXXXXX";
        dir_ = mkdtemp(name);
        for (const char* directory :
             {"node/etc/ssl",
              "node/opt/java/bin",
              "node/opt/extra",
              "allocs/a/t/local",
              "allocs/a/alloc",
              "bundle/rootfs"}) {
            fs::create_directories(dir_ + "/" + directory);
        }
        write("node/etc/ssl/cert");
        write("node/opt/java/bin/java");
        write("node/opt/extra/f");
        fs::create_symlink("/opt/java/bin/java", dir_ + "/node/etc/java");
        task_.task_dir = dir_ + "/allocs/a/t";
        task_.alloc_dir = dir_ + "/allocs/a/alloc";
    }
    void TearDown() override { fs::remove_all(dir_); }
    void write(const std::string& name) const { std::ofstream(dir_ + "/" + name) << "x"; }
    OciInput input(const StringMap& chroot_env) const {
        OciInput in;
        add_root_files(chroot_env, hidden_, task_, in);
        add_task_files(task_, in);
        const auto made = add_mount_points(dir_ + "/bundle", in);
        EXPECT_TRUE(made.has_value()) << made.error().message;
        return in;
    }
    static const OciMount* at(const OciInput& in, const std::string& destination) {
        for (const OciMount& mount : in.mounts) {
            if (mount.destination == destination) {
                return &mount;
            }
        }
        return nullptr;
    }

    std::string dir_;
    std::vector<std::string> hidden_;
    client::TaskSpec task_;
};

TEST_F(OciRoot, NestedFoldersComeOnceAndHaveAPlace) {
    const std::string node = dir_ + "/node";
    const OciInput in = input(
        {{node + "/etc", "/etc"},
         {node + "/etc/ssl", "etc/ssl/"},
         {node + "/opt/extra", "/etc/extra"},
         {node + "/opt/extra/f", "/etc/deep/er/f"},
         {node + "/opt/none", "/etc/none"}}
    );
    // It came with /etc.
    EXPECT_EQ(at(in, "/etc/ssl"), nullptr);
    EXPECT_EQ(at(in, "/etc/none"), nullptr);
    ASSERT_NE(at(in, "/etc/extra"), nullptr);
    const OciMount* etc = at(in, "/etc");
    ASSERT_NE(etc, nullptr);
    ASSERT_EQ(etc->over.size(), 1U);
    EXPECT_TRUE(fs::is_directory(etc->over.front() + "/extra"));
    EXPECT_TRUE(fs::is_regular_file(etc->over.front() + "/deep/er/f"));
}

TEST_F(OciRoot, AVolumeFindsItsPlaceInAReadOnlyFolder) {
    task_.mounts = {{.host_path = dir_ + "/node/opt/extra", .task_path = "/etc/app"}};
    const OciInput in = input({{dir_ + "/node/etc", "/etc"}});
    ASSERT_EQ(at(in, "/etc")->over.size(), 1U);
    EXPECT_TRUE(fs::is_directory(at(in, "/etc")->over.front() + "/app"));
    EXPECT_FALSE(at(in, "/etc/app")->read_only);
}

TEST_F(OciRoot, OtherAllocationsAreNeverSeen) {
    const OciInput in = input({{dir_, "/srv"}, {dir_ + "/allocs", "/mine"}});
    EXPECT_EQ(at(in, "/mine"), nullptr);
    const OciMount* hidden = at(in, "/srv/allocs");
    ASSERT_NE(hidden, nullptr);
    EXPECT_TRUE(fs::is_empty(hidden->source));
}

TEST_F(OciRoot, TheAgentsConfigurationIsSeenOnlyWhereItIsNamed) {
    const std::string etc = dir_ + "/node/etc";
    write("node/etc/agent.hcl");
    write("node/etc/ssl/key");
    hidden_ = {etc + "/ssl/key", etc + "/ssl", etc + "/agent.hcl", etc + "/missing"};
    const OciInput in = input({{etc, "/etc"}, {etc + "/ssl/cert", "/etc/ssl/cert"}});
    const RootView view(in, dir_ + "/bundle/rootfs");
    EXPECT_EQ(view.node_path("/etc/agent.hcl"), "/dev/null");
    EXPECT_EQ(view.node_path("/etc/ssl/key"), "");
    EXPECT_EQ(view.node_path("/etc/ssl/cert"), etc + "/ssl/cert");
    EXPECT_EQ(at(in, "/etc/missing"), nullptr);
}

TEST_F(OciRoot, PathsAreFollowedAsTheTaskFollowsThem) {
    const OciInput in =
        input({{dir_ + "/node/etc", "/etc"}, {dir_ + "/node/opt/java", "/opt/java"}});
    const RootView view(in, dir_ + "/bundle/rootfs");
    EXPECT_EQ(view.node_path("/etc/java"), dir_ + "/node/opt/java/bin/java");
    EXPECT_EQ(view.node_path("/etc/ssl/../ssl/cert"), dir_ + "/node/etc/ssl/cert");
    EXPECT_EQ(view.node_path("/opt/extra/f"), "");
    EXPECT_EQ(view.node_path("/local"), task_.task_dir + "/local");
    fs::create_symlink("loop", task_.task_dir + "/local/loop");
    EXPECT_EQ(view.node_path("/local/loop"), "");
}

}  // namespace
}  // namespace nl::drivers
