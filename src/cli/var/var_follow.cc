#include "cli/var/var_follow.h"

#include "cli/follow/observe.h"
#include "cli/requests/reschedule.h"
#include "cli/requests/wait.h"
#include "cli/var/item_use.h"
#include "outcome/value_judge.h"

#include <algorithm>
#include <list>
#include <set>
#include <string_view>
#include <utility>

namespace nl::cli {
namespace {

constexpr Duration kVariablePoll = milliseconds(250);
constexpr Duration kChangeFollowedFor = minutes(30);

bool keeps_running(Doc job) {
    return (job["Type"].text() == "service" || job["Type"].text() == "system") &&
           !job["Stop"].flag();
}

/// Returns the groups that have a template with change_mode "rollout".
Map<outcome::HealthRule> groups_with_rollouts(Doc job) {
    const auto rolls_out = [](const Value& task) {
        return std::ranges::any_of(Doc(task)["Templates"].list(), [](const Value& file) {
            return Doc(file)["ChangeMode"].text() == "rollout";
        });
    };
    Map<outcome::HealthRule> out;
    for (const Value& item : job["TaskGroups"].list()) {
        const Doc group(item);
        if (group["Count"].integer() > 0 && std::ranges::any_of(group["Tasks"].list(), rolls_out)) {
            out[group["Name"].text()] = observe_health_rule(group);
        }
    }
    return keeps_running(job) ? out : Map<outcome::HealthRule>();
}

/// Returns how long the job's templates may hold a change back.
Duration longest_template_wait(Doc job) {
    std::int64_t longest = 0;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            for (const Doc file : task["Templates"].list()) {
                longest = std::max(longest, file["Wait"]["Min"].integer());
            }
        }
    }
    return Duration{longest};
}

outcome::ValueChange describe_change(
    const Context& context, Doc job, const VariableChange& change
) {
    return {
        .program = std::string(context.program()),
        .job = job["ID"].text(),
        .groups = groups_with_rollouts(job),
        .template_wait = longest_template_wait(job),
        .index = change.index,
        .age = change.age,
        .is_strict = change.is_strict,
        .is_shared = !(change.path + "/").starts_with("nomad/jobs/" + job["ID"].text() + "/"),
        .written_at = change.written_at,
        .has_later_version = job["JobModifyIndex"].integer() > change.index,
        .is_unread = change.is_strict && !may_read_items(job, change.named),
        .missing_item = change.is_strict ? missing_item(job, change.path, change.present) : ""
    };
}

/// Follows a change through the allocations of one job.
class JobFollower {
public:
    /// `rescheduled` are the allocations that failed before the change, and are being replaced.
    JobFollower(
        Context& context,
        Api& api,
        Doc job,
        const VariableChange& change,
        std::set<std::string> rescheduled
    )
        : context_(context),
          api_(api),
          change_(describe_change(context, job, change)),
          judge_(change_),
          rescheduled_(std::move(rescheduled)) {}

    /// Returns true when there is nothing more to wait for.
    Result<bool> poll() {
        const WallTime began = context_.env().now();
        NL_TRY_OR(
            const Value allocs,
            api_.find_if_allowed({"job", id(), "allocations"}),
            "The variable is stored, but job \"{}\" cannot be followed",
            id()
        );
        if (allocs.is_null()) {
            return true;
        }
        // While the servers do not answer, the nodes cannot report either, so that time does not
        // count.
        followed_for_ =
            followed_for_ + kVariablePoll + std::min(context_.env().now() - began, kVariablePoll);
        outcome::ValueView view{observe_allocations(allocs), silent_node(allocs)};
        std::erase_if(view.allocs, [this](const outcome::Allocation& alloc) {
            return rescheduled_.contains(alloc.id);
        });
        const outcome::Outcome result = judge_.judge(view, followed_for_);
        for (const outcome::Note& note : result.notes) {
            if (note.kind == outcome::Note::Kind::Warning) {
                context_.ui().warn(note.text);
            } else {
                context_.ui().error(note.text);
            }
        }
        if (result.has_failed()) {
            return failure("{}", result.reason);
        }
        if (!result.reason.empty()) {
            context_.ui().error(result.reason);
        }
        return !result.is_waiting();
    }

    const std::string& id() const { return change_.job; }

private:
    std::string silent_node(const Value& allocs) {
        for (const Doc alloc : Doc(allocs).list()) {
            const std::string node = alloc["NodeID"].text();
            const bool runs =
                alloc["DesiredStatus"].text() == "run" && alloc["ClientStatus"].text() == "running";
            if (!runs || !change_.groups.contains(alloc["TaskGroup"].text()) ||
                reached_.contains(node)) {
                continue;
            }
            const WallTime began = context_.env().now();
            const auto answer = api_.probe({"client", "allocation", alloc["ID"].text(), "checks"});
            if (!answer && answer.error().code != ErrorCode::PermissionDenied) {
                followed_for_ = followed_for_ + (context_.env().now() - began);
                return alloc["NodeName"].text_or(node);
            }
            reached_.insert(node);
        }
        return "";
    }

    Context& context_;
    Api& api_;
    const outcome::ValueChange change_;
    outcome::ValueJudge judge_;
    const std::set<std::string> rescheduled_;
    Duration followed_for_;
    /// The nodes that have answered since the write.
    std::set<std::string> reached_;
};

