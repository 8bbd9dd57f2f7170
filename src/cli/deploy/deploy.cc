#include "cli/deploy/deploy.h"

#include "base/strings.h"
#include "cli/deploy/address.h"
#include "cli/deploy/data_facts.h"
#include "cli/deploy/databases.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/inventory.h"
#include "cli/deploy/job_adjustments.h"
#include "cli/deploy/job_identity.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/preview.h"
#include "cli/deploy/preview_flags.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_job_file.h"
#include "cli/deploy/project_mounts.h"
#include "cli/deploy/project_record.h"
#include "cli/deploy/promotion.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/release_facts.h"
#include "cli/deploy/rollout.h"
#include "cli/deploy/run_once.h"
#include "cli/deploy/secrets.h"
#include "cli/deploy/service_additions.h"
#include "cli/deploy/takeover.h"
#include "cli/deploy/version_submitter.h"
#include "cli/deploy/volume_files.h"
#include "detect/application.h"
#include "release/carried_over.h"
#include "release/deployment.h"
#include "release/job_outline.h"
#include "release/job_parts.h"
#include "release/version_values.h"

#include <algorithm>

namespace nl::cli {
namespace {

bool has_image_artifact(Doc job) {
    return std::ranges::any_of(tasks_of_job(job), [](Doc task) {
        return std::ranges::any_of(task["Artifacts"].list(), [](Doc artifact) {
            return artifact["GetterSource"].text().starts_with(api::kImageSource);
        });
    });
}

/// What the job file needs to become a job.
struct VersionInputs {
    /// The values of its variables: uploaded images and directories.
    StringMap images{};
    ImagePins pins{};
    /// The commit from which the images were built; empty if there is none.
    std::string commit{};
    /// The record of each built image's arguments, if an environment or -from needs it.
    StringMap build_arguments{};
    /// The tasks that use the images of `images`, apart from those of directories.
    std::set<std::string> built_tasks{};
    /// The task that mounts each directory that is copied into a volume.
    StringMap directories{};
};

struct PlannedVersion {
    /// Includes the plan's adjustments.
    Value job{};
    release::DeploymentPlan plan{};
};

/// Checks the job's identity, gathers its inputs, plans the version and applies the plan. Only the
/// last step changes values, volumes or jobs.
class Deploy {
public:
    Deploy(Context& context, Api& api, const std::string& directory)
        : context_(context), api_(api), directory_(directory), source_(context, api, directory) {}

    Result<int> run() {
        NL_TRY_VOID(source_.load());
        if (context_.on("output")) {
            source_.print_notes(Doc());
            context_.ui().raw(source_.file().text);
            return 0;
        }
        NL_TRY(Value draft, source_.parse_draft());
        NL_TRY_VOID(job_.find_registered_job(draft));
        NL_TRY_VOID(job_.check_target(draft));
        if (stops_preview()) {
            return job_.stop_preview();
        }
        if (!is_preview() && !context_.on("replace")) {
            NL_TRY_VOID(check_same_project(
                api_, job_.before(), draft, source_.file().text, source_.is_new_file()
            ));
            NL_TRY_VOID(check_no_web_edit(api_, job_.before(), source_.file().text));
        }
        NL_TRY_VOID(source_.load_edited_project(draft));
        NL_TRY(draft, source_.parse_draft());
        NL_TRY(const Value planned, job_.as_deployed(draft));
        NL_TRY_VOID(job_.check_environment());
        NL_TRY_VOID(gather_request(draft));
        NL_TRY(const model::Job typed, typed_version(planned));
        NL_TRY_VOID(release::check_request(typed, record_, request_));
        if (context_.flags().given("from")) {
            NL_TRY(
                promoted_, find_promoted_version(context_, api_, job_.project_name(), job_.id())
            );
        }
        NL_TRY_VOID(check_hosts_are_free(api_, planned));
        NL_TRY_VOID(check_service_names_are_free(api_, planned, job_.before()));
        NL_TRY_VOID(is_dry_run() ? Result<void>() : source_.write());
        if (const auto flags = source_.preview_flags(); flags && is_preview() && !is_dry_run()) {
            store_preview_flags(api_, job_.id(), *flags);
        }
        source_.print_notes(draft);
        NL_TRY_VOID(check_mounts_outlive_push(context_, directory_, planned));
        if (is_dry_run()) {
            return print_plan(draft);
        }
        const compose::Import* converted = project() != nullptr ? &project()->result : nullptr;
        VersionSubmitter submitter(
            context_, api_, source_.file(), job_.id(), job_.before(), converted
        );
        return finish(deploy(draft, submitter), submitter);
    }

private:
    bool is_preview() const { return job_.is_preview(); }
    bool is_dry_run() const { return context_.on("dry-run"); }
    bool stops_preview() const {
        return is_preview() && context_.flags().duration("ttl") <= Duration{};
    }
    const ComposeProject* project() const { return source_.project(); }
    const std::string& environment() const { return source_.selection().environment; }
    ImageSources image_sources(Doc draft) const {
        return {
            directory_,
            draft,
            project() != nullptr ? &project()->result : nullptr,
            environment(),
            job_.before()
        };
    }

