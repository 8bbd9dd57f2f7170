// No command creates two rows with one key, and the duplicates of earlier releases are repaired.

#include "state/commands/records.h"
#include "state/containers/keys.h"
#include "state/features.h"
#include "state/saving/saved.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

namespace nl::state {
namespace {

using testing::World;

commands::JobBatchRegister batch_of(const std::vector<model::Job>& jobs) {
    commands::JobBatchRegister batch;
    for (const model::Job& job : jobs) {
        batch.jobs.emplace_back().job = std::make_shared<const model::Job>(job);
    }
    return batch;
}

model::Job scaled_job(const std::string& id) {
    model::Job job = testing::job(id);
    job.task_groups[0].scaling.ensure().enabled = true;
    return job;
}

std::map<std::string, model::ScalingPolicy> policies_by_job(const Snapshot& snapshot) {
    std::map<std::string, model::ScalingPolicy> out;
    for (const model::ScalingPolicy& policy : snapshot.scaling_policies()) {
        out.emplace(policy.target.at("Job"), policy);
    }
    return out;
}

/// Returns the saved snapshot with `policies` in place of its own, in the order given.
Bytes saved_with(const Snapshot& snapshot, const std::vector<model::ScalingPolicy>& policies) {
    constexpr std::size_t kBlockHeadBytes = 8;
    constexpr auto kTable = static_cast<std::uint64_t>(TableId::ScalingPolicies);
    const Bytes original = testing::saved(snapshot);
    Bytes block;
    std::uint64_t rows = 0;
    const auto put = [&](saved::Kind kind, BytesView record) {
        codec::Writer writer(block);
        writer.varint(static_cast<std::uint64_t>(kind));
        writer.sized(record);
        rows += kind == saved::Kind::Row ? 1U : 0U;
    };
    codec::Reader reader(BytesView(original).substr(saved::kMagic.size() + kBlockHeadBytes));
    while (!reader.done() && !reader.failed()) {
        const auto kind = static_cast<saved::Kind>(reader.varint());
        const BytesView record = reader.sized();
        if (kind == saved::Kind::Header ||
            (kind == saved::Kind::Row && decode<saved::Row>(record)->table != kTable)) {
            put(kind, record);
        }
    }
    for (const model::ScalingPolicy& policy : policies) {
        put(saved::Kind::Row, encode(saved::Row{kTable, Blob{encode(policy)}}));
    }
    put(saved::Kind::End, encode(saved::End{rows}));
    Bytes out(saved::kMagic);
    for (const std::uint32_t word : {static_cast<std::uint32_t>(block.size()), crc32c(block)}) {
        for (unsigned shift = 0; shift < 32; shift += 8) {
            out.push_back(static_cast<char>(word >> shift & 0xffU));
        }
    }
    return out + block;
}

TEST(DuplicateKeys, PoliciesOfOneBatchHaveDistinctIdsAndCanBePurged) {
    std::vector<model::Job> jobs;
    for (int i = 0; i < 200; ++i) {
        jobs.push_back(scaled_job("job-" + std::to_string(i)));
    }
    World world;
    world.apply(batch_of(jobs));
    std::set<std::string> ids;
    for (const auto& [job, policy] : policies_by_job(world.store.snapshot())) {
        ids.insert(policy.id);
    }
    EXPECT_EQ(ids.size(), jobs.size());

    World alone;
    alone.apply(batch_of({jobs[0]}));
    EXPECT_EQ(
        policies_by_job(world.store.snapshot())["job-0"].id,
        policies_by_job(alone.store.snapshot())["job-0"].id
    );
    for (const model::Job& job : jobs) {
        world.apply(
            commands::JobDeregister{.namespace_ = "default", .job_id = job.id, .purge = true}
        );
    }
    EXPECT_TRUE(policies_by_job(world.store.snapshot()).empty());
}

TEST(DuplicateKeys, AnOldSnapshotLoadsAsItsLogReplays) {
    World world;
    world.apply(batch_of({scaled_job("b"), scaled_job("c"), scaled_job("a")}));
    world.add_job(scaled_job("single"));
    const Snapshot replayed = world.store.snapshot();
    auto old = policies_by_job(replayed);
    old["a"].id = old["c"].id = old["b"].id;
    auto loaded =
        testing::loaded(saved_with(replayed, {old["a"], old["c"], old["b"], old["single"]}));
    ASSERT_TRUE(loaded) << loaded.error().message;
    EXPECT_EQ(state_hash(loaded->snapshot()), state_hash(replayed));
}

TEST(DuplicateKeys, APolicyThatAnOldSnapshotLostIsCreatedAgain) {
    World world;
    world.apply(batch_of({scaled_job("a"), scaled_job("lost")}));
    world.add_job(scaled_job("twice"));
    const Snapshot replayed = world.store.snapshot();
    auto old = policies_by_job(replayed);
    auto loaded = testing::loaded(saved_with(replayed, {old["twice"], old["a"], old["twice"]}));
    ASSERT_TRUE(loaded) << loaded.error().message;
    const Snapshot repaired = loaded->snapshot();
    EXPECT_EQ(repaired.scaling_policies().count(), 3U);
    auto now = policies_by_job(repaired);
    EXPECT_EQ(now["a"].id, old["a"].id);
    EXPECT_EQ(now["twice"].id, old["twice"].id);
    EXPECT_TRUE(now["lost"].enabled);
}

TEST(DuplicateKeys, WorkflowsWithOneHashHaveTheirOwnRuns) {
    std::map<std::uint32_t, std::string> names;
    std::vector<model::Job> jobs;
    for (std::uint64_t i = 0; jobs.empty(); ++i) {
        const std::string name = testing::id_of(i).str();
        if (const auto [known, is_new] = names.emplace(pair_hash("default", name), name); !is_new) {
            jobs = {testing::job(known->second, 1, "batch"), testing::job(name, 1, "batch")};
        }
    }
    for (model::Job& job : jobs) {
        job.after = {{"job.other", ""}};
    }
    World world;
    world.apply(commands::ClusterMetaSet{.feature_level = kFeatureLevel});
    world.apply(batch_of(jobs));
    for (const model::Job& job : jobs) {
        EXPECT_EQ(world.store.snapshot().runs_of_job("default", job.id).count(), 1U) << job.id;
    }
}

TEST(DuplicateKeys, RowsMayShareASecondaryKey) {
    // Services that are registered at an agent have no allocation, and an ID in each namespace.
    const std::vector<std::string> namespaces{"a", "b", "c"};
    commands::ServiceUpsert services;
    for (const std::string& ns : namespaces) {
        model::ServiceRegistration& service = services.rows.emplace_back();
        service.namespace_ = ns;
        service.id = service.service_name = "web";
        service.node_id = testing::id_of(1);
    }
    World world;
    world.apply(services);
    for (std::size_t gone = 0; gone < namespaces.size(); ++gone) {
        world.apply(commands::ServiceDelete{{{namespaces[gone], "web"}}});
        const Snapshot snapshot = world.store.snapshot();
        std::vector<std::string> left;
        for (const model::ServiceRegistration& row : snapshot.services_of_node(testing::id_of(1))) {
            left.push_back(row.namespace_);
        }
        const auto next = namespaces.begin() + static_cast<std::ptrdiff_t>(gone) + 1;
        EXPECT_EQ(left, std::vector<std::string>(next, namespaces.end()));
    }
}

TEST(DuplicateKeys, ASecondBootstrapWithTheSameSecretReplacesTheToken) {
    World world;
    world.apply(commands::ClusterMetaSet{.feature_level = kFeatureLevel});
    commands::AclBootstrap bootstrap;
    bootstrap.token.secret_id = "secret";
    bootstrap.token.accessor_id = "first";
    ASSERT_TRUE(world.apply(bootstrap).result);
    bootstrap.reset_index = world.index;
    bootstrap.token.accessor_id = "second";
    ASSERT_TRUE(world.apply(bootstrap).result);
    world.apply(commands::AclTokenDelete{{"second"}});
    EXPECT_TRUE(world.store.snapshot().acl_tokens().empty());
}

}  // namespace
}  // namespace nl::state
