// Gives the driver the command and the environment of a task that runs as its submitter. Nothing is
// interpolated, because that would change the user's text, and reveal the agent's variables.

#include "model/runs/submitter.h"

#include "base/value_access.h"
#include "client/hooks/task_hooks.h"
#include "model/runs/item_row.h"
#include "model/runs/item_template.h"
#include "model/runs/placeholders.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submit_marks.h"

#include <utility>

namespace nl::client {
namespace {

void pass_item_input(
    const std::string& input, const std::vector<std::string>& columns, TaskSpec& spec
) {
    const std::vector<std::string> values = model::split_row(input, columns.size());
    for (const model::Placeholder& one : model::kPlaceholders) {
        spec.env[std::string(one.variable)] = one.value_for(input);
        for (std::size_t column = 0; column < values.size(); ++column) {
            const model::InputMark mark{.form = &one, .column = column};
            spec.env[mark.variable()] = mark.value(input, values);
        }
    }
    // A line for the shell is in `shell`, and refers to those variables instead.
    Value::List* args = spec.config.contains("args") ? spec.config["args"].as_list() : nullptr;
    for (Value& word : args != nullptr ? std::span(*args) : std::span<Value>()) {
        if (const std::string* text = word.as_string()) {
            word = model::with_input_values(*text, input, columns);
        }
    }
}

/// Replaces the placeholders in the names of files, and turns `variables` into the task's own.
void expand_item_templates(const model::ItemFacts& facts, TaskSpec& spec) {
    for (const char* option : {"stdin_file", "stdout_file", "stderr_file"}) {
        if (const auto found = spec.config.find(option); found != spec.config.end()) {
            found->second = model::expand_template(text_at(spec.config, {option}), facts);
        }
    }
    const auto found = spec.config.find("variables");
    if (found == spec.config.end() || found->second.as_map() == nullptr) {
        return;
    }
    for (const auto& [name, text] : *found->second.as_map()) {
        const std::string* value_template = text.as_string();
        std::string value =
            value_template != nullptr ? model::expand_template(*value_template, facts) : "";
        if (!value.empty()) {
            spec.env[name] = std::move(value);
        }
    }
    spec.config.erase(found);
}

/// Bounds the memory of a sequence whose command is long.
constexpr std::size_t kSequenceBytesMax = 4U << 20;

std::size_t text_bytes(const TaskSpec& spec) {
    std::size_t out = 0;
    for (const auto& [name, value] : spec.env) {
        out += name.size() + value.size();
    }
    for (const std::string& word : text_list_at(spec.config, {"args"})) {
        out += word.size();
    }
    return out;
}

/// Adds what differs among an allocation's items. `position` counts from its own item.
void add_item(
    const TaskHookContext& c,
    std::uint32_t position,
    const model::FollowingItem& item,
    TaskSpec& spec
) {
    model::ItemFacts facts{
        .node = c.node.name,
        .job_number = static_cast<std::uint64_t>(model::submission_number(*c.alloc.job)),
        .item_number = static_cast<std::uint64_t>(model::item_number(c.alloc)),
        .restarts = static_cast<std::uint64_t>(item.restarts) + c.earlier_attempts
    };
    if (c.alloc.sequence) {
        const std::uint32_t index = c.alloc.sequence->first + position;
        facts.item_number = static_cast<std::uint64_t>(model::item_number(*c.alloc.job, index));
        spec.env["NOMAD_ALLOC_INDEX"] = std::to_string(index);
        // Scripts name their files after it.
        spec.env["NOMAD_ALLOC_ID"] = model::item_id({c.alloc.id, position}).str();
    }
    const std::vector<std::string> columns = text_list_at(c.task.config, {model::kColumnsOption});
    if (const std::string* input = item.input.as_string()) {
        pass_item_input(*input, columns, spec);
        facts.columns = columns.size();
        facts.input = *input;
    }
    expand_item_templates(facts, spec);
    spec.config["is_retry"] = c.tried_before || !c.alloc.previous_allocation.is_nil() ||
                              item.restarts > 0 || c.alloc.job->version > 0;
}

/// Returns the options and variables of the items that follow the first.
Value::List following_items(const TaskHookContext& c) {
    Value::List out;
    std::size_t bytes = 0;
    for (const model::FollowingItem& item : c.alloc.sequence->following) {
        // The launcher can replace a variable, but not remove one that only a retry has.
        if (bytes > kSequenceBytesMax || (item.restarts > 0) != (c.alloc.item_restarts > 0)) {
            break;
        }
        TaskSpec spec;
        for (const char* option :
             {"args", "stdin_file", "stdout_file", "stderr_file", "variables"}) {
            if (const auto found = c.task.config.find(option); found != c.task.config.end()) {
                spec.config.insert(*found);
            }
        }
        add_item(c, static_cast<std::uint32_t>(out.size() + 1), item, spec);
        bytes += text_bytes(spec);
        spec.config.erase("is_retry");
        spec.config["variables"] = ValueMap(spec.env.begin(), spec.env.end());
        out.emplace_back(std::move(spec.config));
    }
    return out;
}

class SubmitterHook final : public TaskHook {
public:
    explicit SubmitterHook(const HookInputs& in) : task_(&in.control) {}

