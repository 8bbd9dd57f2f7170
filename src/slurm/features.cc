#include "slurm/features.h"

#include <algorithm>

namespace nl::slurm {
namespace {

constexpr std::string_view kConstraintOperators = "&,|()[] ";

/// Removes the next operator or feature from the text. A count, as in "a100*2", means nothing for a
/// job on one node.
std::string_view take_constraint_token(std::string_view& text) {
    const std::size_t size =
        std::max<std::size_t>(std::min(text.find_first_of(kConstraintOperators), text.size()), 1);
    const std::string_view token = text.substr(0, size);
    text.remove_prefix(size);
    return token.substr(0, std::max<std::size_t>(token.find('*'), 1));
}

struct ConstraintGroup {
    std::optional<bool> value{};
    bool is_or{};

    void add(std::optional<bool> operand) {
        if (operand && value) {
            value = is_or ? *value || *operand : *value && *operand;
        } else if (operand) {
            value = operand;
        }
    }
};

}  // namespace

std::vector<std::string> features_in(std::string_view expression) {
    std::vector<std::string> out;
    while (!expression.empty()) {
        if (const auto token = take_constraint_token(expression);
            !kConstraintOperators.contains(token.front())) {
            out.emplace_back(token);
        }
    }
    return out;
}

std::optional<bool> satisfies_constraint(
    std::string_view expression,
    const std::vector<std::string>& features,
    const std::set<std::string>& known
) {
    std::vector<ConstraintGroup> open(1);
    const auto close = [&] {
        const std::optional<bool> inner = open.back().value;
        open.pop_back();
        open.back().add(inner);
    };
    while (!expression.empty()) {
        const std::string token(take_constraint_token(expression));
        if (token == "(" || token == "[") {
            open.emplace_back();
        } else if ((token == ")" || token == "]") && open.size() > 1) {
            close();
        } else if (token == "&" || token == "," || token == "|") {
            open.back().is_or = token == "|";
        } else if (known.contains(token)) {
            open.back().add(std::ranges::count(features, token) > 0);
        }
    }
    while (open.size() > 1) {
        close();
    }
    return open.back().value;
}

}  // namespace nl::slurm