    Result<model::Job> typed_version(const Value& job) const {
        NL_TRY_OR(
            model::Job typed, typed_job(job), "cannot deploy the job in {}", source_.file().name
        );
        return typed;
    }

    void print_notes(const release::DeploymentPlan& plan) const {
        if (!plan.downtime_note.empty() &&
            (is_dry_run() ? plan.outcome == release::DeploymentPlan::Outcome::UpdatesWithDowntime
                          : source_.has_changed_files())) {
            print_progress(context_, plan.downtime_note);
        }
        for (const std::string& note : plan.notes) {
            print_progress(context_, note);
        }
        for (const std::string& warning : plan.warnings) {
            context_.ui().warn(warning);
        }
    }

    Result<int> print_plan(Doc draft) {
        NL_TRY(const VersionInputs inputs, gather_inputs(draft));
        NL_TRY(const PlannedVersion version, plan_version(inputs));
        print_notes(version.plan);
        for (const release::Step& step : version.plan.steps) {
            context_.line("{}", step.sentence);
        }
        context_.line("{}", version.plan.summary);
        return 0;
    }

    Result<void> deploy(Doc draft, VersionSubmitter& submitter) {
        NL_TRY(const VersionInputs inputs, gather_inputs(draft));
        NL_TRY(PlannedVersion version, plan_version(inputs));
        const auto released = apply(std::move(version), inputs, submitter);
        if (submitter.is_registered() && !inputs.pins.empty()) {
            update_needed_images();
        }
        const bool lacks_front_page = submitter.outcome() == RolloutOutcome::Kind::MissingPage;
        return lacks_front_page && is_health_assumed() ? submit_with_port_check(inputs, submitter)
                                                       : released;
    }

    /// Lets the nodes free the images of older versions when their disks are low.
    void update_needed_images() {
        if (const auto sent = ask_engines(api_, job_.id(), {{"UpdateNeededImages", true}}); !sent) {
            context_.ui().warn(
                "Older images stay until the next deployment: " + sent.error().message
            );
        }
    }

    /// Returns false if the previous version would read the new values from the variable, because
    /// it has no value set, or may be older than the `var set` whose value they replace.
    bool keeps_own_values() const {
        const auto is_from_user = [this](const std::string& name) {
            return release::has_user_value(values_.before, name);
        };
        return has_value_set(job_.before()) && std::ranges::none_of(values_.replaced, is_from_user);
    }

