#include "cli/deploy/job_adjustments.h"

#include "cli/deploy/engine_query.h"
#include "model/deploy_marks.h"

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

Result<std::set<std::string>> find_scaled_groups(Api& api, const model::Job& registered) {
    std::set<std::string> out;
    const auto has_default_count = [](const model::TaskGroup& group) { return group.count == 1; };
    if (std::ranges::all_of(registered.task_groups, has_default_count)) {
        return out;
    }
    NL_TRY(const Value status, api.find_if_allowed({"job", registered.id, "scale"}));
    for (const model::TaskGroup& group : registered.task_groups) {
        // The newest event comes first. The count may also come from an earlier version of the
        // file.
        for (const Doc event : Doc(status)["TaskGroups"][group.name]["Events"].list()) {
            const Doc count = event["Count"];
            if (has_default_count(group) || event["Message"].text() == kCountTakenOver ||
                (group.count == 0 && count.integer() > 0)) {
                break;
            }
            if (!count.is_null() && count.integer() == group.count) {
                out.insert(group.name);
            }
        }
    }
    return out;
}

void set_counts(Value& job, const Map<std::int64_t>& counts) {
    for (Value* group : member_objects(job, "TaskGroups")) {
        if (const auto count = counts.find(Doc(*group)["Name"].text()); count != counts.end()) {
            (*group->as_map())["Count"] = count->second;
        }
    }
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
