#include "model/runs/submission_numbers.h"

#include "base/check.h"

#include <charconv>
#include <string_view>

namespace nl::model {
namespace {

/// Returns the number that follows the last `mark`, or that begins a text without one; else 0.
std::uint32_t number_after(std::string_view text, char mark) {
    const std::string_view rest = text.substr(text.rfind(mark) + 1);
    std::uint32_t number = 0;
    std::from_chars(rest.data(), rest.data() + rest.size(), number);
    return number;
}

}  // namespace

ItemNumbers item_numbers(const Job& job) {
    const auto found = job.meta.find(kNumbersMeta);
    if (found == job.meta.end()) {
        return {};
    }
    const std::string_view text = found->second;
    return {number_after(text.substr(0, text.find('-')), '-'), number_after(text, '-')};
}

std::int64_t submission_number(const Job& job) {
    return item_numbers(job).first;
}

std::int64_t item_number(const Job& job, std::uint32_t index) {
    const ItemNumbers numbers = item_numbers(job);
    return numbers.first > 0 && numbers.first + index <= numbers.last ? numbers.first + index : 0;
}

std::int64_t item_number(const Allocation& alloc) {
    NL_ASSERT(alloc.job != nullptr);
    return item_number(*alloc.job, number_after(alloc.name, '['));
}

}  // namespace nl::model
