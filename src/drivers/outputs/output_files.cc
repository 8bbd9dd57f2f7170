#include "drivers/outputs/output_files.h"

#include "base/bytes.h"
#include "crypto/openssl_ptr.h"
#include "drivers/files/task_paths.h"
#include "drivers/outputs/outputs.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kProgressFile = "/.outputs";
constexpr std::size_t kErrorsMax = 4096;
constexpr std::size_t kProgressMax = 16U << 20;

bool is_log(std::string_view pattern) {
    return pattern == "stdout" || pattern == "stderr";
}

/// Returns the path below `root` of the regular file that the link leads to, if there is one.
std::optional<std::string> target_of_link(const fs::path& link, const fs::path& root) {
    std::error_code error;
    const std::string inside = fs::canonical(root, error).string() + "/";
    const std::string target = error ? "" : fs::canonical(link, error).string();
    if (!target.starts_with(inside) || !fs::is_regular_file(target, error)) {
        return std::nullopt;
    }
    return target.substr(inside.size());
}

/// Adds the regular files and the symlinks under base/below.
Result<void> add_tree(
    const std::string& base,
    const std::string& below,
    const std::string& shown,
    std::vector<OutputFile>& to
) {
    std::error_code error;
    const fs::path root = fs::path(base) / below;
    if (!fs::is_directory(fs::symlink_status(root, error))) {
        return {};
    }
    for (fs::recursive_directory_iterator at(root, error), end; !error && at != end;
         at.increment(error)) {
        std::error_code gone;
        const std::string relative = at->path().string().substr(base.size() + 1);
        // Skip directories that the node manages.
        if (shown == "alloc" && (relative == "alloc/logs" || relative == "alloc/tmp")) {
            at.disable_recursion_pending();
            continue;
        }
        const bool is_link = at->is_symlink(gone);
        const auto target = is_link ? target_of_link(at->path(), root) : std::nullopt;
        if (!is_link && !fs::is_regular_file(at->symlink_status(gone))) {
            continue;
        }
        to.push_back(
            {.name = shown + relative.substr(below.size()),
             .base = base,
             .relative = target ? below + "/" + *target : relative,
             .is_omitted = is_link && !target}
        );
        if (to.size() > kOutputFilesMax * 10) {
            break;
        }
    }
    return error ? fail(ErrorCode::InvalidArgument, "{}: {}", root.string(), error.message())
                 : Result<void>();
}

/// Returns the rotated files of a log, oldest first.
std::vector<std::string> rotated_log_files(
    const std::string& directory, const std::string& task, const std::string& stream
) {
    const std::string begin = task + "." + stream + ".";
    std::vector<std::pair<std::int64_t, std::string>> found;
    const auto names = io::list_directory(directory + "/alloc/logs");
    for (const std::string& name : names ? *names : std::vector<std::string>{}) {
        std::int64_t number = -1;
        if (name.starts_with(begin)) {
            const char* last = name.data() + name.size();
            const auto [end, bad] = std::from_chars(name.data() + begin.size(), last, number);
            if (bad == std::errc() && end == last) {
                found.emplace_back(number, directory + "/alloc/logs/" + name);
            }
        }
    }
    std::ranges::sort(found);
    std::vector<std::string> out;
    for (auto& [number, path] : found) {
        out.push_back(std::move(path));
    }
    return out;
}

}  // namespace

Result<std::vector<OutputFile>> find_output_files(
    const model::OutputOrder& order, const std::string& directory
) {
    std::vector<OutputFile> all;
    if (order.succeeded) {
        NL_TRY_VOID(add_tree(directory, "alloc", "alloc", all));
        for (const std::string& task : order.tasks) {
            const std::string shown = order.tasks.size() == 1 ? "local" : task + "/local";
            NL_TRY_VOID(add_tree(directory, task + "/local", shown, all));
        }
    }
    std::vector<OutputFile> out;
    for (OutputFile& file : all) {
        const bool wanted = std::ranges::any_of(order.patterns, [&](const std::string& pattern) {
            return !is_log(pattern) && model::output_matches(pattern, file.name);
        });
        if (wanted) {
            out.push_back(std::move(file));
        }
    }
    for (const std::string& pattern : order.patterns) {
        if (is_log(pattern)) {
            for (const std::string& task : order.tasks) {
                out.push_back(
                    {.name = order.tasks.size() == 1 ? pattern : task + "." + pattern,
                     .base = task,
                     .relative = ""}
                );
            }
            continue;
        }
        const bool is_name = pattern.find_first_of("*?") == std::string::npos;
        if (order.succeeded && is_name && std::ranges::none_of(out, [&](const OutputFile& file) {
                return !file.is_omitted && model::output_matches(pattern, file.name);
            })) {
            return fail(
                ErrorCode::InvalidArgument,
                "step \"{}\" did not write its declared output \"{}\"",
                model::output_text(order.step),
                pattern
            );
        }
    }
    if (out.size() > kOutputFilesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "step \"{}\" has {} output files, but the limit is {}; pack them into an archive",
            model::output_text(order.step),
            out.size(),
            kOutputFilesMax
        );
    }
    return out;
}

