#include "drivers/engine/connection/answer.h"

namespace nl::drivers {

const Value* value_at(const Value& value, ValueWay way) {
    const Value* here = &value;
    for (const std::string_view key : way) {
        const Value::Map* map = here->as_map();
        if (map == nullptr) {
            return nullptr;
        }
        const auto found = map->find(key);
        if (found == map->end()) {
            return nullptr;
        }
        here = &found->second;
    }
    return here;
}

std::string text_at(const Value& value, ValueWay way) {
    const Value* found = value_at(value, way);
    return found != nullptr && found->as_string() != nullptr ? *found->as_string() : "";
}

std::int64_t int_at(const Value& value, ValueWay way) {
    const Value* found = value_at(value, way);
    if (found != nullptr && found->as_double() != nullptr) {
        return static_cast<std::int64_t>(*found->as_double());
    }
    return found != nullptr && found->as_int() != nullptr ? *found->as_int() : 0;
}

bool flag_at(const Value& value, ValueWay way) {
    const Value* found = value_at(value, way);
    return found != nullptr && found->as_bool() != nullptr && *found->as_bool();
}

}  // namespace nl::drivers
