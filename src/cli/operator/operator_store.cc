// `operator store apply` and `info` manage the storage for backups, images and step outputs.

#include "cli/operator/operator_store.h"

#include "cli/backup/backup.h"
#include "cli/settings_file.h"
#include "cli/text_file.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::cli {

namespace {

constexpr std::array<std::pair<const char*, const char*>, 9> kStoreSettingKeys{{
    {"volume", "Volume"},
    {"endpoint", "Endpoint"},
    {"bucket", "Bucket"},
    {"region", "Region"},
    {"prefix", "Prefix"},
    {"access_key_id", "AccessKeyID"},
    {"secret_access_key", "SecretAccessKey"},
    {"session_token", "SessionToken"},
    {"addressing", "Addressing"},
}};

Result<int> run_store_apply(Context& context) {
    NL_TRY_OR(
        const auto store,
        read_store(context, context.argument(0)),
        "Error reading the storage configuration file"
    );
    NL_TRY(const auto api, context.api());
    NL_TRY_OR(
        const Value before,
        api->find_if_allowed({"operator", "store"}),
        "Error updating the storage configuration"
    );
    Value::Map body = Doc(store).map();
    body["Force"] = context.on("force");
    NL_TRY_OR(
        const Value test,
        api->put({"operator", "store"}, {}, std::move(body)),
        "Error updating the storage configuration"
    );
    context.line("Updated the storage for backups, images and outputs");
    const std::string kind = Doc(store)["Kind"].text();
    if (kind != "nodes") {
        offer_cluster_backups(context, *api, Doc(before)["Kind"].text() == "nodes");
    }
    if (const std::string problem = Doc(test)["Problem"].text(); !problem.empty()) {
        const std::string message =
            "The store does not work, so backups will fail: the leader " + problem;
        // A first directory is often applied before the agents are restarted to declare it.
        if (kind == "s3" && !context.on("force")) {
            return failure("{}", message);
        }
        context.ui().warn(message);
    } else if (Doc(test)["Tested"].flag()) {
        context.line("The leader wrote, listed, read and deleted a test object");
    }
    if (const std::string note = Doc(test)["Note"].text(); !note.empty()) {
        context.line("{}", note);
    }
    if (const std::string warning = Doc(test)["Warning"].text(); !warning.empty()) {
        context.ui().warn(warning);
    }
    return 0;
}

Result<int> run_store_info(Context& context, Api& api) {
    NL_TRY_OR(
        const Value response,
        api.get({"operator", "store"}),
        "Error reading the storage configuration"
    );
    if (context.wants_object()) {
        return context.print_object(response);
    }
    std::vector<std::pair<std::string, std::string>> lines;
    for (const char* field :
         {"Kind", "Volume", "Endpoint", "Bucket", "Region", "Prefix", "Addressing", "AccessKeyID"
         }) {
        if (const std::string text = Doc(response)[field].text(); !text.empty()) {
            lines.emplace_back(field, text);
        }
    }
    context.ui().line(key_values(lines));
    return 0;
}

}  // namespace

// The file has one block, whose name is the store's kind.
Result<Value> read_store(const Context& context, const std::string& path) {
    NL_TRY(const std::string text, read_text(context, path));
    NL_TRY(const SettingsBlocks blocks, read_settings(text, path));
    if (blocks.size() != 1 ||
        (!blocks.contains("nodes") && !blocks.contains("volume") && !blocks.contains("s3"))) {
        return fail(
            ErrorCode::InvalidArgument,
            "{} must contain exactly one block: nodes, volume or s3",
            path
        );
    }
    const auto& [kind, block] = *blocks.begin();
    Value::Map out{{"Kind", kind}};
    for (const auto& [word, value] : Doc(block).map()) {
        // A volume block's only key is `name`, which maps to the volume field.
        const std::string known = kind == "volume" && word == "name" ? "volume" : word;
        const auto at = std::ranges::find(kStoreSettingKeys, known, [](const auto& entry) {
            return std::string_view(entry.first);
        });
        if (at == kStoreSettingKeys.end() || kind == "nodes" ||
            (kind == "volume") != (known == "volume")) {
            return fail(
                ErrorCode::InvalidArgument,
                "{}: the {} block does not support the key \"{}\"",
                path,
                kind,
                word
            );
        }
        out.insert_or_assign(at->second, value);
    }
    // Fall back to the standard AWS environment variables. A token belongs to one key.
    if (const auto token = context.env().variable("AWS_SESSION_TOKEN");
        kind == "s3" && token && !out.contains("AccessKeyID")) {
        out.emplace("SessionToken", *token);
    }
    for (const auto& [field, variable] :
         {std::pair("AccessKeyID", "AWS_ACCESS_KEY_ID"),
          std::pair("SecretAccessKey", "AWS_SECRET_ACCESS_KEY"),
          std::pair("Region", "AWS_REGION")}) {
        const auto given = context.env().variable(variable);
        if (kind == "s3" && given && !out.contains(field)) {
            out.emplace(field, *given);
        }
    }
    return Value(std::move(out));
}

void add_operator_store_commands(Registry& registry) {
    registry
        .add(
            "operator store apply",
            "Configure the storage for backups, images and outputs",
            run_store_apply
        )
        .argument("file")
        .help(
            "Configures the storage for volume backups, images and step outputs. The file contains "
            "one block. `nodes {}`, the default, leaves outputs on the nodes that ran the steps. "
            "`volume { name = \"shared\" }` uses a host volume that every node mounts. `s3` takes "
            "bucket, region, access_key_id and secret_access_key, plus endpoint for providers "
            "other than Amazon. The settings are tested first. If they do not work, the exit code "
            "is 1, and they are saved only if the cluster has no store yet. Data in the previous "
            "storage is not migrated, and the cluster no "
            "longer reads it. The first store of an installed cluster also schedules cluster "
            "backups. Applying the file again accepts an empty or different directory as the store."
        )
        .example("operator store apply store.hcl")
        .bool_flag(
            "force", "Save the settings even if their test fails, as for a store that is down."
        );

    registry
        .add(
            "operator store info",
            "Show the storage for backups, images and outputs",
            run_store_info
        )
        .help("Shows the storage configuration, without the secret key.")
        .example("operator store info")
        .flags(object_flags());
    add_store_outputs_command(registry);
}

}  // namespace nl::cli
