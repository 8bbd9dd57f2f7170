#include "cli/deploy/project_job_file.h"

#include "cli/deploy/databases.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/file_flags.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "cli/text_file.h"
#include "detect/dockerfile.h"
#include "detect/generated_file.h"
#include "drivers/engine/options/create.h"
#include "io/files.h"
#include "release/job_outline.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// Returns the path of the job file; empty if the directory has none yet.
Result<std::string> find_job_file(const Context& context, const std::string& directory) {
    if (context.flags().given("file")) {
        const std::string inside =
            (std::filesystem::path(directory) / context.text("file")).string();
        return io::exists(context.text("file")) ? context.text("file") : inside;
    }
    NL_TRY(const std::vector<std::string> names, job_files_in(directory));
    if (names.size() > 1) {
        return failure(
            "the directory has several job files ({}): choose one with -file",
            fmt::join(names, ", ")
        );
    }
    return names.empty() ? "" : directory + "/" + names.front();
}

}  // namespace

Result<std::vector<std::string>> job_files_in(const std::string& directory) {
    NL_TRY(std::vector<std::string> names, io::list_directory(directory));
    std::erase_if(names, [&](const std::string& name) {
        return !name.ends_with(kJobFileSuffix) ||
               is_database_job_file(io::read_user_text(directory + "/" + name).value_or(""));
    });
    return names;
}

ProjectJobFile::ProjectJobFile(Context& context, Api& api, std::string directory)
    : context_(context),
      api_(api),
      directory_(std::move(directory)),
      tree_(source_tree_of(directory_)) {}

Result<void> ProjectJobFile::load() {
    NL_TRY(const std::string path, find_job_file(context_, directory_));
    if (!io::exists(path)) {
        NL_TRY(generated_, generate_project(context_, api_, directory_, path));
        return {};
    }
    existing_.name = std::filesystem::path(path).filename();
    NL_TRY(existing_.text, read_text(context_, path));
    NL_TRY(generated_, regenerate_project(context_, api_, directory_, path, existing_));
    if (generated_ || given_file_flags(context_).empty()) {
        return {};
    }
    NL_TRY(const Value job, parse_draft());
    return check_file_flags(context_, existing_, job, tree_.text("Dockerfile"));
}

Result<void> ProjectJobFile::load_edited_project(const std::string& job) {
    if (generated_) {
        return {};
    }
    NL_TRY(edited_, convert_edited_project(context_, api_, directory_, existing_, job));
    if (const std::string flag = given_compose_flag(context_); !edited_ && !flag.empty()) {
        return failure(
            "-{} has no effect on {}, which deploy does not generate from a compose project: "
            "delete that file, or name a new one with -file",
            flag,
            existing_.name
        );
    }
    return {};
}

Result<void> ProjectJobFile::write() const {
    return generated_ ? write_project(context_, directory_, *generated_)
                      : update_dockerfile(context_, directory_, existing_);
}

const ComposeProject* ProjectJobFile::project() const {
    const std::optional<ComposeProject>& found = generated_ ? generated_->imported : edited_;
    return found ? &*found : nullptr;
}

bool ProjectJobFile::has_generation_record() const {
    return detect::read_generation_record(file().text).has_value();
}

Result<Value> ProjectJobFile::parse(const StringMap& images) const {
    const ScopedWorkingDirectory working(directory_);
    NL_TRY_OR(
        ParsedJob parsed,
        context_.env().parse_job(
            {.source = file().text,
             .filename = file().name,
             .variable_flags = {images.begin(), images.end()}}
        ),
        "cannot parse {}",
        file().name
    );
    if (const std::string own = Doc(parsed.job)["Namespace"].text(); !own.empty()) {
        api_.use_namespace(own);
    }
    if (const std::string own = Doc(parsed.job)["Region"].text(); !own.empty()) {
        api_.use_region(own);
    }
    return std::move(parsed.job);
}

Result<Value> ProjectJobFile::parse_draft() const {
    return parse(image_placeholders(file()));
}

Result<ImagePins> ProjectJobFile::complete(
    const StringMap& images, const std::string& id, Doc registered
) {
    if (!has_generation_record()) {
        return ImagePins();
    }
    StringMap variables = images;
    variables.merge(image_placeholders(file()));
    NL_TRY(const Value job, parse(variables));
    NL_TRY(ImagePins pins, resolve_images(context_, api_, id, job, registered));
    NL_TRY(const release::ImageVolumes volumes, gather_image_volumes(job, pins));
    if (generated_ && project() != nullptr) {
        NL_TRY_VOID(complete_project(context_, api_, directory_, volumes, *generated_));
        return pins;
    }
    // Pinning an image that already runs would by itself restart the job, and empty them.
    for (const Doc task :
         volumes.unmounted.empty() ? std::vector<Doc>() : tasks_of_job(registered)) {
        if (!driver_map_option(task, "labels").contains(drivers::kImageIdLabel)) {
            pins.erase(task["Config"]["image"].text());
        }
    }
    for (const std::string& volume : volumes.unmounted) {
        context_.ui().warn(fmt::format(
            "An image has a VOLUME at which {} mounts nothing, so each update empties it: {}. "
            "Add a volume with create = true and a volume_mount.",
            file().name,
            volume
        ));
    }
    return pins;
}

Result<release::ImageVolumes> ProjectJobFile::gather_image_volumes(Doc job, const ImagePins& pins)
    const {
    release::ImageVolumes volumes;
    for (const Doc task : tasks_of_job(job)) {
        const std::string image = task["Config"]["image"].text();
        std::optional<std::vector<std::string>> paths;
        if (pins.contains(image)) {
            paths = pins.at(image).volumes;
        } else if (project() != nullptr && image.starts_with(api::kImageHost)) {
            NL_TRY(const detect::DockerfileInfo declared, inspect_image(api_, image));
            paths = declared.volumes;
        }
        if (!paths) {
            continue;
        }
        const std::string service = service_of_task(project(), task["Name"].text());
        volumes.declared[service] = *paths;
        for (const std::string& path : *paths) {
            if (!mounts_path({task}, path)) {
                volumes.unmounted.push_back(service + ":" + path);
            }
        }
    }
    return volumes;
}

