#pragma once
// What the agent's configuration tells the web interface (`ui { ... }`). It stands in the page
// itself, so that it is known before anybody has signed in.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::api {

struct AgentView;

struct UiSettings {
    /// Links to the interfaces of Consul and Vault; "" for none.
    std::string consul_url;
    std::string vault_url;
    /// Names the environment on every page; "" for none. Colours as CSS has them.
    std::string label_text;
    std::string label_background;
    std::string label_color;
    /// Commands end with the address of what they made or showed.
    bool show_cli_hints = true;
    /// Where a proxy serves the interface and the API, such as "/nomad"; "" for the root. The proxy
    /// takes it off before it passes a request on.
    std::string path;
    /// Directives of the Content-Security-Policy that stand in place of ours, as "img-src" and its
    /// sources.
    std::vector<std::pair<std::string, std::string>> content_security_policy;
};

/// What the page knows before anybody signs in (ui/src/settings.ts): version, region, path, hints
/// and, where they are set, label, consul and vault.
std::string ui_settings_json(const AgentView& agent);

/// The policy with the directives of the configuration in place of those that it has.
std::string content_security_policy(std::string_view ours, const UiSettings& settings);

}  // namespace nl::api