    /// Keeps or undoes the imported values, and returns the exit code.
    int finish(const Result<void>& deployed, VersionSubmitter& submitter) {
        const bool may_continue =
            !deployed && is_temporary(deployed.error()) && submitter.may_be_registered();
        const bool is_waiting = submitter.outcome() == RolloutOutcome::Kind::Unplaced;
        const bool has_failed =
            !deployed && !is_waiting && !submitter.is_released() && !may_continue;
        if (has_failed && !job_.before().is_null()) {
            undo_value_import(context_, api_, job_.id(), values_);
        } else if (submitter.is_registered() && project() != nullptr && !is_preview()) {
            store_project_inputs(context_, api_, *project());
        }
        if (deployed) {
            if (values_.is_staged && (!context_.on("detach") || keeps_own_values())) {
                settle_values(api_, job_.id());
            }
            return 0;
        }
        submitter.warn_of_changed_services();
        context_.ui().error(
            deployed.error().message +
            (may_continue
                 ? ". The deployment may still succeed. More: nomad-lite job status " + job_.id()
                 : submitter.running_version_note())
        );
        return is_waiting ? 2 : 1;
    }

    // ---- the request

    Result<void> gather_request(Doc draft) {
        NL_TRY(record_, read_project(api_, job_.project_name()));
        request_ = {
            .environment = environment(),
            .is_preview = is_preview(),
            .is_generated = source_.has_generation_record(),
            .has_transient_sqlite = source_.generated() != nullptr &&
                                    source_.generated()->application.has_transient_sqlite,
            .asks_to_start_first = context_.on("start-first")
        };
        for (const std::string& path : context_.flags().list("discard")) {
            request_.discarded_paths.push_back(strings::clean_path(path));
            if (mounts_path(tasks_of_job(draft), request_.discarded_paths.back())) {
                return failure(
                    "-discard has no effect on {}, because {} has a mount there: remove that first",
                    path,
                    source_.file().name
                );
            }
        }
        if (environment().empty()) {
            return {};
        }
        NL_TRY(const Value registered, api_.find_if_allowed({"job", job_.project_name()}));
        NL_TRY(const auto production, typed_registered_job(registered));
        request_.production = {
            production.value_or(model::Job()), for_display(typed_job(production_draft()))
        };
        return {};
    }

    /// Returns null if production has no job file that can be parsed.
    Value production_draft() const {
        const JobFile file{
            "production", source_tree_of("").text(source_.selection().production_path)
        };
        const StringMap images = image_placeholders(file);
        const ScopedWorkingDirectory working(directory_);
        const auto parsed = context_.env().parse_job(
            {.source = file.text,
             .filename = file.name,
             .variable_flags = {images.begin(), images.end()}}
        );
        return parsed ? parsed->job : Value();
    }

    // ---- gathering

    Result<VersionInputs> gather_inputs(Doc draft) {
        StringMap placeholders = image_placeholders(source_.file());
        const StringMap directories = take_directory_variables(draft, placeholders);
        VersionInputs out;
        // The slow steps come first, so that the user stops a running project only after them.
        NL_TRY(out.images, images_for(draft, placeholders));
        std::erase_if(placeholders, [&](const auto& entry) {
            return !out.images.contains(entry.first);
        });
        out.built_tasks = tasks_using_images(draft, placeholders);
        for (const auto& [path, use] : populated_directories(draft)) {
            out.directories[path] = use.task;
        }
        if (job_.registered() != nullptr && request_.is_generated && project() == nullptr &&
            !is_preview()) {
            NL_TRY(written_volumes_, find_written_image_volumes(api_, *job_.registered()));
        }
        const ImageVolumeFacts volumes{
            written_volumes_, release::discarded_paths(record_, request_)
        };
        const bool is_built = !context_.flags().given("image") && !reuses_images(context_);
        if (!promoted_.is_null() || (is_built && !environment().empty())) {
            for (const auto& [variable, image] : out.images) {
                NL_TRY(
                    out.build_arguments[image],
                    build_arguments_of(context_, image_sources(draft), variable)
                );
            }
        }
        NL_TRY(out.pins, source_.complete(out.images, job_.id(), job_.before(), volumes));
        NL_TRY(StringMap files, prepare_volumes(directories));
        out.images.merge(files);
        if (is_built && out.images.contains("image")) {
            NL_TRY_VOID(source_.adopt_built_image(out.images.at("image"), job_.before(), volumes));
        }
        if (job_.running_check() == "tcp" && is_health_assumed()) {
            NL_TRY_VOID(source_.check_only_the_port());
        }
        out.commit = is_built ? current_commit(context_, directory_) : "";
        return out;
    }

