#pragma once
// Text with placeholders that a node replaces for each item, as in the name of an output file.
//
// Besides model::kPlaceholders, there are {job}, {item}, {node} and {restarts}. A width pads the
// value with zeros, as in {job:9}, or {:3} for the input. {{ stands for one brace. The columns of
// a row (item_row.h) are named by their numbers, as in {2} or {2/.}.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace nl::model {

struct ItemFacts {
    std::string_view input{};
    std::string_view node{};
    std::uint64_t job_number{};
    std::uint64_t item_number{};
    /// {restarts} is empty if this is 0.
    std::uint64_t restarts{};
    /// The number of columns, if the input is a row.
    std::size_t columns{};
};

/// Returns a template that expands to `text`.
std::string literal_template(std::string_view text);
/// Returns a template in which only model::kPlaceholders and the columns have a meaning.
std::string input_template(std::string_view text, std::span<const std::string> columns = {});
/// Any text is valid. What is not a placeholder stays as it is.
std::string expand_template(std::string_view text, const ItemFacts& facts);

}  // namespace nl::model
