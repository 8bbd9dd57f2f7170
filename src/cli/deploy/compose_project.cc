#include "cli/deploy/compose_project.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/deploy/compose_choice.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/docker_resolver.h"
#include "cli/deploy/edited_job_file.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/preview.h"
#include "cli/deploy/preview_flags.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_mounts.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "cli/job/job_import_compose.h"
#include "compose/env_secrets.h"
#include "detect/generated_file.h"
#include "expr/capture_adapter.h"
#include "io/files.h"
#include "model/anonymous_volumes.h"
#include "release/generated_files.h"
#include "release/job_outline.h"
#include "routing/network.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// No group of a converted project has this name, so no task can read the variable.
constexpr const char* kInputsVariable = "/deploy~inputs";

std::string checksum_of_text(std::string_view text) {
    return fmt::format("{:08x}", crc32c(text));
}

/// Returns the checkout and the shell, with the stored env files in place of missing ones.
compose::World world_of_project(const Context& context, ComposeProject& project) {
    const compose::World local = compose_world(context.env());
    const auto is_replaced = [local, &project](const std::string& path) {
        return project.stored.files.contains(path) &&
               local.inspect(path) == compose::PathKind::Nothing;
    };
    compose::World world = local;
    world.inspect = [local, is_replaced](const std::string& path) {
        return is_replaced(path) ? compose::PathKind::File : local.inspect(path);
    };
    world.read = [local, is_replaced, &project](const std::string& path) -> Result<std::string> {
        if (!is_replaced(path)) {
            return local.read(path);
        }
        project.remembered.insert(path);
        return project.stored.files.at(path);
    };
    world.variable = [local, &project](std::string_view name) {
        auto value = local.variable(name);
        if (value && name != "PWD" && name != "HOME") {
            project.from_shell.emplace(name);
        }
        if (value && compose::looks_secret(name, *value)) {
            project.used.variables[std::string(name)] = *value;
        }
        return value;
    };
    world.on_env_file = [&project](const std::string& path, const std::string& text) {
        project.used.files[path] = text;
    };
    return world;
}

compose::Deployment deployment_of_project(
    const std::string& directory, const detect::DeployOptions& options, ComposeProject& project
) {
    compose::Deployment out{
        .hosts = options.hosts,
        .domain = options.domain,
        .port = options.port,
        .health = options.health.empty() ? "/" : options.health,
        .balancer_ports = options.balancer_ports,
        .separates_services = options.separates_services,
        .mounted_checkout = options.mounted_checkout,
        .node = options.node,
        .starts_first = options.starts_first
    };
    for (const Doc task : tasks_of_job(project.registered)) {
        for (const char* key : {"args", "entrypoint"}) {
            for (const Doc word : task["Config"][key].list()) {
                out.registered_arguments += word.text() + " ";
            }
        }
    }
    for (const std::string& entry : options.image_volumes) {
        const std::size_t colon = entry.find(':');
        out.image_volumes[entry.substr(0, colon)].insert(entry.substr(colon + 1));
    }
    out.inspect_directory = [&](const std::string& path, const std::string& volume) {
        return inspect_mounted_directory(
            directory, options.mounted_checkout, path, volume, project.registered
        );
    };
    out.remembered_variable = [&project](std::string_view name) -> std::optional<std::string> {
        const auto stored = project.stored.variables.find(name);
        if (stored == project.stored.variables.end()) {
            project.unset.emplace(name);
            return std::nullopt;
        }
        project.remembered.emplace(name);
        project.used.variables.insert(*stored);
        return stored->second;
    };
    return out;
}

bool are_volumes_allowed(Api& api) {
    const Value nodes = api.get_for_display({"nodes"});
    std::set<bool> found;
    for (const Doc node : Doc(nodes).list()) {
        const Doc docker = node["Drivers"]["docker"];
        if (docker["Detected"].flag() && node["Status"].text() == "ready") {
            found.insert(!docker["Attributes"]["driver.docker.volumes.enabled"].is_null());
        }
    }
    return found.contains(true) && !found.contains(false);
}

