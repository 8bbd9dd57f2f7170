#pragma once
// The source of an artifact as jobs write it, in go-getter's forms: "git::https://...", short names
// of the well-known hosts, "//" before a subdirectory, options as a query. Taken apart here and
// nowhere else; a value that belongs to one download. Nothing is asked and no file is looked at.

#include "base/error.h"
#include "base/value.h"

#include <map>
#include <string>

namespace nl::drivers {

/// What a source says once it is taken apart.
struct ArtifactSource {
    /// "http", "git", "hg", "s3", "gcs" or "file".
    std::string getter;
    /// Without query and fragment; of a file, its path.
    std::string url;
    /// After "//".
    std::string subdirectory;
    std::map<std::string, std::string> query;

    /// Of the query; "" when it isn't there.
    std::string option(const std::string& key) const;
    /// The last part of the URL's path.
    std::string file_name() const;
    /// Returns true if the source brings no credentials for a server that usually requires them.
    bool lacks_credentials() const;
};
/// Errors: InvalidArgument for what is not understood.
Result<ArtifactSource> parse_artifact_source(const std::string& source, const StringMap& options);

}  // namespace nl::drivers
