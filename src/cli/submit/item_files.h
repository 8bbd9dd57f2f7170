#pragma once
// Reads the files to which items have written their output because of -stdout or -stderr.

#include "base/error.h"
#include "model/answers/item_responses.h"
#include "model/runs/submission.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace nl::cli {

/// `name` is one of the submission's templates. `input` is the item's whole input, which its record
/// may have cut short.
std::string item_file_path(
    const model::Submission& submission,
    const std::string& name,
    const model::JobItem& item,
    std::string_view input
);

struct FileTail {
    std::int64_t bytes_max{INT64_MAX};
    /// What the file held before is left out, unless it has been emptied since.
    std::int64_t earlier_size{};
};

/// Copies a regular file, or only its end. It opens nothing unless this process belongs to the
/// submitter, who could otherwise have an administrator read any file.
Result<void> copy_item_file(
    const model::Submission& submission,
    const std::string& path,
    const FileTail& tail,
    const std::function<void(std::string_view)>& sink
);

}  // namespace nl::cli
