#include "cli/deploy/project_job_file.h"

#include "cli/deploy/compose_choice.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/file_flags.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/preview_flags.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "cli/text_file.h"
#include "compose/reading/env_file.h"
#include "detect/dockerfile.h"
#include "detect/generated_file.h"
#include "drivers/engine/options/create.h"
#include "io/files.h"
#include "release/job_outline.h"

#include <algorithm>
#include <filesystem>
#include <set>

namespace nl::cli {
namespace {

/// Returns the tasks that may write to each volume.
Map<std::set<std::string>> writers_of_volumes(Doc job) {
    Map<std::set<std::string>> out;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            for (const Doc mount : task["VolumeMounts"].list()) {
                const Doc volume = group["Volumes"][mount["Volume"].text()];
                if (!mount["ReadOnly"].flag() && !volume["ReadOnly"].flag()) {
                    out[volume["Source"].text()].insert(task["Name"].text());
                }
            }
            for (const Doc mount : task["Config"]["mount"].list()) {
                if (!mount["readonly"].flag() && !mount["source"].text().empty()) {
                    out[mount["source"].text()].insert(task["Name"].text());
                }
            }
        }
    }
    return out;
}

/// A renamed service is merged as a new one, and -keep-edits keeps the old one if it was edited.
/// Two databases on one volume would corrupt it.
Result<void> check_no_second_writer(
    const std::string& file, Doc edited, Doc merged, const JobFileMerge& merge
) {
    if (!merge.project) {
        return {};
    }
    const std::string conflicts = join(merge.result.conflicts, "\n");
    const auto is_leftover = [&](const std::string& task) {
        const std::string block = fmt::format("task \"{}\"", task);
        return conflicts.contains(block) && !merge.project->result.job.contains(block);
    };
    Map<std::set<std::string>> earlier = writers_of_volumes(edited);
    for (const auto& [volume, writers] : writers_of_volumes(merged)) {
        const std::set<std::string>& known = earlier[volume];
        const auto leftover = std::ranges::find_if(writers, is_leftover);
        const auto added = std::ranges::find_if(writers, [&known](const std::string& task) {
            return !known.contains(task);
        });
        if (leftover != writers.end() && added != writers.end()) {
            return failure(
                "-keep-edits would keep {0}, which the project no longer has, and both {0} and {1} "
                "would write to the volume {2}, so nothing was changed. Delete {0} from {3}, "
                "deploy, and then repeat your edits for {1}",
                *leftover,
                *added,
                volume,
                file
            );
        }
    }
    return {};
}

/// Replicas and workers could not share a volume for an image's VOLUME, and a scheduled run starts
/// afresh.
bool is_one_lasting_instance(Doc job, Doc registered) {
    return tasks_of_job(job).size() == 1 && job["Periodic"].is_null() &&
           registered["TaskGroups"].at(0)["Count"].integer() <= 1;
}

}  // namespace

ProjectJobFile::ProjectJobFile(Context& context, Api& api, std::string directory)
    : context_(context),
      api_(api),
      directory_(std::move(directory)),
      tree_(source_tree_of(directory_)) {}

Result<void> ProjectJobFile::load() {
    NL_TRY(selection_, select_project(context_, directory_));
    const std::string& path = selection_.path;
    if (!io::exists(path)) {
        NL_TRY(generated_, generate_project(context_, api_, directory_, selection_));
        return {};
    }
    existing_.name = std::filesystem::path(path).filename();
    NL_TRY(existing_.text, read_text(context_, path));
    NL_TRY(generated_, regenerate_project(context_, api_, directory_, path, existing_));
    if (generated_ || given_file_flags(context_).empty()) {
        return {};
    }
    NL_TRY(const Value job, parse_draft());
    const Result<void> matches = check_file_flags(
        context_, existing_, job, tree_.text("Dockerfile"), selection_.environment
    );
    if (matches) {
        return {};
    }
    NL_TRY_VOID(merge_project(job, matches));
    // An edit may still contradict a flag.
    NL_TRY(const Value merged, parse_draft());
    const std::string dockerfile = merge_ ? merge_->dockerfile : "";
    return check_file_flags(
        context_,
        existing_,
        merged,
        dockerfile.empty() ? tree_.text("Dockerfile") : dockerfile,
        selection_.environment
    );
}

