#include "client/templates/template_runner.h"

#include "base/bytes.h"
#include "base/codec.h"
#include "base/strings.h"
#include "client/templates/consul_functions.h"
#include "client/templates/env_file.h"
#include "client/templates/template_values.h"
#include "model/job/change_modes.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace nl::client {
namespace {

using expr::Dyn;
using expr::DynList;
using protocol::WatchKind;

std::uint64_t check_of(const std::string& content) {
    return (static_cast<std::uint64_t>(content.size()) << 32U) | crc32c(content);
}

std::string key_of(WatchKind kind, const std::string& ns, const std::string& name) {
    return fmt::format("{}\n{}\n{}", static_cast<int>(kind), ns, name);
}
std::string file_key(const std::string& path) {
    return "file\n" + path;
}

/// How much of what is missing a task's events name.
constexpr std::size_t kMissingShown = 3;

bool may_execute(const RunnerContext& c) {
    return *c.template_steps < kTemplateStepsPerTick;
}

/// What another region has cannot be asked for.
Result<void> check_region(const RunnerContext& c, const std::string& region) {
    if (region.empty() || region == c.settings.region) {
        return {};
    }
    return fail(
        ErrorCode::Unimplemented,
        "a template cannot query region \"{}\" from region \"{}\"",
        region,
        c.settings.region
    );
}

/// The job's own wait within the node's bounds, or the node's.
model::WaitConfig wait_of(const RunnerSettings& settings, const model::Template& spec) {
    if (!spec.wait) {
        return settings.template_wait;
    }
    model::WaitConfig out = *spec.wait;
    const model::WaitConfig& bounds = settings.template_wait_bounds;
    if (out.min && bounds.min) {
        out.min = std::max(*out.min, *bounds.min);
    }
    if (out.max && bounds.max) {
        out.max = std::min(*out.max, *bounds.max);
    }
    return out;
}

TemplateRunner::Script script_of(const model::ChangeScript& script) {
    return {script.command, script.args, script.timeout, script.fail_on_error};
}

/// Each dependency is a watch or a file read, so one rendering may have about 20,000 of them.
template <class Keys>
void add_dependency(Keys& asked, const std::string& key) {
    constexpr std::size_t kDependencySteps = 1000;
    if (asked.insert(key).second) {
        expr::budget::spend(kDependencySteps + key.size());
    }
}

}  // namespace

TemplateRunner::TemplateRunner(
    std::shared_ptr<const model::Allocation> alloc,
    const model::Task& task,
    std::map<std::string, std::uint64_t> known
)
    : alloc_(std::move(alloc)), task_(task.name) {
    if (task.vault) {
        vault_ = std::make_unique<VaultReads>(alloc_, task_, *task.vault);
    }
    for (const model::Template& spec : task.templates) {
        Item item;
        item.spec = spec;
        items_.push_back(std::move(item));
    }
    for (Item& item : items_) {
        if (const auto at = known.find(item.spec.dest_path); at != known.end()) {
            item.before = at->second;
        }
    }
}

void TemplateRunner::ask_variables_by_templates() {
    world_.variable = [this](const std::string& path) -> expr::TemplateWorld::Maybe<Dyn> {
        NL_TRY(const VariableQuery query, variable_query(path, alloc_->namespace_));
        NL_TRY_VOID(check_region(*context_, query.region));
        Need& n = need(*context_, WatchKind::Variable, query.namespace_, query.path);
        if (!n.known || !n.found) {
            missing_.insert(fmt::format(
                "nomad.var.block({}){}", query.text(), n.error.empty() ? "" : ": " + n.error
            ));
            return std::nullopt;
        }
        return n.value;
    };
    world_.variable_exists = [this](const std::string& path) -> expr::TemplateWorld::Maybe<bool> {
        NL_TRY(const VariableQuery query, variable_query(path, alloc_->namespace_));
        NL_TRY_VOID(check_region(*context_, query.region));
        Need& n = need(*context_, WatchKind::Variable, query.namespace_, query.path);
        if (!n.known) {
            missing_.insert(fmt::format(
                "nomad.var.get({}){}", query.text(), n.error.empty() ? "" : ": " + n.error
            ));
            return std::nullopt;
        }
        return n.found;
    };
    world_.variable_list =
        [this](const std::string& prefix, bool some) -> expr::TemplateWorld::Maybe<DynList> {
        NL_TRY(const VariableQuery query, variable_query(prefix, alloc_->namespace_, true));
        NL_TRY_VOID(check_region(*context_, query.region));
        Need& n = need(*context_, WatchKind::VariableList, query.namespace_, query.path);
        if (!n.known || (some && !n.value.truth())) {
            missing_.insert(fmt::format("nomad.var.list({})", query.text()));
            return std::nullopt;
        }
        return *n.value.as_list();
    };
}

