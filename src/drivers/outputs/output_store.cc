#include "drivers/outputs/output_store.h"

#include "drivers/files/task_paths.h"
#include "drivers/outputs/node_outputs.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "model/runs/output.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <filesystem>
#include <utility>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kOutputChunkBytes = 256U << 10;
/// The suffix of files that are still being written. Listings omit them.
constexpr std::string_view kUnfinished = ".unfinished";

class DirectoryOutputs final : public OutputStore {
public:
    DirectoryOutputs(std::string root, std::function<bool()> given_up)
        : root_(std::move(root)), given_up_(std::move(given_up)) {
        while (root_.size() > 1 && root_.ends_with('/')) {
            root_.pop_back();
        }
    }

    Result<void>
    put_file(const std::string& name, const std::string& file, const io::S3Upload&, const std::function<void(const io::S3Upload&)>&)
        override {
        const io::UniqueFd from(open(file.c_str(), O_RDONLY | O_CLOEXEC));
        if (!from) {
            return fail(ErrorCode::InvalidArgument, "{}: {}", file, std::strerror(errno));
        }
        return write_atomically(name, [&](const auto& add) -> Result<void> {
            std::string piece(kOutputChunkBytes, '\0');
            while (true) {
                const ssize_t n = read(from.get(), piece.data(), piece.size());
                if (n < 0 && errno == EINTR) {
                    continue;
                }
                if (n < 0) {
                    return fail(ErrorCode::InvalidArgument, "{}: {}", file, std::strerror(errno));
                }
                if (n == 0) {
                    return {};
                }
                if (given_up_ && given_up_()) {
                    return fail(ErrorCode::Cancelled, "the transfer was cancelled");
                }
                NL_TRY_VOID(add(BytesView(piece.data(), static_cast<std::size_t>(n))));
            }
        });
    }

    Result<void> put(const std::string& name, BytesView content) override {
        return write_atomically(name, [&](const auto& add) -> Result<void> {
            return add(content);
        });
    }

    Result<void> get(const std::string& name, const std::function<bool(BytesView)>& take) override {
        NL_TRY(const int opened, open_beneath(root_, name, O_RDONLY | O_NOFOLLOW, 0));
        const io::UniqueFd from(opened);
        std::string piece(kOutputChunkBytes, '\0');
        while (true) {
            const ssize_t n = read(from.get(), piece.data(), piece.size());
            if (n < 0 && errno == EINTR) {
                continue;
            }
            if (n < 0) {
                return fail(ErrorCode::Unavailable, "{}: {}", name, std::strerror(errno));
            }
            if (n == 0) {
                return {};
            }
            if (!take(BytesView(piece.data(), static_cast<std::size_t>(n)))) {
                return fail(ErrorCode::Cancelled, "the transfer was cancelled");
            }
        }
    }

    Result<std::vector<io::S3Object>> list(const std::string& prefix) override {
        NL_TRY(auto all, files_below(prefix));
        std::erase_if(all, [](const io::S3Object& one) { return one.name.ends_with(kUnfinished); });
        return all;
    }

    Result<void> drop_unfinished(
        const std::string& prefix, const std::function<bool(const std::string& name)>& is_dead
    ) override {
        NL_TRY(const auto all, files_below(prefix));
        for (const io::S3Object& one : all) {
            const std::string_view name = one.name;
            if (name.ends_with(kUnfinished) &&
                is_dead(std::string(name.substr(0, name.size() - kUnfinished.size())))) {
                NL_TRY_VOID(remove(one.name));
            }
        }
        return {};
    }

    Result<void> remove(const std::string& name) override {
        std::string rest = name;
        while (!rest.empty()) {
            const Place at = place_of(rest);
            const auto opened = open_beneath(root_, at.folder, O_RDONLY | O_DIRECTORY, 0);
            if (!opened) {
                return opened.error().code == ErrorCode::NotFound ? Result<void>()
                                                                  : std::unexpected(opened.error());
            }
            const io::UniqueFd folder(*opened);
            const bool is_file = rest.size() == name.size();
            if (unlinkat(folder.get(), at.last.c_str(), is_file ? 0 : AT_REMOVEDIR) != 0) {
                if (is_file && errno != ENOENT) {
                    return fail(
                        ErrorCode::Unavailable, "{}/{}: {}", root_, name, std::strerror(errno)
                    );
                }
                if (!is_file) {
                    // Empty parent directories are removed too. Stop at the first non-empty one.
                    return {};
                }
            }
            rest.resize(rest.size() == at.last.size() ? 0 : rest.size() - at.last.size() - 1);
        }
        return {};
    }

private:
    // Jobs can also mount the store. Every write or removal therefore goes through a parent
    // directory opened beneath the root, so that a task's symlink cannot redirect it outside.
    struct Place {
        std::string folder;
        std::string last;
    };
    static Place place_of(const std::string& name) {
        const std::size_t slash = name.rfind('/');
        return slash == std::string::npos ? Place{".", name}
                                          : Place{name.substr(0, slash), name.substr(slash + 1)};
    }

