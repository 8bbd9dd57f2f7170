#include "cli/deploy/generation.h"

#include "base/strings.h"
#include "cli/deploy/address.h"
#include "cli/deploy/compose_choice.h"
#include "cli/deploy/databases.h"
#include "cli/deploy/edited_job_file.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/preview_flags.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_record.h"
#include "cli/deploy/provenance.h"
#include "cli/requests/wait.h"
#include "detect/generated_file.h"
#include "detect/label.h"
#include "expr/capture_adapter.h"
#include "expr/cron.h"
#include "io/files.h"
#include "release/environments.h"
#include "release/generated_files.h"
#include "release/job_file_merge.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::int64_t kHighestPort = 65'535;
constexpr unsigned kProjectFileMode = 0644;
constexpr Duration kNetworkAwaitedFor = seconds(10);

/// The job file keeps this answer, so a network that is still starting is worth a short wait.
Result<bool> has_private_network(const Context& context, Api& api) {
    for (Wait wait(context.env(), nullptr, {.timeout = kNetworkAwaitedFor}); wait.next_round();) {
        NL_TRY(const Value network, api.find_if_allowed({"network"}));
        if (!Doc(network)["Enabled"].flag() || Doc(network)["Ready"].flag()) {
            return Doc(network)["Ready"].flag();
        }
    }
    context.ui().warn(fmt::format(
        "The job file does not use the private network, which is not ready on every node. "
        "To see why: {} network status",
        context.program()
    ));
    return false;
}

Result<void> read_repeated_flags(const Context& context, detect::DeployOptions& out) {
    if (context.flags().given("host")) {
        out.hosts.clear();
    }
    for (const std::string& host : context.flags().list("host")) {
        if (!expr::contains_match(host, R"(\A[a-z0-9*-]+(\.[a-z0-9*-]+)*\z)")) {
            return failure(
                "-host must be a lower-case host name such as www.example.org, not \"{}\"", host
            );
        }
        out.hosts.push_back(host);
    }
    for (const std::string& written : context.flags().list("volume")) {
        const std::string path = strings::clean_path(written);
        detect::append_missing(out.volumes, {path});
        if (!expr::contains_match(path, R"(\A/[^:\r\n]+\z)") || path == "/app") {
            return failure(
                "-volume must be the absolute path of a data directory, such as /data or "
                "/app/storage, not \"{}\"",
                written
            );
        }
    }
    for (const std::string& written : context.flags().list("with")) {
        for (const std::string& kind : comma_list(written)) {
            NL_TRY_VOID(check_database_kind(kind));
            detect::append_missing(out.databases, {kind});
        }
    }
    NL_TRY_VOID(build_flags_of(context));
    for (const std::string& argument : context.flags().list("build-arg")) {
        detect::set_build_argument(out.build_arguments, argument);
    }
    for (const std::string& secret : context.flags().list("build-secret")) {
        detect::append_missing(out.build_secrets, {expr::first_capture(secret, "^id=([^,]+)")});
    }
    return {};
}

constexpr std::pair<const char*, std::vector<std::string> detect::DeployOptions::*>
    kComposeFlags[] = {
        {"f", &detect::DeployOptions::compose_files},
        {"profile", &detect::DeployOptions::profiles},
        {"env-file", &detect::DeployOptions::env_files},
};

/// Paths are relative to the project, so that they hold in every checkout.
void read_compose_flags(
    const Context& context, const std::string& directory, detect::DeployOptions& out
) {
    for (const auto& [flag, field] : kComposeFlags) {
        if (!context.flags().given(flag)) {
            continue;
        }
        out.compose = true;
        (out.*field).clear();
        for (const std::string& value : context.flags().list(flag)) {
            std::error_code error;
            const bool is_path = field != &detect::DeployOptions::profiles && io::exists(value);
            if (!value.empty()) {
                (out.*field)
                    .push_back(
                        is_path ? std::filesystem::absolute(value, error)
                                      .lexically_normal()
                                      .lexically_proximate(directory)
                                      .string()
                                : value
                    );
            }
        }
    }
}