    Result<StringMap> images_for(Doc draft, StringMap placeholders) {
        // Skip image variables that already have a user-supplied value.
        std::erase_if(placeholders, [&](const auto& entry) {
            StringMap others = image_placeholders(source_.file());
            others.erase(entry.first);
            const bool is_built =
                entry.first == "image"
                    ? !dockerfile_of(context_, source_.tree(), draft).empty() ||
                          is_image_given(context_)
                    : project() != nullptr || !detect::compose_file_in(source_.tree()).empty();
            return !is_built && !has_image_artifact(draft) && source_.parse(others).has_value();
        });
        if (is_image_given(context_) && placeholders.size() != 1) {
            return failure(
                "-{} requires exactly one image variable in the job file, but {} has {}",
                context_.flags().given("image") ? "image" : "local-image",
                source_.file().name,
                placeholders.empty() ? "none" : "several"
            );
        }
        if (context_.flags().given("image")) {
            return StringMap{{placeholders.begin()->first, context_.text("image")}};
        }
        if (!promoted_.is_null()) {
            return running_images(promoted_, draft, placeholders, "-from");
        }
        if (is_dry_run() && !context_.on("no-build")) {
            // The plan then shows what changes apart from the images.
            for (auto& [variable, image] : placeholders) {
                const auto running = running_images(job_.before(), draft, {{variable, image}}, "");
                image = running && running->contains(variable) ? running->at(variable) : image;
            }
            return placeholders;
        }
        if (!context_.on("no-build")) {
            return make_images(context_, api_, image_sources(draft), job_.id(), placeholders);
        }
        NL_TRY(
            const Value running,
            job_.before().is_null() ? api_.find({"job", job_.name()}) : job_.before()
        );
        return running_images(running, draft, placeholders, "-no-build");
    }

    /// Checks that nothing else uses the job's data, and uploads the directories that populate it.
    Result<StringMap> prepare_volumes(const StringMap& directories) {
        NL_TRY(Value draft, source_.parse_draft());
        NL_TRY(const Value job, job_.as_deployed(std::move(draft)));
        StringMap copied;
        for (const auto& [path, use] : populated_directories(job)) {
            copied[use.volume] = path;
        }
        NL_TRY(const model::Job typed, typed_version(job));
        const auto may_have_data = [](const model::TaskGroup& group) {
            return !release::exclusive_resource(group).empty();
        };
        if (!is_preview() &&
            (project() != nullptr || std::ranges::any_of(typed.task_groups, may_have_data))) {
            NL_TRY_VOID(check_takeover(context_, api_, directory_, job, copied));
        }
        return pack_volume_files(context_, api_, directory_, job, job_.before(), directories);
    }

    /// Returns true if this command chose to check "/" of a new application. For one that already
    /// runs, a missing page more likely means a broken version, and so it does for a later preview.
    bool is_health_assumed() const {
        return source_.assumes_front_page() && job_.running_check() != "http" &&
               (source_.is_new_file() || !is_preview());
    }

    // ---- planning

