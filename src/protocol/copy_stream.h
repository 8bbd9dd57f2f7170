#pragma once
// The stream in which `cp` sends a file or a directory. Each record is preceded by its size, as
// four little-endian bytes. The first entry has no name, because the receiver chooses it.

#include "base/codec.h"
#include "base/fields.h"

namespace nl::protocol {

/// The first argument of kCopyFiles. A download names a path, and an upload also the entry's name.
inline constexpr const char* kCopyDownload = "download";
inline constexpr const char* kCopyUpload = "upload";

struct CopyRecord {
    enum class Kind : unsigned char {
        /// `data` says why the copy has failed. Nothing follows.
        Failure = 0,
        /// The directory's entries follow, and then Close.
        Directory = 1,
        /// Data records follow, and then Close.
        File = 2,
        Data = 3,
        Close = 4,
        /// `data` is the symbolic link's target.
        Link = 5,
        /// A device, socket or FIFO, which is not copied.
        Special = 6,
        /// The copy is complete. The receiver of an upload also responds with it.
        End = 7,
    };

    Kind kind{};
    /// One component of a path.
    std::string name{};
    std::uint32_t mode{};
    std::int64_t modified_seconds{};
    Bytes data{};
    NL_FIELDS(CopyRecord, (1, kind), (2, name), (3, mode), (4, modified_seconds), (5, data))
};

}  // namespace nl::protocol
