#pragma once
// Flags as Go's flag package reads them, because scripts written for Nomad rely on it: -x and --x
// are the same, a value follows "=" or a space, a boolean needs none, the first word that is no
// flag ends them, and "--" ends them as well. One-letter switches may stand together (-it). The
// batch queue's commands take flags between and after their arguments too (FlagOrder::Anywhere) and
// one-letter names with the value attached. Most others accept their declared flags there
// (FlagOrder::DeclaredAnywhere).

#include "base/error.h"
#include "base/time.h"

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

enum class FlagKind : unsigned char { Bool, Text, Integer, Duration, List };

struct FlagSpec {
    std::string name;
    FlagKind kind{FlagKind::Bool};
    /// One or two sentences for the help page.
    std::string help;
    /// The value when the flag is absent, as it would be typed.
    std::string fallback{};
    /// A second name, for example "a" for "addr".
    std::string alias{};
    /// Read and checked, but not shown in the help page.
    bool hidden{false};
    /// A text that may also stand alone, and is then "": a value has to follow "=".
    bool value_optional{false};
    /// A repetition is an error. Otherwise the last value counts, as in Go.
    bool once{false};
};

FlagSpec bool_flag(std::string_view name, std::string_view help, std::string_view fallback = {});
FlagSpec text_flag(std::string_view name, std::string_view help, std::string_view fallback = {});
FlagSpec integer_flag(std::string_view name, std::string_view help, std::string_view fallback = {});
FlagSpec duration_flag(
    std::string_view name, std::string_view help, std::string_view fallback = {}
);
FlagSpec list_flag(std::string_view name, std::string_view help);

/// Joins lists of flags.
std::vector<FlagSpec> operator+(std::vector<FlagSpec> a, const std::vector<FlagSpec>& b);

enum class FlagOrder : unsigned char {
    /// Flags stand before the arguments, as in Nomad.
    First,
    /// Flags may stand anywhere, as in the batch queue's commands.
    Anywhere,
    /// After the first argument, only declared flags are flags. Any other word is an argument even
    /// if it starts with a dash, as it is in Nomad.
    DeclaredAnywhere,
};

struct ParsedLine;

/// The flags of one call. Asking for a name that the command did not declare is our own mistake.
class FlagValues {
public:
    FlagValues() = default;

    FlagKind kind(std::string_view name) const;
    bool given(std::string_view name) const;
    bool on(std::string_view name) const;
    std::string text(std::string_view name) const;
    std::int64_t integer(std::string_view name) const;
    Duration duration(std::string_view name) const;
    const std::vector<std::string>& list(std::string_view name) const;

private:
    friend Result<ParsedLine> parse_flags(
        std::span<const FlagSpec>, std::span<const std::string>, FlagOrder
    );
    struct Slot {
        FlagKind kind{FlagKind::Bool};
        bool given{false};
        std::vector<std::string> values;
    };
    const Slot& slot(std::string_view name, FlagKind kind) const;

    std::map<std::string, Slot, std::less<>> slots_;
};

struct ParsedLine {
    /// As they were typed after the command.
    std::vector<std::string> words;
    FlagValues flags;
    std::vector<std::string> arguments;
    /// The words that are flags or their values.
    std::vector<std::string> flag_words;
};

/// Errors: InvalidArgument, one sentence, with the nearest flag where one is near.
Result<ParsedLine> parse_flags(
    std::span<const FlagSpec> specs, std::span<const std::string> words, FlagOrder order
);

/// True for a word that stands for a flag of that name: -x, --x, -x=v.
bool is_flag_word(std::string_view word, std::string_view name);

/// Returns the name in -x, --x or -x=v; empty if the word is no flag, such as "-", "--" or "-1".
std::string flag_name(std::string_view word);

/// Returns the flag with that name or alias, or null.
const FlagSpec* find_flag(std::span<const FlagSpec> specs, std::string_view name);

/// Go's strconv.ParseBool. Errors: InvalidArgument.
Result<bool> parse_bool(std::string_view text);
/// A whole decimal number. Errors: InvalidArgument.
Result<std::int64_t> parse_integer(std::string_view text);

/// The parts between commas, without empty ones.
std::vector<std::string> comma_list(const std::string& text);

/// The candidate that was probably meant: at most a third of its letters differ. "" when none.
std::string nearest(std::string_view word, std::span<const std::string> candidates);

}  // namespace nl::cli