    Result<PlannedVersion> plan_version(const VersionInputs& inputs) {
        NL_TRY(Value job, job_with_images(inputs));
        if (inputs.images.contains("image") && !is_image_given(context_)) {
            source_.warn_of_unmounted_volumes(job);
        }
        NL_TRY(job, job_.as_deployed(std::move(job)));
        NL_TRY(const std::optional<StringMap> stored, or_empty_if_rejected(stored_values()));
        NL_TRY(const release::ValuePlan values, plan_import(job, stored.value_or(StringMap())));
        NL_TRY(std::vector<std::string> warnings, add_to_services(job, values.before));
        NL_TRY(const model::Job typed, typed_version(job));
        Value marked = job;
        mark_changed_values(marked, {values}, job_.before());
        NL_TRY(release::DeploymentFacts facts, gather_facts(marked, typed));
        facts.changed_values = values.stored;
        facts.losses.running = take_inventory(job_.before(), project(), stored);
        facts.losses.next =
            take_inventory(job, project(), stored ? std::optional(values.after) : std::nullopt);
        if (is_dry_run() && !context_.on("no-build")) {
            facts.uncopied_directories = inputs.directories;
            facts.unbuilt_tasks = context_.flags().given("image") || reuses_images(context_)
                                      ? std::set<std::string>()
                                      : inputs.built_tasks;
        }
        NL_TRY(release::DeploymentPlan plan, release::plan_deployment(typed, record_, facts));
        plan.notes.append_range(carried_.notes);
        plan.warnings.insert_range(plan.warnings.begin(), warnings);
        job = with_adjustments(std::move(job), plan.adjustments);
        return PlannedVersion{std::move(job), std::move(plan)};
    }

    /// `job` has the marks of changed values, and must outlive the result.
    Result<release::DeploymentFacts> gather_facts(Doc job, const model::Job& typed) {
        release::DeploymentFacts out{
            .request = request_,
            .namespace_ = api_.settings().namespace_,
            .registered = job_.registered(),
            .has_compose_services = project() != nullptr && typed.type == "service",
            .written_image_volumes = written_volumes_,
            .promoted_over = carried_.promoted_over
        };
        if (out.has_compose_services) {
            const ReleaseCandidate candidate{
                *project(), job, job_.before(), source_.generated() == nullptr, directory_
            };
            NL_TRY(out.release, gather_release_facts(api_, candidate, context_.env().now()));
            out.room = [this, candidate](const release::Adjustments& adjustments) {
                return gather_room_facts(api_, candidate, adjustments);
            };
        } else if (is_dry_run() || !written_volumes_.empty()) {
            NL_TRY(out.release, gather_changes(api_, job, job_.before()));
        }
        for (const Doc task : project() != nullptr ? tasks_of_job(job) : std::vector<Doc>()) {
            const std::string name = task["Name"].text();
            const auto settings = project()->result.settings.find(service_of_task(project(), name));
            if (settings != project()->result.settings.end() && settings->second.has_own_image) {
                out.own_images.push_back(name);
            }
        }
        out.losses.is_compose = project() != nullptr && source_.generated() != nullptr;
        out.losses.has_files = [this](const release::MountedData& data) {
            return data.is_created ? for_display(volume_has_files(api_, job_.id(), data.source))
                                   : std::nullopt;
        };
        NL_TRY(out.postgres, find_postgres_data(context_, api_, typed, job_.registered()));
        NL_TRY(out.database_volumes, find_database_volumes(api_, typed));
        return out;
    }

    /// Returns nothing for other jobs than Compose projects, whose variable `deploy` does not
    /// manage.
    Result<std::optional<StringMap>> stored_values() {
        if (project() == nullptr) {
            return std::nullopt;
        }
        NL_TRY(StringMap items, read_job_secrets(api_, job_.id()));
        return std::optional(std::move(items));
    }

    Result<release::ValuePlan> plan_import(Doc job, const StringMap& stored) const {
        NL_TRY(
            const LocalValues local,
            project() != nullptr ? or_empty_if_rejected(local_values(job)) : LocalValues()
        );
        if (local.items.empty()) {
            return release::ValuePlan{.before = stored, .after = stored};
        }
        return release::plan_values(job_.id(), stored, local, job_.before().is_null());
    }

