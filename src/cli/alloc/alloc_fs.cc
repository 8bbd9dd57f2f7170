#include "cli/alloc/frames.h"
#include "cli/alloc/tail.h"
#include "cli/context.h"
#include "cli/requests/lookup.h"

#include <algorithm>

namespace nl::cli {

namespace {

Row entry_row(const Context& context, Doc entry, bool with_type) {
    const auto size =
        static_cast<std::uint64_t>(std::max<std::int64_t>(entry["Size"].integer(), 0));
    Row row{
        entry["FileMode"].text(),
        context.on("H") ? fmt::format("{}", size) : binary_size(size),
        context.time(entry["ModTime"])
    };
    if (with_type) {
        row.push_back(entry["ContentType"].text());
    }
    row.push_back(entry["Name"].text() + (entry["IsDir"].flag() ? "/" : ""));
    return row;
}

int show_stat(const Context& context, Doc entry) {
    context.ui().line(table(
        {{"Mode", "Size", "Modified Time", "Content Type", "Name"}, entry_row(context, entry, true)}
    ));
    return 0;
}

int show_folder(const Context& context, Api& api, const std::string& id, const std::string& path) {
    const auto list = api.get(api_path({"client", "fs", "ls", id}), {{"path", path}});
    if (!list) {
        return context.fail("Error listing alloc dir: {}", list.error().message);
    }
    std::vector<Row> rows{{"Mode", "Size", "Modified Time", "Name"}};
    for (const Value& entry : Doc(*list).list()) {
        rows.push_back(entry_row(context, entry, false));
    }
    context.ui().line(table(rows));
    return 0;
}

/// The file from so many bytes before its end on; nothing else for 0.
Result<void> stream_file(
    Api& api,
    const std::string& id,
    const std::string& path,
    std::optional<std::int64_t> from_end,
    bool follow,
    const std::function<void(std::string_view)>& take
) {
    FrameReader reader([&](const Frame& frame) {
        take(frame.data);
        return true;
    });
    NL_TRY_VOID(api.stream(
        api_path({"client", "fs", "stream", id}),
        {{"path", path},
         {"origin", from_end ? "end" : "start"},
         {"offset", fmt::format("{}", from_end.value_or(0))},
         {"follow", follow ? "true" : "false"}},
        [&](std::string_view part) { return reader.feed(part); }
    ));
    return reader.status();
}

int show_file(
    Context& context, Api& api, const std::string& id, const std::string& path, Doc entry
) {
    const FlagValues& flags = context.flags();
    const bool counts_lines = flags.given("n");
    const bool counts_bytes = flags.given("c");
    if (counts_lines && counts_bytes) {
        return context.fail("Both -n and -c are not allowed: lines or bytes");
    }
    if ((counts_lines && flags.integer("n") < 0) || (counts_bytes && flags.integer("c") < 0)) {
        return context.fail("Invalid size is specified");
    }
    const bool follow = context.on("f");
    const auto print = [&](std::string_view part) { context.env().out(part); };
    Result<void> done;
    if (!context.on("tail") && !counts_lines && !counts_bytes) {
        done = follow ? stream_file(api, id, path, std::nullopt, true, print)
                      : api.stream(
                            api_path({"client", "fs", "cat", id}),
                            {{"path", path}},
                            [&](std::string_view part) {
                                print(part);
                                return true;
                            }
                        );
    } else {
        const std::int64_t size = entry["Size"].integer();
        std::int64_t from_end = counts_bytes ? std::min(flags.integer("c"), size) : 0;
        if (!counts_bytes) {
            const auto read = [&](std::int64_t bytes) -> Result<std::string> {
                std::string text;
                NL_TRY_VOID(stream_file(
                    api,
                    id,
                    path,
                    std::min(bytes, size),
                    false,
                    [&](std::string_view part) { text += part; }
                ));
                return text;
            };
            const auto text = read_last_lines(counts_lines ? flags.integer("n") : kTailLines, read);
            if (!text) {
                return context.fail("Error tailing file: {}", text.error().message);
            }
            from_end = static_cast<std::int64_t>(text->size());
            if (!follow) {
                print(*text);
                return 0;
            }
        }
        done = stream_file(api, id, path, from_end, follow, print);
    }
    return done ? 0 : context.fail("Error reading file: {}", done.error().message);
}

int run_alloc_fs(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const std::string typed = context.argument(0);
    const auto alloc = context.on("job")
                           ? find_allocation_of_job(context, *api, typed, context.text("group"))
                           : find_allocation(context, *api, typed);
    if (!alloc) {
        return 1;
    }
    const std::string id = Doc(*alloc)["ID"].text();
    const std::string path = context.argument(1).empty() ? "/" : context.argument(1);
    const auto stat = api->get(api_path({"client", "fs", "stat", id}), {{"path", path}});
    if (!stat) {
        return context.fail("Error reading {}: {}", path, stat.error().message);
    }
    if (context.on("stat")) {
        return show_stat(context, *stat);
    }
    return Doc(*stat)["IsDir"].flag() ? show_folder(context, *api, id, path)
                                      : show_file(context, *api, id, path, *stat);
}

}  // namespace

Command alloc_fs_command() {
    return {
        .path = "alloc fs",
        .usage = "[options] <allocation> [<path>]",
        .synopsis = "Look into an allocation's folder",
        .help =
            "Lists a folder of the allocation or prints a file.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite alloc fs 5a1c\n"
            "  $ nomad-lite alloc fs -f -tail 5a1c alloc/logs/web.stdout.0",
        .flags =
            {
                {.name = "H", .kind = FlagKind::Bool, .help = "Sizes in bytes."},
                {.name = "stat", .kind = FlagKind::Bool, .help = "Describe the file instead."},
                {.name = "f", .kind = FlagKind::Bool, .help = "Follow the output as it is written."
                },
                {.name = "tail", .kind = FlagKind::Bool, .help = "Only the end."},
                {.name = "n", .kind = FlagKind::Integer, .help = "How many lines from the end."},
                {.name = "c", .kind = FlagKind::Integer, .help = "How many bytes from the end."},
                {.name = "job",
                 .kind = FlagKind::Bool,
                 .help = "The argument is a job; one of its allocations is taken."},
                {.name = "group",
                 .kind = FlagKind::Text,
                 .help = "With -job: an allocation of this group."},
                {.name = "verbose", .kind = FlagKind::Bool, .help = "Show whole ids."},
            },
        .arguments =
            {.least = 1, .most = 2, .words = "one or two arguments: <allocation> [<path>]"},
        .run = run_alloc_fs,
        .aliases = {"fs"},
    };
}

}  // namespace nl::cli
