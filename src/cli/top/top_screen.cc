#include "cli/top/top_screen.h"

#include "base/strings.h"
#include "cli/output/one_line.h"
#include "cli/output/verdict_view.h"
#include "cli/top/gpu_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <span>
#include <tuple>

namespace nl::cli {
namespace {

/// The width of the marker before the selected line.
constexpr std::size_t kMarkWidth = 2;
constexpr std::size_t kWordWidth = 15;
/// The maximum number of lines for one wrapped problem message.
constexpr std::size_t kWrappedMax = 3;
constexpr std::size_t kNarrowest = 20;

std::string fitted(std::string_view text, std::size_t width) {
    std::string out = one_line(text, width);
    return out.append(width - std::min(width, visible_width(out)), ' ');
}

/// Wraps text between words and truncates the last line.
std::vector<std::string> wrap_lines(std::string_view text, std::size_t width) {
    std::vector<std::string> out(1);
    for (const std::string_view word : strings::split(text, " ")) {
        const bool fits = visible_width(out.back()) + 1 + visible_width(word) <= width;
        if (!fits && !out.back().empty() && out.size() < kWrappedMax) {
            out.emplace_back();
        }
        out.back() += fmt::format("{}{}", out.back().empty() ? "" : " ", word);
    }
    for (std::string& line : out) {
        line = one_line(line, width);
    }
    return out;
}

std::string shown_name(const TopEntry& entry) {
    const bool is_plain = entry.namespace_.empty() || entry.namespace_ == "default";
    return is_plain ? entry.name : fmt::format("{}/{}", entry.namespace_, entry.name);
}

TopEntry top_entry(std::string kind, Doc subject) {
    return {
        .kind = std::move(kind),
        .namespace_ = subject["Namespace"].text(),
        .id = subject["ID"].text(),
        .name = subject["Name"].text(),
        .verdict = subject["Verdict"].value(),
        .use = {}
    };
}

/// Returns the entries that use resources or have not finished.
std::vector<TopEntry> with_uses(const std::string& kind, Doc subjects, Doc uses) {
    std::map<std::pair<std::string, std::string>, TopEntry> all;
    for (const Doc subject : subjects.list()) {
        TopEntry entry = top_entry(kind, subject);
        all.emplace(std::pair(entry.namespace_, entry.id), entry);
    }
    for (const Doc use : uses.list()) {
        const TopEntry entry = top_entry(kind, use);
        all.try_emplace({entry.namespace_, entry.id}, entry).first->second.use = use.value();
    }
    std::vector<TopEntry> out;
    for (auto& [key, entry] : all) {
        if (!entry.use.is_null() || Doc(entry.verdict)["Tone"].text() != "off") {
            out.push_back(std::move(entry));
        }
    }
    return out;
}

/// Formats usage as used/reserved ("120/500"), adding the capacity for a node ("120/500/4000").
std::string amounts(Doc use, std::string_view field, bool of_node) {
    if (use.is_null()) {
        return "-";
    }
    const std::string used = use["Measured"].flag() ? use["Used"][field].integer_text() : "?";
    const std::string both = fmt::format("{}/{}", used, use["Reserved"][field].integer());
    return of_node ? fmt::format("{}/{}", both, use["Total"][field].integer()) : both;
}

/// Disambiguates duplicate names with an ID prefix, which survives truncation.
void disambiguate_names(std::span<std::vector<TopEntry>> parts) {
    const auto key = [](const TopEntry& entry) {
        return std::tuple(entry.kind, entry.namespace_, entry.name);
    };
    std::map<std::tuple<std::string, std::string, std::string>, std::set<std::string>> ids;
    for (const TopEntry& entry : parts | std::views::join) {
        ids[key(entry)].insert(entry.id);
    }
    for (TopEntry& entry : parts | std::views::join) {
        if (ids[key(entry)].size() > 1 && entry.id != entry.name) {
            const std::string id =
                entry.kind == "node" ? short_id(entry.id, IdLength::Short) : entry.id;
            entry.name = fmt::format("{} {}", id, entry.name);
        }
    }
}

std::int64_t sum_of_counts(Doc counts) {
    std::int64_t sum = 0;
    for (const auto& [word, count] : counts.map()) {
        sum += Doc(count).integer();
    }
    return sum;
}

/// Divides the available lines by weight. Lines that one section does not need go to the others.
std::array<std::size_t, 3> shares_of(
    const std::array<std::size_t, 3>& needs, std::size_t available_lines
) {
    constexpr std::array<std::size_t, 3> kWeights{3, 2, 1};
    std::array<std::size_t, 3> out{};
    for (bool gave = true; gave;) {
        gave = false;
        for (std::size_t i = 0; i < out.size(); ++i) {
            const std::size_t more = std::min({kWeights[i], needs[i] - out[i], available_lines});
            out[i] += more;
            available_lines -= more;
            gave = gave || more > 0;
        }
    }
    return out;
}

}  // namespace

void TopScreen::update(const TopResponses& responses) {
    const std::optional<TopEntry> before =
        selected() != nullptr ? std::optional(*selected()) : std::nullopt;
    const Doc overview(responses.overview);
    parts_[kProblems].clear();
    for (const Doc subject : overview["Problems"].list()) {
        parts_[kProblems].push_back(top_entry(subject["Kind"].text(), subject));
    }
    parts_[kJobs] = with_uses("job", responses.jobs, Doc(responses.usage)["Jobs"]);
    parts_[kNodes] = with_uses("node", responses.nodes, Doc(responses.usage)["Nodes"]);
    disambiguate_names(parts_);
    gpus_ = responses.gpus;
    problems_total_ = overview["ProblemsTotal"].integer();
    jobs_total_ = sum_of_counts(overview["Jobs"]);
    nodes_total_ = sum_of_counts(overview["Nodes"]);
    sort_and_reselect(before);
}

void TopScreen::order_by(Order order) {
    order_ = order;
    sort_and_reselect(selected() != nullptr ? std::optional(*selected()) : std::nullopt);
}

void TopScreen::sort_and_reselect(const std::optional<TopEntry>& before) {
    const char* field = order_ == Order::Cpu ? "CPU" : "MemoryMB";
    for (const Part part : {kJobs, kNodes}) {
        std::ranges::sort(parts_[part], {}, [field](const TopEntry& entry) {
            const Doc use(entry.use);
            return std::tuple(
                -use["Used"][field].integer(),
                -use["Reserved"][field].integer(),
                std::string_view(entry.name),
                std::string_view(entry.namespace_)
            );
        });
    }
    // Search the same section first. A resolved problem is then found among the jobs or nodes.
    for (std::size_t i = 0; chosen_ && before && i < kParts; ++i) {
        const std::size_t part = (part_ + i) % kParts;
        const auto found = std::ranges::find_if(parts_[part], [&](const TopEntry& entry) {
            return entry.kind == before->kind && entry.namespace_ == before->namespace_ &&
                   entry.id == before->id;
        });
        if (found != parts_[part].end()) {
            part_ = part;
            at_ = static_cast<std::size_t>(found - parts_[part].begin());
            return;
        }
    }
    at_ = 0;
    for (part_ = kProblems; part_ < kNodes && parts_[part_].empty();) {
        ++part_;
    }
}

void TopScreen::move(int entries) {
    auto place = static_cast<std::ptrdiff_t>(at_) + entries;
    std::ptrdiff_t count = 0;
    for (std::size_t part = 0; part < kParts; ++part) {
        place += part < part_ ? std::ssize(parts_[part]) : 0;
        count += std::ssize(parts_[part]);
    }
    if (count == 0) {
        return;
    }
    chosen_ = true;
    at_ = static_cast<std::size_t>(std::clamp<std::ptrdiff_t>(place, 0, count - 1));
    for (part_ = kProblems; at_ >= parts_[part_].size(); ++part_) {
        at_ -= parts_[part_].size();
    }
}

const TopEntry* TopScreen::selected() const {
    return at_ < parts_[part_].size() ? &parts_[part_][at_] : nullptr;
}

std::string TopScreen::headline(const Ui& ui) const {
    const auto some = [](std::int64_t count, std::string_view noun) {
        return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
    };
    const std::string state = problems_total_ == 0 || parts_[kProblems].empty()
                                  ? ui.green("Nothing needs attention")
                                  : in_verdict_color(
                                        ui,
                                        parts_[kProblems].front().verdict,
                                        fmt::format(
                                            "{} need{} attention",
                                            some(problems_total_, "thing"),
                                            problems_total_ == 1 ? "s" : ""
                                        )
                                    );
    return fmt::format(
        "{}   {}, {}", ui.bold(state), some(jobs_total_, "job"), some(nodes_total_, "node")
    );
}

TopScreen::Drawn TopScreen::draw_problems(const Ui& ui, std::size_t width, WallTime now) const {
    Drawn out{.title = "PROBLEMS", .entries = {}};
    for (const TopEntry& entry : parts_[kProblems]) {
        const Doc verdict(entry.verdict);
        const std::string word = verdict["Word"].text();
        const std::string ago = time_distance(std::min(read_time(verdict["Since"]), now), now);
        const std::string since =
            verdict["Since"].integer() == 0 ? "" : " for " + ago.substr(0, ago.find(' '));
        const std::size_t rest = width - std::min(width - 1, word.size() + since.size() + 2);
        const bool names_kind =
            entry.kind != "job" && entry.kind != "link" && entry.kind != "operation";
        const std::string kind = names_kind             ? entry.kind + " "
                                 : entry.kind == "link" ? "link of "
                                                        : "";
        const std::string name = kind + shown_name(entry);
        auto& lines = out.entries.emplace_back();
        lines.push_back(fmt::format(
            "{}  {}{}", ui.bold(one_line(name, rest)), in_verdict_color(ui, verdict, word), since
        ));
        for (const auto& [field, lead] :
             {std::pair("Reason", "  "),
              std::pair("LastError", "  wrote: "),
              std::pair("Help", "  help:  ")}) {
            const std::string text = verdict[field].text();
            std::string before = lead;
            for (const std::string& line : text.empty() ? std::vector<std::string>()
                                                        : wrap_lines(text, width - before.size())) {
                lines.push_back(before + line);
                before.assign(before.size(), ' ');
            }
        }
    }
    return out;
}

TopScreen::Drawn TopScreen::draw_uses(const Ui& ui, Part part, std::size_t width) const {
    const bool of_nodes = part == kNodes;
    const std::string_view legend = of_nodes ? "use/res/all" : "use/res";
    const auto title = [&](std::string_view name, Order order) {
        return fmt::format("{}{} {}", order == order_ ? "*" : "", name, legend);
    };
    std::vector<std::array<std::string, 3>> numbers{
        {"ALLOCS", title("MHz", Order::Cpu), title("MiB", Order::Memory)}
    };
    std::size_t longest = std::string_view("NODES").size();
    for (const TopEntry& entry : parts_[part]) {
        const Doc use(entry.use);
        numbers.push_back(
            {use["Allocs"].integer_text(),
             amounts(use, "CPU", of_nodes),
             amounts(use, "MemoryMB", of_nodes)}
        );
        longest = std::max(longest, visible_width(shown_name(entry)));
    }
    std::array<std::size_t, 3> widths{};
    for (const auto& row : numbers) {
        for (std::size_t i = 0; i < row.size(); ++i) {
            widths[i] = std::max(widths[i], row[i].size() + 2);
        }
    }
    constexpr std::size_t kNameMin = 8;
    const std::size_t fixed = kWordWidth + 2 + widths[0] + widths[1] + widths[2];
    const std::size_t name_width =
        std::min(longest, std::max(kNameMin, width - std::min(width, fixed)));
    const auto line =
        [&](const std::string& name, Doc verdict, const std::string& word, std::size_t row) {
            const auto& [allocs, cpu, memory] = numbers[row];
            const std::string right = fmt::format(
                "{:>{}}{:>{}}{:>{}}", allocs, widths[0], cpu, widths[1], memory, widths[2]
            );
            const std::size_t left = name_width + 2 + kWordWidth;
            return fmt::format(
                "{}  {}{}",
                fitted(name, name_width),
                in_verdict_color(ui, verdict, fitted(word, kWordWidth)),
                width > left ? one_line(right, width - left) : ""
            );
        };
    Drawn out{.title = line(of_nodes ? "NODES" : "JOBS", Doc(), "VERDICT", 0), .entries = {}};
    for (const TopEntry& entry : parts_[part]) {
        const Doc verdict(entry.verdict);
        out.entries.push_back(
            {line(shown_name(entry), verdict, verdict["Word"].text(), out.entries.size() + 1)}
        );
    }
    return out;
}

std::vector<std::string> TopScreen::draw_gpus(
    const Ui& ui, std::size_t width, std::size_t lines_max, WallTime now
) const {
    std::vector<std::string> cards = gpu_table(gpus_, now);
    // The empty line, the title, one card and the count of the others.
    constexpr std::size_t kGpuLinesMin = 4;
    if (cards.empty() || lines_max < kGpuLinesMin) {
        return {};
    }
    if (cards.size() >= lines_max) {
        const std::size_t hidden = cards.size() - (lines_max - 2);
        cards.resize(lines_max - 2);
        cards.push_back(fmt::format("({} more)", hidden));
    }
    std::vector<std::string> out(1);
    for (const std::string& line : cards) {
        const std::string cut = one_line(line, width);
        out.push_back("  " + (out.size() == 1 ? ui.bold(cut) : cut));
    }
    return out;
}

/// Appends as many lines as fit, including the selected entry. The last line counts the hidden
/// entries.
void TopScreen::add_part(
    Part part,
    const Drawn& drawn,
    std::size_t available_lines,
    bool marks,
    std::vector<std::string>& out
) const {
    const auto& entries = drawn.entries;
    std::size_t all = 0;
    for (const auto& entry : entries) {
        all += entry.size();
    }
    const bool is_cut = all > available_lines && available_lines > 1;
    available_lines -= is_cut ? 1 : 0;
    std::size_t first = part == part_ ? std::min(at_, entries.size() - 1) : 0;
    for (std::size_t used = entries[first].size();
         first > 0 && used + entries[first - 1].size() <= available_lines;) {
        used += entries[--first].size();
    }
    std::size_t next = first;
    for (; next < entries.size() && available_lines > 0 &&
           (next == first || entries[next].size() <= available_lines || available_lines > 1);
         ++next) {
        for (std::size_t i = 0; i < entries[next].size() && available_lines > 0;
             ++i, --available_lines) {
            const bool is_selected = marks && part == part_ && next == at_ && i == 0;
            out.push_back((is_selected ? "> " : "  ") + entries[next][i]);
        }
    }
    if (is_cut && next - first < entries.size()) {
        out.push_back(fmt::format("  ({} more)", entries.size() - (next - first)));
    }
}

std::vector<std::string> TopScreen::lines(const Ui& ui, TerminalSize size, WallTime now) const {
    const std::size_t width =
        std::max(static_cast<std::size_t>(std::max(size.columns, 0)), kNarrowest) - kMarkWidth;
    const std::array<Drawn, kParts> drawn{
        draw_problems(ui, width, now), draw_uses(ui, kJobs, width), draw_uses(ui, kNodes, width)
    };
    std::array<std::size_t, kParts> needs{};
    // The headline, and an empty line and a title for each part.
    std::size_t fixed = 1;
    for (std::size_t part = 0; part < kParts; ++part) {
        for (const auto& entry : drawn[part].entries) {
            needs[part] += entry.size();
        }
        fixed += needs[part] > 0 ? 2U : 0U;
    }
    const auto rows = static_cast<std::size_t>(std::max(size.rows, 0));
    const std::vector<std::string> gpus =
        draw_gpus(ui, width, rows == 0 ? SIZE_MAX : rows / 2, now);
    fixed += gpus.size();
    const auto available_lines = rows == 0 ? needs : shares_of(needs, rows - std::min(rows, fixed));
    std::vector<std::string> out{headline(ui)};
    for (const Part part : {kProblems, kJobs, kNodes}) {
        if (available_lines[part] > 0) {
            out.emplace_back();
            out.push_back("  " + ui.bold(drawn[part].title));
            add_part(part, drawn[part], available_lines[part], rows > 0, out);
        }
    }
    out.insert(out.end(), gpus.begin(), gpus.end());
    return out;
}

}  // namespace nl::cli