    Result<std::vector<std::string>> add_to_services(Value& job, const StringMap& stored) {
        if (project() == nullptr) {
            if (source_.has_generation_record()) {
                keep_service_additions(job, job_.before());
            }
            return std::vector<std::string>();
        }
        std::vector<std::string> notes = add_overrides(job, *project(), job_.before(), stored);
        NL_TRY(std::vector<std::string> gpus, add_free_gpus(api_, job, *project(), job_.before()));
        std::ranges::move(gpus, std::back_inserter(notes));
        return notes;
    }

    Result<Value> job_with_images(const VersionInputs& inputs) {
        NL_TRY(Value job, source_.parse(inputs.images));
        label_with_commit(job, inputs.images, inputs.commit, job_.before());
        pin_images(job, inputs.pins);
        if (!promoted_.is_null()) {
            for (const std::string& warning :
                 take_promoted_labels(job, promoted_, inputs.build_arguments)) {
                context_.warn_last(warning);
            }
        } else if (!environment().empty()) {
            label_with_build_arguments(job, inputs.build_arguments, job_.before());
        }
        NL_TRY(carried_, carry_over(job, inputs));
        take_images(job, promoted_, carried_.promoted_images);
        take_images(job, job_.before(), carried_.kept_images);
        set_counts(job, carried_.counts);
        return job;
    }

    Result<release::CarriedOver> carry_over(Doc job, const VersionInputs& inputs) {
        NL_TRY(const model::Job typed, typed_version(job.value()));
        NL_TRY(const auto promoted, typed_registered_job(promoted_));
        release::CarryFacts facts{
            .registered = is_preview() ? nullptr : job_.registered(),
            .promoted = promoted ? &*promoted : nullptr,
            .is_compose = project() != nullptr,
            .built_tasks = inputs.built_tasks
        };
        if (job_.registered() != nullptr && request_.is_generated) {
            NL_TRY(facts.scaled_groups, find_scaled_groups(api_, *job_.registered()));
        }
        if (!facts.scaled_groups.empty()) {
            NL_TRY(const std::string source, registered_source(api_, job_.before()));
            facts.formerly_counted_groups = release::outline_job_file(source).counted_groups;
        }
        for (const Doc group : job["TaskGroups"].list()) {
            if (!group["Count"].is_null()) {
                facts.counted_groups.insert(group["Name"].text());
            }
        }
        return release::carry_over(typed, record_, facts);
    }

    Result<LocalValues> local_values(Doc job) const {
        return source_.local_values(job_.name(), job, job_.before().is_null());
    }

    // ---- applying

    Result<void> apply(
        PlannedVersion version, const VersionInputs& inputs, VersionSubmitter& submitter
    ) {
        print_notes(version.plan);
        // A version that fails leaves the earlier promotions in place.
        release::Environment meanwhile = version.plan.record;
        meanwhile.promoted_over.insert_range(record_.environment(environment()).promoted_over);
        store_record(meanwhile);
        NL_TRY_VOID(record_taken_over_counts(api_, job_.id(), carried_.taken_over_counts));
        NL_TRY_VOID(store_secrets_if_allowed(version.job));
        mark_changed_values(version.job, values_, job_.before());
        for (const release::Step& step : version.plan.steps) {
            if (step.kind == release::Step::Kind::StartDatabase) {
                NL_TRY_VOID(start_database(
                    context_, api_, directory_, job_.name(), version.job, step.subject
                ));
            } else if (step.kind == release::Step::Kind::RunReleaseCommand) {
                NL_TRY_VOID(run_release_command_if_new(version.job));
            }
        }
        NL_TRY_VOID(submitter.submit(std::move(version.job), inputs.images, values_.after));
        store_record(version.plan.record);
        if (version.plan.outcome != release::DeploymentPlan::Outcome::Unchanged &&
            !job_.before().is_null()) {
            warn_of_moved_ports(version.plan.adjustments.preferred_nodes);
        }
        return {};
    }

