// Learns at which item an allocation's sequence has closed (model/runs/item_sequence.h).
#include "base/strings.h"
#include "client/alloc/alloc_runner.h"
#include "client/lifecycle/task_events.h"
#include "model/runs/node_faults.h"
#include "model/runs/sequence_files.h"

#include <array>
#include <charconv>

namespace nl::client {
namespace {

/// The launcher closes the sequence by its own clock.
constexpr Duration kSequenceFirstRead = milliseconds(model::kSequenceMilliseconds + 50);
constexpr Duration kSequenceReadPause = milliseconds(200);

/// Returns true if the sequence has closed. A full disk may have cut the last line short.
bool read_sequence_results(std::string_view text, model::SequenceReport& out) {
    for (const std::string_view line : strings::split(text.substr(0, text.rfind('\n') + 1), "\n")) {
        const auto words = strings::split(line, " ");
        std::array<std::int64_t, 6> n{};
        for (std::size_t i = 1; i < std::min(words.size(), n.size()); ++i) {
            std::from_chars(words[i].begin(), words[i].end(), n.at(i));
        }
        const auto small = [&](std::size_t i) { return static_cast<std::uint32_t>(n.at(i)); };
        if (line.starts_with("began ")) {
            out.began = WallTime{microseconds(n[1]).ns};
        } else if (line.starts_with("passed ")) {
            out.passed.push_back({small(1), small(2), small(3), small(4), small(5)});
        } else if (line.starts_with("last ")) {
            out.last = {microseconds(n[1]), microseconds(n[2]), n[3] << 10};
            return true;
        }
    }
    return false;
}

}  // namespace

void AllocRunner::follow_sequence(RunnerContext& c) {
    if (!alloc_->sequence || !begun_) {
        sequence_.read_due = Instant::max();
        return;
    }
    TaskRunner& runner = *tasks_.front();
    // Another attempt would start with the first item, whose result the servers would then give to
    // the last. The queue knows which items are left.
    if (runner.is_between_attempts()) {
        fail_because(std::string(model::kRequeuedDescription));
        runner.abandon(c, events::said("Requeued", "The sequence of items was interrupted"));
    }
    if (sequence_.report) {
        return;
    }
    if (terminal() && runner.attempt() == 0) {
        sequence_.report = model::SequenceReport{};
        sequence_.read_due = Instant::max();
        status_changed_ = true;
        return;
    }
    const std::string& task = runner.task().name;
    if (alloc_->sequence->is_ending && directory_ready_ && !terminal() &&
        !std::exchange(sequence_.has_asked_to_end, true)) {
        const std::string path = fmt::format("alloc/{}", model::kSequenceEndFile);
        c.out.files.push_back(
            {c.tickets.issue(alloc_->id),
             env::WriteTaskFile{
                 .alloc = alloc_->id, .task = task, .path = path, .content = "", .user = ""
             }}
        );
    }
    if (sequence_.ticket) {
        return;
    }
    if (terminal() || sequence_.read_due <= c.now.instant) {
        sequence_.read_due = Instant::max();
        sequence_.is_final_read = terminal();
        sequence_.ticket = c.tickets.issue(alloc_->id);
        const std::string path = fmt::format("/alloc/{}", model::kSequenceResultsFile);
        c.out.files.push_back(
            {*sequence_.ticket, env::ReadTaskFile{.alloc = alloc_->id, .task = task, .path = path}}
        );
    } else if (runner.running() && sequence_.read_due == Instant::max()) {
        sequence_.read_due = c.now.instant + kSequenceFirstRead;
    }
}

void AllocRunner::take_sequence_results(RunnerContext& c, const env::FileDone& done) {
    sequence_.ticket.reset();
    model::SequenceReport report;
    const bool has_closed = done.result && read_sequence_results(done.data, report);
    if (sequence_.report) {
        return;
    }
    if (!has_closed && !sequence_.is_final_read) {
        sequence_.read_due = c.now.instant + kSequenceReadPause;
        return;
    }
    // A shutdown closes the sequence, but a power loss may cut the file anywhere. A launcher that
    // cannot create the file runs only the first item.
    report.is_lost = sequence_.predates_boot
                         ? !has_closed
                         : !done.result && done.result.error().code != ErrorCode::NotFound;
    if (!report.passed.empty() && !terminal()) {
        limits_ = RunLimits(report.began + report.last.delay);
        record_changed_ = true;
    }
    sequence_.report = std::move(report);
    status_changed_ = true;
}

}  // namespace nl::client
