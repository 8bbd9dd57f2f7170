#pragma once
// How a workflow goes on: which steps begin, are passed over or end when others do. Knows no
// allocations, commands or clocks: it is told what has become of steps and answers with moves, each
// once. Every look costs what changed and what comes after it: a waiting step remembers one of
// those that it still waits for, and is looked at only when that one ends.
//
// The answer does not depend on the order in which steps end: a step is passed over as `skipped`
// only when nothing before it can fail any more. Used by server::Steps; pure.

#include "jobspec/step_graph.h"
#include "model/runs/run.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

namespace nl::server {

struct StepMove {
    std::uint32_t step{0};
    model::StepState state{};
    std::string why;
};

class StepWalk {
public:
    /// `stops_on_failure`: the first step that fails ends the others.
    StepWalk(std::shared_ptr<const jobspec::StepGraph> graph, bool stops_on_failure);

    /// What is known of a step: at first, and whenever it changes by itself.
    void set(std::uint32_t step, model::StepState state, bool healthy);
    /// Whether the step still waits for something outside the job; those that name any do at first.
    void set_outside_open(std::uint32_t step, bool open);
    /// See model::Run::cancelled.
    void cancel(std::uint32_t level, std::string why);
    /// No step begins while it is paused, or while an earlier run goes on. Cleaning up after a
    /// cancelled run is not held.
    void hold(bool held);
    /// A newer version is there: what runs goes on, nothing else begins.
    void supersede(std::string why);
    const std::string& why_superseded() const { return superseded_; }
    /// Whether allocations of steps that don't clean up are still alive: cleaning up waits for
    /// them.
    void set_busy(bool busy);

    /// What follows. The moves count as made, but who waits for a step to start waits for `began`:
    /// its condition may pass it over yet.
    std::vector<StepMove> take_moves(std::size_t max);

    void began(std::uint32_t step);

    bool over() const { return open_ == 0; }
    /// How it ended, once it is over.
    model::RunState outcome() const;
    model::StepState state(std::uint32_t step) const { return steps_[step].state; }

private:
    struct Now {
        model::StepState state{model::StepState::Waiting};
        bool began{false};
        bool healthy{false};
        bool queued{false};
        bool outside_open{false};
        /// The dependency that was open at the last look.
        std::uint32_t open_edge{0};
    };
    enum class Answer : unsigned char { Open, Holds, Never };

    Answer ask(const jobspec::StepGraph::Edge& edge) const;
    Answer ask_all(const jobspec::StepGraph::Step& step) const;
    void look_at(std::uint32_t step);
    void look_at_all();
    void look_at_what_waits_for(std::uint32_t step);
    void change(std::uint32_t step, model::StepState state);
    void decide(std::uint32_t step, std::vector<StepMove>& moves);
    void decide_waiting(std::uint32_t step, std::vector<StepMove>& moves);
    /// Nobody names it but steps that clean up, so that it serves until all others have ended.
    bool serves_all(std::uint32_t step) const;
    bool has_served(std::uint32_t step) const;
    void move(
        std::uint32_t step, model::StepState state, std::string why, std::vector<StepMove>& moves
    );

    std::shared_ptr<const jobspec::StepGraph> graph_;
    bool stops_on_failure_;
    std::vector<Now> steps_;
    std::deque<std::uint32_t> queue_;
    /// Steps that are not over; of them those that don't clean up, and of these those that don't
    /// merely serve until the others have ended.
    std::size_t open_{0};
    std::size_t open_before_all_{0};
    std::size_t open_working_{0};
    /// All of the last kind.
    std::size_t working_{0};
    std::uint32_t cancelled_{0};
    std::string why_cancelled_;
    bool held_{false};
    bool busy_{false};
    std::string superseded_;
    /// The step that ended the others.
    std::string stopped_by_;
};

}  // namespace nl::server
