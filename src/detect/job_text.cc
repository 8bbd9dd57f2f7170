// Generates the job file for `deploy` as short, readable HCL.

#include "base/bytes.h"
#include "base/strings.h"
#include "compose/created_volumes.h"
#include "compose/hcl_text.h"
#include "compose/publishing.h"
#include "compose/services/project_volumes.h"
#include "detect/application.h"
#include "detect/database_url.h"
#include "detect/label.h"
#include "detect/stacks/stack.h"

#include <algorithm>
#include <set>

namespace nl::detect {
namespace {

using compose::HclBody;

/// Uses the job's ID at run time instead of its name in this file, so that a preview has separate
/// secrets.
constexpr const char* kSecretsTemplate =
    R"({{ $own := printf "nomad/jobs/%s" @job@ }}{{ if nomadVarExists $own }}{{ range $name, $value := nomadVar $own }}{{ $name }}={{ $value | toJSON }}
{{ end }}{{ end }})";

/// Maps labels to paths. The volume for /var/lib/data of the job "shop" is "shop_var-lib-data".
StringMap volume_labels(const Application& application, const DeployOptions& options) {
    StringMap out;
    // These labels make a new volume take over what the running container has at that path.
    for (const std::string& entry : options.image_volumes) {
        if (entry.starts_with(':')) {
            out[compose::anonymous_volume_label("first-instance", entry.substr(1))] =
                entry.substr(1);
        }
    }
    for (const std::string& path : application.volumes) {
        if (std::ranges::count(options.image_volumes, ":" + path) > 0) {
            continue;
        }
        std::string label = as_label(path);
        if (label.empty() || out.contains(label)) {
            label = as_label(fmt::format("{:08x}-{}", crc32c(path), label));
        }
        out[label] = path;
    }
    return out;
}

class JobFileWriter {
public:
    JobFileWriter(const Application& application, const DeployOptions& options)
        : application_(application),
          options_(options),
          volumes_(volume_labels(application, options)) {}

    void write(HclBody& job) const {
        add_meta(job);
        if (is_periodic()) {
            job.set_text("type", "batch");
            HclBody& periodic = job.block("periodic");
            periodic.set_list("crons", {options_.schedule});
            periodic.set_text("time_zone", "UTC");
            periodic.set("prohibit_overlap", "true");
        }
        const bool listens = !is_periodic() && (is_site() || options_.port != 0);
        const std::string part = listens ? "web" : "main";
        HclBody& group = job.block("group", {part});
        add_network(group, listens);
        if (listens) {
            compose::add_web_service(group, options_.name, "http", hosts(), application_.health);
        }
        const bool shares_volumes = options_.starts_first && application_.workers.empty();
        const bool overlaps = listens && !has_fixed_port() && (volumes_.empty() || shares_volumes);
        if (is_periodic()) {
            // A failed command may have done a part of its work, such as sending mail.
            group.block("restart").set("attempts", "0");
            group.block("reschedule").set("attempts", "0");
        } else {
            compose::set_replacement(group.block("update"), overlaps);
            if (overlaps && volumes_.empty()) {
                compose::add_spare_instances(group);
            }
        }
        for (const auto& [label, path] : volumes_) {
            compose::add_created_volume(group, label, {options_.name + "_" + label, overlaps});
        }
        add_task(group.block("task", {part}), application_.command, listens);
        for (const auto& [name, command] : application_.workers) {
            const std::string label = name == part ? name + "-worker" : name;
            // Workers that share a volume must run on its node, and stop with the other writers.
            HclBody& owner = volumes_.empty() ? add_worker_group(job, label) : group;
            add_task(owner.block("task", {label}), command, false);
        }
    }

private:
    std::vector<std::string> hosts() const {
        return options_.hosts.empty() && !options_.domain.empty()
                   ? std::vector{options_.name + "." + options_.domain}
                   : options_.hosts;
    }
    bool is_periodic() const { return !options_.schedule.empty(); }
    bool is_site() const { return application_.kind == Application::Kind::Site; }
    bool is_container() const { return application_.kind == Application::Kind::Container; }
    bool has_fixed_port() const { return !is_container() && options_.port.value_or(0) > 0; }

    void add_meta(HclBody& job) const {
        StringMap entries{
            {kReleaseMeta, application_.release},
            {kDatabasesMeta, fmt::format("{}", fmt::join(options_.databases, ","))},
            {kDockerfileMeta, first_nonempty({options_.dockerfile, application_.site_dockerfile})},
            {kGeneratedSecretsMeta,
             fmt::format("{}", fmt::join(application_.generated_secrets, ","))},
        };
        for (const std::string& argument : options_.build_arguments) {
            if (is_public_assignment(argument)) {
                const auto parts = strings::split(argument, "=", 2);
                entries[fmt::format("{}{}", kBuildArgumentMetaPrefix, parts[0])] = parts[1];
            }
        }
        std::erase_if(entries, [](const auto& entry) { return entry.second.empty(); });
        if (!entries.empty()) {
            HclBody& meta = job.block("meta");
            for (const auto& [key, value] : entries) {
                meta.set(key, compose::hcl_raw_text(value));
            }
        }
    }

