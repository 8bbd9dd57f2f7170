#include "agent/fatal_error.h"

#include "io/clock.h"
#include "io/files.h"

#include <fmt/format.h>

namespace nl::agent {
namespace {

constexpr const char* kFatalErrorFile = "/last-fatal-error";

}  // namespace

void store_fatal_error(const std::string& data_dir, std::string_view message) {
    if (!data_dir.empty()) {
        const std::string text = fmt::format("{}: {}", to_rfc3339(io::wall_now()), message);
        static_cast<void>(io::write_file_atomic(data_dir + kFatalErrorFile, text));
    }
}

void clear_fatal_error(const std::string& data_dir) {
    if (!data_dir.empty() && io::exists(data_dir + kFatalErrorFile)) {
        static_cast<void>(io::remove_file(data_dir + kFatalErrorFile));
    }
}

std::string stored_fatal_error(const std::string& data_dir) {
    return io::read_file(data_dir + kFatalErrorFile).value_or("");
}

}  // namespace nl::agent
