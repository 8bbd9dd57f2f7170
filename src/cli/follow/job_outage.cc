#include "cli/follow/job_outage.h"

#include "cli/follow/observe.h"
#include "cli/output/verdict_view.h"
#include "outcome/task_failures.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

std::string group_that_is_down(Api& api, const std::string& id, const Query& query) {
    const Value job = api.get_for_display({"job", id}, query);
    const Value list = api.get_for_display({"job", id, "allocations"}, query);
    const Value services = api.get_for_display({"job", id, "services"}, query);
    std::set<std::string> failing;
    for (const Doc service : Doc(services).list()) {
        if (service["Unhealthy"].flag()) {
            failing.insert(service["AllocID"].text());
        }
    }
    std::set<std::string> working;
    for (const outcome::Allocation& alloc : observe_allocations(list)) {
        if (alloc.runs() && !failing.contains(alloc.id) &&
            std::ranges::none_of(alloc.tasks, outcome::is_between_crashes)) {
            working.insert(alloc.group);
        }
    }
    for (const Doc group : Doc(job)["TaskGroups"].list()) {
        if (!list.is_null() && group["Count"].integer() > 0 &&
            !group["Type"].text_or(Doc(job)["Type"].text()).ends_with("batch") &&
            !working.contains(group["Name"].text())) {
            return group["Name"].text();
        }
    }
    return "";
}

}  // namespace

bool warn_if_job_is_down(
    const Context& context, Api& api, const std::string& id, const std::string& namespace_
) {
    const std::string group = group_that_is_down(api, id, {{"namespace", namespace_}});
    if (group.empty()) {
        return false;
    }
    context.ui().warn(fmt::format(
        "No new deployment has begun, and group \"{}\" has no healthy instance at the moment. "
        "More: {} job status {}",
        group,
        context.program(),
        id
    ));
    print_job_problem(context, api, id);
    return true;
}

}  // namespace nl::cli
