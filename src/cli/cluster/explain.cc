// `explain`: why a job, allocation, evaluation or node is as it is, in the servers' sentences.
#include "cli/commands.h"
#include "cli/context.h"

#include <array>
#include <optional>

namespace nl::cli {
namespace {

struct Explained {
    std::string_view context;
    std::string_view path;
};
constexpr std::array<Explained, 4> kExplained{{
    {"jobs", "job"},
    {"allocs", "allocation"},
    {"evals", "evaluation"},
    {"nodes", "node"},
}};

/// The path of the one object that is meant; nothing after having said why there is none.
std::optional<std::string> find_object(Context& context, Api& api, const std::string& typed) {
    const auto answer =
        api.post(api_path({"search"}), {}, Value::Map{{"Prefix", typed}, {"Context", "all"}});
    if (!answer) {
        context.fail("Error querying search with id: \"{}\"", answer.error().message);
        return std::nullopt;
    }
    std::vector<std::string> found;
    std::string all;
    for (const auto& [name, path] : kExplained) {
        for (const std::string& id : texts(Doc(*answer)["Matches"][name].list())) {
            std::string whole = api_path({path, id, "explain"});
            // An exact match wins over longer ids.
            if (id == typed) {
                return whole;
            }
            found.push_back(std::move(whole));
            all += fmt::format("\n  {} {}", path, id);
        }
    }
    if (found.size() == 1) {
        return found.front();
    }
    if (found.empty()) {
        context.fail("No job, allocation, evaluation or node begins with \"{}\"", typed);
    } else {
        context.fail("Several begin with \"{}\":{}", typed, all);
    }
    return std::nullopt;
}

int explain_object(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto path = find_object(context, *api, context.argument(0));
    if (!path) {
        return 1;
    }
    const auto answer = api->get(*path);
    if (!answer) {
        return context.fail(
            "Error explaining \"{}\": {}", context.argument(0), answer.error().message
        );
    }
    const Doc told(*answer);
    const auto show = [&context](const Doc& from) {
        for (const Value& sentence : from["Sentences"].list()) {
            context.line("{}", Doc(sentence).text());
        }
    };
    show(told);
    // Of a job: what waits, and why the rest is where it is.
    for (const Value& group : told["Groups"].list()) {
        show(Doc(group));
    }
    for (const Value& placement : told["Placements"].list()) {
        context.line("{}", Doc(placement)["Sentence"].text());
    }
    return 0;
}

}  // namespace

Command explain_command() {
    return {
        .path = "explain",
        .usage = "[options] <identifier>",
        .synopsis = "Say why a job, allocation, evaluation or node is as it is",
        .help =
            "Says in plain sentences why something waits, was placed where it is, was restarted,\n"
            "stopped or moved. The beginning of an id is enough.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite explain web\n"
            "  $ nomad-lite explain 5a1c",
        .flags = {},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <identifier>"},
        .run = explain_object,
    };
}

}  // namespace nl::cli
