#pragma once
// The labels of a metric. A node with 10,000 tasks has a quarter of a million metrics, a score for
// each task with the same labels: they share them, and whoever does something for labels (writes
// them as text, asks who may see them) can do it once for each `identity`.

#include "base/value.h"

#include <initializer_list>
#include <memory>
#include <utility>

namespace nl::api {

class Labels {
public:
    Labels() = default;
    // Implicit: labels are made as maps.
    Labels(StringMap all)  // NOLINT(google-explicit-constructor)
        : all_(all.empty() ? nullptr : std::make_shared<const StringMap>(std::move(all))) {}
    Labels(std::initializer_list<StringMap::value_type> all) : Labels(StringMap(all)) {}

    const StringMap& map() const {
        static const StringMap kNone;
        return all_ ? *all_ : kNone;
    }
    /// The same for metrics that share their labels; valid as long as one of them lives.
    const void* identity() const { return all_.get(); }

    friend bool operator==(const Labels& a, const Labels& b) {
        return a.all_ == b.all_ || a.map() == b.map();
    }

private:
    std::shared_ptr<const StringMap> all_;
};

}  // namespace nl::api
