#include "drivers/files/alloc_archive.h"

#include "drivers/artifacts/extract.h"
#include "drivers/files/task_paths.h"

namespace nl::drivers {

Result<void> unpack_alloc_archive(
    const std::string& file,
    const std::string& alloc_dir,
    const std::vector<std::string>& tasks,
    std::uint64_t max_bytes
) {
    ExtractOptions options;
    options.limits.max_bytes = max_bytes;
    options.limits.max_files = kArchiveFilesMax;
    // Sparse files and logs shrink more than any artifact; the disk's limit bounds them.
    options.limits.max_ratio = 0;
    options.as_written = true;
    std::vector<std::string> folders{"alloc/data"};
    for (const std::string& task : tasks) {
        folders.push_back(task + "/local");
    }
    for (const std::string& folder : folders) {
        options.subdirectory = folder;
        NL_TRY_VOID(make_parents(alloc_dir, folder + "/.", -1, -1));
        // Each within itself: links may lead anywhere, and nothing goes through them.
        NL_TRY_VOID(extract_archive(file, "tar", alloc_dir + "/" + folder, "", "", options));
    }
    return {};
}

}  // namespace nl::drivers
