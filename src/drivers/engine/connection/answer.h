#pragma once
// Reading what an engine answered, by the names on the way to a value. What is not there, or of
// another kind, is "", 0 or false.

#include "base/value.h"

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

namespace nl::drivers {

using ValueWay = std::initializer_list<std::string_view>;

const Value* value_at(const Value& value, ValueWay way);
std::string text_at(const Value& value, ValueWay way);
std::int64_t int_at(const Value& value, ValueWay way);
bool flag_at(const Value& value, ValueWay way);

}  // namespace nl::drivers
