#pragma once
// Keeps the conversion for an environment, such as "staging", away from production's secrets, ports
// and data. World::environment names it.

#include "compose/reading/node.h"
#include "compose/reading/world.h"

#include <string>
#include <string_view>

namespace nl::compose {

struct Project;

/// Returns the file that takes the place of an env file or a secret's file: ".env.staging" for
/// ".env" and for ".env.production". For production, it returns `path`.
std::string own_secrets_file(const World& world, const std::string& path);

/// Returns true if a part of the file's name is "production" or "prod".
bool names_production(const std::string& path);

/// Returns true if the conversion is for an environment, and the setting is not from that
/// environment's own Compose file.
bool is_shared_setting(const Project& project, const World& world, const Node& setting);
/// Returns true if a variable supplies the start of `value`. An environment has its own variables.
bool is_from_variable(const Project& project, const Node& setting, std::string_view value);

/// Returns true for a path of the operating system, such as a socket, which holds no job's data.
bool is_system_path(std::string_view path);

}  // namespace nl::compose
