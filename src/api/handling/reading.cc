#include "api/handling/reading.h"

#include "api/handling/access.h"
#include "api/handling/answer_cache.h"
#include "api/handling/json_text.h"
#include "api/handling/tagged_read.h"
#include "api/status.h"
#include "base/error_reason.h"
#include "base/strings.h"
#include "crypto/hash.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <utility>

namespace nl::api {
namespace {

enum class Envelope : unsigned char { No, Yes };

void add_read_headers(Look& look, const Context& context, Envelope envelope) {
    const Index shown = look.index;
    const bool known = context.cluster.leader != ServerId{};
    auto& response = look.response;
    if (envelope == Envelope::Yes && response.status == 200) {
        response.body = with_read_meta(
            std::move(response.body), {shown, known, context.cluster.last_contact, look.next_token}
        );
    }
    response.headers.push_back({"X-Nomad-Index", fmt::format("{}", shown)});
    response.headers.push_back({"X-Nomad-KnownLeader", known ? "true" : "false"});
    response.headers.push_back(
        {"X-Nomad-LastContact", fmt::format("{}", context.cluster.last_contact.ms())}
    );
    if (!look.next_token.empty()) {
        response.headers.push_back({"X-Nomad-NextToken", look.next_token});
    }
}

// Since a saved state was put in place of another, every table counts as changed: what has not
// changed since may still be other than what the client saw before.
Index replaced_at(const state::Snapshot& state) {
    Index at(UINT64_MAX);
    for (std::size_t i = 0; i < state::kTableCount; ++i) {
        at = std::min(at, state.table_index(static_cast<state::TableId>(i)));
    }
    return at;
}

/// What a parked read keeps.
struct Reading {
    ReadOptions options;
    Looking look;
    Envelope envelope;
    Instant deadline;
    /// What it asks, where answers are shared.
    std::optional<Question> question;
    /// The last header of what it finds is the answer's digest.
    bool tagged;
};

/// Smaller answers are as quickly made as found.
constexpr std::size_t kSharedBytesMin = 4096;

/// Everything that the result depends on besides the state: not how long to wait, nor from where.
Question question_of(const Request& request) {
    constexpr std::array<std::string_view, 6> kNoMatter{
        "index", "wait", "stale", "pretty", "consistent", "default"
    };
    std::string text(token_of(request));
    text += '\0';
    text += request.path;
    for (const auto& [name, value] : request.query) {
        if (std::ranges::find(kNoMatter, name) == kNoMatter.end()) {
            // Lengths keep "a" = "b&c" apart from "a" = "b" and "c".
            text += fmt::format("\n{} {} {}{}", name.size(), value.size(), name, value);
        }
    }
    const Bytes digest = crypto::sha256(text);
    Question out;
    std::memcpy(out.data(), digest.data(), sizeof(out));
    return out;
}

/// Looks, or takes what another read found in the same state. `woken`: others that wait for the
/// same are likely to ask next.
Result<Look> look_or_share(const Reading& reading, const Context& context, bool woken) {
    if (!reading.question || !context.answers) {
        return reading.look(context, reading.options);
    }
    const Index state = context.state.index();
    const auto found = context.answers->find(*reading.question, state);
    if (found && (found->good_until.is_zero() || context.wall < found->good_until)) {
        return *found;
    }
    NL_TRY(Look look, reading.look(context, reading.options));
    // A tagged read makes its whole answer only to wait, as may thousands of its like.
    const bool waits_tagged = reading.tagged && reading.options.min_index > Index(0);
    if (look.response.status == 200 &&
        (woken || waits_tagged || look.response.body.size() >= kSharedBytesMin)) {
        look.response.shared_body =
            std::make_shared<const Bytes>(std::exchange(look.response.body, {}));
        context.answers->put(*reading.question, state, std::make_shared<const Look>(look));
    }
    return look;
}

Outcome look_again(
    const std::shared_ptr<const Reading>& reading,
    const Context& context,
    bool woken,
    bool timed_out,
    const std::string& known_tag
) {
    NL_TRY(auto look, look_or_share(*reading, context, woken));
    look.index = std::max(look.index, replaced_at(context.state));
    std::string tag = reading->tagged ? look.response.headers.back().value : std::string();
    const bool is_known =
        reading->tagged && woken ? tag == known_tag : look.index <= reading->options.min_index;
    const bool waits = reading->options.min_index > Index(0) && is_known && !timed_out &&
                       context.now < reading->deadline;
    if (!waits) {
        add_read_headers(look, context, reading->envelope);
        return std::move(look.response);
    }
    Parked parked;
    parked.on = WaitChange{
        .keys = std::move(look.keys),
        .seen = context.state.index(),
        .deadline = reading->deadline,
        .only_reads = true
    };
    parked.resume = [reading, tag = std::move(tag)](const Context& later, WaitEnd end) {
        const auto* waking = std::get_if<Woken>(&end);
        return look_again(reading, later, true, waking != nullptr && waking->timed_out, tag);
    };
    return parked;
}

Outcome begin_read(
    const Request& request,
    const Context& context,
    Looking look,
    Envelope envelope,
    bool tagged = false
) {
    NL_TRY(auto options, read_options(request));
    Rng rng = context.rng();
    const Instant deadline = context.now + jittered(options.wait, rng);
    // An envelope's own fields differ from answer to answer.
    const bool shared = context.answers != nullptr && envelope == Envelope::No;
    const auto reading = std::make_shared<const Reading>(Reading{
        .options = std::move(options),
        .look = std::move(look),
        .envelope = envelope,
        .deadline = deadline,
        .question = shared ? std::optional(question_of(request)) : std::nullopt,
        .tagged = tagged
    });
    return look_again(reading, context, false, false, "");
}

}  // namespace

Outcome read(const Request& request, const Context& context, Looking look) {
    return begin_read(request, context, std::move(look), Envelope::No);
}

Outcome read(const Request& request, const PathValues& path, const Context& context, LookUp look) {
    return read(
        request,
        context,
        [look, ns = namespace_of(request), id = path.values.empty() ? std::string() : path[0]](
            const Context& c, const ReadOptions& options
        ) { return look(c, {.ns = ns, .id = id, .options = options}); }
    );
}

Outcome read_until_different(const Request& request, const Context& context, Looking look) {
    auto tagging = [look = std::move(look)](const Context& c, const ReadOptions& options) {
        Result<Look> found = look(c, options);
        if (found) {
            Response& response = found->response;
            const std::size_t digest = std::hash<std::string_view>()(response.content());
            response.headers.push_back({"ETag", fmt::format("\"{}-{:x}\"", response.status, digest)}
            );
        }
        return found;
    };
    return begin_read(request, context, std::move(tagging), Envelope::No, true);
}

Outcome read_envelope(const Request& request, const Context& context, Looking look) {
    return begin_read(request, context, std::move(look), Envelope::Yes);
}

Index waitable_index(const Context& context, state::TableId table) {
    return std::max(context.state.table_index(table), Index(1));
}

Look missing(const Context& context, state::TableId table, std::string text) {
    return {
        text_response(404, std::move(text)),
        context.state.table_index(table),
        {state::watch_table(table)},
        {}
    };
}

std::string to_text(const SortToken& token, TokenKind kind) {
    switch (kind) {
        case TokenKind::Text:
            return token.text;
        case TokenKind::NumberText:
            return fmt::format("{}.{}", token.number, token.text);
        case TokenKind::Number:
            return fmt::format("{}", token.number);
    }
    return {};
}

Page::Page(const ReadOptions& options, TokenKind kind)
    : kind_(kind),
      reverse_(options.reverse),
      per_page_(options.per_page),
      has_start_(!options.next_token.empty()) {
    const std::string_view text = options.next_token;
    if (kind == TokenKind::Text) {
        start_.text = text;
        return;
    }
    const std::size_t dot = text.find('.');
    const std::string_view digits = text.substr(0, dot);
    const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), start_.number);
    if (read.ec != std::errc()) {
        // As text, in which Nomad compares what is no token of its own, letters stand behind
        // digits.
        start_.number = UINT64_MAX;
    }
    if (dot != std::string_view::npos) {
        start_.text = text.substr(dot + 1);
    }
}

