// Tests the API extensions for monitoring many objects: sorted job statuses with counts, effective
// permissions, and events without payloads.
#include "model/answers/overview.h"

#include "api/routes.h"
#include "api/testing/cluster_rig.h"
#include "expr/zone.h"
#include "protocol/node_calls.h"
#include "state/commands/alloc.h"
#include "state/commands/eval.h"
#include "state/commands/job.h"
#include "state/commands/node.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

namespace nl::api {
namespace {

using testing::ClusterRig;
using testing::header_of;

std::string overview_job(
    const std::string& id, const std::string& more = "", const std::string& name = ""
) {
    return fmt::format(
        R"({{"Job":{{"ID":"{}","Name":"{}","Type":"service","Datacenters":["*"]{},)"
        R"("TaskGroups":[{{"Name":"g","Count":3,"Tasks":[{{"Name":"t","Driver":"raw_exec",)"
        R"("Config":{{"command":"/bin/true"}},"Resources":{{"CPU":100,"MemoryMB":64}}}}]}}]}}}})",
        id,
        name.empty() ? id : name,
        more
    );
}

Value json_of(const Response& response) {
    EXPECT_EQ(response.status, 200) << response.body;
    const auto value = wire::parse_json(response.content());
    EXPECT_TRUE(value.has_value()) << response.body;
    return value.value_or(Value());
}

/// The member at a path such as "Counts.Reserved.CPU"; null where there is none.
const Value& at(const Value& value, std::string_view path) {
    static const Value kNone;
    const Value* here = &value;
    while (!path.empty()) {
        const std::size_t dot = path.find('.');
        const Value::Map* map = here->as_map();
        const auto found = map != nullptr ? map->find(std::string(path.substr(0, dot)))
                                          : Value::Map::const_iterator();
        if (map == nullptr || found == map->end()) {
            return kNone;
        }
        here = &found->second;
        path = dot == std::string_view::npos ? std::string_view() : path.substr(dot + 1);
    }
    return *here;
}
std::int64_t number_at(const Value& value, std::string_view path) {
    const auto number = at(value, path).as_int();
    EXPECT_TRUE(number) << path;
    return number ? *number : -1;
}
std::string texts_at(const Value& value, std::string_view path) {
    std::string out;
    const Value::List* list = at(value, path).as_list();
    for (const Value& one : list != nullptr ? *list : Value::List()) {
        out += (out.empty() ? "" : " ") + *one.as_string();
    }
    return out;
}

std::vector<std::string> job_ids(const Response& response) {
    std::vector<std::string> out;
    const Value value = json_of(response);
    for (const Value& job : *value.as_list()) {
        out.push_back(*at(job, "ID").as_string());
    }
    return out;
}

/// Every row of a list, read in pages.
std::vector<std::string> walk(ClusterRig& rig, const std::string& target, int per_page) {
    std::vector<std::string> all;
    std::string token;
    for (int pages = 0; pages < 100; ++pages) {
        const Response page =
            rig.ask("GET", fmt::format("{}&per_page={}&next_token={}", target, per_page, token));
        for (std::string& id : job_ids(page)) {
            all.push_back(std::move(id));
        }
        token = header_of(page, "X-Nomad-NextToken");
        if (token.empty()) {
            return all;
        }
    }
    ADD_FAILURE() << target << " does not end";
    return all;
}

// ---- jobs/statuses

TEST(JobStatuses, SortedPagesLoseNothingAndRepeatNothing) {
    ClusterRig rig;
    std::vector<std::string> ids;
    for (int i = 0; i < 17; ++i) {
        ids.push_back(fmt::format("job.{:02}", (i * 7) % 17));
        // Use few distinct names and priorities, so that page boundaries fall within ties.
        rig.register_job(overview_job(
            ids.back(), fmt::format(R"(,"Priority":{})", 40 + i % 3), fmt::format("näme.{}", i % 4)
        ));
    }
    std::vector<std::string> newest = ids;
    std::ranges::reverse(newest);
    std::vector<std::string> sorted = ids;
    std::ranges::sort(sorted);
    for (const int per_page : {1, 4, 5, 17, 30}) {
        EXPECT_EQ(walk(rig, "/v1/jobs/statuses?", per_page), newest);
        EXPECT_EQ(walk(rig, "/v1/jobs/statuses?reverse=true", per_page), ids);
        EXPECT_EQ(walk(rig, "/v1/jobs/statuses?sort=submitted&reverse=true", per_page), sorted)
            << "of one time";
        for (const char* column :
             {"name", "namespace", "status", "type", "pool", "priority", "version"}) {
            const std::string target = fmt::format("/v1/jobs/statuses?sort={}", column);
            const auto whole = job_ids(rig.ask("GET", target));
            EXPECT_EQ(walk(rig, target, per_page), whole) << column;
            auto backward = walk(rig, target + "&reverse=true", per_page);
            std::ranges::reverse(backward);
            EXPECT_EQ(backward, whole) << column;
            std::ranges::sort(backward);
            EXPECT_EQ(backward, sorted) << column;
        }
    }
    const Response page = rig.ask("GET", "/v1/jobs/statuses?per_page=3&filter=Priority == 41");
    EXPECT_EQ(header_of(page, "X-Nomad-Total"), "6");
    EXPECT_EQ(job_ids(page).size(), 3U);
    EXPECT_EQ(
        rig.ask("GET", "/v1/jobs/statuses?sort=colour").body,
        "cannot sort by \"colour\": sort must be one of modified, name, namespace, status, type, "
        "pool, "
        "submitted, priority, version, verdict, cpu, memory"
    );
    EXPECT_EQ(
        rig.ask("GET", "/v1/jobs/statuses?sort=name&next_token=7").body,
        "next_token \"7\" is not valid for this list"
    );
}

TEST(JobStatuses, CountsTellWhatTheAllocationsDo) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(overview_job("web"));
    const Uuid first = rig.place("web", node);
    rig.place("web", node);
    const Uuid broken = rig.place("web", node);
    rig.report(broken, model::AllocClientStatus::Failed, 3);
    model::AllocStatus paused;
    paused.alloc_id = first;
    paused.client_status = model::AllocClientStatus::Running;
    paused.task_states["t"].paused = "force_pause";
    rig.apply_body(state::commands::AllocClientUpdate{{paused}, {}});

