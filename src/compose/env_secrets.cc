#include "compose/env_secrets.h"

#include "base/letters.h"
#include "base/strings.h"
#include "compose/draft.h"

#include <algorithm>
#include <array>

namespace nl::compose {
namespace {

constexpr std::size_t kVariableItemsBytesMax = 64 << 10;
/// Shorter values occur in commands by coincidence.
constexpr std::size_t kArgumentSecretBytesMin = 4;
/// The number of copied secrets that are named for one service.
constexpr std::size_t kSecretNotesMax = 20;

std::string as_item_name(std::string name) {
    std::ranges::replace_if(
        name,
        [](char c) {
            return !((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'));
        },
        '_'
    );
    return name.empty() || name.front() <= '9' ? "_" + name : name;
}

/// Returns the variables from which a value was built, directly or indirectly. `environment` has
/// the variables that only the service's env files define.
std::map<std::string, std::string> sources_of_value(
    const Draft& draft, const EnvPairs& environment, const EnvPairs::value_type& assignment
) {
    std::map<std::string, std::string> out;
    // Each variable is visited once, so the number of variables bounds the loop.
    for (EnvPairs open{assignment}; !open.empty();) {
        const std::string key = open.back().first + "=" + open.back().second;
        open.pop_back();
        for (const Derivations* known : {&draft.project.derivations, &draft.derivations}) {
            const auto used = known->find(key);
            if (used == known->end()) {
                continue;
            }
            for (const std::string& name : used->second) {
                const auto own = std::ranges::find(environment, name, &EnvPairs::value_type::first);
                const std::string value = draft.project.variables(name).value_or(
                    own == environment.end() ? "" : own->second
                );
                if (out.emplace(name, value).second) {
                    open.emplace_back(name, value);
                }
            }
        }
    }
    return out;
}

/// Records a value, and returns its item. Services may have different values under one name.
Result<std::string> add_env_item(
    Draft& draft, const Node& service, const std::string& name, const std::string& value
) {
    std::string item = as_item_name(name);
    while (true) {
        const auto known = std::ranges::find(draft.secrets, item, &Secret::item);
        if (known == draft.secrets.end()) {
            break;
        }
        if (known->value == value) {
            return item;
        }
        item = as_item_name(service.name + "_" + item);
    }
    draft.secrets.push_back({item, "", value, true});
    std::size_t bytes = 0;
    for (const Secret& secret : draft.secrets) {
        bytes += secret.item.size() + (secret.value ? secret.value->size() : 0);
    }
    if (bytes > kVariableItemsBytesMax) {
        return draft.input_error(
            service,
            "{}: the environment does not fit into the job's variable of {} bytes; move large "
            "values such as {} to files",
            service.name,
            kVariableItemsBytesMax,
            name
        );
    }
    return item;
}

/// A template that exports the items that `var set` has added since the import.
constexpr const char* kAddedItemsTemplate =
    R"({{ if ._imported }}{{ $imported := ._imported.Value }}{{ range $name, $value := . -}}
{{ if not (sprig_contains (printf " %s=" $name) $imported) }}{{ $name }}={{ $value | toJSON }}
{{ end }}{{ end }}{{ end }})";

/// Returns the environment variable through which a value reaches a command. A name such as PORT or
/// HOME would also change the program's own environment.
std::string argument_variable(const std::string& name, const std::string& value) {
    return looks_secret(name, value) ? name : "COMPOSE_ARGUMENT_" + name;
}

/// Returns true if the service's command or entry point has got the value from a variable.
bool is_interpolated_argument(const Node& service, const std::string& value) {
    const auto has_value = [&](const Node& word) {
        return word.uses_variable && word.text.contains(value);
    };
    return std::ranges::any_of(std::array{"command", "entrypoint"}, [&](const char* key) {
        const Node* words = service.find(key);
        return words != nullptr &&
               (has_value(*words) || std::ranges::any_of(words->items, has_value));
    });
}

enum class ItemUse : unsigned char { Environment, Arguments };

Result<void> add_env_template(
    Draft& draft, const Node& service, const EnvPairs& pairs, ItemUse use, HclBody& task
) {
    if (pairs.empty()) {
        return {};
    }
    std::string data =
        fmt::format("{{{{ with nomadVar \"nomad/jobs/{}\" }}}}\n", draft.project.name);
    // `var unset` removes a variable from the environment, but a command needs its argument.
    const bool is_required = use == ItemUse::Arguments;
    for (const auto& [name, value] : pairs) {
        NL_TRY(const std::string item, add_env_item(draft, service, name, value));
        std::ranges::find(draft.secrets, item, &Secret::item)
            ->sources.merge(sources_of_value(draft, pairs, {name, value}));
        data +=
            is_required
                ? fmt::format(
                      "{}={{{{ .{}.Value | toJSON }}}}\n", argument_variable(name, value), item
                  )
                : fmt::format(
                      "{{{{ with .{} }}}}{}={{{{ .Value | toJSON }}}}{{{{ end }}}}\n", item, name
                  );
    }
    if (!is_required && service.find("env_file") != nullptr) {
        data += kAddedItemsTemplate;
    }
    HclBody& block = task.block("template");
    block.set_text("destination", is_required ? "secrets/arguments.env" : "secrets/compose.env");
    block.set("env", "true");
    if (is_required) {
        block.set("error_on_missing_key", "true");
    }
    set_change_mode(draft, service, block);
    block.set("data", hcl_raw_text(data + "{{ end }}\n"));
    return {};
}

/// Recognizes the environment values of a service that are not written in the compose file.
class ExternalValues {
public:
    ExternalValues(const Draft& draft, const Node& service) : project_(draft.project) {
        if (const Node* own = service.find("environment")) {
            for (const Node& one : own->items) {
                written_.emplace(
                    std::pair<std::string_view, std::string_view>(one.name, one.text),
                    one.uses_variable
                );
            }
        }
    }

    bool contains(const std::string& name, const std::string& value) const {
        const auto written = written_.find({name, value});
        return written == written_.end() ||
               (written->second && (project_.interpolated_texts.contains(value) ||
                                    project_.interpolated_texts.contains(name + "=" + value)));
    }

private:
    const Project& project_;
    /// Says for each name and value in `environment` whether it uses a variable.
    std::map<std::pair<std::string_view, std::string_view>, bool> written_;
};

void note_copied_secret(Draft& draft, const Node& service, const std::string& name) {
    draft.note(
        service,
        "{}: the job file contains the value of {}, which may be a secret; move it to the job's "
        "variable before you commit the file{}",
        service.name,
        name,
        draft.builds ? "" : ", or let `nomad-lite deploy` do that"
    );
}

}  // namespace

void set_change_mode(const Draft& draft, const Node& service, HclBody& block) {
    if (draft.deployment != nullptr && !draft.finite_services.contains(&service)) {
        block.set_text("change_mode", "rollout");
    }
}

bool looks_secret(std::string_view name, std::string_view value) {
    const std::string upper = upper_case(name);
    const auto parts = {"PASS", "_PW", "SECRET", "TOKEN", "KEY", "CREDENTIAL", "SALT", "DSN"};
    return strings::glob_matches("*://*:*@*", value) ||
           (!upper.ends_with("_FILE") && !upper.ends_with("_PATH") &&
            std::ranges::any_of(parts, [&](const char* part) { return upper.contains(part); }));
}

Result<EnvPairs> move_env_to_variable(
    Draft& draft, const Node& service, EnvPairs pairs, HclBody& task
) {
    const ExternalValues external(draft, service);
    if (!draft.builds) {
        std::size_t noted = 0;
        for (const auto& [name, value] : pairs) {
            if (noted < kSecretNotesMax && !value.empty() && looks_secret(name, value) &&
                external.contains(name, value)) {
                note_copied_secret(draft, service, name);
                ++noted;
            }
        }
        return pairs;
    }
    EnvPairs moved;
    EnvPairs plain;
    for (auto& pair : pairs) {
        const std::string& name = pair.first;
        const std::string& value = pair.second;
        bool moves =
            !value.empty() && (looks_secret(name, value) || external.contains(name, value));
        if (moves && as_item_name(name) != strings::replace_all(name, ".", "_")) {
            draft.note(
                service,
                "{}: the value of {} is in the job file, because a template cannot set that name; "
                "do not commit the file if the value is a secret",
                service.name,
                name
            );
            moves = false;
        }
        (moves ? moved : plain).push_back(std::move(pair));
    }
    NL_TRY_VOID(add_env_template(draft, service, moved, ItemUse::Environment, task));
    return plain;
}

Result<void> move_arguments_to_variable(Draft& draft, const Node& service, HclBody& task) {
    EnvPairs moved;
    std::size_t noted = 0;
    // One value may be a part of another, and also of a variable's name. So the longest goes first,
    // and each leaves a mark that no value contains.
    EnvPairs candidates(draft.project.substitutions.begin(), draft.project.substitutions.end());
    std::ranges::stable_sort(candidates, std::greater(), [](const auto& one) {
        return one.second.size();
    });
    std::map<std::string, std::string> references;
    for (const auto& [name, value] : candidates) {
        const bool is_secret = looks_secret(name, value);
        const bool moves = is_secret || (draft.builds && is_interpolated_argument(service, value) &&
                                         !draft.deployment->registered_arguments.contains(value));
        if (value.size() < kArgumentSecretBytesMin || !moves) {
            continue;
        }
        const std::string literal = hcl_text(value);
        const std::string escaped = literal.substr(1, literal.size() - 2);
        const std::string mark = "\1" + std::string(moved.size(), '\2') + "\3";
        if (draft.builds && task.replace_in_lists({"args", "entrypoint"}, escaped, mark)) {
            moved.emplace_back(name, value);
            references[mark] = "$${" + argument_variable(name, value) + "}";
        }
        if (is_secret && noted < kSecretNotesMax && task.str().contains(escaped)) {
            note_copied_secret(draft, service, name);
            ++noted;
        }
    }
    // Nodes expand the task's environment variables in these attributes.
    for (const auto& [mark, reference] : references) {
        task.replace_in_lists({"args", "entrypoint"}, mark, reference);
    }
    std::ranges::sort(moved);
    return add_env_template(draft, service, moved, ItemUse::Arguments, task);
}

}  // namespace nl::compose
