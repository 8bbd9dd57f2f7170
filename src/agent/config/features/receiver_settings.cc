#include "agent/config/features/receiver_settings.h"

#include "agent/config/block_reader.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kRepeatMax = hours(24 * 7);
constexpr Duration kGiveUpMax = hours(24 * 30);
constexpr Duration kTimeoutMax = minutes(5);

/// `own` lists the keys specific to this receiver type.
void allow_receiver_keys(BlockReader& in, const Words& own) {
    Words keys{
        "type", "kinds", "namespaces", "jobs", "repeat", "give_up", "title", "text", "timeout"
    };
    keys.insert(keys.end(), own.begin(), own.end());
    in.allow_only(
        keys, "", " is not a valid setting for a receiver of type \"" + in.text("type") + "\""
    );
}

std::vector<std::string> read_texts(BlockReader& in, std::string_view key) {
    if (const Value* given = in.value(key);
        given != nullptr && given->as_list() == nullptr && in.text(key).empty()) {
        in.refuse("{} must be a list of strings", key);
    }
    return in.texts(key);
}

void read_period(BlockReader& in, std::string_view key, Duration most, Duration& out) {
    const std::string complaint =
        "must be a duration such as \"5m\", and at most " + nl::to_string(most);
    in.time(key, out, nanoseconds(1), most, complaint);
}

SecretSource read_secret_source(BlockReader& in, const std::string& key) {
    SecretSource out{in.text(key), in.text(key + "_file"), in.text(key + "_variable")};
    const int given =
        (out.value.empty() ? 0 : 1) + (out.file.empty() ? 0 : 1) + (out.variable.empty() ? 0 : 1);
    if (given > 1) {
        in.refuse("only one of {0}, {0}_file and {0}_variable may be set", key);
    }
    if (!out.file.empty() && !out.file.starts_with('/')) {
        in.refuse("{}_file must be an absolute path, not \"{}\"", key, out.file);
    }
    const std::size_t item = out.variable.find('#');
    if (!out.variable.empty() &&
        (item == std::string::npos || item == 0 || item + 1 == out.variable.size())) {
        in.reject_value(key + "_variable", "must be \"path#item\" or \"namespace:path#item\"");
    }
    return out;
}

void read_webhook(BlockReader& in, ReceiverSettings& out, bool is_heartbeat) {
    Words keys{
        "url",
        "url_file",
        "url_variable",
        "token",
        "token_file",
        "token_variable",
        "headers",
        "ca_file"
    };
    if (is_heartbeat) {
        out.type = ReceiverSettings::Type::Heartbeat;
        keys.insert(keys.end(), {"type", "interval", "timeout"});
        in.allow_only(keys, "", " is not a valid setting for a receiver of type \"heartbeat\"");
        read_period(in, "interval", kRepeatMax, out.interval);
    } else {
        out.type = ReceiverSettings::Type::Webhook;
        keys.emplace_back("body");
        allow_receiver_keys(in, keys);
    }
    out.url = read_secret_source(in, "url");
    out.token = read_secret_source(in, "token");
    for (const auto& [name, value] : in.block("headers")) {
        if (is_header_line(name, value)) {
            out.headers[name] = *value.as_string();
        } else {
            in.refuse(
                "headers: \"{}\" must be a valid header with a single-line string value", name
            );
        }
    }
    if (!out.url.is_set()) {
        in.refuse("one of url, url_file and url_variable is required");
    }
    const std::string& url = out.url.value;
    if (!url.empty() && !url.starts_with("http://") && !url.starts_with("https://")) {
        in.refuse("url must begin with http:// or https://");
    }
}

/// Returns true if the address is safe to use in an SMTP command.
bool is_mail_address(std::string_view address) {
    const std::size_t at = address.find('@');
    return at != std::string_view::npos && at > 0 && at + 1 < address.size() &&
           address.find('@', at + 1) == std::string_view::npos &&
           std::ranges::none_of(address, [](char c) {
               return static_cast<unsigned char>(c) <= ' ' || c == '<' || c == '>' || c == ',' ||
                      c == ';' || c == '"' || c == '\x7f';
           });
}

