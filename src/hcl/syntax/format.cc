#include "hcl/syntax/format.h"

#include "hcl/syntax/lexer.h"
#include "hcl/syntax/parser.h"
#include "hcl/text.h"

#include <algorithm>

namespace nl::hcl {
namespace {

/// A token, or a whole text with its quotes.
struct Unit {
    TokenKind kind;
    std::string text;
};

struct Line {
    std::vector<Unit> units;
    std::string comment;
    /// "\n", "\r\n", or nothing at the end of the file: stays as it is.
    std::string ending;
    std::size_t indent{0};
    /// Whether it is `name = value` on one line.
    bool assigns{false};
    std::string lead;  // Before the equals sign, or everything.
    std::string rest;  // From the equals sign on.

    bool blank() const { return units.empty() && comment.empty(); }
};

bool opens(TokenKind kind) {
    return kind == TokenKind::OpenBrace || kind == TokenKind::OpenBracket ||
           kind == TokenKind::OpenParen;
}
bool closes(TokenKind kind) {
    return kind == TokenKind::CloseBrace || kind == TokenKind::CloseBracket ||
           kind == TokenKind::CloseParen;
}

bool is_word(const Unit& u, std::string_view a, std::string_view b, std::string_view c) {
    return u.kind == TokenKind::Identifier && (u.text == a || u.text == b || u.text == c);
}

/// Whether a value ends with this token, so that what follows is a step or a binary operator.
bool ends_value(const Unit& u) {
    return (u.kind == TokenKind::Identifier && !is_word(u, "in", "if", "for")) ||
           u.kind == TokenKind::Number || u.kind == TokenKind::Literal || closes(u.kind);
}

/// Whether a space stands between two neighbours; `before` is what stands in front of `left`.
bool space_between(const Unit* before, const Unit& left, const Unit& right) {
    using K = TokenKind;
    if (right.kind == K::Comma || right.kind == K::Ellipsis) {
        return false;
    }
    if (left.kind == K::Dot || right.kind == K::Dot) {
        return false;
    }
    if (left.kind == K::OpenParen || right.kind == K::CloseParen || left.kind == K::OpenBracket ||
        right.kind == K::CloseBracket) {
        return false;
    }
    if (left.kind == K::OpenBrace && right.kind == K::CloseBrace) {
        return false;
    }
    if (right.kind == K::OpenParen && left.kind == K::Identifier) {
        return is_word(left, "in", "if", "for");
    }
    if (right.kind == K::OpenBracket && ends_value(left)) {
        return false;
    }
    if (left.kind == K::Not) {
        return false;
    }
    if (left.kind == K::Minus && (before == nullptr || !ends_value(*before))) {
        return false;
    }
    return true;
}

std::string joined(const std::vector<Unit>& units, std::size_t from, std::size_t to) {
    std::string out;
    for (std::size_t i = from; i < to; ++i) {
        if (i > from && space_between(i >= 2 ? &units[i - 2] : nullptr, units[i - 1], units[i])) {
            out += ' ';
        }
        out += units[i].text;
    }
    return out;
}

/// Texts with what they interpolate: its spaces are laid out as those of any expression, the text
/// around it stays.
class TextReader {
public:
    TextReader(std::string_view source, const std::vector<Token>& tokens)
        : source_(source), tokens_(tokens) {}

    /// The text that begins with the token `i`, which is left at its end.
    std::string read(std::size_t& i) const {  // NOLINT(misc-no-recursion): the parser bounds it
        std::size_t from = tokens_[i].range.start.byte;
        std::string out;
        for (++i; i < tokens_.size(); ++i) {
            const Token& t = tokens_[i];
            if (t.kind == TokenKind::Interpolation || t.kind == TokenKind::Control) {
                out += source_.substr(from, t.range.end.byte - from);
                out += inside(i);
                from = tokens_[i].range.start.byte;
            } else if (t.kind == TokenKind::CloseQuote || t.kind == TokenKind::CloseHeredoc ||
                       t.kind == TokenKind::End) {
                break;
            }
        }
        i = std::min(i, tokens_.size() - 1);
        return out.append(source_.substr(from, tokens_[i].range.end.byte - from));
    }

private:
    /// From behind the opening at `i` up to its end, at which `i` is left.
    std::string inside(std::size_t& i) const {  // NOLINT(misc-no-recursion)
        const std::size_t from = tokens_[i].range.end.byte;
        std::vector<Unit> units;
        bool plain = true;
        for (++i; i + 1 < tokens_.size() && tokens_[i].kind != TokenKind::SequenceEnd; ++i) {
            const TokenKind kind = tokens_[i].kind;
            if (kind == TokenKind::OpenQuote || kind == TokenKind::OpenHeredoc) {
                units.push_back({TokenKind::Literal, read(i)});
            } else {
                // What goes on in the next line is its writer's layout.
                plain = plain && kind != TokenKind::Newline && kind != TokenKind::Comment;
                units.push_back({kind, std::string(tokens_[i].text)});
            }
        }
        if (!plain) {
            return std::string(source_.substr(from, tokens_[i].range.start.byte - from));
        }
        std::string out = joined(units, 0, units.size());
        if (!units.empty() && units.front().kind == TokenKind::OpenBrace) {
            out.insert(0, " ");
        }
        if (!units.empty() && units.back().kind == TokenKind::CloseBrace) {
            out += ' ';
        }
        return out;
    }

