#include "release/job_outline.h"

#include "base/strings.h"
#include "base/value_access.h"
#include "expr/capture_adapter.h"
#include "expr/template/template_references.h"
#include "hcl/syntax/parser.h"

#include <optional>
#include <vector>

namespace nl::release {
namespace {

constexpr std::string_view kValueField = ".Value";

std::optional<std::string> literal_text(const hcl::Expr& expression) {
    const bool is_literal =
        expression.kind == hcl::ExprKind::Literal ||
        (expression.kind == hcl::ExprKind::Template && expression.operands.empty());
    const hcl::Value& value = expression.value;
    return is_literal && value.is_usable() && value.kind() == hcl::Kind::String
               ? std::optional(value.as_string())
               : std::nullopt;
}

bool is_literal_one(const hcl::Expr& expression) {
    const hcl::Value& value = expression.value;
    return expression.kind == hcl::ExprKind::Literal && value.is_usable() &&
           value.kind() == hcl::Kind::Number && value.as_number().as_int() == 1;
}

void add_embedded_paths(const hcl::Expr* root, JobFileOutline& out) {
    for (std::vector<const hcl::Expr*> open{root}; !open.empty();) {
        const hcl::Expr* expression = open.back();
        open.pop_back();
        if (expression == nullptr) {
            continue;
        }
        const auto& operands = expression->operands;
        const bool reads_files = expression->kind == hcl::ExprKind::Call &&
                                 (expression->name == "file" || expression->name == "fileset");
        if (reads_files && !operands.empty() && operands.front() != nullptr) {
            if (auto path = literal_text(*operands.front())) {
                out.embedded_paths.insert(std::move(*path));
            }
        }
        for (const hcl::ExprPtr& operand : operands) {
            open.push_back(operand.get());
        }
    }
}

/// `meta` is a block or an object.
void add_meta_keys(const hcl::Body& job, JobFileOutline& out) {
    for (const hcl::Block& block : job.blocks) {
        if (block.type != "meta" || block.body == nullptr) {
            continue;
        }
        for (const hcl::Attribute& attribute : block.body->attributes) {
            out.meta_keys.insert(attribute.name);
        }
    }
    for (const hcl::Attribute& attribute : job.attributes) {
        if (attribute.name != "meta" || attribute.value == nullptr) {
            continue;
        }
        for (const hcl::ObjectItem& item : attribute.value->items) {
            if (item.key != nullptr) {
                out.meta_keys.insert(literal_text(*item.key).value_or(item.key->name));
            }
        }
    }
}

void add_counted_groups(const hcl::Body& job, JobFileOutline& out) {
    for (const hcl::Block& group : job.blocks) {
        if (group.type != "group" || group.labels.empty() || group.body == nullptr) {
            continue;
        }
        for (const hcl::Attribute& attribute : group.body->attributes) {
            if (attribute.name == "count" && attribute.value != nullptr &&
                !is_literal_one(*attribute.value)) {
                out.counted_groups.insert(group.labels.front());
            }
        }
    }
}

void add_variable_use(const Value& task, VariableUse& out) {
    for (const Value& file : list_at(task, {"Templates"})) {
        const auto found = expr::template_references(
            text_at(file, {"EmbeddedTmpl"}),
            text_at(file, {"LeftDelim"}),
            text_at(file, {"RightDelim"})
        );
        if (!found) {
            continue;
        }
        for (const std::string& field : found->fields) {
            const bool is_value = ("." + field).ends_with(kValueField);
            out.quotes_values =
                out.quotes_values || (is_value && found->identifiers.contains("toJSON"));
            const std::string item = field.substr(0, field.find('.'));
            if (field == item || field.substr(item.size()) == kValueField) {
                out.items.insert(item);
            }
        }
        out.reads_optional_variable =
            out.reads_optional_variable ||
            (flag_at(file, {"Envvars"}) && found->identifiers.contains("nomadVarExists"));
    }
}

}  // namespace

JobFileOutline outline_job_file(std::string_view text) {
    hcl::SourceNames names;
    hcl::Diagnostics diagnostics;
    const hcl::Body document = hcl::parse_document(text, names.add("job"), names, diagnostics);
    JobFileOutline out;
    for (const hcl::Block& block : document.blocks) {
        if (block.type == "variable" && !block.labels.empty()) {
            out.variables.insert(block.labels.front());
        } else if (block.type == "job" && block.body != nullptr) {
            add_meta_keys(*block.body, out);
            add_counted_groups(*block.body, out);
        }
    }
    for (std::vector<const hcl::Body*> open{&document}; !open.empty();) {
        const hcl::Body* body = open.back();
        open.pop_back();
        for (const hcl::Attribute& attribute : body->attributes) {
            add_embedded_paths(attribute.value.get(), out);
        }
        for (const hcl::Block& block : body->blocks) {
            if (block.body != nullptr) {
                open.push_back(block.body.get());
            }
        }
    }
    return out;
}

EnvironmentUse environment_of_task(const Value& task) {
    EnvironmentUse out;
    if (const Value::Map* literals = value_or_null_at(task, {"Env"}).as_map()) {
        for (const auto& entry : *literals) {
            out.literals[entry.first] = text_at(*literals, {entry.first});
        }
    }
    for (const Value& file : list_at(task, {"Templates"})) {
        const std::string text = flag_at(file, {"Envvars"}) ? text_at(file, {"EmbeddedTmpl"}) : "";
        StringMap& to =
            text_at(file, {"DestPath"}) == kOverridesFile ? out.overrides : out.templated;
        out.gets_added_items |= expr::contains_match(text, R"(\}\}=["']?\{\{)");
        for (const std::string_view line : strings::split(text, "\n")) {
            const std::string name = expr::first_capture(line, R"((?:^|\}\})\s*([\w.]+)\s*=)");
            if (!name.empty()) {
                to[name] = expr::first_capture(line, R"(^\{\{ with \.(\w+) \}\})");
            }
        }
    }
    return out;
}

VariableUse variable_use_of_task(const Value& task) {
    VariableUse out;
    add_variable_use(task, out);
    return out;
}

VariableUse variable_use_of_job(const Value& job) {
    VariableUse out;
    for (const Value& group : list_at(job, {"TaskGroups"})) {
        for (const Value& task : list_at(group, {"Tasks"})) {
            add_variable_use(task, out);
        }
    }
    return out;
}

}  // namespace nl::release