void read_mail(BlockReader& in, ReceiverSettings& out) {
    out.type = ReceiverSettings::Type::Mail;
    allow_receiver_keys(
        in,
        {"server",
         "from",
         "to",
         "username",
         "password",
         "password_file",
         "password_variable",
         "starttls",
         "ca_file"}
    );
    out.server = in.text("server");
    if (!out.server.starts_with("smtp://") && !out.server.starts_with("smtps://")) {
        in.reject_value(
            "server",
            "must be a URL such as \"smtp://mail.example.com:587\" or \"smtps://mail.example.com\""
        );
    }
    if (out.server.find('@') != std::string::npos) {
        in.refuse("server must not contain credentials: use username and password_file");
    }
    out.from = in.text("from");
    out.to = read_texts(in, "to");
    if (out.to.empty()) {
        in.refuse("\"to\" must list at least one email address");
    }
    for (const std::string& address : out.to) {
        if (!is_mail_address(address)) {
            in.refuse("to: \"{}\" is not an email address such as \"ops@example.com\"", address);
        }
    }
    if (!is_mail_address(out.from)) {
        in.reject_value("from", "is not an email address such as \"nomad@example.com\"");
    }
    out.username = in.text("username");
    out.password = read_secret_source(in, "password");
    if (out.username.empty() != !out.password.is_set()) {
        in.refuse("username and password must be set together");
    }
    // Require TLS by default when a password is sent.
    out.starttls = in.text("starttls").empty() && out.username.empty()
                       ? "optional"
                       : in.word("starttls", {"required", "optional", "off"});
}

void read_command(BlockReader& in, ReceiverSettings& out) {
    out.type = ReceiverSettings::Type::Command;
    allow_receiver_keys(in, {"command", "body"});
    out.command = read_texts(in, "command");
    if (out.command.empty() || !out.command.front().starts_with('/')) {
        in.refuse("command must be a list that begins with the absolute path of a program");
    }
}

void read_notification_rules(BlockReader& in, server::NotificationRules& rules) {
    Words known;
    for (const server::NoticeKindName& one : server::kNoticeKinds) {
        if (one.kind != server::NoticeKind::Test) {
            known.push_back(one.name);
        }
    }
    for (const std::string& kind : read_texts(in, "kinds")) {
        const auto parsed = server::parse_notice_kind(kind);
        if (parsed && *parsed != server::NoticeKind::Test) {
            rules.kinds.push_back(*parsed);
        } else {
            in.refuse("kinds: \"{}\" is unknown; valid kinds: {}", kind, join_choices(known, ", "));
        }
    }
    rules.namespaces = read_texts(in, "namespaces");
    rules.jobs = read_texts(in, "jobs");
    read_period(in, "repeat", kRepeatMax, rules.repeat);
    read_period(in, "give_up", kGiveUpMax, rules.give_up);
}

Result<ReceiverSettings> read_receiver(const std::string& name, const ValueMap& block) {
    BlockReader in("notify \"" + name + "\"", block);
    ReceiverSettings out;
    const std::string type = in.text("type");
    if (type == "webhook" || type == "heartbeat") {
        read_webhook(in, out, type == "heartbeat");
    } else if (type == "mail") {
        read_mail(in, out);
    } else if (type == "command") {
        read_command(in, out);
    } else {
        in.reject_value("type", "is unknown: use webhook, mail, command or heartbeat");
    }
    out.ca_file = in.text("ca_file");
    read_period(in, "timeout", kTimeoutMax, out.timeout);
    out.rules.receiver = name;
    read_notification_rules(in, out.rules);
    out.templates = {in.text("title"), in.text("text"), in.text("body")};
    const auto example = server::example_notification(server::NoticeKind::JobFailed, WallTime{});
    if (const auto tried = server::render(example, out.templates, "global"); !tried) {
        in.refuse("{}", tried.error().message);
    }
    NL_TRY_VOID(in.verdict());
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
                "notify must be a labeled block: notify \"ops\" {{ type = \"webhook\" ... }}"
            );
        }
        NL_TRY(ReceiverSettings one, read_receiver(name, *block));
        out.push_back(std::move(one));
    }
    if (out.size() > kReceiversMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "too many notify blocks: {} (limit {})",
            out.size(),
            kReceiversMax
        );
    }
    return out;
}

}  // namespace nl::agent
