#include "expr/dyn.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <ranges>

namespace nl::expr {
namespace {

/// From here on, and below 0.0001, Go's "%v" writes 1e+06.
constexpr double kBigNumber = 1e6;

void write(std::string& out, const Dyn& value, int depth);  // NOLINT(misc-no-recursion): bounded

void write_object(
    std::string& out, const DynObject& object, int depth
) {  // NOLINT(misc-no-recursion)
    if (object.shown) {
        out += *object.shown;
        return;
    }
    out += object.is_struct ? "{" : "map[";
    bool first = true;
    for (const auto& [key, item] : object.fields) {
        out += first ? "" : " ";
        first = false;
        if (!object.is_struct) {
            out += key + ":";
        }
        write(out, item, depth + 1);
    }
    out += object.is_struct ? "}" : "]";
}

void write(std::string& out, const Dyn& value, int depth) {  // NOLINT(misc-no-recursion)
    if (depth > kMaxDataDepth) {
        out += "...";
    } else if (value.is_nil()) {
        out += "<nil>";
    } else if (const bool* flag = value.as_bool()) {
        out += *flag ? "true" : "false";
    } else if (const std::int64_t* number = value.as_int()) {
        out += std::to_string(*number);
    } else if (const double* real = value.as_float()) {
        out += float_text(*real);
    } else if (const std::string* text = value.as_string()) {
        out += *text;
    } else if (const DynList* list = value.as_list()) {
        out += "[";
        for (std::size_t i = 0; i < list->size(); ++i) {
            out += i > 0 ? " " : "";
            write(out, (*list)[i], depth + 1);
        }
        out += "]";
    } else if (const DynObject* object = value.as_object()) {
        write_object(out, *object, depth);
    }
}

/// What the allocator and the containers add to a string, a list or a field.
constexpr std::size_t kOverheadBytes = 96;
/// What each value counts for when it is walked.
constexpr std::size_t kWalkedBytes = 32;

bool is_collection(const Dyn& value) {
    return value.as_list() != nullptr || value.as_object() != nullptr;
}

struct SharedText {
    std::string text;
    budget::Allocation allocation;
};

struct SharedList {
    DynList items;
    budget::Allocation allocation;