/// Applies the flags that were given to `out`, which has the options of an earlier deployment.
Result<detect::DeployOptions> read_deploy_options(
    const Context& context, const std::string& directory, detect::DeployOptions out
) {
    const auto given = [&](const char* flag) { return context.flags().given(flag); };
    for (const auto& [flag, value] :
         {std::pair("name", &out.name),
          std::pair("health", &out.health),
          std::pair("schedule", &out.schedule),
          std::pair("command", &out.command),
          std::pair("dockerfile", &out.dockerfile),
          std::pair("static", &out.static_root)}) {
        *value = given(flag) ? context.text(flag) : *value;
    }
    out.port = given("port") ? context.flags().integer("port") : out.port;
    out.release = given("release") ? context.text("release") : out.release;
    out.compose = given("compose") ? context.on("compose") : out.compose;
    out.spread = given("spread") ? context.on("spread") : out.spread;
    out.starts_first = given("start-first") ? context.on("start-first") : out.starts_first;
    read_compose_flags(context, directory, out);
    if (given("name") && !out.environment.empty()) {
        out.name = release::split_environment_job(out.name).project;
    }
    if (given("name") && out.name != detect::as_label(out.name)) {
        return failure(
            "-name must be at most 63 lower-case letters, digits and dashes, such as \"{}\"",
            detect::as_label(out.name)
        );
    }
    if (out.name.empty()) {
        out.name = detect::as_label(std::filesystem::path(directory).filename().string());
        out.name = out.name.empty() ? "app" : out.name;
    }
    if (release::split_environment_job(out.name).environment != out.environment) {
        out.name = release::environment_job(out.name, out.environment);
    }
    NL_TRY_VOID(read_repeated_flags(context, out));
    if (out.port.value_or(0) < 0 || out.port.value_or(0) > kHighestPort) {
        return failure(
            "-port must be between 0 and {}; use 0 if the application does not listen on a port",
            kHighestPort
        );
    }
    if (!context.text("health").starts_with('/')) {
        return failure("-health must be a path such as /healthz, not \"{}\"", out.health);
    }
    if (!out.schedule.empty()) {
        NL_TRY_VOID_OR(expr::Cron::parse(out.schedule), "-schedule");
    }
    if ((!out.schedule.empty() || out.port == 0) && !out.hosts.empty()) {
        return failure(
            "-host cannot be used with -schedule or -port 0, because such jobs serve no requests"
        );
    }
    return out;
}

/// Takes over the options that only a generated Dockerfile of the same job may remember.
void add_dockerfile_options(
    const Context& context, const detect::SourceTree& tree, detect::DeployOptions& options
) {
    const auto record = detect::read_generation_record(tree.text("Dockerfile"));
    if (!record || record->is_edited || record->options.name != detect::project_name_of(options)) {
        return;
    }
    if (!context.flags().given("command") && options.command.empty() &&
        options.static_root.empty() && !options.compose) {
        options.command = record->options.command;
    }
    std::vector<std::string> arguments = record->options.build_arguments;
    for (const std::string& argument : options.build_arguments) {
        detect::set_build_argument(arguments, argument);
    }
    options.build_arguments = std::move(arguments);
    detect::append_missing(options.build_secrets, record->options.build_secrets);
}

Result<void> import_compose_project(
    const Context& context, Api& api, const std::string& directory, GeneratedProject& out
) {
    if (out.options.balancer_ports.empty()) {
        NL_TRY(out.options.balancer_ports, unless_printing(context, balancer_ports(api)));
    }
    ComposeProject& project = out.imported ? *out.imported : out.imported.emplace();
    auto converted = convert_compose_project(
        context, api, directory, out.is_new ? "" : out.file.text, out.options, project
    );
    if (!converted && is_git_push(context) &&
        converted.error().reason == ErrorReason::PortChoiceNeeded) {
        converted.error().message += ", and commit the job file that deploy -output prints";
    }
    NL_TRY_VOID(converted);
    out.application.description =
        fmt::format("A compose project: {}", fmt::join(project.result.services, ", "));
    std::ranges::copy(project.result.notes, std::back_inserter(out.application.notes));
    return {};
}