    void add_network(HclBody& group, bool listens) const {
        const bool is_private =
            options_.has_private_network && (is_container() || !options_.databases.empty());
        if (!listens && !is_private) {
            return;
        }
        HclBody& network = group.block("network");
        if (is_private) {
            network.set("mode", "\"bridge\" # reaches other services by name");
        }
        if (listens) {
            HclBody& port = network.block("port", {"http"});
            if (has_fixed_port()) {
                port.set("static", fmt::format("{}", *options_.port));
            } else if (application_.port > 0) {
                port.set("to", fmt::format("{} # {}", application_.port, application_.port_source));
            }
        }
    }

    HclBody& add_worker_group(HclBody& job, const std::string& name) const {
        HclBody& group = job.block("group", {name});
        add_network(group, false);
        HclBody& update = group.block("update");
        update.set("auto_revert", "true");
        update.set("min_healthy_time", "\"5s\" # a worker has no check, so it must run this long");
        return group;
    }

    void add_task(HclBody& task, const std::string& command, bool listens) const {
        task.set_text("driver", is_container() ? "docker" : is_site() ? "static" : "exec");
        HclBody& config = task.block("config");
        if (is_container()) {
            config.set("image", "var.image");
            if (listens) {
                config.set_list("ports", {"http"});
            }
        } else {
            HclBody& artifact = task.block("artifact");
            artifact.set("source", "\"image::${var.image}\"");
            artifact.set_text("destination", "local");
        }
        if (is_site()) {
            add_site_settings(task, config);
            return;
        }
        if (!command.empty()) {
            const std::vector<std::string> args = command_argv(command, !is_container());
            config.set_text("command", args.front());
            config.set_list("args", {args.begin() + 1, args.end()});
        }
        if (!is_container()) {
            config.set_text("work_dir", "/local");
        }
        add_environment(task, command, listens);
        task.block("resources")
            .set(
                "memory",
                fmt::format("{} # MB; the task is killed if it uses more", application_.memory_mb)
            );
        for (const auto& [label, path] : volumes_) {
            compose::add_volume_mount(task, label, path, false);
        }
        for (const std::string& database : options_.databases) {
            add_template(
                task,
                "\"secrets/database-" + database + "\"",
                "restart",
                database_url_template(
                    database, options_.has_private_network, application_.postgres_driver
                )
            );
        }
        add_template(
            task,
            fmt::format(
                "\"secrets/env\" # nomad-lite var set nomad/jobs/{} NAME=value", options_.name
            ),
            "rollout",
            kSecretsTemplate
        );
    }

    void add_site_settings(HclBody& task, HclBody& config) const {
        config.set_text("root", application_.root.empty() ? "local" : "local/" + application_.root);
        config.set_text("port", "http");
        if (application_.is_single_page) {
            config.set("fallback", "\"index.html\" # for a single-page application");
        } else {
            config.comment("fallback = \"index.html\" # for a single-page application");
        }
        HclBody& resources = task.block("resources");
        resources.set("cpu", "50");
        resources.set("memory", "64");
    }

    void add_environment(HclBody& task, const std::string& command, bool listens) const {
        HclBody env;
        if (listens) {
            env.set(
                "PORT",
                is_container() ? fmt::format("\"{}\"", application_.port) : "\"${NOMAD_PORT_http}\""
            );
        }
        if (!is_container() && command.starts_with("node ")) {
            env.set_text("NODE_ENV", "production");
        }
        for (const auto& [name, value] : application_.environment) {
            env.set_text(name, value);
        }
        if (!env.empty()) {
            task.block("env").append(std::move(env));
        }
    }

    void add_template(
        HclBody& task,
        const std::string& destination,
        std::string_view change_mode,
        std::string_view data
    ) const {
        const std::string text = fill_placeholders(
            data,
            {{"job", is_periodic() ? "(env \"NOMAD_JOB_PARENT_ID\")" : "(env \"NOMAD_JOB_ID\")"}}
        );
        HclBody& block = task.block("template");
        block.set("destination", destination);
        block.set("env", "true");
        block.set_text("change_mode", is_periodic() ? "noop" : change_mode);
        block.set("data", strings::replace_all("<<-END\n" + text + "END", "\n", "\n          "));
    }

    const Application& application_;
    const DeployOptions& options_;
    const StringMap volumes_;
};

}  // namespace

Result<std::string> job_file_text(const Application& application, const DeployOptions& options) {
    HclBody file;
    JobFileWriter(application, options).write(file.block("job", {options.name}));
    return compose::formatted_job_file(
        compose::image_variables_text({"image"}) +
            strings::replace_all(file.str(), "{\n}\n", "{}\n"),
        options.name
    );
}

}  // namespace nl::detect