/// `name` is empty if the compose file chooses it.
Result<void> run_conversion(
    const Context& context,
    const std::string& directory,
    const std::string& name,
    const detect::DeployOptions& options,
    ComposeProject& project
) {
    project.used = {};
    project.remembered = project.from_shell = project.unset = {};
    const ScopedWorkingDirectory working(directory);
    const compose::Request request{
        .files = options.compose_files,
        .name = name,
        .profiles = options.profiles,
        .env_files = options.env_files,
        .once = {},
        .deploy = deployment_of_project(directory, options, project),
        .spread = options.spread
    };
    compose::World world = world_of_project(context, project);
    world.environment = options.environment;
    // The first conversion finds only the name of production's job, which its .env may set.
    if (starts_preview(context) && !project.job.empty()) {
        world.preview_env_files = options.env_files;
    }
    world.allows_volumes = [&project] { return project.are_volumes_allowed; };
    NL_TRY(project.result, compose::import_project(request, world));
    return {};
}

/// Returns the checkout whose paths the registered job mounts, if the nodes still have them.
Result<std::string> find_mounted_checkout(
    Api& api, const std::string& directory, const detect::DeployOptions& options, Doc registered
) {
    if (registered.is_null()) {
        return "";
    }
    const std::vector<ConfiguredMount> mounts = configured_mounts(registered);
    // The job file need not be committed.
    const bool is_recorded =
        !options.mounted_checkout.empty() || !options.directory_checksum.empty();
    NL_TRY(
        const std::string source,
        is_recorded || mounts.empty() ? std::string() : registered_source(api, registered)
    );
    const auto submitted = detect::read_generation_record(source);
    const detect::DeployOptions& earlier = submitted ? submitted->options : options;
    std::string checkout = earlier.mounted_checkout;
    for (const ConfiguredMount& mount : mounts) {
        for (std::filesystem::path above = mount.source; above.has_relative_path();
             above = above.parent_path()) {
            if (checksum_of_text(above.string()) == earlier.directory_checksum) {
                checkout = above.string();
            }
        }
    }
    if (checkout.empty() || checkout == directory) {
        return "";
    }
    NL_TRY(
        const Value answers,
        ask_engines(api, registered["ID"].text(), {{"Paths", Value::List(1, Value(checkout))}})
    );
    const Value::List& nodes = Doc(answers)["Nodes"].list();
    const bool has_moved =
        std::ranges::none_of(
            nodes, [](Doc node) { return node["Paths"].is_null() || !node["Paths"].list().empty(); }
        ) &&
        std::ranges::any_of(nodes, [&](Doc node) {
            return options.node.empty() ? nodes.size() == 1
                                        : node["NodeName"].text() == options.node;
        });
    return has_moved ? "" : checkout;
}

/// Takes over the node and the anonymous volumes, so that the job stays with its data.
void follow_registered_job(Doc registered, detect::DeployOptions& options) {
    for (const Doc group : registered["TaskGroups"].list()) {
        for (const Doc constraint : group["Constraints"].list()) {
            if (constraint["LTarget"].text() == "${node.unique.name}" &&
                constraint["Operand"].text() == "=") {
                options.node = constraint["RTarget"].text();
            }
        }
    }
    for (const Doc task : tasks_of_job(registered)) {
        for (const Doc mount : task["VolumeMounts"].list()) {
            if (mount["Volume"].text().starts_with(model::kAnonymousVolumeLabel)) {
                detect::append_missing(
                    options.image_volumes, {task["Name"].text() + ":" + mount["Destination"].text()}
                );
            }
        }
    }
}

