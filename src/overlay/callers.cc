#include "overlay/callers.h"

#include "base/letters.h"
#include "overlay/jobs.h"
#include "overlay/selector.h"

namespace nl::overlay {
namespace {

void add_callers_of(const model::Service& service, const std::string& ns, Map<Caller>& callers) {
    if (std::ranges::count(service.allow, kAnyNode) > 0) {
        return;
    }
    for (const std::string& entry : service.allow) {
        const auto selector = parse_selector(entry, ns);
        if (!selector || selector->ends_with("/*") || selector->starts_with("peer:")) {
            continue;
        }
        std::vector<std::string>& services = callers[*selector].services;
        const std::string name = name_in(service_key(ns, service.name));
        if (const auto at = std::ranges::lower_bound(services, name);
            at == services.end() || *at != name) {
            services.insert(at, name);
        }
    }
}

}  // namespace

void add_named_callers(const model::Job& job, Map<Caller>& callers) {
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Service* service : services_of(group)) {
            add_callers_of(*service, job.namespace_, callers);
        }
    }
}

std::vector<std::string> selectors_of(const model::Job& job, const model::TaskGroup& group) {
    std::vector<std::string> out{
        job_selector(job.namespace_, job.parent_id.empty() ? job.id : job.parent_id)
    };
    for (const model::Service* service : services_of(group)) {
        out.push_back(job.namespace_ + "/" + lower_case(service->name));
    }
    return out;
}

}  // namespace nl::overlay
