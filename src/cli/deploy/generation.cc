#include "cli/deploy/generation.h"

#include "base/strings.h"
#include "cli/deploy/address.h"
#include "cli/deploy/databases.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_mounts.h"
#include "cli/deploy/provenance.h"
#include "cli/job/job_import_compose.h"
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
    for (const std::string& host : context.flags().list("host")) {
        if (!expr::contains_match(host, R"(\A[a-z0-9*-]+(\.[a-z0-9*-]+)*\z)")) {
            return failure(
                "-host must be a lower-case host name such as www.example.org, not \"{}\"", host
            );
        }
        out.hosts.push_back(host);
    }
    for (const std::string& written : context.flags().list("volume")) {
        out.volumes.push_back(strings::clean_path(written));
        if (!expr::contains_match(out.volumes.back(), R"(\A/[^:\r\n]+\z)") ||
            out.volumes.back() == "/app") {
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
            if (std::ranges::count(out.databases, kind) == 0) {
                out.databases.push_back(kind);
            }
        }
    }
    NL_TRY_VOID(build_flags_of(context));
    out.build_arguments = context.flags().list("build-arg");
    for (const std::string& secret : context.flags().list("build-secret")) {
        out.build_secrets.push_back(expr::first_capture(secret, "^id=([^,]+)"));
    }
    return {};
}

Result<detect::DeployOptions> read_deploy_options(
    const Context& context, const std::string& directory
) {
    detect::DeployOptions out{
        .name = context.text("name"),

        .port = context.flags().given("port") ? std::optional(context.flags().integer("port"))
                                              : std::nullopt,
        .health = context.flags().given("health") ? context.text("health") : "",
        .schedule = context.text("schedule"),
        .command = context.text("command"),
        .release = context.flags().given("release") ? std::optional(context.text("release"))
                                                    : std::nullopt,
        .dockerfile = context.text("dockerfile"),
        .static_root = context.text("static"),
        .compose = context.on("compose"),
        .has_image = context.flags().given("image")
    };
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

Result<void> rewrite_job_file(GeneratedProject& project) {
    NL_TRY(project.file.text, detect::job_file_text(project.application, project.options));
    project.file.text += project.comment;
    return io::write_file_atomic(project.path, project.file.text, kProjectFileMode);
}

}  // namespace

Result<GeneratedProject> generate_project(
    const Context& context, Api& api, const std::string& directory, const std::string& path
) {
    GeneratedProject out;
    detect::DeployOptions& options = out.options;
    NL_TRY(options, read_deploy_options(context, directory));
    NL_TRY(out.application, detect::detect_application(source_tree_of(directory), options));
    if (!context.on("output")) {
        // The file is written only once, so fail now rather than omit the cluster's settings.
        NL_TRY_VOID_OR(api.get({"status", "leader"}), "cannot reach the cluster");
    }
    const std::string domain = publishing_domain(api);
    const Value network = api.get({"network"}).value_or(Value());
    if (context.on("spread") && out.application.kind != detect::Application::Kind::Compose) {
        return failure(
            "-spread applies only to compose projects; add -compose to use a compose file"
        );
    }
    if (context.on("spread") && !context.on("output") && !Doc(network)["Enabled"].flag()) {
        return failure("-spread requires the private network; run `nomad-lite network enable`");
    }
    if (out.application.kind == detect::Application::Kind::Compose) {
        compose::Request request{.name = context.text("name"), .spread = context.on("spread")};
        request.deploy = {
            options.hosts, domain, options.port, out.application.health, balancer_ports(api)
        };
        request.deploy->inspect_directory =
            [&](const std::string& job, const std::string& below, const std::string& volume) {
                const auto registered = api.get({"job", job});
                if (!registered && registered.error().code != ErrorCode::NotFound &&
                    !context.on("output")) {
                    return compose::DirectoryUse{.obstacle = "the registered job cannot be read"};
                }
                return inspect_mounted_directory(
                    directory, below, volume, registered.value_or(Value())
                );
            };
        auto imported = import_for_deploy(context, directory, std::move(request));
        if (!imported && is_git_push(context) && imported.error().message.contains("-port")) {
            imported.error().message += ", and commit the job file that deploy -output prints";
        }
        NL_TRY(out.imported, std::move(imported));
        options.name = out.imported->name;
        out.application.description =
            fmt::format("A compose project: {}", fmt::join(out.imported->services, ", "));
        std::ranges::copy(out.imported->notes, std::back_inserter(out.application.notes));
        out.file.text = out.imported->job;
    } else {
        if (options.hosts.empty() && !domain.empty()) {
            options.hosts = {options.name + "." + domain};
        }
        options.has_private_network = Doc(network)["Ready"].flag();
        NL_TRY(out.file.text, detect::job_file_text(out.application, options));
    }
    for (const std::string& argument : options.build_arguments) {
        if (out.imported || !detect::is_public_assignment(argument)) {
            out.application.notes.push_back(fmt::format(
                "-build-arg {} is not stored in the job file, so pass it to every deployment. "
                "Images reveal their build arguments: use -build-secret for secrets.",
                argument.substr(0, argument.find('='))
            ));
        }
    }
    out.comment = project_comment(context, api, directory, options.name);
    out.file.text += out.comment;
    out.path =
        path.empty() ? fmt::format("{}/{}{}", directory, options.name, kJobFileSuffix) : path;
    out.file.name = std::filesystem::path(out.path).filename();
    return out;
}

Result<void> write_project(
    Context& context, const std::string& directory, const GeneratedProject& project
) {
    // A preview never writes the main job's secrets.
    if (project.imported && !context.flags().given("preview")) {
        compose::Import located = *project.imported;
        std::erase_if(located.secrets, [](const compose::Secret& one) {
            return one.is_environment;
        });
        for (compose::Secret& secret : located.secrets) {
            secret.file = secret.file.empty()
                              ? ""
                              : (std::filesystem::path(directory) / secret.file).string();
        }
        NL_TRY_VOID(store_compose_secrets(context, located));
    }
    const detect::Application& application = project.application;
    std::vector<std::string> others;
    for (const auto& [name, text] :
         {std::pair("Dockerfile", &application.dockerfile),
          std::pair(".dockerignore", &application.dockerignore)}) {
        if (!text->empty()) {
            NL_TRY_VOID(io::write_file_atomic(
                fmt::format("{}/{}", directory, name), *text, kProjectFileMode
            ));
            others.emplace_back(name);
        }
    }
    NL_TRY_VOID(io::write_file_atomic(project.path, project.file.text, kProjectFileMode));
    const std::string written =
        is_git_push(context)
            ? "To change its settings, commit a job file from nomad-lite deploy -output."
        : others.empty()
            ? fmt::format(
                  "Wrote {}: you can edit it, and it will not be overwritten.", project.file.name
              )
            : fmt::format(
                  "Wrote {} and {}: you can edit them, and they will not be overwritten.",
                  fmt::join(others, ", "),
                  project.file.name
              );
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
        if (std::ranges::count(application.volumes, path) == 0) {
            context.ui().warn(fmt::format(
                "The base image has VOLUME {0}, whose data is lost with each version. To keep it, "
                "delete {1} and deploy with -volume {0}.",
                path,
                project.file.name
            ));
        }
    }
    if (!application.is_port_assumed || image.port == 0 || image.port == application.port) {
        return {};
    }
    application.port = image.port;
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
    context.ui().warn(fmt::format(
        "The application responds, but has no public page at /, so {} now checks only its port. "
        "An HTTP check of a path such as /healthz would also notice a broken version.",
        project.file.name
    ));
    return rewrite_job_file(project);
}

}  // namespace nl::cli