Result<void> join_log(
    const std::string& directory,
    const std::string& task,
    const std::string& stream,
    const std::string& file
) {
    const io::UniqueFd to(
        open(file.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600)
    );
    if (!to) {
        return fail(ErrorCode::Unavailable, "{}: {}", file, std::strerror(errno));
    }
    std::string piece(256U << 10, '\0');
    for (const std::string& path : rotated_log_files(directory, task, stream)) {
        const io::UniqueFd from(open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
        ssize_t n = 0;
        while (from && (n = read(from.get(), piece.data(), piece.size())) > 0) {
            for (ssize_t done = 0; done < n;) {
                const ssize_t written =
                    write(to.get(), piece.data() + done, static_cast<std::size_t>(n - done));
                if (written < 0 && errno != EINTR) {
                    return fail(ErrorCode::Unavailable, "{}: {}", file, std::strerror(errno));
                }
                done += std::max<ssize_t>(0, written);
            }
        }
    }
    return {};
}

std::string read_step_stderr_tail(const model::OutputOrder& order, const std::string& directory) {
    std::string out;
    for (const std::string& task : order.tasks) {
        const std::vector<std::string> chunks = rotated_log_files(directory, task, "stderr");
        if (chunks.empty()) {
            continue;
        }
        const io::UniqueFd from(open(chunks.back().c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
        const off_t size = from ? lseek(from.get(), 0, SEEK_END) : 0;
        std::string end(std::min<std::size_t>(kErrorsMax, static_cast<std::size_t>(size)), '\0');
        const ssize_t n =
            from ? pread(from.get(), end.data(), end.size(), size - static_cast<off_t>(end.size()))
                 : 0;
        end.resize(static_cast<std::size_t>(std::max<ssize_t>(0, n)));
        out += end;
    }
    return out.size() > kErrorsMax ? out.substr(out.size() - kErrorsMax) : out;
}

Result<std::string> sha256_of_file(const std::string& file) {
    const io::UniqueFd from(open(file.c_str(), O_RDONLY | O_CLOEXEC));
    if (!from) {
        return fail(ErrorCode::InvalidArgument, "{}: {}", file, std::strerror(errno));
    }
    const crypto::OpensslPtr<EVP_MD_CTX> context(EVP_MD_CTX_new());
    EVP_DigestInit_ex(context.get(), EVP_sha256(), nullptr);
    std::string piece(1U << 20, '\0');
    ssize_t n = 0;
    while ((n = read(from.get(), piece.data(), piece.size())) > 0) {
        EVP_DigestUpdate(context.get(), piece.data(), static_cast<std::size_t>(n));
    }
    if (n < 0) {
        return fail(ErrorCode::InvalidArgument, "{}: {}", file, std::strerror(errno));
    }
    std::array<unsigned char, EVP_MAX_MD_SIZE> raw{};
    unsigned length = 0;
    EVP_DigestFinal_ex(context.get(), raw.data(), &length);
    return hex_encode({reinterpret_cast<const char*>(raw.data()), length});
}

Result<OutputProgress> load_progress(
    const std::string& directory, const model::OutputOrder* order
) {
    const auto text = io::read_file(directory + std::string(kProgressFile), kProgressMax);
    auto known = text ? decode<OutputProgress>(*text)
                      : Result<OutputProgress>(
                            fail(ErrorCode::NotFound, "no upload of outputs has been recorded")
                        );
    if (order == nullptr) {
        return known;
    }
    if (!known || known->order.attempt != order->attempt) {
        known = OutputProgress{};
    }
    known->order = *order;
    return known;
}

Result<void> save_progress(const std::string& directory, const OutputProgress& progress) {
    return io::write_file_atomic(directory + std::string(kProgressFile), encode(progress));
}

}  // namespace nl::drivers
