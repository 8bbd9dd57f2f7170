#pragma once
// The tables of base/codec.h for a job, with what the job language adds: which values are taken as
// a whole, and the JSON names. One loop over them serves all nouns: to read a job file, to turn one
// form of a job into the other, to compare jobs and to check their numbers. Shapes live for the
// whole program and never change. Not part of the module's interface.

#include "base/codec.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace nl::jobspec {

struct Shape;

struct Field {
    /// As in the field list.
    std::string_view name;
    std::size_t offset;
    const Shape* shape;
    // What wire/names.h says of it.
    std::string json_name;
    std::string written_name;
    bool only_as_written;
    bool addition;

    void* in(void* noun) const { return static_cast<char*>(noun) + offset; }
    const void* in(const void* noun) const { return static_cast<const char*>(noun) + offset; }
};

/// A C++ type that occurs in a job.
struct Shape {
    enum class Kind : unsigned char {
        // Plain values.
        Flag,          ///< bool
        Whole,         ///< std::int64_t
        Unsigned,      ///< std::uint64_t, Index
        Time,          ///< Duration
        Text,          ///< std::string
        Bytes,         ///< Blob
        Free,          ///< Value
        Texts,         ///< std::vector<std::string>
        Wholes,        ///< std::vector<std::int64_t>
        Dependencies,  ///< std::vector<model::Dependency>
        TextMap,       ///< StringMap
        TextsMap,      ///< Map<std::vector<std::string>>
        FreeMap,       ///< ValueMap
        // What holds an `item`.
        Optional,  ///< a plain value or nothing
        Box,       ///< a noun or nothing
        List,      ///< of nouns
        Map,       ///< of nouns
        /// A struct with a field list.
        Noun,
    };
    Kind kind;
    const codec::Type* type;

    // Of plain values.
    void (*copy)(const void* from, void* to){nullptr};
    bool (*equal)(const void* a, const void* b){nullptr};

    // Of what holds an item.
    const Shape* item{nullptr};
    const codec::NullableType* nullable{nullptr};
    const codec::ListType* list{nullptr};
    const codec::MapType* map{nullptr};

    // Of nouns.
    std::string_view noun{};
    std::vector<Field> fields{};

    bool is_plain() const { return copy != nullptr; }
    /// Null if it has none of that name.
    const Field* field(std::string_view name) const;
};

/// The items of a list.
struct Items {
    const void* first;
    std::size_t count;
    std::size_t stride;

    const void* operator[](std::size_t i) const {
        return static_cast<const char*>(first) + i * stride;
    }
};
Items items_of(const Shape& shape, const void* list);

/// Calls `visit(key, item)` for each item of a map, in the order of their keys.
template <class Visit>
void each_in_map(const Shape& shape, const void* map, Visit visit) {
    shape.map->each(map, &visit, [](void* context, std::string_view key, const void* item) {
        (*static_cast<Visit*>(context))(key, item);
    });
}

/// Of model::Job.
const Shape& job_shape();
/// Of model::JobSpec: the same nouns with the same fields in the same order.
const Shape& job_spec_shape();
/// The noun of that name within job_shape(); it must be there.
const Shape& noun_of_job(std::string_view noun);

/// A noun of one form into an empty one of the other. What exists only as written is left out.
void convert(const Shape& from_shape, const void* from, const Shape& to_shape, void* to);

}  // namespace nl::jobspec
