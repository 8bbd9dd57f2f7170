#include "api/consul/consul.h"

#include "api/testing/cluster_rig.h"
#include "state/commands/records.h"

#include <gtest/gtest.h>

namespace nl::api::consul {
namespace {

class ConsulWaits : public ::testing::Test {
protected:
    state::Effects put_service(const std::string& name, std::int64_t port) {
        state::commands::ServiceUpsert command;
        command.rows = {
            {.id = name + "-1",
             .service_name = name,
             .namespace_ = "default",
             .node_id = node_,
             .job_id = name,
             .port = port}
        };
        return rig_.apply_body(command);
    }

    /// A read of the path that waits from now on.
    Parked park(const std::string& path) {
        Request request = testing::ClusterRig::request(
            "GET", fmt::format("{}?index={}", path, rig_.context().state.index())
        );
        EXPECT_FALSE(translate_request(request, rig_.agent));
        return std::get<Parked>(rig_.handle(request));
    }

    static bool wakes(const state::Effects& effects, const Parked& parked) {
        const auto& wait = std::get<WaitChange>(parked.on);
        state::WatchRegistry watches;
        EXPECT_TRUE(watches.add(1, wait.keys, wait.seen));
        std::vector<state::WatchId> woken;
        watches.notify(effects, woken);
        return !woken.empty();
    }

    testing::ClusterRig rig_;
    Uuid node_ = rig_.add_node("n1");
};

TEST_F(ConsulWaits, AServiceWakesItsOwnReadersOnly) {
    put_service("web", 1);
    const Parked web = park("/v1/health/service/web");
    const Parked missing = park("/v1/health/service/DB");
    const state::Effects comes = put_service("db", 2);
    EXPECT_FALSE(wakes(comes, web));
    EXPECT_TRUE(wakes(comes, missing));

    state::commands::ServiceDelete removal;
    removal.names = {{"default", "web-1"}};
    const state::Effects goes = rig_.apply_body(removal);
    EXPECT_TRUE(wakes(goes, web));
    EXPECT_FALSE(wakes(goes, missing));
}

TEST_F(ConsulWaits, AListThatStaysTheSameGoesOnWaiting) {
    put_service("web", 1);
    const Parked names = park("/v1/catalog/services");
    put_service("web", 2);
    const Outcome still = names.resume(rig_.context(), Woken{});
    ASSERT_TRUE(std::holds_alternative<Parked>(still));
    put_service("db", 3);
    const Outcome answered = std::get<Parked>(still).resume(rig_.context(), Woken{});
    ASSERT_TRUE(std::holds_alternative<Response>(answered));
    EXPECT_TRUE(std::get<Response>(answered).content().contains("\"db\":[]"));
}

}  // namespace
}  // namespace nl::api::consul
