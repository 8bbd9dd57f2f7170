// operator store apply and info: where the cluster keeps the outputs of steps.

#include "cli/context.h"
#include "cli/settings_file.h"
#include "cli/text_file.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::cli {

namespace {

constexpr std::array<std::pair<const char*, const char*>, 7> kStoreWords{{
    {"volume", "Volume"},
    {"endpoint", "Endpoint"},
    {"bucket", "Bucket"},
    {"region", "Region"},
    {"prefix", "Prefix"},
    {"access_key_id", "AccessKeyID"},
    {"secret_access_key", "SecretAccessKey"},
}};

/// The file has one block, whose name is the store's kind.
Result<Value> read_store(Context& context, const std::string& path) {
    NL_TRY(const std::string text, read_text(context, path));
    NL_TRY(const SettingsBlocks blocks, read_settings(text, path));
    if (blocks.size() != 1 ||
        (!blocks.contains("nodes") && !blocks.contains("volume") && !blocks.contains("s3"))) {
        return fail(
            ErrorCode::InvalidArgument,
            "{} must have one block, nodes, volume or s3, and nothing else",
            path
        );
    }
    const auto& [kind, block] = *blocks.begin();
    Value::Map out{{"Kind", kind}};
    for (const auto& [word, value] : Doc(block).map()) {
        // The volume's own name is its block's one word.
        const std::string known = kind == "volume" && word == "name" ? "volume" : word;
        const auto at = std::ranges::find(kStoreWords, known, [](const auto& entry) {
            return std::string_view(entry.first);
        });
        if (at == kStoreWords.end() || kind == "nodes" ||
            (kind == "volume") != (known == "volume")) {
            return fail(
                ErrorCode::InvalidArgument, "{}: a store of kind {} has no \"{}\"", path, kind, word
            );
        }
        out.insert_or_assign(at->second, value);
    }
    // As Amazon's own tools have it.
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

Result<int> run_store_apply(Context& context) {
    NL_TRY_OR(
        const auto store, read_store(context, context.argument(0)), "Error reading the store's file"
    );
    NL_TRY(const auto api, context.api());
    NL_TRY_VOID_OR(api->put({"operator", "store"}, {}, store), "Error setting the store");
    context.line("Outputs are kept in this store now");
    return 0;
}

Result<int> run_store_info(Context& context, Api& api) {
    NL_TRY_OR(const Value answer, api.get({"operator", "store"}), "Error reading the store");
    if (context.wants_object()) {
        return context.print_object(answer);
    }
    std::vector<std::pair<std::string, std::string>> lines;
    for (const char* field :
         {"Kind", "Volume", "Endpoint", "Bucket", "Region", "Prefix", "AccessKeyID"}) {
        if (const std::string text = Doc(answer)[field].text(); !text.empty()) {
            lines.emplace_back(field, text);
        }
    }
    context.ui().line(key_values(lines));
    return 0;
}

}  // namespace

void add_operator_store_commands(Registry& registry) {
    registry
        .add(
            "operator store apply",
            "Set the store that outputs of steps are kept in",
            run_store_apply
        )
        .argument("file")
        .help(
            "Says where the files that steps keep (`output`) are stored. The file has one block: "
            "`nodes {}` leaves them on the nodes that ran the steps, as at first; `volume { name = "
            "\"shared\" }` is a host volume that every node mounts; `s3` has bucket, region, "
            "access_key_id and secret_access_key, and endpoint for a store that is not Amazon's. "
            "What another store holds stays there and is not found any more."
        )
        .example("operator store apply store.hcl");

    registry
        .add(
            "operator store info",
            "Show the store that outputs of steps are kept in",
            run_store_info
        )
        .help("Shows where the files that steps keep are stored, without the secret key.")
        .example("operator store info")
        .flags(object_flags());
}

}  // namespace nl::cli
