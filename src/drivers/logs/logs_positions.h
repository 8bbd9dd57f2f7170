#pragma once
// How far the streams of tasks were sent to one receiver, in a file: one write for each batch that
// was taken, so that an agent that is killed repeats one batch at most and leaves nothing out. A
// torn end of the file is cut off. Not synced: after a power failure more is repeated. One thread.

#include "base/bytes.h"
#include "base/error.h"
#include "drivers/logs/logs_cursor.h"

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::drivers {

class LogPositions {
public:
    /// The file is written anew when it has so many bytes more than it needs.
    static constexpr std::size_t kWasteMax = std::size_t{4} << 20;

    /// By "<allocation>/<stream>".
    using Entry = std::pair<std::string, LogPosition>;

    /// Errors: the file cannot be made, read or written.
    static Result<std::unique_ptr<LogPositions>> open(std::string path);
    LogPositions(const LogPositions&) = delete;
    LogPositions& operator=(const LogPositions&) = delete;
    ~LogPositions();

    /// Whether there was no file.
    bool is_new() const { return is_new_; }
    std::optional<LogPosition> find(const std::string& key) const;
    /// Errors: the disk takes nothing; then they hold until the agent ends.
    Result<void> put(const std::vector<Entry>& entries);
    /// Those whose keys begin so.
    void forget(std::string_view prefix);

private:
    explicit LogPositions(std::string path) : path_(std::move(path)) {}
    Result<void> rewrite();

    std::string path_;
    std::map<std::string, LogPosition, std::less<>> known_;
    int fd_{-1};
    bool is_new_{false};
    std::size_t bytes_{0};
    std::size_t needed_{0};
};

}  // namespace nl::drivers
