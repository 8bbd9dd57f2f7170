#include "cli/submit/download_record.h"

#include "crypto/hash.h"
#include "io/files.h"
#include "model/runs/output.h"
#include "wire/value_json.h"

#include <chrono>
#include <filesystem>
#include <fstream>

namespace nl::cli {
namespace {

/// Longer than a submitted job is retained.
constexpr std::chrono::days kDownloadRecordAgeMax{14};

void prune_download_records(const std::filesystem::path& directory) {
    namespace fs = std::filesystem;
    for (const std::string& name :
         io::list_directory(directory).value_or(std::vector<std::string>())) {
        std::error_code error;
        const fs::file_time_type written = fs::last_write_time(directory / name, error);
        if (!error && fs::file_time_type::clock::now() - written > kDownloadRecordAgeMax) {
            fs::remove(directory / name, error);
        }
    }
}

}  // namespace

std::string user_cache_directory(const Environment& env) {
    std::string cache = env.variable("XDG_CACHE_HOME").value_or("");
    if (const std::string home = env.variable("HOME").value_or("");
        !cache.starts_with('/') && !home.empty()) {
        cache = home + "/.cache";
    }
    return cache.starts_with('/') ? cache + "/nomad-lite" : "";
}

DownloadRecord::DownloadRecord(const Environment& env, Doc job) {
    if (const std::string cache = user_cache_directory(env); !cache.empty()) {
        path_ = cache + "/results/" + hex_encode(crypto::sha256(job["ID"].text()));
    }
}

void DownloadRecord::add(const Value::List& files) {
    const std::filesystem::path directory = std::filesystem::path(path_).parent_path();
    if (!path_.empty() && !std::exchange(has_pruned_, true) &&
        io::make_directories(directory, 0700)) {
        prune_download_records(directory);
    }
    // The leading newline ends a line that an interrupted command left incomplete.
    std::ofstream(path_, std::ios::app) << "\n" + wire::write_json(files);
}

Value::List DownloadRecord::read() const {
    Value::List out;
    std::ifstream in(path_);
    for (std::string line; std::getline(in, line);) {
        if (auto files = parse_json(line); files && !Doc(*files).list().empty()) {
            out.push_back(std::move(*files));
        }
    }
    return out;
}

std::set<std::pair<std::string, std::string>> DownloadRecord::read_without_paths(
    const Environment& env
) {
    std::set<std::pair<std::string, std::string>> out;
    const std::string cache = user_cache_directory(env);
    if (cache.empty()) {
        return out;
    }
    const std::string directory = cache + "/results/";
    for (const std::string& name :
         io::list_directory(directory).value_or(std::vector<std::string>())) {
        std::ifstream in(directory + name);
        for (std::string line; std::getline(in, line) && !line.contains("\"LocalPath\"");) {
            const Value files = parse_json(line).value_or(Value());
            for (const Doc file : Doc(files).list()) {
                out.emplace(model::output_short_name(file["Name"].text()), file["SHA256"].text());
            }
        }
    }
    return out;
}

}  // namespace nl::cli
