#include "compose/reading/env_file.h"

#include "base/strings.h"
#include "compose/reading/node.h"

#include <algorithm>
#include <map>

namespace nl::compose {
namespace {

constexpr std::string_view kBlank = " \t\r\v\f";
constexpr std::string_view kBlankOrEnd = " \t\r\v\f\n";

/// A non-breaking space, which editors and web pages often insert.
constexpr std::string_view kNoBreak = "\xC2\xA0";

std::string_view trimmed(std::string_view text) {
    while (true) {
        text.remove_prefix(std::min(text.find_first_not_of(kBlankOrEnd), text.size()));
        text = text.substr(0, text.find_last_not_of(kBlankOrEnd) + 1);
        if (text.starts_with(kNoBreak)) {
            text.remove_prefix(kNoBreak.size());
        } else if (text.ends_with(kNoBreak)) {
            text.remove_suffix(kNoBreak.size());
        } else {
            return text;
        }
    }
}

/// Converts Windows line endings.
std::string with_unix_newlines(std::string_view text) {
    return strings::replace_all(text, "\r\n", "\n");
}

bool is_name(std::string_view text) {
    return !text.empty() && !text.contains(kNoBreak) && std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               std::string_view("_.-[]").contains(c) || static_cast<unsigned char>(c) >= 0x80;
    });
}

template <class... Args>
std::unexpected<Error> input_error(
    std::string_view file, int line, fmt::format_string<Args...> format, Args&&... args
) {
    return fail(
        ErrorCode::InvalidArgument,
        "{}:{}: {}",
        file,
        line,
        fmt::format(format, std::forward<Args>(args)...)
    );
}

constexpr const char* kNoEntry = "invalid line: expected NAME=value";

class EnvReader {
public:
    EnvReader(
        std::string_view text,
        std::string_view file,
        const Lookup& lookup,
        const std::function<void(int, std::string_view)>& on_unset
    )
        : text_(text), file_(file), lookup_(lookup), on_unset_(on_unset) {}

    Result<std::vector<EnvEntry>> read() {
        while (true) {
            skip(kBlankOrEnd);
            if (text_.empty()) {
                return std::move(out_);
            }
            if (text_.starts_with('#')) {
                take(text_.find('\n'));
            } else {
                NL_TRY_VOID(entry());
            }
        }
    }

private:
    /// Consumes up to `count` bytes.
    std::string_view take(std::size_t count) {
        const std::string_view out = text_.substr(0, count);
        line_ += static_cast<int>(std::ranges::count(out, '\n'));
        text_.remove_prefix(out.size());
        return out;
    }
    void skip(std::string_view signs) { take(text_.find_first_not_of(signs)); }

    Result<void> entry() {
        constexpr std::string_view kExport = "export";
        if (text_.starts_with(kExport) && text_.size() > kExport.size() &&
            kBlank.contains(text_[kExport.size()])) {
            take(kExport.size());
            skip(kBlank);
        }
        const std::string name(trimmed(text_.substr(0, text_.find_first_of("=:\n"))));
        if (!is_name(name)) {
            return input_error(file_, line_, "{}", kNoEntry);
        }
        take(text_.find_first_of("=:\n"));
        if (text_.empty() || text_.front() == '\n') {
            keep({name, std::nullopt});
            return {};
        }
        take(1);
        const bool has_blank = !text_.empty() && kBlank.contains(text_.front());
        for (skip(kBlank); text_.starts_with(kNoBreak); skip(kBlank)) {
            take(kNoBreak.size());
        }
        const int start_line = line_;
        if (text_.starts_with('"') || text_.starts_with('\'')) {
            NL_TRY(std::string value, quoted());
            return add(name, std::move(value), start_line);
        }
        // A comment must follow whitespace, because "#" may be part of a password.
        std::string_view value = take(text_.find('\n'));
        value = has_blank && value.starts_with('#') ? "" : value;
        for (const std::string_view mark : {" #", "\t#", "\xC2\xA0#"}) {
            value = value.substr(0, value.find(mark));
        }
        return add(name, std::string(trimmed(value)), start_line);
    }

    /// Reads a quoted value, doubling every literal "$".
    Result<std::string> quoted() {
        const int start_line = line_;
        const char quote = take(1).front();
        const bool is_plain = quote == '\'';
        std::string out;
        while (!text_.empty() && text_.front() != quote) {
            const char next = take(1).front();
            if (next == '\\' && !text_.empty()) {
                out += is_plain ? escaped_plainly(quote) : escaped();
            } else {
                out += next == '$' && is_plain ? "$$" : std::string(1, next);
            }
        }
        if (text_.empty()) {
            return input_error(
                file_, start_line, "the quoted value that starts on this line has no closing quote"
            );
        }
        take(1);
        skip(kBlank);
        if (!text_.empty() && text_.front() != '\n' && text_.front() != '#') {
            return input_error(
                file_,
                line_,
                "unexpected text after the closing quote; escape a quote inside the value as \\{}",
                quote
            );
        }
        return out;
    }

