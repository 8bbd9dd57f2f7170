// operator snapshot: the whole state as a file, put back, and looked into.

#include "agent/consensus/saved_lists.h"
#include "agent/consensus/snapshot_keys.h"
#include "cli/commands.h"
#include "cli/context.h"
#include "cli/snapshot/snapshot_bucket.h"
#include "io/storage/snapshot_archive.h"

#include <algorithm>
#include <functional>

namespace nl::cli {

namespace {

/// Beside a snapshot: what opens the root keys in it.
constexpr const char* kKeySuffix = ".key";

/// The same file without the root keys' wrapped key material.
Result<std::string> redacted(std::string_view file) {
    NL_TRY(auto unpacked, io::unpack_snapshot(file));
    NL_TRY(unpacked.state, agent::redact_saved(unpacked.state));
    NL_TRY(unpacked.meta, agent::meta_without_keys(unpacked.meta));
    return io::pack_snapshot(unpacked);
}

int run_redact(Context& context) {
    const std::string file = context.argument(0);
    const auto content = context.env().read_file(file);
    if (!content) {
        return context.fail("Error opening snapshot file: {}", content.error().message);
    }
    const auto without = redacted(*content);
    if (!without) {
        return context.fail("Failed to redact snapshot: {}", without.error().message);
    }
    if (const auto written = context.env().write_file(file, *without); !written) {
        return context.fail("Failed to redact snapshot: {}", written.error().message);
    }
    context.line("Snapshot redacted");
    return 0;
}

int run_save(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    std::string file = context.argument(0);
    if (file.empty()) {
        const std::string now = to_rfc3339(context.env().now());
        file = fmt::format(
            "nomad-state-{}{}{}-{}.snap",
            now.substr(0, 4),
            now.substr(5, 2),
            now.substr(8, 2),
            context.env().now().unix_ns / 1'000'000'000
        );
    }
    if (context.env().file_exists(file)) {
        return context.fail("Destination file already exists: \"{}\"", file);
    }
    Query query;
    if (context.on("stale")) {
        query.emplace_back("stale", "");
    }
    const auto reply = api->exchange("GET", api_path({"operator", "snapshot"}), query, "");
    if (!reply) {
        return context.fail("Failed to get snapshot from cluster: {}", reply.error().message);
    }
    if (reply->status != 200) {
        return context.fail(
            "Failed to get snapshot from cluster: Unexpected response code: {} ({})",
            reply->status,
            reply->body
        );
    }
    if (const std::string told = reply->header("digest");
        told != io::snapshot_digest(reply->body)) {
        return context.fail(
            "Failed to validate snapshot: it does not match the digest that came with it ({})", told
        );
    }
    if (const auto unpacked = io::unpack_snapshot(reply->body); !unpacked) {
        return context.fail("Failed to validate snapshot: {}", unpacked.error().message);
    }
    std::string content = reply->body;
    if (context.on("redact")) {
        context.line("Redacting key material from snapshot");
        auto without = redacted(content);
        if (!without) {
            return context.fail("Failed to redact snapshot: {}", without.error().message);
        }
        content = std::move(*without);
    }
    const auto& write =
        context.env().write_secret ? context.env().write_secret : context.env().write_file;
    if (const auto written = write(file, content); !written) {
        return context.fail("Failed to write snapshot file: {}", written.error().message);
    }
    context.line("State file written to {}", file);
    const std::string key = context.on("redact") ? "" : reply->header("x-nomad-lite-snapshot-key");
    if (!key.empty()) {
        const std::string beside = file + kKeySuffix;
        if (const auto written = write(beside, key + "\n"); !written) {
            return context.fail("Failed to write the snapshot's key: {}", written.error().message);
        }
        context.ui().warn(fmt::format(
            "Another cluster can read its variables only with {}: keep that file, too, and apart.",
            beside
        ));
    }
    return 0;
}

int run_restore(Context& context) {
    if (is_bucket_address(context.argument(0))) {
        return restore_from_bucket(context);
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    auto content = context.env().read_file(context.argument(0));
    if (!content) {
        return context.fail("Error opening snapshot file: {}", content.error().message);
    }
    if (const auto unpacked = io::unpack_snapshot(*content); !unpacked) {
        return context.fail("Error reading snapshot file: {}", unpacked.error().message);
    }
    Query query;
    if (context.on("force")) {
        query.emplace_back("force", "true");
    }
    Headers headers{{"Content-Type", "application/octet-stream"}};
    if (const std::string beside = context.argument(0) + kKeySuffix;
        context.env().file_exists(beside)) {
        const auto key = context.env().read_file(beside);
        if (!key) {
            return context.fail("Error opening the snapshot's key: {}", key.error().message);
        }
        headers.emplace_back("X-Nomad-Lite-Snapshot-Key", key->substr(0, key->find('\n')));
    }
    const auto reply = api->exchange(
        "PUT", api_path({"operator", "snapshot"}), query, std::move(*content), headers
    );
    if (!reply) {
        return context.fail("Failed to get restore snapshot: {}", reply.error().message);
    }
    if (reply->status != 200) {
        return context.fail(
            "Failed to get restore snapshot: Unexpected response code: {} ({})",
            reply->status,
            reply->body
        );
    }
    context.line("Snapshot Restored");
    return 0;
}

int run_operator_snapshot_inspect(Context& context) {
    const auto content = context.env().read_file(context.argument(0));
    if (!content) {
        return context.fail("Error opening snapshot file: {}", content.error().message);
    }
    const auto unpacked = io::unpack_snapshot(*content);
    if (!unpacked) {
        return context.fail("Error inspecting snapshot: {}", unpacked.error().message);
    }
    const auto meta = parse_json(unpacked->meta);
    if (!meta) {
        return context.fail("Error inspecting snapshot: {}", meta.error().message);
    }
    const Doc doc(*meta);
    Value::List tables = doc["Tables"].list();
    std::ranges::stable_sort(tables, std::greater(), [](const Value& one) {
        return Doc(one)["Size"].integer();
    });
    if (context.on("json")) {
        Value::List stats;
        for (const Value& one : tables) {
            stats.emplace_back(Value::Map{
                {"Name", Doc(one)["Name"].value()},
                {"Sum", Doc(one)["Size"].value()},
                {"Count", Doc(one)["Count"].value()},
            });
        }
        // The fields of the file itself stand beside the two that Nomad's scripts read.
        Value::Map all = doc.map();
        all.insert_or_assign("Meta", *meta);
        all.insert_or_assign("Stats", std::move(stats));
        context.ui().line(write_json(Value(std::move(all)), JsonStyle::Indented));
        return 0;
    }
    const auto size = [](std::int64_t bytes) {
        return binary_size(static_cast<std::uint64_t>(bytes));
    };
    context.ui().line(key_values({
        {"Created", context.time(doc["Created"])},
        {"ID", doc["ID"].text()},
        {"Size", size(doc["Size"].integer())},
        {"Index", fmt::format("{}", doc["Index"].integer())},
        {"Term", fmt::format("{}", doc["Term"].integer())},
        {"Version", fmt::format("{}", doc["Version"].integer())},
    }));
    context.line("");
    std::vector<Row> rows{{"Type", "Count", "Size"}};
    std::int64_t total = 0;
    std::int64_t count = 0;
    for (const Value& item : tables) {
        const Doc one(item);
        total += one["Size"].integer();
        count += one["Count"].integer();
        rows.push_back(
            {one["Name"].text(),
             fmt::format("{}", one["Count"].integer()),
             size(one["Size"].integer())}
        );
    }
    rows.push_back({"", "", ""});
    rows.push_back({"Total", fmt::format("{}", count), size(total)});
    context.ui().line(table(rows, ""));
    return 0;
}

ArgumentRule one_file() {
    return {.least = 1, .most = 1, .words = "one argument: <file>"};
}

}  // namespace

Command operator_snapshot_save_command() {
    return {
        .path = "operator snapshot save",
        .usage = "[options] <file>",
        .synopsis = "Save the servers' whole state to a snapshot file",
        .help =
            "Saves what the region's servers hold as one file, which is checked before it is "
            "written. FILE.key is written beside it: without that, another cluster cannot read the "
            "variables in the file.\n\nExample:\n\n  $ nomad-lite operator snapshot save "
            "backup.snap",
        .flags =
            {{.name = "stale",
              .kind = FlagKind::Bool,
              .help = "Let any server answer, also without a leader."},
             {.name = "redact",
              .kind = FlagKind::Bool,
              .help = "Leave out the root keys, so that the file can be given away."}},
        .arguments = {.least = 0, .most = 1, .words = "at most one argument: <file>"},
        .run = run_save,
    };
}

Command operator_snapshot_restore_command() {
    return {
        .path = "operator snapshot restore",
        .usage = "[options] <file>",
        .synopsis = "Replace the servers' whole state by a snapshot file",
        .help =
            "Replaces everything the servers hold by what the file holds. Tasks that run and are "
            "not part of it are stopped. FILE.key, if it lies beside the file, opens its "
            "variables; "
            "a file whose variables nobody could read is refused.\n\nExample:\n\n  $ nomad-lite "
            "operator snapshot restore "
            "backup.snap",
        .flags =
            {{.name = "force",
              .kind = FlagKind::Bool,
              .help = "Restore also if the variables in the file cannot be read afterwards."}},
        .arguments = one_file(),
        .run = run_restore,
    };
}

Command operator_snapshot_redact_command() {
    return {
        .path = "operator snapshot redact",
        .usage = "[options] <file>",
        .synopsis = "Remove the root keys from a snapshot file",
        .help =
            "Rewrites the file without the root keys. What they encrypt (variables) cannot be read "
            "from it any more, also not after a restore.\n\nExample:\n\n  $ nomad-lite operator "
            "snapshot redact backup.snap",
        .flags = {},
        .arguments = one_file(),
        .run = run_redact,
        .family = Family::Local,
    };
}

Command operator_snapshot_inspect_command() {
    return {
        .path = "operator snapshot inspect",
        .usage = "[options] <file>",
        .synopsis = "Show what a snapshot file contains",
        .help =
            "Checks the file's hashes and shows its index and how much it holds of what."
            "\n\nExample:\n\n  $ nomad-lite operator snapshot inspect backup.snap",
        .flags = {{.name = "json", .kind = FlagKind::Bool, .help = "As JSON."}},
        .arguments = one_file(),
        .run = run_operator_snapshot_inspect,
    };
}

}  // namespace nl::cli