Result<release::InputFacts> gather_input_facts(
    Api& api,
    const std::string& directory,
    const detect::DeployOptions& options,
    const ComposeProject& project,
    bool has_failed
) {
    const auto is_absent = [&](const std::string& path) {
        return !project.stored.files.contains(path) &&
               !io::exists((std::filesystem::path(directory) / path).string());
    };
    release::InputFacts out{
        .has_failed = has_failed,
        .has_read_env_files = !project.used.files.empty(),
        .unset = project.unset
    };
    std::ranges::copy_if(
        options.read_env_files, std::back_inserter(out.absent_env_files), is_absent
    );
    if (options.directory_checksum.empty() || project.stored.is_stored) {
        return out;
    }
    NL_TRY(const StringMap stored, or_empty_if_rejected(read_job_secrets(api, project.job)));
    std::set<std::string> supplied = release::variable_use_of_job(project.registered).items;
    for (const compose::Secret& secret : project.result.secrets) {
        if (stored.contains(secret.item) && secret.value == stored.at(secret.item)) {
            supplied.erase(secret.item);
        }
    }
    out.unrecorded = {
        .is_other_checkout = options.directory_checksum != checksum_of_text(directory),
        .is_default_env_file_absent = is_absent(".env"),
        .supplied_items = std::move(supplied)
    };
    return out;
}

/// `options` are those of the existing job file if `has_compose_file` is set. `registered` is null
/// unless the job is a Compose project.
release::LayoutFacts gather_layout_facts(
    const Context& context,
    const std::string& directory,
    const detect::DeployOptions& options,
    bool has_compose_file,
    Doc registered
) {
    release::LayoutFacts out{
        .is_spread_given = context.flags().given("spread"),
        .has_private_network = options.has_private_network
    };
    if (has_compose_file) {
        out.file_separates = options.separates_services;
    }
    if (!registered.is_null()) {
        out.job_separates =
            registered["TaskGroups"].at(0)["Networks"].at(0)["Mode"].text() == "bridge";
    }
    if (release::prefers_separate_groups(out)) {
        out.project_names_resolver = !files_naming_resolver(directory).empty();
        out.job_names_resolver =
            out.project_names_resolver && !task_naming_resolver(registered).empty();
    }
    return out;
}

/// Falls back to one group if a new project cannot have separate ones.
Result<void> convert_with_layout(
    const Context& context,
    const std::string& directory,
    const std::string& name,
    const release::Layout& layout,
    bool is_new_project,
    detect::DeployOptions& options,
    ComposeProject& project
) {
    options.separates_services = layout.separates_services;
    project.lacks_docker_resolver = layout.lacks_docker_resolver;
    std::string note = layout.note;
    auto converted = run_conversion(context, directory, name, options, project);
    if (!converted && options.separates_services && is_new_project) {
        const std::string obstacle = converted.error().message;
        note = obstacle.substr(0, obstacle.rfind(';')) + ", so an update restarts all of them";
        options.separates_services = false;
        converted = run_conversion(context, directory, name, options, project);
    }
    if (converted && !note.empty()) {
        project.result.notes.push_back(std::move(note));
    }
    return converted;
}

/// Docker would mount an empty directory in place of a file that is not committed.
Result<void> check_embedded_files_exist(const std::string& earlier, const ComposeProject& project) {
    const std::set<std::string> embedded = release::outline_job_file(earlier).embedded_paths;
    for (const std::string& path : project.result.missing_paths) {
        if (embedded.contains(path)) {
            return failure("the project mounts {}, which this checkout lacks", path);
        }
    }
    return {};
}

/// The scheduler would not place the job either, but only after it has become the current version.
Result<void> check_port_addresses(Api& api, std::set<std::string> missing) {
    if (missing.empty()) {
        return {};
    }
    NL_TRY(const Value nodes, api.find_if_allowed({"nodes"}, {{"resources", "true"}}));
    for (const Doc node : Doc(nodes).list()) {
        for (const Doc network : node["NodeResources"]["NodeNetworks"].list()) {
            for (const Doc one : network["Addresses"].list()) {
                const auto known = routing::parse_ip(one["Address"].text());
                std::erase_if(missing, [&](const std::string& address) {
                    return known && known == routing::parse_ip(address);
                });
            }
        }
    }
    if (nodes.is_null() || missing.empty()) {
        return {};
    }
    return failure(
        "a port is bound to {0}, which no node offers: correct the address, or add `client {{ "
        "host_network \"private\" {{ cidr = \"{0}/{1}\" }} }}` to the configuration of the node "
        "that "
        "has it, and restart its agent",
        *missing.begin(),
        missing.begin()->contains(':') ? 128 : 32
    );
}

