#include "cli/backup/uncovered_mounts.h"

#include <filesystem>

namespace nl::cli {

std::vector<std::string> describe_uncovered_mounts(Doc status) {
    std::vector<std::string> out;
    for (const Doc mount : status["UncoveredMounts"].list()) {
        const std::string source = mount["Source"].text();
        // The servers recognize sockets and devices only by their usual paths.
        if (std::error_code elsewhere;
            source.starts_with('/') && std::filesystem::is_other(source, elsewhere)) {
            continue;
        }
        const std::string ns = mount["Namespace"].text();
        out.push_back(fmt::format(
            "the {} \"{}\" of job \"{}\"{}. {}",
            mount["Kind"].text(),
            source,
            mount["JobID"].text(),
            ns == "default" ? "" : fmt::format(" in namespace \"{}\"", ns),
            mount["Remedy"].text()
        ));
    }
    return out;
}

void print_uncovered_mounts(const Context& context, Doc status, std::string_view heading) {
    if (const auto mounts = describe_uncovered_mounts(status); !mounts.empty()) {
        context.line("\n{}\n  - {}", heading, join(mounts, "\n  - "));
    }
}

}  // namespace nl::cli
