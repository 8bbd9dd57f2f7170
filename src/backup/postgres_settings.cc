#include "backup/postgres_settings.h"

#include "base/strings.h"

#include <algorithm>
#include <cctype>
#include <set>

namespace nl::backup {
namespace {

/// PostgreSQL ignores the case of names, and reads a dash as an underscore.
void add_assignment(StringMap& settings, std::string_view assignment) {
    const std::size_t sign = assignment.find('=');
    if (sign == std::string_view::npos) {
        return;
    }
    std::string name(strings::trim(assignment.substr(0, sign)));
    for (char& c : name) {
        c = c == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    }
    settings[name] = strings::trim(assignment.substr(sign + 1));
}

bool is_recovery_setting(std::string_view name) {
    return name.starts_with("recovery_") || name == "restore_command" || name == "hot_standby";
}

StringMap user_settings(std::string_view text) {
    StringMap out;
    for (const std::string_view line : strings::split(text, "\n")) {
        if (!strings::trim(line).starts_with('#') && !line.contains("# nomad-lite")) {
            add_assignment(out, line);
        }
    }
    // The archiver and restores write these.
    for (const char* name :
         {"max_slot_wal_keep_size",
          "stopped_because_restored_on_another_node",
          "restored_from_an_inconsistent_backup"}) {
        out.erase(name);
    }
    return out;
}

}  // namespace

// The file has the program's path, and then each argument in double quotes, without escapes.
std::vector<std::string> parse_start_file(std::string_view text) {
    std::vector<std::string> out;
    for (std::string_view argument : strings::split(strings::trim(text), " \"")) {
        argument.remove_suffix(argument.ends_with('"') ? 1 : 0);
        out.emplace_back(argument);
    }
    return out;
}

StringMap settings_for_copy(const std::vector<std::string>& command_line) {
    const StringMap prefixes{
        {"--", ""}, {"-c", ""}, {"-B", "shared_buffers="}, {"-N", "max_connections="}
    };
    StringMap out;
    // The official image takes arguments without a program as the server's.
    bool is_server = !command_line.empty() && command_line.front().starts_with('-');
    for (std::size_t i = 0; i < command_line.size(); ++i) {
        const std::string& argument = command_line[i];
        const auto option = prefixes.find(argument.substr(0, 2));
        if (is_server && option != prefixes.end()) {
            const bool takes_next = argument == option->first && i + 1 < command_line.size();
            add_assignment(
                out, option->second + (takes_next ? command_line[++i] : argument.substr(2))
            );
        }
        is_server = is_server || argument == "postgres" || argument.ends_with("/postgres");
    }
    std::erase_if(out, [](const auto& setting) {
        const auto& [name, value] = setting;
        const bool reaches_out = name.ends_with("_command") || name.ends_with("conninfo");
        return reaches_out || is_recovery_setting(name) || value.contains("${");
    });
    return out;
}

std::vector<std::string> changed_settings(std::string_view before, std::string_view after) {
    std::vector<std::pair<std::string, std::string>> different;
    const StringMap old_settings = user_settings(before);
    const StringMap new_settings = user_settings(after);
    std::ranges::set_symmetric_difference(
        old_settings, new_settings, std::back_inserter(different)
    );
    std::set<std::string> names;
    for (const auto& setting : different) {
        names.insert(setting.first);
    }
    return {names.begin(), names.end()};
}

}  // namespace nl::backup