bool Page::before_start(const SortToken& token) const {
    return has_start_ && (reverse_ ? token > start_ : token < start_);
}

bool Page::offer(const SortToken& token) {
    if (done_ || before_start(token)) {
        return false;
    }
    if (per_page_ > 0 && taken_ == per_page_) {
        next_token_ = to_text(token, kind_);
        done_ = true;
        return false;
    }
    ++taken_;
    return true;
}

std::string& Page::item() {
    if (json_.size() > 1) {
        json_ += ',';
    }
    return json_;
}

std::string Page::take_json() {
    json_ += ']';
    return std::move(json_);
}

namespace {

constexpr std::size_t kUuidChars = 36;

/// What is wrong with the hexadecimal digits of an id or of its beginning, "" if nothing is.
std::string uuid_problem(std::string_view text) {
    if (text.size() > kUuidChars) {
        return fmt::format("Invalid UUID length. UUID have 36 characters; got {}", text.size());
    }
    constexpr std::ptrdiff_t kHyphensMax = 4;
    if (const auto hyphens = std::ranges::count(text, '-'); hyphens > kHyphensMax) {
        return fmt::format("UUID should have maximum of {} \"-\"; got {}", kHyphensMax, hyphens);
    }
    if (std::ranges::count_if(text, [](char c) { return c != '-'; }) % 2 != 0) {
        return "Input (without hyphens) must be even length";
    }
    for (const char c : text) {
        if (c != '-' && strings::hex_digit_value(c) < 0) {
            return fmt::format(
                "Invalid UUID: encoding/hex: invalid byte: U+{:04X} '{}'",
                static_cast<unsigned char>(c),
                c
            );
        }
    }
    return "";
}

std::string lookup_failed(std::string_view noun, std::string_view problem) {
    return fmt::format(
        "{}{}index error: {}", noun, noun.empty() ? "" : " lookup failed: ", problem
    );
}

}  // namespace

Result<void> check_uuid_prefix(std::string_view prefix, std::string_view noun) {
    const std::string problem = uuid_problem(prefix);
    return problem.empty() ? Result<void>()
                           : Result<void>(fail(
                                 ErrorReason::MalformedId,
                                 ErrorCode::Internal,
                                 "{}",
                                 lookup_failed(noun, problem)
                             ));
}

Result<Uuid> path_uuid(std::string_view text, std::string_view noun) {
    const auto id = Uuid::parse(text);
    if (!id || id->is_nil()) {
        const std::string problem = text.size() == kUuidChars ? uuid_problem(text) : "";
        return fail(
            ErrorReason::MalformedId,
            ErrorCode::Internal,
            "{}",
            lookup_failed(noun, problem.empty() ? "UUID must be 36 characters" : problem)
        );
    }
    return *id;
}

}  // namespace nl::api
