#pragma once
// The machine that `install` and `uninstall` change: its files and its tools. Paths are absolute
// and given without the root folder. Whatever changes something says so, in one line.

#include "cli/context.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

inline constexpr const char* kConfigFolder = "/etc/nomad.d";
inline constexpr const char* kPackagedProgram = "/usr/bin/nomad-lite";
inline constexpr const char* kPackagedUnit = "/usr/lib/systemd/system/nomad-lite.service";
inline constexpr const char* kOwnProgram = "/usr/local/bin/nomad-lite";

class Machine {
public:
    /// By the flags -root and -package. Errors: the caller is not root.
    static Result<Machine> open(const Context& context);

    const Context& context() const { return *context_; }
    /// Below a root folder only files are written: no user is made and no tool is called.
    bool is_real() const { return root_.empty(); }
    /// This program is a package's, which also owns the manual page, completion and systemd unit.
    bool is_packaged() const { return is_packaged_; }
    /// Where the service finds the program.
    std::string program() const { return at(is_packaged_ ? kPackagedProgram : kOwnProgram); }

    /// With the root folder.
    std::string at(std::string_view path) const { return root_ + std::string(path); }
    /// A link that leads nowhere counts too.
    bool has(std::string_view path) const;
    /// "" for what is no link.
    std::string target_of(std::string_view path) const;

    Result<void> make_folder(std::string_view path, unsigned mode = 0755) const;
    /// At once, so that a program that runs is not disturbed. False if it was there like this.
    Result<bool> put(std::string_view path, std::string_view content, unsigned mode = 0644) const;
    Result<void> link(std::string_view path, const std::string& target) const;
    /// A file, a link or an empty folder; nothing if it is not there, or not empty.
    Result<void> remove(std::string_view path) const;

    /// Whether the system has this tool, and it may be called.
    bool has_tool(std::string_view name) const;
    /// Runs it to its end; what it says is shown. Errors: it did not end with 0.
    Result<void> run(std::vector<std::string> words) const;

private:
    Machine(const Context& context, std::string root)
        : context_(&context), root_(std::move(root)) {}

    const Context* context_;
    std::string root_;
    bool is_packaged_{false};
};

/// In the usual folders of programs, whatever PATH says; "" if it is in none.
std::string find_system_tool(const Machine& machine, std::string_view name);

}  // namespace nl::cli
