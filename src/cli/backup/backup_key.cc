// operator store key: the key of backups leaves a cluster, or enters another.
#include "base/strings.h"
#include "cli/context.h"
#include "cli/text_file.h"

namespace nl::cli {
namespace {

Result<int> import_backup_keys(Context& context, Api& api) {
    NL_TRY_OR(
        const std::string text, read_text(context, context.text("import")), "Error reading the key"
    );
    Value::List keys;
    for (const std::string_view line : strings::split(text, "\n")) {
        if (!strings::trim(line).empty()) {
            keys.emplace_back(std::string(strings::trim(line)));
        }
    }
    if (keys.empty()) {
        return failure("Error reading the key: {} is empty", context.text("import"));
    }
    NL_TRY_VOID_OR(
        api.put({"operator", "store", "key"}, {}, Value::Map{{"Import", std::move(keys)}}),
        "Error importing the key"
    );
    context.line("This cluster can now read the backups that were made with this key");
    return 0;
}

Result<int> run_store_key(Context& context, Api& api) {
    if (context.flags().given("import")) {
        return import_backup_keys(context, api);
    }
    NL_TRY_OR(const Value answer, api.put({"operator", "store", "key"}), "Error reading the key");
    context.line("{}", join(texts(Doc(answer)["Keys"].list()), "\n"));
    return 0;
}

}  // namespace

void add_backup_key_commands(Registry& registry) {
    registry.add("operator store key", "Print or import the key of volume backups", run_store_key)
        .help(
            "Prints the key with which backups of volumes are encrypted, followed by any that were "
            "imported. Keep it outside the cluster and apart from the store: without it nobody can "
            "read the backups. It is also the password for restic. Needs a management token."
        )
        .example("operator store key")
        .example("operator store key -import backup.key")
        .text_flag("import", "Add the keys in this file (- for standard input); none is removed.");
}

}  // namespace nl::cli
