#pragma once
// What `top` shows, as lines of text: problems first, then jobs and nodes by what they use. It
// keeps the order and the selection, and touches neither terminal nor network.

#include "cli/alloc/terminal.h"
#include "cli/output/format.h"
#include "cli/output/ui.h"

#include <array>
#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

/// The servers' answers; null where there is none.
struct TopAnswers {
    /// Of /v1/overview, /v1/verdicts for jobs and for nodes, and /v1/usage.
    Value overview;
    Value jobs;
    Value nodes;
    Value usage;
};

/// A line that can be selected.
struct TopEntry {
    /// "job" or "node".
    std::string kind;
    std::string namespace_;
    std::string id;
    std::string name;
    Value verdict;
    /// Null for what runs nothing.
    Value use;
};

class TopScreen {
public:
    enum class Order : unsigned char { Cpu, Memory };

    /// The selection stays with its job or node.
    void update(const TopAnswers& answers);
    void order_by(Order order);
    /// Down, or up if negative; through all three parts.
    void move(int entries);
    /// Null while there is nothing.
    const TopEntry* selected() const;

    /// At most `size.rows` lines of at most `size.columns` characters, with the selection marked.
    /// With no rows: everything, unmarked.
    std::vector<std::string> lines(const Ui& ui, TerminalSize size, WallTime now) const;

private:
    enum Part : unsigned char { kProblems, kJobs, kNodes, kParts };
    /// Under a title, the lines of each entry.
    struct Drawn {
        std::string title;
        std::vector<std::vector<std::string>> entries;
    };

    void sort_and_reselect(const std::optional<TopEntry>& before);
    std::string headline(const Ui& ui) const;
    Drawn draw_problems(const Ui& ui, std::size_t width, WallTime now) const;
    Drawn draw_uses(const Ui& ui, Part part, std::size_t width) const;
    void add_part(
        Part part, const Drawn& drawn, std::size_t room, bool marks, std::vector<std::string>& out
    ) const;

    std::array<std::vector<TopEntry>, kParts> parts_;
    std::int64_t problems_total_ = 0;
    std::int64_t jobs_total_ = 0;
    std::int64_t nodes_total_ = 0;
    Order order_ = Order::Cpu;
    std::size_t part_ = kProblems;
    std::size_t at_ = 0;
    /// Until the user has moved it, the selection is the first line, whatever that is.
    bool chosen_ = false;
};

}  // namespace nl::cli