    /// Lists files by name, including incomplete ones.
    Result<std::vector<io::S3Object>> files_below(const std::string& prefix) {
        std::vector<io::S3Object> out;
        std::error_code error;
        const auto opened =
            open_beneath(root_, prefix.empty() ? "." : prefix, O_RDONLY | O_DIRECTORY, 0);
        if (!opened && opened.error().code == ErrorCode::NotFound) {
            // Nothing is stored under this prefix yet, unless the store itself is not mounted.
            NL_TRY_VOID(check_root_exists());
            return out;
        }
        NL_TRY(const int number, opened);
        const io::UniqueFd folder(number);
        const std::string below = fmt::format("/proc/self/fd/{}", number);
        for (fs::recursive_directory_iterator at(below, error), end; !error && at != end;
             at.increment(error)) {
            std::error_code gone;
            if (!at->is_regular_file(gone) || at->is_symlink(gone)) {
                continue;
            }
            out.push_back(
                {.name = prefix + at->path().string().substr(below.size() + 1),
                 .size = static_cast<std::int64_t>(at->file_size(gone))}
            );
            if (out.size() >= io::kS3ListMax) {
                return fail(
                    ErrorCode::TooLarge,
                    "the output store exceeds the limit of {} files under \"{}\"",
                    io::kS3ListMax,
                    prefix
                );
            }
        }
        if (error) {
            return fail(ErrorCode::Unavailable, "{}/{}: {}", root_, prefix, error.message());
        }
        std::ranges::sort(out, {}, &io::S3Object::name);
        return out;
    }

    Result<void> check_root_exists() const {
        return io::exists(root_) ? Result<void>()
                                 : fail(
                                       ErrorCode::Unavailable,
                                       "the output store directory {} does not exist",
                                       root_
                                   );
    }

    /// Writes to a temporary name first, so that readers never see a partial file.
    template <class Write>
    Result<void> write_atomically(const std::string& name, const Write& write_all) {
        NL_TRY_VOID(check_root_exists());
        NL_TRY_VOID(make_parents(root_, name, -1, -1));
        const Place at = place_of(name);
        // The files of one directory are written one at a time, so a shortened name is unique too.
        const std::string beside =
            at.last.substr(0, NAME_MAX - kUnfinished.size()) + std::string(kUnfinished);
        NL_TRY(const int opened, open_beneath(root_, at.folder, O_RDONLY | O_DIRECTORY, 0));
        const io::UniqueFd folder(opened);
        const io::UniqueFd to(openat(
            folder.get(),
            beside.c_str(),
            O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC,
            0644
        ));
        const auto failed = [&] {
            const std::string why = std::strerror(errno);
            unlinkat(folder.get(), beside.c_str(), 0);
            return fail(ErrorCode::Unavailable, "{}/{}: {}", root_, name, why);
        };
        if (!to) {
            return failed();
        }
        const auto add = [&](BytesView chunk) -> Result<void> {
            while (!chunk.empty()) {
                const ssize_t n = write(to.get(), chunk.data(), chunk.size());
                if (n < 0 && errno != EINTR) {
                    return failed();
                }
                chunk.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(0, n)));
            }
            return {};
        };
        if (Result<void> written = write_all(add); !written) {
            unlinkat(folder.get(), beside.c_str(), 0);
            return written;
        }
        const bool is_whole =
            fsync(to.get()) == 0 &&
            renameat(folder.get(), beside.c_str(), folder.get(), at.last.c_str()) == 0 &&
            fsync(folder.get()) == 0;
        return is_whole ? Result<void>() : failed();
    }

    std::string root_;
    std::function<bool()> given_up_;
};

class BucketOutputs final : public OutputStore {
public:
    BucketOutputs(io::S3Objects objects, std::string prefix)
        : objects_(std::move(objects)), prefix_(std::move(prefix)) {}

