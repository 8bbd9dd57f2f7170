// The indexed queries must agree with a scan of all allocations, under random histories.

#include "state/containers/keys.h"
#include "state/queries/items.h"
#include "state/queries/job_allocs.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

namespace nl::state {
namespace {

/// The first two have the same hash.
constexpr std::array kArrayNames{"gqndtt", "ovraei", "other"};
constexpr std::uint64_t kArrayNodes = 2;

class ArrayHistory {
public:
    explicit ArrayHistory(std::uint64_t seed) : rng_(seed) {
        for (std::uint64_t node = 0; node < kArrayNodes; ++node) {
            world_.add_node(node);
        }
    }

    Snapshot step() {
        const Snapshot before = world_.store.snapshot();
        const std::string name = kArrayNames.at(rng_.below(kArrayNames.size()));
        const auto current = before.job("default", name);
        std::vector<Uuid> ids;
        for (const AllocView alloc : before.allocs_of_job("default", name)) {
            ids.push_back(alloc.id());
        }
        const std::uint64_t choice = rng_.below(20);
        if (current == nullptr || choice == 0) {
            model::Job version = testing::job(name, rng_.between(1, 100), "batch");
            // Without a limit, it is not an array.
            version.task_groups[0].max_parallel = rng_.between(0, 3);
            world_.add_job(version);
        } else if (choice == 1) {
            world_.apply(commands::JobDeregister{"default", name, true, false, {}});
        } else if (choice < 6) {
            world_.apply(commands::EvalDelete{{}, ids});
        } else if (choice < 12) {
            place(current, ids);
        } else {
            std::ranges::for_each(ids, [&](const Uuid& id) { change(id); });
        }
        return world_.store.snapshot();
    }

private:
    void place(const std::shared_ptr<const model::Job>& version, const std::vector<Uuid>& earlier) {
        model::Plan plan;
        plan.job = version;
        plan.id_seed = Uuid::random(rng_);
        plan.groups.push_back({version->task_groups[0].name, version->version, {}});
        // Equal keys must also span several leaves of an index.
        const bool is_large = rng_.chance(1, 15);
        for (std::uint32_t number = 0; number < (is_large ? 200U : 4U); ++number) {
            model::Placement& placement = plan.placements.emplace_back();
            placement.number = number;
            placement.node_id = testing::id_of(1000 + rng_.below(kArrayNodes));
            placement.name_index = is_large ? 0 : static_cast<std::uint32_t>(rng_.below(20));
            if (rng_.chance(1, 2)) {
                placement.resources.ensure().tasks["server"].cpu.ensure().reserved_cores = {1};
            }
            if (!earlier.empty() && rng_.chance(1, 10)) {
                placement.previous_allocation = earlier.at(rng_.below(earlier.size()));
            }
        }
        world_.apply(commands::PlanResults{{commands::accept(plan, {}, false)}});
    }

    void change(const Uuid& id) {
        if (rng_.chance(1, 20)) {
            commands::TransitionItem retry{.alloc_id = id};
            retry.transition.force_reschedule = true;
            world_.apply(commands::AllocDesiredTransition{{retry}, {}});
        } else if (rng_.chance(1, 2)) {
            world_.report(id, model::AllocClientStatus::Complete);
        } else if (rng_.chance(1, 4)) {
            world_.report(id, static_cast<model::AllocClientStatus>(rng_.below(6)));
        }
    }

    Rng rng_;
    testing::World world_;
};

/// Returns the number of settled items.
std::size_t expect_unsettled_as_scanned(const Snapshot& state, const model::Job& version) {
    std::vector<Uuid> expected_visits;
    std::vector<std::uint32_t> expected_settled;
    for (const AllocView alloc : state.allocs_of_job(version.namespace_, version.id)) {
        const AllocDetails& details = alloc.details();
        const bool is_linked =
            !details.previous_allocation.is_nil() || !details.next_allocation.is_nil();
        const bool is_done = alloc.client_status() == model::AllocClientStatus::Complete &&
                             !alloc.server_terminal() &&
                             details.desired_transition.force_reschedule != true;
        if (is_done && !is_linked && version_of_job(alloc.job()) == version_of_job(version)) {
            expected_settled.push_back(alloc.name_index());
        } else {
            expected_visits.push_back(alloc.id());
        }
    }
    std::vector<Uuid> visits;
    auto settled = visit_unsettled_allocs(state, version, [&](const AllocView& alloc) {
        visits.push_back(alloc.id());
    });
    std::ranges::sort(settled);
    std::ranges::sort(expected_settled);
    EXPECT_EQ(visits, expected_visits);
    EXPECT_EQ(settled, expected_settled);
    return settled.size();
}

/// Returns the number of such allocations.
std::size_t expect_assigned_as_scanned(const Snapshot& state, const Uuid& node) {
    std::vector<Uuid> expected;
    for (const AllocView alloc : state.allocs_of_node(node)) {
        if (alloc.holds_resources() && alloc.own_resources() != nullptr) {
            expected.push_back(alloc.id());
        }
    }
    std::vector<Uuid> found;
    for (const AllocView alloc : assigned_allocs(state, node)) {
        found.push_back(alloc.id());
    }
    EXPECT_EQ(found, expected);
    return found.size();
}

TEST(JobAllocsProperty, IndexesAgreeWithAScan) {
    ASSERT_EQ(pair_hash("default", kArrayNames[0]), pair_hash("default", kArrayNames[1]));
    std::size_t settled = 0;
    std::size_t assigned = 0;
    const auto check = [&](const Snapshot& state) {
        for (const JobRow& row : state.jobs()) {
            settled += expect_unsettled_as_scanned(state, *row.job);
        }
        for (const model::Node& one : state.nodes()) {
            assigned += expect_assigned_as_scanned(state, one.id);
        }
    };
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        ArrayHistory history(seed);
        for (int step = 0; step < 150; ++step) {
            check(history.step());
            ASSERT_FALSE(HasFailure()) << "seed " << seed << ", step " << step;
        }
        auto store = testing::loaded(testing::saved(history.step()));
        ASSERT_TRUE(store.has_value()) << store.error().message;
        check(store->snapshot());
    }
    EXPECT_GT(settled, 0U);
    EXPECT_GT(assigned, 0U);
}

}  // namespace
}  // namespace nl::state
