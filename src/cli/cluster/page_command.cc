// `ui`: opens the page, or an object's place on it, in the user's browser.
#include "cli/commands.h"
#include "cli/context.h"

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

/// The path of the one object that is meant; nothing after having said why there is none.
std::optional<std::string> place_of(Context& context, Api& api, const std::string& typed) {
    const auto answer =
        api.post(api_path({"search"}), {}, Value::Map{{"Prefix", typed}, {"Context", "all"}});
    if (!answer) {
        context.fail("Error querying search with id: \"{}\"", answer.error().message);
        return std::nullopt;
    }
    const Doc matches = Doc(*answer)["Matches"];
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
        context.fail("Unable to resolve ID: \"{}\"", typed);
    } else {
        context.fail("Multiple matches found for id \"{}\"{}", typed, all);
    }
    return std::nullopt;
}

int open_page(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    std::string secret;
    if (context.on("authenticate")) {
        const auto made = api->put(api_path({"acl", "token", "onetime"}));
        if (!made) {
            return context.fail("Could not get one-time token: {}", made.error().message);
        }
        secret = Doc(*made)["OneTimeToken"]["OneTimeSecretID"].text();
    }
    std::string url = api->settings().address;
    if (const std::string typed = context.argument(0); !typed.empty()) {
        const auto place = place_of(context, *api, typed);
        if (!place) {
            return 1;
        }
        url += "/ui/" + *place;
    }
    const auto with = [&](const std::string& ott) {
        std::string out = url;
        char separator = '?';
        for (const auto& [name, value] :
             {std::pair("namespace", api->settings().namespace_),
              std::pair("ott", ott),
              std::pair("region", api->settings().region)}) {
            if (!value.empty()) {
                out += fmt::format("{}{}={}", separator, name, percent_encode(value));
                separator = '&';
            }
        }
        return out;
    };
    // The secret opens the page once: it is shown only where the address itself is asked for.
    const std::string shown = with("");
    url = with(secret);
    if (context.on("show-url")) {
        context.line("URL for web UI: {}", url);
        return 0;
    }
    context.line("Opening URL \"{}\"{}", shown, secret.empty() ? "" : " with one-time token");
    if (const auto opened = context.env().open_url(url); !opened) {
        return context.fail("Error opening URL: {}; -show-url prints it", opened.error().message);
    }
    return 0;
}

}  // namespace

Command ui_command() {
    return {
        .path = "ui",
        .usage = "[options] [<identifier>]",
        .synopsis = "Open the web interface in a browser",
        .help =
            "Opens the web interface, at the page of a job, allocation or node if one is named. "
            "The beginning of an id is enough.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite ui web\n"
            "  $ nomad-lite ui -show-url web",
        .flags =
            {{.name = "authenticate",
              .kind = FlagKind::Bool,
              .help = "Log in there with the token; it is passed by a secret that works once."},
             {.name = "show-url",
              .kind = FlagKind::Bool,
              .help = "Print the address and open nothing."}},
        .arguments =
            {.least = 0, .most = 1, .words = "no or one optional argument, [<identifier>]"},
        .run = open_page,
    };
}

}  // namespace nl::cli