    const Value plain = json_of(rig.ask("GET", "/v1/jobs/statuses"));
    const Value& whole = plain.as_list()->at(0);
    EXPECT_EQ(at(whole, "Allocs").as_list()->size(), 3U);
    EXPECT_TRUE(at(whole, "Counts").is_null());
    EXPECT_NE(
        rig.ask("GET", "/v1/jobs/statuses").body.find("\"HasPausedTask\":true"), std::string::npos
    );

    const Value counted = json_of(rig.ask("GET", "/v1/jobs/statuses?counts=true"));
    const Value& web = counted.as_list()->at(0);
    EXPECT_TRUE(at(web, "Allocs").is_null());
    std::int64_t running = 0;
    std::int64_t failed = 0;
    for (const Value& alike : *at(web, "Counts.Allocs").as_list()) {
        const std::string status = *at(alike, "ClientStatus").as_string();
        (status == "running" ? running : failed) += number_at(alike, "Count");
    }
    EXPECT_EQ(running, 2);
    EXPECT_EQ(failed, 1);
    EXPECT_EQ(number_at(web, "Counts.Paused"), 1);
    EXPECT_EQ(number_at(web, "Counts.Reserved.CPU"), 200) << "what has ended holds nothing";
    EXPECT_EQ(number_at(web, "Counts.Reserved.MemoryMB"), 128);
    EXPECT_EQ(number_at(web, "GroupCountSum"), 3);
}

TEST(JobStatuses, ChildrenAreListedOnceTheirParentIsGone) {
    ClusterRig rig;
    rig.register_job(overview_job("form", R"(,"Type":"batch","ParameterizedJob":{})"));
    ASSERT_EQ(rig.ask("PUT", "/v1/job/form/dispatch", "{}").status, 200);
    EXPECT_EQ(job_ids(rig.ask("GET", "/v1/jobs/statuses")), std::vector<std::string>{"form"});
    EXPECT_EQ(job_ids(rig.ask("GET", "/v1/jobs/statuses?include_children=true")).size(), 2U);
    const Value value = json_of(rig.ask("GET", "/v1/jobs/statuses?counts=true"));
    EXPECT_EQ(number_at(value.as_list()->at(0), "Counts.Children.Pending"), 1);
    ASSERT_EQ(rig.ask("DELETE", "/v1/job/form?purge=true").status, 200);
    const auto left = job_ids(rig.ask("GET", "/v1/jobs/statuses"));
    ASSERT_EQ(left.size(), 1U);
    EXPECT_TRUE(left.front().starts_with("form/dispatch-")) << left.front();
}

TEST(JobStatuses, FiltersSeeTheJobAndWhatTheAnswerAdds) {
    ClusterRig rig;
    rig.register_job(overview_job("a", R"(,"Meta":{"team":"x"})"));
    rig.register_job(overview_job("b", R"(,"Meta":{"pack.name":"p"})"));
    const auto ids = [&](const std::string& filter) {
        return job_ids(rig.ask("GET", "/v1/jobs/statuses?counts=true&filter=" + filter));
    };
    EXPECT_EQ(ids("Meta.team == x"), std::vector<std::string>{"a"});
    EXPECT_EQ(ids("IsPack == true"), std::vector<std::string>{"b"});
    EXPECT_EQ(ids("IsPack == false and ID == a"), std::vector<std::string>{"a"});
    EXPECT_EQ(ids("Counts.Paused == 0").size(), 2U);
    EXPECT_EQ(rig.ask("GET", "/v1/jobs/statuses?filter=Nothing == 1").status, 400);
}

// ---- permissions

TEST(Rights, OfATokenItsPoliciesMerged) {
    ClusterRig rig;
    model::Namespace prod;
    prod.name = "prod";
    model::Namespace secret;
    secret.name = "secret";
    rig.apply_body(state::commands::NamespaceUpsert{{prod, secret}});
    const Value open = json_of(rig.ask("GET", "/v1/acl/rights"));
    EXPECT_FALSE(*at(open, "ACLEnabled").as_bool());
    EXPECT_TRUE(*at(open, "Management").as_bool());
    EXPECT_EQ(*at(open, "Node").as_string(), "write");
    rig.agent.acl_enabled = true;
    const std::string token = rig.add_token("dev", R"(
        namespace "default" { policy = "read" }
        namespace "prod" {
          capabilities = ["list-jobs"]
          variables {
            path "*" { capabilities = ["list"] }
            path "app/*" { capabilities = ["read", "write"] }
            path "app/key" { capabilities = ["deny"] }
          }
        }
        node { policy = "read" }
        node_pool "default" { capabilities = ["read"] }
        operator { capabilities = ["snapshot-save"] }
    )");
    rig.token = token;
    const Value rights = json_of(rig.ask("GET", "/v1/acl/rights"));
    EXPECT_FALSE(*at(rights, "Management").as_bool());
    EXPECT_EQ(*at(rights, "Name").as_string(), "dev");
    EXPECT_EQ(at(rights, "Namespaces").as_map()->size(), 2U) << "secret stays so";
    EXPECT_EQ(texts_at(rights, "Namespaces.prod.Capabilities"), "list-jobs");
    EXPECT_NE(
        texts_at(rights, "Namespaces.default.Capabilities").find("read-job"), std::string::npos
    );
    EXPECT_EQ(*at(rights, "Node").as_string(), "read");
    EXPECT_EQ(*at(rights, "Agent").as_string(), "");
    EXPECT_EQ(texts_at(rights, "NodePools.default"), "read");
    EXPECT_EQ(texts_at(rights, "OperatorCapabilities"), "snapshot-save");
    // The first matching path applies.
    std::string paths;
    for (const Value& rule : *at(rights, "Namespaces.prod.Variables").as_list()) {
        paths += *at(rule, "Path").as_string() + "=" + texts_at(rule, "Capabilities") + ";";
    }
    EXPECT_EQ(paths, "app/key=;app/*=list read write;*=list;");
    rig.token.clear();
    const Value nobody = json_of(rig.ask("GET", "/v1/acl/rights"));
    EXPECT_TRUE(*at(nobody, "Anonymous").as_bool());
    EXPECT_TRUE(at(nobody, "Namespaces").as_map()->empty());
    rig.token = "c0000000-0000-0000-0000-000000000009";
    EXPECT_EQ(rig.ask("GET", "/v1/acl/rights").status, 403);
}

TEST(Rights, AChangedPolicyWakesWhoWaits) {
    ClusterRig rig;
    rig.agent.acl_enabled = true;
    rig.token = rig.add_token("dev", R"(node { policy = "read" })");
    const std::string index = header_of(rig.ask("GET", "/v1/acl/rights"), "X-Nomad-Index");
    Request request = ClusterRig::request("GET", "/v1/acl/rights?index=" + index);
    request.headers.push_back({"x-nomad-token", rig.token});
    Outcome outcome = rig.handle(request);
    auto* parked = std::get_if<Parked>(&outcome);
    ASSERT_NE(parked, nullptr);
    model::ACLPolicy policy = *rig.store.snapshot().acl_policy("dev");
    policy.rules = R"(node { policy = "write" })";
    rig.apply_body(state::commands::AclPolicyUpsert{{policy}});
    outcome = parked->resume(rig.context(), Woken{});
    const auto* response = std::get_if<Response>(&outcome);
    ASSERT_NE(response, nullptr);
    EXPECT_EQ(*at(json_of(*response), "Node").as_string(), "write");
}

// ---- events

TEST(Events, WithoutPayloadOnlySayWhatHasChanged) {
    ClusterRig rig;
    const Outcome registering =
        rig.handle(ClusterRig::request("PUT", "/v1/jobs", overview_job("web")));
    const auto effects = std::make_shared<const state::Effects>(
        rig.apply(std::get<WaitProposal>(std::get<Parked>(registering).on).command)
    );
    Outcome outcome =
        rig.handle(ClusterRig::request("GET", "/v1/event/stream?payload=false&topic=Job"));
    const StreamStep step =
        std::get<Stream>(outcome).machine->on(EffectsItem{effects}, rig.context());
    EXPECT_EQ(
        step.bytes,
        fmt::format(
            R"({{"Index":{0},"Events":[{{"Topic":"Job","Type":"JobRegistered","Key":"web",)"
            R"("Namespace":"default","FilterKeys":null,"Index":{0}}}]}})"
            "\n",
            effects->index
        )
    );
    EXPECT_EQ(rig.ask("GET", "/v1/event/stream?payload=perhaps").status, 400);
}

// ---- nodes and allocations

TEST(NodeUsage, IsShownSortedByAndAddedUp) {
    ClusterRig rig;
    rig.add_node("idle");
    const Uuid busy = rig.add_node("busy");
    const Uuid full = rig.add_node("full");
    rig.register_job(overview_job("web"));
    rig.place("web", busy);
    rig.place("web", full);
    rig.place("web", full);
    const Uuid over = rig.place("web", busy);
    rig.report(over, model::AllocClientStatus::Complete);
    const auto names = [&](const std::string& query) {
        std::string out;
        const Value nodes = json_of(rig.ask("GET", "/v1/nodes?" + query));
        for (const Value& node : *nodes.as_list()) {
            out += (out.empty() ? "" : " ") + *at(node, "Name").as_string();
        }
        return out;
    };
    EXPECT_EQ(names("sort=name"), "busy full idle");
    EXPECT_EQ(names("sort=cpu"), "full busy idle");
    EXPECT_EQ(names("sort=allocs&reverse=true"), "idle busy full");
    EXPECT_EQ(names("sort=cpu&per_page=1"), "full");
    const Value nodes = json_of(rig.ask("GET", "/v1/nodes?usage=true&sort=cpu"));
    EXPECT_EQ(number_at(nodes.as_list()->front(), "Usage.Allocs"), 2);
    EXPECT_EQ(number_at(nodes.as_list()->front(), "Usage.Reserved.CPU"), 200);
    EXPECT_TRUE(at(json_of(rig.ask("GET", "/v1/nodes")).as_list()->front(), "Usage").is_null());
    const Value sums = json_of(rig.ask("GET", "/v1/nodes/usage?by=datacenter"));
    EXPECT_EQ(number_at(sums, "All.Nodes"), 3);
    EXPECT_EQ(number_at(sums, "All.Ready"), 3);
    EXPECT_EQ(number_at(sums, "All.Usage.Reserved.MemoryMB"), 192);
    EXPECT_EQ(*at(at(sums, "Groups").as_list()->front(), "Name").as_string(), "dc1");
    EXPECT_EQ(rig.ask("GET", "/v1/nodes/usage?by=colour").status, 400);
    EXPECT_EQ(rig.ask("GET", "/v1/nodes?sort=colour").status, 400);
}

TEST(Allocations, NewestChangesFirst) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(overview_job("web"));
    std::vector<std::string> placed;
    for (int i = 0; i < 9; ++i) {
        placed.push_back(rig.place("web", node).str());
    }
    // Make the first allocation the most recently modified.
    rig.report(*Uuid::parse(placed.front()), model::AllocClientStatus::Failed, 1);
    std::vector<std::string> wanted(placed.rbegin(), placed.rend() - 1);
    wanted.insert(wanted.begin(), placed.front());
    for (const int per_page : {1, 2, 9, 20}) {
        EXPECT_EQ(walk(rig, "/v1/allocations?sort=modified", per_page), wanted);
        EXPECT_EQ(walk(rig, "/v1/job/web/allocations?sort=modified", per_page), wanted);
    }
    const Response failed =
        rig.ask("GET", "/v1/allocations?sort=job&filter=ClientStatus == failed");
    EXPECT_EQ(job_ids(failed), std::vector<std::string>{placed.front()});
    EXPECT_EQ(header_of(failed, "X-Nomad-Total"), "1");
    EXPECT_EQ(rig.ask("GET", "/v1/allocations?sort=colour").status, 400);
}

