#include "drivers/containerd/image_registry.h"
#include "drivers/containerd/image_user.h"
#include "drivers/containerd/plan.h"
#include "io/testing/scripted_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace nl::drivers {
namespace {

std::string whole_name(const std::string& text) {
    const auto parsed = parse_image_reference(text);
    return parsed ? parsed->str() : "refused";
}

TEST(ImageReference, FillsInWhatAShortNameLeavesOut) {
    EXPECT_EQ(whole_name("busybox"), "docker.io/library/busybox:latest");
    EXPECT_EQ(whole_name("team/app:2"), "docker.io/team/app:2");
    EXPECT_EQ(whole_name("https://hub.internal:5000/a/b/c"), "hub.internal:5000/a/b/c:latest");
    EXPECT_EQ(whole_name("localhost/x:1"), "localhost/x:1");
    const std::string digest = "sha256:" + std::string(64, 'a');
    EXPECT_EQ(whole_name("x@" + digest), "docker.io/library/x@" + digest);
}

TEST(ImageReference, RefusesWhatWouldBeAnotherAddress) {
    for (const char* text :
         {"",
          "a b",
          "host.name/../../v2/x",
          "x:1?y=2",
          "x@sha256:short",
          "x@md5:00",
          "a/b#c",
          "h.x/"}) {
        EXPECT_EQ(whole_name(text), "refused") << text;
    }
}

constexpr const char* kChallenge =
    "WWW-Authenticate: Bearer realm=\"http://$HOST/token\",service=\"s\"\r\n";

TEST(ImageRegistry, ATokenThatHasRunOutIsNotShownToWhoGivesNewOnes) {
    const io::ScriptedServer server({
        {"401 Who", kChallenge},
        {"200 OK", "", R"({"token":"one"})"},
        {"200 OK", "", "{}"},
        {"401 Who", kChallenge},
        {"200 OK", "", R"({"token":"two"})"},
        {"200 OK", "", "layer"},
    });
    const EngineCancel stop;
    ImageRegistry registry(
        *parse_image_reference(server.host() + "/box:1"), {.timeout = seconds(30)}, stop
    );
    ASSERT_TRUE(registry.manifest("1"));
    std::string blob;
    const auto got = registry.blob("sha256:x", [&](std::string_view piece) {
        blob += piece;
        return true;
    });
    ASSERT_TRUE(got) << got.error().message;
    EXPECT_EQ(blob, "layer");
    const auto asked = server.requests();
    ASSERT_EQ(asked.size(), 6U);
    for (const std::size_t token : {1U, 4U}) {
        EXPECT_TRUE(asked[token].starts_with("GET /token?")) << asked[token];
        EXPECT_EQ(asked[token].find("Authorization"), std::string::npos) << asked[token];
    }
    EXPECT_NE(asked[3].find("Authorization: Bearer one\r\n"), std::string::npos);
    EXPECT_NE(asked[5].find("Authorization: Bearer two\r\n"), std::string::npos);
}

TEST(ImageRegistry, EachAnswerIsSortedAsTheDistributionSpecificationHasIt) {
    const std::pair<io::ScriptedResponse, ErrorCode> cases[] = {
        {{"307 Elsewhere"}, ErrorCode::InvalidArgument},
        {{"400 Bad"}, ErrorCode::InvalidArgument},
        {{"401 Who", "WWW-Authenticate: Basic\r\n"}, ErrorCode::PermissionDenied},
        {{"403 Denied"}, ErrorCode::PermissionDenied},
        {{"404 Unknown"}, ErrorCode::NotFound},
        {{"429 Slower", "Retry-After: 7\r\n"}, ErrorCode::Unavailable},
        {{"500 Broken"}, ErrorCode::Unavailable},
        {{"503 Away"}, ErrorCode::Unavailable},
    };
    for (const auto& [answer, code] : cases) {
        const io::ScriptedServer server({answer});
        const EngineCancel stop;
        ImageRegistry registry(
            *parse_image_reference(server.host() + "/box:1"), {.timeout = seconds(30)}, stop
        );
        const auto got = registry.manifest("1");
        ASSERT_FALSE(got) << answer.status;
        EXPECT_EQ(got.error().code, code) << answer.status << ": " << got.error().message;
        EXPECT_EQ(
            registry.asked_pause(),
            answer.status[0] == '4' && answer.status[1] == '2' ? seconds(7) : Duration{}
        );
    }
}

class ContainerdPlanTest : public testing::Test {
protected:
    ContainerdPlanTest() {
        folder_ =
            std::filesystem::temp_directory_path() / ("nl-ctr-plan-" + std::to_string(::getpid()));
        std::filesystem::create_directories(folder_ / "a/alloc");
        std::filesystem::create_directories(folder_ / "a/t/local");
        std::filesystem::create_directories(folder_ / "files");
        task_.id.task = "t";
        task_.alloc_dir = folder_ / "a/alloc";
        task_.task_dir = folder_ / "a/t";
        task_.memory_mb = 64;
        task_.config = {{"image", Value("box:1")}};
    }
    ~ContainerdPlanTest() override { std::filesystem::remove_all(folder_); }
    Result<ContainerdPlan> plan(const ContainerdPolicy& policy, const ValueMap& more = {}) {
        client::TaskSpec task = task_;
        for (const auto& [key, value] : more) {
            task.config.insert_or_assign(key, value);
        }
        return plan_containerd(policy, task, folder_ / "files");
    }
    std::filesystem::path folder_;
    client::TaskSpec task_;
};

TEST_F(ContainerdPlanTest, ABlockAllowsOnlyWhatItStates) {
    const auto open = *read_containerd_policy({{"allow_privileged", Value(true)}});
    const auto strict = *read_containerd_policy({}, true);
    for (const char* option : {"privileged", "host_network"}) {
        EXPECT_TRUE(plan(open, {{option, Value(true)}})) << option;
        EXPECT_FALSE(plan(strict, {{option, Value(true)}})) << option;
    }
    const auto plain = *read_containerd_policy({});
    EXPECT_FALSE(plan(plain, {{"privileged", Value(true)}}));
    EXPECT_TRUE(plan(plain, {{"host_network", Value(true)}}));
}

TEST_F(ContainerdPlanTest, CapabilitiesAreAllowedNotGranted) {
    const auto caps = [&](const char* allowed, const ValueMap& more = {}) {
        const ValueMap block{{"allow_caps", Value(Value::List{Value(allowed)})}};
        return plan(*read_containerd_policy(block), more)->spec.capabilities;
    };
    EXPECT_EQ(caps("all").size(), 14U);
    EXPECT_THAT(caps("chown"), testing::ElementsAre("CAP_CHOWN"));
    EXPECT_THAT(caps("sys_time"), testing::IsEmpty());
    EXPECT_THAT(
        caps("sys_time", {{"cap_add", Value(Value::List{Value("SYS_TIME")})}}),
        testing::ElementsAre("CAP_SYS_TIME")
    );
}

TEST_F(ContainerdPlanTest, ACommandStandsBehindTheImagesEntryPoint) {
    const ImageConfig image{.entrypoint = {"/entry"}, .command = {"old"}};
    const ContainerdPolicy policy = *read_containerd_policy({});
    const auto run = [&](const ValueMap& more) {
        auto made = plan(policy, more);
        return finish_plan(*made, image, {})->args;
    };
    EXPECT_THAT(run({}), testing::ElementsAre("/entry", "old"));
    EXPECT_THAT(run({{"command", Value("new")}}), testing::ElementsAre("/entry", "new"));
    EXPECT_THAT(
        run({{"entrypoint", Value(Value::List{Value("/mine")})}}), testing::ElementsAre("/mine")
    );
    const Value none(Value::List{});
    EXPECT_THAT(run({{"entrypoint", none}}), testing::ElementsAre("old"));
    EXPECT_THAT(
        run({{"entrypoint", none}, {"command", Value("new")}}), testing::ElementsAre("new")
    );
}

class ImageUserTest : public testing::Test {
protected:
    ImageUserTest() {
        upper_ = std::filesystem::temp_directory_path() /
                 ("nl-image-" + std::to_string(::getpid()) + "-upper");
        lower_ = upper_.string() + "-lower";
        std::filesystem::create_directories(upper_);
        std::filesystem::create_directories(lower_ / "etc");
        std::ofstream(lower_ / "etc/passwd")
            << "root:x:0:0::/:/bin/sh\nweb:x:33:34::/srv:/bin/sh\n";
        std::ofstream(lower_ / "etc/group") << "web:x:34:\nlogs:x:40:web,other\n";
    }
    ~ImageUserTest() override {
        std::filesystem::remove_all(upper_);
        std::filesystem::remove_all(lower_);
    }
    Result<TaskUser> find(const std::string& text) {
        return find_image_user(
            snapshot_folders(
                "overlay",
                "overlay",
                {"index=off", "lowerdir=" + lower_.string(), "upperdir=" + upper_.string()}
            ),
            text
        );
    }
    std::filesystem::path upper_;
    std::filesystem::path lower_;
};

TEST_F(ImageUserTest, NamesAreTheImages) {
    const auto user = find("web");
    ASSERT_TRUE(user);
    EXPECT_EQ(user->uid, 33U);
    EXPECT_EQ(user->gid, 34U);
    EXPECT_EQ(user->home, "/srv");
    EXPECT_THAT(user->groups, testing::ElementsAre(34U, 40U));
    EXPECT_EQ(find("")->uid, 0U);
    EXPECT_EQ(find(":")->uid, 0U);
    EXPECT_EQ(find(":logs")->gid, 40U);
    EXPECT_EQ(find("33")->gid, 34U);
    EXPECT_EQ(find("99")->uid, 99U);
    EXPECT_EQ(find("99")->gid, 0U);
    EXPECT_EQ(find("web:logs")->gid, 40U);
    EXPECT_EQ(find("7:8")->gid, 8U);
    EXPECT_FALSE(find("nobody-here"));
    EXPECT_FALSE(find("web:nothing"));
}

TEST_F(ImageUserTest, ALinkInTheImageStaysInIt) {
    std::filesystem::create_directories(upper_ / "etc");
    std::filesystem::create_symlink("/../../../../../../etc/passwd", upper_ / "etc/passwd");
    // Its own link leads to itself: the image has no names then, and never the node's.
    EXPECT_FALSE(find("nobody"));
}

}  // namespace
}  // namespace nl::drivers
