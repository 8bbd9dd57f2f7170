#include "cli/deploy/deploy.h"

#include "base/strings.h"
#include "cli/deploy/address.h"
#include "cli/deploy/databases.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/file_flags.h"
#include "cli/deploy/generation.h"
#include "cli/deploy/image_tags.h"
#include "cli/deploy/imported_values.h"
#include "cli/deploy/job_adjustments.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/preview.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_mounts.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/release_facts.h"
#include "cli/deploy/rollout.h"
#include "cli/deploy/run_once.h"
#include "cli/deploy/secrets.h"
#include "cli/deploy/takeover.h"
#include "cli/deploy/version_submitter.h"
#include "cli/deploy/volume_files.h"
#include "cli/text_file.h"
#include "detect/application.h"
#include "detect/dockerfile.h"
#include "detect/generated_file.h"
#include "detect/label.h"
#include "drivers/engine/options/create.h"
#include "io/files.h"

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
    NL_TRY(std::vector<std::string> names, io::list_directory(directory));
    std::erase_if(names, [&](const std::string& name) {
        return !name.ends_with(kJobFileSuffix) ||
               is_database_job_file(io::read_user_text(directory + "/" + name).value_or(""));
    });
    if (names.size() > 1) {
        return failure(
            "the directory has several job files ({}): choose one with -file",
            fmt::join(names, ", ")
        );
    }
    return names.empty() ? "" : directory + "/" + names.front();
}

std::string downtime_reason(Doc job) {
    for (const Value& group : job["TaskGroups"].list()) {
        for (const Value& task : Doc(group)["Tasks"].list()) {
            if (const Doc mount = Doc(task)["VolumeMounts"].at(0); !mount.is_null()) {
                return fmt::format(
                    "{} stores data in the volume {}",
                    Doc(task)["Name"].text(),
                    Doc(group)["Volumes"][mount["Volume"].text()]["Source"].text()
                );
            }
            for (const Value& mount : Doc(task)["Config"]["mount"].list()) {
                if (Doc(mount)["type"].text() == "volume" && !Doc(mount)["source"].text().empty()) {
                    return fmt::format(
                        "{} stores data in the volume {}",
                        Doc(task)["Name"].text(),
                        Doc(mount)["source"].text()
                    );
                }
            }
        }
        if (const Doc port = Doc(group)["Networks"].at(0)["ReservedPorts"].at(0); !port.is_null()) {
            return fmt::format(
                "{} uses the static port {}", job["ID"].text(), port["Value"].integer()
            );
        }
    }
    return "";
}

bool has_image_artifact(Doc job) {
    return std::ranges::any_of(tasks_of_job(job), [](Doc task) {
        return std::ranges::any_of(task["Artifacts"].list(), [](Doc artifact) {
            return artifact["GetterSource"].text().starts_with(api::kImageSource);
        });
    });
}

std::string first_check_type(Doc job) {
    const std::vector<Doc> services = services_of_job(job);
    return services.empty() ? "" : services.front()["Checks"].at(0)["Type"].text();
}

class Deploy {
public:
    Deploy(Context& context, Api& api, std::string directory)
        : context_(context),
          api_(api),
          directory_(std::move(directory)),
          tree_(source_tree_of(directory_)) {}

