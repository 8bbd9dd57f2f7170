#include "drivers/files/task_files.h"

#include "base/check.h"
#include "base/codec.h"
#include "drivers/files/alloc_archive.h"
#include "drivers/files/closed_directory.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "io/unique_fd.h"
#include "supervisor/log_hold.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <utility>
#include <vector>

namespace nl::drivers {
namespace {

constexpr std::uint64_t kArchiveEnds = 1U << 20;
/// How long the agent's end waits for directories of allocations to go.
constexpr Duration kRemoveAtEndMax = seconds(1);

/// A task of another user has to pass every folder above its own. Those of the agent are opened for
/// passing, not for looking; of others it is said which one is closed.
void let_tasks_through(const std::string& root, const std::string& data_dir) {
    constexpr unsigned kPass = 0011;
    std::error_code error;
    const std::string own = std::filesystem::weakly_canonical(data_dir, error).string();
    for (std::filesystem::path at = root; at.has_relative_path(); at = at.parent_path()) {
        struct stat info{};
        if (stat(at.c_str(), &info) != 0 || (info.st_mode & kPass) == kPass) {
            continue;
        }
        const bool ours =
            at == root || (!own.empty() && (at == own || at.string().starts_with(own + "/")));
        if (ours && info.st_uid == geteuid()) {
            chmod(at.c_str(), (info.st_mode & 07777U) | kPass);
        } else if (geteuid() == 0 && (info.st_mode & 1U) == 0) {
            io::log_warn(
                "client",
                "raw_exec and qemu tasks that run as other users cannot access their directories because {} has mode {:04o}; run chmod o+x on it",
                at.string(),
                info.st_mode & 07777U
            );
        }
    }
}

/// A raw_exec task that starts as root may go on as one of `dropped`.
std::vector<std::string> admitted_users(
    const env::MakeAllocDir& work, const std::vector<std::string>& dropped
) {
    std::vector<std::string> out = work.users;
    if (std::ranges::contains(work.raw_exec_users, "") ||
        std::ranges::contains(work.raw_exec_users, "root")) {
        out.append_range(dropped);
    }
    return out;
}

/// Makes a directory for a task's data. One that exists keeps its owner and mode: it came with a
/// sticky disk or from before a restart, and a database may insist on what it has set.
Result<void> make_data_dir(const std::string& path, UserIds owner) {
    struct stat what{};
    if (lstat(path.c_str(), &what) == 0 && S_ISDIR(what.st_mode)) {
        return {};
    }
    return make_dir(path, 0777, owner);
}

}  // namespace

DiskTaskFiles::DiskTaskFiles(Options options, OnDone on_done)
    : options_(std::move(options)),
      on_done_(std::move(on_done)),
      loop_({.name = "task-files"}),
      slow_({.name = "task-files-slow"}) {
    living_->files = this;
}

Result<std::unique_ptr<DiskTaskFiles>> DiskTaskFiles::open(Options options, OnDone on_done) {
    NL_TRY_VOID(io::make_directories(options.root, 0711));
    // Mount points are compared with what the kernel says, which knows no links.
    std::error_code error;
    const auto real = std::filesystem::canonical(options.root, error);
    if (!error) {
        options.root = real.string();
    }
    let_tasks_through(options.root, options.data_dir);
    std::unique_ptr<DiskTaskFiles> out(new DiskTaskFiles(std::move(options), std::move(on_done)));
    // What an earlier run of the agent mounted and made is this one's to take away.
    for (const std::string& point : mounts_below(out->options_.root)) {
        const std::string rest =
            point.substr(std::min(out->options_.root.size() + 1, point.size()));
        const std::string name = rest.starts_with(".secrets/") ? rest.substr(9) : rest;
        if (const auto id = Uuid::parse(std::string_view(name).substr(0, 36))) {
            out->mounted_.insert(*id);
        }
    }
    const auto left = io::list_directory(out->secrets_root());
    for (const std::string& name : left ? *left : std::vector<std::string>{}) {
        if (const auto id = Uuid::parse(std::string_view(name).substr(0, 36));
            id && name.size() > 37) {
            out->secrets_[*id].insert(name.substr(37));
        }
    }
    out->loop_.start();
    out->slow_.start();
    // Tasks that run on from an earlier run of the agent find this one's API.
    out->loop_.must_post([raw = out.get()] { raw->place_apis(); });
    out->slow_.must_post([raw = out.get()] { raw->expire_uploads(); });
    return out;
}

DiskTaskFiles::~DiskTaskFiles() {
    {
        const std::scoped_lock lock(living_->mutex);
        living_->files = nullptr;
    }
    ending_ = true;
    loop_.stop();
    slow_.stop();
    // Thousands of directories take minutes. The next agent knows by their names what is left.
    const Instant enough = io::now() + kRemoveAtEndMax;
    while (!removed_.empty() && io::now() < enough) {
        remove_some();
    }
    if (api_open_) {
        unlink(api_socket().c_str());
    }
    if (api_folder_ >= 0) {
        close(api_folder_);
    }
    // Only an empty one is of no use to any task that runs on.
    const auto left = io::list_directory(secrets_root());
    if (left && std::ranges::all_of(*left, [](const auto& name) { return name == ".api"; })) {
        rmdir(api_dir().c_str());
        // Detached: the API's socket, which has no name any more, still belongs to it.
        umount2(secrets_root().c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
        rmdir(secrets_root().c_str());
    }
}

void DiskTaskFiles::perform(env::FileCall call) {
    if (auto* fetch = std::get_if<env::FetchArtifact>(&call.work)) {
        if (!is_task_name(fetch->task) || !options_.fetch) {
            on_done_({call.ticket, bad_task(fetch->task), {}});
            return;
        }
        options_.fetch(
            *fetch,
            alloc_dir(fetch->alloc) + "/" + fetch->task,
            [this, ticket = call.ticket](Result<void> result) {
                on_done_({ticket, std::move(result), {}});
            }
        );
        return;
    }
    if (const auto* secret = std::get_if<env::FetchSecret>(&call.work)) {
        if (!options_.fetch_secret) {
            on_done_({call.ticket, fail(ErrorCode::NotFound, "this node has no secret providers"), {}});
            return;
        }
        options_.fetch_secret(
            *secret,
            [this, ticket = call.ticket](const Result<env::SecretItems>& found) {
                on_done_(
                    {ticket,
                     found ? Result<void>() : std::unexpected(found.error()),
                     found ? encode(*found) : Bytes()}
                );
            }
        );
        return;
    }
    if (const auto* fetch = std::get_if<env::FetchAllocData>(&call.work)) {
        fetch_alloc(call.ticket, *fetch);
        return;
    }
    if (const auto* keep = std::get_if<env::KeepOutputs>(&call.work)) {
        if (!options_.keep_outputs) {
            on_done_({call.ticket, fail(ErrorCode::NotFound, "this node does not store job outputs"), {}});
            return;
        }
        options_.keep_outputs(
            *keep,
            alloc_dir(keep->alloc),
            [this, ticket = call.ticket](Result<std::string> kept) {
                on_done_(
                    {ticket,
                     kept ? Result<void>() : std::unexpected(kept.error()),
                     kept ? std::move(*kept) : Bytes()}
                );
            }
        );
        return;
    }
    const bool removes = std::holds_alternative<env::RemoveAllocDir>(call.work);
    const bool measures = std::holds_alternative<env::MeasureAlloc>(call.work);
    auto carry_out = [this, c = std::move(call)] {
        Answer answer = std::visit([this](const auto& work) { return run(work); }, c.work);
        env::FileDone done{c.ticket, {}, {}};
        if (answer) {
            done.data = std::move(*answer);
        } else {
            done.result = std::unexpected(std::move(answer.error()));
        }
        on_done_(std::move(done));
    };
    if (removes) {
        // In order behind what mounts and unmounts there. A directory that is renamed under an
        // unmount by path takes its mounts along, and nobody would look for them again.
        loop_.must_post([this, remove = std::move(carry_out)] { slow_.must_post(remove); });
    } else {
        (measures ? slow_ : loop_).must_post(std::move(carry_out));
    }
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::FetchArtifact&) {
    NL_UNREACHABLE();
}
DiskTaskFiles::Answer DiskTaskFiles::run(const env::FetchSecret&) {
    NL_UNREACHABLE();
}
DiskTaskFiles::Answer DiskTaskFiles::run(const env::FetchAllocData&) {
    NL_UNREACHABLE();
}
DiskTaskFiles::Answer DiskTaskFiles::run(const env::KeepOutputs&) {
    NL_UNREACHABLE();
}

void DiskTaskFiles::fetch_alloc(const Ticket& ticket, const env::FetchAllocData& work) {
    const std::string directory = alloc_dir(work.to);
    const std::string file = directory + "/.migrated.tar";
    const bool good = std::ranges::all_of(work.tasks, is_task_name);
    if (!options_.fetch_alloc || !good) {
        on_done_({ticket, fail(ErrorCode::Unimplemented, "this node cannot migrate the allocation's data"), {}});
        return;
    }
    const auto unpack = [living = living_, ticket, work, directory, file](Result<void> result) {
        // The transfer may end after these files were closed.
        const std::scoped_lock lock(living->mutex);
        if (living->files == nullptr) {
            return;
        }
        living->files->slow_.must_post(
            [self = living->files, ticket, work, directory, file, r = std::move(result)]() mutable {
                Bytes empty_tasks;
                if (r) {
                    auto unpacked =
                        unpack_alloc_archive(file, directory, work.tasks, work.max_bytes);
                    r = unpacked ? Result<void>() : std::unexpected(unpacked.error());
                    empty_tasks = std::move(unpacked).value_or("");
                }
                unlink(file.c_str());
                self->on_done_({ticket, std::move(r), std::move(empty_tasks)});
            }
        );
    };
    // The heads of many small files come to more than what is in them; that is counted when they
    // are unpacked.
    const std::uint64_t most = work.max_bytes == 0 ? 0 : 2 * work.max_bytes + kArchiveEnds;
    // In order behind the making of the allocation's directory.
    loop_.must_post([this, work, file, most, unpack] {
        options_.fetch_alloc(work.from, file, most, unpack);
    });
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::MakeAllocDir& work) {
    ++made_;
    const std::string base = alloc_dir(work.alloc);
    if (work.is_private) {
        for (const char* path : {"", "/alloc", "/alloc/logs"}) {
            NL_TRY_VOID(make_dir(base + path, 0700));
        }
        return Bytes{};
    }
    const bool has_data = io::exists(base + "/alloc/data");
    if (::mkdir(base.c_str(), 0700) != 0 && errno != EEXIST) {
        return from_errno(base, errno);
    }
    NL_TRY_VOID(close_directory(base, other_accounts(admitted_users(work, options_.dropped_users))));
    NL_TRY_VOID(make_dir(base + "/alloc", 0777));
    NL_TRY_VOID(make_data_dir(base + "/alloc/data", {}));
    NL_TRY_VOID(make_dir(base + "/alloc/logs", 0777));
    NL_TRY_VOID(make_dir(base + "/alloc/tmp", 01777));
    if (options_.forwards_logs && options_.forwards_logs()) {
        NL_TRY_VOID(make_dir(base + "/" + supervisor::kUnsentDir, 0700));
    }
    return has_data ? Bytes{} : Bytes(env::kMadeAllocData);
}

void DiskTaskFiles::close_existing(std::vector<env::MakeAllocDir> allocs) {
    loop_.must_post([this, allocs = std::move(allocs)] {
        const auto restrict_to = [](const std::string& path, const std::vector<std::string>& users) {
            const auto closed = close_directory(path, other_accounts(users));
            if (!closed && closed.error().code != ErrorCode::NotFound) {
                io::log_error("client", "cannot close a directory to other accounts: {}", closed.error().message);
            }
        };
        for (const env::MakeAllocDir& work : allocs) {
            const std::string base = alloc_dir(work.alloc);
            restrict_to(base, admitted_users(work, options_.dropped_users));
            // Following such a link takes access to the directory that has all tasks' secrets.
            for (const std::string& task : work.tasks_with_user) {
                const std::string secrets = base + "/" + task + "/secrets";
                const std::string memory = secrets_of(work.alloc, task);
                std::error_code error;
                if (!std::filesystem::is_symlink(secrets, error) || !io::exists(memory)) {
                    continue;
                }
                if (const auto placed = place_secrets({work.alloc, task, ""}, memory, secrets); !placed) {
                    io::log_error("client", "cannot mount a task's secrets: {}", placed.error().message);
                }
            }
        }
        restrict_to(secrets_root(), {});
    });
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::MakeTaskDir& work) {
    if (!is_task_name(work.task)) {
        return bad_task(work.task);
    }
    const std::string base = alloc_dir(work.alloc) + "/" + work.task;
    const std::string secrets = base + "/secrets";
    const bool in_memory = io::exists(secrets_of(work.alloc, work.task));
    if (work.only_missing && (in_memory || lies_on_disk(secrets))) {
        return Bytes{};
    }
    const bool known = io::exists(base);
    NL_TRY(const UserIds owner, user_ids(work.user));
    if (work.admits_user && owner.uid > 0) {
        NL_TRY_VOID(close_directory(alloc_dir(work.alloc), other_accounts({work.user})));
    }
    NL_TRY_VOID(make_dir(base, 0755, owner));
    NL_TRY_VOID(make_data_dir(base + "/local", owner));
    NL_TRY_VOID(make_dir(base + "/tmp", 01777));
    NL_TRY(const std::string memory, secrets_memory(work));
    const std::string_view made = !known ? env::kMadeTaskDir : env::kMadeSecrets;
    if (memory.empty()) {
        const bool there = io::exists(secrets);
        NL_TRY_VOID(make_dir(secrets, 0700, owner));
        NL_TRY_VOID(place_api(secrets));
        return there ? Bytes{} : Bytes(made);
    }
    NL_TRY_VOID(make_dir(memory, 0700, owner));
    NL_TRY_VOID(place_api(memory));
    NL_TRY_VOID(place_secrets(work, memory, secrets));
    return in_memory ? Bytes{} : Bytes(made);
}

Result<TaskPath> DiskTaskFiles::resolve(
    const Uuid& alloc, const std::string& task, std::string_view path
) const {
    NL_TRY(TaskPath at, resolve_task_path(alloc_dir(alloc), task, path));
    // A volume may take the place of secrets/ itself.
    return at.relative == "secrets" ? at : follow_secrets(std::move(at), alloc_dir(alloc), task);
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::WriteTaskFile& work) {
    if (!is_task_name(work.task)) {
        return bad_task(work.task);
    }
    NL_TRY(const TaskPath at, resolve(work.alloc, work.task, work.path));
    if (at.relative.empty()) {
        return fail(ErrorCode::InvalidArgument, "the path \"{}\" must include a file name", work.path);
    }
    NL_TRY(UserIds owner, user_ids(work.user));
    owner.uid = work.uid >= 0 ? work.uid : owner.uid;
    owner.gid = work.gid >= 0 ? work.gid : owner.gid;
    NL_TRY_VOID(make_parents(at.base, at.relative, owner.uid, owner.gid));
    const std::size_t slash = at.relative.rfind('/');
    const std::string parent = slash == std::string::npos ? "." : at.relative.substr(0, slash);
    const std::string name =
        slash == std::string::npos ? at.relative : at.relative.substr(slash + 1);
    NL_TRY(const int opened, open_beneath(at.base, parent, O_RDONLY | O_DIRECTORY, 0));
    const io::UniqueFd folder(opened);
    // Written beside and moved over: no link a task left under the name is followed, and nobody
    // reads half of it.
    const std::string beside =
        fmt::format(".{}.{:08x}.new", name.substr(0, 200), crc32c(work.content));
    unlinkat(folder.get(), beside.c_str(), 0);
    const io::UniqueFd fd(openat(
        folder.get(), beside.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600
    ));
    if (!fd) {
        return from_errno(work.path, errno);
    }
    std::size_t written = 0;
    int error = 0;
    while (written < work.content.size() && error == 0) {
        const ssize_t n =
            write(fd.get(), work.content.data() + written, work.content.size() - written);
        if (n < 0 && errno != EINTR) {
            error = errno;
        }
        written += n > 0 ? static_cast<std::size_t>(n) : 0;
    }
    if (error == 0 && (owner.uid >= 0 || owner.gid >= 0) && geteuid() == 0 &&
        fchown(fd.get(), static_cast<uid_t>(owner.uid), static_cast<gid_t>(owner.gid)) != 0) {
        error = errno;
    }
    // A user that only the task's image knows has to read it too.
    const unsigned mode = work.mode | (!work.user.empty() && owner.uid < 0 ? 0444U : 0U);
    if (error == 0 && fchmod(fd.get(), mode & 07777U) != 0) {
        error = errno;
    }
    if (error == 0 && renameat(folder.get(), beside.c_str(), folder.get(), name.c_str()) != 0) {
        error = errno;
    }
    if (error != 0) {
        unlinkat(folder.get(), beside.c_str(), 0);
        return from_errno(work.path, error);
    }
    return Bytes{};
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::ReadTaskFile& work) {
    if (!is_task_name(work.task)) {
        return bad_task(work.task);
    }
    const auto open_it = [&]() -> Result<int> {
        if (work.anywhere && !env::is_task_path(options_.root, work.path)) {
            const int own = ::open(work.path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
            return own < 0 ? from_errno(work.path, errno) : Result<int>(own);
        }
        NL_TRY(const TaskPath at, resolve(work.alloc, work.task, work.path));
        return open_beneath(at.base, at.relative, O_RDONLY | O_NONBLOCK, 0);
    };
    NL_TRY(const int opened, open_it());
    const io::UniqueFd fd(opened);
    struct stat what{};
    if (fstat(fd.get(), &what) != 0 || !S_ISREG(what.st_mode)) {
        return fail(ErrorCode::InvalidArgument, "{} is not a regular file", work.path);
    }
    Bytes out;
    std::vector<char> buffer(64U << 10);
    while (true) {
        const ssize_t n = read(fd.get(), buffer.data(), buffer.size());
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            return from_errno(work.path, errno);
        }
        if (n == 0) {
            return out;
        }
        out.append(buffer.data(), static_cast<std::size_t>(n));
        if (out.size() > work.max_bytes) {
            return fail(
                ErrorCode::TooLarge, "{} is larger than {} bytes", work.path, work.max_bytes
            );
        }
    }
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::MountVolume& work) {
    if (!is_task_name(work.task)) {
        return bad_task(work.task);
    }
    NL_TRY(const TaskPath at, resolve(work.alloc, work.task, work.path));
    if (at.relative.empty()) {
        return fail(ErrorCode::InvalidArgument, "a volume cannot be mounted over the task directory itself");
    }
    struct stat what{};
    if (stat(work.host_path.c_str(), &what) != 0) {
        return fail(ErrorCode::NotFound, "the volume path {} does not exist", work.host_path);
    }
    NL_TRY_VOID(make_parents(at.base, at.relative, -1, -1));
    const std::string full = at.base + "/" + at.relative;
    if (geteuid() != 0) {
        // Without the right to mount, a link: raw tasks see the node's file system anyway.
        if (symlink(work.host_path.c_str(), full.c_str()) != 0 && errno != EEXIST) {
            return from_errno(work.path, errno);
        }
        return Bytes{};
    }
    if (S_ISDIR(what.st_mode)) {
        NL_TRY_VOID(make_parents(at.base, at.relative + "/.", -1, -1));
    } else {
        NL_TRY(const int made, open_beneath(at.base, at.relative, O_WRONLY | O_CREAT, 0644));
        close(made);
    }
    NL_TRY(const int opened, open_beneath(at.base, at.relative, O_PATH | O_NOFOLLOW, 0));
    const io::UniqueFd target(opened);
    struct stat now{};
    if (fstat(target.get(), &now) == 0 && now.st_dev == what.st_dev && now.st_ino == what.st_ino) {
        return Bytes{};
    }
    {
        const std::scoped_lock lock(mutex_);
        mounted_.insert(work.alloc);
    }
    // Through the descriptor: what was opened below the directory is what is mounted over.
    const std::string through = fmt::format("/proc/self/fd/{}", target.get());
    if (mount(work.host_path.c_str(), through.c_str(), nullptr, MS_BIND | MS_REC, nullptr) != 0) {
        return from_errno(work.path, errno);
    }
    const unsigned long spread = work.propagation == "bidirectional"  ? MS_SHARED
                                 : work.propagation == "host-to-task" ? MS_SLAVE
                                                                      : MS_PRIVATE;
    mount(nullptr, full.c_str(), nullptr, spread | MS_REC, nullptr);
    if (work.read_only &&
        mount(nullptr, full.c_str(), nullptr, MS_BIND | MS_REMOUNT | MS_RDONLY, nullptr) != 0) {
        const int error = errno;
        umount2(full.c_str(), MNT_DETACH);
        return from_errno(work.path, error);
    }
    return Bytes{};
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::MoveAllocData& work) {
    const std::string from = alloc_dir(work.from);
    const std::string to = alloc_dir(work.to);
    // A move that a restart of the agent interrupted has made the tasks' directories already.
    const bool is_repeated = !work.tasks.empty() && io::exists(to + "/" + work.tasks.front());
    if (!is_repeated && !io::exists(from + "/alloc/data")) {
        return fail(ErrorCode::NotFound, "the files of allocation {} were removed", work.from);
    }
    return move_alloc_data(from, to, work.tasks);
}

}  // namespace nl::drivers
