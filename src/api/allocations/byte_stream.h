#pragma once
// A response of bytes that pass on as they come from a node. Internal to api.

#include "api/outcome.h"

#include <memory>

namespace nl::api {

/// As in Nomad, a file that cannot be read whole answers 200 with why: readers of a stream have had
/// the status already.
enum class MissingFile : unsigned char { IsError, IsText };

std::unique_ptr<StreamMachine> byte_stream(MissingFile missing = MissingFile::IsError);

}  // namespace nl::api