// ---- runs

TEST(JobRuns, ALaunchInTheHourThatClocksSkipIsOneOfTheSchedule) {
    constexpr std::int64_t kForward = 1'775'005'200;
    struct Zones final : expr::ZoneSource {
        std::shared_ptr<const expr::Zone> find(std::string_view name) const override {
            // An hour forward at 02:00 on 1 April 2026.
            auto zone = std::make_shared<expr::Zone>();
            zone->name = name;
            zone->changes.front().offset = 3600;
            zone->changes.push_back({kForward, 7200});
            return zone;
        }
    };
    ClusterRig rig;
    rig.agent.zones = std::make_shared<Zones>();
    rig.register_job(overview_job(
        "backup",
        R"(,"Type":"batch","Periodic":{"Enabled":true,"Spec":"30 2 * * *","SpecType":"cron",)"
        R"("TimeZone":"Test/Place"})"
    ));
    const auto parent = rig.store.snapshot().job("default", "backup");
    ASSERT_NE(parent, nullptr);
    rig.wall = WallTime{kForward * 1'000'000'000};
    for (const std::int64_t second : {kForward, kForward + 60}) {
        model::Job child = *parent;
        child.parent_id = parent->id;
        child.id = child.name = fmt::format("backup/periodic-{}", second);
        child.periodic.reset();
        state::commands::JobRegister launch;
        launch.job = std::make_shared<const model::Job>(std::move(child));
        rig.apply_body(launch);
    }
    std::map<std::string, std::string> triggers;
    const Value runs = json_of(rig.ask("GET", "/v1/job/backup/runs"));
    for (const Value& run : *runs.as_list()) {
        triggers[*at(run, "ID").as_string()] = *at(run, "Trigger").as_string();
    }
    EXPECT_EQ(
        triggers,
        (std::map<std::string, std::string>{
            {"backup/periodic-1775005200", "schedule"}, {"backup/periodic-1775005260", "forced"}
        })
    );
}

TEST(JobRuns, TellWhatBecameOfEachLaunch) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(overview_job(
        "backup",
        R"(,"Type":"batch","Periodic":{"Enabled":true,"Spec":"0 3 * * *","SpecType":"cron"})"
    ));
    std::vector<std::string> launched;
    for (int i = 0; i < 3; ++i) {
        ASSERT_EQ(rig.ask("PUT", "/v1/job/backup/periodic/force").status, 200);
        rig.wall = rig.wall + minutes(1);
    }
    const auto snapshot = rig.store.snapshot();
    for (const auto& row : snapshot.jobs_of_parent("default", "backup")) {
        launched.push_back(row.job->id);
    }
    ASSERT_EQ(launched.size(), 3U);
    // Complete their evaluations, as a scheduler would.
    state::commands::EvalUpsert done_evals;
    for (model::Evaluation eval : snapshot.evals()) {
        eval.status = model::EvalStatus::Complete;
        done_evals.evals.push_back(eval);
    }
    rig.apply_body(done_evals);
    rig.report(rig.place(launched[0], node), model::AllocClientStatus::Complete);
    rig.report(rig.place(launched[1], node), model::AllocClientStatus::Failed, 3);
    rig.place(launched[2], node);
    const Response response = rig.ask("GET", "/v1/job/backup/runs");
    const Value runs = json_of(response);
    ASSERT_EQ(runs.as_list()->size(), 3U);
    EXPECT_EQ(header_of(response, "X-Nomad-Total"), "3");
    const Value& newest = runs.as_list()->at(0);
    EXPECT_EQ(*at(newest, "ID").as_string(), launched[2]);
    EXPECT_EQ(*at(newest, "Status").as_string(), "running");
    EXPECT_EQ(number_at(newest, "EndTime"), 0);
    EXPECT_EQ(*at(newest, "Trigger").as_string(), "forced");
    const Value& failed = runs.as_list()->at(1);
    EXPECT_EQ(*at(failed, "Status").as_string(), "failed");
    EXPECT_EQ(number_at(failed, "ExitCode"), 3);
    EXPECT_GT(number_at(failed, "EndTime"), number_at(failed, "StartTime"));
    const Value& done = runs.as_list()->at(2);
    EXPECT_EQ(*at(done, "Status").as_string(), "complete");
    EXPECT_EQ(number_at(done, "ExitCode"), 0);
    EXPECT_EQ(walk(rig, "/v1/job/backup/runs?", 2).size(), 3U);
    EXPECT_EQ(walk(rig, "/v1/jobs/runs?namespace=*", 1).size(), 3U);
    const Response filtered = rig.ask("GET", "/v1/jobs/runs?filter=Status == failed");
    EXPECT_EQ(job_ids(filtered), std::vector<std::string>{launched[1]});
    EXPECT_EQ(rig.ask("GET", "/v1/job/none/runs").status, 404);

    // Stopping a launch does not change its recorded details or result.
    for (const std::size_t which : {0U, 2U}) {
        ASSERT_EQ(rig.ask("DELETE", "/v1/job/" + launched[which]).status, 200);
    }
    for (const char* route : {"/v1/job/backup/runs", "/v1/jobs/runs"}) {
        const Value after = json_of(rig.ask("GET", route));
        ASSERT_EQ(after.as_list()->size(), 3U);
        const Value& stopped = after.as_list()->at(0);
        EXPECT_EQ(*at(stopped, "ID").as_string(), launched[2]);
        EXPECT_EQ(*at(stopped, "Status").as_string(), "stopped");
        EXPECT_GT(number_at(stopped, "StartTime"), 0);
        EXPECT_EQ(number_at(stopped, "Allocs"), 1);
        EXPECT_EQ(*at(after.as_list()->at(2), "Status").as_string(), "complete");
    }
}

