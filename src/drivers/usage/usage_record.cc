#include "drivers/usage/usage_record.h"

#include <algorithm>
#include <map>

namespace nl::drivers {
namespace {

void merge_usage_row(UsageRow& sum, const UsageRow& more) {
    for (const auto field :
         {&UsageRow::run_ms,
          &UsageRow::cpu_ms,
          &UsageRow::memory_kib_seconds,
          &UsageRow::card_ms,
          &UsageRow::busy_card_ms,
          &UsageRow::completions,
          &UsageRow::memory_kills}) {
        sum.*field += more.*field;
    }
    for (const auto field :
         {&UsageRow::memory_kib,
          &UsageRow::card_memory_kib,
          &UsageRow::reserved_millicores,
          &UsageRow::reserved_mb,
          &UsageRow::limit_mb,
          &UsageRow::instance_memory_kib,
          &UsageRow::killed_at_mb,
          &UsageRow::last_kill_ms,
          &UsageRow::has_whole_peak}) {
        sum.*field = std::max(sum.*field, more.*field);
    }
}

void merge_usage_rows(std::vector<UsageRow>& sum, const std::vector<UsageRow>& more) {
    std::map<UsageKey, std::size_t> places;
    for (const UsageRow& row : sum) {
        places.emplace(usage_key(row.owner), places.size());
    }
    const UsageOwner unnamed;
    for (const UsageRow& row : more) {
        const bool fits = sum.size() < kUsageRowsMax || places.contains(usage_key(row.owner));
        const UsageOwner& owner = fits ? row.owner : unnamed;
        const auto [place, is_new] = places.try_emplace(usage_key(owner), sum.size());
        if (is_new) {
            sum.push_back({.owner = owner});
        }
        merge_usage_owner(sum.at(place->second).owner, owner);
        merge_usage_row(sum.at(place->second), row);
    }
}

}  // namespace

void add_card_hold(std::vector<CardHold>& holds, const CardHold& hold) {
    constexpr std::int64_t kGapMaxMs = 5000;
    const auto earlier =
        std::ranges::find_if(holds.rbegin(), holds.rend(), [&](const CardHold& one) {
            return one.job_id == hold.job_id && one.namespace_ == hold.namespace_ &&
                   hold.start_ms <= one.end_ms + kGapMaxMs &&
                   one.start_ms <= hold.end_ms + kGapMaxMs;
        });
    if (earlier != holds.rend()) {
        earlier->job_index = std::min(earlier->job_index, hold.job_index);
        earlier->start_ms = std::min(earlier->start_ms, hold.start_ms);
        earlier->end_ms = std::max(earlier->end_ms, hold.end_ms);
    } else if (holds.size() < kCardHoldsMax) {
        holds.push_back(hold);
    }
}

UsageKey usage_key(const UsageOwner& owner) {
    return {owner.namespace_, owner.job_id, owner.group, owner.task};
}

void merge_usage_owner(UsageOwner& owner, const UsageOwner& more) {
    const std::uint64_t lowest = std::min(owner.job_index, more.job_index);
    if (more.release_ms >= owner.release_ms) {
        owner = more;
    }
    owner.job_index = lowest;
}

void merge_usage_record(UsageRecord& sum, const UsageRecord& more) {
    sum.start_ms = sum.end_ms == 0 ? more.start_ms : std::min(sum.start_ms, more.start_ms);
    sum.end_ms = std::max(sum.end_ms, more.end_ms);
    sum.covered_ms += more.covered_ms;
    sum.cpu_ms += more.cpu_ms;
    sum.memory_kib = std::max(sum.memory_kib, more.memory_kib);
    sum.reserved_millicores = std::max(sum.reserved_millicores, more.reserved_millicores);
    sum.reserved_mb = std::max(sum.reserved_mb, more.reserved_mb);
    merge_usage_rows(sum.rows, more.rows);
    for (const CardRow& card : more.cards) {
        const auto known = std::ranges::find(sum.cards, card.id, &CardRow::id);
        if (known == sum.cards.end()) {
            sum.cards.push_back(card);
            continue;
        }
        known->measured_ms += card.measured_ms;
        known->busy_ms += card.busy_ms;
        known->memory_kib = std::max(known->memory_kib, card.memory_kib);
        for (const CardHold& hold : card.holds) {
            add_card_hold(known->holds, hold);
        }
    }
}

}  // namespace nl::drivers
