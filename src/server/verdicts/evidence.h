#pragma once
// What was found about one state of a job, node or service, and how a row of the table is filled in
// with it. Internal to server/verdicts.

#include "base/time.h"
#include "base/uuid.h"
#include "model/answers/verdict.h"
#include "server/verdicts/verdict_table.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace nl::server::verdicts {

/// What helps against a cause, whichever row it shows in (cures.h).
struct Cure {
    /// "" leaves the row's.
    std::string cause{};
    /// {cure}. It may have names in braces itself.
    std::string help{};
    std::string_view action{};
    /// {argument}: words of a command in `help`, already quoted.
    std::string argument{};
};

struct Evidence {
    /// {what}: "exit code 2".
    std::string what{};
    /// {share}: "2 of 3 allocations".
    std::string share{};
    std::string last_error{};
    Cure cure{};
    WallTime since{};
    /// When it no longer holds unless something happens; zero: never.
    WallTime until{};
    /// {alloc} and {task}.
    Uuid alloc{};
    std::string task{};
    /// {version} and {deployment}.
    std::optional<std::uint64_t> version{};
    Uuid deployment{};
    /// The child job that it is about, which then is {job}.
    std::string run_id{};
};

/// {namespace} as a flag of commands, and {job} or {node}.
struct Whose {
    std::string_view namespace_;
    std::string_view id;
};

model::Verdict verdict_of(const Ruling& ruling, const Evidence& evidence, const Whose& whose);

/// A user's name as one word of a shell's command.
std::string command_word(std::string_view name);

/// The earlier one, where zero is none.
WallTime earlier(WallTime a, WallTime b);
/// "2 of 3 allocations", or "its allocation" where there is only one.
std::string share_of(std::int64_t some, std::int64_t all, std::string_view noun);

}  // namespace nl::server::verdicts