    /// A token that may only submit jobs can still deploy.
    void store_record(const release::Environment& next) {
        const auto change = [&](release::Project& record) {
            if (is_preview()) {
                record.add_preview(job_.id());
            } else if (!environment().empty() || next != record.environment("")) {
                record.environments[environment()] = next;
            }
        };
        const release::Project before = record_;
        change(record_);
        if (record_ == before) {
            return;
        }
        const auto stored = update_project(api_, job_.project_name(), change);
        if (!stored && !next.promoted_over.empty()) {
            context_.warn_last(
                "A deployment without -from will undo this promotion: " + stored.error().message
            );
        }
    }

    /// Adds generated secrets and the compose project's values to the job's variable.
    Result<void> store_secrets(Doc job) {
        NL_TRY(const LocalValues local, local_values(job));
        StringMap generated;
        for (const std::string& name :
             comma_list(job["Meta"][detect::kGeneratedSecretsMeta].text())) {
            generated[name] = generate_secret();
        }
        if (!generated.empty()) {
            NL_TRY_VOID(add_job_secrets(context_, api_, job_.id(), generated));
        }
        if (!local.items.empty()) {
            NL_TRY(values_, import_values(context_, api_, job_.id(), local, job_.before()));
        }
        return {};
    }

    /// A token that may only submit jobs can deploy once the secrets exist.
    Result<void> store_secrets_if_allowed(Doc job) {
        auto stored = store_secrets(job);
        if (stored || job_.before().is_null() || source_.is_new_file() ||
            stored.error().code != ErrorCode::PermissionDenied) {
            return stored;
        }
        if (project() != nullptr) {
            context_.ui().warn(fmt::format(
                "This token cannot read nomad/jobs/{}, so the stored values stay as they are.",
                job_.id()
            ));
        }
        return {};
    }

    Result<void> run_release_command_if_new(Doc job) {
        // The plan also rejects an invalid job before the release command changes any data.
        NL_TRY_OR(
            const Value plan,
            api_.put(
                {"job", job_.id(), "plan"}, {}, Value::Map{{"Job", job.value()}, {"Diff", true}}
            ),
            "cannot deploy the job in {}",
            source_.file().name
        );
        NL_TRY(const auto running, running_version(api_, job_.id()));
        const bool is_current = Doc(plan)["Diff"]["Type"].text() == "None" && running;
        return is_current ? Result<void>()
                          : run_release_command(
                                context_, api_, job, values_.is_staged ? values_.after : StringMap()
                            );
    }

    void warn_of_moved_ports(const StringMap& preferred) {
        if (preferred.empty()) {
            return;
        }
        for (const auto& [group, node] : for_display(nodes_of_groups(api_, job_.id()))) {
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

    Result<void> submit_with_port_check(const VersionInputs& inputs, VersionSubmitter& submitter) {
        // An open port is too little evidence that such an application works.
        if (const std::string& warning = source_.generated()->application.service_warning;
            !warning.empty()) {
            return failure(
                "the application has no public page at / that would show that it works. {} If it "
                "works without that server, name one of its pages with -health PATH",
                warning
            );
        }
        NL_TRY_VOID(source_.check_only_the_port());
        NL_TRY(Value job, job_with_images(inputs));
        NL_TRY(job, job_.as_deployed(std::move(job)));
        return submitter.submit(std::move(job), inputs.images, values_.after);
    }

    Context& context_;
    Api& api_;
    const std::string directory_;
    ProjectJobFile source_;
    JobIdentity job_{context_, api_, directory_, source_};
    ValueImport values_;
    release::Project record_;
    release::Request request_;
    release::CarriedOver carried_;
    std::vector<release::WrittenImageVolume> written_volumes_;
    /// The version whose images -from takes, or null.
    Value promoted_;
};

}  // namespace

Result<int> deploy_directory(Context& context, Api& api, const std::string& directory) {
    return Deploy(context, api, directory).run();
}

}  // namespace nl::cli
