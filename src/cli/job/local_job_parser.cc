// Job files read on the user's machine, where their file functions and variables belong.

#include "base/strings.h"
#include "cli/environment.h"
#include "cli/job/file_glob.h"
#include "jobspec/jobspec.h"

#include <sys/random.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <system_error>

namespace nl::cli {

namespace {

namespace fs = std::filesystem;

class LocalFiles final : public hcl::FileAccess {
public:
    explicit LocalFiles(std::function<Result<std::string>(const std::string&)> read)
        : read_(std::move(read)) {}

    Result<std::string> read(std::string_view path) const override {
        return read_(std::string(path));
    }

    Result<bool> exists(std::string_view path) const override {
        std::error_code error;
        return fs::exists(fs::path(path), error);
    }

    Result<std::vector<std::string>> match(std::string_view directory, std::string_view pattern)
        const override {
        // Nomad reads the directory as a part of the pattern, and so finds nothing in one with a
        // name such as "[id]". A directory that exists is taken as it is.
        std::error_code error;
        const fs::path base = strings::clean_path(directory);
        const bool is_literal = fs::is_directory(base, error);
        const std::string start = is_literal ? base.string() : ".";
        const std::string whole = fmt::format("{}/{}", is_literal ? "." : base.string(), pattern);
        const auto paths = glob_paths(start, whole);
        if (!paths) {
            return fail(
                paths.error().code, "failed to glob pattern ({}): {}", pattern, paths.error().message
            );
        }
        std::vector<std::string> found;
        const fs::path absolute_base = fs::absolute(base, error).lexically_normal();
        for (const std::string& path : *paths) {
            const fs::path file = fs::absolute(fs::path(start) / path, error).lexically_normal();
            if (fs::is_regular_file(file, error)) {
                found.push_back(file.lexically_relative(absolute_base).string());
            }
        }
        std::ranges::sort(found);
        return found;
    }

    std::string working_directory() const override {
        std::error_code error;
        return fs::current_path(error).string();
    }

    std::string home_directory() const override {
        const char* home = std::getenv("HOME");
        return home == nullptr ? "" : home;
    }

private:
    std::function<Result<std::string>(const std::string&)> read_;
};

void fill_with_entropy(std::span<std::uint8_t> bytes) {
    std::size_t done = 0;
    while (done < bytes.size()) {
        const ssize_t count = ::getrandom(bytes.data() + done, bytes.size() - done, 0);
        if (count > 0) {
            done += static_cast<std::size_t>(count);
        }
    }
}

}  // namespace

Result<ParsedJob> parse_job_here(const Environment& environment, const JobText& text) {
    const LocalFiles files(environment.read_file);
    jobspec::ParseInput input;
    input.source = text.source;
    input.filename = text.filename;
    for (const auto& [name, content] : text.variable_files) {
        input.variable_files.push_back({.name = name, .text = content});
    }
    input.variable_flags = text.variable_flags;
    input.environment = environment.variables_with_prefix("NOMAD_VAR_");
    input.undeclared = text.strict ? jobspec::Undeclared::Refuse : jobspec::Undeclared::Warn;
    input.now = environment.now();
    input.entropy = fill_with_entropy;
    input.files = &files;
    NL_TRY(jobspec::ParseOutput output, jobspec::parse(input));
    return ParsedJob{
        .job = jobspec::to_json_value(
            output, text.to_show ? jobspec::JobForm::AsWritten : jobspec::JobForm::ToSubmit
        ),
        .warnings = std::move(output.warnings)
    };
}

}  // namespace nl::cli
