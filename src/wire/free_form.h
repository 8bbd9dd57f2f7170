#pragma once
// Applies the nesting limit of base/nesting.h to every free-form field of a struct.

#include "base/codec.h"
#include "base/error.h"

namespace nl::wire {

Result<void> check_free_form(const codec::Type& type, const void* object);

/// Returns InvalidArgument, naming the field as in "Task.Config", if a Value or ValueMap anywhere
/// in the object is nested too deep.
template <HasFields T>
Result<void> check_free_form(const T& object) {
    return check_free_form(codec::type_of<T>(), &object);
}

}  // namespace nl::wire
