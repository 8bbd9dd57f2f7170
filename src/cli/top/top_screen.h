#pragma once
// Renders `top` as lines of text: problems first, then jobs and nodes by usage, then GPUs. It
// tracks the sort order and selection, and performs no I/O.

#include "cli/alloc/terminal.h"
#include "cli/output/format.h"
#include "cli/output/ui.h"

#include <array>
#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

/// The API responses that `top` displays; each is null if unavailable.
struct TopResponses {
    /// Responses from /v1/overview, /v1/verdicts (for jobs and for nodes), /v1/usage and
    /// /v1/usage/gpus.
    Value overview;
    Value jobs;
    Value nodes;
    Value usage;
    Value gpus;
};

/// A line that can be selected.
struct TopEntry {
    /// The type of object that the line shows: "job" or "node".
    std::string kind;
    std::string namespace_;
    std::string id;
    std::string name;
    Value verdict;
    /// Resource usage; null if nothing is running.
    Value use;
};

class TopScreen {
public:
    enum class Order : unsigned char { Cpu, Memory };

    /// Replaces the displayed data. The same job or node stays selected.
    void update(const TopResponses& responses);
    void order_by(Order order);
    /// Moves the selection down (up if negative), across all three sections.
    void move(int entries);
    /// Returns the selected entry, or null if there are no entries.
    const TopEntry* selected() const;

    /// Renders at most `size.rows` lines of `size.columns` characters, with the selection marked.
    /// If `size.rows` is 0, renders everything without a mark.
    std::vector<std::string> lines(const Ui& ui, TerminalSize size, WallTime now) const;

private:
    enum Part : unsigned char { kProblems, kJobs, kNodes, kParts };
    /// A rendered section: its title and the lines of each entry.
    struct Drawn {
        std::string title;
        std::vector<std::vector<std::string>> entries;
    };

    void sort_and_reselect(const std::optional<TopEntry>& before);
    std::string headline(const Ui& ui) const;
    Drawn draw_problems(const Ui& ui, std::size_t width, WallTime now) const;
    Drawn draw_uses(const Ui& ui, Part part, std::size_t width) const;
    /// Returns an empty line, a title and the cards, in at most `lines_max` lines.
    std::vector<std::string> draw_gpus(
        const Ui& ui, std::size_t width, std::size_t lines_max, WallTime now
    ) const;
    void add_part(
        Part part,
        const Drawn& drawn,
        std::size_t available_lines,
        bool marks,
        std::vector<std::string>& out
    ) const;

    std::array<std::vector<TopEntry>, kParts> parts_;
    Value gpus_;
    std::int64_t problems_total_ = 0;
    std::int64_t jobs_total_ = 0;
    std::int64_t nodes_total_ = 0;
    Order order_ = Order::Cpu;
    std::size_t part_ = kProblems;
    std::size_t at_ = 0;
    /// True once the user has moved the selection; until then, the first line is selected.
    bool chosen_ = false;
};

}  // namespace nl::cli
