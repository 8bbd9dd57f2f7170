#include "drivers/outputs/stored_jobs.h"

#include <algorithm>
#include <charconv>
#include <optional>

namespace nl::drivers {
namespace {

/// The names of runs and attempts start with a time in nanoseconds, in this many digits.
constexpr std::size_t kOutputTimeDigits = 19;

std::optional<std::int64_t> leading_time(std::string_view name) {
    std::int64_t out = 0;
    const auto parsed = std::from_chars(name.begin(), name.end(), out);
    const bool is_time =
        parsed.ec == std::errc() && parsed.ptr - name.begin() == std::ptrdiff_t{kOutputTimeDigits};
    return is_time ? std::optional(out) : std::nullopt;
}

/// `name` is relative to the job's directory.
std::optional<model::OutputEntry> stored_output(std::string_view name) {
    model::OutputEntry out;
    const bool is_output = model::read_output_name(name, out) && leading_time(out.run) &&
                           (out.step.empty() || leading_time(out.attempt));
    return is_output ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace

Result<std::vector<protocol::StoredJob>> list_stored_jobs(
    OutputStore& store, const std::string& prefix
) {
    NL_TRY(const auto objects, store.list(prefix));
    Map<protocol::StoredJob> jobs;
    for (const io::S3Object& object : objects) {
        const std::size_t slash = object.name.find('/', prefix.size());
        const auto entry = object.name.starts_with(prefix) && slash != std::string::npos
                               ? stored_output(std::string_view(object.name).substr(slash + 1))
                               : std::nullopt;
        if (!entry) {
            continue;
        }
        const std::string id =
            model::output_text(object.name.substr(prefix.size(), slash - prefix.size()));
        protocol::StoredJob& job = jobs[id];
        job.id = id;
        ++job.files;
        job.bytes += object.size;
        job.last_run = std::max(job.last_run, entry->run);
        job.last_time = std::max(
            {job.last_time,
             leading_time(entry->run).value_or(0),
             leading_time(entry->attempt).value_or(0)}
        );
    }
    std::vector<protocol::StoredJob> out;
    out.reserve(jobs.size());
    for (auto& entry : jobs) {
        out.push_back(std::move(entry.second));
    }
    return out;
}

Result<void> remove_stored_job(
    OutputStore& store, const std::string& job, const std::string& last_run
) {
    NL_TRY(const auto objects, store.list(job));
    Map<std::vector<std::string>> runs;
    for (const io::S3Object& object : objects) {
        const auto entry = object.name.starts_with(job)
                               ? stored_output(std::string_view(object.name).substr(job.size()))
                               : std::nullopt;
        if (entry && entry->run <= last_run) {
            runs[entry->run].push_back(object.name);
        }
    }
    for (const auto& [run, files] : runs) {
        NL_TRY_VOID(store.drop_unfinished(job + run + "/", [](const std::string&) { return true; })
        );
        NL_TRY_VOID(store.remove_run(job, run, files));
    }
    return {};
}

}  // namespace nl::drivers