    /// In single quotes, a backslash is literal unless it precedes a single quote.
    std::string escaped_plainly(char quote) {
        const char next = take(1).front();
        return next == quote ? std::string(1, quote)
               : next == '$' ? "\\$$"
                             : std::string{'\\', next};
    }

    /// Decodes the escape sequence after a backslash.
    std::string escaped() {
        constexpr std::string_view kNamed = "abfnrtv\"\\";
        constexpr std::string_view kMeant = "\a\b\f\n\r\t\v\"\\";
        constexpr std::size_t kDigits = 3;
        if (const std::size_t at = kNamed.find(text_.front()); at != std::string_view::npos) {
            take(1);
            return std::string(1, kMeant[at]);
        }
        if (text_.front() == '$') {
            take(1);
            return "$$";
        }
        if (text_.front() != '0') {
            return "\\";
        }
        take(1);
        int code = 0;
        for (std::size_t i = 0;
             i < kDigits && !text_.empty() && text_.front() >= '0' && text_.front() <= '7';
             ++i) {
            code = code * 8 + (take(1).front() - '0');
        }
        return std::string(1, static_cast<char>(code));
    }

    Result<void> add(const std::string& name, std::string value, int line) {
        std::set<std::string> used;
        const Lookup here = [&](std::string_view wanted) {
            used.emplace(wanted);
            auto outside = lookup_(wanted);
            const auto before = latest_.find(wanted);
            return outside || before == latest_.end() ? outside : out_[before->second].value;
        };
        auto filled = interpolate(value, here, [&](std::string_view) { on_unset_(line, name); });
        if (!filled) {
            return filled.error().code != ErrorCode::InvalidArgument
                       ? input_error(file_, line, "{}", filled.error().message)
                       : input_error(
                             file_,
                             line,
                             "the value of {} has an invalid \"${{\" reference: put the value in "
                             "single quotes, or use \"$$\" for a literal dollar sign",
                             name
                         );
        }
        bytes_ += filled->size();
        if (bytes_ > kMaxExpandedBytes) {
            return input_error(
                file_, line, "the values expand to more than {} MiB", kMaxExpandedBytes >> 20U
            );
        }
        keep({name, std::move(*filled), std::move(used)});
        return {};
    }

    void keep(EnvEntry entry) {
        latest_.insert_or_assign(entry.name, out_.size());
        out_.push_back(std::move(entry));
    }

    std::string_view text_;
    std::string_view file_;
    const Lookup& lookup_;
    const std::function<void(int, std::string_view)>& on_unset_;
    std::vector<EnvEntry> out_;
    /// The position in `out_` of the last entry of each name.
    std::map<std::string, std::size_t, std::less<>> latest_;
    std::size_t bytes_{0};
    int line_{1};
};

}  // namespace

void add_derivations(const std::vector<EnvEntry>& entries, Derivations& to) {
    for (const EnvEntry& entry : entries) {
        if (entry.value && !entry.used.empty()) {
            to[entry.name + "=" + *entry.value].insert(entry.used.begin(), entry.used.end());
        }
    }
}

Result<std::vector<EnvEntry>> read_env_file(
    std::string_view text,
    std::string_view file,
    const Lookup& lookup,
    const std::function<void(int line, std::string_view name)>& on_unset
) {
    const std::string lines = with_unix_newlines(text);
    return EnvReader(lines, file, lookup, on_unset).read();
}

Result<std::vector<EnvEntry>> read_raw_env_file(std::string_view text, std::string_view file) {
    const std::string lines = with_unix_newlines(text);
    std::string_view rest = lines;
    std::vector<EnvEntry> out;
    for (int number = 1; !rest.empty(); ++number) {
        std::string_view line = rest.substr(0, rest.find('\n'));
        rest.remove_prefix(std::min(line.size() + 1, rest.size()));
        line.remove_prefix(std::min(line.find_first_not_of(kBlank), line.size()));
        if (line.empty() || line.starts_with('#')) {
            continue;
        }
        const std::size_t sign = line.find('=');
        const std::string_view name = line.substr(0, sign);
        if (name.empty() || name.find_first_of(kBlank) != std::string_view::npos) {
            return input_error(file, number, "{}", kNoEntry);
        }
        out.push_back(
            {std::string(name),
             sign == std::string_view::npos ? std::nullopt
                                            : std::optional(std::string(line.substr(sign + 1)))}
        );
    }
    return out;
}

}  // namespace nl::compose
