// Runs `job restart` on every combination of up to three instances, in virtual time, and checks the
// rules that docs/reference/cli.md gives for it. server/updates/restarts_test.cc does the same for
// -rolling.

#include "outcome/restart_sequence.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>

namespace nl::outcome {
namespace {

enum class Before : unsigned char { Serves, Hangs, Loops, Dead, Unreachable, StandsBy };
enum class Effect : unsigned char { Cures, Breaks, None };
/// What a process does.
enum class Behavior : unsigned char { Works, Hangs, CrashesSoon, CrashesLate, ServesBriefly };

constexpr std::int64_t kBootSeconds = 6;
constexpr std::int64_t kRestartDelaySeconds = 6;
constexpr std::int64_t kDeadlineSeconds = 16;
constexpr std::int64_t kMinHealthySeconds = 4;
constexpr std::size_t kEventsKept = 10;

struct Instance {
    Before before{};
    Effect effect{};
    std::string group{"web"};
};

struct Input {
    std::vector<Instance> instances{};
    RestartOptions options{};
    bool has_checks{true};
    /// What a broken instance does.
    Behavior fault{Behavior::CrashesSoon};
    /// As -yes does.
    bool ignores_errors{};
    /// A task that crashes is not restarted.
    bool gives_up{};
    /// When the instance that serves stops, one that stands by takes its role.
    bool hands_over{};

    std::string text() const {
        std::string out;
        for (const Instance& one : instances) {
            const std::array states{"serves", "hangs", "loops", "dead", "unreachable", "standby"};
            const std::array effects{"repaired", "broken", "same"};
            out += fmt::format(
                "{}/{} ",
                states.at(static_cast<std::size_t>(one.before)),
                effects.at(static_cast<std::size_t>(one.effect))
            );
        }
        return out + fmt::format(
                         "batch={}{} reschedule={} checks={} fault={} yes={} gives_up={}",
                         options.batch_size,
                         options.is_percentage ? "%" : "",
                         options.reschedules,
                         has_checks,
                         static_cast<int>(fault),
                         ignores_errors,
                         gives_up
                     );
    }
};

/// Nodes that behave as client/alloc/alloc_restart.cc and alloc_restart_proof.cc do.
class SimulatedJob final : public RestartActions {
public:
    explicit SimulatedJob(Input input) : input_(std::move(input)) {
        for (const Instance& instance : input_.instances) {
            RestartedGroup& group = job_.groups[instance.group];
            group.health = {
                input_.has_checks, seconds(kMinHealthySeconds), seconds(kDeadlineSeconds)
            };
            group.may_have_standby |= instance.before == Before::StandsBy;
            add(instance, fmt::format("{}[{}]", instance.group, group.count++));
        }
        pass(2 * kBootSeconds);
    }

    RestartReport restart_job() {
        std::vector<std::string> chosen;
        for (Running& one : running_) {
            one.was_restarted = false;
            if (one.alloc.status != Allocation::Status::Failed || input_.options.reschedules) {
                chosen.push_back(one.alloc.id);
            }
        }
        has_tried_unreachable_ = false;
        serving_at_start_ = serving();
        RestartReport report = run_restart(job_, input_.options, list(), chosen, *this);
        pass(kBootSeconds + kMinHealthySeconds);
        return report;
    }

    std::int64_t serving(const std::string& group = "") const {
        return std::ranges::count_if(running_, [&](const Running& one) {
            return serves(one) && (group.empty() || one.alloc.group == group);
        });
    }
    /// The instances that served at first, and no longer do.
    std::int64_t broken() const {
        return std::ranges::count_if(running_, [&](const Running& one) {
            return one.instance.before == Before::Serves && !serves(one);
        });
    }
    /// The instances that serve, and that the last command has left out.
    std::int64_t left_out() const {
        return std::ranges::count_if(running_, [&](const Running& one) {
            return serves(one) && !one.was_restarted;
        });
    }

    std::int64_t clock() const { return now_; }

    std::int64_t outages{};
    std::int64_t needless_waits{};
    std::int64_t unreachable_too_early{};

private:
    struct Running {
        Instance instance;
        Allocation alloc{};
        Behavior behavior{};
        /// When the task has started, or starts again.
        std::int64_t start{};
        bool is_reachable{true};
        bool was_restarted{};
    };

