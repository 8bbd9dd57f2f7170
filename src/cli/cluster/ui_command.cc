// `ui` opens the web UI in the user's browser, optionally at an object's page.
#include "cli/cluster/member_sign_in.h"
#include "cli/context.h"
#include "cli/requests/lookup.h"

#include <array>

namespace nl::cli {
namespace {

struct Place {
    const char* context;
    const char* title;
    const char* path;
};

constexpr std::array<Place, 3> kPlaces{{
    {"jobs", "Jobs", "jobs"},
    {"allocs", "Allocs", "allocations"},
    {"nodes", "Nodes", "clients"},
}};

/// Resolves an ID prefix to a single object and returns its path in the web UI.
Result<std::string> place_of(Api& api, const std::string& typed) {
    NL_TRY(const Value response, search_all(api, typed));
    const Doc matches = Doc(response)["Matches"];
    std::vector<std::string> found;
    std::string all;
    for (const Place& place : kPlaces) {
        const std::vector<std::string> ids = texts(matches[place.context].list());
        for (const std::string& id : ids) {
            std::string path = fmt::format("{}/{}", place.path, percent_encode(id));
            if (const std::string ns = api.settings().namespace_;
                std::string_view(place.context) == "jobs" && !ns.empty()) {
                path += "@" + ns;
            }
            // An exact match wins over longer ids.
            if (id == typed) {
                return path;
            }
            found.push_back(std::move(path));
        }
        if (!ids.empty()) {
            all += fmt::format("\n\n{}:\n{}", place.title, join(ids, ", "));
        }
    }
    if (found.size() == 1) {
        return found.front();
    }
    if (found.empty()) {
        return failure("Unable to resolve ID: \"{}\"", typed);
    }
    return failure("Multiple matches found for id \"{}\"{}", typed, all);
}

Result<int> open_page(Context& context, Api& api) {
    if (is_team_member(api)) {
        std::string page;
        if (const std::string typed = context.argument(0); !typed.empty()) {
            NL_TRY(page, place_of(api, typed));
        }
        return show_page_to_member(context, api, "/ui/" + page);
    }
    if (api.settings().address.starts_with("unix://") && !context.on("show-url")) {
        return failure(
            "A browser cannot open {}, through which this command reaches the agent. For the web "
            "interface, ask an administrator for a login from `user invite`, and pass the agent's "
            "HTTP address with -address",
            api.settings().address
        );
    }
    std::string secret;
    if (context.on("authenticate")) {
        NL_TRY_OR(
            const Value made, api.put({"acl", "token", "onetime"}), "Could not get one-time token"
        );
        secret = Doc(made)["OneTimeToken"]["OneTimeSecretID"].text();
    }
    std::string url = api.settings().address;
    if (const std::string typed = context.argument(0); !typed.empty()) {
        NL_TRY(const auto place, place_of(api, typed));
        url += "/ui/" + place;
    }
    const auto with = [&](const std::string& ott) {
        std::string out = url;
        char separator = '?';
        for (const auto& [name, value] :
             {std::pair("namespace", api.settings().namespace_),
              std::pair("ott", ott),
              std::pair("region", api.settings().region)}) {
            if (!value.empty()) {
                out += fmt::format("{}{}={}", separator, name, percent_encode(value));
                separator = '&';
            }
        }
        return out;
    };
    // The one-time token grants a login, so print it only with -show-url.
    const std::string shown = with("");
    url = with(secret);
    if (context.on("show-url")) {
        context.line("URL for web UI: {}", url);
        return 0;
    }
    context.line("Opening URL \"{}\"{}", shown, secret.empty() ? "" : " with one-time token");
    if (const auto opened = context.env().open_url(url); !opened) {
        return failure(
            "Error opening URL: {}; use -show-url to print it instead", opened.error().message
        );
    }
    return 0;
}

}  // namespace

void add_ui_commands(Registry& registry) {
    registry.add("ui", "Open the web interface in a browser", open_page)
        .usage("[options] [<identifier>]")
        .arguments(0, 1, "no or one optional argument, [<identifier>]")
        .help(
            "Opens the web interface. If you name a job, allocation or node, it opens that "
            "object's page. An ID prefix is enough."
        )
        .example("ui web")
        .example("ui -show-url web")
        .bool_flag(
            "authenticate",
            "Log in to the web interface with the current ACL token, using a one-time token. For "
            "a team's members, print a link that works once."
        )
        .bool_flag("show-url", "Print the URL instead of opening it.");
}

}  // namespace nl::cli
