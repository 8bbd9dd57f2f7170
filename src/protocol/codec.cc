// The tables of messages that hold large nouns are compiled once, here; their headers say so.

#include "protocol/node_session.h"

namespace nl::codec {

template const StructType& struct_type<protocol::AllocChanges>();
template const StructType& struct_type<protocol::NodeToServer>();
template const StructType& struct_type<protocol::PushedAlloc>();
template const StructType& struct_type<protocol::ServerToNode>();

}  // namespace nl::codec
