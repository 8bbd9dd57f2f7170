#include "cli/context.h"
#include "cli/text_file.h"
#include "hcl/body.h"

#include <algorithm>

namespace nl::cli {

namespace {

ArgumentRule one_namespace() {
    return {.least = 1, .most = 1, .words = "one argument: <namespace>"};
}

std::string yes_list(Doc list) {
    return join(texts(list.list()), ",");
}

int run_namespace_list(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->get_newest_first(api_path({"namespaces"}));
    if (!answer) {
        return context.fail("Error retrieving namespaces: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "[]Namespace");
    }
    std::vector<Row> rows;
    for (const Value& item : Doc(*answer).list()) {
        rows.push_back({Doc(item)["Name"].text(), Doc(item)["Description"].text()});
    }
    std::ranges::sort(rows);
    rows.insert(rows.begin(), Row{"Name", "Description"});
    context.ui().line(table(rows));
    return 0;
}

void show_pools_like(const Context& context, const char* title, Doc config) {
    if (config.is_null()) {
        return;
    }
    context.ui().section(title);
    Pairs pairs{{"Default", config["Default"].text()}};
    for (const char* list : {"Allowed", "Denied"}) {
        if (const Value::List& names = config[list].list(); !names.empty()) {
            pairs.emplace_back(list, join(texts(names), ", "));
        }
    }
    context.ui().line(key_values(pairs));
}

/// The namespace of that name or of the only name that begins so; nothing after having said why.
std::optional<Value> find_namespace(Context& context, Api& api) {
    const std::string typed = context.argument(0);
    const auto answer = api.get(api_path({"namespaces"}), {{"prefix", typed}});
    if (!answer) {
        context.fail("Error retrieving namespaces: {}", answer.error().message);
        return std::nullopt;
    }
    const Value::List& found = Doc(*answer).list();
    std::vector<Row> rows{{"Name", "Description"}};
    for (const Value& item : found) {
        if (Doc(item)["Name"].text() == typed || found.size() == 1) {
            return item;
        }
        rows.push_back({Doc(item)["Name"].text(), Doc(item)["Description"].text()});
    }
    if (found.empty()) {
        context.fail("Error retrieving namespaces: Namespace \"{}\" matched no namespaces", typed);
    } else {
        context.fail("Prefix matched multiple namespaces\n\n{}", table(rows));
    }
    return std::nullopt;
}

int run_namespace_status(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = find_namespace(context, *api);
    if (!answer) {
        return 1;
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "Namespace");
    }
    const Doc found(*answer);
    const Doc able = found["Capabilities"];
    context.ui().line(key_values({
        {"Name", found["Name"].text()},
        {"Description", found["Description"].text()},
        {"Quota", found["Quota"].text()},
        {"Enabled Drivers",
         able["EnabledTaskDrivers"].list().empty() ? "*" : yes_list(able["EnabledTaskDrivers"])},
        {"Disabled Drivers", yes_list(able["DisabledTaskDrivers"])},
        {"Enabled Network Modes",
         able["EnabledNetworkModes"].list().empty() ? "*" : yes_list(able["EnabledNetworkModes"])},
        {"Disabled Network Modes", yes_list(able["DisabledNetworkModes"])},
    }));
    if (const Value::Map& meta = found["Meta"].map(); !meta.empty()) {
        Pairs pairs;
        for (const auto& [key, value] : meta) {
            pairs.emplace_back(key, Doc(value).text());
        }
        context.ui().section("Metadata");
        context.ui().line(key_values(pairs));
    }
    show_pools_like(context, "Node Pool Configuration", found["NodePoolConfiguration"]);
    show_pools_like(context, "Vault Configuration", found["VaultConfiguration"]);
    show_pools_like(context, "Consul Configuration", found["ConsulConfiguration"]);
    return 0;
}

int run_namespace_inspect(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto found = find_namespace(context, *api);
    if (!found) {
        return 1;
    }
    return context.print_object(*found, "Namespace");
}

using Keys = std::initializer_list<std::pair<std::string_view, std::string_view>>;

/// One body of a specification as the API names its fields; those whose name is not known are
/// left out and named in `wrong`.
Value::Map spec_fields(const Value::Map& given, Keys keys, std::string& wrong) {
    Value::Map out;
    for (const auto& [name, value] : given) {
        const auto key = std::ranges::find(keys, name, &Keys::value_type::first);
        if (key == keys.end()) {
            wrong = fmt::format("unexpected key {}", name);
            continue;
        }
        out.insert_or_assign(std::string(key->second), value);
    }
    return out;
}

/// name, description, quota, meta, and the blocks of what the namespace's jobs may use.
Result<Value::Map> parse_namespace_spec(const std::string& text) {
    hcl::SourceNames names;
    hcl::Diagnostics found;
    std::size_t steps = 0;
    std::size_t made = 0;
    const hcl::EvalContext context{.steps = &steps};
    const auto document =
        hcl::read_document(text, names.add("input"), names, found, hcl::Language::Hcl1);
    const auto plain = [&](const hcl::BodyContent& content) {
        Value::Map out;
        for (const hcl::BodyAttribute& attribute : content.attributes) {
            out.insert_or_assign(attribute.name, hcl::to_plain(attribute.evaluate(context, found)));
        }
        return out;
    };
    Value::Map given;
    if (!found.has_errors()) {
        const hcl::BodyContent top = document->view().read({}, context, found, made);
        given = plain(top);
        for (const hcl::BodyBlock& block : top.blocks) {
            given.insert_or_assign(
                block.type, Value(plain(block.body.read({}, context, found, made)))
            );
        }
    }
    if (found.has_errors()) {
        return fail(ErrorCode::InvalidArgument, "{}", hcl::first_error(found, names));
    }
    std::string wrong;
    Value::Map out = spec_fields(
        given,
        {{"name", "Name"},
         {"description", "Description"},
         {"quota", "Quota"},
         {"meta", "Meta"},
         {"capabilities", "Capabilities"},
         {"node_pool_config", "NodePoolConfiguration"},
         {"vault", "VaultConfiguration"},
         {"consul", "ConsulConfiguration"},
         {"required_extra_claims", "RequiredExtraClaims"},
         {"optional_extra_claims", "OptionalExtraClaims"}},
        wrong
    );
    for (const char* texts : {"Meta", "RequiredExtraClaims", "OptionalExtraClaims"}) {
        if (const auto at = out.find(texts); at != out.end()) {
            at->second = with_texts(std::move(at->second));
        }
    }
    for (const char* block :
         {"Capabilities", "NodePoolConfiguration", "VaultConfiguration", "ConsulConfiguration"}) {
        const auto at = out.find(block);
        if (at == out.end()) {
            continue;
        }
        if (at->second.as_map() == nullptr) {
            return fail(ErrorCode::InvalidArgument, "{} must be a block", block);
        }
        at->second = Value(spec_fields(
            *at->second.as_map(),
            {{"enabled_task_drivers", "EnabledTaskDrivers"},
             {"disabled_task_drivers", "DisabledTaskDrivers"},
             {"enabled_network_modes", "EnabledNetworkModes"},
             {"disabled_network_modes", "DisabledNetworkModes"},
             {"default", "Default"},
             {"allowed", "Allowed"},
             {"denied", "Denied"}},
            wrong
        ));
    }
    if (!wrong.empty()) {
        return fail(ErrorCode::InvalidArgument, "{}", wrong);
    }
    return out;
}

Result<Value::Map> parse_namespace_json(const std::string& text) {
    NL_TRY(Value value, parse_json(text));
    if (value.as_map() == nullptr) {
        return fail(ErrorCode::InvalidArgument, "a namespace in JSON is an object");
    }
    return std::move(*value.as_map());
}

int run_namespace_apply(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const std::string name = context.argument(0);
    // An existing namespace keeps what is not given.
    Value::Map body;
    const bool from_file = context.on("json") || name == "-" || context.env().file_exists(name);
    if (from_file) {
        const auto text = read_text(context, name);
        if (!text) {
            return context.fail("Error reading namespace: {}", text.error().message);
        }
        const std::size_t first = text->find_first_not_of(" \t\r\n");
        const bool json =
            context.on("json") || (first != std::string::npos && (*text)[first] == '{');
        auto parsed = json ? parse_namespace_json(*text) : parse_namespace_spec(*text);
        if (!parsed) {
            return context.fail(
                "Error parsing namespace specification: {}", parsed.error().message
            );
        }
        body = std::move(*parsed);
    } else {
        const auto present = api->get(api_path({"namespace", name}));
        if (present && present->as_map() != nullptr) {
            body = *present->as_map();
        } else if (!present && present.error().code != ErrorCode::NotFound) {
            return context.fail("Error looking up namespace: {}", present.error().message);
        }
        body.insert_or_assign("Name", name);
        if (context.flags().given("description")) {
            body.insert_or_assign("Description", context.text("description"));
        }
        if (context.flags().given("quota")) {
            body.insert_or_assign("Quota", context.text("quota"));
        }
    }
    const Value sent(std::move(body));
    const std::string applied = Doc(sent)["Name"].text();
    const auto answer = api->put(api_path({"namespace"}), {}, sent);
    if (!answer) {
        return context.fail("Error applying namespace: {}", answer.error().message);
    }
    context.line("Successfully applied namespace \"{}\"!", applied);
    return 0;
}

int run_namespace_delete(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const std::string name = context.argument(0);
    const auto answer = api->remove(api_path({"namespace", name}));
    if (!answer) {
        return context.fail("Error deleting namespace: {}", answer.error().message);
    }
    context.line("Successfully deleted namespace \"{}\"!", name);
    return 0;
}

}  // namespace

Command namespace_list_command() {
    return {
        .path = "namespace list",
        .usage = "[options]",
        .synopsis = "List namespaces",
        .help =
            "Lists the namespaces."
            "\n\nExample:\n\n  $ nomad-lite namespace list",
        .flags = object_flags(),
        .arguments = {},
        .run = run_namespace_list,
    };
}

Command namespace_status_command() {
    return {
        .path = "namespace status",
        .usage = "[options] <namespace>",
        .synopsis = "Show a namespace",
        .help =
            "Shows a namespace and what it allows."
            "\n\nExample:\n\n  $ nomad-lite namespace status dev",
        .flags = object_flags(),
        .arguments = one_namespace(),
        .run = run_namespace_status,
    };
}

Command namespace_inspect_command() {
    return {
        .path = "namespace inspect",
        .usage = "[options] <namespace>",
        .synopsis = "Print a namespace as JSON",
        .help =
            "Prints a namespace as JSON."
            "\n\nExample:\n\n  $ nomad-lite namespace inspect dev",
        .flags = {{.name = "t", .kind = FlagKind::Text, .help = "Print it through a Go template."}},
        .arguments = one_namespace(),
        .run = run_namespace_inspect,
    };
}

Command namespace_apply_command() {
    return {
        .path = "namespace apply",
        .usage = "[options] <namespace>",
        .synopsis = "Make or change a namespace",
        .help =
            "Makes a namespace of that name or changes it. The argument may also be a file with "
            "its "
            "specification,\n"
            "in HCL or JSON, or - for standard input.\n\n"
            "Examples:\n\n  $ nomad-lite namespace apply -description 'try things' dev\n"
            "  $ nomad-lite namespace apply dev.hcl",
        .flags =
            {
                {.name = "description", .kind = FlagKind::Text, .help = "What it is for."},
                {.name = "quota", .kind = FlagKind::Text, .help = "The quota it is under."},
                {.name = "json", .kind = FlagKind::Bool, .help = "The file is read as JSON."},
            },
        .arguments = one_namespace(),
        .run = run_namespace_apply,
    };
}

Command namespace_delete_command() {
    return {
        .path = "namespace delete",
        .usage = "[options] <namespace>",
        .synopsis = "Delete an empty namespace",
        .help =
            "Deletes a namespace without running jobs."
            "\n\nExample:\n\n  $ nomad-lite namespace delete dev",
        .flags = {},
        .arguments = one_namespace(),
        .run = run_namespace_delete,
    };
}

}  // namespace nl::cli