    ~SharedList() { release_nested(std::move(items)); }
};

/// Adds the size of the value to `bytes`, and the number of values in it to `count`.
bool measure(  // NOLINT(misc-no-recursion)
    const Dyn& value,
    std::size_t depth,
    std::size_t& bytes,
    std::size_t& count
) {
    ++count;
    bytes += kWalkedBytes;
    if (const std::string* text = value.as_string()) {
        bytes += text->size();
    }
    if (bytes > kMaxTemplateOutput || depth > static_cast<std::size_t>(kMaxDataDepth)) {
        budget::allows_text(bytes);
        budget::allows_depth(depth);
        return false;
    }
    if (const DynList* list = value.as_list()) {
        return std::ranges::all_of(*list, [&](const Dyn& item) {
            return measure(item, depth + 1, bytes, count);
        });
    }
    const DynObject* object = value.as_object();
    if (object == nullptr) {
        return true;
    }
    bytes += object->shown ? object->shown->size() : 0;
    return (!object->encoded || measure(*object->encoded, depth + 1, bytes, count)) &&
           std::ranges::all_of(object->fields, [&](const auto& field) {
               bytes += field.first.size();
               return measure(field.second, depth + 1, bytes, count);
           });
}

}  // namespace

Dyn::Dyn(std::string v) {
    const auto shared = std::make_shared<SharedText>();
    shared->allocation.resize(kOverheadBytes + v.capacity());
    shared->text = std::move(v);
    data_ = std::shared_ptr<const std::string>(shared, &shared->text);
}

Dyn::Dyn(DynList v) {
    const auto shared = std::make_shared<SharedList>();
    shared->allocation.resize(kOverheadBytes + v.capacity() * sizeof(Dyn));
    shared->items = std::move(v);
    data_ = std::shared_ptr<const DynList>(shared, &shared->items);
}

Dyn::Dyn(std::shared_ptr<DynObject> v) {
    if (v != nullptr) {
        v->recount();
    }
    data_ = std::move(v);
}

bool Dyn::is_same(const Dyn& other) const {
    const std::string* text = as_string();
    return text != nullptr && other.as_string() != nullptr ? *text == *other.as_string()
                                                           : data_ == other.data_;
}

void release_nested(DynList values) {
    // The children of a value that is about to be destroyed move here, so it has none left.
    const auto keep = [&](const Dyn& child) {
        if (is_collection(child)) {
            values.push_back(child);
        }
    };
    while (!values.empty()) {
        const Dyn last = std::move(values.back());
        values.pop_back();
        if (const auto* list = std::get_if<std::shared_ptr<const DynList>>(&last.data_);
            list != nullptr && list->use_count() == 1) {
            // No one else can see the list, and SharedList::items is not const.
            DynList& items = const_cast<DynList&>(**list);  // NOLINT
            std::ranges::for_each(items, keep);
            items.clear();
        } else if (const auto* object = std::get_if<std::shared_ptr<DynObject>>(&last.data_);
                   object != nullptr && object->use_count() == 1) {
            std::ranges::for_each((*object)->fields | std::views::values, keep);
            (*object)->fields.clear();
        }
    }
}

DynObject::~DynObject() {
    DynList nested;
    for (auto& [key, value] : fields) {
        if (is_collection(value)) {
            nested.push_back(std::move(value));
        }
    }
    release_nested(std::move(nested));
}

void DynObject::set(std::string key, Dyn value) {
    const std::size_t bytes = kOverheadBytes + key.size();
    if (fields.insert_or_assign(std::move(key), std::move(value)).second) {
        allocation.resize(allocation.size() + bytes);
    }
}

void DynObject::erase(std::string_view key) {
    if (const auto found = fields.find(key); found != fields.end()) {
        allocation.resize(allocation.size() - std::min(allocation.size(), kOverheadBytes + key.size()));
        fields.erase(found);
    }
}

void DynObject::recount() {
    std::size_t bytes = sizeof(DynObject) + methods.size() * kOverheadBytes;
    bytes += shown ? shown->size() : 0;
    for (const auto& [key, value] : fields) {
        bytes += kOverheadBytes + key.size();
    }
    allocation.resize(bytes);
}

bool charge_walk(const Dyn& value, std::size_t& total_bytes, std::size_t text_factor) {
    const std::size_t before = total_bytes;
    std::size_t count = 0;
    if (!measure(value, 0, total_bytes, count)) {
        return false;
    }
    const std::size_t structure = count * kWalkedBytes;
    return budget::spend_bytes(structure + (total_bytes - before - structure) * text_factor);
}

bool reaches(const Dyn& value, const DynObject& object) {  // NOLINT(misc-no-recursion)
    const auto inside = [&](const Dyn& item) { return reaches(item, object); };
    if (const DynList* list = value.as_list()) {
        return std::ranges::any_of(*list, inside);
    }
    const DynObject* own = value.as_object();
    return own != nullptr &&
           (own == &object || std::ranges::any_of(own->fields | std::views::values, inside));
}

bool Dyn::truth() const {
    if (const bool* flag = as_bool()) {
        return *flag;
    }
    if (const std::int64_t* number = as_int()) {
        return *number != 0;
    }
    if (const double* real = as_float()) {
        return *real != 0;
    }
    if (const std::string* text = as_string()) {
        return !text->empty();
    }
    if (const DynList* list = as_list()) {
        return !list->empty();
    }
    if (const DynObject* object = as_object()) {
        return object->is_struct || !object->fields.empty() || !object->methods.empty();
    }
    return false;
}

std::string_view Dyn::kind() const {
    if (as_bool() != nullptr) {
        return "bool";
    }
    if (as_int() != nullptr) {
        return "int";
    }
    if (as_float() != nullptr) {
        return "float64";
    }
    if (as_string() != nullptr) {
        return "string";
    }
    if (as_list() != nullptr) {
        return "slice";
    }
    if (const DynObject* object = as_object()) {
        return object->is_struct ? "struct" : "map";
    }
    return "invalid";
}

std::string Dyn::text() const {
    std::string out;
    write(out, *this, 0);
    return out;
}

Dyn make_map(std::map<std::string, Dyn, std::less<>> fields) {
    auto object = std::make_shared<DynObject>();
    object->fields = std::move(fields);
    return object;
}

Dyn make_struct(std::map<std::string, Dyn, std::less<>> fields) {
    auto object = std::make_shared<DynObject>();
    object->fields = std::move(fields);
    object->is_struct = true;
    return object;
}

Dyn to_dyn(const Value& value) {  // NOLINT(misc-no-recursion): depth is bounded by who read it
    if (const bool* flag = value.as_bool()) {
        return *flag;
    }
    if (const std::int64_t* number = value.as_int()) {
        return *number;
    }
    if (const double* real = value.as_double()) {
        return *real;
    }
    if (const std::string* text = value.as_string()) {
        return *text;
    }
    if (const Value::List* list = value.as_list()) {
        DynList out;
        for (const Value& item : *list) {
            out.push_back(to_dyn(item));
        }
        return out;
    }
    if (const Value::Map* map = value.as_map()) {
        std::map<std::string, Dyn, std::less<>> out;
        for (const auto& [key, item] : *map) {
            out.emplace(key, to_dyn(item));
        }
        return make_map(std::move(out));
    }
    return {};
}

Value to_value(const Dyn& value) {  // NOLINT(misc-no-recursion)
    if (const bool* flag = value.as_bool()) {
        return *flag;
    }
    if (const std::int64_t* number = value.as_int()) {
        return *number;
    }
    if (const double* real = value.as_float()) {
        return *real;
    }
    if (const std::string* text = value.as_string()) {
        return *text;
    }
    if (const DynList* list = value.as_list()) {
        Value::List out;
        for (const Dyn& item : *list) {
            out.push_back(to_value(item));
        }
        return out;
    }
    if (const DynObject* object = value.as_object()) {
        Value::Map out;
        for (const auto& [key, item] : object->fields) {
            out.emplace(key, to_value(item));
        }
        return out;
    }
    return {};
}

std::string float_text(double value) {
    if (std::isnan(value)) {
        return "NaN";
    }
    if (std::isinf(value)) {
        return value > 0 ? "+Inf" : "-Inf";
    }
    std::array<char, 400> buffer{};
    const double size = std::fabs(value);
    const bool plain = size == 0 || (size >= 1e-4 && size < kBigNumber);
    const auto end = std::to_chars(
        buffer.data(),
        buffer.data() + buffer.size(),
        value,
        plain ? std::chars_format::fixed : std::chars_format::scientific
    );
    return {buffer.data(), end.ptr};
}

}  // namespace nl::expr
