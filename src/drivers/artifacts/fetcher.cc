#include "drivers/artifacts/fetcher.h"

#include "api/images/manifest.h"
#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/artifacts/checksum.h"
#include "drivers/artifacts/copy.h"
#include "drivers/artifacts/download.h"
#include "drivers/artifacts/git.h"
#include "drivers/artifacts/object_store.h"
#include "drivers/artifacts/source.h"
#include "drivers/files/closed_directory.h"
#include "drivers/files/file_times.h"
#include "drivers/files/task_paths.h"
#include "drivers/files/upload_overlay.h"
#include "drivers/files/uploaded_files.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "io/url.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

namespace nl::drivers {

struct ArtifactFetcher::Job {
    env::FetchArtifact work;
    std::string directory;
    std::function<void(Result<void>)> done;
    std::atomic<bool> cancelled{false};
    Instant until;

    std::optional<Error> stop() const {
        if (cancelled.load()) {
            return Error{ErrorCode::Cancelled, "the download was cancelled"};
        }
        if (io::now() > until) {
            return Error{ErrorCode::Timeout, "the download timed out"};
        }
        return std::nullopt;
    }
};

namespace {

namespace fs = std::filesystem;

/// A directory beside the task's that goes with the download.
class Staging {
public:
    static Result<Staging> make(const std::string& task_directory) {
        std::string path =
            task_directory.substr(0, task_directory.rfind('/')) + "/.artifact-XXXXXX";
        if (mkdtemp(path.data()) == nullptr) {
            return fail(ErrorCode::Unavailable, "{}: {}", path, std::strerror(errno));
        }
        return Staging(std::move(path));
    }
    Staging(Staging&& other) noexcept : path_(std::exchange(other.path_, {})) {}
    Staging(const Staging&) = delete;
    Staging& operator=(const Staging&) = delete;
    ~Staging() {
        if (!path_.empty()) {
            std::error_code error;
            fs::remove_all(path_, error);
        }
    }
    const std::string& path() const { return path_; }

private:
    explicit Staging(std::string path) : path_(std::move(path)) {}
    std::string path_;
};

/// One download, from the source to its place.
class Fetch {
public:
    Fetch(
        const env::FetchArtifact& work,
        std::string directory,
        const ArtifactOptions& options,
        std::function<std::optional<Error>()> stop
    )
        : work_(work),
          directory_(std::move(directory)),
          options_(options),
          stop_(std::move(stop)) {}

    Result<void> run() {
        const bool is_output = work_.source.starts_with("from::");
        const bool is_image = work_.source.starts_with(api::kImageSource);
        if (!is_output && !is_image) {
            NL_TRY(source_, parse_artifact_source(work_.source, work_.options));
        }
        const std::string alloc_dir = directory_.substr(0, directory_.rfind('/'));
        NL_TRY(where_, resolve_task_path(alloc_dir, work_.task, work_.destination));
        where_ = follow_secrets(std::move(where_), alloc_dir, work_.task);
        extract_.limits = options_.extract;
        extract_.stop = stop_;
        if (work_.chown) {
            NL_TRY(const UserIds ids, user_ids(work_.user));
            extract_.uid = ids.uid;
            extract_.gid = ids.gid;
        }
        NL_TRY(const Staging staging, Staging::make(directory_));
        folder_ = staging.path();
        const bool is_clone = source_.getter == "git" || source_.getter == "hg";
        if (is_clone && !io::exists(secrets_memory_of(alloc_dir, work_.task))) {
            // An agent that may not mount cannot give the download program a shorter way there.
            NL_TRY_VOID(close_directory(alloc_dir, other_accounts({"nobody"})));
        }
        auto fetched = is_output ? fetch_outputs() : is_image ? fetch_image(alloc_dir) : fetch();
        if (!fetched && source_.lacks_credentials() && !options_.has_node_logins) {
            fetched.error().message += fmt::format(
                "; to use the node's own credentials, set its client option \"{}\" = \"true\"",
                kNodeCredentialsOption
            );
        }
        NL_TRY_VOID(fetched);
        return work_.chown ? give_destination() : Result<void>{};
    }

private:
    Result<void> fetch_outputs() {
        if (!options_.fetch_outputs) {
            return fail(ErrorCode::Unimplemented, "this node does not support downloading job outputs");
        }
        const std::string tree = folder_ + "/tree";
        NL_TRY_VOID(options_.fetch_outputs(work_, tree, stop_));
        return place_tree(tree);
    }

