#pragma once
// The process of a task of the static driver: this same program, as a web server for one folder.
// It opens the folder and its port, and then gives up the agent's rights.

#include "base/bytes.h"
#include "base/fields.h"

#include <cstdint>
#include <string>

namespace nl::drivers {

/// The first argument that makes the program this process; the second is a StaticSite, in its
/// binary form and base64.
inline constexpr const char* kStaticProcess = "static-server-process";

struct StaticSite {
    /// The folder lies at `root` below `base`, and no link leads out of either.
    std::string base;
    std::string root;
    std::string address;
    /// The file for paths that have none; "" answers 404.
    std::string fallback;
    /// -1: it stays who it is.
    std::int64_t uid{-1};
    std::int64_t gid{-1};
    NL_FIELDS(StaticSite, (1, base), (2, root), (3, address), (4, fallback), (5, uid), (6, gid))
};

/// Until SIGTERM or SIGINT; its exit code.
int run_static_process(const std::string& argument);

}  // namespace nl::drivers