/// Returns true if a template of the job has the path as a string.
bool names_variable(Doc job, const std::string& path) {
    const std::string quoted = fmt::format("\"{}\"", path);
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            if (std::ranges::any_of(task["Templates"].list(), [&](Doc file) {
                    const std::string text = file["EmbeddedTmpl"].text();
                    return text.contains(quoted) || text.contains("`" + path + "`");
                })) {
                return true;
            }
        }
    }
    return false;
}

/// Returns the job that owns the variable, or else the jobs that read it. Those that the caller may
/// not read are left out.
Result<Value::List> jobs_of_variable(Api& api, const std::string& path) {
    constexpr std::string_view kJobs = "nomad/jobs/";
    Value::List out;
    if (path.starts_with(kJobs)) {
        const std::size_t length = path.find('/', kJobs.size()) - kJobs.size();
        NL_TRY(Value job, api.find_if_allowed({"job", path.substr(kJobs.size(), length)}));
        if (!job.is_null()) {
            out.push_back(std::move(job));
        }
        return out;
    }
    NL_TRY(const Value stubs, api.find_if_allowed({"jobs"}));
    for (const Doc stub : Doc(stubs).list()) {
        if (!keeps_running(stub)) {
            continue;
        }
        NL_TRY(Value job, api.find_if_allowed({"job", stub["ID"].text()}));
        if (names_variable(job, path)) {
            out.push_back(std::move(job));
        }
    }
    return out;
}

bool may_group_read_change(Doc job, Doc group, const VariableChange& change) {
    const Value part = Value::Map{
        {"Secrets", job["Secrets"].value()}, {"TaskGroups", Value::List(1, group.value())}
    };
    const std::string own = "nomad/jobs/" + job["ID"].text();
    const bool has_path = change.path == own ||
                          (change.path + "/").starts_with(own + "/" + group["Name"].text() + "/") ||
                          names_variable(part, change.path);
    return has_path && may_read_items(part, change.named);
}

/// A changed value may be the repair, so the instances that read it need not wait for their
/// reschedule delay. Returns the allocations that are replaced for that reason.
Result<std::set<std::string>> start_waiting_instances(
    const Context& context, Api& api, Doc job, const VariableChange& change
) {
    std::set<std::string> groups;
    for (const Doc group : job["TaskGroups"].list()) {
        if (group["Type"].text() != "batch" && may_group_read_change(job, group, change)) {
            groups.insert(group["Name"].text());
        }
    }
    std::set<std::string> out;
    if (groups.empty() || !keeps_running(job) || !change.is_strict || change.age) {
        return out;
    }
    const std::string id = job["ID"].text();
    NL_TRY(const Value allocs, api.find_if_allowed({"job", id, "allocations"}));
    for (const outcome::Allocation& alloc : observe_allocations(allocs)) {
        if (groups.contains(alloc.group) && outcome::waits_for_reschedule(alloc, change.index)) {
            out.insert(alloc.id);
        }
    }
    if (!out.empty()) {
        NL_TRY_VOID(reschedule_now(api, id, out));
        context.error("Replacing the failed instances of job \"{}\" without their delay.", id);
    }
    return out;
}

}  // namespace

Result<int> follow_variable_change(Context& context, Api& api, const VariableChange& change) {
    const auto skip = [&](std::string_view why) {
        if (change.is_strict) {
            context.error("Not waiting for any job, because {}.", why);
        }
        return 0;
    };
    const bool detaches = context.on("detach");
    const bool may_start_instances = change.is_strict && !change.age;
    const auto jobs = detaches && !may_start_instances ? Result<Value::List>(Value::List())
                                                       : jobs_of_variable(api, change.path);
    if (!jobs && !detaches) {
        return failure_of(jobs.error(), "The variable is stored, but its jobs cannot be followed");
    }
    if (!jobs) {
        context.ui().warn("Failed instances keep their reschedule delay: " + jobs.error().message);
        return skip("-detach is set");
    }
    std::list<JobFollower> followers;
    for (const Value& job : *jobs) {
        std::set<std::string> rescheduled;
        if (auto started = start_waiting_instances(context, api, job, change)) {
            rescheduled = std::move(*started);
        } else {
            context.ui().warn(
                "Failed instances keep their reschedule delay: " + started.error().message
            );
        }
        if (!groups_with_rollouts(job).empty()) {
            followers.emplace_back(context, api, job, change, std::move(rescheduled));
        }
    }
    if (detaches) {
        return skip("-detach is set");
    }
    if (followers.empty()) {
        return skip(
            "no running service that this token can see spells out its path in a template with "
            "change_mode = \"rollout\""
        );
    }
    const WaitOptions options{
        .subject = "the rollout",
        .timeout = kChangeFollowedFor,
        .interval = kVariablePoll,
        .outage = outcome::kNodeAwaitedFor
    };
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        for (auto at = followers.begin(); at != followers.end();) {
            NL_TRY(const bool is_done, at->poll());
            at = is_done ? followers.erase(at) : std::next(at);
        }
        if (followers.empty()) {
            return 0;
        }
    }
    return failure(
        "The variable is stored, but not every allocation of job \"{0}\" has it after {1}. To see "
        "what they wait for: {2} job status {0}",
        followers.front().id(),
        to_string(kChangeFollowedFor),
        context.program()
    );
}

}  // namespace nl::cli