TEST(JobRuns, TheLatestOfEachJobSaysWhetherItWentWell) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    const auto periodic = [](const std::string& id) {
        return overview_job(
            id,
            R"(,"Type":"batch","Periodic":{"Enabled":true,"Spec":"0 3 * * *","SpecType":"cron"})"
        );
    };
    const auto launch = [&](const std::string& id) {
        rig.wall = rig.wall + minutes(1);
        EXPECT_EQ(rig.ask("PUT", "/v1/job/" + id + "/periodic/force").status, 200);
        std::string newest;
        for (const auto& row : rig.store.snapshot().jobs_of_parent("default", id)) {
            newest = std::max(newest, row.job->id);
        }
        return newest;
    };
    const auto end = [&](const std::string& id, model::AllocClientStatus status) {
        state::commands::EvalUpsert done_evals;
        for (model::Evaluation eval : rig.store.snapshot().evals()) {
            eval.status = model::EvalStatus::Complete;
            done_evals.evals.push_back(eval);
        }
        rig.apply_body(done_evals);
        rig.report(rig.place(id, node), status, status == model::AllocClientStatus::Failed ? 3 : 0);
    };
    const std::string failed = "/v1/jobs/runs?latest=true&failed=true";
    for (const char* id : {"backup", "report"}) {
        rig.register_job(periodic(id));
    }
    rig.register_job(overview_job("once", R"(,"Type":"batch")"));
    end("once", model::AllocClientStatus::Failed);
    EXPECT_EQ(job_ids(rig.ask("GET", "/v1/jobs/runs?failed=true")).size(), 1U);
    const std::string first = launch("backup");
    end(first, model::AllocClientStatus::Failed);
    end(launch("report"), model::AllocClientStatus::Complete);
    EXPECT_EQ(job_ids(rig.ask("GET", "/v1/jobs/runs?latest=true")).size(), 2U);
    EXPECT_EQ(job_ids(rig.ask("GET", failed)), std::vector<std::string>{first});
    // A running launch does not clear the failure, but a successful one does.
    const std::string second = launch("backup");
    EXPECT_EQ(job_ids(rig.ask("GET", failed)), std::vector<std::string>{first});
    end(second, model::AllocClientStatus::Complete);
    EXPECT_EQ(job_ids(rig.ask("GET", failed)), std::vector<std::string>{});
    // Failures of a stopped job are not listed.
    end(launch("report"), model::AllocClientStatus::Failed);
    EXPECT_EQ(job_ids(rig.ask("GET", failed)).size(), 1U);
    EXPECT_EQ(rig.ask("DELETE", "/v1/job/report").status, 200);
    EXPECT_EQ(job_ids(rig.ask("GET", failed)), std::vector<std::string>{});
}

