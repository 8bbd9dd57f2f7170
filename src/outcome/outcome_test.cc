// Runs the scenarios in testdata. Each `=>` judges the facts so far, and later lines change them.
// Times are in seconds since the command began. The variable's index is 10, and the version is 1.
//
//   at SECONDS
//   alloc ID STATUS WORD...   replaces that allocation; see allocation_of() for the words. `events`
//                             lists KIND@TIME for its task, which is named after the group.
//   change, deployment, check, steps, recovery, versions: see the scenario that reads them

#include "outcome/changed_version.h"
#include "outcome/deployment_judge.h"
#include "outcome/task_failures.h"
#include "outcome/value_judge.h"
#include "release/testing/scenario.h"

#include <algorithm>
#include <memory>

namespace nl::outcome {
namespace {

using release::ScenarioLine;

WallTime time_at(std::int64_t second) {
    return WallTime{(hours(10'000) + seconds(second)).ns};
}

std::int64_t number_at(const ScenarioLine& line, const char* key, std::int64_t otherwise = 0) {
    return line.has(key) ? std::stoll(line.text(key)) : otherwise;
}

std::optional<bool> answer_at(const ScenarioLine& line, const char* key) {
    return line.has(key) ? std::optional(line.text(key) != "no") : std::nullopt;
}

Event event_of(const std::string& word) {
    using Kind = Event::Kind;
    const Map<Kind> kinds{
        {"start", Kind::Started},
        {"exit", Kind::Terminated},
        {"crash", Kind::Terminated},
        {"oom", Kind::Terminated},
        {"retry", Kind::Restarting},
        {"signal", Kind::RestartSignaled},
        {"kill", Kind::Killing},
        {"template", Kind::Template},
        {"error", Kind::Other}
    };
    const std::string name = word.substr(0, word.find('@'));
    return {
        .kind = kinds.at(name),
        .time = time_at(std::stoll(word.substr(name.size() + 1))),
        .type = name,
        .text = name,
        .exit_code = name == "crash" || name == "oom" ? 1 : 0,
        .fails_task = name == "error",
        .is_out_of_memory = name == "oom"
    };
}

Allocation allocation_of(const ScenarioLine& line) {
    using Status = Allocation::Status;
    Allocation out{
        .id = line.name,
        .group = line.has("group") ? line.text("group") : "web",
        .node = line.text("node"),
        .status = Status::Unknown,
        .is_wanted = !line.has("stopped"),
        .has_successor = line.has("replaced"),
        .version = number_at(line, "version", 1),
        .create_index = line.has("new") ? 20 : 5,
        .modify_index = 30,
        .created_at = time_at(line.has("new") ? 0 : -1000),
        .has_deployment_status = line.has("healthy"),
        .is_canary = line.has("canary"),
        .is_healthy = answer_at(line, "healthy"),
        .rollout =
            {line.has("waits"), line.has("turn"), line.has("taken"), answer_at(line, "works")}
    };
    out.name = out.group + line.text("index");
    const Map<Status> statuses{
        {"pending", Status::Pending},
        {"running", Status::Running},
        {"complete", Status::Complete},
        {"failed", Status::Failed},
        {"lost", Status::Lost}
    };
    for (const auto& [name, status] : statuses) {
        out.status = line.words.contains(name) ? status : out.status;
    }
    if (line.has("successor-failed")) {
        const std::int64_t index = number_at(line, "successor-failed");
        out.replacement = {
            .owner = Replacement::Owner::Template,
            .create_index = index,
            .stops_first = !out.is_wanted,
            .has_failed = true,
            .rejects_waiting_change = line.has("waits"),
            .failed_index = index
        };
    }
    Task task{
        .name = out.group, .state = Task::State::Dead, .restarts = number_at(line, "restarts")
    };
    if (line.has("running") || line.has("pending")) {
        task.state = line.has("running") ? Task::State::Running : Task::State::Pending;
    }
    for (const std::string& word : line.list("events")) {
        const Event& event = task.events.emplace_back(event_of(word));
        task.started_at = event.kind == Event::Kind::Started ? event.time : task.started_at;
    }
    out.tasks.push_back(task);
    return out;
}

struct Observer {
    Allocations allocs;
    Duration elapsed;
    /// The last line with each keyword.
    Map<ScenarioLine> lines;
    std::string said;

    void add(const ScenarioLine& line) {
        if (line.keyword == "at") {
            elapsed = seconds(std::stoll(line.name));
        } else if (line.keyword == "alloc") {
            std::erase_if(allocs, [&](const Allocation& one) { return one.id == line.name; });
            allocs.push_back(allocation_of(line));
        }
        lines.insert_or_assign(line.keyword, line);
    }

    ScenarioLine line_of(const char* keyword) const {
        return lines.contains(keyword) ? lines.at(keyword) : ScenarioLine("absent");
    }

    std::string show(const Outcome& result) {
        said = result.reason;
        for (const Note& note : result.notes) {
            said += "\n" + note.text;
        }
        const bool warns = std::ranges::count(result.notes, Note::Kind::Warning, &Note::kind) > 0;
        const std::string end = result.has_failed() ? "failed" : "succeeded";
        return (result.is_waiting() ? "waiting" : end) + (warns ? " with a warning" : "");
    }
};

struct ValueScenario : Observer {
    std::optional<ValueJudge> judge;

    std::string run() {
        const ScenarioLine line = line_of("change");
        if (!judge) {
            const HealthRule health{
                .has_checks = !line.has("unchecked"),
                .deadline = seconds(number_at(line, "deadline", 300))
            };
            judge.emplace(ValueChange{
                .program = "nomad-lite",
                .job = "shop",
                .groups = {{"web", health}},
                .index = 10,
                .age =
                    line.has("age") ? std::optional(seconds(number_at(line, "age"))) : std::nullopt,
                .is_strict = !line.has("put"),
                .is_shared = line.has("shared"),
                .written_at = time_at(-number_at(line, "age")),
                .has_later_version = line.has("later-version"),
                .is_unread = line.has("unread"),
                .missing_item = line.text("lacks")
            });
        }
        return show(judge->judge({allocs, line.text("silent")}, elapsed));
    }
};

struct DeploymentScenario : Observer {
    std::optional<DeploymentJudge> judge;
    RecoveryJudge recovery{"shop"};

    DeploymentView view() const {
        using Status = DeploymentView::Status;
        const Map<Status> statuses{
            {"none", Status::None},
            {"", Status::Running},
            {"paused", Status::AwaitsUser},
            {"successful", Status::Successful},
            {"failed", Status::Failed}
        };
        const ScenarioLine line = line_of("deployment");
        DeploymentView out{
            .status = statuses.at(line.text("status")),
            .is_superseded = line.has("superseded"),
            .is_batch = line.has("batch"),
            .unplaced = line.text("unplaced"),
            .submitted_at = time_at(0)
        };
        for (const Allocation& alloc : allocs) {
            (alloc.version == 1 ? out.allocs : out.earlier).push_back(alloc);
        }
        out.health["web"] = {};
        const ScenarioLine check = line_of("check");
        for (const Allocation& alloc : out.allocs) {
            if (judge->needs_checks(alloc, elapsed) && !check.has("unreadable")) {
                FailingCheck failing{
                    "web", number_at(check, "code"), "refused", check.text("port")
                };
                out.checks[alloc.id] = check.has("code") ? std::optional(failing) : std::nullopt;
            }
        }
        return out;
    }

    std::string run() {
        if (!judge) {
            judge.emplace(JudgedVersion{"shop", 1, "shop.nomad.hcl"});
        }
        if (lines.contains("recovery")) {
            return show(recovery.judge(allocs, elapsed));
        }
        return show(
            lines.contains("steps")
                ? judge->judge_last_steps(view(), line_of("steps").name, elapsed)
                : judge->judge(view(), elapsed)
        );
    }
};

struct RestartScenario : Observer {
    std::string run() {
        Allocations before = allocs;
        std::erase_if(before, [](const Allocation& alloc) { return alloc.is_wanted; });
        for (Allocation& alloc : before) {
            alloc.is_wanted = true;
        }
        const RestartedJob job{"nomad-lite", "shop", number_at(line_of("versions"), "current")};
        const std::string change = describe_changed_version(job, before, allocs);
        return show(change.empty() ? succeeded() : failed(change));
    }
};

TEST(Outcome, OfValues) {
    release::run_scenarios<ValueScenario>("values.txt", "outcome");
}

TEST(Outcome, OfDeployments) {
    release::run_scenarios<DeploymentScenario>("deployments.txt", "outcome");
}

TEST(Outcome, OfRestarts) {
    release::run_scenarios<RestartScenario>("restarts.txt", "outcome");
}

}  // namespace
}  // namespace nl::outcome