void record_conversion(
    const std::string& directory, const ComposeProject& project, detect::DeployOptions& options
) {
    options.name = project.result.name;
    options.compose = true;
    options.compose_checksum = checksum_of_compose_files(directory, options);
    options.directory_checksum.clear();
    options.setting_hashes = hash_settings(project.result.job);
    options.read_env_files.clear();
    for (const auto& entry : project.used.files) {
        options.read_env_files.push_back(entry.first);
    }
    std::ranges::sort(options.image_volumes);
    if (std::ranges::all_of(project.result.node_paths, [](const compose::NodePath& path) {
            return path.local.empty();
        })) {
        options.mounted_checkout.clear();
    } else if (options.mounted_checkout.empty()) {
        options.mounted_checkout = directory;
    }
}

}  // namespace

std::string preview_name(const Context& context, const std::string& directory) {
    const std::string given = context.text("preview");
    return given.empty() ? git_output(directory, {"symbolic-ref", "--short", "HEAD"}) : given;
}

Result<ProjectInputs> read_stored_inputs(Api& api, const std::string& job) {
    NL_TRY(StringMap items, or_empty_if_rejected(read_job_secrets(api, job + kInputsVariable)));
    ProjectInputs out{
        .accepted_settings = items.contains("settings") ? items.at("settings") : "",
        .is_stored = !items.empty()
    };
    for (const auto& [key, to] :
         {std::pair("files", &out.files), std::pair("variables", &out.variables)}) {
        const Value parsed = parse_json(items[key]).value_or(Value());
        for (const auto& [name, text] : Doc(parsed).map()) {
            (*to)[name] = Doc(text).text();
        }
    }
    return out;
}

std::string service_of_task(const ComposeProject* project, const std::string& task) {
    if (project == nullptr || project->result.service_names.contains(task)) {
        return task;
    }
    const std::string service = expr::first_capture(task, "^(.*)-[0-9]+$");
    return project->result.service_names.contains(service) ? service : task;
}

std::string text_of_compose_files(
    const std::string& directory, const detect::DeployOptions& options
) {
    const detect::SourceTree tree = source_tree_of(directory);
    std::string all;
    for (const std::string& name : tree.list("")) {
        const std::string part =
            expr::first_capture(name, R"(\A(?:docker-)?compose(\.(?:[\w-]+\.)?)ya?ml\z)");
        const bool is_read =
            part == "." || part == ".override." || part == "." + options.environment + ".";
        all += is_read ? tree.text(name) : "";
    }
    for (const std::string& name : options.compose_files) {
        all += tree.text(name);
    }
    return all;
}

std::string checksum_of_compose_files(
    const std::string& directory, const detect::DeployOptions& options
) {
    return checksum_of_text(text_of_compose_files(directory, options));
}