/// Detects the application from the directory and `out.options`.
Result<void> detect_project(
    const Context& context, Api& api, const std::string& directory, GeneratedProject& out
) {
    detect::DeployOptions& options = out.options;
    NL_TRY(out.application, detect::detect_application(source_tree_of(directory), options));
    if (out.application.kind == detect::Application::Kind::Compose) {
        if (context.on("spread") && !context.on("output")) {
            NL_TRY_VOID_OR(api.get({"status", "leader"}), "cannot reach the cluster");
            NL_TRY(const Value network, api.find_if_allowed({"network"}));
            if (!Doc(network)["Enabled"].flag()) {
                return failure(
                    "-spread requires the private network; run `nomad-lite network enable`"
                );
            }
        }
        NL_TRY_VOID(import_compose_project(context, api, directory, out));
    } else if (options.spread) {
        return failure(
            "-spread applies only to compose projects; add -compose to use a compose file"
        );
    }
    options.known_kind = detect::kind_of(out.application);
    options.known_volumes = out.application.volumes;
    for (const std::string& argument : options.build_arguments) {
        if (out.imported || !detect::is_public_assignment(argument)) {
            out.application.notes.push_back(fmt::format(
                "-build-arg {} is not stored in the job file, so pass it to every deployment. "
                "Images reveal their build arguments: use -build-secret for secrets.",
                argument.substr(0, argument.find('='))
            ));
        }
    }
    return {};
}

Result<void> render_job_file(GeneratedProject& project) {
    NL_TRY(
        const std::string job,
        project.imported ? project.imported->result.job
                         : detect::job_file_text(project.application, project.options)
    );
    project.options.merge_hashes = release::hash_job_file(job);
    project.file.text = release::with_protection(
        detect::with_generation_record(job + project.comment, project.options), project.protection
    );
    return {};
}

/// Gives a site that is new in the job file the protection that it had last, or that production
/// has.
Result<void> inherit_protection(const Context& context, Api& api, GeneratedProject& project) {
    if (!release::has_site(project.file.text)) {
        return {};
    }
    NL_TRY(
        project.protection, unless_printing(context, last_protection(api, project.options.name))
    );
    return project.protection.empty() ? Result<void>() : render_job_file(project);
}

/// A preview's flags and findings must not reach production through its file.
bool keeps_job_file(const Context& context) {
    return context.flags().given("preview") || context.on("dry-run");
}

Result<void> rewrite_job_file(const Context& context, GeneratedProject& project) {
    NL_TRY_VOID(render_job_file(project));
    return keeps_job_file(context)
               ? Result<void>()
               : io::write_file_atomic(project.path, project.file.text, kProjectFileMode);
}

std::string project_comment_in(const std::string& text) {
    return expr::first_capture(strings::replace_all(text, "\r", ""), "^(# Project .*\n)");
}