TEST(JobRuns, OfADispatchSayWhoAndWithWhat) {
    ClusterRig rig;
    rig.agent.acl_enabled = true;
    const std::string manager = rig.add_token("manager", "");
    const std::string dev = rig.add_token("dev", R"(namespace "default" { policy = "write" })");
    rig.token = manager;
    rig.register_job(
        overview_job("form", R"(,"Type":"batch","ParameterizedJob":{"MetaOptional":["size"]})")
    );
    rig.token = dev;
    ASSERT_EQ(
        rig.ask("PUT", "/v1/job/form/dispatch", R"({"Meta":{"size":"9"},"Payload":"YWJj"})").status,
        200
    );
    const Value runs = json_of(rig.ask("GET", "/v1/job/form/runs"));
    const Value& run = runs.as_list()->at(0);
    EXPECT_EQ(*at(run, "Trigger").as_string(), "dispatch");
    EXPECT_EQ(*at(run, "SubmitterName").as_string(), "dev");
    EXPECT_EQ(*at(run, "Meta.size").as_string(), "9");
    EXPECT_EQ(number_at(run, "PayloadBytes"), 3);
    EXPECT_EQ(*at(run, "Status").as_string(), "pending");
}

// ---- findings in job files

/// "severity line:column-column summary | detail" of each finding.
std::vector<std::string> findings(ClusterRig& rig, const std::string& source) {
    const std::string body = wire::write_json(Value::Map{{"JobHCL", source}});
    const Value response = json_of(rig.ask("PUT", "/v1/jobs/parse?diagnostics=true", body));
    std::vector<std::string> out;
    for (const Value& one : *at(response, "Findings").as_list()) {
        out.push_back(fmt::format(
            "{} {}:{}-{} {} | {}",
            *at(one, "Severity").as_string(),
            number_at(one, "Line"),
            number_at(one, "Column"),
            number_at(one, "EndColumn"),
            *at(one, "Summary").as_string(),
            *at(one, "Detail").as_string()
        ));
    }
    return out;
}

