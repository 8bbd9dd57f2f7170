#pragma once
// The web interface: its files, made from ui/ at build time, and the routes that serve them.

#include "api/outcome.h"
#include "api/request.h"
#include "api/routes.h"

#include <span>
#include <string_view>

namespace nl::api {

struct PageFile {
    /// As in its address: "index-1f33b274.js". Names carry a hash of what they hold.
    std::string_view name;
    std::string_view media_type;
    /// Compressed with gzip.
    std::string_view body;
};
std::span<const PageFile> page_files();

/// The document that every address of the interface gives; __NONCE__, __PATH__ and __SETTINGS__
/// stand where serve_page fills something in.
std::string_view page_html();

Outcome serve_page(const Request& request, const PathValues& path, const Context& context);
/// One of page_files(), or "job-names.json": what the editor completes (jobspec/hcl/names.h).
Outcome serve_page_file(const Request& request, const PathValues& path, const Context& context);

}  // namespace nl::api
