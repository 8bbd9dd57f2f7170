#include "drivers/files/memory_tar.h"

#include "base/check.h"

#include <archive.h>
#include <archive_entry.h>
#include <sys/stat.h>

#include <utility>

namespace nl::drivers {

MemoryTar::MemoryTar(WallTime modified)
    : modified_(modified), writer_(archive_write_new(), archive_write_free) {
    const auto append = [](::archive*, void* out, const void* data, std::size_t size) {
        static_cast<std::string*>(out)->append(static_cast<const char*>(data), size);
        return static_cast<la_ssize_t>(size);
    };
    archive_write_set_format_ustar(writer_.get());
    // The default pads the archive to a whole tape record.
    archive_write_set_bytes_in_last_block(writer_.get(), 1);
    const int status = archive_write_open(writer_.get(), &out_, nullptr, append, nullptr);
    NL_ASSERT(status == ARCHIVE_OK);
}

bool MemoryTar::add(const std::string& name, std::string_view content, unsigned mode) {
    const std::unique_ptr<archive_entry, void (*)(archive_entry*)> entry(
        archive_entry_new(), archive_entry_free
    );
    const auto size = static_cast<la_ssize_t>(content.size());
    archive_entry_set_pathname(entry.get(), name.c_str());
    archive_entry_set_mode(entry.get(), S_IFREG | mode);
    archive_entry_set_size(entry.get(), size);
    archive_entry_set_mtime(entry.get(), modified_.unix_ns / 1'000'000'000, 0);
    return archive_write_header(writer_.get(), entry.get()) >= ARCHIVE_WARN &&
           archive_write_data(writer_.get(), content.data(), content.size()) == size;
}

std::string MemoryTar::take() {
    archive_write_close(writer_.get());
    return std::exchange(out_, {});
}

std::string first_file_in_tar(std::string_view tar) {
    const std::unique_ptr<::archive, int (*)(::archive*)> reader(
        archive_read_new(), archive_read_free
    );
    archive_read_support_format_tar(reader.get());
    archive_entry* entry = nullptr;
    if (archive_read_open_memory(reader.get(), tar.data(), tar.size()) != ARCHIVE_OK ||
        archive_read_next_header(reader.get(), &entry) < ARCHIVE_WARN) {
        return "";
    }
    std::string out(tar.size(), '\0');
    const la_ssize_t size = archive_read_data(reader.get(), out.data(), out.size());
    out.resize(size < 0 ? 0 : static_cast<std::size_t>(size));
    return out;
}

}  // namespace nl::drivers
