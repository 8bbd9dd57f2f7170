#pragma once
// The templates of one task: parsed once, rendered when what they ask for is known, rendered again
// when it changes, with Nomad's change modes and splay. A state machine on the node's events: what
// it needs of the servers are watches, what it needs of the disk is file work.

#include "client/runner_context.h"
#include "client/vault/vault_reads.h"
#include "expr/template/template_functions.h"
#include "model/allocation/allocation.h"
#include "protocol/node_watches.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::client {

/// What a file asked for by a template may have at most.
inline constexpr std::uint64_t kMaxTemplateFileBytes = 8U << 20;
/// How often files that templates read are looked at again.
inline constexpr Duration kTemplateFilePoll = seconds(5);
/// After this long without something a task's events say what is missing.
inline constexpr Duration kTellMissingAfter = seconds(3);
/// Templates run on the node's loop. Once they have taken this many steps, the remaining ones are
/// postponed to the next tick, so that the node keeps sending heartbeats and handling events.
inline constexpr std::size_t kTemplateStepsPerTick = 1'000'000;

class TemplateRunner {
public:
    /// `known`: content checks of what an earlier run of the agent had rendered, by destination.
    TemplateRunner(
        std::shared_ptr<const model::Allocation> alloc,
        const model::Task& task,
        std::map<std::string, std::uint64_t> known
    );

    /// Parses and renders what can be. Again: goes on; `again` renders all of it anew.
    void begin(RunnerContext& c, const StringMap& env, bool again);
    void on_watch(RunnerContext& c, const protocol::WatchUpdate& update);
    /// What it may ask Vault with; a new one renders all anew that came from there.
    void use_vault_token(RunnerContext& c, const std::string& token);
    /// True if the call was its own.
    bool on_vault(RunnerContext& c, const VaultDone& done);
    /// True if the ticket was its own.
    bool on_files(RunnerContext& c, const env::FileDone& done);
    void tick(RunnerContext& c);
    Instant deadline() const;
    /// Lets go of everything it watches.
    void end(RunnerContext& c);

    /// Its files are gone, the task has ended: the next begin() writes all of them.
    void write_again();
    /// The task has its files: from now on those of change_mode "rollout" stay as they are when
    /// their content changes, until take_held().
    void hold_changes() { holds_ = true; }
    /// When the newest content came that waits so; zero: none does.
    WallTime held_since() const;
    /// Destinations of what waits.
    std::vector<std::string> held_files() const;
    /// Writes what waits. The restart is the caller's, once ready() holds.
    void take_held(RunnerContext& c);

    /// Every template was rendered and written.
    bool ready() const;
    /// "" unless it can never be ready.
    const std::string& error() const { return error_; }
    /// Variables from templates with env = true.
    const StringMap& env() const;
    std::map<std::string, std::uint64_t> checks() const;

    struct Script {
        std::string command;
        std::vector<std::string> args;
        Duration timeout;
        bool fail_on_error{};
    };
    struct Change {
        bool restart{};
        std::set<std::string> signals;
        std::vector<Script> scripts;
    };
    /// What the running task is due for, once after each change, when its splay is over.
    std::optional<Change> take_change(Instant now);
    /// Scripts that want to run after the first rendering too, when the task has started; once.
    std::vector<Script> take_first_scripts() { return std::exchange(first_scripts_, {}); }
    /// A sentence for the task's events, once.
    std::optional<std::string> take_message() { return std::exchange(message_, std::nullopt); }

private:
    struct Held {
        std::string content;
        std::uint64_t check{};
        WallTime since;
    };
    struct Item {
        model::Template spec;
        std::string destination;
        std::string source;
        std::optional<expr::Template> parsed;
        bool reading{};
        /// Its source was read again for the task's next start, which needs no change_mode.
        bool is_for_start{};
        /// To be rendered, not before `due`.
        bool dirty{true};
        Instant due;
        std::optional<Instant> dirty_since;
        std::optional<std::uint64_t> check;
        /// What an earlier run left; only until the first rendering.
        std::optional<std::uint64_t> before;
        bool rendered{};
        bool writing{};
        /// It is due, but waits because of kTemplateStepsPerTick.
        bool postponed{};
        std::set<std::string> needs;
        /// Changed content that waits for the allocation's turn.
        std::optional<Held> held;
        /// Why the changed content cannot be had, while the old one stays.
        std::string problem;
        /// What the task was started with could not be read again.
        bool lost{};
    };
    struct Need {
        std::uint64_t watch{};
        /// A file's path, else "".
        std::string path;
        std::optional<Ticket> reading;
        bool known{};
        bool found{};
        std::string error;
        expr::Dyn value;
        /// A file's content, or the answer to a watch of the kind Consul.
        std::string raw;
    };

