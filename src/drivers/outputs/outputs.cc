#include "drivers/outputs/outputs.h"

#include "drivers/files/file_times.h"
#include "drivers/files/task_paths.h"
#include "drivers/outputs/output_files.h"
#include "drivers/outputs/stored_jobs.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "model/runs/omitted_links.h"
#include "model/runs/reused_outputs.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <functional>
#include <map>
#include <set>
#include <utility>

namespace nl::drivers {
namespace {

constexpr std::string_view kOfJob = "job.";
// A cleanup lists every stored file, so one for each copy of a step would take quadratic time.
constexpr Duration kOutputCleanupInterval = seconds(30);
constexpr std::int64_t kOutputBytesBetweenCleanups = 16 << 20;

std::string format_upload_summary(const OutputProgress& progress) {
    std::int64_t bytes = 0;
    for (const auto& [name, file] : progress.taken) {
        bytes += file.size;
    }
    return fmt::format(
        "{} {} stored, {} bytes",
        progress.taken.size(),
        progress.taken.size() == 1 ? "file" : "files",
        bytes
    );
}

std::string summary_with_files(const OutputProgress& progress, const std::string& directory) {
    Value summary;
    if (auto known = wire::parse_json(progress.order.summary)) {
        summary = std::move(*known);
    }
    Value::List files;
    for (const auto& [name, file] : progress.taken) {
        ValueMap entry{{"Name", name}, {"Size", file.size}, {"SHA256", file.sha256}};
        if (file.modify_time) {
            entry["ModifyTime"] = *file.modify_time;
            entry["Executable"] = file.is_executable;
        }
        files.emplace_back(std::move(entry));
    }
    ValueMap out = summary.as_map() != nullptr ? *summary.as_map() : ValueMap{};
    out.insert_or_assign("Files", std::move(files));
    out.insert_or_assign("Stderr", read_step_stderr_tail(progress.order, directory));
    return wire::write_json(Value(std::move(out)));
}

/// A parsed "from::" artifact source.
struct OutputSource {
    std::string job;
    /// If empty, the newest run in which the step succeeded is used.
    std::string run;
    /// The earlier run whose result this run reuses, or empty.
    std::string result;
    std::string step;
    std::string pattern;
};

std::string option_of(const env::FetchArtifact& work, const char* name) {
    const auto at = work.options.find(name);
    return at == work.options.end() ? "" : at->second;
}

OutputSource read_source(const env::FetchArtifact& work) {
    std::string_view text = work.source;
    text.remove_prefix(model::kOutputSource.size());
    OutputSource out;
    const auto next = [&text] {
        const std::size_t slash = std::min(text.find('/'), text.size());
        std::string part(text.substr(0, slash));
        text.remove_prefix(std::min(slash + 1, text.size()));
        return part;
    };
    std::string first = next();
    if (first.starts_with(kOfJob)) {
        out.job = model::output_part(model::output_text(first.substr(kOfJob.size())));
        out.step = next();
    } else {
        out.job = option_of(work, "job");
        out.run = option_of(work, "run");
        out.result = option_of(work, "result");
        out.step = std::move(first);
    }
    out.pattern = text;
    return out;
}

}  // namespace

Result<std::vector<model::OutputEntry>> list_outputs(
    OutputStore& store, const std::string& job, const std::string& run
) {
    NL_TRY(const auto all, store.list(run.empty() ? job : job + run + "/"));
    std::vector<model::OutputEntry> out;
    for (const io::S3Object& one : all) {
        model::OutputEntry entry;
        if (one.name.starts_with(job) &&
            model::read_output_name(std::string_view(one.name).substr(job.size()), entry)) {
            entry.size = one.size;
            out.push_back(std::move(entry));
        }
    }
    return out;
}

Outputs::Outputs(Options options) : options_(std::move(options)) {}

Outputs::~Outputs() {
    stop();
}

void Outputs::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
        turns_.notify_all();
    }
    workers_.stop();
}

OutputStoreOptions Outputs::store_options() const {
    return {
        .ask = options_.ask,
        .volume_path = options_.volume_path,
        .given_up = [this] { return stopping_.load(); },
        // An upload is repeated for an hour, with an event that says why, and a listing's command
        // waits.
        .retry_for = io::kS3RetryBriefly,
        .read = options_.read,
        .local_directory = options_.local_directory,
        .node = options_.node,
        .log = options_.log
    };
}