    std::string_view source_;
    const std::vector<Token>& tokens_;
};

std::vector<Line> lines_of(std::string_view source, std::uint32_t file) {
    const std::vector<Token> tokens = lex(source, file);
    std::vector<Line> lines(1);
    for (std::size_t i = 0; i < tokens.size(); ++i) {
        const Token& t = tokens[i];
        if (t.kind == TokenKind::End) {
            break;
        }
        if (t.kind == TokenKind::Newline) {
            lines.back().ending = t.text;
            lines.emplace_back();
            continue;
        }
        if (t.kind == TokenKind::Comment) {
            std::string text(t.text);
            std::string ending;
            for (const std::string_view end : {"\r\n", "\n"}) {
                if (ending.empty() && text.ends_with(end)) {
                    ending = end;
                    text.resize(text.size() - end.size());
                }
            }
            if (!ending.empty() || text.starts_with('#') || text.starts_with("//")) {
                lines.back().comment = std::move(text);
                if (!ending.empty()) {
                    lines.back().ending = std::move(ending);
                    lines.emplace_back();
                }
            } else {
                lines.back().units.push_back({t.kind, std::move(text)});
            }
            continue;
        }
        if (t.kind == TokenKind::OpenQuote || t.kind == TokenKind::OpenHeredoc) {
            lines.back().units.push_back({TokenKind::Literal, TextReader(source, tokens).read(i)});
            continue;
        }
        lines.back().units.push_back({t.kind, std::string(t.text)});
    }
    return lines;
}

/// A line that opens more brackets than it closes begins a level, whatever their number; one that
/// closes more ends what it closes, itself included.
void set_indents(std::vector<Line>& lines) {
    std::vector<std::size_t> levels;
    for (Line& line : lines) {
        std::size_t opened = 0;
        std::size_t closed = 0;
        for (const Unit& unit : line.units) {
            opened += opens(unit.kind) ? 1U : 0U;
            closed += closes(unit.kind) ? 1U : 0U;
        }
        for (std::size_t left = closed - std::min(closed, opened); left > 0 && !levels.empty();) {
            const std::size_t taken = std::min(left, levels.back());
            levels.back() -= taken;
            left -= taken;
            if (levels.back() == 0) {
                levels.pop_back();
            }
        }
        line.indent = levels.size();
        if (opened > closed) {
            levels.push_back(opened - closed);
        }
    }
}

/// What stands behind the first equals sign is aligned with its neighbours' unless it goes on
/// below.
void split(Line& line) {
    const auto& units = line.units;
    const auto equals = std::ranges::find(
        units.begin() + (units.empty() ? 0 : 1), units.end(), TokenKind::Equal, &Unit::kind
    );
    const auto at = static_cast<std::size_t>(equals - units.begin());
    std::ptrdiff_t open = 0;
    for (std::size_t i = at; i < units.size(); ++i) {
        open += opens(units[i].kind) ? 1 : 0;
        open -= closes(units[i].kind) ? 1 : 0;
    }
    line.assigns = at < units.size() && open == 0;
    line.lead = joined(units, 0, line.assigns ? at : units.size());
    line.rest = line.assigns ? joined(units, at, units.size()) : "";
}

/// Calls with each longest run of lines for which `belongs` holds.
template <class Belongs, class Use>
void runs(std::vector<Line>& lines, Belongs belongs, Use use) {
    std::size_t begin = 0;
    while (begin < lines.size()) {
        std::size_t end = begin;
        while (end < lines.size() && belongs(lines[end])) {
            ++end;
        }
        if (end > begin) {
            use(begin, end);
        }
        begin = std::max(end, begin + 1);
    }
}

}  // namespace

std::string format(std::string_view source, std::uint32_t file, Diagnostics& diagnostics) {
    const std::size_t before = diagnostics.error_count();
    parse_document(source, file, {}, diagnostics);
    if (diagnostics.error_count() != before) {
        return std::string(source);
    }
    std::vector<Line> lines = lines_of(source, file);
    set_indents(lines);
    for (Line& line : lines) {
        split(line);
    }
    runs(
        lines,
        [](const Line& l) { return l.assigns; },
        [&](std::size_t begin, std::size_t end) {
            std::size_t widest = 0;
            const auto width = [](const Line& l) { return 2 * l.indent + grapheme_count(l.lead); };
            for (std::size_t i = begin; i < end; ++i) {
                widest = std::max(widest, width(lines[i]));
            }
            for (std::size_t i = begin; i < end; ++i) {
                lines[i].lead.append(widest - width(lines[i]) + 1, ' ');
            }
        }
    );
    runs(
        lines,
        [](const Line& l) { return !l.comment.empty() && !l.units.empty(); },
        [&](std::size_t begin, std::size_t end) {
            std::size_t widest = 0;
            const auto width = [](const Line& l) {
                return 2 * l.indent + grapheme_count(l.lead + l.rest);
            };
            for (std::size_t i = begin; i < end; ++i) {
                widest = std::max(widest, width(lines[i]));
            }
            for (std::size_t i = begin; i < end; ++i) {
                lines[i].rest.append(widest - width(lines[i]) + 1, ' ');
            }
        }
    );
    std::string out;
    for (const Line& line : lines) {
        if (!line.blank()) {
            out.append(line.indent * 2, ' ');
            out += line.lead + line.rest + line.comment;
        }
        out += line.ending;
    }
    return out;
}

}  // namespace nl::hcl
