#include "api/context.h"

#include <algorithm>

namespace nl::api {

NL_DEFINE_COPIES_AND_MOVES(Context);

const Peer* ClusterView::peer(ServerId id) const {
    const auto found = std::ranges::find(peers, id, &Peer::id);
    return found == peers.end() || id == ServerId{} ? nullptr : &*found;
}

}  // namespace nl::api