    Result<void> put_file(
        const std::string& name,
        const std::string& file,
        const io::S3Upload& upload,
        const std::function<void(const io::S3Upload&)>& on_part
    ) override {
        return objects_.put_file(name, file, upload, on_part);
    }
    Result<void> put(const std::string& name, BytesView content) override {
        return objects_.put(name, content);
    }
    Result<void> get(const std::string& name, const std::function<bool(BytesView)>& take) override {
        return objects_.get(name, take);
    }
    Result<std::vector<io::S3Object>> list(const std::string& prefix) override {
        NL_TRY(auto all, objects_.list(prefix));
        for (io::S3Object& one : all) {
            one.name.erase(0, prefix_.size());
        }
        return all;
    }
    Result<void> remove(const std::string& name) override { return objects_.remove(name); }
    Result<void> drop_unfinished(
        const std::string& prefix, const std::function<bool(const std::string& name)>& is_dead
    ) override {
        NL_TRY(const auto open, objects_.open_uploads(prefix));
        for (io::S3OpenUpload upload : open) {
            upload.object.erase(0, prefix_.size());
            if (is_dead(upload.object)) {
                NL_TRY_VOID(objects_.abort(upload));
            }
        }
        return {};
    }

private:
    io::S3Objects objects_;
    /// The key prefix that the servers prepend to our names.
    std::string prefix_;
};

}  // namespace

Result<void> OutputStore::reserve(const std::string& /*run*/, std::int64_t /*bytes*/) {
    return {};
}

Result<void> OutputStore::remove_run(
    const std::string& job, const std::string& run, const std::vector<std::string>& files
) {
    // The marker hides the run from readers and lets an interrupted removal resume later.
    const std::string mark = fmt::format("{}{}/{}", job, run, model::kOutputRemoval);
    NL_TRY_VOID(put(mark, ""));
    for (const std::string& file : files) {
        if (file != mark) {
            NL_TRY_VOID(remove(file));
        }
    }
    return remove(mark);
}

Result<void> remove_stored_run(
    OutputStore& directory, const std::string& job, const std::string& run
) {
    const std::string below = job + run + "/";
    NL_TRY(const auto all, directory.list(below));
    std::vector<std::string> files;
    for (const io::S3Object& one : all) {
        files.push_back(one.name);
    }
    NL_TRY_VOID(directory.drop_unfinished(below, [](const std::string&) { return true; }));
    return directory.remove_run(job, run, files);
}

std::unique_ptr<OutputStore> open_output_directory(
    std::string root, std::function<bool()> given_up
) {
    return std::make_unique<DirectoryOutputs>(std::move(root), std::move(given_up));
}

Result<std::unique_ptr<OutputStore>> open_output_store(
    const OutputStoreOptions& options, const protocol::OutputAccess& requester
) {
    NL_TRY(const protocol::OutputPermit store, options.ask(requester, options.given_up));
    if (store.kind == "volume") {
        std::string path = options.volume_path(store.volume);
        if (path.empty()) {
            return fail(
                ErrorCode::Unavailable,
                "this node does not have the host volume \"{}\", which stores outputs",
                store.volume
            );
        }
        return std::make_unique<DirectoryOutputs>(std::move(path), options.given_up);
    }
    if (store.kind == protocol::kStoreOfNodes) {
        return open_node_outputs(
            {.ask = options.ask,
             .read = options.read,
             .folder = options.local_directory,
             .node = options.node,
             .given_up = options.given_up,
             .log = options.log},
            requester
        );
    }
    if (store.kind != "s3") {
        return fail(
            ErrorCode::Unimplemented,
            "this node does not support output stores of kind \"{}\"",
            store.kind
        );
    }
    const auto sign = [ask = options.ask,
                       given_up = options.given_up,
                       requester](const io::S3Request& request) -> Result<std::string> {
        protocol::OutputAccess access = requester;
        access.method = request.method;
        access.object = request.object;
        access.query = {request.query.begin(), request.query.end()};
        access.headers = {request.headers.begin(), request.headers.end()};
        NL_TRY(protocol::OutputPermit permit, ask(access, given_up));
        return std::move(permit.url);
    };
    return std::make_unique<BucketOutputs>(
        io::S3Objects(
            sign,
            {.retry_for = options.retry_for,
             .given_up = options.given_up,
             .on_wait = options.on_wait}
        ),
        store.prefix
    );
}

}  // namespace nl::drivers
