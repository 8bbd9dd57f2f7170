// `var put`, `var set`, `var unset` and `var lock`: what writes a variable.
#include "cli/context.h"
#include "cli/hcl_input.h"
#include "cli/output/page_link.h"
#include "cli/text_file.h"
#include "cli/var/compose_items.h"
#include "cli/var/var.h"
#include "cli/var/var_follow.h"
#include "io/program_lookup.h"
#include "io/spawn.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstring>
#include <set>
#include <utility>

namespace nl::cli {

namespace {

constexpr const char* kDetachFromVariable =
    "Do not wait until the jobs that roll out the new value are healthy.";

// ---- what is to be written

/// The specification of a variable in HCL: path, namespace, modify_index and items.
Result<Value> parse_hcl_spec(const std::string& text) {
    HclInput input(text, "input");
    const hcl::BodyContent content = input.top({{"items", 0}});
    Value::Map out;
    for (const hcl::BodyAttribute& attribute : content.attributes) {
        const Value value = input.value(attribute);
        if (attribute.name == "path" || attribute.name == "namespace") {
            out.insert_or_assign(attribute.name == "path" ? "Path" : "Namespace", value);
        } else if (attribute.name == "items") {
            out.insert_or_assign("Items", with_texts(value));
        } else if (attribute.name == "modify_index") {
            out.insert_or_assign("ModifyIndex", value);
        } else if (attribute.name != "create_index") {
            return fail(ErrorCode::InvalidArgument, "unexpected key {}", attribute.name);
        }
    }
    for (const hcl::BodyBlock& block : content.blocks) {
        out.insert_or_assign("Items", with_texts(input.values(input.read(block.body))));
    }
    NL_TRY_VOID(input.status());
    return Value(std::move(out));
}

/// What a file or standard input says of a variable: in the form of -in, else JSON if it begins so.
Result<Value::Map> read_spec(const Context& context, const std::string& word) {
    const std::string file = word == "-" ? "-" : word.substr(1);
    NL_TRY(const std::string text, read_text(context, file));
    const std::size_t first = text.find_first_not_of(" \t\r\n");
    const bool is_json = context.flags().given("in")
                             ? context.text("in") != "hcl"
                             : first != std::string::npos && text[first] == '{';
    NL_TRY(const Value value, is_json ? parse_json_file(text, file) : parse_hcl_spec(text));
    if (value.as_map() == nullptr) {
        return fail(ErrorCode::InvalidArgument, "the variable must be a JSON object");
    }
    return *value.as_map();
}

/// The value of an item: as it stands, or the content of @file or of standard input (-).
Result<std::string> item_value(const Context& context, const std::string& text) {
    if (text == "-") {
        return read_text(context, "-");
    }
    if (text.starts_with('@')) {
        return read_text(context, text.substr(1));
    }
    return text.starts_with("\\@") ? text.substr(1) : text;
}

/// Paths are written with and without slashes at their ends.
std::string trimmed_path(const std::string& typed) {
    const std::size_t first = typed.find_first_not_of("/ \t");
    return first == std::string::npos
               ? std::string()
               : typed.substr(first, typed.find_last_not_of("/ \t") - first + 1);
}

/// Keys that templates cannot name with a dot. Letters of every language are fine.
void warn_of_keys(const Context& context, const Value::Map& items) {
    std::string warnings;
    std::size_t count = 0;
    for (const auto& [name, value] : items) {
        std::set<char> odd;
        for (const char c : name) {
            const auto byte = static_cast<unsigned char>(c);
            if (byte < 0x80 && std::isalnum(byte) == 0 && c != '_') {
                odd.insert(c);
            }
        }
        if (odd.empty()) {
            continue;
        }
        std::vector<std::string> shown;
        for (const char c : odd) {
            shown.push_back(fmt::format("\"{}\"", c));
        }
        ++count;
        warnings += fmt::format(
            "\n* \"{}\" contains characters [{}] that require the 'index' function for direct "
            "access "
            "in templates",
            name,
            join(shown, ",")
        );
    }
    if (count > 0) {
        context.ui().warn(fmt::format(
            "Variable Warnings:\n{} warning{}:\n{}\n", count, count == 1 ? "" : "s", warnings
        ));
    }
}

/// Arguments to a variable: [@spec | -] [path] [key=value ...].
Result<Value::Map> read_arguments(const Context& context, const std::vector<std::string>& given) {
    std::vector<std::string> words = given;
    Value::Map out;
    const auto is_spec = [&words] {
        return !words.empty() && (words[0] == "-" || words[0].starts_with('@'));
    };
    if (is_spec()) {
        NL_TRY(out, read_spec(context, words[0]));
        words.erase(words.begin());
    } else if (!words.empty() && words[0].find('=') == std::string::npos) {
        const std::string path = trimmed_path(words[0]);
        words.erase(words.begin());
        // `var put PATH @spec`: what is read is written under another path.
        if (is_spec()) {
            NL_TRY(out, read_spec(context, words[0]));
            words.erase(words.begin());
        }
        out.insert_or_assign("Path", path);
    }
    Value::Map items;
    if (const auto found = out.find("Items"); found != out.end()) {
        items = Doc(found->second).map();
    }
    for (const std::string& word : words) {
        const std::size_t equals = word.find('=');
        if (equals == std::string::npos || equals == 0) {
            return fail(
                ErrorCode::InvalidArgument, "invalid item \"{}\": use the form key=value", word
            );
        }
        NL_TRY(std::string value, item_value(context, word.substr(equals + 1)));
        // Nothing after the equals sign takes the item away.
        if (value.empty()) {
            items.erase(word.substr(0, equals));
        } else {
            items.insert_or_assign(word.substr(0, equals), std::move(value));
        }
    }
    for (const auto& [name, value] : items) {
        if (value.as_string() == nullptr) {
            return fail(
                ErrorCode::InvalidArgument, "the value of item \"{}\" must be a string", name
            );
        }
    }
    out.insert_or_assign("Items", with_texts(Value(std::move(items))));
    return out;
}

Result<int> conflict(std::uint64_t asked, const std::string& body) {
    const auto current = parse_json(body);
    if (!current || current->as_map() == nullptr) {
        return failure("Error writing variable: {}", body);
    }
    return failure(
        "\n"
        "Check-and-Set conflict\n\n"
        "    Your provided check-index ({}) does not match the server-side index ({}).\n"
        "    To change individual items of an existing variable, use `var set`.\n"
        "    To replace all its items, use -force or -check-index={}.",
        asked,
        Doc(*current)["ModifyIndex"].integer(),
        Doc(*current)["ModifyIndex"].integer()
    );
}

/// Names the items of `before` that a write of `items` has deleted.
void warn_of_dropped_items(const Context& context, const Value& before, const Value::Map& items) {
    std::vector<std::string> dropped;
    for (const auto& [name, value] : Doc(before)["Items"].map()) {
        if (!items.contains(name)) {
            dropped.push_back(write_json(Value(name), JsonStyle::Compact));
        }
    }
    if (!dropped.empty()) {
        context.ui().warn(fmt::format(
            "Warning: -force replaced the whole variable and dropped these items: {}. `var set` "
            "changes single items.",
            join(dropped, ", ")
        ));
    }
}

Result<int> run_put(Context& context) {
    NL_TRY_OR(
        Value::Map body,
        read_arguments(context, context.arguments()),
        "Failed to parse variable data"
    );

    const std::string path = Doc(body.contains("Path") ? body.at("Path") : Value()).text();
    if (path.empty()) {
        return context.usage_error("Unable to determine the variable's path: pass it as an argument"
        );
    }
    if (Doc(body.at("Items")).map().empty()) {
        return failure("A variable needs at least one item, written key=value");
    }
    const std::string form = output_form(context, "none");
    NL_TRY_VOID(check_template(context, form));
    const bool force = context.on("force");
    const std::string check = context.text("check-index");
    if (force && !check.empty()) {
        return failure("The -check-index and -force flags are mutually exclusive");
    }
    std::uint64_t index = static_cast<std::uint64_t>(
        body.contains("ModifyIndex") ? Doc(body.at("ModifyIndex")).integer() : 0
    );
    if (!check.empty()) {
        const auto parsed = parse_integer(check);
        if (!parsed || *parsed < 0) {
            return failure(
                "Invalid -check-index value \"{}\": must be a non-negative integer", check
            );
        }
        index = static_cast<std::uint64_t>(*parsed);
    }
    NL_TRY(const auto api, context.api());
    Query query;
    if (!force) {
        query.emplace_back("cas", fmt::format("{}", index));
    }
    if (!api->settings().namespace_.empty()) {
        body.insert_or_assign("Namespace", api->settings().namespace_);
    }
    Value before;
    if (force) {
        Query where;
        if (body.contains("Namespace") && api->settings().namespace_.empty()) {
            where.emplace_back("namespace", Doc(body.at("Namespace")).text());
        }
        // A token may be allowed to write a variable that it cannot read.
        before = api->get_for_display(variable_path(path), where);
    }
    NL_TRY_OR(
        const auto reply,
        api->exchange(
            "PUT", variable_path(path), query, write_json(Value(body), JsonStyle::Compact)
        ),
        "Error creating variable"
    );
    if (reply.status == 409) {
        return conflict(index, reply.body);
    }
    if (reply.status != 200) {
        return failure(
            "Error creating variable: Unexpected response code: {} ({})", reply.status, reply.body
        );
    }
    NL_TRY_OR(const auto made, parse_json(reply.body), "Error creating variable");
    const std::string done = fmt::format(
        "Created variable \"{}\" with modify index {}", path, Doc(made)["ModifyIndex"].integer()
    );
    warn_of_keys(context, Doc(body.at("Items")).map());
    warn_of_dropped_items(context, before, Doc(body.at("Items")).map());
    if (form == "none") {
        context.ui().line(done);
        show_page_link(
            context,
            *api,
            fmt::format("/variables/var/{}@{}", path, Doc(made)["Namespace"].text()),
            "View variable details"
        );
        if (!context.env().out_is_terminal) {
            // Scripts that were written for Nomad expect it to return after the write.
            return 0;
        }
        return follow_variable_change(context, *api, {path, Doc(made)["ModifyIndex"].integer()});
    }
    if (context.on("verbose")) {
        context.ui().error(done);
    }
    return show_variable(context, *api, made, form);
}

// ---- single items

/// `stored` is the variable with `items`. Of several items, only those that differ from `before`
/// count.
VariableChange describe_item_change(
    const Context& context, const std::string& path, Doc before, const Value::Map& items, Doc stored
) {
    VariableChange out{
        path, stored["ModifyIndex"].integer(), std::nullopt, true, read_time(stored["ModifyTime"])
    };
    for (const auto& entry : items) {
        out.present.insert(entry.first);
    }
    for (std::size_t i = 1; i < context.arguments().size(); ++i) {
        const std::string word = context.argument(i);
        out.named.insert(word.substr(0, word.find('=')));
    }
    if (items == before["Items"].map()) {
        out.age = context.env().now() - out.written_at;
        return out;
    }
    const auto is_unchanged = [&](const std::string& key) {
        return items.contains(key) && items.at(key) == before["Items"][key].value();
    };
    if (!std::ranges::all_of(out.named, is_unchanged)) {
        std::erase_if(out.named, is_unchanged);
    }
    return out;
}

/// Applies `change` to the variable's items with check-and-set, and starts over if another writer
/// came first. A variable that does not exist has no items.
Result<int> change_items(
    Context& context, Api& api, const std::function<Result<void>(Value::Map&)>& change
) {
    constexpr Duration kRetryStep = milliseconds(20);
    const std::string path = trimmed_path(context.argument(0));
    if (path.empty() || path.contains('=')) {
        return context.usage_error("The first argument must be the variable's path");
    }
    for (int attempt = 0; attempt < kMergeTries; ++attempt) {
        context.env().sleep(kRetryStep * attempt);
        NL_TRY_OR(const Value current, api.find(variable_path(path)), "Error retrieving variable");
        Value::Map items = Doc(current)["Items"].map();
        NL_TRY_VOID(change(items));
        // Writing the same items again would still wake every template that reads them.
        if (items == Doc(current)["Items"].map()) {
            context.line("Variable \"{}\" is unchanged", path);
            warn_of_outdated_items(context, path, items);
            // A pipeline that repeats a failed command must fail again.
            return follow_variable_change(
                context, api, describe_item_change(context, path, current, items, current)
            );
        }
        const auto written = api.put(
            variable_path(path),
            {{"cas", fmt::format("{}", Doc(current)["ModifyIndex"].integer())}},
            Value::Map{{"Path", path}, {"Items", items}}
        );
        if (written && has_same_values(items, Doc(current)["Items"].map())) {
            context.line(
                "Variable \"{}\" is unchanged, and the values now apply to all versions", path
            );
            warn_of_outdated_items(context, path, items);
            return follow_variable_change(
                context,
                api,
                describe_item_change(context, path, current, Doc(current)["Items"].map(), current)
            );
        }
        if (written) {
            context.line(
                "{} variable \"{}\" with modify index {}",
                current.is_null() ? "Created" : "Updated",
                path,
                Doc(*written)["ModifyIndex"].integer()
            );
            warn_of_outdated_items(context, path, items);
            return follow_variable_change(
                context, api, describe_item_change(context, path, current, items, *written)
            );
        }
        // The body of a conflict holds the variable's items, so it is never printed.
        if (written.error().code != ErrorCode::Conflict) {
            return failure_of(written.error(), "Error writing variable");
        }
    }
    return failure(
        "Variable \"{}\" was not changed: it is locked, or {} attempts conflicted with other "
        "writers. Try again later.",
        path,
        kMergeTries
    );
}

Result<int> run_var_set(Context& context, Api& api) {
    Value::Map wanted;
    bool has_read_input = false;
    for (std::size_t i = 1; i < context.arguments().size(); ++i) {
        const std::string word = context.argument(i);
        const std::size_t equals = word.find('=');
        if (equals == std::string::npos || equals == 0) {
            // The word may be a secret, so only its position is named.
            return failure("Argument {} is not an item: items are written key=value", i + 1);
        }
        const std::string key = word.substr(0, equals);
        const std::string given = word.substr(equals + 1);
        if ((given == "-" || given == "@-") && std::exchange(has_read_input, true)) {
            return failure("Only one value can be read from standard input");
        }
        NL_TRY_OR(std::string value, item_value(context, given), "Error reading item \"{}\"", key);
        // An unset shell variable or a failed pipe must not erase a secret.
        if (value.empty()) {
            return failure("The value of \"{}\" is empty; `var unset` removes an item", key);
        }
        wanted.insert_or_assign(key, std::move(value));
    }
    warn_of_keys(context, wanted);
    std::string note;
    Result<int> code = change_items(context, api, [&](Value::Map& items) -> Result<void> {
        const Value::Map all = with_rebuilt_items(wanted, items);
        for (const auto& [key, value] : all) {
            items.insert_or_assign(key, value);
        }
        NL_TRY(note, adopt_unread_items(api, trimmed_path(context.argument(0)), all, items));
        return {};
    });
    if (code && !note.empty()) {
        context.warn_last(note);
    }
    return code;
}

Result<int> run_var_unset(Context& context, Api& api) {
    return change_items(context, api, [&](Value::Map& items) -> Result<void> {
        if (items.empty()) {
            return failure("Variable not found");
        }
        for (std::size_t i = 1; i < context.arguments().size(); ++i) {
            const std::string key = context.argument(i);
            if (items.erase(key) > 0) {
                continue;
            }
            if (key.contains('=')) {
                return failure("Argument {} is not a key: give keys without values", i + 1);
            }
            context.ui().warn(fmt::format("Variable does not contain \"{}\" item", key));
        }
        if (items.empty()) {
            return failure("A variable needs at least one item; `var purge` deletes the variable");
        }
        return {};
    });
}

// ---- locks

/// A program of its own, until it ends; its exit code, 128 and the signal's number if one ended it.
/// `meanwhile` is called about every tenth of a second and says false to have it ended.
int run_program(
    const std::vector<std::string>& words, bool shell, const std::function<bool()>& meanwhile
) {
    std::vector<std::string> argv = words;
    if (shell) {
        std::string line;
        for (const std::string& word : words) {
            line += (line.empty() ? "" : " ") + word;
        }
        argv = {"/bin/sh", "-c", line};
    }
    // This is the user's own command, so PATH applies as in a shell, with its relative entries.
    const char* path = std::getenv("PATH");
    const std::string_view search_path = path == nullptr ? io::kSystemProgramPath : path;
    const auto child = io::spawn_process(
        argv[0].contains('/') ? argv[0] : io::find_program(argv[0], search_path), argv
    );
    if (!child) {
        return 127;
    }
    const pid_t pid = *child;
    bool ended = false;
    while (true) {
        int status = 0;
        if (waitpid(pid, &status, WNOHANG) == pid) {
            return io::shell_exit_code(status);
        }
        if (!meanwhile() && !ended) {
            ended = true;
            kill(pid, SIGTERM);
        }
    }
}

Result<int> run_lock(Context& context) {
    constexpr Duration kPause = milliseconds(100);
    const std::string path = context.argument(0);
    std::vector<std::string> words = context.arguments();
    if (words.size() < 2) {
        return context.usage_error(
            fmt::format("Not enough arguments (expected >2, got {})", words.size())
        );
    }
    words.erase(words.begin());
    for (const auto& [flag, name] : {std::pair("ttl", "TTL"), std::pair("delay", "Lock Delay")}) {
        const std::string given = context.text(flag);
        if (!given.empty() && !parse_duration(given)) {
            return failure("Invalid {}: time: invalid duration \"{}\"", name, given);
        }
    }
    NL_TRY(const auto api, context.api());
    Value::Map lock;
    if (const std::string ttl = context.text("ttl"); !ttl.empty()) {
        lock.emplace("TTL", ttl);
    }
    if (const std::string delay = context.text("delay"); !delay.empty()) {
        lock.emplace("LockDelay", delay);
    }
    const auto send = [&](const char* operation, const Value::Map& body) {
        return api->exchange(
            "PUT",
            variable_path(path) + "?" + operation,
            {},
            write_json(Value(body), JsonStyle::Compact)
        );
    };
    // Whoever holds it may hold it for long: waiting is what a lock is for.
    std::int64_t failures = 0;
    Value held;
    while (true) {
        const auto reply = send("lock-acquire", {{"Path", path}, {"Lock", lock}});
        if (reply && reply->status == 200) {
            const auto value = parse_json(reply->body);
            held = value ? *value : Value();
            break;
        }
        const bool taken = reply && reply->status == 409;
        if (taken && context.on("early-return")) {
            return failure("Lock is already held");
        }
        if (!taken &&
            (!reply || reply->status < 500 || ++failures > context.flags().integer("max-retry"))) {
            return failure(
                "Error acquiring lock: {}",
                reply ? fmt::format("Unexpected response code: {} ({})", reply->status, reply->body)
                      : reply.error().message
            );
        }
        context.env().sleep(std::max(context.flags().duration("backoff"), kPause));
    }
    const std::string id = Doc(held)["Lock"]["ID"].text();
    const auto ttl = parse_duration(Doc(held)["Lock"]["TTL"].text());
    const Duration every = (ttl ? *ttl : seconds(15)) / 3;
    const Value::Map mine{{"Path", path}, {"Lock", Value::Map{{"ID", id}}}};
    if (context.on("verbose")) {
        // Standard output is the command's.
        context.ui().warn(fmt::format("Lock acquired on \"{}\"", path));
    }
    bool lost = false;
    WallTime renewed = context.env().now();
    const int code = run_program(words, context.on("shell"), [&] {
        context.env().sleep(kPause);
        if (!lost && context.env().now() - renewed >= every) {
            const auto reply = send("lock-renew", mine);
            // A server that cannot be reached now may be reached before the lock runs out.
            lost = reply && reply->status == 409;
            renewed = context.env().now();
        }
        return !lost;
    });
    if (lost) {
        return failure("The lock on \"{}\" was lost while the command ran", path);
    }
    if (const auto reply = send("lock-release", mine); !reply || reply->status != 200) {
        return failure("Error releasing lock: {}", reply ? reply->body : reply.error().message);
    }
    return code;
}

}  // namespace

void add_var_put_commands(Registry& registry) {
    registry.add("var put", "Write a variable", run_put)
        .usage("[options] <path> [<key>=<value>]...")
        .arguments(1, kManyArguments, "at least one argument: <path>")
        .help(
            "Writes a variable from the given items, or from a specification in a file (@file) or "
            "on standard\n"
            "input (-). A value can also be @file or -. Without -force, an existing variable is "
            "overwritten\n"
            "only if its modify index matches the one that you give."
        )
        .example("var put app/db user=u password=@secret.txt")
        .example("var put @spec.nv.hcl")
        .bool_flag("detach", kDetachFromVariable)
        .bool_flag("force", "Overwrite an existing variable, replacing all its items.")
        .bool_flag("verbose", "Print more details.")
        .text_flag(
            "check-index",
            "Write only if the modify index matches this value; 0 requires that the variable is "
            "new."
        )
        .text_flag(
            "in",
            "The specification's format, hcl or json. By default, it is detected from the first "
            "character."
        )
        .text_flag("out", "The output format: go-template, hcl, json, none or table.")
        .text_flag("template", "A Go template, with -out go-template.")
        .flag(page_flag());

    registry.add("var set", "Add or change items of a variable", run_var_set)
        .usage("[options] <path> <key>=<value>...")
        .arguments(2, kManyArguments, "at least two arguments: <path> and <key>=<value>")
        .help(
            "Sets the given items and keeps all others. The variable is created if it does not "
            "exist.\nA value may be @file, or - for standard input. Values are never printed."
        )
        .example("var set nomad/jobs/web password=@secret.txt")
        .bool_flag("detach", kDetachFromVariable);

    registry.add("var unset", "Remove items from a variable", run_var_unset)
        .usage("[options] <path> <key>...")
        .arguments(2, kManyArguments, "at least two arguments: <path> and <key>")
        .help("Removes the given items and keeps all others. `var purge` deletes a whole variable.")
        .example("var unset nomad/jobs/web old_password")
        .bool_flag("detach", kDetachFromVariable);

    registry.add("var lock", "Run a command while holding a variable's lock", run_lock)
        .usage("[options] <lock path> <command>...")
        .arguments(0, kManyArguments, "at least two arguments: <lock path> and <command>")
        .help(
            "Waits for the lock of a variable, runs the command while renewing the lock, and "
            "releases it.\n"
            "The exit code is the command's."
        )
        .example("var lock backup/lock ./backup.sh")
        .text_flag("ttl", "How long the lock remains valid without renewal.")
        .text_flag("delay", "How long a lost lock must wait before it can be acquired again.")
        .bool_flag("shell", "Run the command through a shell.", "true")
        .bool_flag("early-return", "Fail immediately if the lock is held.")
        .integer_flag("max-retry", "The maximum number of retries for failed requests.", "5")
        .duration_flag("backoff", "How long to wait between attempts to get the lock.", "1s")
        .bool_flag("verbose", "Print more details.")
        .flag({.name = "out", .kind = FlagKind::Text, .help = "Accepted.", .hidden = true})
        .runs_a_program();
}

}  // namespace nl::cli
