#pragma once
// Agent settings that are stored once for the cluster (docs/guides/cluster-settings.md). They are a
// JSON object with the sections `publish`, `docker` and `notify`, in an encrypted variable.

#include "api/context.h"
#include "base/value.h"
#include "model/acl.h"

namespace nl::api {

inline constexpr std::string_view kClusterSettingsNamespace = "default";
inline constexpr std::string_view kClusterSettingsPath = "nomad/private/cluster-settings";
inline constexpr const char* kClusterSettingsItem = "settings";
/// Node metadata: the digest of the settings that the agent received, and why it cannot use them.
inline constexpr const char* kSettingsDigestMeta = "unique.cluster_settings.digest";
inline constexpr const char* kSettingsProblemMeta = "unique.cluster_settings.problem";

struct StoredSettings {
    ValueMap sections{};
    /// 0 if the settings were never written.
    Index index{};
};

/// Errors: Unavailable while this server lacks the root key; Corruption.
Result<StoredSettings> stored_cluster_settings(const Context& context);

/// Only the `agent` module can parse its settings. It sets the validator once, before it serves
/// requests. Without a validator, all settings are rejected.
using SettingsValidator = Result<void> (*)(const ValueMap& sections);
SettingsValidator& cluster_settings_validator();

/// Returns the sections for an agent with these roles. Only servers get `notify`, with its secrets.
ValueMap settings_for_roles(ValueMap sections, bool server, bool node);
/// Returns "" for empty settings.
std::string settings_digest(const ValueMap& sections);

bool publishes_https(const ValueMap& sections);
/// Returns the policies of a node's secret. Nodes may read certificates if they all publish HTTPS.
std::vector<const model::ACLPolicy*> node_policies(const Context& context);

}  // namespace nl::api
