#include "cli/everyday/target.h"

#include "base/letters.h"
#include "base/shell_quote.h"
#include "cli/everyday/forward.h"
#include "compose/reading/env_file.h"
#include "io/files.h"

#include <algorithm>

namespace nl::cli {
namespace {

bool job_has_service(Doc job, const std::string& name) {
    return !find_services(job, name).empty();
}

/// Returns COMPOSE_PROJECT_NAME, from the environment or else from `.env`, if it names another
/// project than `job`. Otherwise returns "".
std::string other_compose_project(const Context& context, const std::string& job) {
    constexpr std::string_view kVariable = "COMPOSE_PROJECT_NAME";
    const auto lookup = [&](std::string_view name) {
        return context.env().variable(std::string(name));
    };
    const auto entries = compose::read_env_file(
        io::read_user_text(".env").value_or(""), ".env", lookup, [](int, std::string_view) {}
    );
    std::string name;
    for (const compose::EnvEntry& entry : entries.value_or(std::vector<compose::EnvEntry>())) {
        name = entry.name == kVariable ? entry.value.value_or("") : name;
    }
    name = lookup(kVariable).value_or(name);
    const auto without_separators = [](std::string text) {
        std::erase_if(text, [](char c) { return c == '-' || c == '_' || c == '.'; });
        return lower_case(text);
    };
    return without_separators(name) == without_separators(job) ? "" : name;
}

std::string address_without_password(std::string address) {
    if (const std::size_t at = address.find('@');
        at != std::string::npos && address.contains("://")) {
        const std::size_t host = address.find("://") + 3;
        address.erase(host, at < host ? 0 : at + 1 - host);
    }
    return address;
}

/// Returns the command line with the job's name inserted, and without secrets. The other flags
/// stay, because without them it could change another cluster, another namespace or more tasks.
std::string command_naming_job(const Context& context, const std::string& job) {
    const Command& command = context.command();
    std::string out = fmt::format("{} {}", context.program(), command.path);
    for (const FlagSpec& flag : command.flags + general_flags(command.family)) {
        if (!context.flags().given(flag.name) || flag.name.ends_with("token")) {
            continue;
        }
        for (const std::string& value : given_values(context, flag)) {
            const bool is_switched_on = flag.kind == FlagKind::Bool && context.on(flag.name);
            out += " -" + flag.name;
            out += is_switched_on ? "" : "=" + shell_word(address_without_password(value));
        }
    }
    out += " " + shell_word(job);
    for (const std::string& argument : context.arguments()) {
        out += " " + shell_word(argument);
    }
    return out;
}

std::string command_naming_target(const Context& context, const CommandTarget& target) {
    // The job's name alone would select its service of that name.
    const bool is_service_name =
        context.command().path == "restart" && context.arguments().empty() &&
        std::ranges::count(list_services(target.job), target.id, &JobService::name) > 0;
    std::string out = command_naming_job(context, target.id);
    return is_service_name ? out.insert(context.program().size(), " job") : out;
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
    if (local->registered.is_null() && !rule.allows_undeployed) {
        return failure(
            "Job \"{}\" of {} is not deployed on {}. To deploy it: {} deploy",
            local->id,
            local->file_name,
            cluster_description(api_),
            context_.program()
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

Result<CommandTarget> TargetResolver::choose_job(const TargetRule& rule) {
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
    if (const DirectoryProject* local = usable_project(); local != nullptr && first == local->id) {
        // The project "web" may have a service "web". A group of that name is the whole job.
        const bool is_part =
            std::ranges::count(list_services(local->job()), first, &JobService::name) > 0;
        // In `exec caddy caddy reload`, the second word is the program, as it is for Compose.
        const bool is_repeated = words.size() > 1 && words[1] == first;
        const bool names_job = rule.allows_rest ? is_service_next && !is_repeated : is_repeated;
        return project_target(rule, is_part && !names_job && !rule.needs_whole_job);
    }
    NL_TRY(Value other, find_job_entry(api_, first));
    if (is_service && !other.is_null() && rule.changes_job) {
        return failure(
            "\"{0}\" is both a service of job \"{1}\" and another job, so name the job.\n"
            "For the service: {2}\nFor the other job: {3} job {4} {0}",
            first,
            usable_project()->id,
            rule.needs_whole_job
                ? fmt::format("`{}` affects only whole jobs", context_.command().path)
                : command_naming_job(context_, usable_project()->id),
            context_.program(),
            context_.command().path == "down" ? "stop" : context_.command().path
        );
    }
    const bool has_foreign_service = words.size() > 1 && !is_service_next && !rule.allows_rest;
    if (is_service && (other.is_null() || !has_foreign_service)) {
        return project_target(rule, true);
    }
    // In a project, the beginning of another job's ID is more likely a mistyped service.
    if (other.is_null() && !rule.changes_job && !rule.allows_rest && usable_project() == nullptr) {
        NL_TRY(other, find_job_entry(api_, first, true));
    }
    if (!other.is_null()) {
        return other_job_target(other);
    }
    if (rule.allows_rest && usable_project() != nullptr) {
        return project_target(rule, true);
    }
    return unknown_name(first);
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
    const std::string other =
        target.is_inferred && target.project ? other_compose_project(context, target.id) : "";
    if (other.empty()) {
        return {};
    }
    return failure(
        "COMPOSE_PROJECT_NAME is \"{0}\", but this directory's job is \"{1}\", so name the job.\n"
        "For \"{0}\": {2}\nFor \"{1}\": {3}",
        other,
        target.id,
        command_naming_job(context, other),
        command_naming_target(context, target)
    );
}

Result<void> announce_change(
    const Context& context, Api& api, const CommandTarget& target, std::string_view doing
) {
    if (!target.is_inferred || !target.project) {
        return {};
    }
    NL_TRY_VOID(check_compose_project_name(context, target));
    NL_TRY(const std::string preview, preview_of_branch(api, *target.project));
    if (!preview.empty()) {
        return failure(
            "This branch has the preview \"{}\", so name the job.\nFor the preview: {}\n"
            "For the main job: {}",
            preview,
            command_naming_job(context, preview),
            command_naming_target(context, target)
        );
    }
    context.ui().warn(fmt::format("{} job \"{}\" on {}", doing, target.id, cluster_description(api))
    );
    return {};
}

void mention_preview(const Context& context, Api& api, const CommandTarget& target) {
    if (!target.is_inferred || !target.project) {
        return;
    }
    if (const std::string other = other_compose_project(context, target.id); !other.empty()) {
        context.ui().warn(fmt::format(
            "This is job \"{}\". For COMPOSE_PROJECT_NAME, put \"{}\" first.", target.id, other
        ));
    }
    if (const std::string preview = for_display(preview_of_branch(api, *target.project));
        !preview.empty()) {
        context.ui().warn(fmt::format(
            "This is job \"{}\". For this branch's preview, put \"{}\" first.", target.id, preview
        ));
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
            "it from the project, and run: {} deploy",
            context.program()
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
