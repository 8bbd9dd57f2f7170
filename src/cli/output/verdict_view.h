#pragma once
// The servers' verdicts in the output of commands. Scripts parse what these commands print, so a
// verdict goes to standard output only on a terminal or with -verdict; elsewhere a problem is told
// on standard error. Servers that have no verdicts add nothing.

#include "cli/context.h"

#include <string>
#include <string_view>

namespace nl::cli {

FlagSpec verdict_flag();

/// Of one job or node: `noun` is "job" or "node".
void show_verdict(const Context& context, Api& api, std::string_view noun, const std::string& id);

/// What is wrong with a job, on standard error; whether anything is.
bool tell_problem(const Context& context, Api& api, const std::string& job);

/// "failed, submitted 3h ago": how a run went, which is an entry of the list of jobs.
std::string run_result(const Context& context, Api& api, Doc run);

/// Prints the table that `make_table` makes of jobs or nodes, which get the field Verdict where it
/// is to be shown, and then what needs attention among them.
void show_with_verdicts(
    const Context& context,
    Api& api,
    std::string_view noun,
    Value::List objects,
    const std::function<std::string(const Value::List&)>& make_table
);

/// Whether it has given them that field.
bool has_verdicts(const Value::List& objects);

/// The text in the colour of the verdict's tone.
std::string in_tone(const Ui& ui, Doc verdict, std::string_view text);

}  // namespace nl::cli
