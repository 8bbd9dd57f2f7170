#pragma once
// What a command is, and the table of all of them. A file of commands adds its own to the table,
// each with its path, its help page, its flags and the function that runs it; `registry.cc` names
// the files. The same values make the help pages, the flag parser, the suggestions for typing
// mistakes and the shell completion, so none of them can disagree with another.

#include "cli/flags.h"

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

class Api;
class Context;

enum class Family : unsigned char {
    /// Talks to the HTTP API: takes the general flags (-address, -token, …).
    Http,
    /// One of the batch queue's commands over gRPC: takes -a/--addr, -o/--output and the TLS flags.
    BatchQueue,
    /// Needs no server, or is one.
    Local,
};

/// How many arguments a command takes, and Nomad's words for it.
struct ArgumentRule {
    std::size_t least{0};
    std::size_t most{0};
    /// Completes "This command takes …": "one argument: <job>".
    std::string words{"no arguments"};
    /// More than `most` are passed over, as Nomad does here and scripts may have come to rely on;
    /// a warning names them.
    bool surplus_ignored{false};
};

/// No upper bound on arguments.
constexpr std::size_t kManyArguments = 100'000;

/// What runs a command: its exit code, or a failure, which is printed and exits with 1.
using CommandFunction = std::function<Result<int>(Context&)>;
/// The same for a command that needs the HTTP API before anything else.
using ConnectedFunction = std::function<Result<int>(Context&, Api&)>;

struct Command {
    /// "job run".
    std::string path;
    /// What follows the path in the usage line: "[options] <path>".
    std::string usage{"[options]"};
    /// One line for lists of commands.
    std::string synopsis;
    /// Paragraphs; examples and flags are added.
    std::string help;
    /// What follows the program's name.
    std::vector<std::string> examples;
    std::vector<FlagSpec> flags;
    ArgumentRule arguments;
    CommandFunction run;

    Family family{Family::Http};
    /// Words after the first argument belong to another program and are not searched for -help.
    bool runs_a_program{false};
    /// No argument starts with a dash, so such a word is a flag wherever it stands.
    bool has_plain_arguments{false};
    bool hidden{false};
    std::vector<std::string> aliases{};
    /// Names the help page in the hint after an argument error where Nomad names another one.
    std::string help_path{};
    /// The same words in the batch queue's form: taken when its flags (-a, -o) are given.
    std::shared_ptr<Command> batch_queue_form{};
    /// A local command that belongs to the batch queue: its flags stand anywhere, wrong usage exits
    /// with 2.
    bool from_batch_queue{false};
    /// What wrong usage exits with.
    int misuse{1};

    bool is_batch_queue() const { return family == Family::BatchQueue || from_batch_queue; }
    int usage_exit() const { return is_batch_queue() ? 2 : misuse; }
};

/// Fills in a command of the table, one fact a call. Flags are shown in the order of the calls.
class CommandBuilder {
public:
    explicit CommandBuilder(Command& command) : command_(&command) {}

    /// Exactly one argument, which the usage line and the error call <name>.
    CommandBuilder& argument(std::string_view name);
    /// What follows the path in the usage line, where that is not "[options]" and the argument.
    CommandBuilder& usage(std::string_view usage);
    /// See ArgumentRule. A command takes none unless it says so.
    CommandBuilder& arguments(std::size_t least, std::size_t most, std::string_view words);
    CommandBuilder& ignores_surplus_arguments();

    CommandBuilder& help(std::string_view paragraphs);
    CommandBuilder& example(std::string_view words);

    CommandBuilder& flag(FlagSpec flag);
    CommandBuilder& flags(const std::vector<FlagSpec>& flags);
    CommandBuilder& bool_flag(
        std::string_view name, std::string_view help, std::string_view fallback = {}
    );
    CommandBuilder& text_flag(
        std::string_view name, std::string_view help, std::string_view fallback = {}
    );
    CommandBuilder& integer_flag(
        std::string_view name, std::string_view help, std::string_view fallback = {}
    );
    CommandBuilder& duration_flag(
        std::string_view name, std::string_view help, std::string_view fallback = {}
    );
    CommandBuilder& list_flag(std::string_view name, std::string_view help);

    // What is rarely needed: see the fields of Command.
    CommandBuilder& family(Family family);
    CommandBuilder& alias(std::string_view path);
    CommandBuilder& hidden();
    CommandBuilder& runs_a_program();
    CommandBuilder& has_plain_arguments();
    CommandBuilder& help_path(std::string_view path);
    CommandBuilder& from_batch_queue();
    CommandBuilder& misuse(int exit_code);

private:
    Command* command_;
};

class Registry {
public:
    /// Two commands with one path are our own mistake.
    CommandBuilder add(std::string_view path, std::string_view synopsis, CommandFunction run);
    CommandBuilder add(std::string_view path, std::string_view synopsis, ConnectedFunction run);
    /// Command::batch_queue_form of a command that is there already.
    CommandBuilder add_batch_queue_form(
        std::string_view path, std::string_view synopsis, CommandFunction run
    );

    /// The command at exactly that path or alias, or null.
    const Command* find(std::string_view path) const;
    /// True when commands live below that path ("job").
    bool is_group(std::string_view path) const;
    /// The words that may follow that path, sorted, without hidden ones; "" is the top.
    std::vector<std::string> next_words(std::string_view path) const;
    const std::map<std::string, Command, std::less<>>& all() const { return commands_; }

private:
    std::map<std::string, Command, std::less<>> commands_;
};

/// Every command of the binary.
Registry make_registry();

/// The flags that every command of that family takes.
const std::vector<FlagSpec>& general_flags(Family family);

}  // namespace nl::cli
