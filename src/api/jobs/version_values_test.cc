#include "model/version_values.h"

#include "api/testing/bodies.h"
#include "api/testing/cluster_rig.h"
#include "base/value_access.h"
#include "release/values.h"
#include "server/version_values.h"
#include "state/commands/settings.h"
#include "state/features.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

namespace nl::api {
namespace {

/// Has the job "web", whose version 0 has imported KEY=first.
struct ValuesRig : testing::ClusterRig {
    ValuesRig() {
        apply_body(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel});
        add_root_key();
        store_key("first");
        EXPECT_EQ(deploy("first", 1).status, 200);
    }

    static Value imported(const std::string& key) {
        const StringMap items =
            release::plan_values("web", {}, {.items = {{"KEY", key}}}, true)->after;
        return Value::Map(items.begin(), items.end());
    }
    void store_key(const std::string& key) {
        ask("PUT", "/v1/var/nomad/jobs/web", wire::write_json(Value::Map{{"Items", imported(key)}})
        );
    }
    Response deploy(const std::string& key, int priority) {
        std::string body = testing::job_json("web", fmt::format(",\"Priority\":{}", priority));
        if (!key.empty()) {
            body.insert(body.size() - 1, ",\"Values\":" + wire::write_json(imported(key)));
        }
        return ask("PUT", "/v1/jobs", body);
    }
    Response revert(int version, const std::string& more = "") {
        return ask(
            "PUT",
            "/v1/job/web/revert",
            fmt::format(R"({{"JobID":"web","JobVersion":{}{}}})", version, more)
        );
    }
    std::string key() {
        const Value variable = testing::parsed(ask("GET", "/v1/var/nomad/jobs/web"));
        return text_at(variable, {"Items", "KEY"});
    }
    std::size_t set_count() {
        const Context current = context();
        std::size_t count = 0;
        for ([[maybe_unused]] const auto& row :
             current.state.variables("default", model::kValueSetsPrefix)) {
            ++count;
        }
        return count;
    }
};

TEST(VersionValues, OnlyARollbackRestoresThem) {
    ValuesRig rig;
    ASSERT_EQ(rig.deploy("second", 2).status, 200);
    EXPECT_EQ(
        rig.ask("GET", "/v1/job/web/value-changes?version=0").body,
        R"({"Changed":["KEY"],"HasValues":true,"Secrets":["KEY"],"Supported":true})"
    );
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/value-changes?version=x").status, 400);
    ASSERT_EQ(rig.revert(0).status, 200);
    EXPECT_EQ(rig.key(), "second");
    ASSERT_EQ(rig.deploy("", 3).status, 200);
    EXPECT_EQ(rig.key(), "second") << "a registration without values keeps the current ones";
    ASSERT_EQ(rig.revert(0, ",\"RestoreValues\":true").status, 200);
    EXPECT_EQ(rig.key(), "first");
}

TEST(VersionValues, ARollbackCanKeepThoseThatLookSecret) {
    ValuesRig rig;
    ASSERT_EQ(rig.deploy("second", 2).status, 200);
    ASSERT_EQ(rig.revert(0, R"(,"RestoreValues":true,"KeepSecrets":true)").status, 200);
    EXPECT_EQ(rig.key(), "second");
    EXPECT_EQ(rig.context().state.job("default", "web")->priority, 1);
    ASSERT_EQ(rig.revert(0, R"(,"RestoreValues":true)").status, 200);
    EXPECT_EQ(rig.key(), "first");
}

TEST(VersionValues, ASavedCopyOfAnEarlierVersionKeepsTheCurrentOnes) {
    ValuesRig rig;
    const std::string saved = rig.ask("GET", "/v1/job/web").body;
    ASSERT_EQ(rig.deploy("second", 2).status, 200);
    ASSERT_EQ(rig.ask("PUT", "/v1/jobs", "{\"Job\":" + saved + "}").status, 200);
    EXPECT_EQ(rig.key(), "second");
}

TEST(VersionValues, AreDeletedWithTheirVersions) {
    ValuesRig rig;
    for (int i = 2; i < 12; ++i) {
        ASSERT_EQ(rig.deploy(std::to_string(i), i).status, 200);
    }
    EXPECT_EQ(rig.set_count(), 6U);
    rig.ask("DELETE", "/v1/job/web?purge=true");
    EXPECT_EQ(rig.set_count(), 0U);
}

TEST(VersionValues, AnEarlierCommandLineStillImportsThroughTheVariable) {
    ValuesRig rig;
    rig.store_key("second");
    std::string body = testing::job_json("web");
    body.insert(body.find("\"Driver\""), R"("Meta":{"deploy_values":"9 KEY"},)");
    ASSERT_EQ(rig.ask("PUT", "/v1/jobs", body).status, 200);
    EXPECT_EQ(rig.key(), "second");
}

TEST(VersionValues, NeedTheRightsThatTheVariableNeeds) {
    ValuesRig rig;
    const std::string set =
        rig.context().state.job("default", "web")->meta.at(model::kValueSetMeta);
    rig.agent.acl_enabled = true;
    const auto token_with = [&](const std::string& name, const std::string& capabilities) {
        return rig.add_token(
            name,
            "namespace \"default\" {\ncapabilities = [\"submit-job\", \"read-job\"]\nvariables "
            "{\npath \"*\" {\ncapabilities = [" +
                capabilities + "]\n}\n}\n}"
        );
    };
    rig.token = token_with("reader", "\"read\"");
    EXPECT_EQ(rig.deploy("first", 2).status, 200);
    EXPECT_EQ(rig.deploy("second", 3).status, 403);
    EXPECT_EQ(rig.ask("GET", "/v1/var/" + model::value_set_path("web", set)).status, 403);
    rig.token = token_with("writer", R"("read", "write")");
    EXPECT_EQ(rig.deploy("second", 3).status, 200);
    rig.token = token_with("lister", "\"list\"");
    EXPECT_EQ(rig.revert(0, ",\"RestoreValues\":true").status, 200);

    const std::string meta = fmt::format(R"(,"Meta":{{"{}":"{}"}})", model::kValueSetMeta, set);
    ASSERT_EQ(rig.ask("PUT", "/v1/jobs", testing::job_json("other", meta)).status, 200);
    const Context current = rig.context();
    EXPECT_EQ(server::value_set_of(current.state, *current.state.job("default", "other")), nullptr);
}

}  // namespace
}  // namespace nl::api