TEST(ParseDiagnostics, HaveTheirPlaces) {
    ClusterRig rig;
    const std::string good = R"(job "a" {
  group "g" {
    count = 1
    task "t" {
      driver = "raw_exec"
      config { command = "true" }
    }
  }
}
)";
    EXPECT_EQ(findings(rig, good), std::vector<std::string>{});
    const auto with = [&](const std::string& old, const std::string& fresh) {
        std::string text = good;
        text.replace(text.find(old), old.size(), fresh);
        return findings(rig, text);
    };
    EXPECT_EQ(
        with("count", "cuont"),
        std::vector<std::string>{
            "error 3:5-10 Unsupported argument | An argument named \"cuont\" is "
            "not expected here. Did you mean \"count\"?"
        }
    );
    // Errors that only job validation detects.
    const auto negative = with("count = 1", "count = -1");
    ASSERT_EQ(negative.size(), 1U);
    EXPECT_TRUE(negative[0].starts_with("error 3:5-15 Task group count can't be negative | "))
        << negative[0];
    const auto priority = with("group \"g\" {", "priority = 900\n  group \"g\" {");
    ASSERT_EQ(priority.size(), 1U);
    EXPECT_TRUE(priority[0].starts_with("error 2:3-17 job priority must be between"))
        << priority[0];
    const auto option = with("command = ", "comand = ");
    ASSERT_EQ(option.size(), 1U);
    EXPECT_TRUE(option[0].starts_with("error 6:16-31 ")) << option[0];
    const auto nothing = findings(rig, "job \"a\" {");
    ASSERT_FALSE(nothing.empty());
    EXPECT_TRUE(nothing[0].starts_with("error ")) << nothing[0];
}

// ---- responses from several nodes

TEST(JobLogs, OneAnswerHasAllStreamsAndTasksThatBeginLater) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(overview_job("web"));
    const Uuid first = rig.place("web", node);
    Outcome outcome = rig.handle(ClusterRig::request("GET", "/v1/job/web/logs?follow=true"));
    auto& stream = std::get<Stream>(outcome);
    const auto& sources = std::get<NodeSources>(stream.source);
    ASSERT_EQ(sources.calls.size(), 2U) << "standard output and error";
    EXPECT_EQ(sources.calls[1].request.log_type, "stderr");
    std::vector<NodeSource> more;
    *sources.begin_more = [&more](NodeSource call) { more.push_back(std::move(call)); };
    const auto give = [&](const StreamInput& input) {
        return stream.machine->on(input, rig.context());
    };
    EXPECT_EQ(give(Opened{}).bytes, "{}\n");
    const protocol::FileFrame frame{
        .data = "no!", .file = "t.stderr.0", .offset = 3, .file_event = ""
    };
    EXPECT_EQ(
        give(Item{encode(frame), 1}).bytes,
        fmt::format(
            R"({{"AllocID":"{}","Task":"t","Type":"stderr","Data":"bm8h","File":"t.stderr.0","Offset":3}})"
            "\n",
            first
        )
    );
    const Uuid second = rig.place("web", node);
    give(Tick{});
    give(Tick{});
    ASSERT_EQ(more.size(), 2U);
    EXPECT_EQ(more[0].request.alloc_id, second);
    for (std::size_t call = 0; call < 4; ++call) {
        EXPECT_FALSE(give(SourceEnded{{}, call}).end) << "the job may start others";
    }
    ASSERT_EQ(rig.ask("DELETE", "/v1/job/web?purge=true").status, 200);
    EXPECT_TRUE(give(Tick{}).end);
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/logs").status, 404);
    rig.register_job(overview_job("web"));
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/logs?type=both").status, 400);
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/logs?offset=-1").status, 400);
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/logs?alloc=web").status, 400);
}

