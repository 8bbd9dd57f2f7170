#include "io/time_zones.h"

#include "expr/cron.h"
#include "io/files.h"

#include <absl/time/internal/cctz/include/cctz/zone_info_source.h>
#include <absl/time/time.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace nl::io {
namespace {

constexpr const char* kFolder = "/usr/share/zoneinfo/";
/// Zones kept; a cluster that names more of them reads some again.
constexpr std::size_t kZonesMax = 1024;
/// A zone has a few hundred changes; a damaged file must not make more.
constexpr std::size_t kChangesMax = 4096;

bool is_plain(std::string_view name) {
    return !name.empty() && name.size() <= 64 && name.front() != '/' &&
           std::ranges::all_of(name, [](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      c == '/' || c == '_' || c == '-' || c == '+';
           });
}

/// The zone's file (RFC 8536), or "". The machine's goes first, since it is updated more often.
std::string zone_file(const std::string& name) {
    std::string file = read_file(kFolder + name).value_or("");
    return file.starts_with("TZif") ? file : std::string(carried_zone(name));
}

class ZoneFileReader : public absl::time_internal::cctz::ZoneInfoSource {
public:
    explicit ZoneFileReader(std::string file) : file_(std::move(file)) {}

    std::size_t Read(void* to, std::size_t size) override {
        const std::size_t count = file_.copy(static_cast<char*>(to), size, at_);
        at_ += count;
        return count;
    }
    int Skip(std::size_t size) override {
        at_ += std::min(size, file_.size() - at_);
        return 0;
    }

private:
    std::string file_;
    std::size_t at_ = 0;
};

std::shared_ptr<const expr::Zone> read_zone(const std::string& name) {
    // Abseil remembers for ever each name that it was asked for, so it only hears of those that
    // exist.
    absl::TimeZone known;
    if (zone_file(name).empty() || !absl::LoadTimeZone(name, &known)) {
        return nullptr;
    }
    auto zone = std::make_shared<expr::Zone>();
    zone->name = name;
    absl::Time at = absl::UnixEpoch();
    zone->changes.front().offset = known.At(at).offset;
    absl::TimeZone::CivilTransition next;
    while (zone->changes.size() < kChangesMax && known.NextTransition(at, &next) &&
           next.to.year() <= expr::kLastCronYear) {
        // Where the clock is put back, the time that it is put to comes twice: this is the second.
        at = known.At(next.to).post;
        if (const int offset = known.At(at).offset; offset != zone->changes.back().offset) {
            zone->changes.push_back({absl::ToUnixSeconds(at), offset});
        }
    }
    return zone;
}

class SystemZones : public expr::ZoneSource {
public:
    std::shared_ptr<const expr::Zone> find(std::string_view name) const override {
        if (!is_plain(name)) {
            return nullptr;
        }
        const std::string key(name);
        const std::lock_guard lock(mutex_);
        if (const auto known = zones_.find(key); known != zones_.end()) {
            return known->second;
        }
        if (zones_.size() >= kZonesMax) {
            zones_.clear();
        }
        return zones_.emplace(key, read_zone(key)).first->second;
    }

private:
    mutable std::mutex mutex_;
    mutable std::map<std::string, std::shared_ptr<const expr::Zone>> zones_;
};

}  // namespace

std::shared_ptr<const expr::ZoneSource> system_time_zones() {
    return std::make_shared<const SystemZones>();
}

std::string local_time_zone() {
    std::error_code error;
    const std::string place = std::filesystem::canonical("/etc/localtime", error).string();
    const std::size_t at = place.find("/zoneinfo/");
    return error || at == std::string::npos ? "" : place.substr(at + 10);
}

}  // namespace nl::io

// Abseil's documented way to supply the files of zones.
namespace absl {
ABSL_NAMESPACE_BEGIN
namespace time_internal::cctz_extension {

ZoneInfoSourceFactory zone_info_source_factory =
    [](const std::string& name,
       const std::function<std::unique_ptr<cctz::ZoneInfoSource>(const std::string&)>& own
    ) -> std::unique_ptr<cctz::ZoneInfoSource> {
    std::string file = nl::io::is_plain(name) ? nl::io::zone_file(name) : "";
    return file.empty() ? own(name) : std::make_unique<nl::io::ZoneFileReader>(std::move(file));
};

}  // namespace time_internal::cctz_extension
ABSL_NAMESPACE_END
}  // namespace absl
