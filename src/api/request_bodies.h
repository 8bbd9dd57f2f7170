#pragma once
// The request bodies of routes, for the OpenAPI description. A body is written as a type:
//
//     string  integer  boolean  object   the JSON types; `object` has free-form members
//     strings                            an object whose members are all strings
//     duration                           nanoseconds, or a string such as "1h"
//     Noun                               a schema of wire/schema.h
//     []TYPE                             an array
//     {Name:TYPE Noun}                   an object; `Noun` alone is short for `Noun:Noun`
//
// A leading `?` makes the body optional, and `bytes` is a body that is not JSON.

#include "api/routes.h"

#include <string_view>

namespace nl::api {

/// The type of a route that reads no body.
inline constexpr std::string_view kNoBody = "none";

/// Returns the type of the route's body for one method, or "" if it is not described. A route that
/// the table in request_bodies.cc does not list is described by its own Route::body.
std::string_view request_body(const Route& route, Methods method);

}  // namespace nl::api