Result<void> ProjectJobFile::merge_project(Doc draft, const Result<void>& problem) {
    auto merged = merge_with_project(context_, api_, directory_, existing_, draft["ID"].text());
    if (!merged && is_temporary(merged.error())) {
        return std::unexpected(merged.error());
    }
    if (!merged || !*merged) {
        return problem;
    }
    JobFileMerge& merge = **merged;
    if (!merge.result.conflicts.empty() && !context_.on("keep-edits")) {
        const std::string conflict = describe_conflicts(existing_.name, merge.result);
        if (!problem) {
            return failure("{}", conflict);
        }
        context_.ui().warn("The job file is deployed as it is, because " + conflict);
        return {};
    }
    if (problem && merge.result.changes.empty() && merge.result.conflicts.empty()) {
        return {};
    }
    existing_.text = merge.result.text;
    const Result<Value> parsed = parse_draft();
    if (!parsed) {
        existing_.text = merge.original;
        return problem;
    }
    NL_TRY_VOID(check_no_second_writer(existing_.name, draft, *parsed, merge));
    edited_ = merge.project;
    merge_ = std::move(merge);
    return {};
}

Result<void> ProjectJobFile::load_edited_project(Doc draft) {
    if (generated_ || merge_) {
        return {};
    }
    NL_TRY(
        auto edited,
        convert_edited_project(context_, api_, directory_, existing_, draft["ID"].text())
    );
    if (edited) {
        edited_ = std::move(edited->project);
        return edited->is_current ? Result<void>() : merge_project(draft, edited->is_current);
    }
    if (const std::string flag = given_compose_flag(context_); !flag.empty()) {
        return failure(
            "-{} has no effect on {}, which deploy does not generate from a compose project: "
            "delete that file, or name a new one with -file",
            flag,
            existing_.name
        );
    }
    NL_TRY(
        const std::string kept, stored_preview_flags(context_, api_, directory_, draft["ID"].text())
    );
    const bool is_behind = !kept.empty() || !procfile_warnings(existing_, draft, tree_).empty() ||
                           (!is_image_given(context_) && !unmounted_volumes(draft).empty());
    return is_behind && !may_be_compose_job_file(existing_.text) ? merge_project(draft, {})
                                                                 : Result<void>();
}

std::optional<std::string> ProjectJobFile::preview_flags() const {
    if (project() != nullptr) {
        return project()->preview_flags;
    }
    if (generated_) {
        return generated_->preview_flags;
    }
    return merge_ ? std::optional(merge_->preview_flags) : std::nullopt;
}

