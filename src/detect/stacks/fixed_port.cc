// Many small servers ignore PORT and listen on a number that is written in their source.

#include "base/format.h"
#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"

#include <cstdlib>
#include <set>

namespace nl::detect {
namespace {

struct ListenPattern {
    /// The template of the language, and the extensions of its source files.
    std::string_view base;
    std::string_view extensions;
    /// What precedes the port number.
    std::string_view prefix;
};

constexpr ListenPattern kListenPatterns[] = {
    {"node",
     "[cm]?[jt]s",
     R"(\.listen\(\s*|(?:listen|serve)\(\s*\{[^{}]*?\bport:\s*|(?:const|let|var) (?:port|PORT)\s*=\s*)"
    },
    {"go",
     "go",
     R"re((?:(?:ListenAndServe|Listen|Run|Start)\(|Server\{[^{}]*?\bAddr:\s*|\b(?:port|PORT|addr|address|listenAddr) :?= )"(?:0\.0\.0\.0)?:)re"
    },
    {"rust", "rs", R"("0\.0\.0\.0(?::|",\s*)|\[0, ?0, ?0, ?0\],\s*)"},
    {"python", "py", R"(["']0\.0\.0\.0["'],\s*(?:port\s*=\s*)?|Server\(\(["']{2},\s*)"},
};

}  // namespace

std::int64_t fixed_port_in_source(const SourceTree& tree, const StackPlan& plan) {
    if (plan.command.contains("PORT")) {
        return 0;
    }
    std::set<std::string> ports;
    if (plan.base == "node" && plan.command.ends_with(" start")) {
        const auto found = expr::all_captures(
            text_at(tree.json("package.json"), {"scripts", "start"}),
            R"((?:\bPORT=| -p | --port[ =])([1-9]\d{1,4})\b)"
        );
        ports.insert(found.begin(), found.end());
    }
    for (const ListenPattern& language : kListenPatterns) {
        if (language.base != plan.base) {
            continue;
        }
        // All the files of a Go package make up the program.
        const std::string entry_point = fmt::format(
            R"(^({})\.({})$)",
            language.base == "go" ? ".*" : "main|index|server|app",
            language.extensions
        );
        // The line must not be a comment.
        const std::string listen =
            fmt::format(R"(^[^/#*\n]*?(?:{})([1-9]\d{{1,4}})\b)", language.prefix);
        std::vector<std::string> directories{"", "src/"};
        if (language.base == "go") {
            directories = {"", "cmd/", "cmd/" + plan.command + "/", plan.command + "/"};
        }
        for (const std::string& directory : directories) {
            for (const std::string& name : tree.list(directory)) {
                if (expr::contains_match(name, entry_point) && !name.ends_with("_test.go")) {
                    const auto found = expr::all_captures(tree.text(directory + name), listen);
                    ports.insert(found.begin(), found.end());
                }
            }
        }
    }
    const long port = ports.size() == 1 ? std::strtol(ports.begin()->c_str(), nullptr, 10) : 0;
    return port <= UINT16_MAX ? port : 0;
}

}  // namespace nl::detect
