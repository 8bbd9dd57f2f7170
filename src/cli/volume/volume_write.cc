#include "cli/acl/policy_override.h"
#include "cli/backup/backup.h"
#include "cli/context.h"
#include "cli/objects.h"
#include "cli/requests/wait.h"
#include "cli/text_file.h"
#include "cli/volume/csi.h"
#include "hcl/body.h"
#include "hcl/syntax/json.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace nl::cli {

namespace {

constexpr std::string_view kExample =
    "# A directory that Nomad creates on a node for job data.\n"
    "name      = \"example\"\n"
    "type      = \"host\"\n"
    "plugin_id = \"mkdir\"\n"
    "# node_pool = \"default\"\n"
    "# capacity_min = \"1GiB\"\n"
    "\n"
    "capability {\n"
    "  access_mode     = \"single-node-writer\"\n"
    "  attachment_mode = \"file-system\"\n"
    "}\n"
    "\n"
    "# constraint {\n"
    "#   attribute = \"${attr.kernel.name}\"\n"
    "#   value     = \"linux\"\n"
    "# }\n"
    "\n"
    "parameters {\n"
    "  mode = \"0750\"\n"
    "}\n"
    "\n"
    "# backup {\n"
    "#   schedule = \"0 3 * * *\"\n"
    "#   keep     = 7\n"
    "# }\n";

constexpr std::string_view kJsonExample = R"({
  "name": "example",
  "type": "host",
  "plugin_id": "mkdir",
  "capability": [
    {
      "access_mode": "single-node-writer",
      "attachment_mode": "file-system"
    }
  ],
  "parameters": [
    {
      "mode": "0750"
    }
  ]
}
)";

/// A body as plain values: blocks become lists of maps under their type.
Value::Map plain(
    const hcl::BodyView& body, const hcl::EvalContext& context, hcl::Diagnostics& found
) {  // NOLINT(misc-no-recursion): bounded by the parser
    std::size_t made = 0;
    const std::vector<hcl::BlockShape> shapes{
        {"backup", 0},
        {"capability", 0},
        {"constraint", 0},
        {"parameters", 0},
        {"mount_options", 0},
        {"secrets", 0},
        {"context", 0},
        {"topology_request", 0, true},
        {"required", 0, true},
        {"preferred", 0, true},
        {"topology", 0, true},
        {"segments", 0, true}
    };
    const hcl::BodyContent content = body.read(shapes, context, found, made);
    Value::Map out;
    for (const hcl::BodyAttribute& attribute : content.attributes) {
        const hcl::Value value = attribute.evaluate(context, found);
        if (!value.is_wholly_known()) {
            continue;
        }
        std::string json;
        hcl::append_json(json, value);
        if (auto read = parse_json(json)) {
            out.insert_or_assign(attribute.name, std::move(*read));
        }
    }
    for (const hcl::BodyBlock& block : content.blocks) {
        Value& list = out[block.type];
        if (list.as_list() == nullptr) {
            list = Value::List{};
        }
        list.as_list()->push_back(Value(plain(block.body, context, found)));
    }
    return out;
}

std::string field(const Value::Map& map, std::string_view name) {
    const auto at = map.find(name);
    return at == map.end() ? "" : Doc(at->second).text();
}

/// A constraint in any of the forms that jobs have, too: `regexp = "..."` stands for an operator
/// and its value. Nothing for one that is switched off.
std::optional<Value> read_constraint(const Value::Map& map) {
    std::string left = field(map, "attribute");
    std::string right = field(map, "value");
    std::string operand = field(map, "operator");
    for (const char* form : {"version", "semver", "regexp", "set_contains"}) {
        if (map.contains(form)) {
            operand = form;
            right = field(map, form);
        }
    }
    if (map.contains("distinct_hosts")) {
        if (!parse_bool(field(map, "distinct_hosts")).value_or(true)) {
            return std::nullopt;
        }
        operand = "distinct_hosts";
        right = "true";
    }
    if (map.contains("distinct_property")) {
        operand = "distinct_property";
        left = field(map, "distinct_property");
    }
    return Value(Value::Map{
        {"LTarget", left}, {"RTarget", right}, {"Operand", operand.empty() ? "=" : operand}
    });
}

constexpr std::array<std::string_view, 15> kKnown{
    "backup",
    "id",
    "namespace",
    "name",
    "type",
    "plugin_id",
    "node_id",
    "node_pool",
    "host_path",
    "capacity",
    "capacity_min",
    "capacity_max",
    "capability",
    "constraint",
    "parameters"
};

