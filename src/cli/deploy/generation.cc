#include "cli/deploy/generation.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/deploy/address.h"
#include "cli/deploy/databases.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_mounts.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "cli/job/job_import_compose.h"
#include "detect/generated_file.h"
#include "detect/label.h"
#include "expr/capture_adapter.h"
#include "expr/cron.h"
#include "io/files.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::int64_t kHighestPort = 65'535;
constexpr unsigned kProjectFileMode = 0644;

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
    if (out.name != detect::as_label(out.name)) {
        return failure(
            "-name must be at most 63 lower-case letters, digits and dashes, such as \"{}\"",
            detect::as_label(out.name)
        );
    }
    if (out.name.empty()) {
        out.name = detect::as_label(std::filesystem::path(directory).filename().string());
        out.name = out.name.empty() ? "app" : out.name;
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
    if (!record || record->is_edited || record->options.name != options.name) {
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

std::string checksum_text(std::string_view text) {
    return fmt::format("{:08x}", crc32c(text));
}

std::string checksum_of_compose_files(const detect::SourceTree& tree) {
    std::string all;
    for (const std::string& name : tree.list("")) {
        all += expr::contains_match(name, R"(\A(docker-)?compose(\.override)?\.ya?ml\z)")
                   ? tree.text(name)
                   : "";
    }
    return checksum_text(all);
}

/// `name` is empty if the compose file chooses it.
Result<void> import_compose_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& name,
    GeneratedProject& out
) {
    detect::DeployOptions& options = out.options;
    if (options.balancer_ports.empty()) {
        options.balancer_ports = balancer_ports(api);
    }
    compose::Request request{.name = name, .spread = options.spread};
    request.deploy = {
        options.hosts, options.domain, options.port, out.application.health, options.balancer_ports
    };
    request.deploy->inspect_directory = [&](const std::string& job,
                                            const std::string& below,
                                            const std::string& volume) {
        const auto registered = api.get({"job", job});
        if (!registered && registered.error().code != ErrorCode::NotFound &&
            !context.on("output")) {
            return compose::DirectoryUse{.obstacle = "the registered job cannot be read"};
        }
        return inspect_mounted_directory(directory, below, volume, registered.value_or(Value()));
    };
    auto imported = import_for_deploy(context, directory, std::move(request));
    if (!imported && is_git_push(context) && imported.error().message.contains("-port")) {
        imported.error().message += ", and commit the job file that deploy -output prints";
    }
    NL_TRY(out.imported, std::move(imported));
    options.name = out.imported->name;
    options.compose = true;
    options.compose_checksum = checksum_of_compose_files(source_tree_of(directory));
    options.directory_checksum = checksum_text(directory);
    out.application.description =
        fmt::format("A compose project: {}", fmt::join(out.imported->services, ", "));
    std::ranges::copy(out.imported->notes, std::back_inserter(out.application.notes));
    return {};
}

/// Detects the application from the directory and `out.options`.
Result<void> plan_project(
    const Context& context, Api& api, const std::string& directory, GeneratedProject& out
) {
    detect::DeployOptions& options = out.options;
    NL_TRY(out.application, detect::detect_application(source_tree_of(directory), options));
    if (out.application.kind == detect::Application::Kind::Compose) {
        if (context.on("spread") && !context.on("output")) {
            NL_TRY_VOID_OR(api.get({"status", "leader"}), "cannot reach the cluster");
            if (const Value network = api.get({"network"}).value_or(Value());
                !Doc(network)["Enabled"].flag()) {
                return failure(
                    "-spread requires the private network; run `nomad-lite network enable`"
                );
            }
        }
        NL_TRY_VOID(import_compose_project(
            context, api, directory, out.is_new ? context.text("name") : options.name, out
        ));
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
        project.imported ? project.imported->job
                         : detect::job_file_text(project.application, project.options)
    );
    project.file.text = detect::with_generation_record(job + project.comment, project.options);
    return {};
}

Result<void> rewrite_job_file(GeneratedProject& project) {
    NL_TRY_VOID(render_job_file(project));
    return io::write_file_atomic(project.path, project.file.text, kProjectFileMode);
}

bool differs_from_file(const std::string& text, const std::string& path) {
    return !text.empty() && text != source_tree_of("").text(path);
}

/// Returns false if the job file of a compose project is to be used as it is. The conversion reads
/// the shell's variables and files that are not committed, so it is not repeated without a reason,
/// or in another checkout.
bool should_convert_again(
    const Context& context,
    const std::string& directory,
    const JobFile& file,
    const detect::DeployOptions& earlier,
    bool has_new_flags
) {
    const bool is_outdated =
        earlier.compose_checksum != checksum_of_compose_files(source_tree_of(directory));
    if (earlier.directory_checksum == checksum_text(directory)) {
        return is_outdated || has_new_flags;
    }
    if (is_outdated) {
        context.ui().warn(fmt::format(
            "The compose file has changed, but {} was generated in another directory, whose env "
            "files and paths it depends on. To apply the change, deploy from there, or delete that "
            "file.",
            file.name
        ));
    }
    return false;
}

Result<void> store_project_secrets(
    Context& context, const std::string& directory, const GeneratedProject& project
) {
    compose::Import located = *project.imported;
    StringMap stored;
    if (!project.is_new && !located.secrets.empty()) {
        // The user may have changed them with `var set`.
        NL_TRY(const auto api, context.api());
        NL_TRY(stored, read_job_secrets(*api, located.name));
    }
    std::erase_if(located.secrets, [&](const compose::Secret& one) {
        return one.is_environment || stored.contains(one.item);
    });
    for (compose::Secret& secret : located.secrets) {
        secret.file =
            secret.file.empty() ? "" : (std::filesystem::path(directory) / secret.file).string();
    }
    return store_compose_secrets(context, located);
}

}  // namespace

