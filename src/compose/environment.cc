#include "compose/environment.h"

#include "base/strings.h"
#include "compose/reading/project.h"

#include <algorithm>

namespace nl::compose {
namespace {

/// Returns where `word` is a whole part of the file's name, or npos.
std::size_t find_name_part(const std::string& path, std::string_view word) {
    constexpr std::string_view kSeparators = "./-_";
    for (std::size_t at = path.find(word, path.rfind('/') + 1); at != std::string::npos;
         at = path.find(word, at + 1)) {
        const std::size_t end = at + word.size();
        if ((at == 0 || kSeparators.contains(path[at - 1])) &&
            (end == path.size() || kSeparators.contains(path[end]))) {
            return at;
        }
    }
    return std::string::npos;
}

}  // namespace

std::string own_secrets_file(const World& world, const std::string& path) {
    const std::string name = world.preview_env_files ? "preview" : world.environment;
    const bool is_named =
        world.preview_env_files &&
        std::ranges::contains(
            *world.preview_env_files, strings::clean_path(path), strings::clean_path
        );
    if (name.empty() || path == "/dev/null" || is_named) {
        return path;
    }
    for (const std::string_view word : {"production", "prod"}) {
        if (const std::size_t at = find_name_part(path, word); at != std::string::npos) {
            return std::string(path).replace(at, word.size(), name);
        }
    }
    // An environment that is called "env" must not take ".env" for its own.
    const bool is_own = name != "env" && find_name_part(path, name) != std::string::npos;
    return is_own ? path : path + "." + name;
}

bool names_production(const std::string& path) {
    return find_name_part(path, "production") != std::string::npos ||
           find_name_part(path, "prod") != std::string::npos;
}

bool is_shared_setting(const Project& project, const World& world, const Node& setting) {
    return !world.environment.empty() &&
           find_name_part(project.sources.at(setting.place.file).name, world.environment) ==
               std::string::npos;
}

bool is_from_variable(const Project& project, const Node& setting, std::string_view value) {
    const bool uses_variable =
        setting.uses_variable || std::ranges::any_of(setting.items, &Node::uses_variable);
    return uses_variable && std::ranges::any_of(project.substitutions, [&](const auto& variable) {
               const auto& [name, text] = variable;
               return name != "PWD" && name != "HOME" &&
                      (value == text || value.starts_with(text + "/") ||
                       value.starts_with(text + "_") || value.starts_with(text + "-"));
           });
}

bool is_system_path(std::string_view path) {
    const auto is_within = [&](std::string_view top) {
        return path.starts_with(top) && (path.size() == top.size() || path[top.size()] == '/');
    };
    const auto tops = {"/dev", "/proc", "/sys", "/var/run", "/etc/localtime", "/etc/timezone"};
    return path.ends_with(".sock") || std::ranges::any_of(tops, is_within);
}

}  // namespace nl::compose
