#pragma once
// Feeds an api::DownloadSource to a stream, one chunk for each credit.

#include "agent/http/api_backend.h"

#include <memory>

namespace nl::agent {

std::shared_ptr<Running> open_download(api::DownloadSource source, SourceHandlers handlers);

}  // namespace nl::agent