    static WallTime at(std::int64_t second) {
        return WallTime{(hours(10'000) + seconds(second)).ns};
    }

    void add(const Instance& instance, const std::string& name) {
        Running& one = running_.emplace_back(instance);
        one.alloc = new_allocation(name, instance.group);
        one.behavior = instance.before == Before::Hangs || instance.before == Before::StandsBy
                           ? Behavior::Hangs
                       : instance.before == Before::Loops || instance.before == Before::Dead
                           ? Behavior::CrashesSoon
                           : Behavior::Works;
        one.is_reachable = instance.before != Before::Unreachable;
        if (instance.before != Before::StandsBy) {
            one.alloc.is_healthy = true;
        }
        start(one);
        if (instance.before == Before::Dead) {
            crash(one, true);
        }
    }

    Allocation new_allocation(const std::string& name, const std::string& group) {
        ++index_;
        return {
            .id = fmt::format("a{}", index_),
            .name = name,
            .group = group,
            .node = fmt::format("n{}", index_),
            .is_wanted = true,
            .create_index = index_,
            .tasks = {{.name = "t"}}
        };
    }

    void add_event(Running& one, Event::Kind kind, std::int64_t exit_code = 0) {
        std::vector<Event>& events = one.alloc.tasks[0].events;
        if (events.size() == kEventsKept) {
            events.erase(events.begin());
        }
        events.push_back(
            {.kind = kind, .time = at(now_) + Duration{++event_count_}, .exit_code = exit_code}
        );
    }

    void start(Running& one) {
        one.start = now_;
        one.alloc.status = Allocation::Status::Running;
        one.alloc.tasks[0].state = Task::State::Running;
        one.alloc.tasks[0].started_at = at(now_);
        add_event(one, Event::Kind::Started);
    }

    void crash(Running& one, bool is_final) {
        add_event(one, Event::Kind::Terminated, 1);
        add_event(one, Event::Kind::Restarting);
        one.alloc.status = is_final ? Allocation::Status::Failed : Allocation::Status::Pending;
        one.alloc.tasks[0].state = is_final ? Task::State::Dead : Task::State::Pending;
        one.start = now_ + kRestartDelaySeconds;
    }

    bool serves(const Running& one) const {
        return passes_checks(one) && one.behavior == Behavior::Works;
    }

    bool passes_checks(const Running& one) const {
        const bool listens =
            one.behavior == Behavior::Works || one.behavior == Behavior::ServesBriefly;
        return one.is_reachable && one.alloc.runs() && listens &&
               now_ - one.start >= (input_.has_checks ? kBootSeconds : 0);
    }

    void pass(std::int64_t count) {
        for (const std::int64_t end = now_ + count; now_ < end;) {
            ++now_;
            for (Running& one : running_) {
                const std::int64_t age = now_ - one.start;
                const bool crashes =
                    (one.behavior == Behavior::CrashesSoon && age == 2) ||
                    (one.behavior == Behavior::CrashesLate && age == kBootSeconds - 1) ||
                    (one.behavior == Behavior::ServesBriefly &&
                     age == kBootSeconds + kMinHealthySeconds);
                if (one.alloc.status == Allocation::Status::Pending && age == 0) {
                    start(one);
                } else if (one.alloc.runs() && crashes) {
                    crash(one, input_.gives_up && one.instance.before != Before::Loops);
                } else if (age >= kMinHealthySeconds && serves(one)) {
                    one.alloc.has_unproven_restart = false;
                    one.alloc.is_healthy = true;
                }
            }
        }
    }

    Allocations list() const {
        Allocations out = replaced_;
        for (const Running& one : running_) {
            out.push_back(one.alloc);
        }
        return out;
    }

    Running& find(const std::string& id) {
        return *std::ranges::find_if(running_, [&](const Running& one) {
            return one.alloc.id == id;
        });
    }

    void stop_and_start(Running& one) {
        const std::string& group = one.alloc.group;
        const bool was_serving = serves(one);
        outages += was_serving && serving(group) == 1 && job_.groups.at(group).count > 1 ? 1 : 0;
        one.alloc.has_unproven_restart |= was_serving;
        one.was_restarted = true;
        if (input_.options.reschedules) {
            Allocation& old = replaced_.emplace_back(one.alloc);
            old.is_wanted = false;
            old.has_successor = true;
            old.status = old.status == Allocation::Status::Failed ? old.status
                                                                  : Allocation::Status::Complete;
            one.alloc = new_allocation(old.name, old.group);
            one.is_reachable = true;
        } else {
            add_event(one, Event::Kind::RestartSignaled);
            if (one.alloc.runs()) {
                add_event(one, Event::Kind::Terminated, 130);
                add_event(one, Event::Kind::Restarting);
            }
        }
        one.behavior = one.instance.effect == Effect::Cures    ? Behavior::Works
                       : one.instance.effect == Effect::Breaks ? input_.fault
                                                               : one.behavior;
        if (input_.hands_over && was_serving) {
            Running& standby = *std::ranges::find(running_, Behavior::Hangs, &Running::behavior);
            std::swap(one.behavior, standby.behavior);
        }
        start(one);
    }

    BatchResult restart(
        const Allocations& batch,
        const std::set<std::string>& /*serving_ids*/,
        std::size_t /*number*/
    ) override {
        BatchResult out;
        std::vector<Running*> awaited;
        for (const Allocation& alloc : batch) {
            Running& one = find(alloc.id);
            // Only the last instance that serves may have to wait for an unreachable one.
            const bool could_have_gone =
                one.is_reachable && (!serves(one) || serving_at_start_ > 1);
            unreachable_too_early += has_tried_unreachable_ && could_have_gone ? 1 : 0;
            has_tried_unreachable_ |= !one.is_reachable;
            if (!input_.options.reschedules && (!one.is_reachable || !one.alloc.is_live())) {
                out.problems.push_back({"the node rejects it", false, alloc.id});
                continue;
            }
            if (serves(one) && input_.has_checks && !input_.options.reschedules) {
                awaited.push_back(&one);
            }
            stop_and_start(one);
            if (input_.options.reschedules) {
                out.replacements[alloc.id] = one.alloc.id;
            }
        }
        const std::int64_t began = now_;
        for (const Running* one : awaited) {
            while (!passes_checks(*one) && one->alloc.runs() && now_ - began < kDeadlineSeconds) {
                pass(1);
            }
            if (!passes_checks(*one)) {
                out.problems.push_back({"it did not start again", false, one->alloc.id});
            }
        }
        return out;
    }

    AfterBatch after_batch(const std::vector<RestartProblem>& problems, bool may_skip_group)
        override {
        const bool is_lasting = std::ranges::any_of(problems, &RestartProblem::is_lasting);
        if (input_.ignores_errors && is_lasting && may_skip_group) {
            return AfterBatch::SkipGroup;
        }
        return problems.empty() || (input_.ignores_errors && !is_lasting) ? AfterBatch::Continue
                                                                          : AfterBatch::Stop;
    }

    Result<Outcome> wait_for(const std::function<Result<Outcome>(Duration)>& judge) override {
        for (const std::int64_t began = now_; now_ - began <= 2 * kDeadlineSeconds; pass(2)) {
            NL_TRY(Outcome result, judge(seconds(now_ - began)));
            if (!result.is_waiting()) {
                return result;
            }
            EXPECT_TRUE(result.reason.starts_with("Waiting")) << result.reason;
            const bool is_start_pending = std::ranges::any_of(running_, [&](const Running& one) {
                return one.is_reachable && one.alloc.is_live() &&
                       (one.was_restarted || one.behavior != Behavior::Hangs) &&
                       (!serves(one) || now_ - one.start <= 3 * kMinHealthySeconds);
            });
            needless_waits += is_start_pending ? 0 : 1;
        }
        ADD_FAILURE() << "a wait does not end: " << input_.text();
        return failed("it does not end");
    }

    WallTime now() override { return at(now_); }
    void sleep(Duration time) override { pass(time.ns / seconds(1).ns); }
    Result<Allocations> read_allocations() override { return list(); }
    Result<Allocation> read_allocation(const std::string& id) override { return find(id).alloc; }
    std::string read_check_problem(const Allocation& alloc) override {
        return passes_checks(find(alloc.id)) ? "" : "it fails";
    }
    bool is_reachable(const Allocation& alloc) override { return find(alloc.id).is_reachable; }
    std::optional<RestartProblem> find_active_deployment() override { return std::nullopt; }

    Input input_;
    RestartedJob job_{"nomad-lite", "shop"};
    std::vector<Running> running_;
    Allocations replaced_;
    std::int64_t now_{};
    std::int64_t index_{};
    std::int64_t event_count_{};
    bool has_tried_unreachable_{};
    std::int64_t serving_at_start_{};
};

std::int64_t count_of(const Input& input, Before state) {
    return std::ranges::count(input.instances, state, &Instance::before);
}

/// Returns the rules that three restarts in a row break.
std::set<std::string> broken_rules(const Input& input) {
    std::set<std::string> out;
    const auto require = [&](bool holds, const char* rule) {
        if (!holds) {
            out.insert(rule);
        }
    };
    const std::size_t size = restart_batch_size(input.options, input.instances.size());
    const bool is_one_batch = input.options.is_percentage
                                  ? input.options.batch_size == 100
                                  : size >= std::max<std::size_t>(input.instances.size(), 2);
    const bool harms_serving = std::ranges::any_of(input.instances, [](const Instance& one) {
        return one.effect == Effect::Breaks &&
               (one.before == Before::Serves || one.before == Before::Unreachable);
    });
    SimulatedJob job(input);
    for (int run = 0; run < 3; ++run) {
        const std::int64_t before = job.serving();
        const bool has_succeeded = job.restart_job().problems.empty();
        require(job.broken() <= static_cast<std::int64_t>(size), "1: it breaks at most one batch");
        require(
            harms_serving || job.left_out() == 0 ||
                (job.serving() == 1 && input.instances.size() > 1 && !is_one_batch),
            "1: an instance that was broken before holds up no others"
        );
        require(is_one_batch || job.outages == 0, "2: the last serving instance stays");
        require(is_one_batch || job.unreachable_too_early == 0, "4: unreachable instances go last");
        require(is_one_batch || job.needless_waits == 0, "4: it waits only for a pending start");
        require(
            !has_succeeded || (job.left_out() == 0 && job.serving() > 0),
            "success means that all were restarted, and one serves"
        );
        require(
            has_succeeded || job.serving() < std::ssize(input.instances), "it succeeds if all serve"
        );
        if (run > 0 && job.serving() == before && input.instances.size() < 4) {
            break;
        }
    }
    return out;
}

/// Adds `input` with each list of up to three instances. Their order has no part in the rules, but
/// decides among equals, so each combination of states gets every sequence of effects.
void add_combinations(const Input& input, std::vector<Input>& out) {
    const std::size_t first = out.size();
    out.push_back(input);
    for (std::size_t i = first; i < out.size() && out[i].instances.size() < 3; ++i) {
        for (const Before before :
             {Before::Serves, Before::Hangs, Before::Loops, Before::Dead, Before::Unreachable}) {
            // Only a check can notice that an instance hangs.
            if ((before == Before::Hangs && !input.has_checks) ||
                (!out[i].instances.empty() && before > out[i].instances.back().before)) {
                continue;
            }
            for (const Effect effect : {Effect::Cures, Effect::Breaks, Effect::None}) {
                const bool is_working = before == Before::Serves || before == Before::Unreachable;
                if (effect != Effect::Cures || !is_working) {
                    Input longer = out[i];
                    longer.instances.push_back({before, effect});
                    out.push_back(std::move(longer));
                }
            }
        }
    }
    out.erase(out.begin() + static_cast<std::ptrdiff_t>(first));
}

void expect_rules_hold(const std::vector<Input>& inputs) {
    std::map<std::string, std::vector<const Input*>> failures;
    for (const Input& input : inputs) {
        for (const std::string& rule : broken_rules(input)) {
            failures[rule].push_back(&input);
        }
    }
    for (const auto& [rule, found] : failures) {
        ADD_FAILURE() << fmt::format(
            "rule {}: broken by {} of {} inputs, from\n  {}\n  {}",
            rule,
            found.size(),
            inputs.size(),
            found.front()->text(),
            found.back()->text()
        );
    }
}

std::vector<Input> all_inputs(bool reschedules) {
    std::vector<Input> out;
    for (const RestartOptions options :
         {RestartOptions{1, false, reschedules}, {2, false, reschedules}, {100, true, reschedules}
         }) {
        add_combinations({.options = options, .has_checks = false}, out);
        add_combinations({.options = options, .fault = Behavior::CrashesLate}, out);
        if (!options.is_percentage) {
            add_combinations(
                {.options = options, .fault = Behavior::Hangs, .ignores_errors = true}, out
            );
            add_combinations(
                {.options = options, .ignores_errors = true, .gives_up = options.batch_size == 1},
                out
            );
        }
    }
    return out;
}

TEST(RestartSequence, EveryRestartInPlaceKeepsTheRules) {
    expect_rules_hold(all_inputs(false));
}

TEST(RestartSequence, EveryRescheduleKeepsTheRules) {
    expect_rules_hold(all_inputs(true));
}

TEST(RestartSequence, ReportedInputsKeepTheRules) {
    const Instance serves{Before::Serves, Effect::None};
    const Instance breaks{Before::Serves, Effect::Breaks};
    expect_rules_hold({
        // A healthy job, with and without checks, takes turns.
        {.instances = {serves}},
        {.instances = {serves, serves}},
        {.instances = {serves, serves}, .has_checks = false},
        // A wrong file, with retries.
        {.instances = {breaks}, .fault = Behavior::CrashesLate},
        {.instances = {breaks, breaks}, .fault = Behavior::CrashesLate},
        {.instances = {breaks, breaks, breaks, breaks}},
        {.instances = {breaks, breaks, breaks, breaks}, .options = {50, true}},
        // It passes its checks, and crashes within min_healthy_time.
        {.instances = {breaks, breaks}, .fault = Behavior::ServesBriefly},
        {.instances = {breaks, breaks, breaks, breaks}, .fault = Behavior::ServesBriefly},
        {.instances = {breaks, breaks, breaks, breaks},
         .options = {1, false, true},
         .fault = Behavior::ServesBriefly},
        // No replacement ever serves, so none of them may count as having served.
        {.instances = {breaks, breaks, breaks, breaks}, .options = {1, false, true}},
        // A corrected file, a hung instance and a dead group.
        {.instances = {{Before::Hangs, Effect::Cures}}},
        {.instances = {serves, {Before::Hangs, Effect::Cures}}},
        {.instances = {{Before::Dead, Effect::None}, {Before::Serves, Effect::None, "cache"}}},
    });
}

TEST(RestartSequence, ABrokenGroupDoesNotKeepAnotherFromRestarting) {
    const Instance breaks{Before::Serves, Effect::Breaks};
    for (const bool ignores_errors : {false, true}) {
        for (const Behavior fault : {Behavior::CrashesSoon, Behavior::ServesBriefly}) {
            SimulatedJob job(
                {.instances = {breaks, breaks, {Before::Serves, Effect::None, "api"}},
                 .fault = fault,
                 .ignores_errors = ignores_errors}
            );
            EXPECT_FALSE(job.restart_job().problems.empty());
            EXPECT_EQ(job.left_out(), 2) << "what has broken web may break api too";
            EXPECT_FALSE(job.restart_job().problems.empty());
            EXPECT_EQ(job.left_out(), 1) << "only the other instance of web stays";
            EXPECT_EQ(job.broken(), 1);
        }
    }
}

TEST(RestartSequence, OnlyAFirstBatchThatAnotherFollowsWaitsForTheMinimumHealthyTime) {
    const auto time_for = [](std::size_t count, bool waits) {
        SimulatedJob job(
            {.instances = std::vector(count, Instance{Before::Serves, Effect::None}),
             .options = {.awaits_min_healthy_time = waits}}
        );
        EXPECT_TRUE(job.restart_job().problems.empty());
        return job.clock();
    };
    EXPECT_EQ(time_for(1, true), time_for(1, false));
    const std::int64_t wait = time_for(2, true) - time_for(2, false);
    EXPECT_GT(wait, 0);
    EXPECT_EQ(time_for(4, true) - time_for(4, false), wait);
}

TEST(RestartSequence, AStandbyAndASoleInstanceDoNotKeepAnotherFromRestarting) {
    for (const Instance& other :
         {Instance{Before::StandsBy, Effect::None}, Instance{Before::Dead, Effect::None, "cache"}
         }) {
        const Input input{.instances = {{Before::Serves, Effect::None}, other}};
        SimulatedJob job(input);
        EXPECT_EQ(job.restart_job().problems.empty(), count_of(input, Before::Dead) == 0);
        EXPECT_EQ(job.left_out(), 0);
    }
}

TEST(RestartSequence, AStandbyMayTakeOverInEveryReschedule) {
    std::vector<Instance> instances{{Before::Serves, Effect::None}};
    for (int standbys = 1; standbys <= 2; ++standbys) {
        instances.push_back({Before::StandsBy, Effect::None});
        SimulatedJob job({.instances = instances, .options = {1, false, true}, .hands_over = true});
        for (int run = 0; run < 3; ++run) {
            EXPECT_TRUE(job.restart_job().problems.empty()) << standbys << " in run " << run;
            EXPECT_EQ(job.left_out(), 0);
            EXPECT_EQ(job.serving(), 1);
        }
    }
}

}  // namespace
}  // namespace nl::outcome
