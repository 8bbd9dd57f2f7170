#include "agent/notifications/receiver_settings.h"

#include "agent/config/value_options.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kRepeatMax = hours(24 * 7);
constexpr Duration kGiveUpMax = hours(24 * 30);
constexpr Duration kTimeoutMax = minutes(5);

using Keys = std::vector<std::string_view>;

const Keys kCommonKeys{
    "type", "kinds", "namespaces", "jobs", "repeat", "give_up", "title", "text", "timeout"
};
const Keys kWebhookKeys{
    "url",
    "url_file",
    "url_variable",
    "token",
    "token_file",
    "token_variable",
    "headers",
    "ca_file",
    "body"
};
const Keys kMailKeys{
    "server",
    "from",
    "to",
    "username",
    "password",
    "password_file",
    "password_variable",
    "starttls",
    "ca_file"
};
const Keys kCommandKeys{"command", "body"};

/// One block, whose problems name it.
class BlockReader {
public:
    BlockReader(const std::string& name, const ValueMap& block) : name_(name), block_(block) {}

    template <class... Args>
    std::unexpected<Error> wrong(fmt::format_string<Args...> format, Args&&... args) const {
        return fail(
            ErrorCode::InvalidArgument,
            "notify \"{}\": {}",
            name_,
            fmt::format(format, std::forward<Args>(args)...)
        );
    }

    Result<void> check_keys(std::string_view type, const Keys& own) const {
        for (const auto& [key, value] : block_) {
            if (std::ranges::find(kCommonKeys, key) == kCommonKeys.end() &&
                std::ranges::find(own, key) == own.end()) {
                return wrong(
                    "{} is no setting of a receiver of type \"{}\"; there are {}, {}",
                    key,
                    type,
                    fmt::join(kCommonKeys, ", "),
                    fmt::join(own, ", ")
                );
            }
        }
        return {};
    }

    std::string text(std::string_view key) const { return text_option(block_, key); }

    Result<std::vector<std::string>> list(std::string_view key) const {
        if (!block_.contains(std::string(key))) {
            return std::vector<std::string>{};
        }
        if (auto list = list_option(block_, key)) {
            return std::move(*list);
        }
        if (std::string one = text(key); !one.empty()) {
            return std::vector<std::string>{std::move(one)};
        }
        return wrong("{} must be a list of strings", key);
    }

    Result<void> duration(std::string_view key, Duration most, Duration& out) const {
        const std::string written = text(key);
        if (!block_.contains(std::string(key))) {
            return {};
        }
        const auto parsed = parse_duration(written);
        if (!parsed || parsed->ns <= 0 || *parsed > most) {
            return wrong(
                "{} = \"{}\" is no time such as \"5m\", or is more than {}",
                key,
                written,
                nl::to_string(most)
            );
        }
        out = *parsed;
        return {};
    }

    Result<SecretSource> secret(const std::string& key) const {
        SecretSource out{text(key), text(key + "_file"), text(key + "_variable")};
        const int given = (out.value.empty() ? 0 : 1) + (out.file.empty() ? 0 : 1) +
                          (out.variable.empty() ? 0 : 1);
        if (given > 1) {
            return wrong("only one of {0}, {0}_file and {0}_variable may be set", key);
        }
        if (!out.file.empty() && !out.file.starts_with('/')) {
            return wrong("{}_file must be an absolute path, not \"{}\"", key, out.file);
        }
        const std::size_t item = out.variable.find('#');
        if (!out.variable.empty() &&
            (item == std::string::npos || item == 0 || item + 1 == out.variable.size())) {
            return wrong(
                "{}_variable = \"{}\" must be \"path#item\" or \"namespace:path#item\"",
                key,
                out.variable
            );
        }
        return out;
    }

    Result<StringMap> headers() const {
        StringMap out;
        for (const auto& [name, value] : block_option(block_, "headers")) {
            const std::string* text = value.as_string();
            const bool is_name = !name.empty() && std::ranges::all_of(name, [](char c) {
                return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
                       c == '-' || c == '_';
            });
            if (text == nullptr || !is_name || text->find_first_of("\r\n") != std::string::npos) {
                return wrong("headers: \"{}\" is no header with one line of text", name);
            }
            out[name] = *text;
        }
        return out;
    }

private:
    const std::string& name_;
    const ValueMap& block_;
};

bool is_web_address(std::string_view url) {
    return url.starts_with("http://") || url.starts_with("https://");
}

Result<void> read_webhook(const BlockReader& in, ReceiverSettings& out) {
    out.type = ReceiverSettings::Type::Webhook;
    NL_TRY_VOID(in.check_keys("webhook", kWebhookKeys));
    NL_TRY(out.url, in.secret("url"));
    NL_TRY(out.token, in.secret("token"));
    NL_TRY(out.headers, in.headers());
    if (!out.url.is_set()) {
        return in.wrong("url, url_file or url_variable must say where messages go");
    }
    if (!out.url.value.empty() && !is_web_address(out.url.value)) {
        return in.wrong("url must begin with http:// or https://");
    }
    return {};
}

/// What may stand between < and > of an SMTP command.
bool is_mail_address(std::string_view address) {
    const std::size_t at = address.find('@');
    return at != std::string_view::npos && at > 0 && at + 1 < address.size() &&
           address.find('@', at + 1) == std::string_view::npos &&
           std::ranges::none_of(address, [](char c) {
               return static_cast<unsigned char>(c) <= ' ' || c == '<' || c == '>' || c == ',' ||
                      c == ';' || c == '"' || c == '\x7f';
           });
}