void TemplateRunner::ask_services_by_templates() {
    world_.service = [this](const std::string& name) -> expr::TemplateWorld::Maybe<DynList> {
        NL_TRY(const ServiceQuery query, service_query(name));
        NL_TRY_VOID(check_region(*context_, query.region));
        Need& n = need(*context_, WatchKind::Service, alloc_->namespace_, query.name);
        if (!n.known) {
            missing_.insert(fmt::format("nomad.service({})", name));
            return std::nullopt;
        }
        return with_tag(*n.value.as_list(), query.tag);
    };
    world_.services = [this](const std::string& region) -> expr::TemplateWorld::Maybe<DynList> {
        NL_TRY_VOID(check_region(*context_, region.substr(region.starts_with('@') ? 1 : 0)));
        Need& n = need(*context_, WatchKind::Services, alloc_->namespace_, "");
        if (!n.known) {
            missing_.insert("nomad.services");
            return std::nullopt;
        }
        return *n.value.as_list();
    };
}

void TemplateRunner::ask_consul_by_templates() {
    world_.consul = [this](std::string_view function, const expr::TemplateArguments& arguments) {
        const ConsulSource source{
            .region = context_->settings.region,
            .node = context_->node,
            .ask =
                [this](std::string_view subject, const std::string& name) {
                    const Need& n = need(*context_, WatchKind::Consul, std::string(subject), name);
                    return ConsulSource::WatchResult{n.known ? &n.raw : nullptr, n.error};
                },
            .miss = [this](std::string what) { missing_.insert(std::move(what)); },
            .last_keys = last_keys_
        };
        return call_consul_function(source, function, arguments);
    };
}

void TemplateRunner::ask_files_by_templates() {
    world_.file = [this](const std::string& path) -> expr::TemplateWorld::Maybe<std::string> {
        const std::string key = file_key(path);
        add_dependency(asked_, key);
        Need& n = needs_[key];
        if (!n.known) {
            if (!n.reading) {
                read_file(*context_, path, n);
            }
            missing_.insert(fmt::format("file({})", path));
            return std::nullopt;
        }
        if (!n.error.empty()) {
            return fail(ErrorCode::NotFound, "file: {}", n.error);
        }
        return n.raw;
    };
}

void TemplateRunner::make_functions(const RunnerSettings& settings) {
    world_.env = &task_env_;
    world_.node_env = [this](std::string_view name) {
        return node_variable(context_->node, context_->settings.region, name);
    };
    world_.denied = {settings.template_denied.begin(), settings.template_denied.end()};
    world_.entropy = [this] { return context_->rng.next(); };
    ask_variables_by_templates();
    ask_services_by_templates();
    ask_consul_by_templates();
    ask_files_by_templates();
    if (vault_) {
        ask_vault_by_templates();
    }
    functions_ = expr::template_functions(world_);
}