Result<GeneratedProject> generate_project(
    const Context& context, Api& api, const std::string& directory, const std::string& path
) {
    GeneratedProject out;
    detect::DeployOptions& options = out.options;
    NL_TRY(
        options,
        read_deploy_options(context, directory, {.has_image = context.flags().given("image")})
    );
    add_dockerfile_options(context, source_tree_of(directory), options);
    // A mistake in the directory is reported even without a cluster.
    NL_TRY_VOID(detect::detect_application(source_tree_of(directory), options));
    if (!context.on("output")) {
        // The cluster's settings are read only once, so fail now rather than omit them.
        NL_TRY_VOID_OR(api.get({"status", "leader"}), "cannot reach the cluster");
    }
    options.domain = publishing_domain(api);
    const Value network = api.get({"network"}).value_or(Value());
    options.has_private_network = Doc(network)["Ready"].flag();
    NL_TRY_VOID(plan_project(context, api, directory, out));
    out.comment = project_comment(context, api, directory, options.name);
    out.path =
        path.empty() ? fmt::format("{}/{}{}", directory, options.name, kJobFileSuffix) : path;
    out.file.name = std::filesystem::path(out.path).filename();
    NL_TRY_VOID(render_job_file(out));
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
        .path = path,
        .file = file,
        .comment =
            expr::first_capture(strings::replace_all(file.text, "\r", ""), "^(# Project .*\n)"),
        .is_new = false
    };
    NL_TRY(out.options, read_deploy_options(context, directory, earlier));
    const detect::DeployOptions& options = out.options;
    const bool has_new_flags = detect::encode_options(options) != detect::encode_options(earlier);
    // The source says nothing about an image that is not built from it.
    const bool builds =
        !context.on("no-build") && (earlier.has_image || !context.flags().given("image"));
    // Another name would be another job, without this one's secrets and data.
    if (options.name != earlier.name || (!builds && !has_new_flags) ||
        (earlier.compose && !should_convert_again(context, directory, file, earlier, has_new_flags)
        )) {
        return std::nullopt;
    }
    const bool chooses_kind =
        options.command != earlier.command || options.static_root != earlier.static_root ||
        options.dockerfile != earlier.dockerfile || options.compose != earlier.compose;
    auto planned = plan_project(context, api, directory, out);
    if (planned && !chooses_kind &&
        !detect::may_change_kind(earlier.known_kind, options.known_kind)) {
        planned = failure(
            "the directory was deployed as a {}, but now looks like a {}; if that is intended, "
            "delete {}",
            earlier.known_kind,
            options.known_kind,
            file.name
        );
    }
    if (!planned && (has_new_flags || earlier.compose)) {
        return std::unexpected(planned.error());
    }
    if (!planned) {
        context.ui().warn(
            fmt::format("The generated files are not updated: {}", planned.error().message)
        );
        return std::nullopt;
    }
    NL_TRY_VOID(render_job_file(out));
    out.is_changed = differs_from_file(out.file.text, path) ||
                     differs_from_file(out.application.dockerfile, directory + "/Dockerfile");
    return out;
}