    /// The artifacts hook sets the options that are read here.
    Result<void> fetch_image(const std::string& alloc_dir) {
        const std::string local = directory_ + "/local";
        const bool had_overlay = uses_upload_overlay(alloc_dir);
        if (work_.options.contains("remount") && !had_overlay) {
            return {};
        }
        if (work_.options.contains("overlay")) {
            const SharedUpload upload{
                .alloc_dir = alloc_dir,
                .directory = local,
                .key = fmt::format(
                    "{} {} {} {}", work_.options.at("namespace"), work_.source, extract_.uid, extract_.gid
                ),
                .unpack =
                    [this](const std::string& tree) {
                        // The tree takes the place of the cached layers.
                        env::FetchArtifact uncached = work_;
                        uncached.options.erase("cache");
                        return unpack_image(uncached, {tree, ""});
                    },
                .stop = stop_
            };
            NL_TRY(const bool is_mounted, mount_upload(upload));
            if (is_mounted) {
                return {};
            }
            if (had_overlay) {
                // A copy would overwrite what the task has written.
                return fail(ErrorCode::Unavailable, "the upload cannot be mounted again");
            }
        }
        NL_TRY_VOID(unpack_image(work_, where_));
        if (work_.options.contains("any_user")) {
            make_directories_writable(local);
        }
        return work_.options.contains("discard") ? record_uploaded_files(alloc_dir, local) : Result<void>();
    }

    Result<void> unpack_image(const env::FetchArtifact& work, const TaskPath& to) {
        if (!options_.fetch_image) {
            return fail(ErrorCode::Unimplemented, "this node does not support downloading images");
        }
        bool is_configuration = work.options.contains("configuration");
        std::string times;
        const auto take = [&](const std::string& layer) -> Result<void> {
            if (!std::exchange(is_configuration, false)) {
                return extract_archive(layer, "tar.gz", to.base, to.relative, "", extract_);
            }
            NL_TRY(const Bytes text, io::read_file(layer));
            NL_TRY(const Value configuration, wire::parse_json(text));
            times = text_at(configuration, {"config", "Labels", kFileTimesLabel});
            return {};
        };
        NL_TRY_VOID(options_.fetch_image(work, folder_, stop_, take));
        apply_file_times(times, to.base, to.relative);
        return {};
    }

    Result<void> fetch() {
        if (source_.getter == "git" || source_.getter == "hg") {
            const auto clone = source_.getter == "git" ? clone_git : clone_hg;
            NL_TRY(
                const std::string tree, clone(source_, work_.insecure, folder_, options_, stop_)
            );
            return place_tree(tree);
        }
        const std::string file = folder_ + "/download";
        const std::string kind = archive_of(source_.file_name());
        if (source_.getter == "file") {
            return local_file(kind);
        }
        if (source_.getter == "s3" || source_.getter == "gcs") {
            const auto open = source_.getter == "s3" ? open_s3 : open_gcs;
            NL_TRY(const auto store, open(source_, folder_, options_, stop_));
            const std::string tree = folder_ + "/tree";
            NL_TRY(
                const bool is_tree,
                fetch_object(*store, kind.empty() ? work_.mode : "file", file, tree)
            );
            if (is_tree) {
                return place_tree(tree);
            }
        } else {
            const auto got = download(
                {.url = transfer_url(source_),
                 .file = file,
                 .timeout = options_.http_read_timeout,
                 .headers = work_.headers,
                 .insecure = work_.insecure},
                options_,
                stop_
            );
            if (!got) {
                return std::unexpected(got.error());
            }
        }
        NL_TRY_VOID(check(file));
        return place(file, source_.file_name(), kind);
    }

    Result<void> check(const std::string& file) {
        std::string wanted = source_.option("checksum");
        if (wanted.empty()) {
            return {};
        }
        if (wanted.starts_with("file:")) {
            NL_TRY(const ArtifactSource list, parse_artifact_source(wanted.substr(5), {}));
            const std::string sums = folder_ + "/sums";
            if (list.getter == "s3" || list.getter == "gcs") {
                const auto open = list.getter == "s3" ? open_s3 : open_gcs;
                NL_TRY(const auto store, open(list, folder_, options_, stop_));
                NL_TRY_VOID(store->get(store->key(), sums));
            } else {
                const auto got = download(
                    {.url = transfer_url(list),
                     .file = sums,
                     .timeout = options_.http_read_timeout,
                     .headers = work_.headers,
                     .insecure = work_.insecure},
                    options_,
                    stop_
                );
                if (!got) {
                    return fail(
                        got.error().code, "cannot download the checksum file {}: {}", list.url, got.error().message
                    );
                }
            }
            NL_TRY(wanted, find_sum(sums, path_of(list), path_of(source_)));
        }
        return check_sum(file, wanted);
    }