void TemplateRunner::begin(RunnerContext& c, const StringMap& env, bool again) {
    if (ended_ || !error_.empty()) {
        return;
    }
    task_env_ = env;
    if (begun_) {
        for (Item& item : items_) {
            // Its old variables are gone: the task cannot start again without the new ones.
            if (std::exchange(item.lost, false) && item.held) {
                Held held = std::move(*item.held);
                item.held.reset();
                put(c, item, std::move(held.content), held.check);
            }
        }
        if (again) {
            for (Item& item : items_) {
                item.dirty = item.dirty || !item.spec.once;
                item.due = c.now.instant;
                // A source that is its own destination no longer holds the template.
                const bool has_source =
                    !item.source.empty() &&
                    strings::clean_path(item.source) != strings::clean_path(item.destination);
                if (has_source && !item.spec.once && !item.reading) {
                    item.reading = true;
                    item.is_for_start = true;
                    source_reads_.emplace(
                        ask_for_file(c, item.source),
                        static_cast<std::size_t>(&item - items_.data())
                    );
                }
            }
        }
        render_due(c);
        return;
    }
    begun_ = true;
    tell_missing_ = c.now.instant + kTellMissingAfter;
    make_functions(c.settings);
    std::size_t substituted_bytes = 0;
    const Lookup lookup = [&](std::string_view name) -> std::optional<std::string> {
        if (substituted_bytes > kInterpolatedBytesMax) {
            error_ = fmt::format(
                "the variables in the paths of the templates expand to more than {} MiB",
                kInterpolatedBytesMax >> 20U
            );
            return std::nullopt;
        }
        const auto at = task_env_.find(name);
        auto value = at == task_env_.end() ? node_variable(c.node, c.settings.region, name)
                                           : std::optional(at->second);
        substituted_bytes += value ? value->size() : 0;
        return value;
    };
    const auto expand = [&](const std::string& text) {
        return interpolate(std::string_view(text), lookup, Unknown::Keep).value_or(text);
    };
    for (std::size_t i = 0; i < items_.size() && error_.empty(); ++i) {
        Item& item = items_[i];
        item.due = c.now.instant;
        item.destination = expand(item.spec.dest_path);
        if (!item.spec.embedded_tmpl.empty() || item.spec.source_path.empty()) {
            parse(c, item, item.spec.embedded_tmpl);
            continue;
        }
        item.source = expand(item.spec.source_path);
        if (c.settings.template_sandbox && !env::is_task_path(c.settings.alloc_root, item.source)) {
            // In Nomad's words: people and tests look for them.
            error_ = "template source path escapes alloc directory";
            return;
        }
        item.reading = true;
        source_reads_.emplace(ask_for_file(c, item.source), i);
    }
    render_due(c);
}

void TemplateRunner::write_again() {
    // What was held back was to replace files that are no more.
    holds_ = false;
    for (Item& item : items_) {
        item.before.reset();
        item.held.reset();
        item.rendered = false;
        item.dirty = true;
        item.due = {};
    }
}

void TemplateRunner::parse(RunnerContext& c, Item& item, const std::string& text) {
    context_ = &c;
    expr::TemplateOptions options;
    options.name = item.source.empty() ? "(dynamic)" : item.source;
    options.left = item.spec.left_delim;
    options.right = item.spec.right_delim;
    options.error_on_missing_key = item.spec.err_missing_key;
    auto parsed = expr::Template::parse(text, functions_, options);
    if (!parsed) {
        error_ = parsed.error().message;
        return;
    }
    item.parsed = std::move(*parsed);
    item.reading = false;
}

TemplateRunner::Need& TemplateRunner::need(
    RunnerContext& c, WatchKind kind, const std::string& ns, const std::string& path
) {
    const std::string key = key_of(kind, ns, path);
    add_dependency(asked_, key);
    Need& n = needs_[key];
    if (n.watch == 0) {
        protocol::WatchRequest request;
        request.kind = kind;
        request.namespace_ = ns;
        request.name = path;
        request.alloc_id = alloc_->id;
        request.task = task_;
        n.watch = c.watches.open(std::move(request));
        by_watch_.emplace(n.watch, key);
    }
    return n;
}

Ticket TemplateRunner::ask_for_file(RunnerContext& c, const std::string& path) {
    const Ticket ticket = c.tickets.issue(alloc_->id);
    c.out.files.push_back(
        {ticket,
         env::ReadTaskFile{
             .alloc = alloc_->id,
             .task = task_,
             .path = path,
             .max_bytes = kMaxTemplateFileBytes,
             .anywhere = !c.settings.template_sandbox
         }}
    );
    return ticket;
}

