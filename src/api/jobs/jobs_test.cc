#include "api/testing/bodies.h"
#include "api/testing/cluster_rig.h"
#include "state/commands/settings.h"

#include <gtest/gtest.h>

#include <array>

namespace nl::api {
namespace {

using testing::ClusterRig;
using testing::job_json;
using testing::parsed;

TEST(Jobs, RegisterAnswersAsNomadDoes) {
    ClusterRig rig;
    const Response created = rig.ask("PUT", "/v1/jobs", job_json("web"));
    ASSERT_EQ(created.status, 200) << created.body;
    const Value response = parsed(created);
    const auto& fields = *response.as_map();
    EXPECT_EQ(fields.at("EvalID").as_string()->size(), 36U);
    EXPECT_EQ(*fields.at("JobModifyIndex").as_int(), *fields.at("Index").as_int());
    EXPECT_EQ(*fields.at("Warnings").as_string(), "");
    EXPECT_FALSE(*fields.at("KnownLeader").as_bool());
    const Value evals = parsed(rig.ask("GET", "/v1/job/web/evaluations"));
    EXPECT_EQ(*evals.as_list()->front().as_map()->at("TriggeredBy").as_string(), "job-register");
    EXPECT_EQ(*evals.as_list()->front().as_map()->at("Status").as_string(), "pending");

    // Unchanged: the same version, a new evaluation.
    const Value again = parsed(rig.ask("PUT", "/v1/job/web", job_json("web")));
    EXPECT_EQ(*again.as_map()->at("JobModifyIndex").as_int(), *fields.at("Index").as_int());
    EXPECT_NE(*again.as_map()->at("EvalID").as_string(), *fields.at("EvalID").as_string());
    // Changed: the next version.
    rig.ask("PUT", "/v1/jobs", job_json("web", R"(,"Priority":70)"));
    const Value versions = parsed(rig.ask("GET", "/v1/job/web/versions"));
    const auto& list = *versions.as_map()->at("Versions").as_list();
    ASSERT_EQ(list.size(), 2U);
    EXPECT_EQ(*list[0].as_map()->at("Version").as_int(), 1);
    EXPECT_EQ(*list[1].as_map()->at("Version").as_int(), 0);
}

TEST(Jobs, NobodyChoosesTheParentOfAJob) {
    ClusterRig rig;
    ASSERT_EQ(rig.ask("PUT", "/v1/jobs", job_json("web", R"(,"ParentID":"other")")).status, 200);
    const Value job = parsed(rig.ask("GET", "/v1/job/web"));
    EXPECT_EQ(*job.as_map()->at("ParentID").as_string(), "");
}

TEST(Jobs, RegisterRefusesWithNomadsTexts) {
    ClusterRig rig;
    const auto text = [&](const std::string& path, const std::string& body) {
        const Response r = rig.ask("PUT", path, body);
        return fmt::format("{} {}", r.status, r.body);
    };
    EXPECT_EQ(text("/v1/jobs", ""), "400 Request body is empty");
    EXPECT_EQ(text("/v1/jobs", "{}"), "400 Job must be specified");
    EXPECT_EQ(text("/v1/jobs", R"({"Job":{"Name":"x"}})"), "400 Job ID hasn't been provided");
    EXPECT_TRUE(text("/v1/jobs", "{nope").starts_with("400 "));
    EXPECT_EQ(text("/v1/job/other", job_json("web")), "400 Job ID does not match name");
    EXPECT_EQ(
        text("/v1/jobs", job_json("web", R"(,"Namespace":"nowhere")")),
        "500 1 error occurred:\n\t* job \"web\" is in nonexistent namespace \"nowhere\"\n\n"
    );
    EXPECT_EQ(
        text("/v1/jobs", R"({"Job":{"ID":"x","Name":"x","Type":"batch"}})"),
        "500 1 error occurred:\n\t* Missing job task groups\n\n"
    );
    EXPECT_EQ(
        text("/v1/jobs", job_json("pri", R"(,"Priority":500)")),
        "500 1 error occurred:\n\t* job priority must be between [1, 100]\n\n"
    );
    const Value checked = parsed(
        rig.ask("PUT", "/v1/validate/job", R"({"Job":{"ID":"bad","Name":"bad","Type":"what"}})")
    );
    EXPECT_EQ(
        *checked.as_map()->at("Error").as_string(),
        "2 errors occurred:\n\t* Invalid job type: \"what\"\n\t* Missing job task groups\n\n"
    );
    rig.register_job(job_json("web"));
    EXPECT_EQ(
        text("/v1/jobs", job_json("web", R"(,"Type":"batch")")),
        "500 cannot update job from type \"service\" to \"batch\""
    );
    const auto enforce = [&](const std::string& id, int index) {
        std::string body = job_json(id);
        body.pop_back();
        return text(
            "/v1/jobs", body + fmt::format(R"(,"EnforceIndex":true,"JobModifyIndex":{}}})", index)
        );
    };
    EXPECT_EQ(enforce("web", 0), "500 Enforcing job modify index 0: job already exists");
    EXPECT_EQ(enforce("new", 5), "500 Enforcing job modify index 5: job does not exist");
    EXPECT_TRUE(
        enforce("web", 999)
            .starts_with(
                "500 Enforcing job modify index 999: job exists with conflicting job modify index: "
            )
    );
    EXPECT_EQ(
        text("/v1/operator/scheduler/configuration", R"({"RejectJobRegistration":true})")
            .substr(0, 3),
        "200"
    );
    EXPECT_EQ(
        text("/v1/jobs", job_json("web")),
        "403 Job registration, dispatch, and scale are disabled by the scheduler configuration"
    );
}

TEST(Jobs, StopPurgeAndUnknown) {
    ClusterRig rig;
    rig.register_job(job_json("web"));
    const Value unknown = parsed(rig.ask("DELETE", "/v1/job/none"));
    EXPECT_EQ(*unknown.as_map()->at("EvalID").as_string(), "");
    EXPECT_EQ(*unknown.as_map()->at("Index").as_int(), 0);
    const Value stopped = parsed(rig.ask("DELETE", "/v1/job/web"));
    EXPECT_EQ(stopped.as_map()->at("EvalID").as_string()->size(), 36U);
    EXPECT_TRUE(*parsed(rig.ask("GET", "/v1/job/web")).as_map()->at("Stop").as_bool());
    EXPECT_EQ(rig.ask("DELETE", "/v1/job/web?purge=True").status, 200);
    EXPECT_EQ(rig.ask("GET", "/v1/job/web").status, 404);
    EXPECT_EQ(rig.ask("DELETE", "/v1/job/web?purge=maybe").status, 500);
}

TEST(Jobs, DispatchMakesAChildOnce) {
    ClusterRig rig;
    rig.register_job(job_json(
        "par", R"(,"Type":"batch","ParameterizedJob":{"Payload":"optional","MetaRequired":["who"]})"
    ));
    const auto dispatch = [&](const std::string& body, const std::string& query = "") {
        return rig.ask("PUT", "/v1/job/par/dispatch" + query, body);
    };
    EXPECT_EQ(dispatch("{}").body, "Dispatch did not provide required meta keys: [who]");
    EXPECT_EQ(
        dispatch(R"({"Meta":{"who":"me","zzz":"1"}})").body,
        "Dispatch request included unpermitted metadata keys: [zzz]"
    );
    const std::string good = R"({"Meta":{"who":"me"},"Payload":"aGVsbG8K"})";
    const Value first = parsed(dispatch(good, "?idempotency_token=abc"));
    const std::string child = *first.as_map()->at("DispatchedJobID").as_string();
    EXPECT_TRUE(child.starts_with("par/dispatch-1700000000-")) << child;
    const Value second = parsed(dispatch(good, "?idempotency_token=abc"));
    EXPECT_EQ(*second.as_map()->at("DispatchedJobID").as_string(), child);
    EXPECT_EQ(*second.as_map()->at("EvalID").as_string(), "");
    const Value job = parsed(rig.ask("GET", "/v1/job/" + child));
    EXPECT_EQ(*job.as_map()->at("Payload").as_string(), "aGVsbG8K");
    EXPECT_EQ(*job.as_map()->at("ParentID").as_string(), "par");
    EXPECT_EQ(*job.as_map()->at("Meta").as_map()->at("who").as_string(), "me");
    EXPECT_EQ(rig.ask("PUT", "/v1/job/none/dispatch", good).body, "parameterized job not found");
}

TEST(Jobs, ForcedTwiceInASecondAPeriodicJobHasTwoChildren) {
    ClusterRig rig;
    rig.register_job(
        job_json("cron", R"(,"Type":"batch","Periodic":{"Enabled":true,"Specs":["0 0 1 1 *"]})")
    );
    const auto force = [&] { return rig.ask("PUT", "/v1/job/cron/periodic/force").status; };
    EXPECT_EQ(force(), 200);
    EXPECT_EQ(force(), 200);
    // Both launches are proposed before either commits, so the state must distinguish them.
    const Request request = ClusterRig::request("PUT", "/v1/job/cron/periodic/force");
    Outcome third = rig.handle(request);
    Outcome fourth = rig.handle(request);
    EXPECT_TRUE(std::holds_alternative<Response>(rig.settle(std::move(third))));
    EXPECT_EQ(std::get<Response>(rig.settle(std::move(fourth))).status, 200);
    const Value children = parsed(rig.ask("GET", "/v1/jobs?prefix=cron/"));
    ASSERT_EQ(children.as_list()->size(), 4U);
    EXPECT_EQ(
        *children.as_list()->back().as_map()->at("ID").as_string(), "cron/periodic-1700000003"
    );
}

TEST(Jobs, ScaleRevertStableAndTag) {
    ClusterRig rig;
    rig.register_job(job_json("web"));
    const Response scaled = rig.ask(
        "PUT", "/v1/job/web/scale", R"({"Count":4,"Target":{"Group":"g"},"Message":"more"})"
    );
    ASSERT_EQ(scaled.status, 200) << scaled.body;
    const Value status = parsed(rig.ask("GET", "/v1/job/web/scale"));
    const auto& group = *status.as_map()->at("TaskGroups").as_map()->at("g").as_map();
    EXPECT_EQ(*group.at("Desired").as_int(), 4);
    const auto& event = *group.at("Events").as_list()->front().as_map();
    EXPECT_EQ(*event.at("PreviousCount").as_int(), 1);
    EXPECT_EQ(*event.at("Count").as_int(), 4);
    EXPECT_EQ(
        rig.ask("PUT", "/v1/job/web/scale", R"({"Count":4,"Target":{"Group":"x"}})").status, 400
    );
    rig.agent.limits.job_count_max = 5;
    EXPECT_EQ(
        rig.ask("PUT", "/v1/job/web/scale", R"({"Count":6,"Target":{"Group":"g"}})").body,
        "total count was greater than configured job_max_count: 6 > 5"
    );
    EXPECT_EQ(
        rig.ask("PUT", "/v1/job/web/revert", R"({"JobID":"web","JobVersion":9})").body,
        "job \"web\" in namespace \"default\" at version 9 not found"
    );
    EXPECT_EQ(
        rig.ask("PUT", "/v1/job/web/revert", R"({"JobID":"web","JobVersion":1})").body,
        "can't revert to current version"
    );
    ASSERT_EQ(
        rig.ask("PUT", "/v1/job/web/revert", R"({"JobID":"web","JobVersion":0})").status, 200
    );
    const Value job = parsed(rig.ask("GET", "/v1/job/web"));
    EXPECT_EQ(*job.as_map()->at("Version").as_int(), 2);
    EXPECT_EQ(*job.as_map()->at("TaskGroups").as_list()->front().as_map()->at("Count").as_int(), 1);
    EXPECT_EQ(
        rig.ask("PUT", "/v1/job/web/stable", R"({"JobID":"web","JobVersion":2,"Stable":true})")
            .status,
        200
    );
    EXPECT_TRUE(*parsed(rig.ask("GET", "/v1/job/web")).as_map()->at("Stable").as_bool());
    EXPECT_EQ(rig.ask("PUT", "/v1/job/web/versions/golden/tag", R"({"Version":1})").status, 200);
    EXPECT_EQ(
        rig.ask("DELETE", "/v1/job/web/versions/none/tag").body,
        "tag \"none\" not found on job \"web\""
    );
    EXPECT_EQ(rig.ask("DELETE", "/v1/job/web/versions/golden/tag").status, 200);
}

}  // namespace
}  // namespace nl::api
