#include "cli/submit/progress_bar.h"

#include "cli/alloc/terminal.h"
#include "cli/output/one_line.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr std::int64_t kProgressBarCells = 20;
constexpr std::int64_t kProgressLinesPerJob = 10;
constexpr Duration kProgressLineInterval = minutes(1);
constexpr int kProgressColumnsDefault = 80;

}  // namespace

void ProgressBar::update(const model::JobItems& items) {
    const WallTime now = context_.env().now();
    const std::int64_t total = std::max<std::int64_t>(items.total, 1);
    const std::int64_t running = items.running;
    const std::int64_t ended = std::clamp<std::int64_t>(total - running - items.waiting, 0, total);
    if (!start_ && running > 0) {
        start_ = Mark{now, ended};
    }
    const auto filled = static_cast<std::size_t>(ended * kProgressBarCells / total);
    std::string line = fmt::format(
        "[{:<{}}] {}/{} done, {} running",
        std::string(filled, '#'),
        kProgressBarCells,
        ended,
        total,
        running
    );
    if (const std::int64_t failed = items.failed; failed > 0) {
        line += fmt::format(", {} failed", failed);
    }
    if (start_ && ended > start_->ended && ended < total) {
        const double left = (now - start_->time).seconds() /
                            static_cast<double>(ended - start_->ended) *
                            static_cast<double>(total - ended);
        line += fmt::format(
            ", about {} left", short_duration(seconds(static_cast<std::int64_t>(left) + 1))
        );
    }
    if (context_.env().err_is_terminal) {
        const TerminalAccess terminal = system_terminal();
        const int columns = terminal.size ? terminal.size().columns : 0;
        const int width = (columns > 1 ? columns : kProgressColumnsDefault) - 1;
        context_.env().err("\r" + one_line(line, static_cast<std::size_t>(width)) + "\x1b[K");
        is_drawn_ = true;
        return;
    }
    const bool has_advanced =
        ended * kProgressLinesPerJob / total > printed_.ended * kProgressLinesPerJob / total;
    if (has_advanced || (ended != printed_.ended && now - printed_.time > kProgressLineInterval)) {
        context_.env().err(line + "\n");
        printed_ = {now, ended};
    }
}

void ProgressBar::clear() {
    if (std::exchange(is_drawn_, false)) {
        context_.env().err("\r\x1b[K");
    }
}

}  // namespace nl::cli
