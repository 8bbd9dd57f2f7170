#include "detect/dockerfile.h"

#include "base/letters.h"
#include "base/strings.h"
#include "compose/value_parsers.h"
#include "wire/value_json.h"

#include <algorithm>
#include <filesystem>
#include <map>

namespace nl::detect {
namespace {

using BuildVariables = std::map<std::string, std::string, std::less<>>;

/// Joins continuation lines and drops comments, leaving one instruction per line.
std::string join_dockerfile_lines(std::string_view text) {
    std::string out;
    for (const std::string_view written : strings::split(text, "\n")) {
        const std::string_view line = strings::trim_right(written);
        if (line.empty() || strings::trim_left(line).starts_with('#')) {
            continue;
        }
        const bool continues = line.ends_with('\\');
        out += line.substr(0, line.size() - (continues ? 1 : 0));
        out += continues ? ' ' : '\n';
    }
    return out;
}

/// Replaces $NAME, ${NAME} and ${NAME:-default}. An unknown variable is left as it is.
std::string expand_build_variables(std::string_view text, const BuildVariables& variables) {
    constexpr std::size_t kExpandedBytesMax = 4096;
    constexpr std::string_view kNameCharacters =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
    std::string out;
    for (std::size_t at = text.find('$');
         at != std::string_view::npos && out.size() < kExpandedBytesMax;
         at = text.find('$')) {
        out += text.substr(0, at);
        text.remove_prefix(at);
        const bool has_braces = text.starts_with("${") && text.contains('}');
        const std::size_t length =
            has_braces ? text.find('}') + 1
                       : std::min(text.find_first_not_of(kNameCharacters, 1), text.size());
        const auto parts = strings::split(
            has_braces ? text.substr(2, length - 3) : text.substr(1, length - 1), ":-", 2
        );
        const auto known = parts.empty() ? variables.end() : variables.find(parts.front());
        out += known != variables.end() ? std::string_view(known->second)
               : parts.size() == 2      ? parts.back()
                                        : text.substr(0, length);
        text.remove_prefix(length);
    }
    return out + std::string(text);
}

void set_build_variables(const std::vector<std::string>& args, BuildVariables& variables) {
    for (std::size_t i = 1; i < args.size(); ++i) {
        const auto halves = strings::split(args[i], "=", 2);
        // "ENV PORT 80" is the older form.
        if (halves.size() == 2 || (halves.size() == 1 && i == 1 && args.size() == 3)) {
            const std::string value =
                expand_build_variables(halves.size() == 2 ? halves[1] : args.back(), variables);
            if (!value.contains('$')) {
                variables[std::string(halves[0])] = value;
            }
        }
    }
}

std::int64_t first_tcp_port(const std::vector<std::string>& args, const BuildVariables& variables) {
    for (std::size_t i = 1; i < args.size(); ++i) {
        const std::string word = expand_build_variables(args[i], variables);
        const auto range = compose::read_range(word.substr(0, word.find('/')));
        if (range && !word.ends_with("/udp")) {
            return range->first;
        }
    }
    return 0;
}

void add_declared_volumes(
    std::string_view line,
    std::vector<std::string> args,
    const BuildVariables& variables,
    DockerfileInfo& out
) {
    args.erase(args.begin());
    const auto json = wire::parse_json(line.substr(std::min(line.find('['), line.size())));
    if (json && json->as_list() != nullptr) {
        args.clear();
        for (const Value& path : *json->as_list()) {
            args.push_back(path.as_string() == nullptr ? "" : *path.as_string());
        }
    }
    for (const std::string& word : args) {
        const std::string path = strings::clean_path("/" + expand_build_variables(word, variables));
        if (path.contains('$')) {
            out.unresolved_volumes.push_back(word);
        } else if (path != "/" && std::ranges::count(out.volumes, path) == 0) {
            out.volumes.push_back(path);
        }
    }
}

/// `word` may end the JSON form of an instruction.
std::string path_in_image(
    std::string_view word, const BuildVariables& variables, const DockerfileInfo& info
) {
    const std::string path =
        expand_build_variables(strings::trim(word.substr(word.rfind(',') + 1), "[]"), variables);
    return strings::clean_path(
        path.starts_with('/') || info.working_directory.empty()
            ? path
            : info.working_directory + "/" + path
    );
}

}  // namespace

DockerfileInfo read_dockerfile(std::string_view text) {
    const std::string joined = join_dockerfile_lines(text);
    BuildVariables variables;
    std::map<std::string, DockerfileInfo> stages;
    std::string stage;
    DockerfileInfo out;
    // A stage's own EXPOSE takes precedence over an inherited one.
    bool has_own_port = false;
    for (const std::string_view line : strings::split(joined, "\n")) {
        const auto args = compose::split_words(line).value_or(std::vector<std::string>());
        const std::string instruction = args.size() < 2 ? "" : upper_case(args.front());
        if (instruction == "FROM") {
            stages[stage] = out;
            const bool is_named = args.size() > 3 && upper_case(args[args.size() - 2]) == "AS";
            stage = is_named ? lower_case(args.back()) : "";
            const auto base = stages.find(lower_case(args[args.size() - (is_named ? 3 : 1)]));
            out = base == stages.end() ? DockerfileInfo() : base->second;
            has_own_port = false;
            out.builds_site = stage == "site" && args[1] == "scratch";
        } else if (instruction == "CMD" || instruction == "ENTRYPOINT") {
            out.has_command = args[1] != "[]";
            out.builds_site = false;
        } else if (instruction == "ENV" || instruction == "ARG") {
            set_build_variables(args, variables);
        } else if (instruction == "VOLUME") {
            add_declared_volumes(line, args, variables, out);
        } else if (instruction == "WORKDIR") {
            out.working_directory = path_in_image(args.back(), variables, out);
        } else if (instruction == "COPY" || instruction == "ADD") {
            for (std::size_t at = 1; at + 1 < args.size() || at == 1; ++at) {
                out.copies.emplace_back(args[at], path_in_image(args.back(), variables, out));
            }
        } else if (instruction == "EXPOSE" && !has_own_port) {
            const std::int64_t port = first_tcp_port(args, variables);
            has_own_port = port > 0;
            out.port = has_own_port ? port : out.port;
        }
    }
    return out;
}

bool copies_files_to(
    const DockerfileInfo& own,
    const DockerfileInfo& built,
    const SourceTree& tree,
    const std::string& path
) {
    const BuildVariables inherited(built.environment.begin(), built.environment.end());
    return std::ranges::any_of(own.copies, [&](const DockerfileCopy& copy) {
        const std::string to = expand_build_variables(copy.destination, inherited);
        const auto below = std::filesystem::path(path).lexically_relative(strings::clean_path(
            std::filesystem::path("/" + built.working_directory).append(to).string()
        ));
        if (*below.begin() == "..") {
            return below.filename() == "..";
        }
        return below == "." ||
               !tree.list(strings::clean_path(copy.source + "/" + below.string())).empty();
    });
}

}  // namespace nl::detect
