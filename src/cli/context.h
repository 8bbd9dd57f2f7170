#pragma once
// One running command: its arguments, flags, voice and connections. Connections are made at the
// first use, so that a command without need for a server works without one.

#include "cli/command.h"
#include "cli/common_flags.h"
#include "cli/output/format.h"
#include "cli/output/ui.h"
#include "cli/requests/api.h"
#include "cli/result.h"

#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

class Context {
public:
    Context(
        const Environment& environment,
        const Registry& registry,
        const Command& command,
        ParsedLine line,
        std::string program
    );

    const Environment& env() const { return *environment_; }
    const Registry& registry() const { return *registry_; }
    const Command& command() const { return *command_; }
    const std::string& program() const { return program_; }
    const Ui& ui() const { return ui_; }

    const FlagValues& flags() const { return line_.flags; }
    const std::vector<std::string>& arguments() const { return line_.arguments; }
    /// Everything after the command's path, as it was typed.
    const std::vector<std::string>& words() const { return line_.words; }
    /// The flags and their values, as they were typed.
    const std::vector<std::string>& flag_words() const { return line_.flag_words; }
    /// The argument at that place, or "".
    std::string argument(std::size_t index) const;
    bool on(std::string_view flag) const { return line_.flags.on(flag); }
    std::string text(std::string_view flag) const { return line_.flags.text(flag); }

    /// Pairs of a flag and the API's name for it.
    using FlagNames = std::initializer_list<std::pair<std::string_view, std::string_view>>;
    /// A query of those that say something: texts that are not empty, numbers that were given,
    /// switches that are on (as "true").
    Query query(FlagNames names) const;
    /// Sets the fields whose flags, all texts, were given.
    void set_given(Value::Map& body, FlagNames names) const;

    /// Full with -verbose, else short.
    IdLength id_length() const;
    /// For a Column of ids of that length.
    std::function<std::string(Doc)> id_cell() const;

    /// Runs the command and returns its exit code.
    int run();
    /// The code itself; or 1, after the failure was printed.
    int exit_code(const Result<int>& outcome) const;

    /// The HTTP API; never null. Errors: what keeps a connection from being made.
    Result<Api*> api();
    /// A connection of its own, for a second stream at the same time.
    Result<std::unique_ptr<Api>> open_api() const;
    /// The batch queue's gRPC API, as `api`.
    Result<io::BatchQueueClient*> batch_queue();

    /// A line to standard error, for a failure after which the command goes on.
    template <class... Args>
    void error(fmt::format_string<Args...> format, Args&&... args) const {
        ui_.error(fmt::format(format, std::forward<Args>(args)...));
    }
    /// Prints the warning when the command ends. Use it for one that qualifies a success, and that
    /// the command's report would otherwise bury.
    void warn_last(std::string warning) const { last_warnings_.push_back(std::move(warning)); }
    /// Prints the sentence and the hint where help is; returns what wrong usage exits with.
    int usage_error(std::string_view sentence) const;

    template <class... Args>
    void line(fmt::format_string<Args...> format, Args&&... args) const {
        ui_.line(fmt::format(format, std::forward<Args>(args)...));
    }

    /// The time as lists show it, in the local zone.
    std::string time(WallTime time) const;
    std::string time(Doc value) const { return time(read_time(value)); }
    /// "3m ago", or "" for no time.
    std::string ago(Doc value) const;

    /// For -json and -t: prints the value and returns the exit code. Both set is a usage error.
    /// `shape` is Nomad's struct for it (response_shape.h), "" where Nomad has none.
    Result<int> print_object(const Value& value, std::string_view shape = {}) const;
    bool wants_object() const;
    /// Errors: both are asked for.
    Result<void> check_one_form() const;

    /// Says how to get the next page of a list, if there is one: the same command with its token.
    void tell_next_page(const std::string& token) const;

    /// Asks a question that ends with " [y/N]". Nothing when the answer is "y"; else the exit code
    /// to end with, after having said why: only an exact "y" agrees, as scripts of Nomad know it.
    std::optional<int> declined(std::string_view question, std::string_view cancelled) const;

    /// For running another command, as if these words had followed its path. `environment` takes
    /// the place of this one's and outlives the result. Errors: those of parse_flags.
    Result<Context> routed(
        std::string_view path,
        const std::vector<std::string>& words,
        const Environment* environment = nullptr
    ) const;
    /// The general flags that were given, as words for `routed`.
    std::vector<std::string> general_words() const;

private:
    const Environment* environment_;
    const Registry* registry_;
    const Command* command_;
    ParsedLine line_;
    std::string program_;
    Ui ui_;
    mutable std::vector<std::string> last_warnings_;
    std::unique_ptr<Api> api_;
    std::unique_ptr<io::BatchQueueClient> batch_queue_;
};

}  // namespace nl::cli