/// Returns the name that production gets, or would get, if it has no job file.
std::string default_project_name(const Context& context, const std::string& directory) {
    const detect::SourceTree tree = source_tree_of(directory);
    const std::string file = detect::compose_file_in(tree);
    const std::string own = detect::as_label(std::filesystem::path(directory).filename().string());
    if (file.empty() || (context.flags().given("compose") && !context.on("compose"))) {
        return own.empty() ? "app" : own;
    }
    const auto converted = import_for_deploy(context, directory, {});
    return converted
               ? converted->name
               : detect::first_nonempty({tree.find(file, R"(^name:\s*["']?([\w-]+))"), own, "app"});
}

/// Starts a new environment from production's job file, or from the one that it was deployed with.
Result<void> start_from_production(
    const Context& context,
    Api& api,
    const std::string& directory,
    const ProjectSelection& selection,
    GeneratedProject& out
) {
    const std::string project =
        selection.project.empty() ? default_project_name(context, directory) : selection.project;
    const std::string job = release::environment_job(project, selection.environment);
    std::string text = source_tree_of("").text(selection.production_path);
    if (selection.production_path.empty()) {
        NL_TRY(const Value registered, unless_printing(context, api.find({"job", project})));
        NL_TRY(text, registered_source(api, registered));
    }
    const auto record = detect::read_generation_record(text);
    if (!record && !selection.production_path.empty()) {
        return failure(
            "deploy did not generate {0}, so it cannot generate that of an environment: copy it to "
            "{1}{2}, name its job {1}, and give it its own host names, ports and volumes",
            std::filesystem::path(selection.production_path).filename().string(),
            job,
            kJobFileSuffix
        );
    }
    if (record) {
        out.options = release::options_for_environment(record->options);
        out.options.known_kind = record->options.known_kind;
    }
    if (!selection.production_path.empty()) {
        out.comment = project_comment_in(text);
    }
    out.options.name = job;
    out.options.environment = selection.environment;
    return {};
}

bool differs_from_file(const std::string& text, const std::string& path) {
    return !text.empty() && text != source_tree_of("").text(path);
}

/// A checkout that lacks an input cannot convert the project. Returns that input if nothing else
/// has changed, so that the job file and the stored values are still right.
std::string dispensable_input(
    const std::string& directory,
    const detect::DeployOptions& earlier,
    const ComposeProject& project
) {
    const bool is_unchanged =
        project.from_shell.empty() &&
        earlier.compose_checksum == checksum_of_compose_files(directory, earlier);
    return is_unchanged ? project.missing_input : "";
}

}  // namespace

Result<GeneratedProject> generate_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const ProjectSelection& selection
) {
    GeneratedProject out;
    detect::DeployOptions& options = out.options;
    if (!selection.environment.empty()) {
        NL_TRY_VOID(start_from_production(context, api, directory, selection, out));
    }
    const bool has_known_kind = !std::exchange(options.known_kind, "").empty();
    options.has_image = options.has_image || is_image_given(context);
    NL_TRY(options, read_deploy_options(context, directory, options));
    NL_TRY(out.preview_flags, recall_preview_flags(context, api, directory, options.name, options));
    add_dockerfile_options(context, source_tree_of(directory), options);
    // A mistake in the directory is reported even without a cluster.
    NL_TRY_VOID(detect::detect_application(source_tree_of(directory), options));
    if (!context.on("output")) {
        // The cluster's settings are read only once, so fail now rather than omit them.
        NL_TRY_VOID_OR(api.get({"status", "leader"}), "cannot reach the cluster");
    }
    if (!has_known_kind) {
        NL_TRY_VOID(choose_compose_or_dockerfile(context, api, directory, options));
    }
    NL_TRY(options.domain, unless_printing(context, publishing_domain(api)));
    NL_TRY(
        options.has_private_network, unless_printing(context, has_private_network(context, api))
    );
    NL_TRY_VOID(detect_project(context, api, directory, out));
    if (out.comment.empty()) {
        NL_TRY(out.comment, project_comment(context, api, directory, options.name));
    }
    out.path = selection.path.empty()
                   ? fmt::format("{}/{}{}", directory, options.name, kJobFileSuffix)
                   : selection.path;
    out.file.name = std::filesystem::path(out.path).filename();
    NL_TRY_VOID(render_job_file(out));
    NL_TRY_VOID(inherit_protection(context, api, out));
    return out;
}

Result<std::optional<GeneratedProject>> regenerate_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& path,
    const JobFile& file
) {
    const auto record = detect::read_generation_record(file.text);
    if (!record || record->is_edited) {
        return std::nullopt;
    }
    const detect::DeployOptions& earlier = record->options;
    GeneratedProject out{
        .path = path, .file = file, .comment = project_comment_in(file.text), .is_new = false
    };
    NL_TRY(out.options, read_deploy_options(context, directory, earlier));
    NL_TRY(
        out.preview_flags,
        recall_preview_flags(context, api, directory, out.options.name, out.options)
    );
    const release::RegenerationFacts facts{
        .file = file.name,
        .recorded = earlier,
        .wanted = out.options,
        // The images of -from were built from this source, so the job must follow it.
        .skips_build = context.on("no-build"),
        .is_image_given = is_image_given(context)
    };
    if (!release::needs_detection(facts)) {
        return std::nullopt;
    }
    release::DetectionFacts detection;
    if (const auto detected = detect_project(context, api, directory, out)) {
        detection.kind = out.options.known_kind;
    } else {
        detection.kind = std::unexpected(detected.error());
        detection.dispensable_input =
            out.imported ? dispensable_input(directory, earlier, *out.imported) : "";
    }
    NL_TRY(const release::GenerationPlan plan, release::plan_regeneration(facts, detection));
    if (!plan.note.empty()) {
        print_progress(context, plan.note);
    }
    if (!plan.warning.empty()) {
        context.ui().warn(plan.warning);
    }
    if (!plan.is_regenerated) {
        return std::nullopt;
    }
    NL_TRY_VOID(render_job_file(out));
    if (!release::has_site(file.text)) {
        NL_TRY_VOID(inherit_protection(context, api, out));
    }
    out.is_changed = differs_from_file(out.file.text, path) ||
                     differs_from_file(out.application.dockerfile, directory + "/Dockerfile");
    return out;
}

