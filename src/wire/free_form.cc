#include "wire/free_form.h"

#include "base/nesting.h"
#include "wire/names.h"

#include <fmt/format.h>

namespace nl::wire {
namespace {

/// Keeps the first error.
class FreeFormCheck {
public:
    Result<void> result;

    void visit(const codec::Type& type, const void* object) {  // NOLINT(misc-no-recursion)
        if (type.category == codec::Category::Value) {
            check(*static_cast<const Value*>(object));
        } else if (type.category == codec::Category::Struct) {
            visit_struct(static_cast<const codec::StructType&>(type), object);
        } else if (type.category == codec::Category::Map) {
            visit_map(static_cast<const codec::MapType&>(type), object);
        } else if (type.category == codec::Category::List) {
            const auto& list = static_cast<const codec::ListType&>(type);
            std::size_t count = 0;
            const char* items = static_cast<const char*>(list.items(object, count));
            for (std::size_t i = 0; i < count; ++i) {
                visit(list.item(), items + i * list.stride);
            }
        } else if (type.category == codec::Category::Nullable) {
            const auto& nullable = static_cast<const codec::NullableType&>(type);
            if (const void* held = nullable.get(object)) {
                visit(nullable.held(), held);
            }
        }
    }

private:
    void visit_struct(
        const codec::StructType& type, const void* object
    ) {  // NOLINT(misc-no-recursion)
        for (const codec::StructType::Field& field : type.fields) {
            struct_name_ = type.noun;
            field_name_ = field.name;
            visit(*field.type, static_cast<const char*>(object) + field.offset);
        }
    }

    void visit_map(const codec::MapType& type, const void* object) {  // NOLINT(misc-no-recursion)
        if (type.item().category == codec::Category::Value) {
            check(*static_cast<const ValueMap*>(object));
            return;
        }
        std::pair<FreeFormCheck*, const codec::Type*> context{this, &type.item()};
        type.each(object, &context, [](void* raw, std::string_view, const void* item) {
            const auto& [self, item_type] = *static_cast<decltype(context)*>(raw);
            self->visit(*item_type, item);
        });
    }

    void check(const Value& value) {
        // Naming the field is the expensive part, and rarely needed.
        if (result && !check_nesting(value, "")) {
            result = check_nesting(
                value, fmt::format("{}.{}", struct_name_, json_name(struct_name_, field_name_))
            );
        }
    }

    std::string_view struct_name_;
    std::string_view field_name_;
};

}  // namespace

Result<void> check_free_form(const codec::Type& type, const void* object) {
    FreeFormCheck check;
    check.visit(type, object);
    return check.result;
}

}  // namespace nl::wire
