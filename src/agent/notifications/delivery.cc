#include "agent/notifications/delivery.h"

#include "agent/notifications/mail_message.h"
#include "base/check.h"
#include "base/strings.h"
#include "hcl/user_text.h"
#include "io/clock.h"
#include "io/curl_handle.h"
#include "io/entropy.h"
#include "io/files.h"
#include "request/response_class.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <utility>

namespace nl::agent {
namespace {

using server::DeliveryResult;

constexpr std::size_t kSecretBytesMax = 64U << 10;
constexpr std::size_t kAnswerBytesMax = 64U << 10;
constexpr std::size_t kReasonBytesMax = 300;
constexpr long kSmtpLoginDenied = 535;
/// The longest pause that a receiver may ask for.
constexpr std::int64_t kRetryAfterSecondsMax = 3600;

struct SecretTexts {
    std::string url;
    std::string token;
    std::string password;
};

Result<std::string> read_secret(const SecretSource& source, const ReadVariable& read_variable) {
    if (!source.variable.empty()) {
        return read_variable(source.variable);
    }
    if (source.file.empty()) {
        return source.value;
    }
    NL_TRY(const Bytes bytes, io::read_file(source.file, kSecretBytesMax));
    // A signing key may be binary.
    std::string text = hcl::user_text(bytes, source.file).value_or(bytes);
    while (!text.empty() && static_cast<unsigned char>(text.back()) <= ' ') {
        text.pop_back();
    }
    return text;
}

/// Redacts secrets from an error message.
std::string without(std::string text, const SecretTexts& secrets) {
    for (const std::string* secret : {&secrets.url, &secrets.token, &secrets.password}) {
        for (std::size_t at = secret->empty() ? text.npos : text.find(*secret); at != text.npos;
             at = text.find(*secret, at)) {
            text.replace(at, secret->size(), "<secret>");
            at += 8;
        }
    }
    return text;
}

std::size_t keep_answer(char* data, std::size_t size, std::size_t count, void* to) {
    std::string& answer = *static_cast<std::string*>(to);
    answer.append(data, std::min(size * count, kAnswerBytesMax - answer.size()));
    return size * count;
}

/// libcurl passes each line of an SMTP server as a header.
std::size_t keep_mail_error(char* data, std::size_t size, std::size_t count, void* to) {
    if (size * count > 0 && (data[0] == '4' || data[0] == '5')) {
        keep_answer(data, size, count, to);
    }
    return size * count;
}

/// Adds the receiver's own words, on one line. They may repeat the path of a secret URL.
std::string with_answer(std::string problem, std::string answer, const SecretTexts& secrets) {
    const std::size_t path = secrets.url.find('/', std::strlen("https://"));
    if (path != std::string::npos && path + 1 < secrets.url.size()) {
        for (const std::string_view part : strings::split(secrets.url, "?", 2)) {
            const std::string_view secret = part.data() == secrets.url.data()
                                                ? part.substr(std::min(path + 1, part.size()))
                                                : part;
            answer = secret.empty() ? answer : strings::replace_all(answer, secret, "<secret>");
        }
    }
    answer = without(std::move(answer), secrets).substr(0, kReasonBytesMax);
    std::ranges::replace_if(answer, [](unsigned char c) { return c < ' ' || c > '~'; }, ' ');
    const std::string_view reason = strings::trim(answer);
    return problem.empty() || reason.empty() ? problem : fmt::format("{}: {}", problem, reason);
}

struct Unsent {
    std::string_view rest;
};
std::size_t give_mail(char* to, std::size_t size, std::size_t count, void* from) {
    std::string_view& rest = static_cast<Unsent*>(from)->rest;
    const std::size_t taken = std::min(size * count, rest.size());
    std::memcpy(to, rest.data(), taken);
    rest.remove_prefix(taken);
    return taken;
}

class Transfer : public io::CurlHandle {
public:
    /// `answer` must outlive the handle, whose cleanup still reads from a mail server.
    Transfer(
        io::CurlProtocols protocols,
        const ReceiverSettings& receiver,
        const std::atomic<bool>& stopping,
        std::string& answer
    )
        : CurlHandle(protocols, io::CurlProxy::from_environment()) {
        set(CURLOPT_TIMEOUT_MS, static_cast<long>(receiver.timeout.ms()));
        cancel_when([&stopping] { return stopping.load(); });
        set(CURLOPT_WRITEFUNCTION, keep_answer);
        set(CURLOPT_WRITEDATA, static_cast<void*>(&answer));
        if (!receiver.ca_file.empty()) {
            set(CURLOPT_CAINFO, receiver.ca_file.c_str());
        }
    }

