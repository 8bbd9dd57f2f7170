#include "api/routes.h"

#include "api/regions/global_writes.h"
#include "api/request_bodies.h"
#include "api/status.h"
#include "api/testing/bodies.h"
#include "api/testing/cluster_rig.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

#include <set>

namespace nl::api {
namespace {

using testing::ClusterRig;
using testing::header_of;
using testing::job_json;

TEST(Routes, PatternsTakeSegmentsAndPaths) {
    const auto values = [](std::string_view pattern, std::string_view path) {
        PathValues out;
        return match_pattern(pattern, path, out) ? fmt::format("{}", fmt::join(out.values, "|"))
                                                 : std::string("no");
    };
    EXPECT_EQ(values("/v1/node/{id}", "/v1/node/a"), "a");
    EXPECT_EQ(values("/v1/node/{id}", "/v1/node/a/b"), "no");
    EXPECT_EQ(values("/v1/node/{id}", "/v1/node/"), "no");
    EXPECT_EQ(values("/v1/job/{id*}", "/v1/job/a/b/c"), "a/b/c");
    EXPECT_EQ(values("/v1/job/{id*}/plan", "/v1/job/a/plan/plan"), "a/plan");
    EXPECT_EQ(values("/v1/job/{id*}/plan", "/v1/job/plan"), "no");
    EXPECT_EQ(values("/v1/job/{id*}/versions/{name}/tag", "/v1/job/a/b/versions/v1/tag"), "a/b|v1");
    EXPECT_EQ(values("/v1/jobs", "/v1/jobs/"), "no");
}

TEST(Routes, EveryRowCanBeReached) {
    // A row that an earlier one hides would never answer.
    for (const Route& route : routes()) {
        std::string path(route.pattern);
        for (std::size_t at = path.find('{'); at != std::string::npos; at = path.find('{')) {
            path.replace(at, path.find('}') - at + 1, "x-1");
        }
        const char* method = (route.methods & kGet) != 0   ? "GET"
                             : (route.methods & kPut) != 0 ? "PUT"
                                                           : "DELETE";
        const Found found = find_route(method, path);
        ASSERT_NE(found.route, nullptr) << method << " " << path;
        EXPECT_EQ(found.route->pattern, route.pattern) << method << " " << path;
        EXPECT_FALSE(route.rule.empty()) << path;
        EXPECT_FALSE(route.summary.empty()) << path;
    }
}

TEST(Routes, UnknownPathsAndWrongMethods) {
    ClusterRig rig;
    EXPECT_EQ(rig.ask("GET", "/v1/nothing").status, 404);
    const Response wrong = rig.ask("DELETE", "/v1/jobs");
    EXPECT_EQ(wrong.status, 405);
    EXPECT_EQ(wrong.body, "Invalid method");
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/evaluate").status, 405) << "no job is called so";
    EXPECT_EQ(rig.ask("PUT", "/v1/job/web/allocations").status, 405);
    EXPECT_EQ(rig.ask("GET", "/v1/job/evaluate").status, 404) << "a job may be called so";
    EXPECT_EQ(rig.ask("GET", "/v1/recommendations").body, "Nomad Enterprise only endpoint");
    const Response sent_on = rig.ask("GET", "/v1/node/pool");
    EXPECT_EQ(sent_on.status, 307);
    EXPECT_EQ(header_of(sent_on, "Location"), "/v1/node/pool/");
    EXPECT_EQ(sent_on.body, "<a href=\"/v1/node/pool/\">Temporary Redirect</a>.\n\n");
    EXPECT_EQ(rig.ask("PUT", "/v1/job").body, "");
    EXPECT_EQ(rig.ask("OPTIONS", "/v1/nodes").status, 405);
    EXPECT_EQ(rig.ask("PUT", "/v1/volumes/claims").status, 200) << "a read, whatever the method is";
}

TEST(Routes, OpenApiIsJsonAndNamesEveryPath) {
    const auto description = wire::parse_json(openapi_json("1"));
    ASSERT_TRUE(description.has_value());
    const auto& paths = *description->as_map()->at("paths").as_map();
    std::set<std::string> patterns;
    for (const Route& route : routes()) {
        std::string path(route.pattern);
        std::erase(path, '*');
        EXPECT_TRUE(paths.contains(path)) << path;
    }
}

TEST(Routes, NounsOfRowsHaveSchemas) {
    const Value description = wire::parse_json(openapi_json("1")).value_or(Value());
    const auto& schemas = *description.as_map()->at("components").as_map()->at("schemas").as_map();
    for (const Route& route : routes()) {
        std::string noun(route.answer);
        std::erase_if(noun, [](char c) { return std::string_view("[]{}").contains(c); });
        EXPECT_TRUE(noun.empty() || schemas.contains(noun)) << route.pattern << " " << noun;
    }
}

TEST(Routes, EveryWriteDescribesItsBody) {
    // api/request_bodies.h has the notation, and the type for a route without a body.
    for (const Route& route : routes()) {
        EXPECT_TRUE((route.methods & kPut) == 0 || !request_body(route, kPut).empty())
            << route.pattern;
    }
}

TEST(Routes, GlobalWritesPassTheQuickLook) {
    // Such a write would stay in a region that is not the authoritative one.
    for (const Route& route : routes()) {
        const Request request{.method = "PUT", .path = std::string(route.pattern)};
        EXPECT_TRUE(route.global == Global::Never || may_write_global_object(request))
            << route.pattern;
    }
}

TEST(Routes, StatusFollowsTheEndingOfSomeTexts) {
    EXPECT_EQ(text_response(500, "rpc error: Permission denied").status, 403);
    EXPECT_EQ(text_response(500, "rpc error: Permission denied").body, "Permission denied");
    EXPECT_EQ(text_response(500, "ACL token not found").status, 403);
    EXPECT_EQ(text_response(500, "other").status, 500);
}

TEST(Routes, NoRequestCrashes) {
    // Any path of the table with any parameters and bodies gives an answer, a wait or a stream.
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(job_json("web"));
    const Uuid alloc = rig.place("web", node);
    const std::vector<std::string> words{
        "web", alloc.str(), node.str(), "default", "x", "a/b", "", "%", "-1", "\xff", "all"
    };
    const std::vector<std::string> parameters{
        "prefix", "filter", "index",  "wait",    "per_page", "next_token", "namespace", "task",
        "type",   "path",   "offset", "limit",   "version",  "diffs",      "choose",    "topic",
        "cas",    "purge",  "id",     "address", "node_id",  "resources",  "pretty",    "reverse"
    };
    const std::vector<std::string> values{
        "",
        "1",
        "-1",
        "true",
        "abcd",
        "*",
        "Type == x",
        "Type is",
        "99999999999999999999",
        "1s",
        "stdout",
        "web",
        "t",
        "default.web",
        "Job:web",
        "1|k"
    };
    const std::vector<std::string> bodies{
        "",
        "{}",
        "null",
        "[]",
        "{",
        "\"x\"",
        job_json("web"),
        R"({"Job":null})",
        R"({"Job":[]})",
        R"({"JobID":"web","JobVersion":-5})",
        R"({"Count":-1,"Target":{"Group":"g"}})",
        R"({"Name":"dev","Meta":{"a":1}})",
        R"({"DrainSpec":{"Deadline":"x"}})",
        R"({"command":"a","Task":"t","Signal":9})",
        R"({"Prefix":"w","Context":"all"})"
    };
    Rng rng(7);
    const auto pick = [&](const std::vector<std::string>& list) {
        return list[rng.below(list.size())];
    };
    const auto all = routes();
    constexpr const char* kMethods[] = {"GET", "PUT", "POST", "DELETE", "HEAD", "PATCH"};
    for (int round = 0; round < 20'000; ++round) {
        std::string path(all[rng.below(all.size())].pattern);
        for (std::size_t at = path.find('{'); at != std::string::npos; at = path.find('{')) {
            path.replace(at, path.find('}') - at + 1, pick(words));
        }
        Request request = ClusterRig::request(kMethods[rng.below(6)], path, pick(bodies));
        for (std::uint64_t i = rng.below(4); i > 0; --i) {
            request.query.push_back({pick(parameters), pick(values)});
        }
        const Outcome outcome = rig.settle(rig.handle(request));
        if (const auto* response = std::get_if<Response>(&outcome)) {
            EXPECT_GE(response->status, 200) << request.method << " " << path;
            EXPECT_LT(response->status, 600) << request.method << " " << path;
        }
    }
}

}  // namespace
}  // namespace nl::api
