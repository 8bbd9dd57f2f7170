#include "cli/submit/shared_directories.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "io/directory_identity.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "slurm/values.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::size_t kProofNameBytes = 16;
/// A job that still waits or is resumed after this many days runs only on its submitter's machine.
constexpr std::int64_t kProofDaysMax = 90;

/// Other machines have the system's programs too, but not a virtualenv on this machine's disk.
bool is_on_local_disk(const std::string& path, const model::TeamSettings& settings) {
    const auto is_declared = [&](const std::string& one) {
        return !model::root_of_path(settings.shared_directories, one).empty() ||
               !model::root_of_path(settings.installed_paths, one).empty();
    };
    if (path.empty() || path.starts_with("/usr/") || path.starts_with("/bin/") ||
        io::is_on_network(path.c_str()) ||
        !model::root_of_path(settings.installed_paths, path).empty()) {
        return false;
    }
    if (!is_declared(path)) {
        return true;
    }
    // A link in a shared directory may lead to a local disk.
    std::error_code error;
    const std::string target = std::filesystem::weakly_canonical(path, error).string();
    return !error && !is_declared(target) && !target.starts_with("/usr/") &&
           !target.starts_with("/bin/");
}

/// Returns "" for a name that the shell may know, but PATH does not.
std::string locate_job_program(const std::string& name, const HereOptions& options) {
    const auto absolute = [&](const std::string& path) {
        return strings::clean_path(path.starts_with('/') ? path : options.directory + "/" + path);
    };
    if (name.empty() || name.contains('/')) {
        return name.empty() ? "" : absolute(name);
    }
    const auto search = options.environment.find("PATH");
    const std::string path = search == options.environment.end() ? "" : search->second;
    for (const std::string_view directory : strings::split(path, ":")) {
        const std::string file = fmt::format("{}/{}", directory, name);
        if (::access(file.c_str(), X_OK) == 0) {
            return absolute(file);
        }
    }
    return "";
}

bool can_hold_proofs(const std::string& parent, const std::string& own, dev_t device) {
    struct stat found{};
    if (::stat(parent.c_str(), &found) != 0 || found.st_dev != device) {
        return false;
    }
    // Where everyone can write, another user may have taken the name.
    if (::lstat(own.c_str(), &found) == 0) {
        return S_ISDIR(found.st_mode) && found.st_uid == ::geteuid();
    }
    return ::access(parent.c_str(), W_OK | X_OK) == 0;
}

/// Where others can write, they could replace the directory with a link after any check of its
/// path.
io::UniqueFd open_real_directory(int parent, const std::string& name) {
    return io::UniqueFd(
        ::openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
    );
}

/// This path reaches the open directory, whatever has happened to its name.
std::vector<std::string> names_in_open_directory(const io::UniqueFd& directory) {
    return io::list_directory(fmt::format("/proc/self/fd/{}", directory.get()))
        .value_or(std::vector<std::string>());
}

/// It deletes only what is named like a proof. The next submission repeats whatever fails.
void delete_expired_proofs(const io::UniqueFd& proofs, std::int64_t today) {
    if (struct stat found{}; ::fstat(proofs.get(), &found) != 0 || found.st_uid != ::geteuid()) {
        return;
    }
    for (const std::string& name : names_in_open_directory(proofs)) {
        const bool has_expired = slurm::parse_number(name).value_or(today) < today - kProofDaysMax;
        const io::UniqueFd day =
            has_expired ? open_real_directory(proofs.get(), name) : io::UniqueFd();
        if (!day) {
            continue;
        }
        for (const std::string& proof : names_in_open_directory(day)) {
            if (proof.size() == 2 * kProofNameBytes &&
                proof.find_first_not_of("0123456789abcdef") == std::string::npos) {
                ::unlinkat(day.get(), proof.c_str(), 0);
            }
        }
        ::unlinkat(proofs.get(), name.c_str(), AT_REMOVEDIR);
    }
}

}  // namespace

std::string find_local_program(const HereOptions& options, const model::TeamSettings& settings) {
    std::string name = options.script.empty() ? options.command[0] : "/bin/sh";
    if (options.script.empty() && options.command.size() == 1 && !options.is_literal) {
        name = std::string(strings::split(strings::trim(name), " ").front());
    }
    std::vector<std::string> paths{locate_job_program(name, options)};
    for (const char* variable : {"VIRTUAL_ENV", "CONDA_PREFIX"}) {
        if (const auto found = options.environment.find(variable);
            found != options.environment.end()) {
            paths.push_back(found->second);
        }
    }
    // Without a declaration, these have never kept a job from the other clients of a file server.
    if (!model::root_of_path(settings.shared_directories, options.directory).empty()) {
        paths.push_back(locate_job_program(options.wrapped_program, options));
        if (options.script.starts_with("#!")) {
            const auto line = strings::trim(strings::split(options.script, "\n", 2)[0].substr(2));
            paths.emplace_back(line.substr(0, line.find_first_of(" \t")));
        }
    }
    for (const std::string& path : paths) {
        if (is_on_local_disk(path, settings)) {
            return path;
        }
    }
    return "";
}

std::string choose_proof(const std::string& share, const std::string& directory, WallTime now) {
    struct stat job{};
    if (::stat(directory.c_str(), &job) != 0) {
        return "";
    }
    // The highest place is usually the home directory, where no `git clean` removes it.
    const std::string path = directory + "/";
    for (std::size_t end = share.size(); end != std::string::npos; end = path.find('/', end + 1)) {
        const std::string parent = path.substr(0, end);
        const std::string own = fmt::format("{}/.nomad-lite-{}", parent, ::geteuid());
        if (can_hold_proofs(parent, own, job.st_dev)) {
            return fmt::format(
                "{}/{}/{}",
                own,
                now.unix_ns / hours(24).ns,
                hex_encode(io::random_bytes(kProofNameBytes))
            );
        }
    }
    return "";
}

std::string directory_of_proofs(const std::string& proof) {
    return std::filesystem::path(proof).parent_path().parent_path().string();
}

Result<void> write_proof(const std::string& proof) {
    if (proof.empty()) {
        return {};
    }
    constexpr const char* kPurpose =
        "other nodes need a file as proof that they share the directory, unless you name only this "
        "node";
    const std::filesystem::path path = proof;
    const std::string today = path.parent_path().filename().string();
    const auto enter = [](int parent, const std::string& name) {
        ::mkdirat(parent, name.c_str(), S_IRWXU);
        return open_real_directory(parent, name);
    };
    const io::UniqueFd proofs = enter(AT_FDCWD, directory_of_proofs(proof));
    const io::UniqueFd day = proofs ? enter(proofs.get(), today) : io::UniqueFd();
    const int flags = O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC;
    const io::UniqueFd file(
        day ? ::openat(day.get(), path.filename().c_str(), flags, S_IRUSR) : -1
    );
    if (!file) {
        return failure("{}: cannot create {}: {}", kPurpose, proof, std::strerror(errno));
    }
    delete_expired_proofs(proofs, slurm::parse_number(today).value_or(0));
    return {};
}

Result<void> make_private_directories(const std::string& path) {
    const std::string whole = path + "/";
    for (std::size_t end = whole.find('/', 1); end != std::string::npos;
         end = whole.find('/', end + 1)) {
        const std::string part = whole.substr(0, end);
        if (::access(part.c_str(), F_OK) != 0 && ::mkdir(part.c_str(), S_IRWXU) != 0 &&
            errno != EEXIST) {
            return failure("cannot create {}: {}", part, std::strerror(errno));
        }
    }
    return {};
}

}  // namespace nl::cli