TEST(JobLogs, HaveTheTaskThatBeganAndEndedSinceTheLastLook) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(overview_job("web"));
    const Uuid first = rig.place("web", node);
    Outcome outcome =
        rig.handle(ClusterRig::request("GET", "/v1/job/web/logs?follow=true&type=stdout"));
    auto& stream = std::get<Stream>(outcome);
    std::vector<Uuid> more;
    *std::get<NodeSources>(stream.source).begin_more = [&more](const NodeSource& call) {
        more.push_back(call.request.alloc_id);
    };
    const Uuid last = rig.place("web", node);
    rig.report(first, model::AllocClientStatus::Complete);
    rig.report(last, model::AllocClientStatus::Complete);
    ASSERT_EQ(rig.ask("DELETE", "/v1/job/web?purge=true").status, 200);
    EXPECT_FALSE(stream.machine->on(SourceEnded{{}, 0}, rig.context()).end);
    ASSERT_EQ(more, std::vector{last});
    EXPECT_TRUE(stream.machine->on(SourceEnded{{}, 1}, rig.context()).end);
}

TEST(JobLogs, OfOneAllocationEndWithIt) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(overview_job("web"));
    const Uuid mine = rig.place("web", node);
    rig.place("web", node);
    Outcome outcome = rig.handle(ClusterRig::request(
        "GET", fmt::format("/v1/job/web/logs?follow=true&type=stdout&alloc={}", mine)
    ));
    auto& stream = std::get<Stream>(outcome);
    const auto& calls = std::get<NodeSources>(stream.source).calls;
    ASSERT_EQ(calls.size(), 1U);
    EXPECT_EQ(calls[0].request.alloc_id, mine);
    const auto give = [&](const StreamInput& input) {
        return stream.machine->on(input, rig.context());
    };
    EXPECT_FALSE(give(SourceEnded{{}, 0}).end) << "its tasks may be started again";
    rig.report(mine, model::AllocClientStatus::Complete);
    EXPECT_TRUE(give(Tick{}).end) << "though the job runs on";
}

TEST(ServiceInstances, OfAllServicesSayWhetherTheyAreHealthy) {
    ClusterRig rig;
    state::commands::ServiceUpsert command;
    for (const char* id : {"web-2", "web-1", "db-1"}) {
        model::ServiceRegistration& one = command.rows.emplace_back();
        one.id = id;
        one.service_name = std::string(id).substr(0, std::string(id).find('-'));
        one.namespace_ = "default";
        one.unhealthy = one.id == "web-1";
    }
    rig.apply_body(command);
    const Response response = rig.ask("GET", "/v1/services/instances");
    EXPECT_EQ(job_ids(response), (std::vector<std::string>{"db-1", "web-1", "web-2"}));
    EXPECT_TRUE(*at(json_of(response).as_list()->at(1), "Unhealthy").as_bool());
    EXPECT_EQ(walk(rig, "/v1/services/instances?namespace=*", 2).size(), 3U);
    const Response few = rig.ask("GET", "/v1/services/instances?filter=ServiceName == web");
    EXPECT_EQ(job_ids(few), (std::vector<std::string>{"web-1", "web-2"}));
}

TEST(PublishedServices, AreFoundAtThePortsThatNodesName) {
    ClusterRig rig;
    EXPECT_EQ(rig.ask("GET", "/v1/services/published").content(), R"({"HTTP":[],"HTTPS":[]})");
    rig.add_node("n1");
    for (const char* ports : {"8080", "80,8080", "none"}) {
        const Uuid id = rig.add_node(fmt::format("n-{}", ports));
        model::Node node = *rig.store.snapshot().node(id);
        node.attributes["nomad.publish.http"] = ports;
        node.attributes["nomad.publish.https"] = "8443";
        rig.apply_body(state::commands::NodeRegister{node});
    }
    EXPECT_EQ(
        rig.ask("GET", "/v1/services/published").content(), R"({"HTTP":[80,8080],"HTTPS":[8443]})"
    );
}

