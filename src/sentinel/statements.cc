// Executes statements and computes a policy's result.
#include "base/check.h"
#include "sentinel/internal/machine.h"

#include <algorithm>

namespace nl::sentinel {

Machine::Machine(const Program& program, const Inputs& inputs)
    : program_(program), inputs_(inputs), scope_(&universe_) {}

void Machine::declare() {
    universe_.names = {
        {"true", true}, {"false", false}, {"null", Null{}}, {"undefined", Undefined{}}
    };
    scope_ = scope(&universe_);
    for (const Import& one : program_.imports) {
        set(one.name, find_module(one.path));
    }
    for (const Param& one : program_.params) {
        if (const auto given = inputs_.params.find(one.name); given != inputs_.params.end()) {
            set(one.name, of_plain(given->second));
        } else if (one.fallback != nullptr) {
            set(one.name, eval(*one.fallback));
        } else {
            fail(
                one.pos,
                fmt::format("the parameter \"{}\" has no value; give it a default", one.name)
            );
        }
    }
}

PolicyResult Machine::run() {
    declare();
    run_block(program_.top);
    const auto found = scope_->names.find("main");
    RuleCell plain;
    RuleCell* main = &plain;
    if (!failed() && found != scope_->names.end()) {
        if (auto* const* rule = as<RuleCell*>(found->second)) {
            main = *rule;
            read_rule(*main, main->pos);
        } else {
            plain.name = "main";
            plain.value = found->second;
        }
    }
    return verdict(*main);
}

PolicyResult Machine::verdict(const RuleCell& main) {
    PolicyResult out;
    out.printed = std::move(printed_);
    if (failed()) {
        out.reasons = *failure_;
        return out;
    }
    // A list or map contains violations, so it passes if it is empty.
    const Datum& value = main.value;
    if (const bool* is = as<bool>(value)) {
        out.passed = *is;
    } else if (const std::int64_t* integer = as<std::int64_t>(value)) {
        out.passed = *integer == 0;
    } else if (const double* real = as<double>(value)) {
        out.passed = *real == 0;
    } else if (const std::string* text = text_of(value)) {
        out.passed = text->empty();
    } else if (const List* list = list_of(value)) {
        out.passed = list->items.empty();
    } else if (const Map* map = map_of(value)) {
        out.passed = map->items.empty();
    }
    if (!out.passed) {
        out.reasons = reasons_of(program_, main);
    }
    return out;
}

Scope* Machine::scope(Scope* outer) {
    constexpr std::size_t kScopeBytes = 200;
    reserve(kScopeBytes);
    Scope& out = scopes_.emplace_back();
    out.outer = outer;
    return &out;
}

void Machine::print(Pos /*at*/, std::span<const Datum> arguments) {
    if (printed_.size() == kPrintedLinesMax) {
        return;
    }
    std::string line;
    for (const Datum& one : arguments) {
        if (line.size() < kPrintedBytesMax) {
            line += line.empty() ? "" : " ";
            line +=
                format_for_display(one, kPrintedBytesMax - std::min(kPrintedBytesMax, line.size()));
        }
    }
    printed_.push_back(std::move(line));
}

Machine::Flow Machine::run_block(const Block& block) {
    for (const Stmt& one : block.statements) {
        if (failed()) {
            break;
        }
        if (const Flow flow = run_statement(one); flow != Flow::Next) {
            return flow;
        }
    }
    return Flow::Next;
}

Machine::Flow Machine::run_statement(const Stmt& s) {
    const DepthGuard deeper(*this, s.pos);
    if (!spend(1)) {
        return Flow::Next;
    }
    switch (s.kind) {
        case StmtKind::Expression:
            eval(*s.value);
            return Flow::Next;
        case StmtKind::Assign:
            assign(s);
            return Flow::Next;
        case StmtKind::If:
        case StmtKind::Case:
            return run_arms(s);
        case StmtKind::For:
            return run_for(s);
        case StmtKind::Break:
            return Flow::Break;
        case StmtKind::Continue:
            return Flow::Continue;
        case StmtKind::Return:
            returned_ = eval(*s.value);
            return Flow::Return;
    }
    NL_UNREACHABLE();
}

Machine::Flow Machine::run_arms(const Stmt& s) {
    const Datum value = s.value != nullptr ? eval(*s.value) : Datum(true);
    for (const Arm& arm : s.arms) {
        const bool taken =
            arm.conditions.empty() || std::ranges::any_of(arm.conditions, [&](const Expr* one) {
                const Datum found = failed() ? Datum() : eval(*one);
                return !is_undefined(found) && equal(one->pos, found, value);
            });
        if (failed()) {
            break;
        }
        if (taken) {
            return run_block(*arm.body);
        }
    }
    return Flow::Next;
}

Machine::Flow Machine::run_for(const Stmt& s) {
    const Datum collection = eval(*s.value);
    if (is_undefined(collection) && !failed()) {
        const auto& missing = std::get<Undefined>(collection).missing;
        fail(
            s.value->pos,
            "cannot iterate over an undefined value; use \"(... else [])\" if it may be absent" +
                (missing != nullptr ? ": " + explain_undefined(program_, *missing) : std::string())
        );
    }
    Scope* const before = scope_;
    scope_ = scope(before);
    Flow out = Flow::Next;
    visit(s.value->pos, collection, [&](const Datum& key, const Datum& item) {
        if (!spend(1)) {
            return false;
        }
        name_item(s.names, collection, key, item);
        out = run_block(*s.body);
        return out == Flow::Next || out == Flow::Continue;
    });
    scope_ = before;
    return out == Flow::Return ? out : Flow::Next;
}

void Machine::assign(const Stmt& s) {
    if (s.target->kind == ExprKind::Index) {
        const Datum value = eval(*s.value);
        set_item(s, s.op ? binary(s.pos, *s.op, eval(*s.target), value) : value);
        return;
    }
    if (s.value->kind == ExprKind::Rule && !s.op) {
        reserve(sizeof(RuleCell));
        RuleCell& cell = rules_.emplace_back();
        cell.rule = s.value;
        cell.scope = scope_;
        cell.name = s.target->text;
        cell.pos = s.pos;
        set(s.target->text, &cell);
        return;
    }
    const Datum value = eval(*s.value);
    set(s.target->text, s.op ? binary(s.pos, *s.op, eval(*s.target), value) : value);
}

void Machine::set(std::string_view name, const Datum& value) {
    for (Scope* s = scope_; s != &universe_; s = s->outer) {
        if (const auto found = s->names.find(name); found != s->names.end()) {
            found->second = value;
            return;
        }
    }
    constexpr std::size_t kNameBytes = 100;
    if (reserve(kNameBytes)) {
        scope_->names.emplace(name, value);
    }
}

void Machine::set_item(const Stmt& s, const Datum& value) {
    const Datum object = eval(*s.target->parts[0]);
    const Datum key = eval(*s.target->parts[1]);
    if (failed()) {
        return;
    }
    if (Map* map = map_of(object)) {
        if (!is_key(key)) {
            fail(
                s.pos,
                fmt::format("a map key must be a string, number or boolean, got {}", kind_of(key))
            );
            return;
        }
        put(*map, key, value);
        return;
    }
    List* list = list_of(object);
    const std::int64_t* place = as<std::int64_t>(key);
    if (list == nullptr || place == nullptr) {
        fail(
            s.pos,
            fmt::format("{} has no item {}", kind_of(object), format_for_display(key, 100, true))
        );
        return;
    }
    const auto length = static_cast<std::int64_t>(list->items.size());
    const std::int64_t at = *place < 0 ? *place + length : *place;
    if (at < 0 || at >= length) {
        fail(
            s.pos,
            fmt::format(
                "the list has {} items, so index {} is out of range; use append() to add an item",
                length,
                *place
            )
        );
        return;
    }
    list->items[static_cast<std::size_t>(at)] = value;
}

}  // namespace nl::sentinel