void TemplateRunner::read_file(RunnerContext& c, const std::string& path, Need& n) {
    const Ticket ticket = ask_for_file(c, path);
    n.path = path;
    n.reading = ticket;
    file_reads_.emplace(ticket, path);
    if (poll_files_ == Instant::max()) {
        poll_files_ = c.now.instant + kTemplateFilePoll;
    }
}

void TemplateRunner::render_due(RunnerContext& c) {
    const bool has_turn = may_execute(c);
    for (Item& item : items_) {
        if (!error_.empty()) {
            return;
        }
        if (!item.parsed || !item.dirty || item.reading || item.writing ||
            item.due > c.now.instant) {
            continue;
        }
        item.postponed = !may_execute(c);
        if (!item.postponed) {
            render(c, item);
        } else if (has_turn) {
            // The node serves the earliest deadline first, so other allocations go next.
            item.due = c.now.instant;
        }
    }
}

Result<std::string> TemplateRunner::execute(RunnerContext& c, const Item& item) {
    context_ = &c;
    rendering_ = item.destination;
    world_.now = c.now.wall;
    ++world_.run;
    asked_.clear();
    missing_.clear();
    return item.parsed->execute(expr::Dyn(), functions_, c.template_steps);
}

void TemplateRunner::render(RunnerContext& c, Item& item) {
    item.dirty = false;
    item.dirty_since.reset();
    auto out = execute(c, item);
    item.needs = asked_;
    if (!missing_.empty()) {
        // Whatever else it says: it does not know enough yet.
        if (std::exchange(item.is_for_start, false) && !stays(item)) {
            // The task must not start with the old content while the new source's values arrive.
            item.rendered = false;
            item.before.reset();
        }
        return;
    }
    if (!out && stays(item)) {
        item.is_for_start = false;
        // What no instance can have must not end all of them.
        keep_file(c, item);
        item.held.reset();
        if (item.problem != out.error().message) {
            item.problem = out.error().message;
            message_ = fmt::format(
                "cannot re-render {}; keeping the previous content: {}",
                item.destination,
                item.problem
            );
        }
        return;
    }
    if (!out) {
        error_ = out.error().message;
        return;
    }
    write(c, item, std::move(*out));
}

void TemplateRunner::write(RunnerContext& c, Item& item, std::string content) {
    const std::uint64_t check = check_of(content);
    item.problem.clear();
    if (stays(item) && (item.rendered ? item.check : item.before) != check) {
        item.is_for_start = false;
        hold(c, item, std::move(content), check);
        return;
    }
    item.held.reset();
    put(c, item, std::move(content), check);
}

bool TemplateRunner::stays(const Item& item) const {
    return holds_ && item.spec.change_mode == model::kRollout && (item.rendered || item.before);
}

void TemplateRunner::hold(RunnerContext& c, Item& item, std::string content, std::uint64_t check) {
    keep_file(c, item);
    if (item.held && item.held->check == check) {
        return;
    }
    // The time names the content, so none may come twice.
    last_held_ = std::max(c.now.wall, last_held_ + Duration{1});
    item.held = Held{std::move(content), check, last_held_};
}

/// An earlier run of the agent wrote what the task has.
void TemplateRunner::keep_file(RunnerContext& c, Item& item) {
    if (item.rendered) {
        return;
    }
    item.rendered = true;
    item.check = item.before;
    if (item.spec.envvars) {
        item.writing = true;
        kept_reads_.emplace(
            ask_for_file(c, item.destination), static_cast<std::size_t>(&item - items_.data())
        );
    }
}

WallTime TemplateRunner::held_since() const {
    WallTime newest;
    for (const Item& item : items_) {
        newest = item.held && !ended_ ? std::max(newest, item.held->since) : newest;
    }
    return newest;
}

std::vector<std::string> TemplateRunner::held_files() const {
    std::vector<std::string> out;
    for (const Item& item : items_) {
        if (item.held && !ended_) {
            out.push_back(item.spec.dest_path);
        }
    }
    return out;
}

void TemplateRunner::take_held(RunnerContext& c) {
    for (Item& item : items_) {
        if (item.held && error_.empty()) {
            Held held = std::move(*item.held);
            item.held.reset();
            put(c, item, std::move(held.content), held.check);
        }
    }
}

