// Numbers and times that no job can mean, wherever they stand in it: one walk over all fields, so
// that none is forgotten. What Nomad has words for is found by the checks of each block.

#include "jobspec/validate/findings.h"

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>

namespace nl::jobspec {
namespace {

/// As much as any count, size or user id can be.
constexpr std::int64_t kNumberMax = (std::int64_t{1} << 32U) - 1;
/// Added to any moment of our time it is still a moment.
constexpr Duration kDurationMax = hours(100 * 365 * 24);

/// Written by the servers: a job that was read from them may be sent back.
constexpr std::array<std::string_view, 2> kMoments{"submit_time", "tagged_time"};
/// Below zero these have a meaning.
constexpr std::array<std::string_view, 5> kMayBeNegative{
    "weight", "memory_max_mb", "to", "uid", "gid"
};

/// The way to a value. Its text is made only for a mistake: most jobs have none, and hundreds of
/// fields.
class FieldPath {
public:
    FieldPath() = default;
    FieldPath(const FieldPath* above, std::string_view field) : above_(above), field_(field) {}
    FieldPath(const FieldPath* above, std::size_t number, std::string_view name)
        : above_(above), name_(name), number_(number), kind_(Kind::Item) {}
    static FieldPath of_key(const FieldPath* above, std::string_view key) {
        FieldPath out(above, 0, key);
        out.kind_ = Kind::Key;
        return out;
    }

    std::string text() const {
        const std::string before = above_ == nullptr ? "" : above_->text();
        switch (kind_) {
            case Kind::Field:
                return before.empty() ? std::string(field_) : fmt::format("{}.{}", before, field_);
            case Kind::Item:
                // An item of a list is found by its name, if it has one.
                return fmt::format(
                    "{}[{}]", before, name_.empty() ? std::to_string(number_) : quoted(name_)
                );
            case Kind::Key:
                return fmt::format("{}[\"{}\"]", before, name_);
        }
        NL_UNREACHABLE();
    }

private:
    enum class Kind : std::uint8_t { Field, Item, Key };

    const FieldPath* above_{nullptr};
    std::string_view field_;
    std::string_view name_;
    std::size_t number_{0};
    Kind kind_{Kind::Field};
};

class NumberWalk {
public:
    NumberWalk(NumberFault fault, Mistakes& out) : fault_(fault), out_(out) {}

    template <class T>
    void visit(const FieldPath& where, std::string_view field, const T& value) {
        if constexpr (std::is_same_v<T, std::int64_t>) {
            number(where, field, value);
        } else if constexpr (std::is_same_v<T, Duration>) {
            time(where, value);
        } else if constexpr (kIsOptional<T> || kIsBox<T>) {
            if (value) {
                visit(where, field, *value);
            }
        } else if constexpr (kIsVector<T>) {
            for (std::size_t i = 0; i < value.size(); ++i) {
                visit(FieldPath(&where, i, name_of(value[i])), field, value[i]);
            }
        } else if constexpr (kIsStringMap<T>) {
            for (const auto& [key, one] : value) {
                visit(FieldPath::of_key(&where, key), field, one);
            }
        } else if constexpr (HasFields<T>) {
            visit_fields(value, [&](const FieldInfo& info, const auto& member) {
                visit(FieldPath(&where, info.name), info.name, member);
            });
        }
    }

private:
    template <class T>
    static std::string_view name_of(const T& item) {
        if constexpr (requires { std::string_view(item.name); }) {
            return item.name;
        } else {
            return {};
        }
    }

    static bool is_in(std::string_view field, std::span<const std::string_view> list) {
        return std::ranges::find(list, field) != list.end();
    }

    void number(const FieldPath& where, std::string_view field, std::int64_t value) {
        if (is_in(field, kMoments)) {
            return;
        }
        if (fault_ == NumberFault::Huge && (value > kNumberMax || value < -kNumberMax)) {
            out_.add(
                "{} is {}, more than {}", where.text(), value, value > 0 ? kNumberMax : -kNumberMax
            );
        } else if (fault_ == NumberFault::Negative && value < 0 && !is_in(field, kMayBeNegative)) {
            out_.add("{} is {}: it can't be negative", where.text(), value);
        }
    }
    void time(const FieldPath& where, Duration value) {
        if (fault_ == NumberFault::Huge &&
            (value > kDurationMax || value < Duration{} - kDurationMax)) {
            out_.add("{} is {}, more than 100 years", where.text(), to_string(value));
        } else if (fault_ == NumberFault::Negative && value < Duration{}) {
            out_.add("{} is {}: it can't be negative", where.text(), to_string(value));
        }
    }

    NumberFault fault_;
    Mistakes& out_;
};

}  // namespace

void check_numbers(const model::Job& job, NumberFault fault, Mistakes& out) {
    NumberWalk(fault, out).visit(FieldPath(), "", job);
}

}  // namespace nl::jobspec