Result<void> ProjectJobFile::write() const {
    if (merge_) {
        NL_TRY_VOID(write_merged_file(context_, selection_.path, *merge_));
    }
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
    if (!Doc(parsed.job)["Namespace"].text().empty()) {
        const std::string chosen =
            release::choose_target(command_facts(context_, api_, parsed.job)).namespace_;
        (*parsed.job.as_map())["Namespace"] = chosen;
        api_.use_namespace(chosen);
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
    const StringMap& images, const std::string& id, Doc registered, const ImageVolumeFacts& facts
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
    const bool may_keep =
        generated_ && is_image_given(context_) && is_one_lasting_instance(job, registered);
    std::vector<std::string> kept;
    std::vector<std::string> emptied;
    for (const std::string& volume : volumes.unmounted) {
        const std::string path = volume.substr(volume.find(':') + 1);
        if (may_keep && release::keeps_image_volume(facts, path)) {
            kept.push_back(path);
        } else {
            emptied.push_back(volume);
        }
    }
    if (!kept.empty()) {
        NL_TRY_VOID(keep_image_volumes(context_, kept, *generated_));
    }
    // Pinning an image that already runs would by itself restart the job, and empty them.
    for (const Doc task :
         emptied.empty() || !kept.empty() ? std::vector<Doc>() : tasks_of_job(registered)) {
        if (!driver_map_option(task, "labels").contains(drivers::kImageIdLabel)) {
            pins.erase(task["Config"]["image"].text());
        }
    }
    // The planner protects what a single instance has written.
    const bool is_protected = project() == nullptr && is_one_lasting_instance(job, registered);
    for (const std::string& volume : is_protected ? std::vector<std::string>() : emptied) {
        context_.ui().warn(fmt::format(
            "An image has a VOLUME at which {} mounts nothing, so each update empties it: {}. Add "
            "a "
            "volume with create = true and a volume_mount.",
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
        } else if ((project() != nullptr || (generated_ && is_image_given(context_))) &&
                   image.starts_with(model::kImageHost)) {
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

Result<void> ProjectJobFile::adopt_built_image(
    const std::string& image, Doc registered, const ImageVolumeFacts& facts
) {
    if (!generated_ || generated_->application.kind != detect::Application::Kind::Container) {
        return {};
    }
    NL_TRY(const detect::DockerfileInfo declared, inspect_image(api_, image));
    NL_TRY(const Value draft, parse_draft());
    // A new volume alone must not restart what runs.
    const bool is_running = std::ranges::any_of(tasks_of_job(registered), [&](Doc task) {
        return task["Config"]["image"].text() == image;
    });
    const auto keeps = [&](const std::string& path) {
        return !is_running && is_one_lasting_instance(draft, registered) &&
               release::keeps_image_volume(facts, path);
    };
    const detect::DockerfileInfo own =
        detect::read_dockerfile(tree_.text(dockerfile_of(context_, tree_, draft)));
    for (const std::string& path : declared.volumes) {
        const bool is_copied_to = detect::copies_files_to(own, declared, tree_, path);
        const bool is_chosen = std::ranges::contains(generated_->options.volumes, path) ||
                               std::ranges::contains(own.volumes, path) ||
                               std::ranges::contains(facts.discarded_paths, path);
        if (is_copied_to && !is_chosen && !is_running &&
            (keeps(path) || mounts_path(tasks_of_job(draft), path))) {
            return failure(
                "the Dockerfile copies files to {0}, a VOLUME of its base image, so nothing was "
                "changed.\n"
                "To keep what the application writes there, which then hides those files of later "
                "images: deploy with -volume {0}\n"
                "To start each version with the image's files there: deploy with -discard {0}",
                path
            );
        }
    }
    return adopt_image_settings(context_, declared, keeps, *generated_);
}

bool ProjectJobFile::assumes_front_page() const {
    return generated_ && !generated_->imported && generated_->options.health.empty() &&
           generated_->application.health == "/" &&
           generated_->application.kind != detect::Application::Kind::Site;
}

Result<void> ProjectJobFile::check_only_the_port() {
    return generated_ ? cli::check_only_the_port(context_, *generated_) : Result<void>();
}

Result<StringMap> ProjectJobFile::read_environment_file() const {
    const std::string name = ".env." + selection_.environment;
    const auto lookup = [this](std::string_view key) {
        return context_.env().variable(std::string(key));
    };
    NL_TRY(
        const auto entries,
        compose::read_env_file(tree_.text(name), name, lookup, [](int, std::string_view) {})
    );
    StringMap out;
    for (const compose::EnvEntry& entry : entries) {
        if (!entry.value.value_or("").empty()) {
            out[entry.name] = entry.value.value_or("");
        }
    }
    return out;
}

Result<LocalValues> ProjectJobFile::local_values(const std::string& name, Doc job, bool is_new_job)
    const {
    const release::VariableUse use = release::variable_use_of_job(job.value());
    const std::string& environment = selection_.environment;
    if (!environment.empty() && !may_be_compose_job_file(file().text)) {
        NL_TRY(StringMap items, read_environment_file());
        return LocalValues{.items = std::move(items)};
    }
    std::vector<compose::Secret> secrets;
    if (project() != nullptr) {
        secrets = project()->result.secrets;
    } else if (!has_generation_record() && use.quotes_values &&
               !context_.flags().given("preview") && !detect::compose_file_in(tree_).empty()) {
        // The env files are missing in other checkouts, which use the stored values.
        const auto converted = import_for_deploy(context_, directory_, {.name = name}, environment);
        if (converted &&
            (tree_.has(environment.empty() ? ".env" : ".env." + environment) || is_new_job)) {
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
        for (const std::string& warning :
             job.is_null() ? std::vector<std::string>() : procfile_warnings(file(), job, tree_)) {
            context_.ui().warn(warning);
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

std::vector<std::string> ProjectJobFile::unmounted_volumes(Doc job) const {
    std::vector<std::string> paths =
        detect::read_dockerfile(tree_.text(dockerfile_of(context_, tree_, job))).volumes;
    std::erase_if(paths, [&](const std::string& path) {
        return mounts_path(tasks_of_job(job), path);
    });
    return paths;
}

void ProjectJobFile::warn_of_unmounted_volumes(Doc job) const {
    const std::string dockerfile = dockerfile_of(context_, tree_, job);
    const detect::DockerfileInfo facts = detect::read_dockerfile(tree_.text(dockerfile));
    std::vector<std::string> paths = unmounted_volumes(job);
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
