#pragma once
// Decodes responses into the types from which the servers write them. A field that an older server
// lacks keeps its default, and a field that only a newer one has is ignored.

#include "base/failure.h"
#include "cli/requests/json.h"
#include "wire/json.h"

#include <vector>

namespace nl::cli {

/// A null response, as Api::find() returns it, gives the type's defaults.
template <class T>
Result<T> decode_response(const Result<Value>& response) {
    if (!response) {
        return std::unexpected(response.error());
    }
    if (response->is_null()) {
        return T{};
    }
    NL_TRY_OR(T object, wire::from_value<T>(*response), "cannot read the servers' response");
    return object;
}

/// The same for a response that is a list.
template <class T>
Result<std::vector<T>> decode_rows(const Result<Value>& response) {
    if (!response) {
        return std::unexpected(response.error());
    }
    std::vector<T> out;
    for (const Value& row : Doc(*response).list()) {
        NL_TRY_OR(T object, wire::from_value<T>(row), "cannot read the servers' response");
        out.push_back(std::move(object));
    }
    return out;
}

}  // namespace nl::cli
