#include "cli/deploy/docker_resolver.h"

#include "base/strings.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/volume_files.h"
#include "expr/capture_adapter.h"
#include "io/files.h"
#include "release/job_outline.h"
#include "wire/value_json.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::size_t kResolverSearchBytesMax = 2 << 20;

bool names_docker_resolver(std::string_view text) {
    return expr::contains_match(text, R"((?m)^[^#\n]*\b127\.0\.0\.11\b)");
}

/// Returns `file` relative to `parent`, or "" if it is outside. Both may be relative to
/// `directory`.
std::string path_below(
    const std::filesystem::path& directory, const std::string& parent, const std::string& file
) {
    const std::string path =
        (directory / file).lexically_relative((directory / parent).lexically_normal()).string();
    return path.starts_with("..") ? "" : path;
}

/// A source with a variable, or a mount of the context, may bring any file.
bool dockerfile_copies(const std::string& dockerfile, const std::string& path) {
    const std::string text =
        strings::replace_all(strings::replace_all(dockerfile, "\r", ""), "\\\n", " ");
    for (const std::string& line : expr::all_captures(text, R"((?i)^\s*(?:COPY|ADD)\s+(.+)$)")) {
        const std::vector<std::string> words = expr::all_captures(line, R"(([^\s",\[\]]+))");
        for (std::size_t i = 0; i + 1 < words.size() && !words[i].starts_with("--from="); ++i) {
            const std::string source = strings::clean_path("/" + words[i]).substr(1);
            const bool matches =
                source.empty() || source.contains('$') || IgnoreRules(source).ignores(path);
            if (matches && !words[i].starts_with("--")) {
                return true;
            }
        }
    }
    return text.contains("type=bind");
}

bool builds_file(
    const std::filesystem::path& directory, const compose::Build& build, const std::string& file
) {
    const std::string path = build.is_remote ? "" : path_below(directory, build.context, file);
    const std::string dockerfile = (directory / build.dockerfile).string();
    const std::string context = (directory / build.context).string();
    const auto rules = read_ignore_rules(
        {dockerfile + ".dockerignore", context + "/.containerignore", context + "/.dockerignore"}
    );
    if (path.empty() || (rules && rules->ignores(path))) {
        return false;
    }
    return dockerfile_copies(
        build.inline_dockerfile.empty() ? io::read_user_text(dockerfile).value_or("")
                                        : build.inline_dockerfile,
        path
    );
}

}  // namespace

std::vector<std::string> files_naming_resolver(const std::string& directory) {
    const detect::SourceTree tree = source_tree_of(directory);
    std::vector<std::string> out;
    std::size_t bytes = 0;
    for (const std::string& parent : detect::source_directories(tree)) {
        for (const std::string& name : tree.list(parent)) {
            if (bytes >= kResolverSearchBytesMax || name.contains("test") ||
                !expr::contains_match(name, R"(\.(conf|cfg|template|ya?ml|env|sh)\z)")) {
                continue;
            }
            const std::string text = tree.text(parent + name);
            bytes += text.size();
            if (names_docker_resolver(text)) {
                out.push_back(parent + name);
            }
        }
    }
    return out;
}

std::string task_naming_resolver(Doc job) {
    const auto names_it = [](Doc file) {
        return names_docker_resolver(file["EmbeddedTmpl"].text());
    };
    for (const Doc task : tasks_of_job(job)) {
        if (names_docker_resolver(wire::write_json(task["Env"].value())) ||
            names_docker_resolver(wire::write_json(task["Config"].value())) ||
            std::ranges::any_of(task["Templates"].list(), names_it)) {
            return task["Name"].text();
        }
    }
    return "";
}

bool uses_project_file(
    const std::string& directory, const ComposeProject& project, Doc job, const std::string& file
) {
    std::set<std::string> paths = release::outline_job_file(project.result.job).embedded_paths;
    for (const compose::NodePath& mount : project.result.node_paths) {
        paths.insert(mount.local);
    }
    for (const auto& entry : populated_directories(job)) {
        paths.insert(entry.first);
    }
    for (const compose::Secret& secret : project.result.secrets) {
        paths.insert(secret.file);
        if (names_docker_resolver(secret.value.value_or(""))) {
            for (const auto& entry : project.used.files) {
                paths.insert(entry.first);
            }
        }
    }
    const auto contains_file = [&](const std::string& path) {
        return !path.empty() && !path_below(directory, path, file).empty();
    };
    return std::ranges::any_of(paths, contains_file) ||
           std::ranges::any_of(project.result.builds, [&](const compose::Build& build) {
               return builds_file(directory, build, file);
           });
}

}  // namespace nl::cli
