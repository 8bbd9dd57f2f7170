#include "cli/deploy/provenance.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/deploy/address.h"
#include "cli/deploy/deploy_output.h"
#include "cli/job/job_commit.h"
#include "drivers/processes/run_program.h"
#include "expr/capture_adapter.h"
#include "io/program_lookup.h"
#include "routing/route.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

Result<std::string> registered_project_id(Api& api, Doc job) {
    NL_TRY(const std::string source, registered_source(api, job));
    return project_id_in(source);
}

bool publishes_any_host(Doc job, const std::vector<std::string>& hosts) {
    const std::vector<std::string> own = published_hosts(job);
    return std::ranges::find_first_of(own, hosts) != own.end();
}

/// The evidence for jobs without a project ID: a common task, and a common host name if any.
bool resembles_job(Doc registered, Doc job) {
    const std::vector<Doc> tasks = tasks_of_job(registered);
    const auto name = [](Doc task) { return task["Name"].text(); };
    return std::ranges::find_first_of(tasks, tasks_of_job(job), {}, name, name) != tasks.end() &&
           (published_hosts(registered).empty() ||
            publishes_any_host(registered, published_hosts(job)));
}

/// Returns the host name of `service` that the instance also publishes; empty if there is none.
std::string contested_host(Doc service, Doc instance) {
    for (const Doc tag : instance["Tags"].list()) {
        const auto route = routing::read_tag(tag.text()).value_or(std::nullopt);
        for (const Doc publish : service["Publish"].list()) {
            if (route && std::ranges::count(publish["Hosts"].list(), Value(route->host)) > 0 &&
                routing::read_path(publish["Path"].text_or("/")).value_or("") == route->path) {
                return route->host;
            }
        }
    }
    return "";
}

}  // namespace

std::string project_id_in(std::string_view text) {
    return expr::first_capture(text, "^# Project ([0-9a-f]{8})");
}

Result<Value> registered_submission(Api& api, Doc job) {
    // Versions from scaling or stopping may have no source.
    constexpr std::int64_t kVersionsSearched = 6;
    const std::int64_t newest = job.is_null() ? -1 : job["Version"].integer();
    for (std::int64_t version = newest; version >= 0 && newest - version < kVersionsSearched;
         --version) {
        const Query query{{"version", std::to_string(version)}};
        NL_TRY(
            const Value found, api.find_if_allowed({"job", job["ID"].text(), "submission"}, query)
        );
        if (!found.is_null()) {
            return found;
        }
    }
    return Value();
}

Result<std::string> registered_source(Api& api, Doc job) {
    NL_TRY(const Value submission, registered_submission(api, job));
    return Doc(submission)["Source"].text();
}

std::string git_output(const std::string& directory, std::vector<std::string> arguments) {
    const std::string program = io::find_program("git");
    if (program.empty()) {
        return "";
    }
    arguments.insert(arguments.begin(), {program, "-C", directory});
    const auto git = drivers::run_program(arguments, seconds(30), "", {}, true);
    return git && git->exit_code == 0 ? std::string(strings::trim(git->output)) : "";
}

bool is_git_push(const Context& context) {
    // Git sets this for every post-receive hook, including those that earlier releases wrote.
    return context.env().variable("GIT_PUSH_OPTION_COUNT").has_value() ||
           context.env().variable("NOMAD_LITE_COMMIT").has_value();
}

Result<std::string> project_comment(
    const Context& context, Api& api, const std::string& directory, const std::string& job
) {
    if (is_git_push(context)) {
        return "";
    }
    NL_TRY(const Value registered, unless_printing(context, api.find_if_allowed({"job", job})));
    std::string id;
    if (publishes_any_host(registered, context.flags().list("host"))) {
        NL_TRY(id, registered_project_id(api, registered));
    }
    if (id.empty()) {
        // The owner and name are the same over SSH and HTTPS, and include no credentials.
        const std::string remote = expr::first_capture(
            git_output(directory, {"remote", "get-url", "origin"}),
            R"(([^/:@]+/[^/]+?)(?:\.git)?/?$)"
        );
        id = fmt::format(
            "{:08x}",
            crc32c(
                remote.empty()
                    ? directory
                    : remote + "/" + git_output(directory, {"rev-parse", "--show-prefix"})
            )
        );
    }
    return fmt::format(
        "# Project {}: this ID keeps other projects with the same name from replacing the job.\n",
        id
    );
}

Result<void> check_same_project(
    Api& api, Doc registered, Doc job, const std::string& text, bool is_new_file
) {
    if (registered.is_null()) {
        return {};
    }
    const std::string own = project_id_in(text);
    NL_TRY(const std::string other, own.empty() ? own : registered_project_id(api, registered));
    if (other.empty() ? !is_new_file || resembles_job(registered, job) : own == other) {
        return {};
    }
    const std::vector<std::string> hosts = published_hosts(registered);
    return failure(
        "job {}{} already exists and was deployed from another project: {}, or use -replace to "
        "take over the job with its secrets and data",
        job["ID"].text(),
        hosts.empty() ? "" : " (" + hosts.front() + ")",
        is_new_file ? "choose another name with -name" : "rename the job in its file"
    );
}