Result<Value::Map> read_volume_specification(Context& context) {
    NL_TRY_OR(
        const std::string text, read_text(context, context.argument(0)), "Error reading input"
    );
    hcl::SourceNames names;
    const std::uint32_t file = names.add(context.argument(0));
    hcl::Diagnostics found;
    std::size_t steps = 0;
    const auto document = hcl::read_document(text, file, names, found, hcl::Language::Hcl1);
    Value::Map given;
    if (!found.has_errors()) {
        given = plain(document->view(), {.steps = &steps}, found);
    }
    if (found.has_errors()) {
        return failure("Error decoding the volume definition: {}", hcl::all_errors(found, names));
    }
    return given;
}

/// As the API takes it.
Result<Value> host_volume_body(Context& context, const Value::Map& given) {
    for (const auto& [key, value] : given) {
        if (std::ranges::find(kKnown, key) == kKnown.end()) {
            context.ui().warn(fmt::format("\"{}\" has no effect on a host volume", key));
        }
    }
    Value::Map out;
    const auto take = [&](const char* from, const char* to) {
        if (const std::string value = field(given, from); !value.empty()) {
            out.insert_or_assign(to, value);
        }
    };
    take("id", "ID");
    take("namespace", "Namespace");
    take("name", "Name");
    take("plugin_id", "PluginID");
    take("node_id", "NodeID");
    take("node_pool", "NodePool");
    take("host_path", "HostPath");
    if (const std::string id = context.text("id"); !id.empty()) {
        out.insert_or_assign("ID", id);
    }
    for (const auto& [from, to] :
         {std::pair("capacity_min", "RequestedCapacityMinBytes"),
          std::pair("capacity_max", "RequestedCapacityMaxBytes"),
          std::pair("capacity", "CapacityBytes")}) {
        if (const std::string value = field(given, from); !value.empty()) {
            NL_TRY_OR(const auto bytes, read_volume_size(value), "Error: {}", from);
            out.insert_or_assign(to, bytes);
        }
    }
    const auto each = [&](const char* block, auto act) {
        const auto at = given.find(block);
        if (at != given.end() && at->second.as_list() != nullptr) {
            for (const Value& item : *at->second.as_list()) {
                act(*item.as_map());
            }
        } else if (at != given.end() && at->second.as_map() != nullptr) {
            act(*at->second.as_map());
        }
    };
    Value::List capabilities;
    each("capability", [&](const Value::Map& map) {
        capabilities.push_back(Value(Value::Map{
            {"AccessMode", field(map, "access_mode")},
            {"AttachmentMode", field(map, "attachment_mode")}
        }));
    });
    out.insert_or_assign("RequestedCapabilities", std::move(capabilities));
    Value::List constraints;
    each("constraint", [&](const Value::Map& map) {
        if (auto constraint = read_constraint(map)) {
            constraints.push_back(std::move(*constraint));
        }
    });
    out.insert_or_assign("Constraints", std::move(constraints));
    Value::Map parameters;
    each("parameters", [&](const Value::Map& map) {
        for (const auto& [key, value] : map) {
            parameters.insert_or_assign(key, Doc(value).text());
        }
    });
    out.insert_or_assign("Parameters", std::move(parameters));
    return with_override(context, {{"Volume", Value(std::move(out))}});
}

/// Says when the volume is there; its plugin may take a while to make it.
Result<int> follow_volume(Context& context, Api& api, Doc volume) {
    const std::string id = volume["ID"].text();
    const auto now = [&] { return context.time(context.env().now()); };
    context.line("==> {}: Monitoring volume \"{}\"...", now(), short_id(id, context.id_length()));
    Wait wait(context.env(), &api, {.subject = "the volume's creation", .interval = seconds(5)});
    while (true) {
        wait.next_round();
        NL_TRY_OR(
            const Value answer,
            wait.watch({"volume", "host", id}),
            "==> {}",
            now()
        );
        const std::string state = Doc(answer)["State"].text();
        if (state == "ready") {
            context.line(
                "==> {}: Volume \"{}\" ready",
                now(),
                short_id(volume["Name"].text(), context.id_length())
            );
            return 0;
        }
        if (state == "unavailable") {
            return failure(
                "==> {}: The node could not create the volume; to see its events, run: {} node status {}",
                now(),
                context.program(),
                short_id(volume["NodeID"].text(), IdLength::Short)
            );
        }
    }
}