Result<std::optional<GeneratedProject>> generate_without_edits(
    const Context& context,
    Api& api,
    const std::string& directory,
    const JobFile& file,
    const std::string& job
) {
    const auto record = detect::read_generation_record(file.text);
    if (!record || !record->is_edited) {
        return std::nullopt;
    }
    GeneratedProject out{.file = file, .comment = project_comment_in(file.text), .is_new = false};
    NL_TRY(out.options, read_deploy_options(context, directory, record->options));
    out.options.name = record->options.name;
    NL_TRY(out.preview_flags, recall_preview_flags(context, api, directory, job, out.options));
    out.imported =
        record->options.compose ? std::optional(ComposeProject{.job = job}) : std::nullopt;
    NL_TRY_VOID(detect_project(context, api, directory, out));
    if (out.options.known_kind != record->options.known_kind) {
        return std::nullopt;
    }
    NL_TRY_VOID(render_job_file(out));
    return out;
}

Result<std::optional<EditedProject>> convert_edited_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const JobFile& file,
    const std::string& job
) {
    const auto record = detect::read_generation_record(file.text);
    if (!record || !record->is_edited || !record->options.compose) {
        return std::nullopt;
    }
    const detect::DeployOptions& earlier = record->options;
    detect::DeployOptions options = earlier;
    read_compose_flags(context, directory, options);
    const std::string sources = text_of_compose_files(directory, options);
    if (sources.empty()) {
        return std::nullopt;
    }
    ComposeProject project{.job = job};
    if (const auto converted =
            convert_compose_project(context, api, directory, file.text, options, project);
        !converted) {
        const std::string input = dispensable_input(directory, earlier, project);
        if (input.empty()) {
            return std::unexpected(converted.error());
        }
        print_progress(context, release::kept_file_note(input, file.name));
        return std::nullopt;
    }
    // The user may have carried earlier changes over by hand.
    detect::DeployOptions base = earlier;
    const std::string prefix = earlier.setting_hashes + ":";
    if (project.stored.accepted_settings.starts_with(prefix)) {
        base.setting_hashes = project.stored.accepted_settings.substr(prefix.size());
    }
    project.used.accepted_settings = prefix + options.setting_hashes;
    Result<void> is_current = check_edited_job_file(
        file,
        base,
        project.result.job,
        {.has_changed_files = options.compose_checksum != earlier.compose_checksum,
         .has_variable_images = expr::contains_match(sources, R"(\bimage:[^,\n]*\$)")}
    );
    return EditedProject{std::move(project), std::move(is_current)};
}

Result<void> complete_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const release::ImageVolumes& image_volumes,
    GeneratedProject& project
) {
    if (!project.imported) {
        return {};
    }
    const std::string first = project.imported->result.job;
    NL_TRY_VOID(complete_compose_project(
        context, api, directory, image_volumes, project.options, *project.imported
    ));
    return project.imported->result.job == first ? Result<void>()
                                                 : rewrite_job_file(context, project);
}

Result<void> keep_image_volumes(
    const Context& context, const std::vector<std::string>& paths, GeneratedProject& project
) {
    for (const std::string& path : paths) {
        // A single image has no service's name before the colon.
        detect::append_missing(project.options.image_volumes, {":" + path});
        print_progress(
            context,
            fmt::format(
                "The image has VOLUME {}, so {} keeps its files in a volume.",
                path,
                project.file.name
            )
        );
    }
    project.is_changed = true;
    return rewrite_job_file(context, project);
}

std::string given_compose_flag(const Context& context) {
    for (const auto& entry : kComposeFlags) {
        if (context.flags().given(entry.first)) {
            return entry.first;
        }
    }
    return "";
}

