#include "cli/runs/output_download.h"

#include "base/bytes.h"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

namespace nl::cli {

Query query_of_output(Doc file) {
    // Use the run that was listed, even if a newer one has finished since.
    Query query{{"version", file["Run"].text()}, {"file", file["Path"].text()}};
    if (const std::string location = file["Location"].text(); !location.empty()) {
        query.emplace_back("location", location);
    }
    if (const std::string object = file["Object"].text(); !object.empty()) {
        query.emplace_back("object", object);
    }
    return query;
}

Result<void> download_output(
    Api& api,
    const std::string& job,
    Doc file,
    const std::string& to,
    const std::function<Result<void>(const std::string&)>& prepare
) {
    std::error_code error;
    const std::filesystem::path directory = std::filesystem::path(to).parent_path();
    std::filesystem::create_directories(directory, error);
    // The file's own name may already be as long as a name can be.
    const std::filesystem::path partial = directory / fmt::format(".{:08x}.part", crc32c(job + to));
    std::ofstream out(partial, std::ios::binary | std::ios::trunc);
    if (!out) {
        return fail(
            ErrorCode::Unavailable, "cannot write the file {}: {}", to, std::strerror(errno)
        );
    }
    const Query query = query_of_output(file);
    std::int64_t size = 0;
    Result<void> got = api.stream({"job", job, "outputs"}, query, [&](std::string_view chunk) {
        size += std::ssize(chunk);
        return out.write(chunk.data(), std::ssize(chunk)).good();
    });
    out.close();
    if (got && !out) {
        got =
            fail(ErrorCode::Unavailable, "cannot write the file {}: {}", to, std::strerror(errno));
    } else if (got && size != file["Size"].integer()) {
        got = fail(ErrorCode::Unavailable, "received {} of {} bytes", size, file["Size"].integer());
    } else if (got && prepare) {
        got = prepare(partial);
    }
    if (got) {
        std::filesystem::rename(partial, to, error);
        if (!error) {
            return {};
        }
        got = fail(ErrorCode::Unavailable, "{}: {}", to, error.message());
    }
    std::filesystem::remove(partial, error);
    return got;
}

}  // namespace nl::cli
