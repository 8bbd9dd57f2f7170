// Tests tenant isolation and the redaction of secrets: the rows of "Hostile tenants" in
// tests/coverage.md that other tests do not cover.
#include "api/handling/access.h"
#include "api/testing/tenants.h"
#include "state/commands/settings.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

#include <set>

namespace nl::api {
namespace {

using testing::ClusterRig;
using testing::Identities;
using testing::tenant_job_json;
using testing::Tenants;
namespace commands = state::commands;

TEST(Access, ASessionEndsWithItsToken) {
    Tenants t;
    model::ACLToken token;
    token.accessor_id = "a0000000-0000-0000-0000-000000000001";
    token.secret_id = "b0000000-0000-0000-0000-000000000001";
    token.type = "management";
    token.expiration_time = t.rig.wall + minutes(1);
    t.rig.apply_body(commands::AclTokenUpsert{{token}});
    Request request = ClusterRig::request(
        "GET",
        "/v1/client/allocation/" + t.allocs["t1"].str() + "/exec?task=t&command=[\"/bin/sh\"]"
    );
    request.headers = {{"x-nomad-token", token.secret_id}};
    Outcome outcome = t.rig.handle(request);
    auto* session = std::get_if<Session>(&outcome);
    ASSERT_NE(session, nullptr);
    const SessionStep first = session->machine->on(Opened{}, t.rig.context());
    ASSERT_FALSE(first.close) << first.close->reason;
    EXPECT_LE(first.wake, t.rig.now + kRecheck);
    t.rig.wall = t.rig.wall + minutes(1);
    const SessionStep last = session->machine->on(Tick{}, t.rig.context());
    ASSERT_TRUE(last.close);
    EXPECT_EQ(last.close->code, 1008);
}

TEST(Access, VolumesStayInTheirNamespace) {
    Tenants t;
    const std::string token = t.rig.add_token(
        "t1",
        "namespace \"t1\" {\n policy = \"write\"\n capabilities = [\"host-volume-write\", "
        "\"host-volume-delete\"]\n}\nplugin { policy = \"read\" }"
    );
    model::HostVolume volume;
    volume.id = "c0000000-0000-0000-0000-000000000001";
    volume.namespace_ = "t2";
    volume.name = "data";
    volume.node_id = t.node.str();
    t.rig.apply_body(commands::HostVolumeUpsert{{volume}});
    model::TaskGroupHostVolumeClaim claim;
    claim.id = "c0000000-0000-0000-0000-000000000002";
    claim.namespace_ = "t2";
    claim.volume_id = volume.id;
    t.rig.apply_body(commands::HostVolumeClaimUpsert{{claim}});
    model::CSIVolume csi;
    csi.id = "disk";
    csi.namespace_ = "t2";
    csi.plugin_id = "p";
    t.rig.apply_body(commands::CsiVolumeUpsert{{csi}});
    const auto is_refused = [&](const char* method, const std::string& path) {
        for (const char* ns : {"t1", "t2", "*"}) {
            const std::string target = path + "?namespace=" + ns;
            const Response response = t.ask_as(token, method, target, "{}");
            EXPECT_GE(response.status, 400) << method << ' ' << target << ' ' << response.body;
            EXPECT_EQ(response.body.find("data"), std::string::npos) << target << response.body;
        }
    };
    is_refused("GET", "/v1/volume/host/" + volume.id);
    is_refused("DELETE", "/v1/volume/host/" + volume.id);
    is_refused("PUT", "/v1/volume/host/" + volume.id + "/delete");
    is_refused("DELETE", "/v1/volumes/claim/" + claim.id);
    is_refused("GET", "/v1/volume/csi/disk");
    is_refused("DELETE", "/v1/volume/csi/disk");
    const auto after = t.rig.store.snapshot();
    EXPECT_NE(after.host_volume("t2", volume.id), nullptr);
    const auto claims = after.host_volume_claims();
    EXPECT_TRUE(claims.begin() != claims.end());
    EXPECT_NE(after.csi_volume("t2", "disk"), nullptr);
    for (const char* list :
         {"/v1/volumes?type=host", "/v1/volumes?type=csi", "/v1/volumes/claims"}) {
        const std::string target =
            std::string(list) + (std::string_view(list).contains('?') ? "&" : "?") + "namespace=*";
        EXPECT_EQ(t.ask_as(token, "GET", target).body, "[]") << target;
    }
}

TEST(Access, AWorkloadListsItsOwnVariablesOnly) {
    Identities t;
    for (const char* path : {"nomad/jobs/web", "nomad/jobs/web2", "nomad/jobs/web/g/t", "app"}) {
        for (const char* ns : {"t1", "t2"}) {
            const std::string target = fmt::format("/v1/var/{}?namespace={}", path, ns);
            EXPECT_EQ(t.ask_as(t.manager, "PUT", target, R"({"Items":{"k":"v"}})").status, 200);
        }
    }
    std::set<std::string> seen;
    const Response list = t.ask_as(t.token(), "GET", "/v1/vars?namespace=*");
    const auto rows = wire::parse_json(list.body);
    ASSERT_TRUE(rows && rows->as_list() != nullptr) << list.body;
    for (const Value& row : *rows->as_list()) {
        const auto& fields = *row.as_map();
        seen.insert(*fields.at("Namespace").as_string() + ' ' + *fields.at("Path").as_string());
    }
    EXPECT_EQ(seen, (std::set<std::string>{"t1 nomad/jobs/web", "t1 nomad/jobs/web/g/t"}));
    EXPECT_EQ(t.ask_as(t.token(), "GET", "/v1/var/nomad/jobs/web?namespace=t1").status, 200);
    EXPECT_EQ(t.ask_as(t.token(), "GET", "/v1/var/nomad/jobs/web2?namespace=t1").status, 403);
    EXPECT_EQ(t.ask_as(t.token(), "GET", "/v1/var/nomad/jobs/web?namespace=t2").status, 403);
}

TEST(Access, PlanningAndParsingNeedARight) {
    Tenants t;
    const std::string token =
        t.rig.add_token("t1", "namespace \"t1\" { capabilities = [\"list-jobs\"] }");
    for (const char* path : {"/v1/jobs/parse", "/v1/validate/job", "/v1/job/web/plan"}) {
        for (const std::string& who : {std::string(), token}) {
            const std::string target = std::string(path) + "?namespace=t1";
            EXPECT_EQ(t.ask_as(who, "PUT", target, tenant_job_json("web", "t1")).status, 403)
                << path;
        }
    }
}

TEST(Access, AnEndlessJobIsRefused) {
    Tenants t;
    std::string groups;
    constexpr int kGroups = 50'001;
    for (int i = 0; i < kGroups; ++i) {
        groups += fmt::format(
            R"({}{{"Name":"g{}","Count":1,"Tasks":[{{"Name":"t","Driver":"raw_exec",)"
            R"("Config":{{"command":"x"}}}}]}})",
            i == 0 ? "" : ",",
            i
        );
    }
    const Response response = t.ask_as(
        t.manager,
        "PUT",
        "/v1/jobs",
        R"({"Job":{"ID":"endless","Name":"endless","Type":"service","Datacenters":["*"],)"
        R"("TaskGroups":[)" +
            groups + "]}}"
    );
    EXPECT_GE(response.status, 400);
    EXPECT_LT(response.body.size(), 10'000U);
    EXPECT_EQ(t.rig.store.snapshot().job("default", "endless"), nullptr);
}

/// Sets every field in which the state stores a secret as plaintext.
TEST(Access, NoRouteShowsASecret) {
    Identities t;
    constexpr const char* kPlanted = "planted-secret";
    const std::string secret = kPlanted;
    model::ACLAuthMethod method;
    method.name = "sso";
    method.type = "OIDC";
    method.config = model::ACLAuthMethodConfig{};
    method.config->oidc_client_secret = secret;
    method.config->oidc_client_assertion = model::OIDCClientAssertion{};
    method.config->oidc_client_assertion->private_key = model::OIDCClientAssertionKey{};
    method.config->oidc_client_assertion->private_key->pem_key = secret;
    t.rig.apply_body(commands::AclAuthMethodUpsert{{method}});
    model::CSIVolume volume;
    volume.id = "disk";
    volume.namespace_ = "t1";
    volume.plugin_id = "p";
    volume.secrets = {{"password", secret}};
    t.rig.apply_body(commands::CsiVolumeUpsert{{volume}});
    t.ask_as(
        t.manager,
        "PUT",
        "/v1/var/app?namespace=t1",
        fmt::format(R"({{"Items":{{"k":"{}"}}}})", secret)
    );
    const std::string other = t.rig.add_token("other", "namespace \"t1\" { policy = \"read\" }");
    const std::string accessor = t.rig.store.snapshot().acl_token_by_secret(other)->accessor_id;
    const std::string node_secret = t.rig.store.snapshot().node(t.node)->secret_id.str();
    const std::vector<std::string> names{
        "sso",
        "disk",
        "web",
        "t1",
        "default",
        accessor,
        t.node.str(),
        t.allocs["t1"].str(),
        t.evals["t1"]
    };
    std::size_t reply = 0;
    for (const Route& route : routes()) {
        // These routes return the secret to authorized callers by design.
        const bool is_for_it =
            route.pattern == "/v1/acl/token/{accessor}" || route.pattern == "/v1/var/{path*}";
        if ((route.methods & kGet) == 0 || is_for_it || route.speaks == Speaks::WebSocket) {
            continue;
        }
        for (const std::string& name : names) {
            std::string path(route.pattern);
            for (std::size_t at = path.find('{'); at != std::string::npos; at = path.find('{')) {
                path.replace(at, path.find('}') - at + 1, name);
            }
            Request request = ClusterRig::request("GET", path + "?namespace=t1&type=csi");
            request.headers.push_back({"x-nomad-token", t.manager});
            Outcome outcome = t.rig.settle(t.rig.handle(request));
            const auto* response = std::get_if<Response>(&outcome);
            if (response == nullptr) {
                continue;
            }
            reply += response->status == 200 ? 1 : 0;
            const std::string body(response->content());
            for (const std::string& hidden : {secret, other, node_secret}) {
                EXPECT_EQ(body.find(hidden), std::string::npos) << path << " shows " << hidden;
            }
        }
    }
    EXPECT_GT(reply, 100U) << "most routes have something to show";
}

}  // namespace
}  // namespace nl::api