    static std::string path_of(const ArtifactSource& source) {
        const auto url = io::parse_url(source.url);
        return url ? percent_decode_lenient(url->path) : source.url;
    }

    /// The kind of archive that the source is said to be, or looks like; "" for none.
    std::string archive_of(const std::string& name) const {
        const std::string asked = source_.option("archive");
        return asked.empty() ? archive_kind(name) : archive_kind("x." + asked);
    }

    /// What was downloaded goes where the job wants it.
    Result<void> place(const std::string& file, std::string name, const std::string& kind) {
        const bool single = kind == "gz" || kind == "bz2" || kind == "xz" || kind == "zst";
        const bool packed = !kind.empty() && !single;
        if (packed && (work_.mode == "file" || !source_.subdirectory.empty())) {
            const std::string tree = folder_ + "/tree";
            ExtractOptions inside = extract_;
            inside.uid = inside.gid = -1;
            NL_TRY_VOID(make_dir(tree, 0700));
            NL_TRY_VOID(extract_archive(file, kind, folder_, "tree", "", inside));
            return work_.mode == "file" ? place_only_file(tree) : place_tree(tree);
        }
        if (packed) {
            return extract_archive(file, kind, where_.base, where_.relative, "", extract_);
        }
        if (!source_.subdirectory.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "the artifact is a single file and has no subdirectory \"{}\"",
                source_.subdirectory
            );
        }
        if (const std::string asked = source_.option("filename"); !asked.empty()) {
            name = asked;
            if (name.find('/') != std::string::npos || name == "..") {
                return fail(ErrorCode::InvalidArgument, "invalid artifact file name \"{}\"", name);
            }
        } else if (single && name.size() > kind.size() + 1 && name.ends_with("." + kind)) {
            name.resize(name.size() - kind.size() - 1);
        }
        if (work_.mode == "dir" && !single) {
            return fail(
                ErrorCode::InvalidArgument,
                "no source URL was returned: a plain file cannot be downloaded as a directory"
            );
        }
        // "https://example.com": the destination is the file.
        const bool exact = work_.mode == "file" || (name.empty() && !where_.relative.empty());
        if (exact && where_.relative.empty()) {
            return fail(ErrorCode::InvalidArgument, "the artifact destination must include a file name");
        }
        if (!exact && (name.empty() || name == "." || name == "..")) {
            return fail(ErrorCode::InvalidArgument, "the artifact source must include a file name");
        }
        const std::string target = exact ? where_.relative : below(name);
        if (!single) {
            return put_file(file, where_.base, target, extract_);
        }
        const std::size_t slash = target.rfind('/');
        return extract_archive(
            file,
            kind,
            where_.base,
            slash == std::string::npos ? "" : target.substr(0, slash),
            target.substr(slash == std::string::npos ? 0 : slash + 1),
            extract_
        );
    }

    std::string below(const std::string& name) const {
        return where_.relative.empty() ? name : where_.relative + "/" + name;
    }

    /// A repository or a bucket's folder, or the part of it that the source names.
    Result<void> place_tree(const std::string& tree) {
        if (!source_.option("checksum").empty()) {
            return fail(
                ErrorCode::InvalidArgument, "checksum cannot be specified for directory download"
            );
        }
        NL_TRY(const io::UniqueFd from, open_subdirectory(tree, source_.subdirectory));
        struct stat what{};
        if (fstat(from.get(), &what) == 0 && S_ISREG(what.st_mode)) {
            const std::string& path = source_.subdirectory;
            return put_file(
                from,
                where_.base,
                work_.mode == "file" ? where_.relative : below(path.substr(path.rfind('/') + 1)),
                extract_
            );
        }
        // Their number is a limit for archives.
        ExtractOptions whole = extract_;
        whole.limits.max_files = 0;
        return copy_tree(from, where_.base, where_.relative, whole);
    }