void TemplateRunner::put(RunnerContext& c, Item& item, std::string content, std::uint64_t check) {
    const bool is_for_start = std::exchange(item.is_for_start, false);
    const bool same = item.check == check;
    const bool same_as_before = !item.rendered && item.before == check;
    if (item.spec.envvars) {
        auto variables = parse_env_file(content);
        if (!variables) {
            error_ = fmt::format("{}: {}", item.destination, variables.error().message);
            return;
        }
        env_contents_[item.destination] = content;
        env_.reset();
    }
    if (same && item.rendered) {
        return;
    }
    const bool changed_under_task = item.rendered || (item.before && !same_as_before);
    item.check = check;
    env::WriteTaskFile work;
    work.alloc = alloc_->id;
    work.task = task_;
    work.path = item.destination;
    work.content = std::move(content);
    unsigned mode = 0644;
    const std::string& perms = item.spec.perms;
    std::from_chars(perms.data(), perms.data() + perms.size(), mode, 8);
    work.mode = mode;
    work.uid = item.spec.uid.value_or(-1);
    work.gid = item.spec.gid.value_or(-1);
    work.replace = true;
    item.writing = true;
    const Ticket ticket = c.tickets.issue(alloc_->id);
    writes_.emplace(ticket, static_cast<std::size_t>(&item - items_.data()));
    c.out.files.push_back({ticket, std::move(work)});
    if (changed_under_task) {
        if (!is_for_start) {
            note_change(c, item);
        }
    } else if (!item.before && item.spec.change_mode == "script" && item.spec.change_script &&
               item.spec.change_script->run_on_first_render) {
        first_scripts_.push_back(script_of(*item.spec.change_script));
    }
}

void TemplateRunner::note_change(RunnerContext& c, Item& item) {
    const std::string& mode = item.spec.change_mode;
    if (mode == "noop" || mode == model::kRollout) {
        return;
    }
    if (mode == "signal") {
        change_.signals.insert(
            item.spec.change_signal.empty() ? "SIGHUP" : item.spec.change_signal
        );
    } else if (mode == "script") {
        if (item.spec.change_script) {
            change_.scripts.push_back(script_of(*item.spec.change_script));
        }
    } else {
        change_.restart = true;
    }
    const std::int64_t splay = std::max<std::int64_t>(item.spec.splay.ns, 0);
    const Instant due = c.now.instant + Duration{splay > 0 ? c.rng.between(0, splay) : 0};
    change_due_ = change_due_ == Instant::max() ? due : std::max(change_due_, due);
}

const StringMap& TemplateRunner::env() const {
    if (env_) {
        return *env_;
    }
    env_.emplace();
    for (const Item& item : items_) {
        if (const auto at = env_contents_.find(item.destination); at != env_contents_.end()) {
            const auto variables = parse_env_file(at->second);
            for (const auto& [key, value] : variables ? *variables : StringMap{}) {
                env_->insert_or_assign(key, value);
            }
        }
    }
    return *env_;
}

void TemplateRunner::changed(RunnerContext& c, const std::string& key) {
    for (Item& item : items_) {
        if (!item.needs.contains(key) || (item.spec.once && item.rendered)) {
            continue;
        }
        item.dirty = true;
        item.due = c.now.instant;
        const model::WaitConfig wait = wait_of(c.settings, item.spec);
        if (item.rendered && wait.min) {
            // Quiet for `min`, at the latest after `max`.
            item.dirty_since = item.dirty_since.value_or(c.now.instant);
            item.due = c.now.instant + *wait.min;
            if (wait.max) {
                item.due = std::min(item.due, *item.dirty_since + *wait.max);
            }
        }
    }
    render_due(c);
}

