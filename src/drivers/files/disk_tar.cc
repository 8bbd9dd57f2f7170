#include "drivers/files/disk_tar.h"

#include "drivers/files/tar_writer.h"
#include "drivers/files/tree_walk.h"
#include "io/files.h"

namespace nl::drivers {

Result<void> write_disk_tar(const std::string& alloc_dir, const std::function<bool(Bytes)>& give) {
    const auto root = open_tree_root(alloc_dir);
    if (!root) {
        return fail(ErrorCode::NotFound, "the allocation has no directory on its node");
    }
    TarWriter tar(give);
    NL_TRY_VOID(tar.add_tree(*root, "alloc/data"));
    NL_TRY(const auto names, io::list_directory(descriptor_path(*root)));
    for (const std::string& name : names) {
        if (name != "alloc") {
            NL_TRY_VOID(tar.add_tree(*root, name + "/local"));
        }
    }
    return tar.end();
}

}  // namespace nl::drivers
