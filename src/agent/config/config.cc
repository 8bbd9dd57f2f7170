#include "agent/config/config.h"

#include "agent/config/setting.h"

#include <algorithm>

namespace nl::agent {
namespace {

template <class T>
void replace_field(const Setting& setting, void* base, const void* over) {
    *setting.field<T>(base) = *setting.field<T>(over);
}

template <class T>
void merge_keys(Map<T>& base, const Map<T>& over) {
    for (const auto& [key, item] : over) {
        base[key] = item;
    }
}

void append_new(TextList& base, const TextList& over) {
    for (const std::string& item : over) {
        if (std::ranges::find(base, item) == base.end()) {
            base.push_back(item);
        }
    }
}

void merge_block(SettingTable table, void* base, const void* over) {
    for (const Setting& setting : table) {
        if (!setting.is_set(over)) {
            continue;
        }
        switch (setting.kind) {
            case SettingKind::Text:
                replace_field<OptText>(setting, base, over);
                break;
            case SettingKind::Flag:
                replace_field<OptBool>(setting, base, over);
                break;
            case SettingKind::Whole:
                replace_field<OptInt>(setting, base, over);
                break;
            case SettingKind::Number:
                replace_field<OptNumber>(setting, base, over);
                break;
            case SettingKind::Time:
                replace_field<OptTime>(setting, base, over);
                break;
            case SettingKind::List:
                append_new(*setting.field<TextList>(base), *setting.field<TextList>(over));
                break;
            case SettingKind::TextMap:
                merge_keys(*setting.field<StringMap>(base), *setting.field<StringMap>(over));
                break;
            case SettingKind::FreeForm:
                merge_keys(*setting.field<ValueMap>(base), *setting.field<ValueMap>(over));
                break;
            case SettingKind::NamedFreeForm:
                for (const auto& [name, block] : *setting.field<Map<ValueMap>>(over)) {
                    merge_keys((*setting.field<Map<ValueMap>>(base))[name], block);
                }
                break;
            case SettingKind::Block:
            case SettingKind::Labelled:
                for (const auto& [label, block] : setting.inner.held(setting.field(over))) {
                    void* into = setting.inner.ensure(setting.field(base), label);
                    merge_block(setting.inner.settings, into, block);
                }
                break;
            case SettingKind::Any:
                break;
        }
    }
}

}  // namespace

Config merge(const Config& base, const Config& over) {
    Config out = base;
    merge_block(config_settings(), &out, &over);
    return out;
}

Config dev_config() {
    Config config;
    config.region = "global";
    config.datacenter = "dc1";
    config.bind_addr = "127.0.0.1";
    config.log_level = "INFO";
    config.enable_debug = true;
    config.server.ensure().enabled = true;
    config.server->bootstrap_expect = 1;
    config.client.ensure().enabled = true;
    // What runs is offered to this machine only.
    config.client->network_interface = "lo";
    config.plugin["raw_exec"].config["enabled"] = true;
    for (const char* key :
         {"prometheus_metrics", "publish_allocation_metrics", "publish_node_metrics"}) {
        config.telemetry[key] = true;
    }
    return config;
}

bool strict_hardening(const Config& config) {
    if (config.client && config.client->hardening) {
        return *config.client->hardening == "strict";
    }
    return config.hardening == "strict";
}

}  // namespace nl::agent