void TemplateRunner::ask_vault_by_templates() {
    const auto seen = [this](
                          const std::pair<std::string, const VaultReads::Item*>& found,
                          std::string_view what,
                          const std::string& path
                      ) -> const expr::Dyn* {
        const auto& [key, item] = found;
        add_dependency(asked_, key);
        if (!item->known) {
            missing_.insert(fmt::format(
                "vault.{}({}){}", what, path, item->error.empty() ? "" : ": " + item->error
            ));
            return nullptr;
        }
        return &item->value;
    };
    using Parameters = VaultReads::Parameters;
    world_.secret = [this, seen](
                        const std::string& path, const Parameters& parameters
                    ) -> expr::TemplateWorld::Maybe<Dyn> {
        const Dyn* value = seen(
            vault_->secret(*context_, path, parameters), parameters.empty() ? "read" : "write", path
        );
        return value == nullptr ? expr::TemplateWorld::Maybe<Dyn>() : Result<Dyn>(*value);
    };
    world_.secrets = [this, seen](const std::string& path) -> expr::TemplateWorld::Maybe<DynList> {
        const Dyn* value = seen(vault_->list(*context_, path), "list", path);
        return value == nullptr ? expr::TemplateWorld::Maybe<DynList>()
                                : Result<DynList>(*value->as_list());
    };
    world_.certificate = [this, seen](
                             const std::string& path, const Parameters& parameters
                         ) -> expr::TemplateWorld::Maybe<Dyn> {
        const Dyn* value =
            seen(vault_->certificate(*context_, path, parameters, rendering_), "pki", path);
        return value == nullptr ? expr::TemplateWorld::Maybe<Dyn>() : Result<Dyn>(*value);
    };
}

void TemplateRunner::use_vault_token(RunnerContext& c, const std::string& token) {
    if (vault_ && !ended_) {
        vault_->use_token(c, token);
    }
}

void TemplateRunner::follow_vault(RunnerContext& c) {
    if (!vault_->error().empty() && !ready()) {
        error_ = vault_->error();
        return;
    }
    for (const std::string& key : vault_->take_changed()) {
        changed(c, key);
    }
    if (!ready() && tell_missing_ == Instant::max()) {
        // What is missing may have another reason by now.
        tell_missing_ = c.now.instant + kTellMissingAfter;
    }
}

bool TemplateRunner::on_vault(RunnerContext& c, const VaultDone& done) {
    if (!vault_ || ended_ || !vault_->on_vault(c, done)) {
        return false;
    }
    follow_vault(c);
    return true;
}

void TemplateRunner::on_watch(RunnerContext& c, const protocol::WatchUpdate& update) {
    const auto at = by_watch_.find(update.watch);
    if (at == by_watch_.end() || ended_) {
        return;
    }
    const std::string key = at->second;
    Need& n = needs_[key];
    n.error = update.message;
    const auto kind = static_cast<WatchKind>(key.front() - '0');
    if (update.error == 0 && kind == WatchKind::Consul) {
        n.known = true;
        n.raw = update.data;
    } else if (update.error == 0) {
        auto seen = decode_watch_value(kind, update.data);
        if (!seen) {
            n.error = seen.error().message;
            return;
        }
        n.known = true;
        n.found = seen->found;
        n.value = std::move(seen->value);
        n.error.clear();
    }
    changed(c, key);
}

bool TemplateRunner::on_files(RunnerContext& c, const env::FileDone& done) {
    if (vault_ && !ended_ && vault_->on_files(c, done)) {
        follow_vault(c);
        return true;
    }
    if (const auto at = source_reads_.find(done.ticket); at != source_reads_.end()) {
        Item& item = items_[at->second];
        source_reads_.erase(at);
        if (!done.result && !item.parsed) {
            error_ = fmt::format("template source: {}", done.result.error().message);
            return true;
        }
        // Paths that are spelled differently can name the same file.
        const bool is_own_output = done.result && item.parsed && item.check == check_of(done.data);
        if (is_own_output) {
            item.reading = false;
        } else if (done.result) {
            parse(c, item, done.data);
        } else {
            item.reading = false;
            message_ = fmt::format(
                "cannot read {} again; keeping its last content: {}",
                item.source,
                done.result.error().message
            );
        }
        render_due(c);
        return true;
    }
    if (const auto at = writes_.find(done.ticket); at != writes_.end()) {
        Item& item = items_[at->second];
        writes_.erase(at);
        item.writing = false;
        if (!done.result) {
            error_ = fmt::format(
                "template destination \"{}\": {}", item.destination, done.result.error().message
            );
            return true;
        }
        item.rendered = true;
        render_due(c);
        return true;
    }
    if (const auto at = kept_reads_.find(done.ticket); at != kept_reads_.end()) {
        Item& item = items_[at->second];
        kept_reads_.erase(at);
        item.writing = false;
        if (done.result) {
            env_contents_[item.destination] = done.data;
            env_.reset();
        } else {
            item.lost = true;
        }
        render_due(c);
        return true;
    }
    if (const auto at = file_reads_.find(done.ticket); at != file_reads_.end()) {
        const std::string key = file_key(at->second);
        file_reads_.erase(at);
        Need& n = needs_[key];
        n.reading.reset();
        const std::string error = done.result ? "" : done.result.error().message;
        if (n.known && n.raw == done.data && n.error == error) {
            return true;
        }
        n.known = true;
        n.raw = done.data;
        n.error = error;
        changed(c, key);
        return true;
    }
    return false;
}

