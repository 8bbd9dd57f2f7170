#pragma once
// Lists shared by several routes: rows filtered, paged and written as JSON; stubs of jobs and
// nodes.

#include "api/context.h"
#include "api/handling/reading.h"
#include "expr/filter.h"
#include "model/answers/job_answers.h"
#include "model/answers/node_answers.h"
#include "policy/visibility.h"
#include "state/snapshot.h"
#include "wire/json.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace nl::api {

/// A user's filter over rows. It makes only the fields that it looks at.
class RowFilter {
public:
    /// Errors: InvalidArgument, `line:column (offset): ...`.
    static Result<RowFilter> parse(const std::string& text);

    bool matches_all() const { return filter_.matches_all(); }
    /// `whole` gives the row as a value, and passes its argument to wire::to_value.
    /// Errors: InvalidArgument for a field that the row does not have: one that is misspelled would
    /// hold for no row, or for every one.
    Result<bool> matches(const std::function<Value(wire::ValueOptions)>& whole) const;
    /// The same, with the errors of Nomad's lists.
    Result<bool> takes(const std::function<Value(wire::ValueOptions)>& whole) const;

private:
    expr::Filter filter_;
    std::vector<std::string> fields_;
};
/// Errors: InvalidArgument (400) with the text of Nomad's lists.
Result<RowFilter> list_filter(const ReadOptions& options);
/// As RowFilter::takes, at no cost without a filter.
template <class Whole>
Result<bool> list_takes(const RowFilter& filter, const Whole& whole) {
    return filter.matches_all() ? Result<bool>(true) : filter.takes(std::cref(whole));
}

/// The items of a list, by their position in it.
class ListItems {
public:
    ListItems() = default;
    ListItems(const ListItems&) = delete;
    ListItems& operator=(const ListItems&) = delete;
    virtual ~ListItems() = default;

    virtual SortToken token(std::size_t i) const = 0;
    virtual Value whole(std::size_t i, wire::ValueOptions only) const = 0;
    virtual void append(std::string& out, std::size_t i) const = 0;
};
Result<Look> page_of(
    const ListItems& items, std::size_t count, const ReadOptions& options, TokenKind kind
);

/// One page of items that are in order already. `token` says where an item stands, `whole` gives
/// what the filter looks at, `append` writes its JSON.
template <class Item, class Token, class Whole, class Append>
Result<Look> list_page(
    const std::vector<Item>& items,
    const ReadOptions& options,
    TokenKind kind,
    const Token& token,
    const Whole& whole,
    const Append& append
) {
    struct Items final : ListItems {
        Items(const Item* all, const Token& t, const Whole& w, const Append& a)
            : all_(all), token_(t), whole_(w), append_(a) {}
        SortToken token(std::size_t i) const override { return token_(all_[i]); }
        Value whole(std::size_t i, wire::ValueOptions only) const override {
            return whole_(all_[i], only);
        }
        void append(std::string& out, std::size_t i) const override { append_(out, all_[i]); }

    private:
        const Item* all_;
        const Token& token_;
        const Whole& whole_;
        const Append& append_;
    };
    return page_of(Items(items.data(), token, whole, append), items.size(), options, kind);
}

/// Gives a list that shows one table its index and its watch.
Result<Look> of_table(Result<Look> look, const Context& c, state::TableId table);

/// Rows with 16-byte ids, by creation (or, with a prefix, by id), written whole.
template <class Row>
Result<Look> list_by_creation(std::vector<const Row*> rows, const ReadOptions& options) {
    const bool by_id = !options.prefix.empty();
    if (by_id) {
        sort_by(rows, options.reverse, [](const Row* row) { return row->id; });
    } else {
        sort_by(rows, options.reverse, [](const Row* row) {
            return std::pair(row->create_index, row->id);
        });
    }
    return list_page(
        rows,
        options,
        by_id ? TokenKind::Text : TokenKind::NumberText,
        [by_id](const Row* row) {
            return SortToken{by_id ? 0 : row->create_index.value, row->id.str()};
        },
        [](const Row* row, auto only) { return wire::to_value(*row, only); },
        [](std::string& out, const Row* row) { wire::append_json(out, *row); }
    );
}

/// Whether an object of a namespace belongs to a request for `asked` ("*": all), and the caller may
/// see it.
bool visible(const Context& context, std::string_view asked, const policy::Object& object);
/// What a list of a namespace's rows watches.
state::WatchKey watch_list(state::TableId table, std::string_view ns);

/// With the counts of its children, which are stored only where there are some.
model::JobSummary shown_summary(const model::JobSummary& summary);
model::JobListStub job_stub(
    const model::Job& job, const model::JobSummary* summary, bool with_meta
);
/// Jobs as stubs, in order of namespace and id.
Result<Look> list_jobs(
    const Context& context,
    const std::vector<const model::Job*>& jobs,
    const ReadOptions& options,
    bool with_meta
);

struct NodeStubOptions {
    bool resources = false;
    bool os = false;
    /// What is reserved: see api/nodes/node_usage.h.
    bool usage = false;
};
model::NodeListStub node_stub(const model::Node& node, NodeStubOptions options);
Result<Look> list_nodes(
    std::vector<const model::Node*> nodes, const ReadOptions& options, NodeStubOptions stubs
);

struct AllocStubOptions {
    bool resources = false;
    bool task_states = true;
    /// Ours: a column to sort by, newest or first in the alphabet first; "" keeps Nomad's order.
    std::string sort{};
};
/// Errors: 500 with Nomad's text for a bad boolean, InvalidArgument for an unknown column.
Result<AllocStubOptions> alloc_stub_options(const Request& request);
/// Allocations as stubs, by creation unless a prefix is given.
Result<Look> list_allocs(
    std::vector<state::AllocView> allocs, const ReadOptions& options, const AllocStubOptions& stubs
);
std::vector<state::AllocView> views(const state::Range<state::AllocRow>& allocs);

}  // namespace nl::api
