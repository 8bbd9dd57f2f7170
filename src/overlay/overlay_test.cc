#include "overlay/links.h"
#include "overlay/names.h"
#include "overlay/ruleset.h"
#include "overlay/selector.h"
#include "overlay/silent_nodes.h"

#include <gtest/gtest.h>

namespace nl::overlay {
namespace {

class Overlay : public ::testing::Test {
protected:
    static Uuid id(std::uint32_t n) { return Uuid::derived(Uuid{}, n); }
    static Address at(std::uint32_t node, std::uint32_t host) {
        return 0x0a490000 + node * kSubnetSize + host;
    }

    template <class Record>
    void put(const std::string& name, const Record& record) {
        view.apply({key_of<Record>(name), encode(record)});
    }
    void put_node(std::uint32_t n, std::vector<Uuid> unreachable = {}) {
        put(id(n).str(),
            Node{
                .id = id(n),
                .create_index = Index{n},
                .subnets = {at(n, 0)},
                .report =
                    {.public_key = std::to_string(n),
                     .endpoints = {"first", "second"},
                     .ready = true,
                     .unreachable = std::move(unreachable)}
            });
        put("", effective_config({.range = *parse_range("10.72.0.0/13")}, view.nodes()));
    }
    void put_instance(bool healthy) {
        put("default/db",
            Instance{
                .service = "service/default/shop-db",
                .namespace_ = "default",
                .node = id(1),
                .address = at(1, 3),
                .port = 5432,
                .healthy = healthy
            });
    }

    void SetUp() override {
        for (const std::uint32_t n : {1U, 2U, 3U}) {
            put_node(n);
        }
        put("db",
            Member{
                .address = at(1, 3),
                .node = id(1),
                .namespace_ = "default",
                .job = "shop",
                .ports =
                    {{.port = 5432, .callers = {"default/*"}},
                     {.port = 5432, .callers = {"default/web"}, .restricted = true}}
            });
        put("web",
            Member{.address = at(2, 3), .namespace_ = "default", .job = "web", .services = {"web"}}
        );
        put("cron", Member{.address = at(2, 4), .namespace_ = "default", .job = "shop"});
        put("default/shop-db", Service{kService});
        put_instance(true);
    }