    Result<int> run() {
        NL_TRY(const std::string path, find_job_file(context_, directory_));
        if (io::exists(path)) {
            file_.name = std::filesystem::path(path).filename();
            NL_TRY(file_.text, read_text(context_, path));
            NL_TRY(generated_, regenerate_project(context_, api_, directory_, path, file_));
        } else {
            NL_TRY(generated_, generate_project(context_, api_, directory_, path));
        }
        if (generated_) {
            file_ = generated_->file;
        } else {
            NL_TRY_VOID(check_flags());
        }
        if (context_.on("output")) {
            print_notes(Doc());
            context_.ui().raw(file_.text);
            return 0;
        }
        const StringMap placeholders = image_placeholders(file_);
        NL_TRY(const Value draft, read_job_file(placeholders));
        name_ = Doc(draft)["ID"].text();
        NL_TRY(id_, job_id());
        NL_TRY(before_, api_.find({"job", id_}));
        if (is_preview() && !before_.is_null() &&
            Doc(before_)["Meta"][kPreviewOf].text() != name_) {
            return failure(
                "job {} already exists and is not a preview of this job: choose another name with "
                "-preview=NAME",
                id_
            );
        }
        if (generated_ && !before_.is_null()) {
            NL_TRY(const bool was_healthy, has_been_healthy());
            running_check_ = was_healthy ? first_check_type(before_) : "";
        }
        if (stops_preview()) {
            return stop_preview();
        }
        if (!is_preview() && !context_.on("replace")) {
            NL_TRY_VOID(check_same_project(api_, before_, draft, file_.text, is_new_file()));
        }
        if (!generated_) {
            NL_TRY_VOID(convert_for_existing_file());
        }
        NL_TRY(const Value planned, as_deployed(draft));
        NL_TRY_VOID(check_hosts_are_free(api_, planned));
        NL_TRY_VOID(check_service_names_are_free(api_, planned, before_));
        if (generated_) {
            NL_TRY_VOID(write_project(context_, directory_, *generated_));
        } else {
            NL_TRY_VOID(update_dockerfile(context_, directory_, file_));
        }
        print_notes(draft);
        NL_TRY_VOID(check_mounts_outlive_push(context_, directory_, planned));
        VersionSubmitter submitter(
            context_, api_, file_, id_, before_, project() != nullptr ? &project()->result : nullptr
        );
        auto deployed = deploy(draft, placeholders, submitter);
        const bool may_continue =
            !deployed && is_temporary(deployed.error()) && submitter.may_be_registered();
        const bool is_waiting = !deployed && submitter.is_registered() &&
                                deployed.error().code == ErrorCode::ResourceExhausted;
        const bool has_failed =
            !deployed && !is_waiting && !submitter.is_released() && !may_continue;
        if (has_failed && !before_.is_null()) {
            undo_value_import(context_, api_, id_, values_);
        } else if (submitter.is_registered() && project() != nullptr && !is_preview()) {
            store_project_inputs(context_, api_, *project());
        }
        if (deployed) {
            return 0;
        }
        submitter.warn_of_changed_services();
        context_.ui().error(
            deployed.error().message +
            (may_continue ? ". The deployment may still succeed. More: nomad-lite job status " + id_
                          : submitter.running_version_note())
        );
        return is_waiting ? 2 : 1;
    }

private:
    bool is_new_file() const { return generated_ && generated_->is_new; }
    bool has_changed_files() const { return generated_ && generated_->is_changed; }
    bool is_preview() const { return context_.flags().given("preview"); }
    bool stops_preview() const {
        return is_preview() && context_.flags().duration("ttl") <= Duration{};
    }

    /// Returns the compose project as it is now; null if there is none, or it was not converted.
    const ComposeProject* project() const {
        const std::optional<ComposeProject>& found = generated_ ? generated_->imported : edited_;
        return found ? &*found : nullptr;
    }

    // ---- the job file

    Result<void> convert_for_existing_file() {
        NL_TRY(edited_, convert_edited_project(context_, api_, directory_, file_, name_));
        if (const std::string flag = given_compose_flag(context_); !edited_ && !flag.empty()) {
            return failure(
                "-{} has no effect on {}, which deploy does not generate from a compose project: "
                "delete that file, or name a new one with -file",
                flag,
                file_.name
            );
        }
        return {};
    }

    Result<void> check_flags() {
        if (given_file_flags(context_).empty()) {
            return {};
        }
        NL_TRY(const Value job, read_job_file(image_placeholders(file_)));
        return check_file_flags(context_, file_, job, tree_.text("Dockerfile"));
    }

