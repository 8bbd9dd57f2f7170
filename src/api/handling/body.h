#pragma once
// Request bodies as Nomad reads them: JSON objects whose keys match whatever their case, null like
// absent.

#include "api/request.h"
#include "base/error.h"
#include "base/fields.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::api {

/// The body as an object, in which members that several routes have are of their kind. Errors:
/// InvalidArgument, `Request body is empty` or the decoder's text.
Result<Value> body_object(const Request& request);
/// As body_object, an empty body giving an empty object.
Result<Value> optional_body(const Request& request);

/// For single members, and for documents that are no bodies; several are read with `read_body`.
/// The member of that name, ignoring case; null for none, for null, and for a value that is no
/// object.
const Value* member(const Value& object, std::string_view name);
std::string text_member(const Value& object, std::string_view name);
bool bool_member(const Value& object, std::string_view name, bool otherwise = false);
std::optional<std::int64_t> int_member(const Value& object, std::string_view name);
/// A map of texts; anything else in it is left out.
StringMap text_map_member(const Value& object, std::string_view name);
std::vector<std::string> text_list_member(const Value& object, std::string_view name);

/// Fills fields from the members of an object that it takes apart: `job_id` from "JobID". A field
/// whose member is absent, null or of another kind stays empty.
class FieldTaker {
public:
    explicit FieldTaker(Value& object) : object_(object.as_map()) {}

    void operator()(FieldInfo field, bool& out);
    void operator()(FieldInfo field, std::int64_t& out);
    void operator()(FieldInfo field, std::optional<std::int64_t>& out);
    void operator()(FieldInfo field, std::string& out);
    void operator()(FieldInfo field, StringMap& out);
    void operator()(FieldInfo field, std::vector<std::string>& out);
    void operator()(FieldInfo field, Value& out);
    template <HasFields Inner>
    void operator()(FieldInfo field, Inner& out) {
        if (Value* given = find(field)) {
            visit_fields(out, FieldTaker(*given));
        }
    }
    template <HasFields Inner>
    void operator()(FieldInfo field, std::optional<Inner>& out) {
        if (Value* given = find(field)) {
            visit_fields(out.emplace(), FieldTaker(*given));
        }
    }

private:
    Value* find(FieldInfo field);

    /// Null for a value that is no object.
    Value::Map* object_;
};

/// An object as a struct with a field list.
template <HasFields Body>
Body body_as(Value object) {
    Body body;
    visit_fields(body, FieldTaker(object));
    return body;
}
/// The request's body as such a struct. Errors: as body_object.
template <HasFields Body>
Result<Body> read_body(const Request& request) {
    NL_TRY(auto&& object, body_object(request));
    return body_as<Body>(std::move(object));
}

}  // namespace nl::api