    std::string_view name() const override { return "submitter"; }

    HookResult prestart(TaskHookContext& c) override {
        if (c.alloc.sequence && c.earlier_attempts > 0) {
            // The allocation returns to the queue instead (client/alloc/alloc_sequence.cc).
            c.wait = true;
            return {};
        }
        // A later version comes from a user who has resumed the job.
        const bool has_run =
            c.earlier_attempts > 0 || (c.alloc.item_restarts > 0 && c.alloc.job->version == 0);
        if (has_run && flag_at(c.task.config, {"runs_once"})) {
            return std::unexpected(HookError{
                HookFailure::Validation,
                "the command was interrupted, and its submitter has forbidden another start"
            });
        }
        RecentEnvironments* const recent = c.runner.environments;
        if (recent != nullptr && environment_) {
            recent->add(*c.alloc.job, *environment_, c.runner.now.instant);
        } else if (const std::string* known = recent != nullptr
                                                  ? recent->find(*c.alloc.job, c.runner.now.instant)
                                                  : nullptr) {
            stop(c.runner);
            environment_ = *known;
        }
        if (!environment_) {
            stop(c.runner);
            watch_ = c.runner.watches.open(
                {.kind = protocol::WatchKind::Variable,
                 .namespace_ = c.alloc.namespace_,
                 .name = model::environment_path(c.alloc.job_id),
                 .alloc_id = c.alloc.id,
                 .task = c.task.name}
            );
            c.wait = true;
            return {};
        }
        c.spec.config = c.task.config;
        c.spec.config[model::kEnvironmentItem] = *std::exchange(environment_, std::nullopt);
        for (const char* name :
             {"NOMAD_JOB_ID",
              "NOMAD_ALLOC_ID",
              "NOMAD_ALLOC_INDEX",
              "NOMAD_CPU_CORES",
              "NOMAD_MEMORY_LIMIT"}) {
            if (const auto found = c.env.variables().find(name); found != c.env.variables().end()) {
                c.spec.env.insert(*found);
            }
        }
        if (c.task.resources && c.task.resources->memory_max_mb > 0) {
            c.spec.env["NOMAD_MEMORY_LIMIT"] = std::to_string(c.task.resources->memory_max_mb);
        }
        c.spec.config.erase(model::kColumnsOption);
        add_item(c, 0, {c.alloc.run_item, c.alloc.item_restarts}, c.spec);
        c.spec.config["has_sequence"] = static_cast<bool>(c.alloc.sequence);
        c.spec.config["following"] = c.alloc.sequence ? following_items(c) : Value::List();
        c.spec.config["time_limit_ms"] = c.group.max_run_duration.value_or(Duration{}).ms();
        c.spec.config["fails_on_background"] =
            c.alloc.job->meta.contains(model::kBackgroundFailsMeta);
        return {};
    }

    bool on_watch(RunnerContext& c, const protocol::WatchUpdate& update) override {
        if (watch_ == 0 || update.watch != watch_) {
            return false;
        }
        stop(c);
        if (!task_->awaits(*this)) {
            return true;
        }
        auto response = decode<protocol::VariableAnswer>(update.data);
        if (update.error != 0 || !response || !response->found) {
            task_->fail_setup(
                c,
                fmt::format(
                    "node {} cannot read the job's environment: {}",
                    c.node.name,
                    update.error != 0 ? update.message : "submit it again with `job submit -here`"
                )
            );
            return true;
        }
        environment_ = std::move(response->variable.items[model::kEnvironmentItem]);
        task_->resume_setup(c);
        return true;
    }

    void stop(RunnerContext& c) override { c.watches.close(std::exchange(watch_, 0)); }

private:
    TaskControl* task_;
    std::uint64_t watch_{};
    /// No start reuses it, so that the servers check their trust in this node.
    std::optional<std::string> environment_;
};

}  // namespace

std::unique_ptr<TaskHook> make_submitter_hook(const HookInputs& inputs) {
    return std::make_unique<SubmitterHook>(inputs);
}

}  // namespace nl::client
