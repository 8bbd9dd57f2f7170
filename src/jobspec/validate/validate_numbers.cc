// Rejects out-of-range numbers and durations in one generic pass, so that no field is missed.
// Errors that have a Nomad message come from the checks of each block.

#include "base/saturate.h"
#include "jobspec/shape.h"
#include "jobspec/validate/findings.h"

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace nl::jobspec {
namespace {

/// The upper limit for any count, size or user ID.
constexpr std::int64_t kNumberMax = (std::int64_t{1} << 32U) - 1;

/// Timestamps set by the servers, which clients may send back with the job.
constexpr std::array<std::string_view, 2> kMoments{"submit_time", "tagged_time"};
/// Fields in which negative values are valid.
constexpr std::array<std::string_view, 5> kMayBeNegative{
    "weight", "memory_max_mb", "to", "uid", "gid"
};

/// The path to a field. It is formatted only for errors, because jobs have hundreds of fields.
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

    void visit(
        const FieldPath& where, std::string_view field, const Shape& shape, const void* value
    ) {
        if (shape.kind == Shape::Kind::Whole) {
            number(where, field, *static_cast<const std::int64_t*>(value));
        } else if (shape.kind == Shape::Kind::Time) {
            time(where, *static_cast<const Duration*>(value));
        } else if (shape.kind == Shape::Kind::Integers) {
            const auto& numbers = *static_cast<const std::vector<std::int64_t>*>(value);
            for (std::size_t i = 0; i < numbers.size(); ++i) {
                number(FieldPath(&where, i, ""), field, numbers[i]);
            }
        } else if (shape.nullable != nullptr) {
            if (const void* held = shape.nullable->get(value)) {
                visit(where, field, *shape.item, held);
            }
        } else if (shape.list != nullptr) {
            const Items items = items_of(shape, value);
            for (std::size_t i = 0; i < items.count; ++i) {
                visit_noun(
                    FieldPath(&where, i, name_of(*shape.item, items[i])), *shape.item, items[i]
                );
            }
        } else if (shape.map != nullptr) {
            each_in_map(shape, value, [&](std::string_view key, const void* item) {
                visit_noun(FieldPath::of_key(&where, key), *shape.item, item);
            });
        } else if (shape.kind == Shape::Kind::Noun) {
            visit_noun(where, shape, value);
        }
    }

private:
    void visit_noun(const FieldPath& where, const Shape& shape, const void* object) {
        for (const Field& field : shape.fields) {
            // Skip strings early: most fields are strings, and this runs for every registration.
            if (field.shape->kind != Shape::Kind::Text) {
                visit(FieldPath(&where, field.name), field.name, *field.shape, field.in(object));
            }
        }
    }

    static std::string_view name_of(const Shape& shape, const void* object) {
        const Field* name = shape.field("name");
        if (name == nullptr || name->shape->kind != Shape::Kind::Text) {
            return {};
        }
        return *static_cast<const std::string*>(name->in(object));
    }

    static bool is_in(std::string_view field, std::span<const std::string_view> list) {
        return std::ranges::find(list, field) != list.end();
    }

    void number(const FieldPath& where, std::string_view field, std::int64_t value) {
        if ((value >= 0 && value <= kNumberMax) || is_in(field, kMoments)) {
            return;
        }
        if (fault_ == NumberFault::Huge && (value > kNumberMax || value < -kNumberMax)) {
            out_.add(
                "{} is {}, which is beyond the limit of {}",
                where.text(),
                value,
                value > 0 ? kNumberMax : -kNumberMax
            );
        } else if (fault_ == NumberFault::Negative && value < 0 && !is_in(field, kMayBeNegative)) {
            out_.add("{} is {}: it can't be negative", where.text(), value);
        }
    }
    void time(const FieldPath& where, Duration value) {
        if (fault_ == NumberFault::Huge &&
            (value > kDurationMax || value < Duration{} - kDurationMax)) {
            out_.add(
                "{} is {}, which exceeds the limit of 100 years", where.text(), to_string(value)
            );
        } else if (fault_ == NumberFault::Negative && value < Duration{}) {
            out_.add("{} is {}: it can't be negative", where.text(), to_string(value));
        }
    }

    NumberFault fault_;
    Mistakes& out_;
};

}  // namespace

void check_numbers(const model::Job& job, NumberFault fault, Mistakes& out) {
    NumberWalk(fault, out).visit(FieldPath(), "", job_shape(), &job);
}

}  // namespace nl::jobspec
