#include "drivers/logs/deleted_logs.h"

#include "base/strings.h"
#include "io/files.h"
#include "io/log.h"
#include "model/deleted_logs.h"

#include <algorithm>
#include <utility>

namespace nl::drivers {
namespace {

constexpr std::size_t kDeletedLogsRememberedMax = 10'000;
/// The deletions within this time of each other make one node event.
constexpr Duration kDeletedLogsReportedFor = minutes(10);

}  // namespace

DeletedLogs::DeletedLogs(std::string file) : file_(std::move(file)) {
    const std::string text = io::read_file(file_).value_or("");
    for (const std::string_view line : strings::split(text, "\n")) {
        if (const auto id = Uuid::parse(line)) {
            allocs_.push_back(*id);
        }
    }
}

void DeletedLogs::add(const std::vector<Uuid>& allocs, Instant now) {
    std::string text;
    {
        const std::scoped_lock lock(mutex_);
        deleted_at_ = now;
        allocs_.insert(allocs_.end(), allocs.begin(), allocs.end());
        while (allocs_.size() > kDeletedLogsRememberedMax) {
            allocs_.pop_front();
        }
        for (const Uuid& id : allocs_) {
            text += id.str() + "\n";
        }
    }
    if (const auto saved = io::write_file_atomic(file_, text, 0600); !saved) {
        io::log_warn("client", "cannot save the list of deleted logs: {}", saved.error().message);
    }
}

bool DeletedLogs::contains(const Uuid& alloc) const {
    const std::scoped_lock lock(mutex_);
    return std::ranges::find(allocs_, alloc) != allocs_.end();
}

std::optional<model::NodeProblem> DeletedLogs::warning(Instant now) const {
    const std::scoped_lock lock(mutex_);
    if (!deleted_at_ || now - *deleted_at_ >= kDeletedLogsReportedFor) {
        return std::nullopt;
    }
    return model::NodeProblem{
        model::kLogsDeletedProblem,
        "The node has deleted logs of finished allocations to free disk space."
    };
}

}  // namespace nl::drivers