    void parse(RunnerContext& c, Item& item, const std::string& text);
    void render_due(RunnerContext& c);
    Result<std::string> execute(RunnerContext& c, const Item& item);
    void render(RunnerContext& c, Item& item);
    /// Whether a file is about to change.
    bool is_updating() const;
    void write(RunnerContext& c, Item& item, std::string content);
    void put(RunnerContext& c, Item& item, std::string content, std::uint64_t check);
    /// Whether the task goes on with the file that it has when this one changes.
    bool stays(const Item& item) const;
    void hold(RunnerContext& c, Item& item, std::string content, std::uint64_t check);
    void keep_file(RunnerContext& c, Item& item);
    void changed(RunnerContext& c, const std::string& key);
    Ticket ask_for_file(RunnerContext& c, const std::string& path);
    void read_file(RunnerContext& c, const std::string& path, Need& need);
    Need& need(
        RunnerContext& c, protocol::WatchKind kind, const std::string& ns, const std::string& path
    );
    void note_change(RunnerContext& c, Item& item);
    /// What templates can call; each `ask_` gives them one source.
    void make_functions(const RunnerSettings& settings);
    void ask_variables_by_templates();
    void ask_services_by_templates();
    void ask_consul_by_templates();
    void ask_files_by_templates();
    void ask_vault_by_templates();
    /// After anything that may have moved what is asked of Vault.
    void follow_vault(RunnerContext& c);

    std::shared_ptr<const model::Allocation> alloc_;
    std::string task_;
    StringMap task_env_;
    /// The parsed `env_contents_`, made on demand because a task may have many such templates.
    mutable std::optional<StringMap> env_;
    std::vector<Item> items_;
    std::map<std::string, Need> needs_;
    std::map<std::uint64_t, std::string> by_watch_;
    std::map<Ticket, std::string> file_reads_;
    std::map<Ticket, std::size_t> source_reads_;
    std::map<Ticket, std::size_t> writes_;
    /// Files with variables that an earlier run of the agent wrote and the task goes on with.
    std::map<Ticket, std::size_t> kept_reads_;
    std::map<std::string, std::string> env_contents_;
    /// What `key` gave last (consul_functions.h).
    StringMap last_keys_;
    /// While a template runs: what it asked for, and whether something was not there.
    std::set<std::string> asked_;
    std::set<std::string> missing_;
    expr::TemplateWorld world_;
    expr::TemplateFunctions functions_;
    RunnerContext* context_ = nullptr;
    bool begun_ = false;
    bool ended_ = false;
    bool holds_ = false;
    WallTime last_held_;
    std::string error_;
    std::optional<std::string> message_;
    Instant tell_missing_{Instant::max()};
    /// What was said to be missing last.
    std::string told_missing_;
    /// Null if the task has no vault block.
    std::unique_ptr<VaultReads> vault_;
    /// Where the template that runs is written to.
    std::string rendering_;
    Instant poll_files_{Instant::max()};
    Change change_;
    std::vector<Script> first_scripts_;
    Instant change_due_{Instant::max()};
};

}  // namespace nl::client
