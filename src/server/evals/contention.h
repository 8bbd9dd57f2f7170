#pragma once
// Whether schedulers mostly take each other's room. They work at the same time, each on a state
// that does not hold what the others are about to place; where jobs are large and all want the
// fullest nodes, most of each plan is refused and made again. One after another is faster then:
// a scheduler places a million allocations a second, and each plan that comes true is looked for
// once. Owned by server::Leader; pure.

#include <cstddef>

namespace nl::server {

class Contention {
public:
    /// What became of a plan's placements.
    void note(std::size_t placed, std::size_t refused) {
        placed_ = placed_ * kMemory + static_cast<double>(placed);
        refused_ = refused_ * kMemory + static_cast<double>(refused);
    }
    /// More than a few were refused lately, and more than a quarter.
    bool is_high() const { return refused_ > kFew && refused_ > placed_ * kShare; }

private:
    /// Of what was before, at each plan: some fifty plans count.
    static constexpr double kMemory = 0.98;
    static constexpr double kFew = 100;
    static constexpr double kShare = 1.0 / 3;

    double placed_{0};
    double refused_{0};
};

}  // namespace nl::server
