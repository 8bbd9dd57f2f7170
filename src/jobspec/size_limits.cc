#include "jobspec/size_limits.h"

#include "expr/template/template.h"

#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace nl::jobspec {
namespace {

using model::JobSpec;
using model::TaskGroupSpec;

/// What one rule, port or metadata key counts for, besides its text.
constexpr std::size_t kInheritedItemBytes = 128;

Result<void> check_count(
    std::string_view owner, std::size_t count, std::string_view what, std::size_t limit
) {
    if (count <= limit) {
        return {};
    }
    return fail(
        ErrorCode::InvalidArgument,
        "{} has {} {}, but the limit is {}; split it",
        owner,
        count,
        what,
        limit
    );
}

std::size_t count_checks(const std::vector<model::ServiceSpec>& services) {
    std::size_t checks = 0;
    for (const model::ServiceSpec& service : services) {
        checks += service.checks.size();
    }
    return checks;
}

Result<void> check_group_size(const TaskGroupSpec& group) {
    std::size_t templates = 0;
    std::size_t checks = count_checks(group.services);
    std::size_t identities = 0;
    for (const model::TaskSpec& task : group.tasks) {
        templates += task.templates.size();
        for (const auto& file : task.templates) {
            NL_TRY_VOID(check_count(
                fmt::format("a template of task \"{}\"", task.name),
                file.embedded_tmpl ? file.embedded_tmpl->size() : 0,
                "bytes",
                expr::kMaxTemplateBytes
            ));
        }
        checks += count_checks(task.services);
        identities += task.identities.size();
    }
    const std::string owner = fmt::format("group \"{}\"", group.name.value_or(""));
    NL_TRY_VOID(check_count(owner, templates, "templates", kGroupTemplatesMax));
    NL_TRY_VOID(check_count(owner, checks, "checks", kGroupChecksMax));
    return check_count(owner, identities, "identities", kGroupIdentitiesMax);
}

/// `block` is a job, a group, a task or a device.
template <class Block>
Result<void> collect_regexps(const Block& block, std::set<std::string_view>& patterns) {
    const auto collect = [&patterns](const auto& rules) -> Result<void> {
        for (const auto& rule : rules) {
            if (rule.operand != "regexp") {
                continue;
            }
            if (rule.l_target.size() > kRegexpAttributeBytesMax) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "the attribute of a regexp rule has {} bytes, but the limit is {}; name a node "
                    "attribute there",
                    rule.l_target.size(),
                    kRegexpAttributeBytesMax
                );
            }
            patterns.insert(rule.r_target);
        }
        return {};
    };
    NL_TRY_VOID(collect(block.constraints));
    return collect(block.affinities);
}

Result<void> check_regexp_count(const JobSpec& job) {
    std::set<std::string_view> patterns;
    NL_TRY_VOID(collect_regexps(job, patterns));
    for (const TaskGroupSpec& group : job.task_groups) {
        NL_TRY_VOID(collect_regexps(group, patterns));
        for (const model::TaskSpec& task : group.tasks) {
            NL_TRY_VOID(collect_regexps(task, patterns));
            for (std::size_t i = 0; task.resources && i < task.resources->devices.size(); ++i) {
                NL_TRY_VOID(collect_regexps(task.resources->devices[i], patterns));
            }
        }
    }
    return check_count("the job", patterns.size(), "regular expressions", kJobRegexpsMax);
}

template <class List>
std::size_t inherited_bytes(const List& items) {
    std::size_t bytes = 0;
    for (const auto& item : items) {
        bytes += kInheritedItemBytes + encode(item).size();
    }
    return bytes;
}

std::size_t inherited_bytes(const StringMap& meta) {
    std::size_t bytes = 0;
    for (const auto& [key, value] : meta) {
        bytes += kInheritedItemBytes + key.size() + value.size();
    }
    return bytes;
}

std::size_t text_bytes(const std::optional<std::string>& text) {
    return text ? text->size() : 0;
}

/// Returns the size of the names and defaults that `to_job` copies from the job to its blocks.
std::size_t job_defaults_bytes(const JobSpec& job) {
    return text_bytes(job.id) + text_bytes(job.name) + text_bytes(job.namespace_) +
           text_bytes(job.consul_namespace) + text_bytes(job.vault_namespace) +
           (job.update ? encode(*job.update).size() : 0) +
           (job.migrate ? encode(*job.migrate).size() : 0) +
           (job.reschedule ? encode(*job.reschedule).size() : 0);
}

/// `above` is the size of the names and defaults that the services inherit.
std::size_t service_copies_bytes(
    const std::vector<model::ServiceSpec>& services, std::size_t above
) {
    std::size_t bytes = 0;
    for (const model::ServiceSpec& service : services) {
        const std::size_t own =
            service.name.size() + service.task_name.size() + service.on_update.size();
        bytes += above + (above + own) * service.checks.size();
    }
    return bytes;
}

Result<void> check_inherited_size(const JobSpec& job) {
    const std::size_t rules = inherited_bytes(job.constraints) + inherited_bytes(job.affinities) +
                              inherited_bytes(job.spreads);
    const std::size_t job_meta = inherited_bytes(job.meta);
    const std::size_t job_defaults = job_defaults_bytes(job);
    std::size_t total = 0;
    for (const TaskGroupSpec& group : job.task_groups) {
        const std::size_t defaults =
            job_defaults + text_bytes(group.name) +
            (group.restart_policy ? encode(*group.restart_policy).size() : 0);
        std::size_t environment = job_meta + inherited_bytes(group.meta);
        for (const auto& network : group.networks) {
            environment +=
                inherited_bytes(network.reserved_ports) + inherited_bytes(network.dynamic_ports);
        }
        total += rules + defaults + service_copies_bytes(group.services, defaults);
        for (const model::TaskSpec& task : group.tasks) {
            const std::size_t task_defaults = defaults + task.name.size();
            total += environment + task_defaults * (1 + task.scaling_policies.size()) +
                     service_copies_bytes(task.services, task_defaults);
        }
    }
    if (total <= kInheritedBytesMax) {
        return {};
    }
    return fail(
        ErrorCode::InvalidArgument,
        "the job's blocks inherit {} MiB of placement rules, metadata, ports and names, but the "
        "limit is {} MiB; move those to the blocks that need them, or split the job",
        total >> 20U,
        kInheritedBytesMax >> 20U
    );
}

}  // namespace

Result<void> check_size_limits(const JobSpec& job) {
    if (job.periodic) {
        NL_TRY_VOID(
            check_count("the job", job.periodic->specs.size(), "cron expressions", kJobCronsMax)
        );
    }
    for (const TaskGroupSpec& group : job.task_groups) {
        NL_TRY_VOID(check_group_size(group));
    }
    NL_TRY_VOID(check_regexp_count(job));
    return check_inherited_size(job);
}

}  // namespace nl::jobspec
