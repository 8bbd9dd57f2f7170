#include "drivers/engine/log_audit.h"

#include "io/clock.h"

#include <algorithm>

namespace nl::drivers {
namespace {

constexpr Duration kLogAuditTimeout = seconds(10);
constexpr Duration kLossReportInterval = minutes(1);
/// Docker stores each entry with its time and the name of its output.
constexpr std::int64_t kDockerEntryOverheadBytes = 70;
constexpr std::int64_t kChecksPerDockerFile = 16;
constexpr std::int64_t kBytesBetweenChecksMin = 64 << 10;
constexpr std::size_t kFirstStampBytes = 48;
/// A longer log of Podman is not read a second time, because that would delay the task's end.
constexpr std::int64_t kComparedLogBytesMax = 32 << 20;

std::int64_t stored_bytes(const LogSink::Digest& digest) {
    return digest.bytes + digest.entries * kDockerEntryOverheadBytes;
}

}  // namespace

LogAudit::LogAudit(
    const EngineClient& engine,
    Engine kind,
    Container container,
    LogSink& sink,
    EngineCancel& cancel
)
    : engine_(&engine),
      kind_(kind),
      container_(std::move(container)),
      sink_(&sink),
      cancel_(&cancel),
      has_whole_log_(sink.since().empty()),
      is_in_backlog_(has_whole_log_) {
    if (kind == Engine::Docker) {
        sink.drop_replays();
    }
}

std::optional<std::string> LogAudit::read_log(std::size_t bytes_max) const {
    EngineRequest request;
    request.target =
        fmt::format("/containers/{}/logs?stdout=1&stderr=1&timestamps=1", container_.id);
    std::string out;
    const auto read = engine_->stream(
        request,
        kLogAuditTimeout,
        [&](std::string_view bytes) {
            out += bytes;
            return out.size() < bytes_max;
        },
        cancel_
    );
    return read || out.size() >= bytes_max ? std::optional(std::move(out)) : std::nullopt;
}

bool LogAudit::take_full_backlog() {
    if (!is_in_backlog_) {
        return false;
    }
    const WallTime first_read_at = first_read_at_.value_or(io::wall_now());
    first_read_at_ = first_read_at;
    const bool is_full = stored_bytes(sink_->digest()) >= container_.allowance_bytes;
    is_in_backlog_ =
        !is_full && parse_rfc3339(sink_->since()).value_or(WallTime{}) <= first_read_at;
    return is_full;
}

std::string LogAudit::after_batch() {
    if (kind_ != Engine::Docker) {
        return "";
    }
    bool has_loss = sink_->take_gap() || take_full_backlog();
    // While the reader is in a file that Docker has deleted, Docker will skip the next one too.
    const std::int64_t interval =
        std::max(container_.allowance_bytes / kChecksPerDockerFile, kBytesBetweenChecksMin);
    if (const std::int64_t read = stored_bytes(sink_->digest());
        read >= checked_bytes_ + interval) {
        checked_bytes_ = read;
        has_loss = has_loss || sink_->is_behind(read_log(kFirstStampBytes).value_or(""));
    }
    if (!has_loss || (reported_at_ && io::now() < *reported_at_ + kLossReportInterval)) {
        return "";
    }
    reported_at_ = io::now();
    return "Lines of the log may be missing, because Docker deleted them before the agent could "
           "read them. Raise max_file_size in the task's logs block.";
}

std::string LogAudit::at_end() {
    const LogSink::Digest& written = sink_->digest();
    if (kind_ != Engine::Podman || !has_whole_log_ || container_.has_terminal ||
        stored_bytes(written) > kComparedLogBytesMax) {
        return "";
    }
    const auto stored = read_log(2 * kComparedLogBytesMax);
    return !stored || LogSink::digest_of(*stored) == written
               ? ""
               : "Lines of the log are missing or out of order, because Podman did not deliver "
                 "them as it stored them. Let the task write important output to a file.";
}

}  // namespace nl::drivers
