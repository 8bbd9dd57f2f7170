#include "api/handling/member_browser.h"

#include "api/handling/access.h"
#include "api/member_peer.h"
#include "api/testing/tenants.h"
#include "state/commands/settings.h"
#include "state/queries/trusted_nodes.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace nl::api {
namespace {

TEST(MemberBrowser, EveryListedRouteExistsAndNoneIsASession) {
    for (const BrowserRoute& listed : member_browser_routes()) {
        const bool exists = std::ranges::any_of(routes(), [&](const Route& route) {
            return route.pattern == listed.pattern && route.speaks == Speaks::Http &&
                   (route.methods & method_bit(listed.method)) != 0;
        });
        EXPECT_TRUE(exists) << listed.method << " " << listed.pattern;
    }
}

TEST(MemberBrowser, CanCancelAndRerunButNotSubmitEditPurgeOrExecute) {
    const auto may_send = [](const char* method, const std::string& target) {
        return member_browser_may_send(testing::ClusterRig::request(method, target));
    };
    EXPECT_TRUE(may_send("GET", "/v1/job/fit/items"));
    EXPECT_TRUE(may_send("PUT", "/v1/job/fit/run/again"));
    EXPECT_TRUE(may_send("DELETE", "/v1/job/fit?namespace=user.one&purge=false"));
    EXPECT_FALSE(may_send("DELETE", "/v1/job/fit?purge=false&purge=true"));
    for (const char* path :
         {"/v1/jobs",
          "/v1/job/fit",
          "/v1/job/fit/scale",
          "/v1/job/fit/revert",
          "/v1/submitter/sign-in"}) {
        EXPECT_FALSE(may_send("PUT", path)) << path;
        EXPECT_FALSE(may_send("POST", path)) << path;
    }
    for (const char* path :
         {"/v1/client/allocation/a/exec", "/v1/job/fit/action", "/v1/client/allocation/a/restart"
         }) {
        EXPECT_FALSE(may_send("GET", path)) << path;
    }
}

TEST(MemberBrowser, TheServersReduceItsRightsAndEndItWithItsGrant) {
    testing::Tenants t;
    const auto set_trust = [&t](state::commands::VariableOp op) {
        state::commands::VariableApply command{.op = op};
        command.variable.meta.namespace_ = "default";
        command.variable.meta.path = state::trust_record_path(*t.rig.context().state.node(t.node));
        EXPECT_TRUE(t.rig.apply_body(command).result.has_value());
    };
    set_trust(state::commands::VariableOp::Set);
    const BrowserGrant grant{
        .trust_index = state::trusted_since(t.rig.context().state, t.node).value,
        .expires = t.rig.wall + hours(24)
    };
    const auto admits =
        [&t](const char* method, const std::string& path, const std::string& header) {
            const Context context = t.rig.context();
            Request request = testing::ClusterRig::request(method, path + "?namespace=user.one");
            const TeamMember one{.name = "one", .uid = 1000, .node = t.node};
            request.peer = fmt::format("{}1000", kMemberPeerPrefix);
            request.headers.push_back(
                {"x-nomad-token", member_proof(one, context.state.node(t.node)->secret_id)}
            );
            if (!header.empty()) {
                request.headers.push_back({std::string(kMemberBrowserHeader), header});
            }
            const Found found = find_route(request.method, request.path);
            return admit(request, *found.route, found.values, context).has_value();
        };
    const std::string valid = browser_header_value(grant);
    EXPECT_TRUE(admits("GET", "/v1/job/fit", valid));
    EXPECT_TRUE(admits("PUT", "/v1/job/fit/run/again", valid));
    EXPECT_TRUE(admits("PUT", "/v1/jobs", ""));
    EXPECT_FALSE(admits("PUT", "/v1/jobs", valid));
    EXPECT_FALSE(admits("GET", "/v1/job/fit", "nonsense"));
    EXPECT_FALSE(admits("GET", "/v1/job/fit", browser_header_value({grant.trust_index, t.rig.wall}))
    );

    set_trust(state::commands::VariableOp::Delete);
    set_trust(state::commands::VariableOp::Set);
    EXPECT_TRUE(admits("GET", "/v1/job/fit", ""));
    EXPECT_FALSE(admits("GET", "/v1/job/fit", valid));
}

}  // namespace
}  // namespace nl::api