    /// Compose's ports listen on every address, so a local proxy would lose the service.
    void warn_of_fixed_ports(Doc job) const {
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

    /// `job` is null if the file has not been parsed.
    void print_notes(Doc job) const {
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
                warn_of_procfile_changes(context_, file_, job, tree_);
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

    /// Parses the job file, and directs later API calls to the job's namespace and region.
    Result<Value> read_job_file(const StringMap& images) {
        const ScopedWorkingDirectory working(directory_);
        NL_TRY_OR(
            ParsedJob parsed,
            context_.env().parse_job(
                {.source = file_.text,
                 .filename = file_.name,
                 .variable_flags = {images.begin(), images.end()}}
            ),
            "cannot parse {}",
            file_.name
        );
        if (const std::string own = Doc(parsed.job)["Namespace"].text(); !own.empty()) {
            api_.use_namespace(own);
        }
        if (const std::string own = Doc(parsed.job)["Region"].text(); !own.empty()) {
            api_.use_region(own);
        }
        return std::move(parsed.job);
    }

    // ---- the job

    Result<std::string> job_id() const {
        if (!is_preview()) {
            return name_;
        }
        std::string branch = context_.text("preview");
        if (branch.empty()) {
            branch = git_output(directory_, {"symbolic-ref", "--short", "HEAD"});
        }
        if (detect::as_label(branch).empty()) {
            return failure(
                "cannot name the preview because there is no current git branch; use -preview=NAME"
            );
        }
        return preview_id(name_, branch);
    }

    /// Returns true if a version of the job runs, or one that was stopped had become healthy.
    Result<bool> has_been_healthy() {
        NL_TRY(const auto running, running_version(api_, id_));
        return running || is_new_file() ? running.has_value() : has_stable_version(api_, id_);
    }

    Result<int> stop_preview() {
        if (!before_.is_null()) {
            NL_TRY_VOID_OR(api_.remove({"job", id_}), "failed to stop the preview {}", id_);
            NL_TRY_VOID(stop_preview_databases(api_, before_));
        }
        print_progress(
            context_,
            before_.is_null() ? fmt::format("There is no preview {}.", id_)
                              : fmt::format("Stopped the preview {}.", id_)
        );
        return 0;
    }

    Result<StringMap> images_for(Doc draft, StringMap placeholders) {
        // Skip image variables that already have a user-supplied value.
        std::erase_if(placeholders, [&](const auto& entry) {
            StringMap others = image_placeholders(file_);
            others.erase(entry.first);
            const bool is_built =
                entry.first == "image"
                    ? !dockerfile_of(context_, tree_, draft).empty() || is_image_given(context_)
                    : project() != nullptr || !detect::compose_file_in(tree_).empty();
            return !is_built && !has_image_artifact(draft) && read_job_file(others).has_value();
        });
        if (is_image_given(context_) && placeholders.size() != 1) {
            return failure(
                "-{} requires exactly one image variable in the job file, but {} has {}",
                context_.flags().given("image") ? "image" : "local-image",
                file_.name,
                placeholders.empty() ? "none" : "several"
            );
        }
        if (context_.flags().given("image")) {
            return StringMap{{placeholders.begin()->first, context_.text("image")}};
        }
        if (!context_.on("no-build")) {
            const compose::Import* converted = project() != nullptr ? &project()->result : nullptr;
            return make_images(context_, api_, directory_, id_, draft, placeholders, converted);
        }
        NL_TRY(const Value running, before_.is_null() ? api_.find({"job", name_}) : before_);
        return running_images(running, draft, placeholders);
    }

    /// Converts the job to a preview if -preview is set.
    Result<Value> as_deployed(Value job) {
        if (!is_preview()) {
            return job;
        }
        NL_TRY(const std::string domain, publishing_domain(api_));
        return preview_job(std::move(job), id_, domain, context_.flags().duration("ttl"));
    }

    /// Returns the values of the compose project's env files and secrets that the job file reads.
    Result<LocalValues> local_values() const {
        std::vector<compose::Secret> secrets;
        if (project() != nullptr) {
            secrets = project()->result.secrets;
        } else if (!detect::read_generation_record(file_.text) &&
                   file_.text.contains(".Value | toJSON") &&
                   !detect::compose_file_in(tree_).empty()) {
            // The env files are missing in other checkouts, which use the stored values.
            const auto converted = import_for_deploy(context_, directory_, {.name = name_});
            if (converted && (tree_.has(".env") || before_.is_null())) {
                secrets = converted->secrets;
            }
        }
        std::set<std::string> declared;
        for (const compose::Secret& secret : secrets) {
            declared.insert(secret.item);
        }
        std::erase_if(secrets, [&](const compose::Secret& secret) {
            return is_preview() && !secret.is_environment;
        });
        NL_TRY(StringMap items, read_local_values(directory_, secrets, file_.text));
        for (const compose::Secret& secret : secrets) {
            if (!before_.is_null() || !generated_ || secret.file.empty() ||
                items.contains(secret.item)) {
                continue;
            }
            NL_TRY(const StringMap stored, or_empty_if_rejected(read_job_secrets(api_, id_)));
            if (!stored.contains(secret.item)) {
                return failure(
                    "the file {} of the secret {} does not exist", secret.file, secret.item
                );
            }
        }
        return LocalValues{std::move(items), std::move(declared)};
    }

    /// Adds generated secrets and the compose project's values to the job's variable.
    Result<void> store_secrets(Doc job) {
        NL_TRY(const LocalValues local, local_values());
        StringMap generated;
        for (const std::string& name :
             comma_list(job["Meta"][detect::kGeneratedSecretsMeta].text())) {
            generated[name] = generate_secret();
        }
        if (!generated.empty()) {
            NL_TRY_VOID(add_job_secrets(context_, api_, id_, generated));
        }
        if (!local.items.empty()) {
            NL_TRY(values_, import_values(context_, api_, id_, local, before_.is_null()));
        }
        return {};
    }

    /// A token that may only submit jobs can deploy once the secrets exist.
    Result<void> store_secrets_if_allowed(Doc job) {
        auto stored = store_secrets(job);
        if (stored || before_.is_null() || is_new_file() ||
            stored.error().code != ErrorCode::PermissionDenied) {
            return stored;
        }
        if (project() != nullptr) {
            context_.ui().warn(fmt::format(
                "This token cannot read nomad/jobs/{}, so the stored values stay as they are.", id_
            ));
        }
        return {};
    }

    /// Provides everything that the new version needs before it is registered.
    Result<void> prepare(Doc job) {
        NL_TRY_VOID(start_databases(context_, api_, directory_, name_, job));
        if (job["Meta"][detect::kReleaseMeta].text().empty()) {
            return {};
        }
        // The plan also rejects an invalid job before the release command changes any data.
        NL_TRY_OR(
            const Value plan,
            api_.put({"job", id_, "plan"}, {}, Value::Map{{"Job", job.value()}, {"Diff", true}}),
            "cannot deploy the job in {}",
            file_.name
        );
        NL_TRY(const auto running, running_version(api_, id_));
        const bool is_current = Doc(plan)["Diff"]["Type"].text() == "None" && running;
        return is_current ? Result<void>() : run_release_command(context_, api_, job);
    }

    /// Resolves the tags of a generated job, and adds what its images declare to the job file.
    Result<void> complete_job_file(const StringMap& images) {
        if (!detect::read_generation_record(file_.text)) {
            return {};
        }
        StringMap variables = images;
        variables.merge(image_placeholders(file_));
        NL_TRY(const Value job, read_job_file(variables));
        NL_TRY(resolved_, resolve_images(context_, api_, id_, job, before_));
        ImageVolumes volumes;
        for (const Doc task : tasks_of_job(job)) {
            const std::string image = task["Config"]["image"].text();
            std::optional<std::vector<std::string>> paths;
            if (resolved_.contains(image)) {
                paths = resolved_.at(image).volumes;
            } else if (project() != nullptr && image.starts_with(api::kImageHost)) {
                NL_TRY(const detect::DockerfileInfo declared, inspect_image(api_, image));
                paths = declared.volumes;
            }
            if (!paths) {
                continue;
            }
            const std::string service = service_of_task(task["Name"].text());
            volumes.declared[service] = *paths;
            for (const std::string& path : *paths) {
                if (!mounts_path({task}, path)) {
                    volumes.unmounted.push_back(service + ":" + path);
                }
            }
        }
        if (generated_ && project() != nullptr) {
            NL_TRY_VOID(complete_project(context_, api_, directory_, volumes, *generated_));
            file_ = generated_->file;
            return {};
        }
        // Pinning an image that already runs would by itself restart the job, and empty them.
        for (const Doc task :
             volumes.unmounted.empty() ? std::vector<Doc>() : tasks_of_job(before_)) {
            if (!driver_map_option(task, "labels").contains(drivers::kImageIdLabel)) {
                resolved_.erase(task["Config"]["image"].text());
            }
        }
        for (const std::string& volume : volumes.unmounted) {
            context_.ui().warn(fmt::format(
                "An image has a VOLUME at which {} mounts nothing, so each update empties it: {}. "
                "Add a volume with create = true and a volume_mount.",
                file_.name,
                volume
            ));
        }
        return {};
    }

    /// The replicas of a service are the tasks SERVICE-1, SERVICE-2 and so on.
    std::string service_of_task(const std::string& task) const {
        const bool is_replica =
            project() != nullptr && !project()->result.service_names.contains(task);
        return is_replica ? task.substr(0, task.rfind('-')) : task;
    }

    /// Checks that nothing else uses the job's data, and uploads the directories that populate it.
    Result<StringMap> prepare_volumes(const StringMap& directories) {
        NL_TRY(Value draft, read_job_file(image_placeholders(file_)));
        NL_TRY(const Value job, as_deployed(std::move(draft)));
        StringMap copied;
        for (const auto& [path, use] : populated_directories(job)) {
            copied[use.volume] = path;
        }
        if (!is_preview() && (project() != nullptr || !downtime_reason(job).empty())) {
            NL_TRY_VOID(check_takeover(context_, api_, directory_, job, copied));
        }
        return pack_volume_files(context_, api_, directory_, job, before_, directories);
    }

    /// Every refusal comes from here or earlier, while no value, volume or job has changed.
    Result<release::Plan> plan_project(Value job) {
        if (project() == nullptr || Doc(job)["Type"].text_or("service") != "service") {
            return release::Plan();
        }
        NL_TRY(const LocalValues local, or_empty_if_rejected(local_values()));
        if (!local.items.empty()) {
            NL_TRY(const StringMap stored, or_empty_if_rejected(read_job_secrets(api_, id_)));
            NL_TRY(const auto values, release::plan_values(id_, stored, local, before_.is_null()));
            mark_changed_values(job, {values}, before_);
        } else {
            mark_changed_values(job, {}, before_);
        }
        const ReleaseCandidate candidate{*project(), job, before_, !generated_};
        NL_TRY(const auto facts, gather_release_facts(api_, candidate, context_.env().now()));
        NL_TRY(release::Plan plan, release::plan_release(facts));
        if (plan.is_new_version) {
            NL_TRY(const auto room, gather_room_facts(api_, candidate, plan.adjustments));
            release::fit_release(room, plan);
        }
        return plan;
    }

    void warn_of_moved_ports(const StringMap& preferred) {
        if (preferred.empty()) {
            return;
        }
        for (const auto& [group, node] : for_display(nodes_of_groups(api_, id_))) {
            if (preferred.contains(group) && preferred.at(group) != node) {
                context_.ui().warn(fmt::format(
                    "The fixed ports of {} are on node {}, and not on {}.",
                    group,
                    node,
                    preferred.at(group)
                ));
            }
        }
    }

    Result<void> deploy(Doc draft, StringMap placeholders, VersionSubmitter& submitter) {
        const StringMap directories = take_directory_variables(draft, placeholders);
        // The slow steps come first, so that the user stops a running project only after them.
        NL_TRY(StringMap images, images_for(draft, placeholders));
        NL_TRY_VOID(complete_job_file(images));
        NL_TRY(StringMap files, prepare_volumes(directories));
        images.merge(files);
        const bool is_built = !context_.flags().given("image") && !context_.on("no-build");
        if (generated_ && is_built &&
            generated_->application.kind == detect::Application::Kind::Container &&
            images.contains("image")) {
            NL_TRY(const detect::DockerfileInfo declared, inspect_image(api_, images.at("image")));
            NL_TRY_VOID(adopt_image_settings(context_, declared, *generated_));
            file_ = generated_->file;
        }
        if (running_check_ == "tcp" && is_health_assumed()) {
            NL_TRY_VOID(check_only_the_port(context_, *generated_));
            file_ = generated_->file;
        }
        const std::string commit = is_built ? current_commit(context_, directory_) : "";
        NL_TRY(Value job, job_with_images(images, commit));
        if (const std::string why = downtime_reason(job); has_changed_files() && !why.empty()) {
            print_progress(
                context_,
                fmt::format(
                    "{}, so each update{} stops the old version first and causes a short downtime.",
                    why,
                    Doc(job)["TaskGroups"].list().size() > 1 && project() != nullptr
                        ? " of that service"
                        : ""
                )
            );
        }
        if (images.contains("image") && !is_image_given(context_)) {
            warn_of_unmounted_volumes(job);
        }
        NL_TRY(job, as_deployed(std::move(job)));
        NL_TRY(const release::Plan plan, plan_project(job));
        for (const std::string& note : plan.notes) {
            print_progress(context_, note);
        }
        job = with_adjustments(std::move(job), plan.adjustments);
        NL_TRY_VOID(store_secrets_if_allowed(job));
        mark_changed_values(job, values_, before_);
        NL_TRY_VOID(prepare(job));
        auto released = submitter.submit(std::move(job), images);
        if (released && plan.is_new_version && !before_.is_null()) {
            warn_of_moved_ports(plan.adjustments.preferred_nodes);
        }
        if (released || !submitter.is_registered() ||
            released.error().code != ErrorCode::Unimplemented || !is_health_assumed()) {
            return released;
        }
        // An open port is too little evidence that such an application works.
        if (const std::string& warning = generated_->application.service_warning;
            !warning.empty()) {
            return failure(
                "the application has no public page at / that would show that it works. {} If it "
                "works without that server, name one of its pages with -health PATH",
                warning
            );
        }
        NL_TRY_VOID(check_only_the_port(context_, *generated_));
        file_ = generated_->file;
        NL_TRY(job, job_with_images(images, commit));
        NL_TRY(job, as_deployed(std::move(job)));
        return submitter.submit(std::move(job), images);
    }

    Result<Value> job_with_images(const StringMap& images, const std::string& commit) {
        NL_TRY(Value job, read_job_file(images));
        label_with_commit(job, images, commit, before_);
        pin_images(job, resolved_);
        if (detect::read_generation_record(file_.text)) {
            NL_TRY_VOID(keep_scaled_counts(api_, job, before_));
        }
        return job;
    }

    /// Returns true if this command chose to check "/" of a new application. For one that already
    /// runs, a missing page more likely means a broken version, and so it does for a later preview.
    bool is_health_assumed() const {
        return generated_ && !generated_->imported && generated_->options.health.empty() &&
               generated_->application.health == "/" &&
               generated_->application.kind != detect::Application::Kind::Site &&
               running_check_ != "http" && (is_new_file() || !is_preview());
    }

    /// The job file may be older than the Dockerfile's VOLUME.
    void warn_of_unmounted_volumes(Doc job) const {
        const std::string dockerfile = dockerfile_of(context_, tree_, job);
        const detect::DockerfileInfo facts = detect::read_dockerfile(tree_.text(dockerfile));
        std::vector<std::string> paths = facts.volumes;
        std::erase_if(paths, [&](const std::string& path) {
            return mounts_path(tasks_of_job(job), path);
        });
        if (has_changed_files()) {
            paths.insert(
                paths.end(), facts.unresolved_volumes.begin(), facts.unresolved_volumes.end()
            );
        }
        for (const std::string& path : paths) {
            context_.ui().warn(fmt::format(
                "{0} has VOLUME {1}, but {2} mounts nothing there, so each version starts with an "
                "empty {1}. Add a volume with create = true and a volume_mount to {2}.",
                dockerfile,
                path,
                file_.name
            ));
        }
    }

    Context& context_;
    Api& api_;
    const std::string directory_;
    const detect::SourceTree tree_;
    JobFile file_;
    /// Set if the directory had no job file, or one that the user has not edited.
    std::optional<GeneratedProject> generated_;
    /// The compose project from which an edited job file was generated.
    std::optional<ComposeProject> edited_;
    Map<ResolvedImage> resolved_;
    ValueImport values_;
    /// The job's name in the file, and the registered ID. They differ for a preview.
    std::string name_;
    std::string id_;
    /// The job before this deployment; null if it is new.
    Value before_;
    /// The type of the check of the running version, if the job file was generated again.
    std::string running_check_;
};

}  // namespace

Result<int> deploy_directory(Context& context, Api& api, const std::string& directory) {
    return Deploy(context, api, directory).run();
}

}  // namespace nl::cli