Result<void> convert_compose_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& earlier,
    detect::DeployOptions& options,
    ComposeProject& project
) {
    const bool is_new_file = earlier.empty();
    const bool is_preview = context.flags().given("preview");
    std::string name =
        is_new_file && options.environment.empty() ? context.text("name") : options.name;
    if (project.job.empty()) {
        const bool is_named =
            name.empty() && run_conversion(context, directory, "", options, project);
        project.job = is_named ? project.result.name : options.name;
    }
    name = name.empty() && is_preview ? project.job : name;
    // Only now is the job's name known, which may come from the Compose file.
    NL_TRY(
        project.preview_flags, recall_preview_flags(context, api, directory, project.job, options)
    );
    NL_TRY_OR(
        project.registered,
        unless_printing(context, api.find({"job", project.job})),
        "cannot read the job {}",
        project.job
    );
    const bool is_deployed = !project.registered.is_null();
    project.are_volumes_allowed = are_volumes_allowed(api);
    // A preview never gets the main job's secrets.
    if (is_deployed && !is_preview) {
        NL_TRY(project.stored, read_stored_inputs(api, project.job));
    }
    follow_registered_job(project.registered, options);
    NL_TRY(
        options.mounted_checkout, find_mounted_checkout(api, directory, options, project.registered)
    );
    // A job that ran only the Dockerfile has no layout to keep.
    NL_TRY(const std::string source, registered_source(api, project.registered));
    const Doc running = may_be_compose_job_file(source) ? Doc(project.registered) : Doc();
    const bool has_compose_file = !is_new_file && may_be_compose_job_file(earlier);
    const release::Layout layout = release::plan_layout(
        gather_layout_facts(context, directory, options, has_compose_file, running)
    );
    const auto converted =
        convert_with_layout(context, directory, name, layout, running.is_null(), options, project);
    if (is_deployed) {
        NL_TRY(
            const release::InputFacts inputs,
            gather_input_facts(api, directory, options, project, !converted)
        );
        project.missing_input = release::missing_input(inputs);
    }
    if (!project.missing_input.empty()) {
        return failure(
            "the last deployment used {}, which is missing here, and this token finds no stored "
            "copy: provide it, if only empty, or deploy once from where it is",
            project.missing_input
        );
    }
    NL_TRY_VOID(converted);
    NL_TRY_VOID(check_embedded_files_exist(earlier, project));
    if (!context.on("output")) {
        NL_TRY_VOID(check_port_addresses(api, project.result.port_addresses));
    }
    if (project.used.files.empty() && io::exists(directory + "/.env")) {
        if (is_preview) {
            print_progress(
                context,
                "A preview does not read production's .env. Put its own values into .env.preview, "
                "or name a file with -env-file."
            );
        } else if (!options.environment.empty()) {
            project.result.notes.push_back(fmt::format(
                "An environment does not read production's .env. Put its own values into .env.{}.",
                options.environment
            ));
        }
    }
    record_conversion(directory, project, options);
    return {};
}

Result<void> complete_compose_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const release::ImageVolumes& image_volumes,
    detect::DeployOptions& options,
    ComposeProject& project
) {
    detect::DeployOptions completed = options;
    completed.image_volumes = release::plan_image_volumes(options.image_volumes, image_volumes);
    NL_TRY_VOID(check_mounted_checkout(context, project.result.node_paths));
    NL_TRY(
        completed.node,
        choose_node_for_paths(
            api, project.job, project.result.node_paths, project.registered, options.node
        )
    );
    if (completed.node == options.node && completed.image_volumes == options.image_volumes) {
        return {};
    }
    const compose::Import first = project.result;
    NL_TRY_VOID(run_conversion(context, directory, options.name, completed, project));
    for (const std::string& note : project.result.notes) {
        if (project.registered.is_null() && std::ranges::count(first.notes, note) == 0) {
            context.ui().warn(note);
        }
    }
    // A VOLUME at which the project mounts something needs no record.
    if (project.result.job != first.job) {
        options = std::move(completed);
        record_conversion(directory, project, options);
    }
    return {};
}

void store_project_inputs(const Context& context, Api& api, const ComposeProject& project) {
    const ProjectInputs& used = project.used;
    // An empty record shows other checkouts that the unset variables have no value here either.
    if (used.files == project.stored.files && used.variables == project.stored.variables &&
        used.accepted_settings == project.stored.accepted_settings &&
        (project.stored.is_stored || project.unset.empty())) {
        return;
    }
    const auto json = [](const StringMap& map) {
        return write_json(Value::Map(map.begin(), map.end()), JsonStyle::Compact);
    };
    const auto stored =
        update_variable(api, "nomad/jobs/" + project.job + kInputsVariable, [&](const StringMap&) {
            return StringMap{
                {"files", json(used.files)},
                {"variables", json(used.variables)},
                {"settings", used.accepted_settings}
            };
        });
    if (!stored) {
        context.ui().warn(fmt::format(
            "A checkout that lacks the env files cannot deploy changes: {}", stored.error().message
        ));
    }
}

}  // namespace nl::cli
