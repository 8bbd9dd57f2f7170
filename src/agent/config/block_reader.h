#pragma once
// Converts a free-form configuration block (dns, logs, publish, audit, notify, autoscaler) to the
// options of its feature, and checks what the kinds in settings.def cannot express. It records the
// first error and continues, so each setting takes one line to read.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::agent {

using Words = std::vector<std::string_view>;

/// The upper bound of an unlimited duration.
inline constexpr Duration kUnlimitedDuration{INT64_MAX};

std::string join_choices(const Words& words, std::string_view separator);

/// Returns true for a valid HTTP header name with a single-line string value.
bool is_header_line(std::string_view name, const Value& value);

class BlockReader {
public:
    /// Creates a reader for a configuration block. Errors are prefixed with `where` and a colon.
    BlockReader(std::string where, ValueMap block);
    /// Reads a nested block. `outer` collects its errors, supplies the default `where`, and must
    /// outlive it.
    BlockReader(BlockReader& outer, ValueMap block, std::string where = "");
    BlockReader(const BlockReader&) = delete;
    BlockReader& operator=(const BlockReader&) = delete;
    ~BlockReader();

    // As in value_options.h, these getters return the default for a missing or mistyped value.
    /// Returns the value of `key`, or null if the key is missing.
    const Value* value(std::string_view key);
    bool has(std::string_view key) { return value(key) != nullptr; }
    std::string text(std::string_view key);
    bool flag(std::string_view key, bool otherwise);
    std::int64_t number(std::string_view key, std::int64_t otherwise);
    std::uint64_t size(std::string_view key, std::uint64_t otherwise);
    std::vector<std::string> list(std::string_view key, std::vector<std::string> otherwise = {});
    /// Returns the strings under `key`, whose value may be a list of strings or a single string.
    std::vector<std::string> texts(std::string_view key);
    ValueMap block(std::string_view key);

    struct Labelled {
        std::string label;
        ValueMap block;
    };
    /// Returns the `key "label" { }` blocks. JSON may use lists at each level or omit the label, so
    /// `holds_settings` distinguishes a block body from a map of labels.
    std::vector<Labelled> labelled(std::string_view key, bool (*holds_settings)(const ValueMap&));

    // The following methods record an error for invalid values.
    /// Reads a bounded duration, leaving `out` unchanged if the key is missing. `complaint` is
    /// passed to `reject_value`.
    void time(
        std::string_view key,
        Duration& out,
        Duration least,
        Duration most,
        std::string_view complaint
    );
    /// Reads one of the allowed values. The first is the default.
    std::string word(std::string_view key, const Words& words);
    /// Rejects any other key. The error consists of `before`, the key, `after` and the valid keys.
    void allow_only(const Words& keys, std::string_view before, std::string_view after);

    /// Records an error unless one is already recorded.
    template <class... Args>
    void refuse(fmt::format_string<Args...> format, Args&&... args) {
        note(fmt::format(format, std::forward<Args>(args)...));
    }
    /// Records the error `key = "value" complaint`.
    void reject_value(std::string_view key, std::string_view complaint);

    /// Returns the first recorded error, if any, as InvalidArgument.
    Result<void> verdict() const;

private:
    void note(const std::string& message);

    std::string where_;
    ValueMap block_;
    BlockReader& outermost_;
    /// The first recorded error, or unset if there is none. Only the outermost reader stores it.
    std::optional<Error> first_error_;
};

}  // namespace nl::agent
