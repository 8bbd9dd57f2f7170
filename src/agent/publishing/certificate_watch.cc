#include "agent/publishing/certificate_watch.h"

#include "agent/http/buffered_response.h"
#include "base/value_access.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "wire/value_json.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

namespace nl::agent {
namespace {

/// The maximum interval between checks of files and variables.
constexpr Duration kCertificatePollInterval = seconds(5);
/// The blocking query timeout on a node without HTTPS. It is limited because only a new query picks
/// up a corrected token or policy.
constexpr Duration kChallengeQueryWait = seconds(60);
constexpr std::chrono::milliseconds kWatchStopPollInterval{100};
/// The response timeout in addition to the query's wait time.
constexpr Duration kVariableResponseTimeout = seconds(30);

std::string response_header(const api::Response& response, std::string_view name) {
    const auto found = std::ranges::find(response.headers, name, &api::NameValue::name);
    return found == response.headers.end() ? "" : found->value;
}

}  // namespace

CertificateWatch::CertificateWatch(
    const PublishSettings& settings, Ask ask, Install install, CertificateSet inherited
)
    : files_(settings.files),
      only_challenges_(settings.proxy.https.empty() && !settings.proxy.http.empty()),
      variables_(settings.variables),
      namespace_(settings.variables_namespace),
      token_file_(settings.token_file),
      ask_(std::move(ask)),
      install_(std::move(install)),
      answers_in_use_{inherited.thumbprint, inherited.digests} {
    for (balancer::CertificateText& one : inherited.certificates) {
        const Text& text =
            in_use_.emplace_back(std::make_shared<Text::element_type>(std::move(one)));
        if (text->source.starts_with(kFromVariable)) {
            from_variables_[text->source.substr(kFromVariable.size())].text = text;
        } else {
            files_in_use_.push_back(*text);
        }
    }
    if (!only_challenges_) {
        from_files_ = files_in_use_;
    }
    from_variables_[std::string(acme::kChallengeResponsesPath)].answers = answers_in_use_;
    if (variables_.empty()) {
        from_variables_.clear();
    }
}

CertificateWatch::~CertificateWatch() {
    is_stopping_ = true;
    if (thread_.joinable()) {
        thread_.join();
    }
}

void CertificateWatch::start(std::function<void()> files_changed) {
    files_changed_ = std::move(files_changed);
    // Load the files before the first connection.
    read_files();
    use();
    thread_ = std::thread([this] { run(); });
}

void CertificateWatch::run() {
    while (!is_stopping_) {
        read_files();
        const auto read = variables_.empty() ? Result<void>() : read_variables();
        use();
        // A node without HTTPS needs no token unless certificates are ordered.
        if (!read && !only_challenges_) {
            complain(fmt::format(
                "failed to read certificates from variables under \"{}\": {}",
                variables_,
                read.error().message
            ));
        }
        last_problems_ = std::exchange(problems_, {});
        // A successful blocking query has already waited.
        if (!read || variables_.empty()) {
            wait(kCertificatePollInterval);
        }
    }
}

void CertificateWatch::wait(Duration time) {
    const Instant end = io::now() + time;
    while (!is_stopping_ && io::now() < end) {
        std::this_thread::sleep_for(kWatchStopPollInterval);
    }
}

void CertificateWatch::complain(const std::string& problem) {
    const bool is_new = problems_.insert(problem).second && !last_problems_.contains(problem);
    if (!is_stopping_ && is_new) {
        io::log_warn("publish", "{}", problem);
    }
}

void CertificateWatch::read_files() {
    if (only_challenges_) {
        return;
    }
    std::vector<balancer::CertificateText> found;
    for (const CertificateFile& one : files_) {
        auto certificate = io::read_file(one.cert_file);
        auto key = io::read_file(one.key_file);
        if (certificate && key) {
            found.push_back({one.cert_file, std::move(*certificate), std::move(*key)});
            continue;
        }
        complain(fmt::format(
            "failed to read certificate {}: {}",
            one.cert_file,
            (certificate ? key : certificate).error().message
        ));
        // Keep using the previous certificate.
        for (const auto& before : from_files_) {
            if (before.source == one.cert_file) {
                found.push_back(before);
            }
        }
    }
    from_files_ = std::move(found);
}

Result<api::Response> CertificateWatch::get(
    const std::string& path, std::vector<api::NameValue> query, Duration waits
) {
    api::Request request;
    request.method = "GET";
    request.path = path;
    request.raw_path = path;
    request.query = std::move(query);
    request.query.push_back({"namespace", namespace_});
    if (!token_file_.empty()) {
        NL_TRY(std::string token, io::read_user_text(token_file_));
        token.erase(token.find_last_not_of(" \r\n\t") + 1);
        request.headers.push_back({"x-nomad-token", std::move(token)});
    }
    const auto answered = std::make_shared<std::promise<api::Response>>();
    std::future<api::Response> answer = answered->get_future();
    ask_(std::move(request), std::make_shared<BufferedResponse>([answered](api::Response response) {
             answered->set_value(std::move(response));
         }));
    const Instant end = io::now() + waits + kVariableResponseTimeout;
    while (answer.wait_for(kWatchStopPollInterval) != std::future_status::ready) {
        if (is_stopping_ || io::now() >= end) {
            return fail(ErrorCode::Timeout, "timed out waiting for a server to respond");
        }
    }
    api::Response response = answer.get();
    if (response.status != 200) {
        return fail(
            response.status == 404 ? ErrorCode::NotFound : ErrorCode::Unavailable,
            "{}{}",
            response.body,
            response.status == 403 ? " (client.publish.token_file)" : ""
        );
    }
    return response;
}

Result<void> CertificateWatch::read_variable(const std::string& path, std::int64_t modify_index) {
    NL_TRY(const api::Response response, get("/v1/var/" + path, {}));
    NL_TRY(const Value variable, wire::parse_json(response.body));
    const Value::Map* map = variable.as_map();
    const auto items = map == nullptr ? Value::Map::const_iterator() : map->find("Items");
    if (map == nullptr || items == map->end() || items->second.as_map() == nullptr) {
        return fail(ErrorCode::InvalidArgument, "the variable has no items");
    }
    const Value::Map& texts = *items->second.as_map();
    StringMap out;
    for (const auto& [name, value] : texts) {
        out.emplace(name, text_at(texts, {name}));
    }
    Known& known = from_variables_[path] = {.modify_index = modify_index};
    if (path == acme::kChallengeResponsesPath && acme::is_managed(out)) {
        known.answers = acme::read_challenge_responses(out);
    } else {
        known.text = std::make_shared<Text::element_type>(balancer::CertificateText{
            std::string(kFromVariable) + path, out["certificate"], out["key"]
        });
    }
    return {};
}

Result<void> CertificateWatch::read_variables() {
    const std::string prefix =
        only_challenges_ ? std::string(acme::kChallengeResponsesPath) : variables_ + "/";
    // Variables beyond the limit are not stored, so the checksum could never match.
    const bool is_full = index_ == "0" || from_variables_.size() >= kVariablesMax;
    const Duration waits = only_challenges_ ? kChallengeQueryWait : kCertificatePollInterval;
    NL_TRY(
        const api::Response response,
        get("/v1/vars",
            {{"prefix", prefix},
             {"index", index_},
             {"modified_after", is_full ? "0" : index_},
             {"wait", to_string(waits)}},
            waits)
    );
    NL_TRY(const Value list, wire::parse_json(response.body));
    std::map<std::string, std::int64_t> listed;
    const Value::List none;
    for (const Value& item : list.as_list() == nullptr ? none : *list.as_list()) {
        if (const Value::Map* stub = item.as_map();
            stub != nullptr && listed.size() < kVariablesMax) {
            listed.emplace(text_at(*stub, {"Path"}), int_at(*stub, {"ModifyIndex"}));
        }
    }
    // A response without a checksum is the whole list.
    const std::string checksum = is_full ? "" : response_header(response, "X-Nomad-Index-Sum");
    if (checksum.empty()) {
        std::erase_if(from_variables_, [&](const auto& one) {
            return !listed.contains(one.first);
        });
    }
    Result<void> out;
    for (const auto& [path, index] : listed) {
        const auto before = from_variables_.find(path);
        if (before != from_variables_.end() && before->second.modify_index == index) {
            continue;
        }
        const auto read = read_variable(path, index);
        if (!read && read.error().code == ErrorCode::NotFound) {
            from_variables_.erase(path);
        } else if (!read && out) {
            out = fail(read.error().code, "{}: {}", path, read.error().message);
        }
    }
    std::uint64_t sum = 0;
    for (const auto& [path, known] : from_variables_) {
        sum += static_cast<std::uint64_t>(known.modify_index);
    }
    // A failed read, a deletion, a restore or a changed policy requires the whole list.
    const bool is_current = out && (checksum.empty() || checksum == std::to_string(sum));
    index_ = is_current ? response_header(response, "X-Nomad-Index") : "0";
    return out;
}

void CertificateWatch::use() {
    std::vector<Text> all;
    all.reserve(from_files_.size() + from_variables_.size());
    for (const auto& one : from_files_) {
        all.push_back(std::make_shared<Text::element_type>(one));
    }
    acme::Answers answers;
    for (const auto& [path, known] : from_variables_) {
        if (!known.text) {
            answers = known.answers;
        } else if (!only_challenges_) {
            all.push_back(known.text);
        }
    }
    CertificateSet update{.thumbprint = answers.thumbprint, .digests = answers.digests};
    const bool has_other_files = std::exchange(files_in_use_, from_files_) != from_files_;
    if (!has_other_files) {
        const auto same = [](const Text& a, const Text& b) { return a == b || *a == *b; };
        const auto before = std::ranges::mismatch(all, in_use_, same).in1 - all.begin();
        const auto after =
            std::mismatch(
                all.rbegin(), all.rend() - before, in_use_.rbegin(), in_use_.rend() - before, same
            )
                .first -
            all.rbegin();
        update.kept_before = static_cast<std::uint32_t>(before);
        update.kept_after = static_cast<std::uint32_t>(after);
    }
    for (std::size_t i = update.kept_before; i < all.size() - update.kept_after; ++i) {
        update.certificates.push_back(*all[i]);
    }
    if (!update.certificates.empty() || all.size() != in_use_.size() ||
        answers.thumbprint != answers_in_use_.thumbprint ||
        answers.digests != answers_in_use_.digests) {
        use_certificates(update);
    }
    in_use_ = std::move(all);
    answers_in_use_ = std::move(answers);
    if (has_other_files && files_changed_) {
        files_changed_();
    }
}

void CertificateWatch::use_certificates(const CertificateSet& update) {
    std::map<std::string_view, const balancer::CertificateText*> changed;
    for (const auto& one : update.certificates) {
        changed.emplace(one.source, &one);
    }
    for (std::size_t i = update.kept_before; i < in_use_.size() - update.kept_after; ++i) {
        if (const auto found = changed.find(in_use_[i]->source);
            found != changed.end() && *found->second == *in_use_[i]) {
            changed.erase(found);
        }
    }
    for (const auto& one : install_(update)) {
        if (changed.contains(one.source)) {
            io::log_info(
                "publish",
                "using the certificate from {} for {}, valid until {}",
                one.source,
                fmt::join(one.names, ", "),
                to_rfc3339(one.not_after)
            );
        }
    }
}

}  // namespace nl::agent