Result<void> read_mail(const BlockReader& in, ReceiverSettings& out) {
    out.type = ReceiverSettings::Type::Mail;
    NL_TRY_VOID(in.check_keys("mail", kMailKeys));
    out.server = in.text("server");
    if (!out.server.starts_with("smtp://") && !out.server.starts_with("smtps://")) {
        return in.wrong(
            "server = \"{}\" must be as \"smtp://mail.example.com:587\" or "
            "\"smtps://mail.example.com\"",
            out.server
        );
    }
    if (out.server.find('@') != std::string::npos) {
        return in.wrong("server must not hold credentials: use username and password_file");
    }
    out.from = in.text("from");
    NL_TRY(out.to, in.list("to"));
    if (out.to.empty()) {
        return in.wrong("to must name at least one address");
    }
    for (const std::string& address : out.to) {
        if (!is_mail_address(address)) {
            return in.wrong("to: \"{}\" is no address such as \"ops@example.com\"", address);
        }
    }
    if (!is_mail_address(out.from)) {
        return in.wrong("from = \"{}\" is no address such as \"nomad@example.com\"", out.from);
    }
    out.username = in.text("username");
    NL_TRY(out.password, in.secret("password"));
    if (out.username.empty() != !out.password.is_set()) {
        return in.wrong("username and password belong together");
    }
    out.starttls = in.text("starttls");
    if (out.starttls.empty()) {
        // A password never goes over a connection that anybody reads.
        out.starttls = out.username.empty() ? "optional" : "required";
    }
    constexpr std::array<std::string_view, 3> kWords{"required", "optional", "off"};
    if (std::ranges::find(kWords, out.starttls) == kWords.end()) {
        return in.wrong(
            "starttls = \"{}\" is unknown: use {}", out.starttls, fmt::join(kWords, " or ")
        );
    }
    return {};
}

Result<void> read_command(const BlockReader& in, ReceiverSettings& out) {
    out.type = ReceiverSettings::Type::Command;
    NL_TRY_VOID(in.check_keys("command", kCommandKeys));
    NL_TRY(out.command, in.list("command"));
    if (out.command.empty() || !out.command.front().starts_with('/')) {
        return in.wrong("command must be a list that begins with the absolute path of a program");
    }
    return {};
}

Result<ReceiverSettings> read_receiver(const std::string& name, const ValueMap& block) {
    const BlockReader in(name, block);
    ReceiverSettings out;
    const std::string type = in.text("type");
    if (type == "webhook") {
        NL_TRY_VOID(read_webhook(in, out));
    } else if (type == "mail") {
        NL_TRY_VOID(read_mail(in, out));
    } else if (type == "command") {
        NL_TRY_VOID(read_command(in, out));
    } else {
        return in.wrong("type = \"{}\" is unknown: use webhook, mail or command", type);
    }
    out.ca_file = in.text("ca_file");
    NL_TRY_VOID(in.duration("timeout", kTimeoutMax, out.timeout));
    server::NotificationRules& rules = out.rules;
    rules.receiver = name;
    NL_TRY(const std::vector<std::string> kinds, in.list("kinds"));
    for (const std::string& kind : kinds) {
        const auto parsed = server::parse_notice_kind(kind);
        if (!parsed || *parsed == server::NoticeKind::Test) {
            std::vector<std::string_view> known;
            for (const server::NoticeKindName& one : server::kNoticeKinds) {
                if (one.kind != server::NoticeKind::Test) {
                    known.push_back(one.name);
                }
            }
            return in.wrong("kinds: \"{}\" is unknown; there are {}", kind, fmt::join(known, ", "));
        }
        rules.kinds.push_back(*parsed);
    }
    NL_TRY(rules.namespaces, in.list("namespaces"));
    NL_TRY(rules.jobs, in.list("jobs"));
    NL_TRY_VOID(in.duration("repeat", kRepeatMax, rules.repeat));
    NL_TRY_VOID(in.duration("give_up", kGiveUpMax, rules.give_up));
    out.templates = {in.text("title"), in.text("text"), in.text("body")};
    const auto example = server::example_notification(server::NoticeKind::JobFailed, WallTime{});
    if (const auto tried = server::render(example, out.templates, "global"); !tried) {
        return in.wrong("{}", tried.error().message);
    }
    return out;
}

}  // namespace

Result<std::vector<ReceiverSettings>> receiver_settings(const ValueMap& notify) {
    std::vector<ReceiverSettings> out;
    for (const auto& [name, value] : notify) {
        const Value::List* list = value.as_list();
        const Value::Map* block =
            list != nullptr && list->size() == 1 ? list->front().as_map() : value.as_map();
        if (block == nullptr) {
            return fail(
                ErrorCode::InvalidArgument,
                "notify must be blocks with names: notify \"ops\" {{ type = \"webhook\" ... }}"
            );
        }
        NL_TRY(ReceiverSettings one, read_receiver(name, *block));
        out.push_back(std::move(one));
    }
    if (out.size() > kReceiversMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "{} notify blocks are given, and {} are allowed",
            out.size(),
            kReceiversMax
        );
    }
    return out;
}

}  // namespace nl::agent
