#pragma once
// Formats an agent's version for lists of servers and nodes.

#include "cli/context.h"

namespace nl::cli {

/// When the program is called as `nomad`, its lists match Nomad's exactly.
inline bool shows_product_version(const Context& context) {
    return context.program() != "nomad";
}

struct AgentBuild {
    std::string version;
    /// The commit; empty if the agent does not report it.
    std::string revision;
};

inline AgentBuild build_of_server(Doc member) {
    return {member["Tags"]["nomad_lite"].text(), member["Tags"]["revision"].text()};
}

inline AgentBuild build_of_node(Doc node) {
    const Doc attributes = node["Attributes"];
    return {attributes["nomad_lite.version"].text(), attributes["nomad_lite.revision"].text()};
}

/// Returns a version such as "2.0.6+lite.0.2.0.0123456789ab". It is one word, like Nomad's
/// "2.0.6+ent", so scripts that split the columns keep working.
inline std::string product_version(const Context& context, Doc compatible, const AgentBuild& own) {
    if (!shows_product_version(context) || own.version.empty()) {
        return compatible.text();
    }
    return compatible.text() + "+lite." + own.version +
           (own.revision.empty() ? "" : "." + own.revision);
}

/// Rewrites the Version of each row, using the entry of `sources` that has the same `key`.
inline void add_product_versions(
    const Context& context,
    Value::List& rows,
    std::string_view key,
    Doc sources,
    AgentBuild (*build_of)(Doc)
) {
    Map<AgentBuild> builds;
    for (const Doc source : sources.list()) {
        builds[source[key].text()] = build_of(source);
    }
    for (Value& row : rows) {
        if (Value::Map* fields = row.as_map()) {
            (*fields)["Version"] =
                product_version(context, Doc(row)["Version"], builds[Doc(row)[key].text()]);
        }
    }
}

}  // namespace nl::cli