void Outputs::keep(
    const env::KeepOutputs& work,
    const std::string& directory,
    std::function<void(Result<std::string>)> done
) {
    workers_.post([this, work, directory, done = std::move(done)] {
        const auto order = decode<model::OutputOrder>(work.order);
        done(order ? take(work.alloc, *order, directory) : std::unexpected(order.error()));
    });
}

Result<std::string> Outputs::retry_upload(const Uuid& alloc, const std::string& directory) {
    const auto known = load_progress(directory, nullptr);
    if (!known) {
        return fail(ErrorCode::NotFound, "allocation \"{}\" has no outputs to store", alloc);
    }
    return take(alloc, known->order, directory);
}

Result<void> Outputs::lock_allocation(const Uuid& alloc) {
    std::unique_lock lock(mutex_);
    turns_.wait(lock, [&] { return stopping_ || !busy_.contains(alloc); });
    if (stopping_) {
        return fail(ErrorCode::Cancelled, "the agent is stopping");
    }
    busy_.insert(alloc);
    return {};
}

void Outputs::unlock_allocation(const Uuid& alloc) {
    const std::lock_guard lock(mutex_);
    busy_.erase(alloc);
    turns_.notify_all();
}

Result<std::string> Outputs::take(
    const Uuid& alloc, const model::OutputOrder& order, const std::string& directory
) {
    // A second caller finds the files already uploaded.
    NL_TRY_VOID(lock_allocation(alloc));
    auto taken = upload_files(alloc, order, directory);
    unlock_allocation(alloc);
    return taken;
}

Result<std::string> Outputs::upload_files(
    const Uuid& alloc, const model::OutputOrder& order, const std::string& directory
) {
    NL_TRY(OutputProgress progress, load_progress(directory, &order));
    if (progress.complete) {
        return format_upload_summary(progress);
    }
    // Save the progress first, so that `alloc keep` can resume after any failure.
    NL_TRY_VOID(save_progress(directory, progress));
    NL_TRY(const auto files, find_output_files(order, directory));
    protocol::OutputAccess requester;
    requester.alloc = alloc;
    NL_TRY(const auto store, open_output_store(store_options(), requester));
    const std::string job = fmt::format("{}/{}/", order.namespace_, order.job);
    const std::string place =
        fmt::format("{}{}/{}/{}/{}/", job, order.run, order.step, order.copy, order.attempt);
    const std::string log = directory + "/.outputs-log";
    std::int64_t bytes = 0;
    for (const OutputFile& file : files) {
        struct stat what{};
        const std::string path = fmt::format("{}/{}", file.base, file.relative);
        if (!file.relative.empty() && !progress.taken.contains(file.name) &&
            lstat(path.c_str(), &what) == 0) {
            bytes += what.st_size;
        }
    }
    NL_TRY_VOID(store->prepare());
    const std::string step = fmt::format("{}{}/{}", job, order.run, order.step);
    const bool cleans_up =
        order.keep_bytes > 0 || order.copy == model::kOutputOnlyCopy || is_cleanup_due(step, bytes);
    if (cleans_up) {
        NL_TRY_VOID(store->reserve(job + order.run, bytes));
    }
    std::string omitted;
    for (const OutputFile& file : files) {
        omitted += file.is_omitted ? file.name + "\n" : "";
        if (file.is_omitted || progress.taken.contains(file.name)) {
            continue;
        }
        int opened = -1;
        if (file.relative.empty()) {
            const bool errors = file.name.ends_with("stderr");
            NL_TRY_VOID(join_log(directory, file.base, errors ? "stderr" : "stdout", log));
        } else {
            NL_TRY(
                opened,
                open_beneath(file.base, file.relative, O_RDONLY | O_NONBLOCK | O_NOFOLLOW, 0)
            );
        }
        // Read through the descriptor, so that the file cannot be swapped after the confined open.
        const io::UniqueFd held(opened);
        const std::string path = held ? fmt::format("/proc/self/fd/{}", opened) : log;
        struct stat what{};
        if (stat(path.c_str(), &what) != 0 || !S_ISREG(what.st_mode)) {
            return fail(ErrorCode::InvalidArgument, "{} is not a regular file", file.name);
        }
        NL_TRY(std::string sum, sha256_of_file(path));
        const io::S3Upload upload =
            progress.current == file.name ? progress.upload : io::S3Upload{};
        Result<void> saved;
        NL_TRY_VOID(store->put_file(place + file.name, path, upload, [&](const io::S3Upload& at) {
            progress.current = file.name;
            progress.upload = at;
            saved = save_progress(directory, progress);
        }));
        NL_TRY_VOID(saved);
        progress.taken[file.name] = {
            .size = what.st_size,
            .sha256 = std::move(sum),
            .modify_time = modification_time(what).unix_ns,
            .is_executable = (what.st_mode & S_IXUSR) != 0
        };
        progress.current.clear();
        progress.upload = {};
        NL_TRY_VOID(save_progress(directory, progress));
    }
    unlink(log.c_str());
    if (!omitted.empty()) {
        NL_TRY_VOID(store->put(place + std::string(model::kOmittedLinks), omitted));
    }
    NL_TRY_VOID(store->put(
        place + std::string(model::kOutputSummary), summary_with_files(progress, directory)
    ));
    progress.complete = true;
    NL_TRY_VOID(save_progress(directory, progress));
    if (!cleans_up) {
        return format_upload_summary(progress);
    }
    if (const auto removed = remove_old(*store, order)) {
        record_cleanup(step);
    } else {
        // The run is marked, so the job's next upload retries the removal.
        options_.log(fmt::format(
            "cannot remove old outputs of job \"{}\": {}",
            model::output_text(order.job),
            removed.error().message
        ));
    }
    return format_upload_summary(progress);
}