Result<void> update_dockerfile(
    const Context& context, const std::string& directory, const JobFile& file
) {
    const auto record = detect::read_generation_record(file.text);
    const detect::SourceTree tree = source_tree_of(directory);
    if (!record || !record->is_edited || !tree.has("Dockerfile") || context.on("no-build") ||
        context.flags().given("image")) {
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
    Context& context, const std::string& directory, const GeneratedProject& project
) {
    if (!project.is_changed) {
        return {};
    }
    // A preview never writes the main job's secrets.
    if (project.imported && !context.flags().given("preview")) {
        NL_TRY_VOID(store_project_secrets(context, directory, project));
    }
    const detect::Application& application = project.application;
    std::vector<std::string> names;
    for (const auto& [path, text] :
         {std::pair(directory + "/Dockerfile", &application.dockerfile),
          std::pair(directory + "/.dockerignore", &application.dockerignore),
          std::pair(project.path, &project.file.text)}) {
        if (differs_from_file(*text, path)) {
            NL_TRY_VOID(io::write_file_atomic(path, *text, kProjectFileMode));
            names.emplace_back(std::filesystem::path(path).filename());
        }
    }
    std::string list = fmt::format("{}", fmt::join(names, ", "));
    if (names.size() > 1) {
        list.replace(list.size() - names.back().size() - 2, 1, " and");
    }
    const std::string written =
        !project.is_new ? fmt::format("Updated {}.", list)
        : is_git_push(context)
            ? "To change its settings, commit a job file from nomad-lite deploy -output."
        : names.size() == 1
            ? fmt::format("Wrote {}: you can edit it, and it will not be overwritten.", list)
            : fmt::format("Wrote {}: you can edit them, and they will not be overwritten.", list);
    print_progress(
        context,
        fmt::format(
            "{}{}. {}",
            application.description,
            application.port > 0 ? fmt::format(", port {}", application.port) : "",
            written
        )
    );
    return {};
}

Result<void> adopt_image_settings(
    const Context& context, const detect::DockerfileInfo& image, GeneratedProject& project
) {
    detect::Application& application = project.application;
    // A volume would also preserve code that the Dockerfile copies there, so the user decides.
    for (const std::string& path : image.volumes) {
        if (project.is_changed && std::ranges::count(application.volumes, path) == 0) {
            context.ui().warn(fmt::format(
                "The base image has VOLUME {0}, whose data is lost with each version. To keep it, "
                "deploy with -volume {0}.",
                path
            ));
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
    return rewrite_job_file(project);
}

Result<void> check_only_the_port(const Context& context, GeneratedProject& project) {
    project.application.health.clear();
    project.options.lacks_front_page = true;
    context.ui().warn(fmt::format(
        "The application responds, but has no public page at /, so {} now checks only its port. "
        "An HTTP check of a path such as /healthz would also notice a broken version.",
        project.file.name
    ));
    return rewrite_job_file(project);
}

}  // namespace nl::cli
