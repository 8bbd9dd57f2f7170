#include "install/machine.h"

#include "base/strings.h"
#include "io/files.h"
#include "io/program_lookup.h"
#include "io/spawn.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

namespace nl::install {

std::string find_system_tool(const Machine& machine, std::string_view name) {
    for (const std::string_view directory : strings::split(io::kSystemProgramPath, ":")) {
        if (std::string path = machine.at(fmt::format("{}/{}", directory, name));
            io::exists(path)) {
            return path;
        }
    }
    return "";
}

Result<Machine> Machine::open(MachineOptions options) {
    std::string& root = options.root;
    std::error_code ignored;
    if (!root.empty()) {
        root = std::filesystem::absolute(root, ignored).lexically_normal().string();
        root.erase(root.find_last_not_of('/') + 1);
    }
    if (root.find_first_of(" \t\n\"'\\$%") != std::string::npos) {
        return fail(
            ErrorCode::Internal, "The -root path must not contain spaces, quotes, \\, $ or %"
        );
    }
    if (root.empty() && ::geteuid() != 0) {
        return fail(
            ErrorCode::Internal, "This command changes the system: run it as root, or with sudo"
        );
    }
    // The caller's umask must not restrict who can run the program.
    ::umask(022);
    Machine out(std::move(options));
    out.is_packaged_ =
        out.options_.by_package ||
        (out.has(kPackagedUnit) &&
         std::filesystem::equivalent("/proc/self/exe", out.at(kPackagedProgram), ignored));
    return out;
}

bool Machine::has(std::string_view path) const {
    struct stat found{};
    return ::lstat(at(path).c_str(), &found) == 0;
}

std::string Machine::target_of(std::string_view path) const {
    std::error_code no_link;
    return std::filesystem::read_symlink(at(path), no_link).string();
}

Result<void> Machine::create_directory(std::string_view path, unsigned mode) const {
    NL_TRY_VOID(io::make_directories(at(path.substr(0, path.rfind('/'))), 0755));
    return io::make_directories(at(path), mode);
}

Result<bool> Machine::put(std::string_view path, std::string_view content, unsigned mode) const {
    if (const auto there = io::read_file(at(path), content.size()); there && *there == content) {
        return false;
    }
    const bool replaces = has(path);
    NL_TRY_VOID(create_directory(path.substr(0, path.rfind('/'))));
    NL_TRY_VOID(io::write_file_atomic(at(path), content, mode));
    report("{} {}", replaces ? "Replaced" : "Wrote", at(path));
    return true;
}

Result<void> Machine::link(std::string_view path, const std::string& target) const {
    if (target_of(path) == target) {
        return {};
    }
    NL_TRY_VOID(create_directory(path.substr(0, path.rfind('/'))));
    ::unlink(at(path).c_str());
    if (::symlink(target.c_str(), at(path).c_str()) != 0) {
        return fail(
            ErrorCode::Internal, "cannot create the symlink {}: {}", at(path), std::strerror(errno)
        );
    }
    report("Linked {} to {}", at(path), target);
    return {};
}

Result<void> Machine::remove(std::string_view path) const {
    if (std::remove(at(path).c_str()) == 0) {
        report("Removed {}", at(path));
    } else if (errno != ENOENT && errno != ENOTEMPTY) {
        return fail(ErrorCode::Internal, "cannot remove {}: {}", at(path), std::strerror(errno));
    }
    return {};
}

bool Machine::has_tool(std::string_view name) const {
    return is_real() && !io::find_program(name).empty();
}

Result<void> Machine::run(std::vector<std::string> args) const {
    const std::string line = fmt::format("{}", fmt::join(args, " "));
    const std::string path = is_real() ? io::find_program(args[0]) : "";
    const auto child = io::spawn_process(path, args);
    if (!child) {
        return fail(ErrorCode::Internal, "cannot run `{}`: {}", line, std::strerror(child.error()));
    }
    if (io::wait_for_child(*child) != 0) {
        return fail(ErrorCode::Internal, "`{}` failed", line);
    }
    return {};
}

}  // namespace nl::install
