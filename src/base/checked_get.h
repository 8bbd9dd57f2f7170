#pragma once

#include "base/check.h"

#include <variant>

namespace nl {

/// Like std::get, but the wrong alternative is a failed assertion, which `contain` can recover
/// from. In a module that is built without exceptions, std::get aborts the process instead.
template <class T, class... Alternatives>
const T& checked_get(const std::variant<Alternatives...>& variant) {
    const T* held = std::get_if<T>(&variant);
    NL_ASSERT(held != nullptr);
    return *held;
}

}  // namespace nl
