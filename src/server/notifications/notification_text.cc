#include "server/notifications/notification_text.h"

#include "base/strings.h"
#include "hcl/eval.h"
#include "hcl/syntax/parser.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

/// Size limits of a notice, a title and the complete text. Longer strings are truncated.
constexpr std::size_t kNoticeBytesMax = 1000;
constexpr std::size_t kTitleBytesMax = 250;
constexpr std::size_t kTextBytesMax = 64U << 10;
constexpr std::size_t kStepsMax = 100'000;

/// Truncates at a UTF-8 character boundary.
std::string clipped(std::string text, std::size_t bytes_max) {
    if (text.size() <= bytes_max) {
        return text;
    }
    text.resize(strings::character_start(text, bytes_max));
    return text + "...";
}

/// Replaces control characters, because a title is used in mail headers and log lines.
std::string one_line(std::string text) {
    std::ranges::replace_if(
        text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' '
    );
    return text;
}

/// Chat services read mentions and disguised links even in plain text, and each escapes them in its
/// own way. So this disarms only those forms, with characters that look the same everywhere.
std::string without_markup(std::string text) {
    for (const char* form : {"!", "@", "#", "users/", "http", "mailto:", "slack:", "tel:"}) {
        text = strings::replace_all(text, fmt::format("<{}", form), fmt::format("\u2039{}", form));
    }
    for (const char* name : {"everyone", "here", "channel", "all"}) {
        text = strings::replace_all(text, fmt::format("@{}", name), fmt::format("@\u200b{}", name));
    }
    return strings::replace_all(text, "](", "]\u200b(");
}

std::string default_title(const Notification& n) {
    const std::string& first = n.notices.front().text;
    if (n.count == 1) {
        return first;
    }
    const Notice& last = n.notices.back();
    const auto is_about_last = [&](const Notice& one) { return one.object == last.object; };
    if (last.is_resolved && n.count == n.notices.size() &&
        std::ranges::all_of(n.notices, is_about_last)) {
        // The problem has come and gone since the previous message.
        return last.text;
    }
    const auto* const kind = std::ranges::find(kNoticeKinds, n.kind, &NoticeKindName::kind);
    return n.job_id.empty() ? fmt::format("{} {}", n.count, kind->many)
                            : fmt::format("{} {} of job \"{}\"", n.count, kind->many, n.job_id);
}

std::string default_text(const Notification& n) {
    std::string out;
    for (const Notice& notice : n.notices) {
        out +=
            fmt::format("{}  {}\n", to_rfc3339(notice.time), clipped(notice.text, kNoticeBytesMax));
        out +=
            notice.last_error.empty() ? "" : fmt::format("  Last error: {}\n", notice.last_error);
        out += notice.help.empty()
                   ? ""
                   : fmt::format("  Help: {}\n", clipped(notice.help, kNoticeBytesMax));
    }
    if (n.count > n.notices.size()) {
        out +=
            fmt::format("and {} more, until {}\n", n.count - n.notices.size(), to_rfc3339(n.last));
    }
    return out;
}

Result<std::string> fill(
    std::string_view name, const std::string& written, const hcl::Scope& scope
) {
    static const hcl::FunctionTable functions = hcl::standard_functions();
    hcl::FunctionEnvironment environment;
    hcl::SourceNames names;
    hcl::Diagnostics problems;
    std::size_t steps = hcl::kMaxEvaluationSteps - kStepsMax;
    const hcl::ExprPtr parsed =
        hcl::parse_template(written, names.add(std::string(name)), problems);
    hcl::Value value;
    if (parsed != nullptr && !problems.has_errors()) {
        value = hcl::evaluate(
            *parsed,
            {.scope = &scope, .functions = &functions, .environment = &environment, .steps = &steps
            },
            problems
        );
    }
    if (problems.has_errors()) {
        return fail(ErrorCode::InvalidArgument, "{}", hcl::first_error(problems, names));
    }
    const auto text = hcl::convert(value, hcl::Kind::String);
    if (!text || !text->is_usable()) {
        return fail(ErrorCode::InvalidArgument, "{}: the template does not produce a string", name);
    }
    return text->as_string();
}

Value::Map values_of(const Notification& n, const std::string& region) {
    Value::List notices;
    for (const Notice& notice : n.notices) {
        notices.emplace_back(Value::Map{
            {"text", without_markup(clipped(notice.text, kNoticeBytesMax))},
            {"time", to_rfc3339(notice.time)},
            {"namespace", notice.namespace_},
            {"job", notice.job_id},
            {"object", notice.object},
            {"last_error", without_markup(notice.last_error)},
            {"help", clipped(notice.help, kNoticeBytesMax)},
            {"resolved", notice.is_resolved}
        });
    }
    return {
        {"kind", std::string(to_string(n.kind))},
        {"namespace", n.namespace_},
        {"job", n.job_id},
        {"region", region},
        {"count", static_cast<std::int64_t>(n.count)},
        {"first_time", to_rfc3339(n.first)},
        {"last_time", to_rfc3339(n.last)},
        {"notices", std::move(notices)}
    };
}

}  // namespace

Result<NotificationText> render(
    const Notification& notification,
    const NotificationTemplates& templates,
    const std::string& region
) {
    NotificationText out;
    Value::Map values = values_of(notification, region);
    const auto filled = [&](std::string_view name, const std::string& written) {
        const hcl::Scope scope{
            .parent = nullptr, .variables = hcl::from_plain(Value(values)).attributes()
        };
        return fill(name, written, scope);
    };
    out.title = without_markup(default_title(notification));
    values["title"] = out.title;
    if (!templates.title.empty()) {
        NL_TRY(out.title, filled("title", templates.title));
    }
    out.title = clipped(one_line(std::move(out.title)), kTitleBytesMax);
    values["title"] = out.title;
    out.text = without_markup(default_text(notification));
    values["text"] = out.text;
    if (!templates.text.empty()) {
        NL_TRY(out.text, filled("text", templates.text));
    }
    out.text = clipped(std::move(out.text), kTextBytesMax);
    values["text"] = out.text;
    if (templates.body.empty()) {
        out.body = wire::write_json(Value(values));
        return out;
    }
    NL_TRY(out.body, filled("body", templates.body));
    if (out.body.size() > kTextBytesMax * 4) {
        return fail(
            ErrorCode::TooLarge,
            "body: the template's output is too large ({} bytes)",
            out.body.size()
        );
    }
    return out;
}

Notification example_notification(NoticeKind kind, WallTime now) {
    Notice notice{
        .kind = kind,
        .namespace_ = {},
        .job_id = {},
        .object = {},
        .text = "this is a test notification from the cluster",
        .index = {},
        .time = now
    };
    return {
        .receiver = {},
        .kind = kind,
        .namespace_ = {},
        .job_id = {},
        .count = 1,
        .notices = {notice},
        .first = now,
        .last = now
    };
}

}  // namespace nl::server
