// Checks the table of model/job/field_effects.h against the job types and against running tasks.
#include "sim/lives/job_edits.h"

#include "sim/field.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

namespace nl::sim {
namespace {

using model::FieldEffect;

TEST(JobFields, EveryFieldHasOneRow) {
    std::multiset<std::string> fields;
    for (const auto& [prefix, type] :
         {std::pair{"job.", &codec::struct_type<model::Job>()},
          std::pair{"group.", &codec::struct_type<model::TaskGroup>()},
          std::pair{"task.", &codec::struct_type<model::Task>()},
          std::pair{"service.", &codec::struct_type<model::Service>()}}) {
        for (const auto& field : type->fields) {
            fields.insert(prefix + std::string(field.name));
        }
    }
    for (const model::FieldRule& rule : model::field_rules()) {
        EXPECT_EQ(fields.erase(std::string(rule.path)), 1U) << rule.path << " is not a field";
        const bool is_compared =
            rule.effect == FieldEffect::Replaces || rule.effect == FieldEffect::AppliesInSteps;
        EXPECT_EQ(rule.differs != nullptr, is_compared) << rule.path;
    }
    EXPECT_EQ(fields, std::multiset<std::string>()) << "add rows to model/job/field_effects.cc";
}

/// Two instances of editable_job() on whole nodes.
struct RunningJob {
    RunningJob() {
        field.machines.fate = [this](const client::TaskSpec& spec) {
            started.push_back(spec);
            return ProcessFate{};
        };
        field.machines.on_csi = [](Machine&, const client::CsiCall&) {};
        static_cast<void>(life.cluster.command(
            state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel}
        ));
        life.cluster.run_job(job);
        life.cluster.advance(seconds(20));
    }

    /// Returns how many allocations the nodes run with the version.
    std::size_t running_with(std::uint64_t version) {
        std::size_t count = 0;
        for (const auto& [id, machine] : field.machines.all()) {
            for (const auto& [task, process] : machine.processes) {
                const bool runs = !process.result && !process.asked;
                count +=
                    runs && machine.agent->alloc(task.alloc)->job->version == version ? 1U : 0U;
            }
        }
        return count;
    }

    /// Returns true if the scheduler has tried to replace an allocation, even if it found no node.
    bool has_replaced() {
        const state::Snapshot snapshot = life.cluster.snapshot();
        for (const model::Evaluation& eval : snapshot.evals()) {
            if (eval.plan_annotations &&
                std::ranges::any_of(eval.plan_annotations->desired_tg_updates, [](const auto& g) {
                    return g.second.destructive_update + g.second.stop > 0;
                })) {
                return true;
            }
        }
        return false;
    }

    /// Starts the tasks again, and returns what the driver is given for the first of them.
    client::TaskSpec spec_after_reboot() {
        const client::TaskSpec first = started.front();
        started.clear();
        for (auto& [id, machine] : field.machines.all()) {
            field.machines.cut_power(machine, seconds(1));
        }
        life.cluster.advance(seconds(5));
        const auto same = std::ranges::find(started, first.id.alloc, [](const auto& spec) {
            return spec.id.alloc;
        });
        return same == started.end() ? client::TaskSpec{} : *same;
    }

    LifeFaults none;
    Life life{1, none, {}, Life::Nodes::Elsewhere};
    Field field{life, none};
    model::Job job = editable_job("web", 2);
    std::vector<client::TaskSpec> started;
};

TEST(JobFields, EachChangeHasTheEffectThatItsRowSays) {
    for (const model::FieldRule& rule : model::field_rules()) {
        if (!is_editable(rule)) {
            continue;
        }
        SCOPED_TRACE(rule.path);
        RunningJob web;
        ASSERT_EQ(web.running_with(0), 2U);
        client::TaskSpec before = web.started.front();
        edit_field(web.job, rule);
        web.life.cluster.run_job(web.job);
        web.life.cluster.advance(seconds(1));
        const bool joins_network = rule.path == "service.allow";
        EXPECT_EQ(web.has_replaced(), rule.effect == FieldEffect::Replaces || joins_network);
        if (web.has_replaced()) {
            continue;
        }
        if (rule.effect != FieldEffect::None) {
            EXPECT_EQ(web.running_with(1), rule.effect == FieldEffect::AppliesInSteps ? 1U : 2U);
            web.life.cluster.advance(seconds(30));
            EXPECT_EQ(web.running_with(1), 2U);
        }
        EXPECT_EQ(web.started.size(), rule.path == "group.count" ? 3U : 2U);

        // A field that reaches the driver only when the task starts would have had no effect.
        client::TaskSpec after = web.spec_after_reboot();
        before.id = after.id;
        before.job_submitted = after.job_submitted;
        // The node gives the current signal and timeout with each stop.
        before.kill_signal = after.kill_signal;
        before.kill_timeout = after.kill_timeout;
        // A task that starts to use the values of a workflow changes in other fields, too.
        after.env.erase("NOMAD_VALUES");
        after.env.erase("NOMAD_FROM");
        // As in Nomad, a job's display name is not worth a restart.
        if (rule.path != "job.name") {
            EXPECT_EQ(before.env, after.env);
            EXPECT_TRUE(encode(before) == encode(after));
        }
    }
}

}  // namespace
}  // namespace nl::sim
