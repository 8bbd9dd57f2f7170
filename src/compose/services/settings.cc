#include "compose/services/settings.h"

#include "compose/env_secrets.h"
#include "compose/environment.h"
#include "compose/reading/env_file.h"
#include "compose/reading/paths.h"
#include "compose/value_parsers.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>

namespace nl::compose {
namespace {

/// Compose's default file names and override file names.
constexpr std::array<std::string_view, 4> kDefaultComposeFiles{
    "compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"
};
constexpr std::array<std::string_view, 4> kDefaultOverrideFiles{
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml"
};

std::vector<std::string> listed(const std::optional<std::string>& text, char sign) {
    std::vector<std::string> out;
    const std::string all = text.value_or("");
    for (std::string_view one : split(all, sign)) {
        one.remove_prefix(std::min(one.find_first_not_of(' '), one.size()));
        one = one.substr(0, one.find_last_not_of(' ') + 1);
        if (!one.empty()) {
            out.emplace_back(one);
        }
    }
    return out;
}

bool is_file(const World& world, const std::string& path) {
    const PathKind kind = world.inspect(path);
    return kind != PathKind::Nothing && kind != PathKind::Directory;
}

/// Returns the default files of the nearest directory that has any, searching upwards.
std::vector<std::string> usual_files(const World& world) {
    const auto above = std::ranges::count(world.working_directory, '/');
    std::string directory;
    for (std::ptrdiff_t i = 0; i <= above; ++i, directory += "../") {
        std::vector<std::string> out;
        for (const auto& names : {kDefaultComposeFiles, kDefaultOverrideFiles}) {
            const auto* at = std::ranges::find_if(names, [&](std::string_view name) {
                return is_file(world, directory + std::string(name));
            });
            if (at == names.end()) {
                break;
            }
            out.push_back(directory + std::string(*at));
        }
        if (!out.empty()) {
            return out;
        }
    }
    return {};
}

/// Adds compose.NAME.yaml, so that it overrides the other files.
void add_environment_file(const World& world, std::vector<std::string>& files) {
    if (world.environment.empty()) {
        return;
    }
    for (const std::string_view usual : kDefaultComposeFiles) {
        const std::string name =
            std::string(usual).insert(usual.rfind('.'), "." + world.environment);
        const std::string path = joined_path(world, parent_directory_of(files.front()), name);
        if (is_file(world, path)) {
            if (std::ranges::count(files, path) == 0) {
                files.push_back(path);
            }
            return;
        }
    }
}

Result<bool> is_switched_on(const World& world, std::string_view name) {
    constexpr std::array<std::string_view, 6> kOn{"1", "t", "T", "true", "True", "TRUE"};
    constexpr std::array<std::string_view, 7> kOff{"", "0", "f", "F", "false", "False", "FALSE"};
    const std::string value = world.variable(name).value_or("");
    const bool is_on = std::ranges::find(kOn, value) != kOn.end();
    if (!is_on && std::ranges::find(kOff, value) == kOff.end()) {
        return fail(
            ErrorCode::InvalidArgument, "{} must be true or false, not \"{}\"", name, value
        );
    }
    return is_on;
}

/// Returns the shell's variables that a copy must not get. A tool such as direnv loads production's
/// .env into the shell, where it would win over the copy's own file.
std::set<std::string, std::less<>> variables_of_production(const World& world) {
    const auto values_in = [&](const std::string& path) {
        std::map<std::string, std::string> out;
        const Lookup unset = [](std::string_view) { return std::optional<std::string>(); };
        const auto entries =
            read_env_file(read_text(world, path).value_or(""), path, unset, [](int, auto) {});
        for (const EnvEntry& entry : entries.value_or(std::vector<EnvEntry>())) {
            out[entry.name] = entry.value.value_or("");
        }
        return out;
    };
    const std::string own_path = own_secrets_file(world, ".env");
    std::set<std::string, std::less<>> out;
    if (own_path == ".env") {
        return out;
    }
    const auto own = values_in(own_path);
    for (const auto& [name, value] : values_in(".env")) {
        if ((own.contains(name) || looks_secret(name, value)) && world.variable(name) == value) {
            out.insert(name);
        }
    }
    return out;
}

}  // namespace

void note_unset(Notes& notes, std::string_view path, int line, std::string_view name) {
    // Do not name the unset variable: it may be part of a password.
    notes.add(
        {},
        "{}:{}: the value of {} refers to an unset variable, which expands to an empty string; for "
        "a literal dollar sign, put the value in single quotes",
        path,
        line,
        name
    );
}

Result<Lookup> with_env_files(
    const Lookup& outside,
    const std::vector<std::string>& paths,
    const World& world,
    Notes& notes,
    Derivations& derivations
) {
    auto known = std::make_shared<std::map<std::string, std::string, std::less<>>>();
    const Lookup all = [known, outside](std::string_view name) {
        auto value = outside(name);
        const auto at = known->find(name);
        return value || at == known->end() ? value : std::optional(at->second);
    };
    for (const std::string& path : paths) {
        NL_TRY(const std::string text, read_env_text(world, path));
        NL_TRY(const auto entries, read_env_file(text, path, all, [&](int line, auto name) {
                   note_unset(notes, path, line, name);
               }));
        add_derivations(entries, derivations);
        for (const EnvEntry& entry : entries) {
            if (entry.value) {
                known->insert_or_assign(entry.name, *entry.value);
            }
        }
    }
    return all;
}

Result<Settings> find_settings(const Request& request, const World& world, Notes& notes) {
    Settings out{.files = request.files, .profiles = request.profiles, .variables = {}};
    out.variables = [&world, hidden = variables_of_production(world)](std::string_view name) {
        auto value = hidden.contains(name) ? std::nullopt : world.variable(name);
        return value || name != "PWD" ? value : std::optional(world.working_directory);
    };
    std::vector<std::string> env_files = request.env_files;
    if (env_files.empty()) {
        env_files = listed(world.variable("COMPOSE_ENV_FILES"), ',');
        for (std::string& path : env_files) {
            path = own_secrets_file(world, path);
        }
    }
    NL_TRY(const bool is_disabled, is_switched_on(world, "COMPOSE_DISABLE_ENV_FILE"));
    const bool takes_usual = env_files.empty() && !is_disabled;
    const auto add_usual = [&](const std::string& directory) -> Result<void> {
        const std::string path = own_secrets_file(world, joined_path(world, directory, ".env"));
        if (takes_usual && is_file(world, path)) {
            NL_TRY(
                out.variables, with_env_files(out.variables, {path}, world, notes, out.derivations)
            );
        }
        return {};
    };
    NL_TRY(out.variables, with_env_files(out.variables, env_files, world, notes, out.derivations));
    const std::string first = out.files.empty() ? "" : parent_directory_of(out.files.front());
    NL_TRY_VOID(add_usual(first));
    if (out.files.empty()) {
        const std::string separator = out.variables("COMPOSE_PATH_SEPARATOR").value_or("");
        std::string names = out.variables("COMPOSE_FILE").value_or("");
        // The separator may be several characters long.
        for (std::size_t at = separator.empty() ? std::string::npos : names.find(separator);
             at != std::string::npos;
             at = names.find(separator, at + 1)) {
            names.replace(at, separator.size(), "\n");
        }
        out.files = listed(names, separator.empty() ? ':' : '\n');
        if (out.files.empty()) {
            out.files = usual_files(world);
        }
        if (out.files.empty()) {
            return fail(
                ErrorCode::NotFound,
                "no compose file was specified, and none was found in this directory or its parents"
            );
        }
        // The project may be in a different directory.
        if (const std::string directory = parent_directory_of(out.files.front());
            directory != first) {
            NL_TRY_VOID(add_usual(directory));
        }
    }
    add_environment_file(world, out.files);
    if (out.profiles.empty()) {
        out.profiles = listed(out.variables("COMPOSE_PROFILES"), ',');
    }
    return out;
}

}  // namespace nl::compose