TEST(Usage, IsCollectedFromAllNodesThatAnswer) {
    ClusterRig rig;
    rig.register_job(overview_job("web"));
    const Uuid a = rig.place("web", rig.add_node("n1"));
    rig.place("web", rig.add_node("n2"));
    Outcome outcome = rig.handle(ClusterRig::request("GET", "/v1/job/web/stats"));
    auto& stream = std::get<Stream>(outcome);
    const auto& calls = std::get<NodeSources>(stream.source).calls;
    ASSERT_EQ(calls.size(), 2U);
    const std::size_t first = calls[0].request.command.front() == a.str() ? 0 : 1;
    const auto give = [&](const StreamInput& input) {
        return stream.machine->on(input, rig.context());
    };
    give(Opened{});
    model::AllocUsage usage;
    usage.alloc_id = a;
    usage.times = {1, 2};
    usage.cpu_mhz = {50, 60};
    usage.memory_bytes = {1024, 2048};
    give(Item{encode(usage), first});
    EXPECT_FALSE(give(SourceEnded{{}, first}).end);
    rig.now = rig.now + seconds(5);
    const StreamStep last = give(Tick{});
    ASSERT_TRUE(last.instead.has_value());
    const Value response = json_of(*last.instead);
    ASSERT_EQ(at(response, "Allocs").as_list()->size(), 1U);
    const Value& one = at(response, "Allocs").as_list()->front();
    EXPECT_EQ(*at(one, "JobID").as_string(), "web");
    EXPECT_EQ(number_at(one, "Reserved.CPU"), 100);
    EXPECT_EQ(at(one, "CPUMhz").as_list()->size(), 2U);
    EXPECT_EQ(at(response, "Failures").as_map()->size(), 1U) << "one node did not answer";
}

// ---- restarts

TEST(JobRestarts, BeginOnceAndCanBeStopped) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    rig.register_job(overview_job("web"));
    EXPECT_EQ(
        rig.ask("PUT", "/v1/job/web/restart").body,
        "job \"web\" has no running allocations to restart"
    );
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/restart").status, 404);
    rig.place("web", node);
    rig.place("web", node);
    const Value begun = json_of(rig.ask("PUT", "/v1/job/web/restart"));
    EXPECT_EQ(*at(begun, "Status").as_string(), "pending");
    EXPECT_EQ(number_at(begun, "Total"), 2);
    EXPECT_EQ(number_at(begun, "Left"), 2);
    EXPECT_EQ(rig.ask("PUT", "/v1/job/web/restart").status, 409);
    EXPECT_EQ(rig.ask("DELETE", "/v1/job/web/restart").status, 200);
    EXPECT_EQ(
        *at(json_of(rig.ask("GET", "/v1/job/web/restart")), "Status").as_string(), "canceled"
    );
    EXPECT_EQ(rig.ask("DELETE", "/v1/job/web/restart").status, 404);
    EXPECT_EQ(rig.ask("PUT", "/v1/job/web/restart").status, 200);
}

TEST(JobRestarts, RejectOptionsThatContradictEachOther) {
    ClusterRig rig;
    rig.register_job(overview_job("web"));
    rig.place("web", rig.add_node("n1"));
    for (const char* body :
         {R"({"Method":"sideways"})",
          R"({"Method":"in-place","BatchSize":-1})",
          R"({"Method":"reschedule","Tasks":["t"]})",
          R"({"Method":"rolling","BatchSize":2})"}) {
        EXPECT_EQ(rig.ask("PUT", "/v1/job/web/restart/start", body).status, 400) << body;
    }
    EXPECT_EQ(rig.ask("GET", "/v1/job/web/restart").status, 404);
    EXPECT_EQ(rig.ask("PUT", "/v1/job/web/restart/start", R"({"Method":"rolling"})").status, 200);
    EXPECT_EQ(rig.ask("PUT", "/v1/job/web/restart/resume").status, 409) << "it is not paused";
}

// ---- explanations

TEST(Explain, SaysWhyThingsAreAsTheyAre) {
    ClusterRig rig;
    const Uuid node = rig.add_node("n1");
    const std::string eval = rig.register_job(overview_job("web"));
    const Uuid alloc = rig.place("web", node);
    rig.report(alloc, model::AllocClientStatus::Failed, 3);
    const auto told = [&](const std::string& target) {
        return texts_at(json_of(rig.ask("GET", target)), "Sentences");
    };
    const auto has = [](const std::string& text, std::string_view part) {
        EXPECT_NE(text.find(part), std::string::npos) << part << " is not in: " << text;
    };
    const std::string of_alloc = told("/v1/allocation/" + alloc.str() + "/explain");
    has(of_alloc, "has failed");
    has(of_alloc, "because the job was registered");
    has(of_alloc, "is on n1");
    has(told("/v1/job/web/explain"), "1 allocation failed and is not replaced");
    has(told("/v1/evaluation/" + eval + "/explain"), "because the job was registered");
    const std::string of_node = told("/v1/node/" + node.str() + "/explain");
    has(of_node, "Node n1");
    has(of_node, "It accepts new allocations.");
    ASSERT_EQ(
        rig.ask("PUT", "/v1/node/" + node.str() + "/eligibility", R"({"Eligibility":"ineligible"})")
            .status,
        200
    );
    has(told("/v1/node/" + node.str() + "/explain"), "marked as ineligible");
    ASSERT_EQ(rig.ask("DELETE", "/v1/job/web").status, 200);
    has(told("/v1/job/web/explain"), "was stopped");
}

}  // namespace
}  // namespace nl::api
