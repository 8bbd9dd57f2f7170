#include "cli/deploy/python_packages.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "crypto/hash.h"
#include "io/files.h"

#include <filesystem>

namespace nl::cli {
namespace {

/// Returns the hash as RECORD has it.
std::string python_record_hash(const std::string& file) {
    const std::string hash = base64_encode(crypto::sha256(io::read_file(file).value_or("")));
    return "sha256=" + strings::replace_all(
                           strings::replace_all(strings::trim_right(hash, "="), "+", "-"), "/", "_"
                       );
}

bool is_in_python_record(const std::filesystem::path& metadata, const std::string& name) {
    const std::string record = io::read_file(metadata / "RECORD").value_or("");
    for (const std::string_view line : strings::split(record, "\n")) {
        if (const auto fields = strings::split(line, ",");
            fields.size() == 3 && fields[0] == name) {
            const bool is_local =
                io::read_file(metadata / "direct_url.json").value_or("").contains("\"dir_info\"");
            return !is_local && (fields[1].empty() ||
                                 fields[1] == python_record_hash(metadata.parent_path() / name));
        }
    }
    return false;
}

}  // namespace

bool is_in_python_package(const std::string& directory, const std::string& path) {
    for (std::size_t at = 0; at < path.size(); at = std::min(path.find('/', at), path.size()) + 1) {
        const std::string site = directory + "/" + path.substr(0, at);
        for (const std::string& name :
             io::list_directory(site).value_or(std::vector<std::string>())) {
            if (name.ends_with(".dist-info") && is_in_python_record(site + name, path.substr(at))) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace nl::cli
