#pragma once
// How a C++ type reads and writes JSON: one `JsonType` for each codec::Type, so that no code is
// compiled for a single struct. Internal to wire.

#include "base/codec.h"
#include "base/error.h"
#include "base/value.h"
#include "wire/json.h"

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::wire {

class JsonType;

/// JSON Schemas by noun; an entry is made before its fields are looked at, so that a noun may hold
/// itself.
using JsonSchemas = std::map<std::string, std::string, std::less<>>;

/// One field of a struct: where it lies, how it is spelt, and which rules of names.h hold for it.
struct JsonField {
    std::string name;         ///< Job
    std::string key;          ///< "Job":
    std::string written_key;  ///< The same in a job as written.
    std::string written_name;
    std::string where;        ///< Evaluation.Job, as error texts name it
    std::size_t offset;
    const JsonType* type;
    bool omit_empty;
    bool addition;
    bool only_as_written;
    bool duration_text;
    bool empty_not_null;
};

class JsonType {
public:
    JsonType() = default;
    JsonType(const JsonType&) = delete;
    JsonType& operator=(const JsonType&) = delete;
    virtual ~JsonType() = default;

    /// Appends the object at `object`. `written`: inside a job as written, where Nomad's client
    /// types leave nothing out. `how`: the field that holds it, null inside lists and maps.
    virtual void append(std::string& out, const void* object, bool written, const JsonField* how)
        const = 0;
    /// Returns what `append` writes, as a value.
    virtual Value to_value(
        const void* object, bool written, const JsonField* how, ValueOptions options
    ) const = 0;
    /// Reads into the object at `object`. Errors: InvalidArgument naming `where`.
    virtual Result<void> read(const Value& value, void* object, std::string_view where) const = 0;
    /// Whether a field that omits its zero value leaves this one out.
    virtual bool is_default(const void* object) const = 0;
    /// Its JSON Schema (OpenAPI 3.0); the nouns it holds are added to `all`. `duration_text`: its
    /// field is spelt as text.
    virtual std::string schema(JsonSchemas& all, bool duration_text) const = 0;
};

/// Makes and owns the JSON forms of types, with those of all that they hold.
class JsonTypes {
public:
    const JsonType& of(const codec::Type& type);

    /// Takes over a form that one field has for itself.
    const JsonType& keep(std::unique_ptr<JsonType> type);

private:
    std::map<const codec::Type*, const JsonType*> made_;
    std::vector<std::unique_ptr<JsonType>> owned_;
};

/// The form of anything that is one JSON value: no list, map, nullable or struct.
std::unique_ptr<JsonType> json_scalar(const codec::Type& type);

/// The error for a value of the wrong kind, worded as Go's decoder does.
std::unexpected<Error> json_mismatch(
    const Value& value, std::string_view where, std::string_view wanted
);

}  // namespace nl::wire
