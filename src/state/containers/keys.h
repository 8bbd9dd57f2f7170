#pragma once
// The kinds of keys the indexes use. Each has a total order and an 8-byte prefix that agrees with
// it (a before b implies prefix(a) <= prefix(b)), so most comparisons in a tree never look at a
// row. Texts are borrowed: a key lives no longer than the row or argument it was made from.

#include "base/uuid.h"

#include <compare>
#include <cstdint>
#include <string_view>

namespace nl::state {

inline std::uint32_t first_bytes(const Uuid& id) {
    return static_cast<std::uint32_t>(id.bytes[0]) << 24 |
           static_cast<std::uint32_t>(id.bytes[1]) << 16 |
           static_cast<std::uint32_t>(id.bytes[2]) << 8 | id.bytes[3];
}

/// Whether the first text is the usual namespace, and the first seven bytes of what follows.
std::uint64_t text_prefix(
    std::string_view first, std::string_view second = {}, std::string_view third = {}
);

/// A stable 32-bit hash (FNV-1a) of two texts.
std::uint32_t pair_hash(std::string_view first, std::string_view second);

inline constexpr Uuid kLastUuid{
    {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
};
/// After every text in UTF-8.
inline constexpr std::string_view kLastText = "\xff";

struct IdKey {
    Uuid id;

    std::uint64_t prefix() const {
        const Uuid tail{{id.bytes[4], id.bytes[5], id.bytes[6], id.bytes[7]}};
        return static_cast<std::uint64_t>(first_bytes(id)) << 32 | first_bytes(tail);
    }
    friend auto operator<=>(const IdKey&, const IdKey&) = default;
};

/// One to three texts, compared one after another.
struct TextKey {
    std::string_view first;
    std::string_view second;
    std::string_view third;

    std::uint64_t prefix() const { return text_prefix(first, second, third); }
    friend auto operator<=>(const TextKey&, const TextKey&) = default;
};

/// A job's namespace, its id and a number: a version of it, or 0 where there is one row a job. A
/// hash comes first in the order, because the names of jobs begin alike: comparing them would read
/// a dozen other jobs on the way to one.
struct JobKey {
    std::uint32_t job_hash;
    std::string_view namespace_;
    std::string_view job_id;
    std::uint64_t number;

    JobKey(std::string_view ns, std::string_view id, std::uint64_t version = 0)
        : job_hash(pair_hash(ns, id)), namespace_(ns), job_id(id), number(version) {}
    std::uint64_t prefix() const { return static_cast<std::uint64_t>(job_hash) << 32; }
    friend auto operator<=>(const JobKey&, const JobKey&) = default;
};

/// What belongs to something with an id. The first halves of both ids come first in the order, so
/// that they fit into the prefix; entries of owners with equal first halves are mixed.
struct OwnedKey {
    std::uint32_t owner_first;
    std::uint32_t id_first;
    Uuid owner;
    Uuid id;

    static OwnedKey of(const Uuid& owner, const Uuid& id) {
        return {first_bytes(owner), first_bytes(id), owner, id};
    }
    std::uint64_t prefix() const {
        return static_cast<std::uint64_t>(owner_first) << 32 | id_first;
    }
    friend auto operator<=>(const OwnedKey&, const OwnedKey&) = default;
};

/// What belongs to a job; ordered by a hash of the job first, for the same reason.
struct JobOwnedKey {
    std::uint32_t job_hash;
    std::uint32_t id_first;
    std::string_view namespace_;
    std::string_view job_id;
    Uuid id;

    static JobOwnedKey of(std::string_view ns, std::string_view job, const Uuid& id) {
        return {pair_hash(ns, job), first_bytes(id), ns, job, id};
    }
    std::uint64_t prefix() const { return static_cast<std::uint64_t>(job_hash) << 32 | id_first; }
    friend auto operator<=>(const JobOwnedKey&, const JobOwnedKey&) = default;
};

/// What belongs to something with an id and is itself named by text.
struct OwnedTextKey {
    Uuid owner;
    std::string_view text;

    std::uint64_t prefix() const { return IdKey{owner}.prefix(); }
    friend auto operator<=>(const OwnedTextKey&, const OwnedTextKey&) = default;
};

/// A copy of a named part of something with an id.
struct CopyKey {
    Uuid owner;
    std::string_view text;
    std::uint32_t copy;

    std::uint64_t prefix() const { return IdKey{owner}.prefix(); }
    friend auto operator<=>(const CopyKey&, const CopyKey&) = default;
};

/// The smallest and largest id that begins with these hexadecimal digits, wherever dashes stand
/// among them. False if no id does.
bool uuid_range(std::string_view text, Uuid& low, Uuid& high);

}  // namespace nl::state
