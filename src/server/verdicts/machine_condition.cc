#include "server/verdicts/machine_condition.h"

#include "base/strings.h"

#include <fmt/format.h>

#include <utility>

namespace nl::server {

Condition machine_condition(
    const std::string& id,
    std::string_view role,
    const std::string& name,
    const model::NodeProblem& problem
) {
    std::string_view reason = problem.message;
    std::string help;
    // Only formats text: this shortens it.
    if (const std::size_t end = reason.find(". "); end != std::string_view::npos) {
        help = std::string(reason.substr(end + 2)) + " ";
        reason = reason.substr(0, end);
    } else if (reason.ends_with('.')) {
        reason.remove_suffix(1);
    }
    help += "On that machine, run: ";
    help += problem.fix.empty() ? "sudo nomad-lite doctor"
                                : strings::replace_all(problem.fix, "\n", " && ");
    const std::string machine = fmt::format("{} \"{}\"", role, name);
    Condition out = make_condition(
        ConditionKind::Machine,
        {.id = fmt::format("{}/{}", id, problem.name),
         .name = name,
         .title = fmt::format("the problem \"{}\" of {}", problem.name, machine),
         .reason = std::string(reason),
         .help = std::move(help)}
    );
    out.subject.verdict.cause = problem.name;
    out.notice.text = fmt::format("{}: {}", machine, out.subject.verdict.reason);
    return out;
}

}  // namespace nl::server