    /// Runs the transfer and stores the response code. Returns the error, or "" on success.
    std::string run(long& response_code) {
        const CURLcode result = perform();
        // Microsoft 365 denies a login with 550, which would otherwise reject the message.
        response_code = result == CURLE_LOGIN_DENIED ? kSmtpLoginDenied : status();
        return result == CURLE_OK ? "" : error_text(result);
    }

    /// Returns the response's Retry-After delay.
    Duration requested_retry_delay() const {
        curl_off_t given = 0;
        curl_easy_getinfo(get(), CURLINFO_RETRY_AFTER, &given);
        return seconds(std::clamp<std::int64_t>(given, 0, kRetryAfterSecondsMax));
    }
};

Delivery send_webhook(
    const ReceiverSettings& receiver,
    const server::NotificationText& text,
    const SecretTexts& secrets,
    const std::atomic<bool>& stopping
) {
    if (!secrets.url.starts_with("http://") && !secrets.url.starts_with("https://")) {
        return {DeliveryResult::Away, "the webhook URL must start with http:// or https://"};
    }
    std::string answer;
    Transfer transfer(io::CurlProtocols::HttpOrHttps, receiver, stopping, answer);
    transfer.set(CURLOPT_URL, secrets.url.c_str());
    StringMap lines = receiver.headers;
    lines.emplace("Content-Type", "application/json");
    for (const auto& [name, value] : lines) {
        transfer.add_header(name + ": " + value);
    }
    // Disable "Expect: 100-continue", because the body is small.
    transfer.add_header("Expect:");
    if (!secrets.token.empty()) {
        if (secrets.token.find_first_of("\r\n") != std::string::npos) {
            return {DeliveryResult::Away, "the webhook token must not contain line breaks"};
        }
        transfer.add_header("Authorization: Bearer " + secrets.token);
    }
    if (receiver.type != ReceiverSettings::Type::Heartbeat) {
        transfer.set(CURLOPT_POSTFIELDSIZE, static_cast<long>(text.body.size()));
        transfer.set(CURLOPT_POSTFIELDS, text.body.c_str());
    }
    long status = 0;
    if (std::string problem = transfer.run(status); !problem.empty()) {
        return {DeliveryResult::Away, std::move(problem)};
    }
    Delivery out = classify_webhook_response(status);
    out.problem = with_answer(std::move(out.problem), answer, secrets);
    out.wait = transfer.requested_retry_delay();
    return out;
}

Delivery send_mail(
    const ReceiverSettings& receiver,
    const server::NotificationText& text,
    const SecretTexts& secrets,
    const std::atomic<bool>& stopping
) {
    const std::string domain = receiver.from.substr(receiver.from.find('@') + 1);
    const std::string mail = write_mail(
        {.from = receiver.from,
         .to = receiver.to,
         .subject = text.title,
         .text = text.text,
         .time = io::wall_now(),
         .id = io::random_uuid().str() + "@" + domain}
    );
    std::string answer;
    Transfer transfer(io::CurlProtocols::SmtpOrSmtps, receiver, stopping, answer);
    transfer.set(CURLOPT_HEADERFUNCTION, keep_mail_error);
    transfer.set(CURLOPT_HEADERDATA, static_cast<void*>(&answer));
    transfer.set(CURLOPT_URL, receiver.server.c_str());
    const long tls = receiver.starttls == "required" ? static_cast<long>(CURLUSESSL_ALL)
                     : receiver.starttls == "off"    ? static_cast<long>(CURLUSESSL_NONE)
                                                     : static_cast<long>(CURLUSESSL_TRY);
    transfer.set(CURLOPT_USE_SSL, tls);
    if (!receiver.username.empty()) {
        transfer.set(CURLOPT_USERNAME, receiver.username.c_str());
        transfer.set(CURLOPT_PASSWORD, secrets.password.c_str());
    }
    const std::string from = "<" + receiver.from + ">";
    transfer.set(CURLOPT_MAIL_FROM, from.c_str());
    for (const std::string& address : receiver.to) {
        transfer.append(CURLOPT_MAIL_RCPT, "<" + address + ">");
    }
    // One invalid recipient must not block the others.
    transfer.set(CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L);
    Unsent unsent{mail};
    transfer.set(CURLOPT_UPLOAD, 1L);
    transfer.set(CURLOPT_READFUNCTION, give_mail);
    transfer.set(CURLOPT_READDATA, static_cast<void*>(&unsent));
    long status = 0;
    std::string problem = transfer.run(status);
    return classify_mail_response(status, with_answer(std::move(problem), answer, secrets));
}

Delivery send_to_program(
    const ReceiverSettings& receiver,
    const server::Notification& notification,
    const server::NotificationText& text,
    const std::atomic<bool>& stopping
) {
    return run_program(
        receiver.command,
        {{"NOTIFY_KIND", std::string(server::to_string(notification.kind))},
         {"NOTIFY_TITLE", text.title},
         {"NOTIFY_TEXT", text.text},
         {"NOTIFY_NAMESPACE", notification.namespace_},
         {"NOTIFY_JOB", notification.job_id},
         {"NOTIFY_COUNT", fmt::format("{}", notification.count)}},
        text.body,
        receiver.timeout,
        stopping
    );
}

}  // namespace

Delivery classify_webhook_response(std::int64_t status) {
    const request::ResponseClass answered = request::classify_http_status(status);
    if (answered == request::ResponseClass::Done) {
        return {};
    }
    // Retry configuration errors, which may be fixed before the message expires.
    return {
        answered == request::ResponseClass::BadRequest ? DeliveryResult::Refused
                                                       : DeliveryResult::Away,
        fmt::format("HTTP status {}", status)
    };
}

Delivery classify_mail_response(std::int64_t status, std::string problem) {
    if (problem.empty()) {
        return {};
    }
    // These codes reject the addresses or content. Others are temporary (4yz), or concern
    // authentication, encryption or commands, which configuration can fix.
    const bool is_refused = status >= 550 && status <= 556;
    return {is_refused ? DeliveryResult::Refused : DeliveryResult::Away, std::move(problem)};
}

Delivery deliver(
    const ReceiverSettings& receiver,
    const server::Notification& notification,
    const std::string& region,
    const ReadVariable& read_variable,
    const std::atomic<bool>& stopping
) {
    const auto text = server::render(notification, receiver.templates, region);
    if (!text) {
        return {DeliveryResult::Refused, text.error().message};
    }
    SecretTexts secrets;
    for (const auto& [source, to] :
         {std::pair{&receiver.url, &secrets.url},
          std::pair{&receiver.token, &secrets.token},
          std::pair{&receiver.password, &secrets.password}}) {
        auto read = read_secret(*source, read_variable);
        if (!read) {
            return {DeliveryResult::Away, std::move(read.error().message)};
        }
        *to = std::move(*read);
    }
    Delivery out;
    switch (receiver.type) {
        case ReceiverSettings::Type::Webhook:
        case ReceiverSettings::Type::Heartbeat:
            out = send_webhook(receiver, *text, secrets, stopping);
            if (out.end == DeliveryResult::Refused) {
                // Receivers do not say how much they take. Discord's limit is 2,000 characters.
                server::NotificationTemplates templates = receiver.templates;
                templates.text = "${title}";
                const auto brief = server::render(notification, templates, region);
                if (brief && brief->body.size() < text->body.size()) {
                    out = send_webhook(receiver, *brief, secrets, stopping);
                }
            }
            break;
        case ReceiverSettings::Type::Mail:
            out = send_mail(receiver, *text, secrets, stopping);
            break;
        case ReceiverSettings::Type::Command:
            out = send_to_program(receiver, notification, *text, stopping);
            break;
    }
    out.problem = without(std::move(out.problem), secrets);
    return out;
}

}  // namespace nl::agent
