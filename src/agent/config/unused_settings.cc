#include "agent/config/unused_settings.h"

#include "agent/config/consul_config.h"
#include "agent/config/setting.h"

#include <algorithm>

namespace nl::agent {
namespace {

void tell_no_effect(const std::string& path, const char* why, TextList& lines) {
    if (why != nullptr && *why != '\0') {
        lines.push_back(path + " has no effect: " + why);
    }
}

void find_unused_keys(
    const Setting& setting, const ValueMap& block, const std::string& path, TextList& lines
) {
    const TextList known = keys_of(setting.notes.keys);
    for (const auto& [key, value] : block) {
        if (!known.empty() && std::ranges::find(known, key) == known.end()) {
            tell_no_effect(path + "." + key, "unknown setting", lines);
        } else if (const Setting* listed = find_setting(setting.notes.keys, key)) {
            tell_no_effect(path + "." + key, listed->notes.no_effect, lines);
        }
    }
}

void find_unused(
    SettingTable table, const void* block, const std::string& prefix, TextList& lines
) {
    for (const Setting& setting : table) {
        if (!setting.is_set(block)) {
            continue;
        }
        const std::string path = prefix + std::string(setting.key);
        tell_no_effect(path, setting.notes.no_effect, lines);
        if (setting.kind == SettingKind::FreeForm) {
            find_unused_keys(setting, *setting.field<ValueMap>(block), path, lines);
        } else if (setting.kind == SettingKind::NamedFreeForm) {
            for (const auto& [name, named] : *setting.field<Map<ValueMap>>(block)) {
                find_unused_keys(setting, named, path, lines);
            }
        } else if (setting.inner.held != nullptr) {
            for (const auto& [label, inner] : setting.inner.held(setting.field(block))) {
                const std::string below = label.empty() ? path : path + "." + label;
                find_unused(setting.inner.settings, inner, below + ".", lines);
            }
        }
    }
}

}  // namespace

std::vector<std::string> unused_in(const Config& config) {
    TextList lines;
    if (!config.consul.empty()) {
        lines.push_back(consul_replacement_notice(config));
    }
    find_unused(config_settings(), &config, "", lines);
    return lines;
}

}  // namespace nl::agent
