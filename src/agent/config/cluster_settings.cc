#include "agent/config/cluster_settings.h"

#include "agent/config/config_reader.h"
#include "agent/config/value_options.h"

#include <algorithm>

namespace nl::agent {

ValueMap without_mistyped_settings(ValueMap sections) {
    const auto publish = sections.find("publish");
    if (publish != sections.end() && publish->second.as_map() != nullptr) {
        const SettingTable client = find_setting(config_settings(), "client")->inner.settings;
        std::erase_if(*publish->second.as_map(), [&](const auto& entry) {
            const Setting* key =
                find_setting(find_setting(client, "publish")->notes.keys, entry.first);
            return key != nullptr && !type_mismatch(key->kind, entry.second).empty();
        });
    }
    return sections;
}

Result<Config> config_of_settings(const ValueMap& sections) {
    ValueMap root;
    for (const auto& [name, section] : sections) {
        const ValueMap* keys = section.as_map();
        if (keys != nullptr && name == "publish") {
            root["client"] = ValueMap{{name, section}};
        } else if (keys != nullptr && name == "notify") {
            root[name] = section;
        } else if (keys != nullptr && name == "docker") {
            if (keys->size() != 1 || !keys->contains("volumes") ||
                keys->at("volumes").as_bool() == nullptr) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "the only cluster setting for Docker is docker.volumes, which is true or false"
                );
            }
            const ValueMap plugin{{"volumes", ValueMap{{"enabled", keys->at("volumes")}}}};
            root["plugin"] = ValueMap{{name, ValueMap{{"config", plugin}}}};
        } else {
            return fail(
                ErrorCode::InvalidArgument,
                "\"{}\" is not a cluster setting: use publish.KEY, notify.NAME.KEY or "
                "docker.volumes",
                name
            );
        }
    }
    NL_TRY(Config config, config_from_value(root, {}));
    // Only a complete configuration can be checked.
    NL_TRY_VOID(check_config(merge(dev_config(), config)));
    return config;
}

Result<ValueMap> settings_of_config(const Config& config) {
    ValueMap out;
    if (config.client && !config.client->publish.empty()) {
        out["publish"] = config.client->publish;
    }
    if (!config.notify.empty()) {
        out["notify"] = config.notify;
    }
    if (const auto docker = config.plugin.find("docker"); docker != config.plugin.end()) {
        const ValueMap volumes = block_option(docker->second.config, "volumes");
        out["docker"] = ValueMap{{"volumes", flag_option(volumes, "enabled", false)}};
    }
    NL_TRY(const Config covered, config_of_settings(out));
    if (covered != config) {
        return fail(
            ErrorCode::InvalidArgument,
            "only client.publish, notify and the Docker plugin's volumes.enabled can be set for "
            "the cluster: move the other settings to each agent's configuration"
        );
    }
    return out;
}

}  // namespace nl::agent