bool Outputs::is_cleanup_due(const std::string& step, std::int64_t bytes) {
    const WallTime now = options_.wall();
    const std::lock_guard lock(mutex_);
    const auto last = cleanups_.find(step);
    if (last == cleanups_.end()) {
        return true;
    }
    last->second.bytes_since += bytes;
    return now - last->second.time > kOutputCleanupInterval ||
           last->second.bytes_since > kOutputBytesBetweenCleanups;
}

void Outputs::record_cleanup(const std::string& step) {
    const WallTime now = options_.wall();
    const std::lock_guard lock(mutex_);
    std::erase_if(cleanups_, [&](const auto& entry) {
        return now - entry.second.time > kOutputCleanupInterval;
    });
    cleanups_[step] = {.time = now};
}

Result<void> Outputs::remove_old(OutputStore& store, const model::OutputOrder& order) {
    const std::string job = fmt::format("{}/{}/", order.namespace_, order.job);
    NL_TRY(const auto all, list_outputs(store, job, ""));
    // The size of each run, newest first.
    std::map<std::string, std::int64_t, std::greater<>> runs;
    std::set<std::string> going;
    for (const model::OutputEntry& one : all) {
        if (one.step.empty()) {
            going.insert(one.run);
        } else {
            runs[one.run] += one.size;
        }
    }
    const WallTime now = options_.wall();
    std::int64_t newer = 0;
    std::int64_t bytes = 0;
    std::string oldest;
    for (const auto& [run, size] : runs) {
        std::int64_t began = 0;
        std::from_chars(run.data(), run.data() + run.size(), began);
        const bool too_many = order.keep_runs > 0 && newer >= order.keep_runs;
        const bool too_old =
            order.keep_age.ns > 0 && now - WallTime{began} > order.keep_age && run != order.run;
        bytes += size;
        const bool too_large = order.keep_bytes > 0 && bytes > order.keep_bytes && newer > 0;
        ++newer;
        if (too_many || too_old || too_large) {
            going.insert(run);
        }
        oldest = going.contains(run) ? oldest : run;
    }
    for (const std::string& run : going) {
        std::vector<std::string> files;
        for (const model::OutputEntry& one : all) {
            if (one.run == run && !one.step.empty()) {
                files.push_back(job + model::output_name(one));
            }
        }
        NL_TRY_VOID(store.remove_run(job, run, files));
    }
    // Incomplete uploads of older runs will never be resumed.
    return going.empty()
               ? Result<void>()
               : store.drop_unfinished(job, [&](const std::string& name) {
                     const std::string_view run = std::string_view(name).substr(job.size());
                     return name.starts_with(job) && run.substr(0, run.find('/')) < oldest;
                 });
}

