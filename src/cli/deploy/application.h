#pragma once
// What a folder is, and the files that `deploy` writes for it once: the job, and for a program with
// dependencies a Dockerfile.

#include "base/error.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

/// What the flags say.
struct Wishes {
    std::string name;
    /// "": it has no name to be published under.
    std::string host;
    /// 0: it listens nowhere.
    std::optional<std::int64_t> port;
    std::string health;
    std::string schedule;
    std::string command;
    bool compose{};
    /// The image comes from elsewhere.
    bool has_image{};
};

struct Application {
    enum class Kind : unsigned char { Container, Compose, Site, Program };
    Kind kind{};
    /// "A static site (index.html)"; of a compose project it is made later.
    std::string description{};
    /// Container and Program; "" leaves the image's.
    std::string command{};
    /// Site: the folder with index.html; "" for the top.
    std::string root{};
    /// Container: where it listens, and who says so.
    std::int64_t port{};
    std::string port_source{};
    /// To be written; "" for none.
    std::string dockerfile{};
    std::string dockerignore{};
    /// Container: the paths that get a volume each.
    std::vector<std::string> volumes{};
};

/// "Dockerfile" or "Containerfile"; "" if the folder has neither.
std::string dockerfile_in(const std::string& folder);
bool has_compose_file(const std::string& folder);

/// A command line as a task's `command` and `args`. `in_local`: the folder lies in `local`.
std::vector<std::string> command_words(const std::string& line, bool in_local);
/// The same as the line of a Dockerfile.
std::string command_instruction(const std::string& line);

Result<Application> recognise_folder(const std::string& folder, const Wishes& wishes);
/// Not for a compose project.
Result<std::string> job_file_text(const Application& application, const Wishes& wishes);

}  // namespace nl::cli
