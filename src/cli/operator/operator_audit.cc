// operator audit: whether an audit log is as it was written.

#include "agent/audit/audit_sink.h"
#include "audit/chain.h"
#include "cli/commands.h"
#include "cli/context.h"

#include <fstream>

namespace nl::cli {

namespace {

/// The path of an audit log as this agent's configuration usually has it.
constexpr const char* kUsualPath = "/var/lib/nomad-lite/audit/audit.log";

int run_verify(Context& context) {
    std::optional<audit::Head> noted;
    if (const std::string text = context.text("head"); !text.empty()) {
        const auto parsed = audit::Head::parse(text);
        if (!parsed) {
            return context.fail("-head: {}", parsed.error().message);
        }
        noted = *parsed;
    }
    const std::string path = context.arguments().empty() ? kUsualPath : context.argument(0);
    const std::vector<std::string> files = agent::audit_files(path);
    if (files.empty()) {
        return context.fail("There is no audit log at {}", path);
    }
    audit::Verifier verifier;
    bool is_found = false;
    for (const std::string& file : files) {
        std::ifstream in(file);
        std::string line;
        std::uint64_t number = 0;
        while (std::getline(in, line)) {
            ++number;
            if (const auto taken = verifier.take(line); !taken) {
                return context.fail("{}:{}: {}", file, number, taken.error().message);
            }
            is_found = is_found || (noted && *noted == verifier.head());
        }
        if (!in.eof()) {
            return context.fail("{} cannot be read", file);
        }
    }
    if (const auto whole = verifier.finish(); !whole) {
        return context.fail("{}: {}", files.back(), whole.error().message);
    }
    if (noted && !is_found) {
        return context.fail(
            "The log does not contain the head {}: its end was cut off, or it was written anew",
            noted->str()
        );
    }
    context.line(
        "{} lines in {} file{} are as they were written",
        verifier.lines(),
        files.size(),
        files.size() == 1 ? "" : "s"
    );
    if (verifier.first() > 0) {
        context.line("It begins with line {}: older files are gone", verifier.first());
    }
    context.line("Head: {}", verifier.head().str());
    return 0;
}

}  // namespace

Command operator_audit_verify_command() {
    return {
        .path = "operator audit verify",
        .usage = "[options] [path]",
        .synopsis = "Check that an audit log is as it was written",
        .help =
            "Reads the files of an audit log, oldest first, and names the first line that was "
            "changed,\nadded or taken out. The path is that of the file that is written now, or "
            "its folder.\n\nWhoever can write the files can also write all of them anew, or cut "
            "off their end. Keep the\nhead that this command prints somewhere else, and give it "
            "the next time.\n\nExample:\n\n  $ nomad-lite operator audit verify "
            "/var/lib/nomad-lite/audit/audit.log",
        .flags =
            {{.name = "head",
              .kind = FlagKind::Text,
              .help = "A head that was noted before, and has to be there."}},
        .arguments = {.least = 0, .most = 1, .words = "one argument: [path]"},
        .run = run_verify,
        .family = Family::Local,
    };
}

}  // namespace nl::cli
