#pragma once
// Reads a body of a job file by a table of rules (rules.h). Unknown names are refused with the
// nearest known one. Not part of the module's interface.

#include "hcl/body.h"
#include "jobspec/given_empty.h"
#include "jobspec/hcl/rules.h"
#include "model/job/dependency.h"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::jobspec {

class Decoder {
public:
    Decoder(hcl::EvalContext context, const hcl::SourceNames& names, hcl::Diagnostics& diagnostics)
        : context_(context), names_(names), diagnostics_(diagnostics) {}

    /// Reads everything in `body` into `target`, which is of the type the rules are for.
    void read(const Rules& rules, void* target, const hcl::BodyView& body);

    /// One value into a field; false, and the field as it was, after a mistake or null. Null is a
    /// mistake where the field cannot be absent.
    bool assign(const hcl::BodyAttribute& from, std::string& to);
    bool assign(const hcl::BodyAttribute& from, bool& to);
    bool assign(const hcl::BodyAttribute& from, std::int64_t& to);
    bool assign(const hcl::BodyAttribute& from, Duration& to);
    bool assign(const hcl::BodyAttribute& from, std::vector<std::string>& to);
    bool assign(const hcl::BodyAttribute& from, std::vector<std::int64_t>& to);
    bool assign(const hcl::BodyAttribute& from, StringMap& to);
    bool assign(const hcl::BodyAttribute& from, Map<std::vector<std::string>>& to);
    template <class T>
    bool assign(const hcl::BodyAttribute& from, std::optional<T>& to) {
        T value{};
        const bool outer = std::exchange(may_be_null_, true);
        const bool given = assign(from, value);
        may_be_null_ = outer;
        if (given) {
            to = std::move(value);
        }
        return given;
    }
    /// A whole number within bounds that its field has in Nomad.
    bool assign_within(
        const hcl::BodyAttribute& from, std::int64_t least, std::int64_t most, std::int64_t& to
    );

    /// A body whose arguments are a map.
    void assign(const hcl::BodyView& body, StringMap& to);
    void assign(const hcl::BodyView& body, Map<std::vector<std::string>>& to);
    /// A body without a schema, as drivers take it: nested blocks become lists of maps.
    void assign(const hcl::BodyView& body, ValueMap& to) { to = free_form(body); }

    /// While it lives, what is read belongs to an object in that field of the one around it.
    class Inside {
    public:
        Inside(Decoder& decoder, Place place);
        /// An item of a list.
        Inside(Decoder& decoder, std::string_view field, std::size_t index);
        ~Inside();
        Inside(const Inside&) = delete;
        Inside& operator=(const Inside&) = delete;

        /// The object turns out to belong elsewhere.
        void move_to(Place to) {
            to.parent = place_->parent;
            *place_ = std::move(to);
        }

    private:
        Decoder& decoder_;
        std::shared_ptr<const Place> outer_;
        std::shared_ptr<Place> place_;
    };

    /// A list, a matrix as the list of its combinations, or a text.
    bool assign(const hcl::BodyAttribute& from, Value& to);
    /// What a part comes after: a list of names, or a map from names to conditions.
    bool assign(const hcl::BodyAttribute& from, std::vector<model::Dependency>& to);

    /// The parts of a workflow in the order in which they are written, and where they say what they
    /// come after.
    struct WrittenStep {
        bool is_task{false};
        hcl::Range after;
    };
    void note_step(bool is_task, const hcl::Range& header) {
        steps_.push_back({is_task, std::exchange(after_, std::nullopt).value_or(header)});
    }
    const std::vector<WrittenStep>& steps() const { return steps_; }
    /// Where the last `after` stands, for whoever has read it; what is around it forgets it.
    hcl::Range take_after(const hcl::Range& otherwise) {
        return std::exchange(after_, std::nullopt).value_or(otherwise);
    }
    void put_after(std::optional<hcl::Range> range) { after_ = std::move(range); }
    std::optional<hcl::Range> leave_after() { return std::exchange(after_, std::nullopt); }

    /// An empty list or map was written out.
    void note_empty(std::string_view field, bool is_map);
    const std::vector<GivenEmpty>& given_empty() const { return given_empty_; }

    /// Charges the budget for values that are copied outside of an expression. If the budget is
    /// exhausted, it reports an error and returns false.
    bool charge(std::size_t bytes, const hcl::Range& range) {
        context_.budget().spend_bytes(bytes);
        return !context_.budget().report_exhaustion(diagnostics_, range);
    }

    void error(std::string summary, std::string detail, const hcl::Range& range) {
        diagnostics_.error(std::move(summary), std::move(detail), range);
    }
    /// Of something that is written and changes nothing.
    void warn(std::string_view text, const hcl::Range& range) {
        warnings_.push_back(fmt::format("{}: {}", to_string(range, names_), text));
    }
    const std::vector<std::string>& warnings() const { return warnings_; }

private:
    /// The value as that type; nullopt for null or after a mistake.
    std::optional<hcl::Value> value_of(const hcl::BodyAttribute& from, const hcl::Type& type);
    /// An element of a list or map; null for HCL's null, which is a mistake there.
    const hcl::Value* element(const hcl::BodyAttribute& from, const hcl::Value& item);
    /// `levels`: the lists and maps around the body's values, its own map included.
    ValueMap free_form(const hcl::BodyView& body, std::size_t levels = 1);
    /// Reports an error and returns false if `levels` is too deep to be sent as JSON.
    bool within_nesting_limit(std::size_t levels, std::string_view name, const hcl::Range& range);
    template <class M>
    void map_block(const hcl::BodyView& body, M& to);
    void refuse_null(const hcl::BodyAttribute& from);
    bool defined_twice(const hcl::BodyContent& content, std::string_view name);
    void refuse_argument(const Rules& rules, const hcl::BodyAttribute& a);
    void refuse_block(const Rules& rules, const hcl::BodyBlock& b);
    bool labels_fit(const BlockRule& rule, const hcl::BodyBlock& block);

    hcl::EvalContext context_;
    const hcl::SourceNames& names_;
    hcl::Diagnostics& diagnostics_;
    std::size_t made_{0};
    bool may_be_null_{false};
    std::shared_ptr<const Place> place_;
    std::vector<GivenEmpty> given_empty_;
    std::vector<std::string> warnings_;
    std::optional<hcl::Range> after_;
    std::vector<WrittenStep> steps_;
};

}  // namespace nl::jobspec