Result<void> update_dockerfile(
    const Context& context, const std::string& directory, const JobFile& file
) {
    const auto record = detect::read_generation_record(file.text);
    const detect::SourceTree tree = source_tree_of(directory);
    if (!record || !record->is_edited || !tree.has("Dockerfile") || reuses_images(context) ||
        is_image_given(context)) {
        return {};
    }
    NL_TRY(detect::DeployOptions options, read_deploy_options(context, directory, record->options));
    // The job file has its own command if the user changed that.
    options.command = record->options.command;
    add_dockerfile_options(context, tree, options);
    const auto application = detect::detect_application(tree, options);
    const std::string path = directory + "/Dockerfile";
    if (!application || detect::kind_of(*application) != options.known_kind ||
        !differs_from_file(application->dockerfile, path)) {
        return {};
    }
    NL_TRY_VOID(io::write_file_atomic(path, application->dockerfile, kProjectFileMode));
    print_progress(context, application->description + ". Updated Dockerfile.");
    return {};
}

Result<void> write_project(
    const Context& context, const std::string& directory, const GeneratedProject& project
) {
    if (!project.is_changed) {
        return {};
    }
    const detect::Application& application = project.application;
    std::vector<std::string> names;
    for (const auto& [path, text] :
         {std::pair(directory + "/Dockerfile", &application.dockerfile),
          std::pair(directory + "/.dockerignore", &application.dockerignore),
          std::pair(project.path, &project.file.text)}) {
        if (differs_from_file(*text, path) && (path != project.path || !keeps_job_file(context))) {
            NL_TRY_VOID(io::write_file_atomic(path, *text, kProjectFileMode));
            names.emplace_back(std::filesystem::path(path).filename());
        }
    }
    std::string list = fmt::format("{}", fmt::join(names, ", "));
    if (names.size() > 1) {
        list.replace(list.size() - names.back().size() - 2, 1, " and");
    }
    const std::string starter = project.is_new && !application.dockerfile.empty()
                                    ? " The Dockerfile is a starter, so check it."
                                    : "";
    const std::string written =
        names.empty()     ? "A preview writes no job file."
        : !project.is_new ? fmt::format("Updated {}.", list)
        : is_git_push(context)
            ? "To change its settings, commit a job file from nomad-lite deploy -output."
        : names.size() == 1
            ? fmt::format("Wrote {}: you can edit it, and your edits will be kept.", list)
            : fmt::format("Wrote {}: you can edit them, and your edits will be kept.", list);
    print_progress(
        context,
        fmt::format(
            "{}{}. {}{}",
            application.description,
            application.port > 0 ? fmt::format(", port {}", application.port) : "",
            written,
            starter
        )
    );
    if (!project.protection.empty() && detect::read_generation_record(project.file.text)
                                           .value_or(detect::GenerationRecord())
                                           .is_edited) {
        print_progress(
            context,
            fmt::format(
                "The site keeps the password and address filter that {}. To remove them, delete "
                "basic_auth and allow_ips from {}.",
                project.options.environment.empty() ? "it has now" : "it or production has now",
                project.file.name
            )
        );
    }
    return {};
}

Result<void> adopt_image_settings(
    const Context& context,
    const detect::DockerfileInfo& image,
    const std::function<bool(const std::string&)>& keeps,
    GeneratedProject& project
) {
    detect::Application& application = project.application;
    for (const std::string& path : image.volumes) {
        const bool is_kept = std::ranges::count(application.volumes, path) > 0 ||
                             std::ranges::count(project.options.image_volumes, ":" + path) > 0;
        if (!is_kept && keeps(path)) {
            NL_TRY_VOID(keep_image_volumes(context, {path}, project));
        }
    }
    if (!application.is_port_assumed || image.port == 0 || image.port == application.port) {
        return {};
    }
    application.port = project.options.image_port = image.port;
    application.port_source = "EXPOSE in the base image";
    print_progress(
        context,
        fmt::format(
            "The base image exposes port {}, so {} now uses it.", image.port, project.file.name
        )
    );
    return rewrite_job_file(context, project);
}

Result<void> check_only_the_port(const Context& context, GeneratedProject& project) {
    project.application.health.clear();
    project.options.lacks_front_page = true;
    context.ui().warn(fmt::format(
        "The application responds, but has no public page at /, so {} now checks only its port. "
        "An HTTP check of a path such as /healthz would also notice a broken version.",
        project.file.name
    ));
    return rewrite_job_file(context, project);
}

}  // namespace nl::cli
