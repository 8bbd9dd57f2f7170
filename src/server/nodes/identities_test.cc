#include "server/nodes/identities.h"

#include "policy/keyring.h"
#include "state/commands/records.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

namespace nl::server {
namespace {

using state::testing::World;

TEST(Identities, ANamespaceAddsClaimsWithWhatTheyStandFor) {
    World w;
    w.add_node(1);
    model::Namespace ns;
    ns.name = "default";
    ns.required_extra_claims = {{"unique", "${job.region}:${job.id}:${job.meta.team}"}};
    ns.optional_extra_claims = {{"where", "${node.datacenter}/${task.name}"}, {"other", "x"}};
    w.apply(state::commands::NamespaceUpsert{{ns}});
    model::Job job = state::testing::job("web");
    job.region = "global";
    job.meta["team"] = "red";
    w.add_job(job);
    const Uuid id = w.place("web", 1, 1).front();
    const auto snapshot = w.store.snapshot();
    model::WorkloadIdentity identity;
    identity.name = "vault_default";
    identity.extra_claims = {"where", "none"};
    EXPECT_EQ(
        extra_claims(snapshot, *snapshot.alloc(id), "server", identity),
        (StringMap{{"unique", "global:web:red"}, {"where", "dc1/server"}})
    );
}

TEST(Identities, AKeyIsNeededWhileSomethingRunsThatItMayHaveSigned) {
    World w;
    w.add_node(1);
    const auto key = [&](const std::string& id, bool active) {
        state::RootKeyRow row;
        row.meta.key_id = id;
        row.meta.state = active ? "active" : "inactive";
        row.meta.create_time = w.time.unix_ns;
        w.apply(state::commands::RootKeyUpsert{{row}});
    };
    key("one", true);
    w.add_job(state::testing::job("web"));
    const Uuid old = w.place("web", 1, 1).front();
    w.time = w.time + hours(1);
    key("two", true);
    w.time = w.time + hours(1);
    w.add_job(state::testing::job("later"));
    const Uuid fresh = w.place("later", 1, 1).front();
    const auto needed = [&](const char* id) {
        const auto snapshot = w.store.snapshot();
        return has_signed_for_living(snapshot, *snapshot.root_key(id));
    };
    EXPECT_TRUE(needed("one"));
    w.report(old, model::AllocClientStatus::Complete);
    EXPECT_FALSE(needed("one"));
    EXPECT_TRUE(needed("two"));
    w.report(fresh, model::AllocClientStatus::Complete);
    EXPECT_FALSE(needed("two"));
}

TEST(Identities, ANewKeySignsForServersAtOnceAndForOthersWithAllItsParts) {
    World w;
    w.add_node(1);
    const auto key = [&](const std::string& id, bool whole) {
        policy::PublicKeys parts;
        parts.ed25519 = "e";
        parts.rsa_modulus = whole ? "r" : "";
        state::RootKeyRow row;
        row.meta.key_id = id;
        row.meta.state = "active";
        row.meta.create_time = w.time.unix_ns + (id == "one" ? 0 : 1);
        row.public_key.bytes = encode(parts);
        w.apply(state::commands::RootKeyUpsert{{row}});
    };
    key("one", true);
    const auto needed = [&] {
        const auto snapshot = w.store.snapshot();
        return has_signed_for_living(snapshot, *snapshot.root_key("one"));
    };
    key("two", false);
    w.add_job(state::testing::job("plain"));
    w.place("plain", 1, 1);
    EXPECT_FALSE(needed());
    model::Job shown = state::testing::job("shown");
    shown.task_groups[0].tasks[0].identity.ensure().env = true;
    w.add_job(shown);
    const Uuid early = w.place("shown", 1, 1).front();
    EXPECT_TRUE(needed());
    key("two", true);
    EXPECT_TRUE(needed());
    w.report(early, model::AllocClientStatus::Complete);
    EXPECT_FALSE(needed());
    w.place("shown", 1, 1);
    EXPECT_FALSE(needed());
}

}  // namespace
}  // namespace nl::server
