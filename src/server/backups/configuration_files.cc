#include "server/backups/configuration_files.h"

#include "base/strings.h"
#include "base/value_access.h"

#include <algorithm>

namespace nl::server {
namespace {

bool is_at_or_below(const std::string& path, const std::string& directory) {
    return (strings::clean_path(path) + "/").starts_with(strings::clean_path(directory) + "/");
}

/// Only the name tells a configuration from live data and keys.
bool has_configuration_name(std::string_view path) {
    return path.ends_with("conf") || path.ends_with("conf.d");
}

bool mounts_configuration(const BindMount& mount, bool runs_user_command) {
    return has_configuration_name(mount.target) ||
           (!runs_user_command && is_at_or_below(mount.target, "/etc/postgresql"));
}

/// A block of a driver's options is either a map or a list of maps.
Value::List option_blocks(const model::Task& task, std::string_view key) {
    const Value& given = value_or_null_at(task.config, {key});
    Value::List out = list_at(task.config, {key});
    out.push_back(given);
    std::erase_if(out, [](const Value& block) { return block.as_map() == nullptr; });
    return out;
}

/// A volume that is populated from the task's directory counts as a mount of its source.
std::vector<BindMount> bind_mounts(const model::Task& task) {
    std::vector<BindMount> out;
    const auto add = [&](std::string_view source, std::string_view target) {
        if (!source.empty() && !source.contains("${") && !target.contains("${")) {
            out.push_back({strings::clean_path(source), strings::clean_path(target)});
        }
    };
    for (const std::string& volume : text_list_at(task.config, {"volumes"})) {
        if (const auto parts = strings::split(volume, ":"); parts.size() > 1) {
            add(parts[0], parts[1]);
        }
    }
    for (const char* key : {"mount", "mounts"}) {
        for (const Value& block : option_blocks(task, key)) {
            if (text_at(block, {"type"}) == "bind") {
                add(text_at(block, {"source"}), text_at(block, {"target"}));
            }
        }
    }
    for (const Value& block : option_blocks(task, "populate_volumes")) {
        for (const auto& entry : *block.as_map()) {
            add(text_at(block, {entry.first}), entry.first);
        }
    }
    return out;
}

}  // namespace

bool is_literal_template(const model::Template& file) {
    return !file.embedded_tmpl.contains(file.left_delim.empty() ? "{{" : file.left_delim);
}

ConfigurationFiles configuration_files(const model::Task& task, bool runs_user_command) {
    ConfigurationFiles out{.templates = {}, .artifacts = {}, .mounts = bind_mounts(task)};
    const auto is_mounted_as_configuration = [&](const std::string& path) {
        return std::ranges::any_of(out.mounts, [&](const BindMount& mount) {
            return is_at_or_below(mount.source, path) &&
                   mounts_configuration(mount, runs_user_command);
        });
    };
    std::vector<std::string> provided;
    for (model::Template file : task.templates) {
        std::string& path = file.dest_path;
        path = strings::replace_all(path, "${NOMAD_TASK_DIR}", "local");
        path = strings::replace_all(path, "${NOMAD_SECRETS_DIR}", "secrets");
        path = strings::clean_path(strings::trim_left(path, "/"));
        const bool is_named = has_configuration_name(path) || is_mounted_as_configuration(path);
        const bool is_wanted = path.starts_with("secrets/") ? is_named && !runs_user_command
                                                            : is_named || !runs_user_command;
        const bool is_in_task_directory = !path.starts_with("..") && !path.contains("${");
        if (is_wanted && is_in_task_directory && !file.envvars && !file.embedded_tmpl.empty()) {
            provided.push_back(path);
            out.templates.push_back(std::move(file));
        }
    }
    for (const model::TaskArtifact& artifact : task.artifacts) {
        const bool is_named = has_configuration_name(artifact.getter_source) ||
                              (artifact.getter_source.starts_with("image::") &&
                               is_mounted_as_configuration(artifact.relative_dest));
        const bool may_need_secrets =
            !artifact.getter_headers.empty() || artifact.getter_source.contains("${");
        if (is_named && !may_need_secrets) {
            provided.push_back(artifact.relative_dest);
            out.artifacts.push_back(artifact);
        }
    }
    std::erase_if(out.mounts, [&](const BindMount& mount) {
        if (mount.source.starts_with('/')) {
            return !mounts_configuration(mount, runs_user_command);
        }
        return std::ranges::none_of(provided, [&](const std::string& path) {
            return is_at_or_below(path, mount.source) || is_at_or_below(mount.source, path);
        });
    });
    return out;
}

}  // namespace nl::server
