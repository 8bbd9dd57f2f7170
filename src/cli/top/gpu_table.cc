#include "cli/top/gpu_table.h"

#include "base/strings.h"
#include "cli/output/one_line.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::cli {
namespace {

/// Enough of a UUID such as "GPU-1f2e3d4c" to tell cards apart.
constexpr std::size_t kCardIdWidth = 12;
constexpr std::size_t kCardTextWidth = 40;

std::string card_distance_text(WallTime time, WallTime now) {
    const std::string text = time_distance(time, now);
    return text.substr(0, text.find(' '));
}

std::string card_holders_text(Doc card) {
    std::vector<std::string> names;
    for (const Doc holder : card["Holders"].list()) {
        const std::string user = holder["SubmitterName"].text();
        names.push_back(holder["JobID"].text() + (user.empty() ? "" : " (" + user + ")"));
    }
    if (const std::int64_t others = card["OtherHolders"].integer(); others > 0) {
        names.push_back(fmt::format("{} other job{}", others, others == 1 ? "" : "s"));
    }
    if (names.empty()) {
        return card["IsAvailable"].flag() ? "free" : "unavailable";
    }
    return one_line(join(names, ", "), kCardTextWidth);
}

std::string card_deadline_text(Doc card, WallTime now) {
    WallTime last;
    for (const Doc holder : card["Holders"].list()) {
        if (holder["Deadline"].integer() == 0) {
            return "no limit";
        }
        last = std::max({last, now, read_time(holder["Deadline"])});
    }
    return last.is_zero() ? "" : "in " + card_distance_text(last, now);
}

std::string card_load_text(Doc card, WallTime now) {
    if (card["IdleSince"].integer() > 0) {
        return "idle for " + card_distance_text(std::min(read_time(card["IdleSince"]), now), now);
    }
    const std::int64_t percent = card["LoadPercent"].integer();
    return percent < 0 ? "" : fmt::format("{}%", percent);
}

std::string card_memory_text(Doc card) {
    const std::int64_t used = card["MemoryBytes"].integer();
    return used < 0 ? ""
                    : fmt::format("{}/{}", used >> 20, card["MemoryTotalBytes"].integer() >> 20);
}

}  // namespace

std::vector<std::string> gpu_table(Doc cards, WallTime now) {
    if (cards.list().empty()) {
        return {};
    }
    std::vector<Row> rows{{"GPUS", "NODE", "HOLDER", "ENDS", "LOAD", "MiB use/all"}};
    for (const Doc card : cards.list()) {
        rows.push_back(
            {one_line(card["ID"].text().substr(0, kCardIdWidth), kCardIdWidth),
             one_line(card["NodeName"].text(), kCardTextWidth),
             card_holders_text(card),
             card_deadline_text(card, now),
             card_load_text(card, now),
             card_memory_text(card)}
        );
    }
    const std::string text = table(rows, "-");
    std::vector<std::string> out;
    for (const std::string_view line : strings::split(text, "\n")) {
        out.emplace_back(line);
    }
    return out;
}

}  // namespace nl::cli
