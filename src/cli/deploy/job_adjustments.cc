#include "cli/deploy/job_adjustments.h"

#include "cli/deploy/engine_query.h"
#include "cli/deploy/provenance.h"
#include "model/deploy_marks.h"
#include "release/job_outline.h"
#include "release/losses.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr std::int64_t kSmallestReservationMB = 10;
constexpr std::int64_t kDefaultReservationMB = 300;
/// A weight for the preferred node could lose to the score of a fuller one, but a weight against
/// all others cannot.
constexpr std::int64_t kOtherNodesWeight = -100;
constexpr const char* kPreferredNodeAttribute = "${node.unique.name}";
constexpr const char* kCountTakenOver = "the job file now sets this count";

void drop_reservation(Value& task) {
    const Doc memory = Doc(task)["Resources"]["MemoryMB"];
    const std::int64_t limit = std::max(
        memory.is_null() ? kDefaultReservationMB : memory.integer(),
        Doc(task)["Resources"]["MemoryMaxMB"].integer()
    );
    if (Doc(task)["Config"]["memory_hard_limit"].is_null()) {
        member_object(task, "Config")["memory_hard_limit"] = limit;
    }
    member_object(task, "Resources")["MemoryMB"] = kSmallestReservationMB;
}

/// The count may also come from an earlier version of the file.
Result<bool> has_scaled_count(Api& api, Doc job, Doc group) {
    if (group["Count"].integer() <= 1) {
        return false;
    }
    NL_TRY(const Value status, api.find_if_allowed({"job", job["ID"].text(), "scale"}));
    // The newest event comes first.
    for (const Doc event : Doc(status)["TaskGroups"][group["Name"].text()]["Events"].list()) {
        if (event["Message"].text() == kCountTakenOver) {
            break;
        }
        if (event["Count"].integer() == group["Count"].integer()) {
            return true;
        }
    }
    return false;
}

/// Counts the group's fixed ports and writable mounts.
std::int64_t exclusive_resources(Doc group) {
    std::int64_t count = std::ssize(group["Networks"].at(0)["ReservedPorts"].list());
    for (const Doc task : group["Tasks"].list()) {
        count += std::ranges::count_if(task["VolumeMounts"].list(), [](Doc mount) {
            return !mount["ReadOnly"].flag();
        });
        count += std::ranges::count_if(task["Config"]["mount"].list(), [](Doc mount) {
            return !mount["readonly"].flag() && mount["type"].text() != "tmpfs";
        });
        count += std::ranges::count_if(task["Config"]["volumes"].list(), [](Doc mount) {
            return !mount.text().contains(":ro");
        });
    }
    return count;
}

}  // namespace

Doc find_by_name(Doc list, const std::string& name) {
    const auto found =
        std::ranges::find(list.list(), name, [](Doc one) { return one["Name"].text(); });
    return found == list.list().end() ? Doc() : Doc(*found);
}

release::Adjustments read_adjustments(Doc job) {
    release::Adjustments out;
    for (const Doc group : job["TaskGroups"].list()) {
        const std::string name = group["Name"].text();
        if (group["Update"]["Canary"].integer() == 0) {
            out.stops_first.insert(name);
        }
        if (const Doc affinity = group["Affinities"].at(0);
            affinity["LTarget"].text() == kPreferredNodeAttribute &&
            affinity["Operand"].text() == "!=" &&
            affinity["Weight"].integer() == kOtherNodesWeight) {
            out.preferred_nodes[name] = affinity["RTarget"].text();
        }
        for (const Doc task : group["Tasks"].list()) {
            if (const Doc mark = task["Meta"][model::kReleasedAtMeta]; !mark.is_null()) {
                out.marks[task["Name"].text()] = mark.text();
            }
            const bool is_unreserved =
                task["Resources"]["MemoryMB"].integer() == kSmallestReservationMB &&
                !task["Config"]["memory_hard_limit"].is_null();
            if (group["Type"].text() == "batch" && is_unreserved) {
                out.unreserved.insert(name);
            }
        }
    }
    return out;
}

Value with_adjustments(Value job, const release::Adjustments& adjustments) {
    const bool has_own_affinities = !Doc(job)["Affinities"].list().empty();
    for (Value* group : member_objects(job, "TaskGroups")) {
        const std::string name = Doc(*group)["Name"].text();
        if (adjustments.stops_first.contains(name) &&
            Doc(*group)["Update"]["Canary"].integer() > 0) {
            member_object(*group, "Update")["Canary"] = std::int64_t{0};
            member_object(*group, "Update")["AutoPromote"] = false;
        }
        const auto node = adjustments.preferred_nodes.find(name);
        if (node != adjustments.preferred_nodes.end() && !has_own_affinities &&
            Doc(*group)["Affinities"].list().empty()) {
            const Value affinity = Value::Map{
                {"LTarget", kPreferredNodeAttribute},
                {"Operand", "!="},
                {"RTarget", node->second},
                {"Weight", kOtherNodesWeight}
            };
            (*group->as_map())["Affinities"] = Value::List(1, affinity);
        }
        for (Value* task : member_objects(*group, "Tasks")) {
            if (const auto mark = adjustments.marks.find(Doc(*task)["Name"].text());
                mark != adjustments.marks.end()) {
                member_object(*task, "Meta")[model::kReleasedAtMeta] = mark->second;
            }
            if (adjustments.unreserved.contains(name) && Doc(*task)["Driver"].text() == "docker") {
                drop_reservation(*task);
            }
        }
    }
    return job;
}

Result<std::set<std::string>> keep_scaled_counts(
    Api& api, Value& job, Doc registered, bool is_compose
) {
    std::set<std::string> taken_over;
    for (Value* group : member_objects(job, "TaskGroups")) {
        const std::string name = Doc(*group)["Name"].text();
        const Doc running = find_by_name(registered["TaskGroups"], name);
        const std::int64_t count = running["Count"].integer();
        NL_TRY(const bool was_scaled, has_scaled_count(api, registered, running));
        if (const Doc given = Doc(*group)["Count"]; !given.is_null()) {
            if (was_scaled && given.integer() == count) {
                taken_over.insert(name);
            }
            continue;
        }
        NL_TRY(
            const std::string source,
            was_scaled ? registered_source(api, registered) : std::string()
        );
        const Doc limits = Doc(*group)["Scaling"];
        const release::CountFacts facts{
            .running = count,
            .was_scaled = was_scaled,
            .had_count = release::outline_job_file(source).counted_groups.contains(name),
            .is_within_limits = limits.is_null() || (limits["Min"].integer() <= count &&
                                                     count <= limits["Max"].integer()),
            .is_stopped_project = is_compose && registered["Stop"].flag(),
            .gains_exclusive_resource =
                is_compose && exclusive_resources(*group) > exclusive_resources(running)
        };
        if (release::keeps_count(facts)) {
            (*group->as_map())["Count"] = count;
        }
    }
    return taken_over;
}

Result<void> record_taken_over_counts(
    Api& api, const std::string& job, const std::set<std::string>& groups
) {
    for (const std::string& group : groups) {
        const Value event =
            Value::Map{{"Target", Value::Map{{"Group", group}}}, {"Message", kCountTakenOver}};
        NL_TRY_VOID(or_empty_if_rejected(api.put({"job", job, "scale"}, {}, event)));
    }
    return {};
}

}  // namespace nl::cli