Result<void> Outputs::fetch(
    const env::FetchArtifact& work, const std::string& tree, const Stop& stop
) {
    const OutputSource source = read_source(work);
    protocol::OutputAccess requester;
    requester.alloc = work.alloc;
    OutputStoreOptions options = store_options();
    options.given_up = [&stop] { return stop().has_value(); };
    options.retry_for = io::kS3RetryFor;
    NL_TRY(const auto store, open_output_store(options, requester));
    const std::string job = fmt::format("{}/{}/", option_of(work, "namespace"), source.job);
    const std::string attempts = option_of(work, "reused");
    const bool is_one_run = source.result.empty() && attempts.empty();
    NL_TRY(auto found, list_outputs(*store, job, is_one_run ? source.run : ""));
    found = model::readable_outputs(std::move(found), true);
    const auto reused = model::reused_outputs(found, source.step, attempts);
    std::erase_if(found, [&](const model::OutputEntry& one) {
        // A job that was purged and registered again may have had a run of that name before.
        const bool is_of_run =
            source.result.empty()
                ? source.run.empty() || one.run == source.run
                : model::output_run_is(one.run, source.result) && one.run < source.run;
        // A summary shows which run has resumed the step, even if its items wrote no files.
        const bool is_needless = one.name == model::kOutputSummary && attempts.empty();
        return one.step != source.step || is_needless || !is_of_run ||
               attempts.ends_with(model::kNoOtherAttempts);
    });
    if (!found.empty()) {
        // The entries are sorted by run.
        const std::string newest = found.back().run;
        std::erase_if(found, [&](const model::OutputEntry& one) { return one.run != newest; });
    }
    const std::string own_run = found.empty() ? "" : found.back().run;
    std::ranges::copy_if(reused, std::back_inserter(found), [&](const model::OutputEntry& one) {
        return one.run != own_run;
    });
    std::erase_if(found, [&](const model::OutputEntry& one) {
        const bool is_wanted =
            source.pattern.empty() || model::output_matches(source.pattern, one.name) ||
            model::output_matches(source.pattern, model::output_short_name(one.name));
        return !is_wanted || one.name == model::kOutputSummary;
    });
    if (found.empty()) {
        return fail(
            ErrorCode::NotFound,
            "step \"{}\" has no stored output file{}{}",
            source.step,
            source.pattern.empty() ? "" : " that matches \"" + source.pattern + "\"",
            store->missing()
        );
    }
    NL_TRY_VOID(make_dir(tree, 0700));
    for (const model::OutputEntry& one : found) {
        const std::string name = (one.copy == model::kOutputOnlyCopy ? "" : one.copy + "/") +
                                 std::string(model::output_short_name(one.name));
        NL_TRY_VOID(make_parents(tree, name, -1, -1));
        NL_TRY(
            const int opened,
            open_beneath(tree, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0644)
        );
        const io::UniqueFd to(opened);
        int error = 0;
        const auto got = store->get(job + model::output_name(one), [&](BytesView chunk) {
            while (!chunk.empty() && error == 0 && !stop()) {
                const ssize_t n = write(to.get(), chunk.data(), chunk.size());
                error = n < 0 && errno != EINTR ? errno : 0;
                chunk.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(0, n)));
            }
            return chunk.empty();
        });
        if (error != 0) {
            return fail(ErrorCode::ResourceExhausted, "{}: {}", name, std::strerror(error));
        }
        NL_TRY_VOID(got);
    }
    return {};
}

Result<void> Outputs::serve(
    const protocol::CallRequest& request, const std::function<bool(Bytes)>& send
) {
    NL_TRY(const auto query, decode<protocol::OutputQuery>(request.path));
    protocol::OutputAccess requester;
    requester.grant = query.grant;
    std::unique_ptr<OutputStore> store;
    if (query.here) {
        store = open_output_directory(options_.local_directory, store_options().given_up);
    } else {
        NL_TRY(store, open_output_store(store_options(), requester));
    }
    if (request.method == protocol::kOutputRemove && !query.here) {
        return remove_stored_job(*store, query.grant.prefix, query.run);
    }
    if (request.method == protocol::kOutputRead && query.run.empty()) {
        NL_TRY(const auto jobs, list_stored_jobs(*store, query.grant.prefix));
        for (const protocol::StoredJob& job : jobs) {
            if (!send(encode(job))) {
                break;
            }
        }
        return {};
    }
    if (request.method == protocol::kOutputRemove) {
        if (query.run.empty() || model::has_dot_component(query.run)) {
            return fail(
                ErrorCode::InvalidArgument, "the request does not specify a valid run on this node"
            );
        }
        return remove_stored_run(*store, query.grant.prefix, query.run);
    }
    if (request.method == protocol::kOutputList) {
        NL_TRY(auto all, list_outputs(*store, query.grant.prefix, query.run));
        for (const model::OutputEntry& one : model::readable_outputs(std::move(all), false)) {
            if (!send(encode(one))) {
                break;
            }
        }
        return {};
    }
    const model::OutputEntry file{
        .run = query.run,
        .step = query.step,
        .copy = query.copy,
        .attempt = query.attempt,
        .name = query.name
    };
    return store->get(query.grant.prefix + model::output_name(file), [&](BytesView chunk) {
        return send(Bytes(chunk));
    });
}

}  // namespace nl::drivers
