#include "detect/stacks/stack.h"

#include "base/format.h"
#include "base/strings.h"
#include "expr/capture_adapter.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdlib>

namespace nl::detect {
namespace {

struct StackDetector {
    DetectedStack (*detect)(const SourceTree&, const std::string&);
    /// The programs that identify the language in a start command.
    const char* programs;
};

// Node is last because applications in every language have a package.json for their assets.
constexpr std::array<StackDetector, 7> kStackDetectors{{
    {detect_php, R"(php|heroku-php-\w+)"},
    {detect_python, R"(python[\d.]*|gunicorn|uvicorn|daphne|hypercorn|flask|streamlit|celery)"},
    {detect_ruby, "bundle|ruby|rails|puma|rackup"},
    {detect_go, "go"},
    {detect_rust, "cargo|release"},
    {detect_java, "java"},
    {detect_node, "node|npm|npx|yarn|pnpm|bun"},
}};

/// `series`, such as 3.12, stands for its newest release. `term` is one comparison.
bool series_satisfies(std::vector<long> series, const std::string& term) {
    const std::string_view sign =
        std::string_view(term).substr(0, term.find_first_not_of("<>=!~^"));
    std::vector<long> bound = version_numbers(term);
    const std::size_t written = bound.size();
    const bool is_finer = written > series.size();
    series.resize(std::min(written, series.size()));
    bound.resize(series.size());
    if (sign == ">=" || sign == ">") {
        return series > bound || (series == bound && (is_finer || sign == ">="));
    }
    if (sign == "<=" || sign == "<") {
        return series < bound || (series == bound && sign == "<=");
    }
    if (sign == "!=") {
        return is_finer || series != bound;
    }
    if (sign == "^" || ((sign == "~=" || sign == "~>") && written == 2)) {
        return series.front() == bound.front() && series >= bound;
    }
    return series == bound;
}

}  // namespace

DetectedStack detect_stack(const SourceTree& tree, const std::string& command) {
    auto detectors = kStackDetectors;
    std::ranges::stable_partition(detectors, [&](const StackDetector& one) {
        return expr::contains_match(command, fmt::format("(^|[ /])({})([ /]|$)", one.programs));
    });
    for (const StackDetector& detector : detectors) {
        if (auto found = detector.detect(tree, command); !found || found->has_value()) {
            return found;
        }
    }
    return detect_site_generator(tree, command);
}

std::string dependency_steps(
    const SourceTree& tree,
    std::initializer_list<const char*> manifests,
    std::string_view command,
    bool reads_source,
    std::string_view owner
) {
    std::vector<std::string> files;
    std::ranges::copy_if(manifests, std::back_inserter(files), tree.has);
    const std::string copy = owner.empty() ? "COPY" : fmt::format("COPY --chown={}", owner);
    if (reads_source || files.empty()) {
        return fmt::format("{} . .\nRUN @secrets@{}", copy, command);
    }
    return fmt::format(
        "{0} {1} ./\nRUN @secrets@{2}\n{0} . .", copy, fmt::join(files, " "), command
    );
}

std::string apt_install_step(std::string_view packages) {
    return fmt::format(
        "RUN apt-get update && apt-get install -y --no-install-recommends {} && rm -rf "
        "/var/lib/apt/lists/*\n",
        packages
    );
}

bool runs_program(const SourceTree& tree, const std::string& command, std::string_view programs) {
    return expr::contains_match(
        command + "\n" + tree.text("Procfile"), fmt::format(R"((^|[\s:;&])({}) )", programs)
    );
}

std::string pinned_tool_version(const SourceTree& tree, std::initializer_list<const char*> names) {
    const Value mise = tree.toml(tree.first_of({"mise.toml", ".mise.toml"})).value_or(Value());
    for (const char* name : names) {
        // The first of several versions is the default.
        const std::vector<std::string> several = text_list_at(mise, {"tools", name});
        std::string version = first_nonempty(
            {tree.find(".tool-versions", fmt::format(R"(^{}[ \t]+(\S+))", name)),
             text_at(mise, {"tools", name}),
             text_at(mise, {"tools", name, "version"}),
             several.empty() ? "" : several.front()}
        );
        if (!version.empty()) {
            return version;
        }
    }
    return "";
}

std::vector<long> version_numbers(std::string_view text) {
    constexpr std::size_t kNumberDigitsMax = 9;
    constexpr std::string_view kDigits = "0123456789";
    std::vector<long> out;
    for (std::size_t at = text.find_first_of(kDigits); at != std::string_view::npos;) {
        const std::size_t end = text.find_first_not_of(kDigits, at);
        const std::string number(text.substr(at, std::min(end - at, kNumberDigitsMax)));
        out.push_back(std::strtol(number.c_str(), nullptr, 10));
        at = text.find_first_of(kDigits, end);
    }
    return out;
}

std::string choose_runtime_version(
    std::string_view constraint, const std::vector<std::string>& preferred, StackPlan& plan
) {
    constexpr std::size_t kConstraintBytesMax = 200;
    constraint = strings::trim(constraint.substr(0, kConstraintBytesMax));
    std::vector<long> own = version_numbers(expr::first_capture(constraint, R"((\d[\d.]*))"));
    if (own.empty()) {
        if (!constraint.empty() && !constraint.ends_with('*')) {
            plan.notes.push_back(fmt::format(
                "The version \"{}\" is not a number, so the Dockerfile uses {}.",
                constraint,
                preferred.front()
            ));
        }
        return preferred.front();
    }
    for (const std::string& candidate : preferred) {
        for (const std::string_view alternative : strings::split(constraint, "|")) {
            const auto terms = expr::all_captures(alternative, R"(((?:[<>=!~^]+\s*v?)?\d[\d.]*))");
            if (!terms.empty() && std::ranges::all_of(terms, [&](const std::string& term) {
                    return series_satisfies(version_numbers(candidate), term);
                })) {
                return candidate;
            }
        }
    }
    own.resize(std::min(own.size(), version_numbers(preferred.front()).size()));
    if (const std::string lower = expr::first_capture(constraint, R"(\A(>\s*v?\d[\d.]*))");
        !lower.empty() && !series_satisfies(own, lower)) {
        ++own.back();
    }
    return fmt::format("{}", fmt::join(own, "."));
}

}  // namespace nl::detect
