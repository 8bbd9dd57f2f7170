#include "cli/everyday/target.h"

#include "base/shell_quote.h"
#include "cli/deploy/project_record.h"
#include "release/environments.h"

#include <algorithm>

namespace nl::cli {
namespace {

bool job_has_service(Doc job, const std::string& name) {
    return !find_services(job, name).empty();
}

Result<release::Target> decide_for_project(
    const Context& context,
    Api& api,
    const DirectoryProject& project,
    bool is_inferred,
    release::Effect effect
) {
    release::TargetFacts facts = project.facts;
    facts.effect = effect;
    facts.is_named = !is_inferred;
    return decide_target(context, api, facts, {".", project.file_text, project.registered});
}

/// Returns a line that names the project's environments, apart from the job `own`.
std::string other_environments(
    const Context& context, Api& api, const std::string& own, bool is_environment
) {
    const std::string project = is_environment ? release::split_environment_job(own).project : own;
    std::vector<std::string> names;
    if (is_environment && !api.get_for_display({"job", project}).is_null()) {
        names.emplace_back(release::kProduction);
    }
    for (const std::string& copy : for_display(copies_of_project(api, project))) {
        const std::string name = release::split_environment_job(copy).environment;
        if (copy != own && !name.empty()) {
            names.push_back(name);
        }
    }
    return names.empty() ? ""
                         : fmt::format(
                               "Other environments: {}. To see one: {} ps -environment {}",
                               name_list(names),
                               context.program(),
                               names.front()
                           );
}

std::string cluster_description(const Api& api) {
    const ApiSettings& settings = api.settings();
    std::string out = address_without_password(settings.address);
    if (!settings.region.empty()) {
        out += ", region " + settings.region;
    }
    if (!settings.namespace_.empty() && settings.namespace_ != "default") {
        out += ", namespace " + settings.namespace_;
    }
    return out;
}

std::string suggestion_for(const std::string& name, Doc job) {
    std::vector<std::string> names;
    for (const JobService& service : list_services(job)) {
        names.push_back(service.name);
    }
    const std::string near = nearest(name, names);
    return near.empty() ? "." : fmt::format("; did you mean \"{}\"?", near);
}

/// Batch jobs come last, because there may be very many of them.
std::string job_names(Api& api) {
    const Value jobs = api.get_for_display({"jobs"});
    std::vector<std::string> names;
    for (const bool wants_batch : {false, true}) {
        for (const Doc job : Doc(jobs).list()) {
            if (job["ParentID"].text().empty() &&
                job["Type"].text().ends_with("batch") == wants_batch) {
                names.push_back(job["ID"].text());
            }
        }
    }
    return names.empty() ? "" : fmt::format("\nThe cluster's jobs are: {}", name_list(names));
}

}  // namespace

Result<Value> find_job_entry(Api& api, const std::string& id, bool allows_prefix) {
    if (id.empty()) {
        return Value();
    }
    const auto jobs = api.get({"jobs"}, {{"prefix", id}, {"per_page", "20"}});
    if (!jobs && jobs.error().code == ErrorCode::PermissionDenied) {
        // A token may read a job without seeing the list.
        return api.find_if_allowed({"job", id});
    }
    if (!jobs) {
        return failure_of(jobs.error(), fmt::format("Error querying job prefix \"{}\"", id));
    }
    Value::List found = Doc(*jobs).list();
    if (!allows_prefix || found.size() > 1) {
        std::erase_if(found, [&](Doc job) { return job["ID"].text() != id; });
    }
    if (found.size() > 1) {
        return failure("Several namespaces have a job \"{}\"; choose one with -namespace", id);
    }
    return found.empty() ? Value() : found.front();
}

const Result<std::optional<DirectoryProject>>& TargetResolver::project() {
    if (!project_) {
        project_ = find_project(context_, ProjectSearch::AsDeploy);
    }
    return *project_;
}

const DirectoryProject* TargetResolver::usable_project() {
    const auto& found = project();
    return found && *found ? &**found : nullptr;
}

bool TargetResolver::is_local_service(const std::string& name) {
    const DirectoryProject* local = usable_project();
    return local != nullptr && job_has_service(local->job(), name);
}

std::unexpected<Error> TargetResolver::unknown_name(const std::string& name) {
    if (!project()) {
        return failure("There is no job \"{}\".\n{}", name, project().error().message);
    }
    const DirectoryProject* local = usable_project();
    if (local == nullptr) {
        return failure(
            "There is no job \"{}\". To name a service, put its job first, or run the command in "
            "its project's directory.{}",
            name,
            job_names(api_)
        );
    }
    return failure(
        "There is no service or job \"{}\"{}\nThe services of job \"{}\" are: {}{}",
        name,
        suggestion_for(name, local->job()),
        local->id,
        service_names(local->job()),
        job_names(api_)
    );
}

Result<CommandTarget> TargetResolver::project_target(const TargetRule& rule, bool is_inferred) {
    NL_TRY(const std::optional<DirectoryProject> local, project());
    if (!local) {
        return failure(
            "This directory has no deployed project. Name a job: {}{}",
            command_naming_job(context_, "JOB"),
            job_names(api_)
        );
    }
    api_.use_namespace(local->namespace_);
    api_.use_region(local->region);
    if (local->registered.is_null()) {
        // The job may be in another namespace. Any other doubt is for the command to raise.
        NL_TRY(
            const release::Target target,
            decide_for_project(context_, api_, *local, false, release::Effect::Reads)
        );
        if (!target.doubt.empty()) {
            return doubt_error(context_, target, local->job());
        }
    }
    if (local->registered.is_null() && !rule.allows_undeployed) {
        const std::string others =
            other_environments(context_, api_, local->id, !local->environment.empty());
        return failure(
            "Job \"{}\" of {} is not deployed on {}. To deploy it: {}{}",
            local->id,
            local->file_name,
            cluster_description(api_),
            deploy_command_for(context_, local->environment),
            others.empty() ? "" : "\n" + others
        );
    }
    return CommandTarget{
        .id = local->id, .job = local->registered, .project = local, .is_inferred = is_inferred
    };
}

Result<CommandTarget> TargetResolver::other_job_target(Doc stub) {
    if (const std::string space = stub["Namespace"].text(); !space.empty()) {
        api_.use_namespace(space);
    }
    CommandTarget out{.id = stub["ID"].text()};
    NL_TRY_OR(out.job, api_.get({"job", out.id}), "Error reading job \"{}\"", out.id);
    return out;
}

Result<std::string> TargetResolver::job_in_environment(
    const std::string& name, const TargetRule& rule
) {
    NL_TRY(const std::optional<std::string> environment, given_environment(context_));
    const std::string own = release::split_environment_job(name).environment;
    // The job may also be one of the environment's databases.
    if (!environment || own == *environment ||
        (own.empty() && name.contains(release::environment_job("", *environment) + "-") &&
         !environment->empty())) {
        return name;
    }
    const bool is_flag = context_.flags().given("environment");
    if (!own.empty() && (is_flag || rule.changes_job)) {
        return failure(
            "Job \"{}\" belongs to the environment {}, but {} selects another. Pass -environment "
            "{}.",
            name,
            own,
            is_flag ? "-environment" : kEnvironmentVariable,
            own
        );
    }
    const std::string job = own.empty() ? release::environment_job(name, *environment) : name;
    // The variable does not keep a command from reading a job that has no such environment.
    const bool is_binding = is_flag || rule.changes_job || rule.allows_rest || rule.enters_task ||
                            (usable_project() != nullptr && usable_project()->id == job);
    if (is_binding) {
        return job;
    }
    NL_TRY(const Value found, find_job_entry(api_, job));
    return found.is_null() ? name : job;
}

Result<CommandTarget> TargetResolver::choose_job(const TargetRule& rule) {
    NL_TRY_VOID(given_environment(context_));
    const std::vector<std::string>& words = context_.arguments();
    if (words.empty()) {
        return project_target(rule, true);
    }
    // Without the project, the word could be taken for another job although it is a service.
    if (!project() && is_temporary(project().error())) {
        return std::unexpected(project().error());
    }
    const std::string& first = words.front();
    const bool is_service = is_local_service(first);
    const bool is_service_next = words.size() > 1 && is_local_service(words[1]);
    NL_TRY(const std::string job, job_in_environment(first, rule));
    if (const DirectoryProject* local = usable_project(); local != nullptr && job == local->id) {
        // The project "web" may have a service "web". A group of that name is the whole job.
        const bool is_part =
            std::ranges::count(list_services(local->job()), first, &JobService::name) > 0;
        // In `exec caddy caddy reload`, the second word is the program, as it is for Compose.
        const bool is_repeated = words.size() > 1 && words[1] == first;
        const bool names_job = rule.allows_rest ? is_service_next && !is_repeated : is_repeated;
        return project_target(rule, is_part && !names_job && !rule.needs_whole_job);
    }
    NL_TRY(Value other, find_job_entry(api_, job));
    if (is_service && !other.is_null() && rule.changes_job) {
        return failure(
            "\"{0}\" is both a service of job \"{1}\" and another job, so name the job.\n"
            "For the service: {2}\nFor the other job: {3} job {4} {5}",
            first,
            usable_project()->id,
            rule.needs_whole_job
                ? fmt::format("`{}` affects only whole jobs", context_.command().path)
                : command_naming_job(context_, usable_project()->id),
            context_.program(),
            context_.command().path == "down" ? "stop" : context_.command().path,
            job
        );
    }
    const bool has_foreign_service = words.size() > 1 && !is_service_next && !rule.allows_rest;
    if (is_service && (other.is_null() || !has_foreign_service)) {
        return project_target(rule, true);
    }
    // In a project, the beginning of another job's ID is more likely a mistyped service.
    if (other.is_null() && !rule.changes_job && !rule.allows_rest && usable_project() == nullptr) {
        NL_TRY(other, find_job_entry(api_, job, true));
    }
    if (!other.is_null()) {
        return other_job_target(other);
    }
    if (rule.allows_rest && usable_project() != nullptr) {
        return project_target(rule, true);
    }
    return unknown_name(job);
}

Result<CommandTarget> TargetResolver::resolve(const TargetRule& rule) {
    NL_TRY(CommandTarget out, choose_job(rule));
    const Doc job = out.project ? out.project->job() : Doc(out.job);
    const std::vector<std::string>& words = context_.arguments();
    auto next = words.begin() + (out.is_inferred ? 0 : 1);
    for (; next != words.end() && (!rule.allows_rest || out.services.empty()); ++next) {
        const std::vector<JobService> found = find_services(job, *next);
        if (found.empty() && rule.allows_rest) {
            break;
        }
        if (found.empty()) {
            return unknown_service(job, *next);
        }
        out.services.insert(out.services.end(), found.begin(), found.end());
    }
    out.rest.assign(next, words.end());
    return out;
}

Result<void> check_compose_project_name(const Context& context, const CommandTarget& target) {
    if (!target.is_inferred || !target.project) {
        return {};
    }
    NL_TRY(const auto api, context.open_api());
    api->use_namespace(target.project->namespace_);
    api->use_region(target.project->region);
    NL_TRY(
        const release::Target chosen,
        decide_for_project(context, *api, *target.project, true, release::Effect::RunsCommand)
    );
    return chosen.doubt.empty() ? Result<void>() : doubt_error(context, chosen, target.job);
}

Result<void> announce_change(
    const Context& context,
    Api& api,
    const CommandTarget& target,
    std::string_view doing,
    release::Effect effect
) {
    if (!target.is_inferred || !target.project) {
        return {};
    }
    NL_TRY(
        const release::Target chosen,
        decide_for_project(context, api, *target.project, true, effect)
    );
    if (!chosen.doubt.empty()) {
        return doubt_error(context, chosen, target.job);
    }
    context.ui().warn(fmt::format("{} job \"{}\" on {}", doing, target.id, cluster_description(api))
    );
    return {};
}

void mention_preview(const Context& context, Api& api, const CommandTarget& target) {
    if (!target.is_inferred || !target.project) {
        return;
    }
    const release::Target chosen =
        for_display(decide_for_project(context, api, *target.project, true, release::Effect::Reads)
        );
    if (!chosen.meanings.empty()) {
        const std::string& other = chosen.meanings.front().job;
        context.ui().warn(fmt::format(
            "This is job \"{}\". For {}, put \"{}\" first.", target.id, chosen.source, other
        ));
    }
}

void mention_environments(const Context& context, Api& api, const CommandTarget& target) {
    const bool is_environment =
        target.project ? !target.project->environment.empty()
                       : !release::split_environment_job(target.id).environment.empty();
    if (std::string others = other_environments(context, api, target.id, is_environment);
        !others.empty()) {
        context.warn_last(
            target.project
                ? std::move(others)
                : others + " " + shell_word(release::split_environment_job(target.id).project)
        );
    }
}

std::unexpected<Error> unknown_service(Doc job, const std::string& name) {
    return failure(
        "Job \"{}\" has no service \"{}\"{}\nIts services are: {}",
        job["ID"].text(),
        name,
        suggestion_for(name, job),
        service_names(job)
    );
}

std::string advice_to_stop_service(const Context& context, Doc job, const JobService& service) {
    if (!service.is_whole_group) {
        return fmt::format(
            "It shares its group with other services, so `job scale` cannot stop it alone. Remove "
            "it from the project, and run: {}",
            deploy_command_for(
                context, release::split_environment_job(job["ID"].text()).environment
            )
        );
    }
    return fmt::format(
        "To stop only that service: {} job scale {} {} 0",
        context.program(),
        shell_word(job["ID"].text()),
        shell_word(service.group)
    );
}

void explain_service_name(const Context& context, const std::string& typed) {
    const auto project = for_display(find_project(context, ProjectSearch::JobFileOnly));
    const std::vector<JobService> found =
        project ? find_services(project->job(), typed) : std::vector<JobService>();
    if (found.empty() || typed == project->id) {
        return;
    }
    const JobService& service = found.front();
    const std::string& path = context.command().path;
    const std::string job = shell_word(project->id);
    const std::string name = shell_word(typed);
    const auto run = [&](const std::string& words) {
        return fmt::format("Try: {} {}", context.program(), words);
    };
    std::string advice = run(fmt::format("{} {}", path, job));
    if (path == "job stop") {
        advice = advice_to_stop_service(context, project->job(), service);
    } else if (path == "job scale" || (path == "job start" && !project->job()["Stop"].flag())) {
        const std::string count = path == "job start" ? "1" : context.arguments().back();
        advice = service.is_whole_group
                     ? run(fmt::format("job scale {} {} {}", job, shell_word(service.group), count))
                     : "It shares its group with other services. Set its replicas in the project, "
                       "and deploy again.";
    } else if (path == "job logs" || path == "job restart") {
        advice = run(fmt::format("{} {}", path.substr(path.find(' ') + 1), name));
    } else if (path == "status" || path == "job status") {
        advice = run("ps " + name);
    }
    context.error("\"{}\" is a service of job \"{}\".\n{}", typed, project->id, advice);
}

}  // namespace nl::cli
