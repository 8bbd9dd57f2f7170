#pragma once
// What a job that runs as its submitter does, whichever command submits it.

#include "cli/submit/submission.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Templates (model/runs/item_template.h) for paths relative to the job's directory, or "".
struct ItemFiles {
    std::string in{};
    std::string out{};
    std::string err{};
    /// "truncate" or "append", with which items may share files. Otherwise, only a retry's standard
    /// error is appended.
    std::string mode{};
};

struct WarningSignal {
    /// As for client::parse_targeted_signal(), or "".
    std::string signal{};
    /// How long before the time limit it is sent.
    Duration before{};
};

struct HereOptions {
    /// One argument is a line for the shell. Several are a program and its arguments.
    std::vector<std::string> command{};
    /// The command is a program and its arguments, in which nothing is replaced.
    bool is_literal{};
    /// If it is not empty, this text runs with `command` as its arguments.
    std::string script{};
    /// Empty for a single command.
    std::vector<std::string> inputs{};
    /// The names of the columns, if the inputs are the rows of a table (model/runs/item_row.h).
    std::vector<std::string> columns{};
    /// The readable part of the job's ID, or "" to derive it from the command.
    std::string name{};
    /// An absolute path.
    std::string directory{};
    /// The complete environment.
    StringMap environment{};
    /// Templates. A variable that expands to nothing is not set.
    StringMap item_variables{};
    ItemLimits limits{};
    /// Names or IDs. Without any, the directory decides where the job runs.
    std::vector<std::string> nodes{};
    std::vector<std::string> excluded_nodes{};
    std::string node_pool{};
    ItemFiles files{};
    WarningSignal warning{};
    /// The user waits for the result.
    bool waits{};
    /// The command waits for run_item_session(), and uses its streams.
    bool has_session{};
    /// Leaves out the warnings that every job on these nodes would get.
    bool is_quiet{};
    /// The program that `command` starts in turn, or "".
    std::string wrapped_program{};
    /// The command is not started again after a reboot or a preemption, and it continues if its
    /// session's connection breaks.
    bool runs_once{};
    bool outlasts_session{};
};

}  // namespace nl::cli