    /// An archive fetched as a file is the one file in it.
    Result<void> place_only_file(const std::string& tree) {
        std::vector<std::string> files;
        std::error_code error;
        for (const auto& entry : fs::recursive_directory_iterator(tree, error)) {
            if (!entry.is_directory(error)) {
                files.push_back(entry.path().string());
            }
        }
        if (files.size() != 1 || where_.relative.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "an archive fetched in mode \"file\" must contain exactly one file, but contains {}",
                files.size()
            );
        }
        return put_file(files.front(), where_.base, where_.relative, extract_);
    }

    /// The task's user gets the destination itself too, which may have been there before.
    Result<void> give_destination() const {
        if (extract_.uid < 0 || geteuid() != 0) {
            return {};
        }
        const auto opened =
            open_beneath(where_.base, where_.relative, O_RDONLY | O_NONBLOCK | O_NOFOLLOW, 0);
        const io::UniqueFd at(opened.value_or(-1));
        if (at &&
            fchown(at.get(), static_cast<uid_t>(extract_.uid), static_cast<gid_t>(extract_.gid)) !=
                0) {
            return fail(ErrorCode::Unavailable, "{}: {}", work_.destination, std::strerror(errno));
        }
        return {};
    }

    Result<void> local_file(const std::string& kind) {
        if (!options_.allow_file) {
            return fail(
                ErrorCode::PermissionDenied, "download not supported for scheme 'file' on this node"
            );
        }
        if (fs::is_directory(source_.url)) {
            return place_tree(source_.url);
        }
        NL_TRY_VOID(check(source_.url));
        return place(source_.url, source_.file_name(), kind);
    }

    const env::FetchArtifact& work_;
    std::string directory_;
    const ArtifactOptions& options_;
    std::function<std::optional<Error>()> stop_;
    ArtifactSource source_;
    /// The download's own.
    std::string folder_;
    TaskPath where_;
    ExtractOptions extract_;
};

}  // namespace

ArtifactFetcher::ArtifactFetcher(ArtifactOptions options) : options_(std::move(options)) {}

ArtifactFetcher::~ArtifactFetcher() {
    {
        const std::scoped_lock lock(mutex_);
        stopping_ = true;
        queue_.clear();
        for (const auto& job : active_) {
            job->cancelled = true;
        }
    }
    wake_.notify_all();
    for (std::thread& thread : threads_) {
        thread.join();
    }
}

void ArtifactFetcher::fetch(
    const env::FetchArtifact& work,
    const std::string& task_directory,
    std::function<void(Result<void>)> done
) {
    auto job = std::make_shared<Job>();
    job->work = work;
    job->directory = task_directory;
    job->done = std::move(done);
    const std::scoped_lock lock(mutex_);
    queue_.push_back(std::move(job));
    if (idle_ == 0 && threads_.size() < kMaxParallel) {
        threads_.emplace_back([this] { run(); });
    }
    wake_.notify_one();
}

void ArtifactFetcher::cancel(const Uuid& alloc) {
    std::unique_lock lock(mutex_);
    std::erase_if(queue_, [&](const auto& job) { return job->work.alloc == alloc; });
    for (const auto& job : active_) {
        if (job->work.alloc == alloc) {
            job->cancelled = true;
        }
    }
    ended_.wait(lock, [&] {
        return std::ranges::none_of(active_, [&](const auto& job) {
            return job->work.alloc == alloc;
        });
    });
}

void ArtifactFetcher::run() {
    while (true) {
        std::shared_ptr<Job> job;
        {
            std::unique_lock lock(mutex_);
            ++idle_;
            wake_.wait(lock, [this] { return stopping_ || !queue_.empty(); });
            --idle_;
            if (stopping_) {
                return;
            }
            job = std::move(queue_.front());
            queue_.pop_front();
            active_.push_back(job);
        }
        // Each kind of source has its own limit besides.
        job->until = io::now() + std::max(
                                     {options_.http_read_timeout,
                                      options_.gcs_timeout,
                                      options_.git_timeout,
                                      options_.hg_timeout,
                                      options_.s3_timeout}
                                 );
        auto result =
            Fetch(job->work, job->directory, options_, [&job] { return job->stop(); }).run();
        if (!result) {
            result = fail(
                result.error().code,
                "failed to download artifact \"{}\": {}",
                job->work.source,
                result.error().message
            );
        }
        {
            const std::scoped_lock lock(mutex_);
            std::erase(active_, job);
        }
        ended_.notify_all();
        job->done(std::move(result));
    }
}

}  // namespace nl::drivers
