#include "api/backups/check_settings.h"

#include "api/backups/backup_records.h"
#include "base/value_access.h"
#include "client/environment/task_env.h"
#include "client/templates/env_file.h"
#include "client/templates/template_values.h"
#include "expr/template/template_functions.h"
#include "server/backups/backup_databases.h"
#include "server/backups/configuration_files.h"

namespace nl::api {
namespace {

/// Each template has its own budget, and the leader must not spend many of them on one request.
constexpr std::size_t kCheckTemplatesMax = 16;

class CheckTemplates {
public:
    CheckTemplates(const server::TaskInJob& source, const Context& context)
        : source_(source), context_(context) {}

    Result<std::string> render(
        const model::Template& file, const client::TaskEnv& env, bool reads_variables
    ) {
        if (++rendered_ > kCheckTemplatesMax) {
            return fail(ErrorCode::ResourceExhausted, "the task has too many templates");
        }
        expr::TemplateWorld world;
        world.env = &env.variables();
        world.now = context_.wall;
        // The helper has no ports, and the check overrides the setting.
        world.node_env = [](std::string_view name) {
            const bool is_port = name.starts_with("NOMAD_") && name.contains("_PORT_");
            return is_port ? std::optional<std::string>("5432") : std::nullopt;
        };
        if (reads_variables) {
            world.variable = [this](const std::string& path) { return variable(path); };
            world.variable_exists = [this](const std::string& path) {
                return Result<bool>(variable(path).has_value());
            };
        }
        const expr::TemplateFunctions functions = expr::template_functions(world);
        const expr::TemplateOptions options{.left = file.left_delim, .right = file.right_delim};
        NL_TRY(const auto parsed, expr::Template::parse(file.embedded_tmpl, functions, options));
        return parsed.execute({}, functions);
    }

private:
    /// Reads only the variables that the task may read without a policy.
    Result<expr::Dyn> variable(const std::string& path) const {
        const std::string own = fmt::format(
            "nomad/jobs/{}/{}/{}", source_.job.id, source_.group.name, source_.task.name
        );
        const std::string job = "nomad/jobs/" + source_.job.id;
        protocol::VariableAnswer response{.found = true, .variable = {}};
        if (path == "nomad/jobs" || path == job || path == job + "/" + source_.group.name ||
            path == own) {
            response.variable.items = variable_items(context_, source_.job.namespace_, path);
        }
        if (response.variable.items.empty()) {
            return fail(ErrorCode::NotFound, "variable not found");
        }
        NL_TRY(
            auto decoded,
            client::decode_watch_value(protocol::WatchKind::Variable, encode(response))
        );
        return std::move(decoded.value);
    }

    const server::TaskInJob& source_;
    const Context& context_;
    std::size_t rendered_{};
};

std::vector<std::string> task_command_line(const model::Task& task, const client::TaskEnv& env) {
    std::vector<std::string> out;
    for (const char* key : {"entrypoint", "command", "args"}) {
        if (const std::string single = text_at(task.config, {key}); !single.empty()) {
            out.push_back(env.expand(single));
        }
        for (const std::string& argument : text_list_at(task.config, {key})) {
            out.push_back(env.expand(argument));
        }
    }
    return out;
}

}  // namespace

void add_check_settings(
    const state::AllocView& alloc,
    const model::Node& node,
    const Context& context,
    model::BackupPermit& permit
) {
    const model::BackupOrder& order = permit.order;
    const server::BackupVolume from{
        alloc.namespace_(), order.from_type, order.from_name, order.node_id, false, ""
    };
    const auto source = server::task_of_volume(context.state, from, order.plan.task);
    if (!source || server::declared_database(context.state, from, order.plan) != model::kPostgres) {
        return;
    }
    const model::Allocation allocation = alloc.expand();
    const client::TaskPaths paths = client::own_paths();
    const client::TaskEnv public_env(
        {allocation,
         source->job,
         source->group,
         source->task,
         node,
         context.agent->region,
         "",
         paths}
    );
    client::TaskEnv full_env = public_env;
    CheckTemplates templates(*source, context);
    for (const model::Template& file : source->task.templates) {
        if (file.envvars) {
            const std::string text = templates.render(file, full_env, true).value_or("");
            full_env.add(client::parse_env_file(text).value_or(StringMap()));
        }
    }
    for (const char* name : {"PGUSER", "POSTGRES_USER", "POSTGRES_DB"}) {
        if (const auto at = full_env.variables().find(name); at != full_env.variables().end()) {
            permit.check_variables.insert(*at);
        }
    }
    const bool runs_user_command = !order.plan.check.empty();
    const client::TaskEnv& env = runs_user_command ? public_env : full_env;
    permit.check_arguments = task_command_line(source->task, env);
    const auto files = server::configuration_files(source->task, runs_user_command);
    for (const model::Template& file : files.templates) {
        if (server::is_literal_template(file)) {
            continue;
        }
        if (auto text = templates.render(file, env, !runs_user_command)) {
            permit.check_files[file.dest_path] = std::move(*text);
        }
    }
}

}  // namespace nl::api
