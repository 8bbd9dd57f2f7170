#include "server/verdicts/evidence.h"

#include "base/check.h"
#include "base/shell_quote.h"
#include "base/strings.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server::verdicts {
namespace {

std::string filled(std::string_view text, const Evidence& e, const StatusSubject& subject);

std::string value_named(std::string_view name, const Evidence& e, const StatusSubject& subject) {
    constexpr std::size_t kShortId = 8;
    if (name == "what") {
        return e.what;
    }
    if (name == "share") {
        return e.share;
    }
    if (name == "hint") {
        return filled(e.hint.help, e, subject);
    }
    if (name == "argument") {
        return e.hint.argument;
    }
    if (name == "version") {
        return fmt::format("{}", e.version.value_or(0));
    }
    if (name == "alloc" || name == "deployment") {
        return (name == "alloc" ? e.alloc : e.deployment).str().substr(0, kShortId);
    }
    if (name == "task") {
        return quote_hint_argument(e.task);
    }
    if (name == "namespace") {
        return subject.namespace_ == "default"
                   ? ""
                   : " -namespace=" + quote_hint_argument(subject.namespace_);
    }
    if (name == "node") {
        return std::string(subject.id.substr(0, kShortId));
    }
    if (name == "parent") {
        // A launched job reads the variables of the job that launched it.
        const std::size_t launch =
            std::min(subject.id.find("/periodic-"), subject.id.find("/dispatch-"));
        return quote_hint_argument(subject.id.substr(0, launch));
    }
    NL_ASSERT(name == "job");
    return quote_hint_argument(e.run_id.empty() ? subject.id : std::string_view(e.run_id));
}

/// Expands the placeholders in a built-in template. Inserted user data is never expanded.
std::string filled(std::string_view text, const Evidence& e, const StatusSubject& subject) {
    std::string out;
    for (std::size_t open = text.find('{'); open != text.npos; open = text.find('{')) {
        const std::size_t close = text.find('}', open);
        NL_ASSERT(close != text.npos);
        out += text.substr(0, open);
        const std::string_view name = text.substr(open + 1, close - open - 1);
        const std::string value = value_named(name, e, subject);
        out += value;
        text.remove_prefix(close + 1);
        // A hint may end in a command, which must not run into the next sentence.
        if (name == "hint" && !text.empty() && !value.empty() && !value.ends_with('.')) {
            out += '.';
        }
    }
    return out += text;
}

}  // namespace

model::Verdict verdict_of(
    const StatusRule& status_rule, const Evidence& evidence, const StatusSubject& subject
) {
    model::Verdict out;
    out.word = name_of(status_rule.word);
    out.tone = tone_of(status_rule.word);
    out.problem = !status_rule.help.empty();
    out.rank = static_cast<std::int64_t>(status_rule.word) + (out.problem ? 0 : kWordCount);
    out.since = evidence.since.unix_ns;
    out.until = evidence.until.unix_ns;
    out.cause = name_of(status_rule.cause);
    out.reason = filled(status_rule.reason, evidence, subject);
    std::ranges::replace_if(out.reason, [](unsigned char c) { return c < ' ' || c == 0x7F; }, ' ');
    if (!out.problem) {
        return out;
    }
    if (!evidence.hint.cause.empty() && status_rule.help.contains("{hint}")) {
        out.cause = evidence.hint.cause;
    }
    out.last_error = evidence.last_error;
    out.help = strings::trim(filled(status_rule.help, evidence, subject));
    out.action = status_rule.action.empty() ? evidence.hint.action : status_rule.action;
    out.alloc_id = evidence.alloc;
    out.task = evidence.task;
    out.job_version = evidence.version;
    out.run_id = evidence.run_id;
    return out;
}

std::string quote_hint_argument(std::string_view name) {
    const bool is_plain = std::ranges::all_of(name, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               std::string_view("-_./").contains(c);
    });
    return is_plain ? std::string(name) : shell_quote(name);
}

WallTime earlier(WallTime a, WallTime b) {
    return a.is_zero() || b.is_zero() ? std::max(a, b) : std::min(a, b);
}

std::string share_of(std::int64_t some, std::int64_t all, std::string_view noun) {
    return std::max(some, all) <= 1 ? fmt::format("its {}", noun)
                                    : fmt::format("{} of {} {}s", some, std::max(some, all), noun);
}

}  // namespace nl::server::verdicts
