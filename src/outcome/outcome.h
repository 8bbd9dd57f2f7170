#pragma once
// The result of judging a change. A command polls the cluster, passes what it has observed to a
// judge of this module, prints the notes, and ends when the state is no longer Waiting.

#include "base/check.h"

#include <string>
#include <utility>
#include <vector>

namespace nl::outcome {

struct Note {
    enum class Kind : unsigned char { Progress, Warning, TaskLog };
    Kind kind{};
    /// A sentence, or for TaskLog the name of the task whose last output is to be shown.
    std::string text{};
    std::string allocation{};
};

struct Outcome {
    enum class State : unsigned char { Waiting, Succeeded, Failed };
    State state{};
    /// Never empty for a failure.
    std::string reason{};
    std::vector<Note> notes{};

    bool is_waiting() const { return state == State::Waiting; }
    bool has_failed() const { return state == State::Failed; }
};

inline Outcome waiting(std::string reason = "") {
    return {Outcome::State::Waiting, std::move(reason)};
}
inline Outcome succeeded(std::string reason = "") {
    return {Outcome::State::Succeeded, std::move(reason)};
}
inline Outcome failed(std::string reason) {
    NL_ASSERT(!reason.empty());
    return {Outcome::State::Failed, std::move(reason)};
}

}  // namespace nl::outcome