void TemplateRunner::tick(RunnerContext& c) {
    if (!begun_ || ended_) {
        return;
    }
    if (c.now.instant >= tell_missing_ && may_execute(c)) {
        tell_missing_ = Instant::max();
        std::set<std::string> all;
        for (Item& item : items_) {
            if (item.rendered || item.writing || !item.parsed || !may_execute(c)) {
                continue;
            }
            static_cast<void>(execute(c, item));
            all.insert(missing_.begin(), missing_.end());
        }
        std::string list;
        std::size_t shown = 0;
        for (const std::string& one : all) {
            if (shown == kMissingShown) {
                list += fmt::format(", and {} more", all.size() - shown);
                break;
            }
            list += (list.empty() ? "" : ", ") + one;
            ++shown;
        }
        if (!list.empty() && told_missing_ != list) {
            told_missing_ = list;
            message_ = "Missing: " + list;
        }
    }
    if (vault_) {
        vault_->tick(c);
    }
    if (c.now.instant >= poll_files_) {
        poll_files_ = c.now.instant + kTemplateFilePoll;
        for (auto& [key, n] : needs_) {
            if (!n.path.empty() && !n.reading) {
                read_file(c, n.path, n);
            }
        }
    }
    render_due(c);
}

Instant TemplateRunner::deadline() const {
    if (!begun_ || ended_ || !error_.empty()) {
        return Instant::max();
    }
    Instant at = vault_ ? std::min(poll_files_, vault_->deadline()) : poll_files_;
    if (!is_updating()) {
        at = std::min(at, change_due_);
    }
    if (!ready()) {
        at = std::min(at, tell_missing_);
    }
    for (const Item& item : items_) {
        if (item.dirty && item.parsed && !item.reading && !item.writing) {
            at = std::min(at, item.due);
        }
    }
    return at;
}

void TemplateRunner::end(RunnerContext& c) {
    ended_ = true;
    for (const auto& [watch, key] : by_watch_) {
        c.watches.close(watch);
    }
    by_watch_.clear();
    needs_.clear();
    if (vault_) {
        vault_->end();
    }
}

bool TemplateRunner::is_updating() const {
    return std::ranges::any_of(items_, [](const Item& item) {
        return item.reading || item.writing || item.postponed;
    });
}

bool TemplateRunner::ready() const {
    return begun_ && !is_updating() && std::ranges::all_of(items_, &Item::rendered);
}

std::map<std::string, std::uint64_t> TemplateRunner::checks() const {
    std::map<std::string, std::uint64_t> out;
    for (const Item& item : items_) {
        if (item.check) {
            out[item.spec.dest_path] = *item.check;
        } else if (item.before) {
            out[item.spec.dest_path] = *item.before;
        }
    }
    return out;
}

std::optional<TemplateRunner::Change> TemplateRunner::take_change(Instant now) {
    if (change_due_ > now) {
        return std::nullopt;
    }
    // Not before the file is there.
    if (is_updating()) {
        return std::nullopt;
    }
    change_due_ = Instant::max();
    return std::exchange(change_, {});
}

}  // namespace nl::client
