#pragma once
// The files and system tools of the machine that `install` and `uninstall` change. Paths are
// absolute and exclude the -root prefix. Each change is reported in one line.

#include "base/error.h"
#include "install/paths.h"

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::install {

struct MachineOptions {
    /// A directory that is used instead of "/", for testing. Empty selects the real system.
    std::string root{};
    /// True if a package's script is the caller.
    bool by_package{false};
    /// The user who ran sudo, if any.
    std::string sudo_user{};
    /// Receives one line for each change. Required.
    std::function<void(std::string_view)> report{};
};

class Machine {
public:
    /// Fails if the real system is selected and the caller is not root.
    static Result<Machine> open(MachineOptions options);

    template <class... Args>
    void report(fmt::format_string<Args...> format, Args&&... args) const {
        options_.report(fmt::format(format, std::forward<Args>(args)...));
    }

    const std::string& sudo_user() const { return options_.sudo_user; }
    /// Returns true if changes apply to the real system. Returns false with -root, where only files
    /// are written: no user is created and no tool is run.
    bool is_real() const { return options_.root.empty(); }
    /// Returns true if a package installed this program. The package then also owns the manual
    /// page, completions and systemd unit.
    bool is_packaged() const { return is_packaged_; }
    /// Returns the path of the executable that the service runs.
    std::string program() const { return at(is_packaged_ ? kPackagedProgram : kLocalProgram); }

    /// Returns `path` with the -root prefix.
    std::string at(std::string_view path) const { return options_.root + std::string(path); }
    /// Returns true if `path` exists, even as a dangling symlink.
    bool has(std::string_view path) const;
    /// Returns the symlink's target; empty if `path` is not a symlink.
    std::string target_of(std::string_view path) const;

    Result<void> create_directory(std::string_view path, unsigned mode = 0755) const;
    /// Writes a file atomically, so that a running program is unaffected. Returns false if the file
    /// was already up to date.
    Result<bool> put(std::string_view path, std::string_view content, unsigned mode = 0644) const;
    Result<void> link(std::string_view path, const std::string& target) const;
    /// Removes a file, symlink or empty directory. A missing path or non-empty directory is not an
    /// error.
    Result<void> remove(std::string_view path) const;

    /// Returns true if the system tool is installed and may be run (see is_real).
    bool has_tool(std::string_view name) const;
    /// Runs a system tool to completion and shows its output. Fails unless it exits with 0.
    Result<void> run(std::vector<std::string> args) const;

private:
    explicit Machine(MachineOptions options) : options_(std::move(options)) {}

    MachineOptions options_;
    bool is_packaged_{false};
};

/// Searches the standard binary directories for a tool, ignoring PATH. Returns an empty string if
/// it is not found.
std::string find_system_tool(const Machine& machine, std::string_view name);

}  // namespace nl::install