    static constexpr Address kService = 0x0a480001;
    View view{id(1)};
};

TEST_F(Overlay, RejectsInvalidRangesAndSelectors) {
    for (const char* range :
         {"", "10.0.0.0", "10.1.0.0/13", "8.8.0.0/13", "10.0.0.0/16", "10.0.0.0/99", "10.256.0.0/13"
         }) {
        EXPECT_FALSE(parse_range(range)) << range;
    }
    for (const char* entry :
         {"", "job:", "node:publishers", "a/peer:*", "*/web", "a/b/c", "job:${x}"}) {
        EXPECT_FALSE(parse_selector(entry, "own")) << entry;
    }
    EXPECT_EQ(*parse_selector("Web", "own"), "own/web");
    EXPECT_EQ(*parse_selector("job:a/b", "own"), "own/job:a/b");
}

TEST_F(Overlay, AllowOverridesTheDefaultsOfItsPort) {
    const Policy policy = local_policy(view);
    EXPECT_TRUE(allows(view, policy, at(2, 3), {at(1, 3), 5432}));
    EXPECT_FALSE(allows(view, policy, at(2, 4), {at(1, 3), 5432}));
    EXPECT_FALSE(allows(view, policy, at(1, 2), {at(1, 3), 5432}));
    EXPECT_TRUE(allows(view, policy, at(2, 4), {at(1, 3), 22}));
    EXPECT_FALSE(allows(view, policy, at(2, 3), {at(1, 3), 22}));
}

TEST_F(Overlay, AnUnhealthyInstanceKeepsOnlyItsTcpConnections) {
    put_instance(false);
    EXPECT_FALSE(is_stale(view, local_policy(view), {true, at(2, 3), kService, {at(1, 3), 5432}}));
    EXPECT_TRUE(is_stale(view, local_policy(view), {false, at(2, 3), kService, {at(1, 3), 5432}}));
}

TEST_F(Overlay, AServiceAvoidsASilentNodeUnlessItHasNoOther) {
    const std::string service = "service/default/shop-db";
    SilentNodes nodes;
    nodes.select(view);
    EXPECT_TRUE(nodes.is_idle());
    put("other",
        Instance{
            .service = service, .node = id(2), .address = at(2, 3), .port = 5432, .healthy = true
        });
    nodes.select(view);
    TunnelStatistics statistics{{"2", {.received_bytes = 1}}};
    for (int i = 0; i <= SilentNodes::kUnansweredProbesMax; ++i) {
        EXPECT_TRUE(nodes.update(view, statistics).silent.empty());
    }
    view.take_changes();
    view.set_silent(nodes.update(view, statistics).silent);
    EXPECT_TRUE(view.take_changes().services.contains(service));
    EXPECT_EQ(backends_of(view, service), (std::vector<Target>{{at(1, 3), 5432}}));
    Flow flow{true, at(1, 3), kService, {at(2, 3), 5432}};
    EXPECT_FALSE(is_stale(view, local_policy(view), flow)) << "the fault may be a short one";
    flow.is_answered = false;
    EXPECT_TRUE(is_stale(view, local_policy(view), flow));
    put_instance(false);
    EXPECT_EQ(backends_of(view, service), (std::vector<Target>{{at(2, 3), 5432}}));
    ++statistics["2"].received_bytes;
    EXPECT_TRUE(nodes.update(view, statistics).silent.empty());
}

TEST_F(Overlay, AChangeTouchesOnlyItsOwnElements) {
    Ruleset rules;
    EXPECT_TRUE(rules.update(view, view.take_changes()).contains("10.72.0.1 . 0 : 10.73.1.3 . 5432")
    );
    put_instance(true);
    EXPECT_EQ(rules.update(view, view.take_changes()), "");
    put_instance(false);
    EXPECT_EQ(
        rules.update(view, view.take_changes()),
        "delete element ip nomad_private services { 10.72.0.1 }\ndelete element ip nomad_private "
        "targets { 10.72.0.1 . 0 }\n"
    );
}

TEST_F(Overlay, CallersAreAddedAndRemovedOneByOne) {
    Ruleset rules;
    EXPECT_TRUE(rules.update(view, view.take_changes()).contains("callers_4 { 10.73.2.3 }"));
    put("web2", Member{.address = at(3, 3), .namespace_ = "default", .services = {"web"}});
    put("other", Member{.address = at(3, 4), .namespace_ = "default"});
    EXPECT_EQ(
        rules.update(view, view.take_changes()),
        "add element ip nomad_private callers_4 { 10.73.3.3 }\n"
    );
    // The address passes to an allocation that is not allowed.
    put("heir", Member{.address = at(2, 3), .namespace_ = "default"});
    view.apply({key_of<Member>("web"), {}});
    EXPECT_EQ(
        rules.update(view, view.take_changes()),
        "delete element ip nomad_private callers_4 { 10.73.2.3 }\n"
    );
}

TEST_F(Overlay, ShortNamesBelongToTheCallersJob) {
    EXPECT_EQ(
        resolve(view, "db.virtual.nomad", {}, at(2, 4), false)->addresses, std::vector{kService}
    );
    EXPECT_FALSE(resolve(view, "db.virtual.nomad", {}, at(2, 3), false)->exists);
    EXPECT_FALSE(resolve(view, "db.virtual.example.org", {}, at(2, 4), false));
    EXPECT_EQ(resolve(view, "db", {}, at(2, 4), false)->addresses, std::vector{kService});
    EXPECT_FALSE(resolve(view, "org", {}, at(2, 4), false));
}

TEST_F(Overlay, BothEndsUseTheRelayIfEitherLacksTheLink) {
    put_node(2, {id(1)});
    ASSERT_EQ(view.config()->relay, id(3));
    const auto changes = LinkMonitor().update(view, {}, {}, {}).changes;
    ASSERT_EQ(changes.size(), 2U);
    EXPECT_EQ(changes[0].allowed->size(), 0U);
    EXPECT_EQ(changes[1].allowed->size(), 2U);
}

TEST_F(Overlay, ASilentLinkIsProbedAndThenTriesTheNextEndpoint) {
    LinkMonitor monitor;
    const WallTime start = WallTime{} + hours(1);
    const auto after = [&](std::int64_t elapsed) {
        return monitor.update(
            view,
            {{"2", {start, 1}}, {"3", {start, static_cast<std::uint64_t>(elapsed)}}},
            Instant{} + seconds(elapsed),
            start + seconds(elapsed)
        );
    };
    EXPECT_EQ(monitor.update(view, {}, {}, start).connecting.size(), 2U);
    EXPECT_EQ(after(1).connected.size(), 2U);
    EXPECT_EQ(after(35).probes, std::vector{at(2, 1)});
    const auto output = after(50);
    EXPECT_EQ(output.unreachable, std::vector{id(2)});
    EXPECT_EQ(output.changes.at(0).endpoint, "second");
}

}  // namespace
}  // namespace nl::overlay