Result<void> ProjectJobFile::adopt_built_image(const std::string& image) {
    if (!generated_ || generated_->application.kind != detect::Application::Kind::Container) {
        return {};
    }
    NL_TRY(const detect::DockerfileInfo declared, inspect_image(api_, image));
    return adopt_image_settings(context_, declared, *generated_);
}

bool ProjectJobFile::assumes_front_page() const {
    return generated_ && !generated_->imported && generated_->options.health.empty() &&
           generated_->application.health == "/" &&
           generated_->application.kind != detect::Application::Kind::Site;
}

Result<void> ProjectJobFile::check_only_the_port() {
    return generated_ ? cli::check_only_the_port(context_, *generated_) : Result<void>();
}

Result<LocalValues> ProjectJobFile::local_values(const std::string& name, Doc job, bool is_new_job)
    const {
    const release::VariableUse use = release::variable_use_of_job(job.value());
    std::vector<compose::Secret> secrets;
    if (project() != nullptr) {
        secrets = project()->result.secrets;
    } else if (!has_generation_record() && use.quotes_values &&
               !detect::compose_file_in(tree_).empty()) {
        // The env files are missing in other checkouts, which use the stored values.
        const auto converted = import_for_deploy(context_, directory_, {.name = name});
        if (converted && (tree_.has(".env") || is_new_job)) {
            secrets = converted->secrets;
        }
    }
    std::set<std::string> declared;
    for (const compose::Secret& secret : secrets) {
        declared.insert(secret.item);
    }
    std::erase_if(secrets, [&](const compose::Secret& secret) {
        return context_.flags().given("preview") && !secret.is_environment;
    });
    NL_TRY(StringMap items, read_local_values(directory_, secrets, use.items));
    for (const compose::Secret& secret : secrets) {
        if (!is_new_job || !generated_ || secret.file.empty() || items.contains(secret.item)) {
            continue;
        }
        NL_TRY(
            const StringMap stored, or_empty_if_rejected(read_job_secrets(api_, job["ID"].text()))
        );
        if (!stored.contains(secret.item)) {
            return failure("the file {} of the secret {} does not exist", secret.file, secret.item);
        }
    }
    LocalValues out{
        std::move(items),
        std::move(declared),
        project() != nullptr ? project()->result.valueless_variables : std::set<std::string>()
    };
    for (const compose::Secret& secret : secrets) {
        out.sources[secret.item] = secret.sources;
    }
    return out;
}

/// Compose's ports listen on every address, so a local proxy would lose the service.
void ProjectJobFile::warn_of_fixed_ports(Doc job) const {
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc port : group["Networks"].at(0)["ReservedPorts"].list()) {
            if (port["HostNetwork"].text() != "loopback") {
                context_.ui().warn(fmt::format(
                    "Port {0} listens only on the node's main address. For a proxy that calls "
                    "127.0.0.1, write \"127.0.0.1:{0}:{1}\" in ports.",
                    port["Value"].integer(),
                    port[port["To"].integer() > 0 ? "To" : "Value"].integer()
                ));
            }
        }
    }
}

void ProjectJobFile::print_notes(Doc job) const {
    if (project() != nullptr && !project()->remembered.empty()) {
        print_progress(
            context_,
            fmt::format(
                "This checkout lacks {}, so the stored values of the last deployment are used.",
                fmt::join(project()->remembered, ", ")
            )
        );
    }
    if (!generated_) {
        if (!job.is_null()) {
            warn_of_procfile_changes(context_, file(), job, tree_);
        }
        return;
    }
    const detect::Application& application = generated_->application;
    for (const std::string& warning : {application.data_warning, application.service_warning}) {
        if (!warning.empty()) {
            context_.ui().warn(warning);
        }
    }
    if (!has_changed_files()) {
        return;
    }
    for (const std::string& note : generated_->application.notes) {
        context_.ui().warn(note);
    }
    if (project() != nullptr && project()->registered.is_null()) {
        warn_of_fixed_ports(job);
    }
    // Only the web service belongs to a group, and not to a task.
    const auto has_web_service = [](Doc group) { return !group["Services"].list().empty(); };
    if (generated_->imported && !job.is_null() &&
        std::ranges::none_of(job["TaskGroups"].list(), has_web_service)) {
        context_.ui().warn(
            "No service of the compose file has a known web port, so there is no URL. -port "
            "selects one."
        );
    }
}

void ProjectJobFile::warn_of_unmounted_volumes(Doc job) const {
    const std::string dockerfile = dockerfile_of(context_, tree_, job);
    const detect::DockerfileInfo facts = detect::read_dockerfile(tree_.text(dockerfile));
    std::vector<std::string> paths = facts.volumes;
    std::erase_if(paths, [&](const std::string& path) {
        return mounts_path(tasks_of_job(job), path);
    });
    if (has_changed_files()) {
        paths.insert(paths.end(), facts.unresolved_volumes.begin(), facts.unresolved_volumes.end());
    }
    for (const std::string& path : paths) {
        context_.ui().warn(fmt::format(
            "{0} has VOLUME {1}, but {2} mounts nothing there, so each version starts with an "
            "empty {1}. Add a volume with create = true and a volume_mount to {2}.",
            dockerfile,
            path,
            file().name
        ));
    }
}

}  // namespace nl::cli
