#pragma once
// Compose files to a job file that does the same here. A converter: it looks at files and variables
// (World), and answers text. docs/compose.md says what becomes of each word.

#include "base/error.h"
#include "compose/reading/project.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::compose {

/// A file that belongs into the job's variables, so that no password stands in the job.
struct Secret {
    /// The item of the variable `nomad/jobs/<job>`.
    std::string item;
    /// Where it is, "" if it comes from elsewhere.
    std::string file;
    /// Of a variable of the caller's.
    std::optional<std::string> value;
};

/// How the image of a service is made.
struct Build {
    std::string service{};
    /// Of the job; it takes the image's name.
    std::string variable{};
    /// A folder, or the address of a repository.
    std::string context{};
    bool is_remote{};
    std::string dockerfile{};
    /// In place of that file.
    std::string inline_dockerfile{};
    /// Further words for `docker build`.
    std::vector<std::string> flags{};
};

struct Import {
    /// The job's name.
    std::string name;
    /// A job file in the usual layout.
    std::string job;
    /// What could not be carried over and what has to be done, one sentence each, most with
    /// `file:line: ` before it.
    std::vector<std::string> notes;
    std::vector<Secret> secrets;
    /// Only with Request::deploy. The services as "web (built)", "db".
    std::vector<Build> builds{};
    std::vector<std::string> services{};
};

/// Errors: NotFound, InvalidArgument: `file:line: ...`, what compose itself would refuse.
Result<Import> import_project(const Request& request, const World& world);

}  // namespace nl::compose