Result<int> make(Context& context, Api& api, const char* verb, const char* done) {
    NL_TRY(const Value::Map given, read_volume_specification(context));
    NL_TRY(const Value backup, read_backup_block(given));
    const bool create = std::string_view(verb) == "create";
    const std::string type = field(given, "type");
    if (type.empty() || type == "csi") {
        return write_csi_volume(context, api, given, create, backup);
    }
    if (type != "host") {
        return failure("Error unknown volume type: {} (use \"host\" or \"csi\")", type);
    }
    NL_TRY(const auto body, host_volume_body(context, given));
    NL_TRY_OR(
        const Value answer,
        api.put({"volume", "host", verb}, {}, body),
        "Error {} volume",
        create ? "creating" : "registering"
    );
    if (const std::string warnings = Doc(answer)["Warnings"].text(); !warnings.empty()) {
        context.line("{}", context.ui().yellow(fmt::format("Volume Warnings:\n{}\n", warnings)));
    }
    const Doc volume = Doc(answer)["Volume"];
    const bool wait = create && !context.on("detach");
    context.line(
        "{}{} host volume {} with ID {}",
        wait ? "==> " : "",
        done,
        volume["Name"].text(),
        volume["ID"].text()
    );
    NL_TRY_VOID(schedule_new_volume(context, api, "host", volume, backup));
    if (!wait) {
        return 0;
    }
    if (const std::string ns = volume["Namespace"].text(); !ns.empty()) {
        api.use_namespace(ns);
    }
    return follow_volume(context, api, volume);
}

Result<int> run_volume_write_create(Context& context, Api& api) {
    return make(context, api, "create", "Created");
}
Result<int> run_register(Context& context, Api& api) {
    return make(context, api, "register", "Registered");
}

Result<int> run_volume_write_init(Context& context) {
    const bool json = context.on("json");
    const std::string usual = json ? "volume.json" : "volume.hcl";
    const std::string name = context.argument(0).empty() ? usual : context.argument(0);
    const std::string_view example = context.text("type") == "csi"
                                         ? (json ? kCsiJsonExample : kCsiExample)
                                         : (json ? kJsonExample : kExample);
    NL_TRY_VOID(write_example(context, name, "Volume specification", example));
    context.line("Example volume specification written to {}", name);
    return 0;
}

}  // namespace

Result<std::int64_t> read_volume_size(const std::string& text) {
    double value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || value < 0) {
        return fail(ErrorCode::InvalidArgument, "invalid size \"{}\"; use a value such as \"10GiB\"", text);
    }
    std::string unit(end, static_cast<std::size_t>(text.data() + text.size() - end));
    std::erase(unit, ' ');
    constexpr std::string_view kLetters = "KMGTP";
    const std::size_t power = unit.empty()
                                  ? std::string_view::npos
                                  : kLetters.find(static_cast<char>(std::toupper(unit[0])));
    const double base = unit.size() > 1 && (unit[1] == 'i' || unit[1] == 'I') ? 1024 : 1000;
    if (!unit.empty() && unit != "B" && unit != "b" && power == std::string_view::npos) {
        return fail(ErrorCode::InvalidArgument, "invalid size \"{}\"; use a value such as \"10GiB\"", text);
    }
    const double factor =
        power == std::string_view::npos ? 1 : std::pow(base, static_cast<double>(power + 1));
    if (!(value * factor < 0x1p63)) {
        return fail(
            ErrorCode::InvalidArgument, "invalid size \"{}\"; it must be less than 8 EiB", text
        );
    }
    return static_cast<std::int64_t>(value * factor);
}

void add_volume_write_commands(Registry& registry) {
    registry.add("volume create", "Create a volume", run_volume_write_create)
        .argument("input")
        .help(
            "Creates a dynamic host volume or a CSI volume from a file (or - for standard input) and waits until it is ready. Running the command again updates "
            "or expands the volume."
        )
        .example("volume create data.volume.hcl")
        .bool_flag("detach", "Do not wait for the volume to be ready.")
        .flag(verbose_flag())
        .flag(policy_override_flag())
        .text_flag("id", "Update the volume with this ID.");

    registry.add("volume register", "Register an existing volume", run_register)
        .argument("input")
        .help(
            "Registers an existing directory on a node as a host volume, or a storage provider's existing volume as a CSI volume."
        )
        .example("volume register data.volume.hcl")
        .flag(policy_override_flag())
        .text_flag("id", "Update the volume with this ID.");

    registry.add("volume init", "Write an example volume specification", run_volume_write_init)
        .usage("[options] [filename]")
        .arguments(0, 1, "at most one argument: [filename]")
        .help("Writes an example specification to volume.hcl or to the given file.")
        .example("volume init -type=host data.volume.hcl")
        .text_flag("type", "The volume type: host or csi.")
        .bool_flag("json", "Write JSON instead of HCL.");
}

}  // namespace nl::cli
