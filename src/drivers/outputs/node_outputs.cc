#include "drivers/outputs/node_outputs.h"

#include "drivers/files/task_paths.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "model/runs/output.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <set>
#include <utility>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kNodeOutputChunkBytes = 256U << 10;

class NodeOutputs final : public OutputStore {
public:
    NodeOutputs(NodeOutputsOptions options, protocol::OutputAccess rights)
        : options_(std::move(options)),
          requester_(std::move(rights)),
          own_(open_output_directory(options_.folder, options_.given_up)) {}

    Result<void> prepare() override {
        protocol::OutputAccess access = requester_;
        access.method = protocol::kKeepHere;
        NL_TRY_VOID(options_.ask(access, options_.given_up));
        return {};
    }

    Result<void> reserve(const std::string& run, std::int64_t bytes) override {
        return evict_old_runs(run, bytes);
    }

    Result<void> put_file(
        const std::string& name,
        const std::string& file,
        const io::S3Upload& upload,
        const std::function<void(const io::S3Upload&)>& on_part
    ) override {
        return own_->put_file(name, file, upload, on_part);
    }
    Result<void> put(const std::string& name, BytesView content) override {
        return own_->put(name, content);
    }

    Result<void> get(const std::string& name, const std::function<bool(BytesView)>& take) override {
        const auto place = places_.find(name);
        if (place == places_.end() || place->second == options_.node) {
            return own_->get(name, take);
        }
        static std::atomic<unsigned> number{0};
        const std::string file = fmt::format("{}/.incoming-{}", options_.folder, ++number);
        protocol::OutputAccess access = requester_;
        access.method = protocol::kReadOutput;
        access.object = name;
        access.node = place->second;
        auto got = options_.read(access, file);
        if (got) {
            got = give(file, take);
        }
        unlink(file.c_str());
        return got;
    }

    /// `prefix` is "NAMESPACE/JOB/" or one run of that job.
    Result<std::vector<io::S3Object>> list(const std::string& prefix) override {
        const std::size_t job = prefix.find('/', prefix.find('/') + 1);
        protocol::OutputAccess access = requester_;
        access.method = protocol::kListOutputs;
        access.object = prefix.substr(0, job + 1);
        NL_TRY(const protocol::OutputPermit found, options_.ask(access, options_.given_up));
        unreachable_nodes_ = found.away;
        std::vector<io::S3Object> out;
        for (const model::OutputEntry& one : found.entries) {
            std::string name = access.object + model::output_name(one);
            if (name.starts_with(prefix)) {
                places_[name] = one.node;
                out.push_back({.name = std::move(name), .size = one.size});
            }
        }
        return out;
    }

    Result<void> remove(const std::string& name) override { return own_->remove(name); }

    Result<void> remove_run(
        const std::string& job, const std::string& run, const std::vector<std::string>& files
    ) override {
        const std::string below = job + run + "/";
        std::set<Uuid> nodes;
        for (const std::string& file : files) {
            if (const auto place = places_.find(file); place != places_.end()) {
                nodes.insert(place->second);
            }
        }
        for (const Uuid& node : nodes) {
            if (node == options_.node) {
                NL_TRY_VOID(remove_stored_run(*own_, job, run));
                continue;
            }
            protocol::OutputAccess access = requester_;
            access.method = protocol::kRemoveRun;
            access.object = below;
            access.node = node;
            NL_TRY_VOID(options_.ask(access, options_.given_up));
        }
        return {};
    }

    Result<void> drop_unfinished(
        const std::string& prefix, const std::function<bool(const std::string& name)>& is_dead
    ) override {
        return own_->drop_unfinished(prefix, is_dead);
    }

    std::string missing() const override {
        return unreachable_nodes_.empty() ? ""
                                          : fmt::format(
                                                "; some files may be on unreachable nodes: {}",
                                                fmt::join(unreachable_nodes_, ", ")
                                            );
    }

private:
    Result<void> give(const std::string& file, const std::function<bool(BytesView)>& take) {
        const io::UniqueFd from(open(file.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
        std::string piece(kNodeOutputChunkBytes, '\0');
        while (from) {
            const ssize_t n = read(from.get(), piece.data(), piece.size());
            if (n == 0) {
                return {};
            }
            if (n < 0 && errno != EINTR) {
                break;
            }
            if (n > 0 && !take(BytesView(piece.data(), static_cast<std::size_t>(n)))) {
                return fail(ErrorCode::Cancelled, "the transfer was cancelled");
            }
        }
        return fail(ErrorCode::Unavailable, "{}: {}", file, std::strerror(errno));
    }

    /// Evicts old runs until `bytes` more fit within the limit, so that outputs cannot fill the
    /// disk.
    Result<void> evict_old_runs(const std::string& run, std::int64_t bytes) {
        struct statvfs disk{};
        if (statvfs(options_.folder.c_str(), &disk) != 0) {
            return fail(ErrorCode::Unavailable, "{}: {}", options_.folder, std::strerror(errno));
        }
        const auto whole = static_cast<std::int64_t>(disk.f_blocks * disk.f_frsize);
        const std::int64_t limit = whole / kOutputsDiskDivisor;
        if (bytes > limit) {
            return fail(
                ErrorCode::ResourceExhausted,
                "the outputs ({} bytes) exceed the node's output storage limit of {} bytes",
                bytes,
                limit
            );
        }
        const auto runs = stored_runs();
        std::int64_t held = 0;
        for (const auto& [name, size] : runs) {
            held += size;
        }
        for (const auto& [name, size] : runs) {
            if (held + bytes <= limit) {
                break;
            }
            if (name.second + name.first == run) {
                continue;
            }
            NL_TRY_VOID(remove_stored_run(*own_, name.second, name.first));
            held -= size;
            if (options_.log) {
                options_.log(fmt::format(
                    "removed the outputs of run {} in {} to stay within this node's limit of {} "
                    "bytes",
                    name.first,
                    name.second,
                    limit
                ));
            }
        }
        return {};
    }

    /// Returns sizes by run and "NAMESPACE/JOB/". Run names start with a timestamp, so the oldest
    /// sort first.
    std::map<std::pair<std::string, std::string>, std::int64_t> stored_runs() const {
        std::map<std::pair<std::string, std::string>, std::int64_t> out;
        std::error_code error;
        for (fs::recursive_directory_iterator at(options_.folder, error), end; !error && at != end;
             at.increment(error)) {
            std::error_code gone;
            const std::string name = at->path().string().substr(options_.folder.size() + 1);
            const std::size_t job = name.find('/', name.find('/') + 1);
            const std::size_t run = job == std::string::npos ? job : name.find('/', job + 1);
            if (run != std::string::npos && at->is_regular_file(gone) && !at->is_symlink(gone)) {
                out[{name.substr(job + 1, run - job - 1), name.substr(0, job + 1)}] +=
                    static_cast<std::int64_t>(at->file_size(gone));
            }
        }
        return out;
    }

    NodeOutputsOptions options_;
    protocol::OutputAccess requester_;
    std::unique_ptr<OutputStore> own_;
    /// The node that stores each listed file.
    std::map<std::string, Uuid> places_;
    std::vector<std::string> unreachable_nodes_;
};

}  // namespace

std::unique_ptr<OutputStore> open_node_outputs(
    NodeOutputsOptions options, const protocol::OutputAccess& requester
) {
    return std::make_unique<NodeOutputs>(std::move(options), requester);
}

}  // namespace nl::drivers
