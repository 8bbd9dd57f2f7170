#include "cli/submit/item_files.h"

#include "base/failure.h"
#include "io/unique_fd.h"
#include "model/runs/item_template.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace nl::cli {

std::string item_file_path(
    const model::Submission& submission,
    const std::string& name,
    const model::JobItem& item,
    std::string_view input
) {
    const model::ItemFacts facts{
        .input = input,
        .node = item.node_name,
        .job_number =
            static_cast<std::uint64_t>(std::max<std::int64_t>(item.number - item.index, 0)),
        .item_number = static_cast<std::uint64_t>(item.number),
        .columns = submission.columns.size()
    };
    return (std::filesystem::path(submission.directory) / model::expand_template(name, facts))
        .string();
}

Result<void> copy_item_file(
    const model::Submission& submission,
    const std::string& path,
    const FileTail& tail,
    const std::function<void(std::string_view)>& sink
) {
    constexpr std::size_t kChunkBytes = 64U << 10;
    if (submission.uid != std::to_string(::geteuid())) {
        return failure("it is in \"{}\", which only the job's owner reads", path);
    }
    // Opening a device or a FIFO may have effects of its own, or wait forever.
    struct stat status{};
    const bool is_file = ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode);
    const io::UniqueFd file(is_file ? ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1);
    if (!file) {
        return failure("it is in \"{}\", which cannot be read here", path);
    }
    const std::int64_t size = status.st_size;
    std::string chunk(kChunkBytes, '\0');
    const std::int64_t added = size >= tail.earlier_size ? size - tail.earlier_size : size;
    for (std::int64_t at = size - std::min(added, tail.bytes_max); at < size;) {
        const ssize_t count = ::pread(file.get(), chunk.data(), chunk.size(), at);
        if (count <= 0) {
            return failure("\"{}\" could not be read to its end", path);
        }
        sink(std::string_view(chunk).substr(0, static_cast<std::size_t>(count)));
        at += count;
    }
    return {};
}

}  // namespace nl::cli
