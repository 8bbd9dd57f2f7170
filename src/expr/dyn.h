#pragma once
// A value of a Go text template: what a pipeline holds. Like base's Value, but with what Go's
// templates tell apart: structs (a missing field is an error) from maps (a missing key has no
// value), values that print as something else than they hold, and things with methods. Copies
// share lists and objects; objects with methods (scratch) are the only ones that change.

#include "base/error.h"
#include "base/value.h"
#include "expr/budget.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace nl::expr {

class Dyn;
using DynList = std::vector<Dyn>;
struct DynObject;

class Dyn {
public:
    Dyn() = default;
    Dyn(bool v) : data_(v) {}                            // NOLINT(google-explicit-constructor)
    Dyn(std::int64_t v) : data_(v) {}                    // NOLINT(google-explicit-constructor)
    Dyn(int v) : data_(static_cast<std::int64_t>(v)) {}  // NOLINT(google-explicit-constructor)
    Dyn(double v) : data_(v) {}                          // NOLINT(google-explicit-constructor)
    Dyn(std::string v);                                  // NOLINT(google-explicit-constructor)
    Dyn(const char* v) : Dyn(std::string(v)) {}          // NOLINT(google-explicit-constructor)
    Dyn(DynList v);                                      // NOLINT(google-explicit-constructor)
    Dyn(std::shared_ptr<DynObject> v);                   // NOLINT(google-explicit-constructor)

    bool is_nil() const { return std::holds_alternative<std::monostate>(data_); }
    const bool* as_bool() const { return std::get_if<bool>(&data_); }
    const std::int64_t* as_int() const { return std::get_if<std::int64_t>(&data_); }
    const double* as_float() const { return std::get_if<double>(&data_); }
    const std::string* as_string() const {
        const auto* held = std::get_if<std::shared_ptr<const std::string>>(&data_);
        return held == nullptr ? nullptr : held->get();
    }
    const DynList* as_list() const {
        const auto* held = std::get_if<std::shared_ptr<const DynList>>(&data_);
        return held == nullptr ? nullptr : held->get();
    }
    DynObject* as_object() const {
        const auto* held = std::get_if<std::shared_ptr<DynObject>>(&data_);
        return held == nullptr ? nullptr : held->get();
    }
    /// Whether both are the same scalar, or the very same list or object.
    bool is_same(const Dyn& other) const;

    /// Go's truth: not false, 0, "", nil, and no empty list or map. A struct is always true.
    bool truth() const;
    /// Go's kind: "bool", "int", "float64", "string", "slice", "map", "struct", "invalid".
    std::string_view kind() const;
    /// As fmt.Print writes it ("%v"): "[a b]", "map[k:v]", "<nil>".
    std::string text() const;

private:
    friend void release_nested(DynList values);

    std::variant<
        std::monostate,
        bool,
        std::int64_t,
        double,
        std::shared_ptr<const std::string>,
        std::shared_ptr<const DynList>,
        std::shared_ptr<DynObject>>
        data_;
};

struct DynObject {
    DynObject() = default;
    DynObject(const DynObject&) = default;
    DynObject& operator=(const DynObject&) = delete;
    ~DynObject();

    /// These two change `fields` and keep `allocation` current.
    void set(std::string key, Dyn value);
    void erase(std::string_view key);
    /// Updates `allocation` after other changes to `fields`.
    void recount();

    std::map<std::string, Dyn, std::less<>> fields;
    /// A missing field is an error.
    bool is_struct{};
    /// What a missing key of a map is worth, where that is not "no value".
    std::optional<Dyn> zero;
    /// How it prints; nullopt as Go prints a map or struct.
    std::optional<std::string> shown;
    /// What JSON, YAML and TOML have in its place; nullopt: its fields.
    std::optional<Dyn> encoded;
    using Method = std::function<Result<Dyn>(const std::vector<Dyn>&)>;
    std::map<std::string, Method, std::less<>> methods;
    budget::Allocation allocation;
};

/// Destroys the values without recursion: a template can chain maps to any depth.
void release_nested(DynList values);

/// Charges the budget for walking the value, counting shared parts each time, and adds its size to
/// `total_bytes`. Its text is charged `text_factor` times. Unless it returns false, the value is
/// safe for any recursive function.
bool charge_walk(const Dyn& value, std::size_t& total_bytes, std::size_t text_factor = 1);
/// Whether `object` is the value or is inside it, so that storing the value there would make a
/// cycle. The value must have passed charge_walk.
bool reaches(const Dyn& value, const DynObject& object);

Dyn make_map(std::map<std::string, Dyn, std::less<>> fields);
Dyn make_struct(std::map<std::string, Dyn, std::less<>> fields);
Dyn to_dyn(const Value& value);
/// Objects with methods become maps of their fields.
Value to_value(const Dyn& value);

/// Go's shortest form of a float ("%v").
std::string float_text(double value);

}  // namespace nl::expr