Result<void> check_no_web_edit(Api& api, Doc registered, const std::string& text) {
    // ui/src/data/job_text.ts adds this comment to the values of the variables.
    constexpr std::string_view kWebEditMark = "# Edited in the web interface.";
    if (registered.is_null()) {
        return {};
    }
    NL_TRY(const Value stored, registered_submission(api, registered));
    if (!Doc(stored)["Variables"].text().contains(kWebEditMark) ||
        Doc(stored)["Source"].text() == text) {
        return {};
    }
    return failure(
        "job {0} was edited in the web interface, and this deploy would undo that: make the same "
        "change in the project (see `nomad-lite job history -p {0}`), and then use -replace, or "
        "roll the edit back first",
        registered["ID"].text()
    );
}

Result<void> check_hosts_are_free(Api& api, Doc job) {
    if (published_hosts(job).empty()) {
        return {};
    }
    const std::string space =
        api.settings().namespace_.empty() ? "default" : api.settings().namespace_;
    NL_TRY(const Value all, api.find_if_allowed({"services", "instances"}, {{"namespace", "*"}}));
    // The oldest registration has the name, so a later claim does not lock out its owner.
    std::vector<Doc> instances(Doc(all).list().begin(), Doc(all).list().end());
    std::ranges::sort(instances, {}, [](Doc one) { return one["CreateIndex"].integer(); });
    for (const Doc service : services_of_job(job)) {
        std::set<std::string> owned{""};
        for (const Doc instance : instances) {
            const std::string host = contested_host(service, instance);
            if (instance["Namespace"].text() == space &&
                (instance["JobID"].text() == job["ID"].text() ||
                 instance["ServiceName"].text() == service["Name"].text())) {
                owned.insert(host);
            } else if (!owned.contains(host)) {
                return failure(
                    "{} is already published by job {} in namespace {}: choose another host name, "
                    "or stop that job",
                    host,
                    instance["JobID"].text(),
                    instance["Namespace"].text()
                );
            }
        }
    }
    return {};
}

Result<void> check_service_names_are_free(Api& api, Doc job, Doc registered) {
    std::set<std::string> added;
    for (const Doc service : services_of_job(job)) {
        added.insert(service["Name"].text());
    }
    for (const Doc service : services_of_job(registered)) {
        added.erase(service["Name"].text());
    }
    const std::string id = job["ID"].text();
    for (const std::string& name : added) {
        NL_TRY(const Value instances, api.find_if_allowed({"service", name}));
        for (const Doc instance : Doc(instances).list()) {
            // Within the job "shop", the name "api" means the service "shop-api".
            const std::string other = instance["JobID"].text();
            const bool is_one_jobs_short_name = name.starts_with(id + "-")
                                                    ? name == other || name.starts_with(other + "-")
                                                    : name == id && name.starts_with(other + "-");
            if (other != id && is_one_jobs_short_name) {
                return failure(
                    "job {} already has a service called {}, so each job would get the other's "
                    "calls: choose another name for this job or its service",
                    other,
                    name
                );
            }
        }
    }
    return {};
}

bool task_uses_image(Doc task, const std::string& image) {
    return task["Config"]["image"].text() == image ||
           std::ranges::any_of(task["Artifacts"].list(), [&](Doc artifact) {
               return artifact["GetterSource"].text().ends_with(image);
           });
}

std::vector<Doc> tasks_of_job(Doc job) {
    std::vector<Doc> out;
    for (const Doc group : job["TaskGroups"].list()) {
        out.insert(out.end(), group["Tasks"].list().begin(), group["Tasks"].list().end());
    }
    return out;
}

std::string current_commit(const Context& context, const std::string& directory) {
    constexpr std::size_t kCommitDigits = 12;
    if (const auto pushed = context.env().variable("NOMAD_LITE_COMMIT")) {
        return pushed->substr(0, kCommitDigits);
    }
    const std::string commit =
        git_output(directory, {"rev-parse", "HEAD"}).substr(0, kCommitDigits);
    return commit.empty() ||
                   git_output(directory, {"status", "--porcelain", "--untracked-files=no", "."})
                       .empty()
               ? commit
               : commit + "-dirty";
}

void label_with_commit(
    Value& job, const StringMap& images, const std::string& commit, Doc registered
) {
    const std::vector<Doc> earlier = tasks_of_job(registered);
    for (const auto& entry : images) {
        const auto uses = [&](Doc task) { return task_uses_image(task, entry.second); };
        const auto same = std::ranges::find_if(earlier, uses);
        const std::string label =
            same == earlier.end() ? commit : (*same)["Meta"][kCommitMeta].text();
        Value::List groups = Doc(job)["TaskGroups"].list();
        for (Value& group : groups) {
            Value::List tasks = Doc(group)["Tasks"].list();
            for (Value& task : tasks) {
                if (!label.empty() && uses(task)) {
                    Value::Map meta = Doc(task)["Meta"].map();
                    meta[kCommitMeta] = label;
                    (*task.as_map())["Meta"] = std::move(meta);
                }
            }
            (*group.as_map())["Tasks"] = std::move(tasks);
        }
        (*job.as_map())["TaskGroups"] = std::move(groups);
    }
}

}  // namespace nl::cli
