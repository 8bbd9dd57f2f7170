// Formats evaluation traces in Sentinel's format, with the values that determined the result.
#include "hcl/source.h"
#include "sentinel/internal/machine.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::sentinel {
namespace {

constexpr std::size_t kTextBytesMax = 100;
constexpr std::size_t kValueBytesMax = 100;
constexpr std::size_t kLinesMax = 60;

/// Returns the expression's source as a single line.
std::string excerpt(const Program& program, const Expr& e) {
    std::uint32_t end = e.end;
    if (e.kind >= ExprKind::All) {
        // Omit the quantifier's body, whose trace follows.
        end = e.parts[1]->begin;
        while (end > e.begin && program.source[end - 1] != '{') {
            --end;
        }
        end = end > e.begin ? end - 1 : e.end;
    }
    std::string out;
    for (std::uint32_t i = e.begin; i < end; ++i) {
        const char c = program.source[i];
        const bool blank = c == ' ' || c == '\t' || c == '\n' || c == '\r';
        if (!blank) {
            out += c;
        } else if (!out.empty() && out.back() != ' ') {
            out += ' ';
        }
        if (out.size() > kTextBytesMax) {
            break;
        }
    }
    while (!out.empty() && out.back() == ' ') {
        out.pop_back();
    }
    const std::string integer = out;
    return out.size() > kTextBytesMax ? format_for_display(&integer, kTextBytesMax) : out;
}

bool is_plain(const Expr& e) {
    return e.kind <= ExprKind::Text || e.kind == ExprKind::List || e.kind == ExprKind::Map ||
           e.kind == ExprKind::Function ||
           (e.kind == ExprKind::Name && (e.text == "true" || e.text == "false" || e.text == "null")
           );
}

class Reasons {
public:
    explicit Reasons(const Program& program) : program_(program) {}

    void rule(const RuleCell& cell, std::size_t depth) {
        line(
            depth,
            cell.value,
            cell.pos,
            cell.name.empty() ? "Rule" : fmt::format("Rule \"{}\"", cell.name)
        );
        if (std::ranges::find(told_, &cell) != told_.end()) {
            return;
        }
        told_.push_back(&cell);
        const Trace& trace = cell.trace;
        const bool* is = as<bool>(cell.value);
        if (is == nullptr && !is_undefined(cell.value)) {
            add(depth + 1,
                fmt::format("Value: {}", format_for_display(cell.value, kLineBytesMax, true)));
        } else if (trace.expr == nullptr) {
            if (is_undefined(cell.value)) {
                add(depth + 1, "undefined: " + why(cell.value));
            }
        } else if (trace.rule != nullptr || !trace.parts.empty() || !notes(trace).empty()) {
            found(trace, depth + 1);
        }
    }

    std::string text() && { return std::move(out_); }

private:
    static constexpr std::size_t kLineBytesMax = 400;

    void add(std::size_t depth, const std::string& text) {
        if (++lines_ > kLinesMax) {
            return;
        }
        if (!out_.empty()) {
            out_ += '\n';
        }
        out_.append(2 * depth, ' ');
        out_ += lines_ == kLinesMax ? "..." : text;
    }

    void line(std::size_t depth, const Datum& value, Pos pos, const std::string& text) {
        const bool* is = as<bool>(value);
        const std::string_view word = is != nullptr         ? (*is ? "TRUE" : "FALSE")
                                      : is_undefined(value) ? "UNDEFINED"
                                                            : "FALSE";
        add(depth,
            fmt::format("{} - {}:{}:{} - {}", word, program_.name, pos.line, pos.column, text));
    }

    void found(const Trace& trace, std::size_t depth) {
        if (lines_ >= kLinesMax) {
            return;
        }
        if (trace.rule != nullptr) {
            rule(*trace.rule, depth);
            return;
        }
        std::string text = excerpt(program_, *trace.expr);
        if (const std::string more = notes(trace); !more.empty()) {
            text += " (" + more + ")";
        }
        line(depth, trace.value, trace.expr->pos, text);
        for (const Trace& part : trace.parts) {
            found(part, depth + 1);
        }
    }

    std::string why(const Datum& value) const {
        const Missing* missing = std::get<Undefined>(value).missing;
        return missing != nullptr ? explain_undefined(program_, *missing)
                                  : "the value is the literal \"undefined\"";
    }

    /// Describes the operands, the loop item and any undefined values.
    std::string notes(const Trace& trace) const {
        std::vector<std::string> out;
        const auto note = [&out](std::string text) {
            if (std::ranges::find(out, text) == out.end()) {
                out.push_back(std::move(text));
            }
        };
        for (const auto& [expr, value] : trace.operands) {
            if (!is_plain(*expr) && !is_undefined(value)) {
                note(fmt::format(
                    "{} is {}",
                    excerpt(program_, *expr),
                    format_for_display(value, kValueBytesMax, true)
                ));
            }
        }
        if (!trace.item_name.empty()) {
            Datum item = trace.item;
            std::string name(trace.item_name);
            if (const Map* map = map_of(item)) {
                const std::string key = "name";
                const auto found = map->items.find(&key);
                if (found != map->items.end()) {
                    item = found->second;
                    name += ".name";
                }
            }
            note(fmt::format("{} is {}", name, format_for_display(item, kValueBytesMax, true)));
        }
        if (is_undefined(trace.value) && trace.parts.empty()) {
            note(why(trace.value));
        }
        return fmt::format("{}", fmt::join(out, ", "));
    }

    const Program& program_;
    std::string out_;
    std::size_t lines_{0};
    std::vector<const RuleCell*> told_;
};

}  // namespace

std::string explain_undefined(const Program& program, const Missing& missing) {
    if (!missing.why.empty()) {
        return missing.expr == nullptr
                   ? std::string(missing.why)
                   : fmt::format("{}: {}", excerpt(program, *missing.expr), missing.why);
    }
    const Expr& e = *missing.expr;
    const std::string object = excerpt(program, *e.parts[0]);
    if (as<Null>(missing.from) != nullptr) {
        return fmt::format("{} is null", object);
    }
    const std::string wanted = e.kind == ExprKind::Selector ? fmt::format("\"{}\"", e.text)
                                                            : excerpt(program, *e.parts[1]);
    std::string out = fmt::format("{} has no {}", object, wanted);
    if (const Map* map = map_of(missing.from); map != nullptr && e.kind == ExprKind::Selector) {
        std::vector<std::string_view> names;
        for (const auto& [key, item] : map->items) {
            if (const std::string* name = text_of(key)) {
                names.push_back(*name);
            }
        }
        if (const std::string_view near = hcl::nearest_name(e.text, names); !near.empty()) {
            out += fmt::format("; did you mean \"{}\"?", near);
        }
    }
    return out;
}

std::string reasons_of(const Program& program, const RuleCell& main) {
    Reasons out(program);
    out.rule(main, 0);
    return std::move(out).text();
}

}  // namespace nl::sentinel
